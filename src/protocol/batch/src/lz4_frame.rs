//! Reads LZ4 frames block by block, with the rules of Kafka's readers: only independent blocks are
//! allowed, the end mark is required, data after it is ignored, and so are the size and checksum of
//! the content. Deviations that other readers reject are reported, so that such frames do not get
//! into a log. At most one block is held in memory, and never more of it than its compressed bytes
//! can expand to.

use std::hash::Hasher;
use std::io;

use milena_probe::always;
use twox_hash::XxHash32;

const MAGIC: [u8; 4] = [0x04, 0x22, 0x4d, 0x18];
/// Version 1 in the upper two bits, no dictionary, and the reserved flag unset.
const VERSION_MASK: u8 = 0xc3;
const VERSION: u8 = 0x40;
const INDEPENDENT_BLOCKS: u8 = 0x20;
const BLOCK_CHECKSUMS: u8 = 0x10;
const CONTENT_SIZE: u8 = 0x08;
const CONTENT_CHECKSUM: u8 = 0x04;
/// Marks an uncompressed block in its size field.
const STORED: u32 = 1 << 31;
/// The maximum expansion of a block.
const MAX_EXPANSION: usize = 255;

/// How to treat the checksum of the frame header.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum HeaderChecksum {
    /// It must be correct.
    Checked,
    /// Ignore it: producers of message format v0 computed it over the wrong bytes (KAFKA-3160).
    Ignored,
}

/// Reads one frame and ignores data after it.
pub(crate) struct Reader<'a> {
    /// The rest of the input, starting at the size of the next block.
    rest: &'a [u8],
    flags: u8,
    block_max: usize,
    /// The current block, decompressed, and how much of it was read.
    block: Vec<u8>,
    position: usize,
    /// An empty block was read: only the end mark may follow.
    had_empty_block: bool,
    is_over: bool,
    /// The content size in the frame header, if any.
    stated_size: Option<u64>,
    size: u64,
    /// The checksum of the content so far, if the frame has one.
    sum: Option<XxHash32>,
    oddity: Option<&'static str>,
}

impl<'a> Reader<'a> {
    /// Opens the frame at the start of `bytes`.
    pub(crate) fn open(bytes: &'a [u8], checksum: HeaderChecksum) -> io::Result<Reader<'a>> {
        let Some((&MAGIC, mut rest)) = bytes.split_first_chunk::<4>() else {
            return Err(invalid("this is not an LZ4 frame"));
        };

        let descriptor_start = rest;
        let [flags, sizes] = take(&mut rest)?;
        if flags & VERSION_MASK != VERSION {
            return Err(invalid("its version or its flags are unknown"));
        }
        if flags & INDEPENDENT_BLOCKS == 0 {
            return Err(invalid("its blocks depend on each other"));
        }

        let block_max = match sizes {
            // 64 KiB, 256 KiB, 1 MiB or 4 MiB.
            0x40 | 0x50 | 0x60 | 0x70 => 1 << (8 + 2 * (sizes >> 4)),
            _ => return Err(invalid("its block size is invalid")),
        };

        let mut stated_size = None;
        if flags & CONTENT_SIZE != 0 {
            // as in the LZ4 library, 0 means unknown
            let size = u64::from_le_bytes(take(&mut rest)?);
            stated_size = (size != 0).then_some(size);
        }

        // The checksum of the header is the second byte of the descriptor's hash.
        let descriptor = &descriptor_start[..descriptor_start.len() - rest.len()];
        let [sum] = take(&mut rest)?;
        let is_right = (XxHash32::oneshot(0, descriptor) >> 8) as u8 == sum;
        if checksum == HeaderChecksum::Checked && !is_right {
            return Err(invalid("the checksum of its header is wrong"));
        }

        let sum = (flags & CONTENT_CHECKSUM != 0).then(|| XxHash32::with_seed(0));
        Ok(Reader {
            rest,
            flags,
            block_max,
            block: Vec::new(),
            position: 0,
            had_empty_block: false,
            is_over: false,
            stated_size,
            size: 0,
            sum,
            oddity: None,
        })
    }

    /// What is unusual about a completely read frame. librdkafka's reader fails on a wrong size or
    /// checksum of the content, and on data after the frame.
    pub(crate) fn oddity(&self) -> Option<&'static str> {
        always!(self.is_over);
        self.oddity
    }

