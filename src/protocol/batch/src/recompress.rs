//! Converts a batch to the codec of its topic (`compression.type`), as Kafka's LogValidator does.
//! Records, offsets, timestamps, producer fields and flags stay the same. It works in small windows
//! and stops when the output exceeds the maximum batch size.

use std::io::{self, Write};

use flate2::write::GzEncoder;
use lz4_flex::frame::FrameEncoder;
use milena_probe::always;

use crate::compression::{
    Codecs, INTO_MEMORY, Writing, gzip_level, java_lz4_frame, lz4_high_level, zstd_level,
};
use crate::decompress::{Stream, WINDOW, read_full};
use crate::{Batch, BatchError, BatchHeader, Compression, HEADER_LEN, lz4_high, snappy};

/// How a topic stores its batches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StoredAs {
    /// The codec.
    pub codec: Compression,
    /// The compression level: `compression.gzip.level` (-1, or 1 to 9), `compression.zstd.level`
    /// (-131072 to 22) or `compression.lz4.level` (1 to 17). `None` is Kafka's default. Snappy has
    /// no levels.
    pub level: Option<i32>,
}

impl StoredAs {
    /// The codec at Kafka's default level.
    pub const fn codec(codec: Compression) -> StoredAs {
        StoredAs { codec, level: None }
    }
}

/// The output of a compressor, up to a limit.
struct Bounded {
    bytes: Vec<u8>,
    max: usize,
}

