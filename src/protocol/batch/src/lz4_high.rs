//! Writes LZ4 frames with high compression, for `compression.lz4.level`. The crate that writes the
//! other frames has only the fast compressor. Like Java, this uses independent blocks of 64 KiB
//! without checksums.

use std::io::{self, Write};

use lz4::block::{CompressionMode, compress_bound, compress_to_buffer};
use milena_probe::always;

use crate::compression::INTO_MEMORY;

/// Magic, version 1 with independent blocks, blocks of 64 KiB, and the header checksum.
const HEADER: [u8; 7] = [0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82];
/// A block of length zero ends the frame.
const END: [u8; 4] = [0; 4];
/// The size of a block before compression.
const BLOCK_LEN: usize = 64 * 1024;
/// Marks a block that is stored uncompressed, because compression would make it larger.
const STORED: u32 = 1 << 31;

/// Writes one frame to `out`.
pub(crate) struct Writer<W> {
    out: W,
    level: i32,
    /// The buffer for one compressed block.
    block: Vec<u8>,
}

impl<W: Write> Writer<W> {
    /// Starts a frame. LZ4 treats levels above 12 as 12.
    pub(crate) fn new(mut out: W, level: i32) -> io::Result<Writer<W>> {
        out.write_all(&HEADER)?;
        let bound = compress_bound(BLOCK_LEN).expect("a block is small enough for LZ4");
        Ok(Writer {
            out,
            level,
            block: vec![0; bound],
        })
    }

    /// Compresses `input` into new blocks.
    pub(crate) fn write_all(&mut self, input: &[u8]) -> io::Result<()> {
        for raw in input.chunks(BLOCK_LEN) {
            let mode = Some(CompressionMode::HIGHCOMPRESSION(self.level));
            let written = compress_to_buffer(raw, mode, false, &mut self.block).expect(INTO_MEMORY);
            always!(written <= self.block.len());

            let packed = &self.block[..written];
            let (mark, block) = if packed.len() < raw.len() {
                (0, packed)
            } else {
                (STORED, raw)
            };
            let length = u32::try_from(block.len()).expect("a block is small") | mark;
            self.out.write_all(&length.to_le_bytes())?;
            self.out.write_all(block)?;
        }

        Ok(())
    }

    /// Ends the frame.
    pub(crate) fn finish(mut self) -> io::Result<W> {
        self.out.write_all(&END)?;
        Ok(self.out)
    }
}