    /// Checks the end of the frame.
    fn end(&mut self) -> io::Result<()> {
        self.is_over = true;
        if let Some(sum) = self.sum.take() {
            let stated = u32::from_le_bytes(take(&mut self.rest)?);
            if sum.finish_32() != stated {
                self.oddity = Some("the checksum of its content is wrong");
            }
        }

        if self.stated_size.is_some_and(|stated| stated != self.size) {
            self.oddity = Some("the size of its content is wrong");
        }

        if !self.rest.is_empty() {
            self.oddity = Some("bytes follow its frame");
        }

        Ok(())
    }

    /// Decompresses the next block. Returns false after the last one.
    fn next_block(&mut self) -> io::Result<bool> {
        let size = u32::from_le_bytes(take(&mut self.rest)?);
        let len = (size & !STORED) as usize;
        if len == 0 {
            self.end()?;
            return Ok(false);
        }
        if self.had_empty_block {
            return Err(invalid("an empty block is followed by others"));
        }
        if len > self.block_max {
            return Err(invalid("a block is larger than the maximum of its frame"));
        }

        let (bytes, rest) = self.rest.split_at_checked(len).ok_or_else(cut_off)?;
        self.rest = rest;

        if self.flags & BLOCK_CHECKSUMS != 0 {
            let sum = u32::from_le_bytes(take(&mut self.rest)?);
            if XxHash32::oneshot(0, bytes) != sum {
                return Err(invalid("the checksum of a block is wrong"));
            }
        }

        self.position = 0;
        if size & STORED == 0 {
            self.resize_block(self.block_max.min(len * MAX_EXPANSION));
            // The same decoder as in Kafka's readers. It requires that a block ends with literals.
            let room = i32::try_from(self.block.len()).expect("a block has at most 4 MiB");
            let written = lz4::block::decompress_to_buffer(bytes, Some(room), &mut self.block)
                .map_err(|_| invalid("a block is not valid LZ4"))?;
            self.block.truncate(written);
        } else {
            self.resize_block(len);
            self.block.copy_from_slice(bytes);
        }

        always!(self.block.len() <= self.block_max);
        self.size += self.block.len() as u64;
        if let Some(sum) = &mut self.sum {
            sum.write(&self.block);
        }

        self.had_empty_block = self.block.is_empty();
        Ok(true)
    }

    /// Resizes `block` to `len`. A buffer that is too small is freed first, so that there are never
    /// two.
    fn resize_block(&mut self, len: usize) {
        if self.block.capacity() < len {
            self.block = Vec::new();
            self.block = vec![0; len];
        } else {
            self.block.resize(len, 0);
        }
        always!(self.block.len() == len && len <= self.block_max);
    }
}

impl io::Read for Reader<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.position == self.block.len() {
            if self.is_over || !self.next_block()? {
                return Ok(0);
            }
        }

        let count = out.len().min(self.block.len() - self.position);
        out[..count].copy_from_slice(&self.block[self.position..self.position + count]);
        self.position += count;
        Ok(count)
    }
}

fn take<const N: usize>(rest: &mut &[u8]) -> io::Result<[u8; N]> {
    let (taken, after) = rest.split_first_chunk::<N>().ok_or_else(cut_off)?;
    *rest = after;
    Ok(*taken)
}

fn cut_off() -> io::Error {
    invalid("it is truncated and has no end mark")
}

