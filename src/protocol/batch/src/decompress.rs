//! Bounded decompression: as a stream for validation, which holds only a small window, or into one
//! buffer.

use std::io::{self, Read};

use bytes::Bytes;
use zstd::zstd_safe;

use crate::compression::{Codecs, Reading};
use crate::lz4_frame::{self, HeaderChecksum};
use crate::{BatchError, Compression, gzip, snappy};

/// The maximum decompressed size of a batch's records that Milena reads. Topics cannot accept more,
/// whatever their `max.decompressed.message.bytes`.
pub const DECOMPRESSED_MAX: usize = 256 * 1024 * 1024;

/// The maximum number of headers in a record. Two bytes of payload become a whole `Header` in
/// memory, and the headers of a record must not take more memory than a batch may.
pub(crate) const HEADERS_MAX: usize = 4 * 1024 * 1024;

/// The buffer size for decompression.
pub(crate) const WINDOW: usize = 64 * 1024;

/// The buffer for a whole payload grows in these steps, so that it follows the decompressed bytes
/// and not the size claimed by a header.
const STEP: usize = 64 * 1024;

/// The limits for reading a batch. Readers of produced batches use the default, because a lower
/// limit would reject batches that were accepted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The maximum decompressed size of a batch's records.
    pub max_decompressed_bytes: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            max_decompressed_bytes: DECOMPRESSED_MAX,
        }
    }
}

/// The decompressed bytes of a payload.
pub(crate) enum Stream<'a> {
    Plain(&'a [u8]),
    Gzip(Box<gzip::Reader<'a>>),
    Snappy(snappy::Reader<'a>),
    Lz4(lz4_frame::Reader<'a>),
    Zstd {
        decoder: zstd::stream::read::Decoder<'a, &'a [u8]>,
        payload: &'a [u8],
    },
}

impl<'a> Stream<'a> {
    /// Opens `payload`, which was compressed with `codec`. `limit` bounds the size of a single
    /// block.
    pub(crate) fn open(
        reading: &'a mut Reading,
        codec: Compression,
        payload: &'a [u8],
        limit: usize,
    ) -> Result<Stream<'a>, BatchError> {
        Ok(match codec {
            Compression::None => Stream::Plain(payload),
            Compression::Gzip => {
                let members = gzip::Reader::open(payload).map_err(|error| failed(codec, error))?;
                Stream::Gzip(Box::new(members))
            }
            Compression::Snappy => Stream::Snappy(snappy::Reader::new(payload, limit)),
            Compression::Lz4 => {
                let frame = lz4_frame::Reader::open(payload, HeaderChecksum::Checked);
                Stream::Lz4(frame.map_err(|error| failed(codec, error))?)
            }
            Compression::Zstd => {
                let decoder = zstd::stream::read::Decoder::with_context(payload, reading.zstd());
                Stream::Zstd { decoder, payload }
            }
        })
    }

    /// What is unusual about a completely read payload. No producer writes such payloads and not
    /// every client can read them, because the readers of each codec differ in how they treat data
    /// after the first frame.
    pub(crate) fn oddity(&self) -> Option<&'static str> {
        match self {
            Stream::Plain(_) => None,
            Stream::Gzip(stream) => stream.oddity(),
            Stream::Snappy(stream) => stream.oddity(),
            Stream::Lz4(stream) => stream.oddity(),
            Stream::Zstd { payload, .. } => {
                let is_one_frame =
                    zstd_safe::find_frame_compressed_size(payload) == Ok(payload.len());
                (!is_one_frame).then_some("it is more than one frame")
            }
        }
    }
}

impl Read for Stream<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        match self {
            Stream::Plain(stream) => stream.read(out),
            Stream::Gzip(stream) => stream.read(out),
            Stream::Snappy(stream) => stream.read(out),
            Stream::Lz4(stream) => stream.read(out),
            Stream::Zstd { decoder, .. } => decoder.read(out),
        }
    }
}

/// Fills `out`, unless the stream ends first.
pub(crate) fn read_full(
    stream: &mut Stream<'_>,
    out: &mut [u8],
    codec: Compression,
    limit: usize,
) -> Result<usize, BatchError> {
    let mut filled = 0;
    while filled < out.len() {
        match stream.read(&mut out[filled..]) {
            Ok(0) => break,
            Ok(count) => filled += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::OutOfMemory => {
                return Err(BatchError::DecompressedTooLarge(limit));
            }
            Err(error) => return Err(failed(codec, error)),
        }
    }

    Ok(filled)
}

