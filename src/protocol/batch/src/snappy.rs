//! Snappy in the two forms that Kafka clients write. Java uses xerial's framing: a 16-byte header,
//! then chunks with a 4-byte length. librdkafka and others write raw snappy. The first bytes tell
//! which one it is. Memory is only allocated for sizes that the compressed bytes can expand to.

use std::io;

/// The start of xerial's framing. A raw stream cannot start like this: these bytes would mean a
/// length of 10,626, followed by a copy from before the start of the output.
const MAGIC: [u8; 8] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
/// Magic, version and oldest compatible version, as snappy-java writes them.
pub(crate) const HEADER: [u8; 16] = [
    0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1,
];
/// The oldest version that snappy-java accepts. It does not check the first header.
const VERSION_MIN: i32 = 1;
/// The size of a chunk before compression, as in snappy-java.
const CHUNK_LEN: usize = 32 * 1024;
/// The maximum expansion: snappy's densest element encodes 64 bytes in 3.
const MAX_EXPANSION: usize = 22;

/// Compresses `input` with xerial's framing and appends it to `out`.
pub(crate) fn compress(encoder: &mut snap::raw::Encoder, input: &[u8], out: &mut Vec<u8>) {
    out.extend_from_slice(&HEADER);
    compress_chunks(encoder, input, out);
}

/// Appends the compressed chunks of `input`, without the header.
pub(crate) fn compress_chunks(encoder: &mut snap::raw::Encoder, input: &[u8], out: &mut Vec<u8>) {
    for chunk in input.chunks(CHUNK_LEN) {
        let length_at = out.len();
        let start = length_at + 4;
        out.resize(start + snap::raw::max_compress_len(chunk.len()), 0);
        let written = encoder
            .compress(chunk, &mut out[start..])
            .expect("snappy fits in a buffer of its own bound");
        out.truncate(start + written);
        let length = u32::try_from(written).expect("a compressed chunk is small");
        out[length_at..start].copy_from_slice(&length.to_be_bytes());
    }
}

/// Decompresses one chunk at a time.
pub(crate) struct Reader<'a> {
    rest: &'a [u8],
    /// Whether the input has xerial's framing.
    framed: bool,
    /// Whether the first header was read.
    had_header: bool,
    limit: usize,
    /// The current chunk, decompressed, and how much of it was read.
    chunk: Vec<u8>,
    position: usize,
    /// What is unusual about a framed stream.
    oddity: Option<&'static str>,
}

impl<'a> Reader<'a> {
    /// Reads `input`. A chunk with more than `limit` bytes is an error.
    pub(crate) fn new(input: &'a [u8], limit: usize) -> Reader<'a> {
        let framed = input.starts_with(&MAGIC);
        Reader {
            rest: input,
            framed,
            had_header: false,
            limit,
            chunk: Vec::new(),
            position: 0,
            oddity: None,
        }
    }

    /// What is unusual about the data read so far. The readers of librdkafka and Go expect one
    /// header, and then only chunks.
    pub(crate) fn oddity(&self) -> Option<&'static str> {
        self.oddity
    }

    /// The next compressed chunk, if any.
    fn next_chunk(&mut self) -> io::Result<Option<&'a [u8]>> {
        if !self.framed {
            let whole = std::mem::take(&mut self.rest);
            return Ok((!whole.is_empty()).then_some(whole));
        }

        let (length, rest) = loop {
            // like snappy-java, treat up to three extra bytes as the end
            let Some((length, rest)) = self.rest.split_first_chunk::<4>() else {
                if !self.rest.is_empty() {
                    self.oddity.get_or_insert("bytes follow its last chunk");
                }
                return Ok(None);
            };

            if *length != MAGIC[..4] {
                break (length, rest);
            }

            // concatenated streams repeat the header
            let header = self.rest.split_first_chunk::<{ HEADER.len() }>();
            let (header, rest) = header.ok_or_else(|| invalid("truncated in a header"))?;
            if !header.starts_with(&MAGIC) {
                // not a complete magic: also the end
                self.rest = &[];
                self.oddity.get_or_insert("bytes follow its last chunk");
                return Ok(None);
            }

            if self.had_header {
                let [.., v0, v1, v2, v3, _, _, _, _] = *header;
                let version = i32::from_be_bytes([v0, v1, v2, v3]);
                if version < VERSION_MIN {
                    return Err(invalid("a concatenated stream has an unsupported version"));
                }
                self.oddity.get_or_insert("it is more than one stream");
            }

            self.had_header = true;
            self.rest = rest;
        };