fn invalid(reason: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};

    use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
    use proptest::prelude::*;

    use super::*;

    fn read(frame: &[u8]) -> io::Result<Vec<u8>> {
        let mut out = Vec::new();
        Reader::open(frame, HeaderChecksum::Checked)?.read_to_end(&mut out)?;
        Ok(out)
    }

    fn frame(info: FrameInfo, content: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        let mut encoder = FrameEncoder::with_frame_info(info, &mut out);
        encoder.write_all(content).unwrap();
        encoder.finish().unwrap();
        out
    }

    fn infos() -> impl Strategy<Value = FrameInfo> {
        let sizes = [
            BlockSize::Max64KB,
            BlockSize::Max256KB,
            BlockSize::Max1MB,
            BlockSize::Max4MB,
        ]
        .to_vec();

        (prop::sample::select(sizes), any::<bool>(), any::<bool>()).prop_map(
            |(size, blocks, content)| {
                FrameInfo::new()
                    .block_size(size)
                    .block_checksums(blocks)
                    .content_checksum(content)
            },
        )
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn frames_are_read_and_damage_is_detected(
            info in infos(),
            runs in prop::collection::vec((any::<u8>(), 1usize..3000), 0..100),
            sized: bool,
            at: prop::sample::Index,
        ) {
            let content: Vec<u8> = runs.iter().flat_map(|(byte, len)| vec![*byte; *len]).collect();
            let info = info.block_mode(BlockMode::Independent);
            let info = info.content_size(sized.then_some(content.len() as u64));
            let whole = frame(info.clone(), &content);
            prop_assert_eq!(&read(&whole).unwrap(), &content);
            prop_assert_eq!(&read(&[&whole[..], b"more"].concat()).unwrap(), &content);
            prop_assert!(read(&whole[..at.index(whole.len())]).is_err());
            let mut changed = whole.clone();
            changed[at.index(whole.len())] ^= 0x10;
            if info.block_checksums {
                prop_assert!(read(&changed).is_err() || read(&changed).unwrap() == content);
            } else {
                let _ = read(&changed);
            }
        }
    }

    #[test]
    fn dependent_blocks_and_unknown_flags_are_rejected() {
        let said = |frame: &[u8]| read(frame).unwrap_err().to_string();
        let linked = frame(FrameInfo::new().block_mode(BlockMode::Linked), &[1; 1000]);
        assert_eq!(said(&linked), "its blocks depend on each other");
        let good = frame(
            FrameInfo::new().block_mode(BlockMode::Independent),
            b"content",
        );
        let with = |at: usize, byte: u8| {
            let mut changed = good.clone();
            changed[at] = byte;
            changed
        };
        assert_eq!(said(&with(0, 5)), "this is not an LZ4 frame");
        assert_eq!(said(&with(4, 0xa0)), "its version or its flags are unknown");
        assert_eq!(said(&with(4, 0x61)), "its version or its flags are unknown");
        assert_eq!(said(&with(5, 0x30)), "its block size is invalid");
        assert_eq!(
            said(&with(6, !good[6])),
            "the checksum of its header is wrong"
        );

        let old = with(6, !good[6]);
        let mut out = Vec::new();
        Reader::open(&old, HeaderChecksum::Ignored)
            .unwrap()
            .read_to_end(&mut out)
            .unwrap();
        assert_eq!(out, b"content");
    }

    /// A frame with a maximum block size of 4 MiB.
    fn of_blocks(blocks: &[&[u8]]) -> Vec<u8> {
        let mut frame = vec![0x04, 0x22, 0x4d, 0x18, 0x60, 0x70, 0x73];
        for block in blocks {
            frame.extend_from_slice(&(block.len() as u32).to_le_bytes());
            frame.extend_from_slice(block);
        }
        [frame, vec![0; 4]].concat()
    }

    #[test]
    fn a_block_buffer_is_limited_by_its_compressed_size() {
        // two bytes: a literal
        let frame = of_blocks(&[&[0x10, b'a']]);
        let mut reader = Reader::open(&frame, HeaderChecksum::Checked).unwrap();
        let mut out = [0; 10];
        assert_eq!(reader.read(&mut out).unwrap(), 1);
        assert!(
            reader.block.capacity() <= 2 * MAX_EXPANSION,
            "{}",
            reader.block.capacity()
        );
        assert_eq!(reader.read(&mut out).unwrap(), 0);
    }

    #[test]
    fn a_larger_block_replaces_the_smaller_buffer() {
        let literals = |len: usize| {
            [
                &[0xf0][..],
                &vec![255; len / 255],
                &[(len % 255) as u8],
                &vec![b'a'; len + 15],
            ]
            .concat()
        };

        let small = literals(9_000);
        let large = literals(10_000);
        let frame = of_blocks(&[&small, &large]);
        let mut reader = Reader::open(&frame, HeaderChecksum::Checked).unwrap();
        for block in [small, large] {
            assert!(reader.next_block().unwrap());
            assert_eq!(reader.block.capacity(), block.len() * MAX_EXPANSION);
        }
    }

    #[test]
    fn a_match_with_offset_zero_never_exposes_an_earlier_block() {
        let noise = [&[0xf0, 85][..], &[b'x'; 100]].concat();
        for matched in 4..19u8 {
            for literals in 0..15u8 {
                let head = [
                    &[literals << 4 | (matched - 4)][..],
                    &vec![b'a'; literals.into()],
                    &[0, 0],
                ]
                .concat();
                let block = [&head[..], &[0xf0, 5], &[b'b'; 20]].concat();
                let expected = [
                    vec![b'a'; literals.into()],
                    vec![0; matched.into()],
                    vec![b'b'; 20],
                ]
                .concat();
                assert_eq!(
                    read(&of_blocks(&[&block])).unwrap(),
                    expected,
                    "{literals} {matched}"
                );
                let behind_noise = read(&of_blocks(&[&noise, &block])).unwrap();
                assert_eq!(behind_noise[100..], expected, "{literals} {matched}");
            }
        }
    }
}