impl Write for Bounded {
    fn write(&mut self, more: &[u8]) -> io::Result<usize> {
        if self.bytes.len() + more.len() > self.max {
            return Err(io::Error::from(io::ErrorKind::FileTooLarge));
        }
        self.bytes.extend_from_slice(more);
        Ok(more.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A compressor that writes to `Bounded`.
enum Sink<'a> {
    None(Bounded),
    Gzip(GzEncoder<Bounded>),
    Snappy(&'a mut snap::raw::Encoder, Bounded),
    Lz4(Box<FrameEncoder<Bounded>>),
    Lz4High(lz4_high::Writer<Bounded>),
    Zstd(zstd::stream::write::Encoder<'a, Bounded>),
}

impl<'a> Sink<'a> {
    /// Opens a compressor for `size` bytes, so that the codec can size its tables.
    fn open(
        writing: &'a mut Writing,
        target: StoredAs,
        size: u64,
        mut out: Bounded,
    ) -> io::Result<Sink<'a>> {
        Ok(match target.codec {
            Compression::None => Sink::None(out),
            Compression::Gzip => Sink::Gzip(GzEncoder::new(out, gzip_level(target.level))),
            Compression::Snappy => {
                out.write_all(&snappy::HEADER)?;
                Sink::Snappy(writing.snappy(), out)
            }
            Compression::Lz4 => match lz4_high_level(target.level) {
                Some(level) => Sink::Lz4High(lz4_high::Writer::new(out, level)?),
                None => {
                    let encoder = FrameEncoder::with_frame_info(java_lz4_frame(), out);
                    Sink::Lz4(Box::new(encoder))
                }
            },
            Compression::Zstd => {
                let context = writing.zstd(zstd_level(target.level));
                let mut encoder = zstd::stream::write::Encoder::with_context(out, context);
                encoder.set_pledged_src_size(Some(size))?;
                Sink::Zstd(encoder)
            }
        })
    }

    fn write(&mut self, window: &[u8]) -> io::Result<()> {
        match self {
            Sink::None(out) => out.write_all(window),
            Sink::Gzip(sink) => sink.write_all(window),
            Sink::Snappy(encoder, out) => {
                let mut chunks = Vec::new();
                snappy::compress_chunks(encoder, window, &mut chunks);
                out.write_all(&chunks)
            }
            Sink::Lz4(sink) => sink.write_all(window),
            Sink::Lz4High(sink) => sink.write_all(window),
            Sink::Zstd(sink) => sink.write_all(window),
        }
    }

    fn finish(self) -> io::Result<Vec<u8>> {
        let out = match self {
            Sink::None(out) | Sink::Snappy(_, out) => out,
            Sink::Gzip(sink) => sink.finish()?,
            Sink::Lz4(sink) => sink.finish().map_err(io::Error::other)?,
            Sink::Lz4High(sink) => sink.finish()?,
            Sink::Zstd(sink) => sink.finish()?,
        };
        Ok(out.bytes)
    }
}

/// Converts `batch` to the codec of `target`. The batch must be validated, and `size` is the
/// decompressed size of its records. A batch that already has the codec is returned unchanged,
/// whatever its level. `window` is scratch space. Fails if the result exceeds `max_bytes`. The
/// caller must call `codecs.settle()`, also after an error.
pub(crate) fn recompress(
    codecs: &mut Codecs,
    window: &mut Vec<u8>,
    batch: Batch,
    target: StoredAs,
    size: u64,
    max_bytes: usize,
) -> Result<Batch, BatchError> {
    let source = batch.header.attributes.compression()?;
    if source == target.codec {
        return Ok(batch);
    }

    // the final size is unknown, because compression stopped at the limit
    let too_large = || BatchError::TooLarge {
        size: max_bytes.saturating_add(1),
        max: max_bytes,
    };
    let out = Bounded {
        bytes: Vec::new(),
        max: max_bytes.saturating_sub(HEADER_LEN),
    };
    let Codecs { reading, writing } = codecs;
    let mut sink = Sink::open(writing, target, size, out).map_err(|_| too_large())?;

    let limit = usize::try_from(size).expect("the size was measured in memory");
    let payload = &batch.bytes[HEADER_LEN..];
    let mut stream = Stream::open(reading, source, payload, limit)?;
    let mut written = 0;
    window.resize(WINDOW, 0);
    loop {
        let filled = read_full(&mut stream, window, source, limit)?;
        sink.write(&window[..filled]).map_err(|_| too_large())?;
        written += filled as u64;
        if filled < window.len() {
            break;
        }
    }

    always!(
        written == size,
        "{written} of {size} validated bytes were written"
    );
    let payload = sink.finish().map_err(|_| too_large())?;

    // Kafka writes a new header here, without the delete horizon and without unknown bits.
    let attributes = batch
        .header
        .attributes
        .known()
        .with_delete_horizon(false)
        .with_compression(target.codec);

    let header = BatchHeader {
        attributes,
        ..batch.header
    };
    Ok(Batch::sealed(header, &payload))
}

/// Compresses `input` as defined by `target`, and appends the result to `out`.
pub fn compress_as(target: StoredAs, input: &[u8], out: &mut Vec<u8>) {
    let bounded = Bounded {
        bytes: std::mem::take(out),
        max: usize::MAX,
    };
    let mut writing = Writing::default();
    let mut sink =
        Sink::open(&mut writing, target, input.len() as u64, bounded).expect(INTO_MEMORY);
    for part in input.chunks(WINDOW) {
        sink.write(part).expect(INTO_MEMORY);
    }
    *out = sink.finish().expect(INTO_MEMORY);
}

#[cfg(test)]
mod tests {
    use milena_types::{Offset, Timestamp};

    use super::*;
    use crate::{Attributes, BatchBuilder, TimestampType};

    /// The memory of a zstd context after recompressing a batch of `value` bytes at `level`.
    fn zstd_memory(level: i32, value: usize) -> usize {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.append(Timestamp(0), None, Some(&vec![7; value]), &[]);
        let batch = Batch::parse(builder.build(Offset::ZERO)).expect("a valid batch");
        let mut codecs = Codecs::new();
        let mut window = Vec::new();
        let target = StoredAs {
            codec: Compression::Zstd,
            level: Some(level),
        };
        let size = batch.payload().len() as u64;
        recompress(&mut codecs, &mut window, batch, target, size, usize::MAX)
            .expect("there is no limit");
        codecs.writing.zstd_held()
    }

    #[test]
    fn recompressed_batches_have_the_same_flags_as_in_kafka() {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.append(Timestamp(0), None, Some(b"value"), &[]);

        let batch = Batch::parse(builder.build(Offset::ZERO)).expect("a valid batch");
        let attributes = Attributes(0x40 | 0x10 | 0x4280);
        let forged = Batch::sealed(
            BatchHeader {
                attributes,
                ..batch.header
            },
            &batch.payload(),
        );

        let mut codecs = Codecs::new();
        let mut window = Vec::new();
        let size = forged.payload().len() as u64;
        let target = StoredAs::codec(Compression::Lz4);
        let stamped = forged
            .clone()
            .stamped(TimestampType::LogAppendTime, Timestamp(9));
        let stored = recompress(&mut codecs, &mut window, forged, target, size, usize::MAX)
            .expect("no limit");
        assert_eq!(
            stored.header.attributes,
            Attributes(0x10 | 3),
            "without a delete horizon"
        );
        assert_eq!(
            stamped.header.attributes,
            Attributes(0x40 | 0x10 | 0x08),
            "the other flags are unchanged"
        );
    }

    #[test]
    fn zstd_memory_is_limited_at_every_level() {
        const MIB: usize = 1024 * 1024;

        for level in [-5, 1, 3, 9, 15, 19, 22] {
            let little = zstd_memory(level, 10);
            let much = zstd_memory(level, 16 * MIB);
            assert!(little < 2 * MIB, "level {level}: {little}");
            assert!(much < 48 * MIB, "level {level}: {much}");
        }
    }
}