        let length = usize::try_from(u32::from_be_bytes(*length)).expect("32 bits fit");
        let (chunk, rest) = rest
            .split_at_checked(length)
            .ok_or_else(|| invalid("truncated in a chunk"))?;
        self.rest = rest;
        Ok(Some(chunk))
    }

    /// Decompresses the next non-empty chunk. Returns false at the end.
    fn fill(&mut self) -> io::Result<bool> {
        while self.position == self.chunk.len() {
            let Some(compressed) = self.next_chunk()? else {
                return Ok(false);
            };

            let length = snap::raw::decompress_len(compressed).map_err(invalid)?;
            if length > compressed.len().saturating_mul(MAX_EXPANSION) {
                return Err(invalid("a chunk claims an impossible size"));
            }
            if length > self.limit {
                return Err(io::Error::from(io::ErrorKind::OutOfMemory));
            }

            self.chunk.resize(length, 0);
            let written = snap::raw::Decoder::new()
                .decompress(compressed, &mut self.chunk)
                .map_err(invalid)?;
            self.chunk.truncate(written);
            self.position = 0;
        }

        Ok(true)
    }
}

impl io::Read for Reader<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if !self.fill()? {
            return Ok(0);
        }

        let count = out.len().min(self.chunk.len() - self.position);
        out[..count].copy_from_slice(&self.chunk[self.position..self.position + count]);
        self.position += count;
        Ok(count)
    }
}

fn invalid(reason: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    fn read(input: &[u8], limit: usize) -> io::Result<Vec<u8>> {
        let mut out = Vec::new();
        Reader::new(input, limit).read_to_end(&mut out)?;
        Ok(out)
    }

    fn framed(input: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        compress(&mut snap::raw::Encoder::new(), input, &mut out);
        out
    }

    #[test]
    fn framed_concatenated_and_raw_streams_are_read() {
        let input: Vec<u8> = (0..100_000u32).map(|i| (i / 100) as u8).collect();
        let once = framed(&input);
        assert_eq!(once[..16], HEADER);
        assert_eq!(read(&once, CHUNK_LEN).unwrap(), input);

        let joined = [&once[..], &once[..]].concat();
        assert_eq!(
            read(&joined, CHUNK_LEN).unwrap(),
            [&input[..], &input[..]].concat()
        );

        let raw = snap::raw::Encoder::new().compress_vec(&input).unwrap();
        assert_eq!(read(&raw, input.len()).unwrap(), input);
        assert_eq!(read(&framed(b""), 0).unwrap(), b"");
    }

    #[test]
    fn a_false_chunk_size_allocates_nothing() {
        // seven bytes that claim 1 GiB
        let raw = [0x80, 0x80, 0x80, 0x80, 0x04, 0x00, 0x41];
        assert_eq!(
            read(&raw, usize::MAX).unwrap_err().kind(),
            io::ErrorKind::InvalidData
        );
    }

    #[test]
    fn oversized_and_truncated_chunks_are_rejected() {
        let input = vec![7; 40_000];
        let framed = framed(&input);
        assert_eq!(
            read(&framed, 1000).unwrap_err().kind(),
            io::ErrorKind::OutOfMemory
        );

        let whole = read(&framed, CHUNK_LEN).unwrap();
        for cut in 1..framed.len() {
            if let Ok(bytes) = read(&framed[..cut], CHUNK_LEN) {
                assert!(bytes.len() < whole.len(), "cut at {cut}");
            }
        }
    }
}