fn failed(codec: Compression, reason: impl ToString) -> BatchError {
    BatchError::Decompress {
        codec,
        reason: reason.to_string(),
    }
}

impl Codecs {
    /// Decompresses `payload` within `limits`. Uncompressed payloads are returned by reference.
    pub fn decompress(
        &mut self,
        codec: Compression,
        payload: Bytes,
        limits: &Limits,
    ) -> Result<Bytes, BatchError> {
        let limit = limits.max_decompressed_bytes;
        if codec == Compression::None {
            if payload.len() > limit {
                return Err(BatchError::DecompressedTooLarge(limit));
            }
            return Ok(payload);
        }

        let result = Stream::open(&mut self.reading, codec, &payload, limit)
            .and_then(|mut stream| read_all(&mut stream, codec, limit));
        self.settle();
        result
    }
}

/// Decompresses the LZ4 frame of a message of format v0, to at most `limit` bytes.
pub(crate) fn decompress_lz4_of_v0(payload: &[u8], limit: usize) -> Result<Bytes, BatchError> {
    let frame = lz4_frame::Reader::open(payload, HeaderChecksum::Ignored);
    let frame = frame.map_err(|error| failed(Compression::Lz4, error))?;
    read_all(&mut Stream::Lz4(frame), Compression::Lz4, limit)
}

/// Reads the whole stream.
fn read_all(
    stream: &mut Stream<'_>,
    codec: Compression,
    limit: usize,
) -> Result<Bytes, BatchError> {
    // one byte more than the limit, to notice that the limit is exceeded
    let len_max = limit.saturating_add(1);

    // In an unoptimised build, `resize` would take far longer than decompressing a small batch.
    let mut out = vec![0; STEP.min(len_max)];
    let mut filled = 0;
    loop {
        filled += read_full(stream, &mut out[filled..], codec, limit)?;
        if filled > limit {
            return Err(BatchError::DecompressedTooLarge(limit));
        }
        if filled < out.len() {
            out.truncate(filled);
            return Ok(Bytes::from(out));
        }

        out.resize(filled.saturating_mul(2).min(len_max), 0);
    }
}

/// Like [`Codecs::decompress`], with temporary contexts.
pub fn decompress(
    codec: Compression,
    payload: Bytes,
    limits: &Limits,
) -> Result<Bytes, BatchError> {
    Codecs::new().decompress(codec, payload, limits)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compress;

    fn packed(codec: Compression, input: &[u8]) -> Bytes {
        let mut out = Vec::new();
        compress(codec, input, &mut out);
        out.into()
    }

    #[test]
    fn every_codec_round_trips() {
        let noise: Vec<u8> = (0..300_000u32)
            .map(|i| (i.wrapping_mul(2_654_435_761) >> 24) as u8)
            .collect();
        for codec in Compression::ALL {
            for input in [&b""[..], b"a", &noise, &vec![0; 1_000_000]] {
                let out = decompress(codec, packed(codec, input), &Limits::default()).unwrap();
                assert_eq!(out, input, "{codec} with {} bytes", input.len());
            }
        }
    }

    #[test]
    fn the_limit_is_exact() {
        for codec in Compression::ALL {
            let payload = packed(codec, &[1; 100_000]);
            let limited = |max_decompressed_bytes| {
                decompress(
                    codec,
                    payload.clone(),
                    &Limits {
                        max_decompressed_bytes,
                    },
                )
                .map(|out| out.len())
            };
            assert_eq!(limited(100_000), Ok(100_000), "{codec}");
            assert_eq!(
                limited(99_999),
                Err(BatchError::DecompressedTooLarge(99_999)),
                "{codec}"
            );
            assert_eq!(
                limited(0),
                Err(BatchError::DecompressedTooLarge(0)),
                "{codec}"
            );
        }
    }

    #[test]
    fn contexts_are_reset_after_a_truncated_payload() {
        let mut codecs = Codecs::new();
        for codec in Compression::ALL {
            let payload = packed(codec, &[9; 50_000]);
            let limits = Limits::default();
            let cut = payload.slice(..payload.len() / 2);
            let _ = codecs.decompress(codec, cut, &limits);
            let whole = codecs.decompress(codec, payload, &limits).unwrap();
            assert_eq!(whole.len(), 50_000, "{codec}");
        }
    }

    #[test]
    fn truncated_lz4_is_rejected() {
        let payload = packed(Compression::Lz4, &[1; 100_000]);
        for cut in 0..payload.len() {
            let error = decompress(Compression::Lz4, payload.slice(..cut), &Limits::default());
            assert!(error.is_err(), "cut at {cut}");
        }
    }
}
