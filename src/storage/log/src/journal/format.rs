//! The bytes of the journal. Pure. Numbers are big-endian, and checksums are CRC-32C.
//!
//! The first two blocks each hold a copy of the [`Header`]. Groups follow. Each starts at a block
//! and is padded to the next one, so that a torn write cannot harm a group that was synced before.
//! The next group lies directly behind it, or else at [`FIRST_GROUP`].
//!
//! The file is used again and again, so it is full of old groups whose checksums are right. A group
//! belongs to the journal only if it has the header's run and the next sequence number. The run is
//! random, so the bytes of a record cannot pass for a group.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use milena_batch::crc32c;
use milena_types::{LeaderEpoch, Offset, TopicId, Uuid};

/// The unit in which the journal is written.
pub const BLOCK: u64 = 4096;
/// The position behind the two copies of the header.
pub const FIRST_GROUP: u64 = 2 * BLOCK;
/// The length of an encoded [`GroupHead`].
pub const GROUP_HEAD_LEN: usize = 36;
/// The most bytes of a group or an entry, because their lengths have 32 bits.
pub const GROUP_LEN_MAX: u64 = u32::MAX as u64;

const HEADER_MAGIC: u32 = u32::from_be_bytes(*b"MJNL");
const GROUP_MAGIC: u32 = u32::from_be_bytes(*b"MJGR");
const VERSION: u32 = 1;
/// Headers and groups start with a magic number and a checksum of what follows.
const CHECKED_FROM: usize = 8;
/// Every version's header has this length, so that its checksum can be told from damage.
const HEADER_LEN: usize = 512;
/// The length of an entry without its log's name and its bytes.
const ENTRY_FIXED_LEN: usize = 54;

/// Where a group is expected, and with which sequence number.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Cursor {
    /// The end of the group before it.
    pub position: u64,
    /// The number of groups before it in this run.
    pub sequence: u64,
}

impl Cursor {
    /// Before the first group of a run.
    pub const START: Cursor = Cursor {
        position: FIRST_GROUP,
        sequence: 0,
    };
}

/// What the journal holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Header {
    /// Rises with each change. Of two copies, the higher one counts.
    pub generation: u64,
    /// The random number of the process that uses the journal, never 0. `None`: there is nothing to
    /// replay.
    pub run: Option<u64>,
    /// The length up to which the file was written and synced.
    pub length: u64,
    /// The oldest group whose segments may not be synced.
    pub oldest: Cursor,
}

/// Why bytes are not a [`Header`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BadHeader {
    /// They are torn or corrupted.
    Damaged,
    /// A later release wrote them, in this version of the format.
    Version(u32),
}

impl Header {
    /// The header of a new journal.
    pub const EMPTY: Header = Header {
        generation: 0,
        run: None,
        length: FIRST_GROUP,
        oldest: Cursor::START,
    };

    /// The block with this header.
    pub fn encode(&self) -> Bytes {
        let mut block = BytesMut::with_capacity(BLOCK as usize);
        block.put_u32(HEADER_MAGIC);
        block.put_u32(0);
        block.put_u32(VERSION);
        block.put_u64(self.generation);
        block.put_u64(self.run.unwrap_or(0));
        block.put_u64(self.length);
        block.put_u64(self.oldest.position);
        block.put_u64(self.oldest.sequence);

        block.resize(BLOCK as usize, 0);
        set_checksum(&mut block[..HEADER_LEN]);
        block.freeze()
    }

    /// The header at the start of `block`.
    pub fn decode(block: &[u8]) -> Result<Header, BadHeader> {
        let header = block.get(..HEADER_LEN).ok_or(BadHeader::Damaged)?;
        if !is_intact(header, HEADER_MAGIC) {
            return Err(BadHeader::Damaged);
        }

        let mut fields = &header[CHECKED_FROM..];
        let version = fields.get_u32();
        if version != VERSION {
            return Err(BadHeader::Version(version));
        }

        Ok(Header {
            generation: fields.get_u64(),
            run: Some(fields.get_u64()).filter(|run| *run != 0),
            length: fields.get_u64(),
            oldest: Cursor {
                position: fields.get_u64(),
                sequence: fields.get_u64(),
            },
        })
    }
}

/// The start of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GroupHead {
    /// As [`Header::run`].
    pub run: u64,
    /// As [`Cursor::sequence`].
    pub sequence: u64,
    /// All groups below this sequence number were synced when this one was written. If one of them
    /// cannot be read, it is damaged and not torn.
    pub synced_below: u64,
    /// The length of the group without its padding.
    pub len: u32,
}

impl GroupHead {
    /// The head at the start of `block`, if it looks like one. [`decode_group`] checks it.
    pub fn peek(block: &[u8]) -> Option<GroupHead> {
        let mut fields = block.get(..GROUP_HEAD_LEN)?;
        if fields.get_u32() != GROUP_MAGIC {
            return None;
        }

        let _checksum = fields.get_u32();
        Some(GroupHead {
            run: fields.get_u64(),
            sequence: fields.get_u64(),
            synced_below: fields.get_u64(),
            len: fields.get_u32(),
        })
    }

    /// The length of the group in the file.
    pub fn padded_len(&self) -> u64 {
        u64::from(self.len).next_multiple_of(BLOCK)
    }
}

/// Where the bytes of an entry belong in their log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Place {
    /// The number in the name of the log's marker.
    pub marker: u64,
    /// The topic of the log.
    pub topic_id: TopicId,
    /// The leader epoch in which they were appended.
    pub leader_epoch: LeaderEpoch,
    /// The base offset of the segment.
    pub segment: Offset,
    /// The position in the segment.
    pub position: u32,
    /// The offset after the last batch.
    pub end: Offset,
}

/// Batches that were appended to a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// The log's directory.
    pub dir: String,
    /// Where they belong.
    pub place: Place,
    /// The batches.
    pub bytes: Bytes,
}

/// Encodes a group.
#[derive(Debug)]
pub struct GroupBuilder {
    group: Vec<u8>,
}

impl GroupBuilder {
    /// An empty group, with room for `entries` whose batches and names have `bytes` in all.
    pub fn with_capacity(entries: usize, bytes: usize) -> GroupBuilder {
        let len = GROUP_HEAD_LEN + entries * ENTRY_FIXED_LEN + bytes;
        let mut group = Vec::with_capacity(len.next_multiple_of(BLOCK as usize));
        group.put_bytes(0, GROUP_HEAD_LEN);
        GroupBuilder { group }
    }

    /// Adds an entry with the batches in `pieces`, for the log in `dir`.
    pub fn add(&mut self, dir: &str, place: &Place, pieces: &[Bytes]) {
        let len: usize = pieces.iter().map(Bytes::len).sum();
        let group = &mut self.group;
        group.put_u64(place.marker);
        group.put_slice(&place.topic_id.0);
        group.put_i32(place.leader_epoch.get());
        group.put_i64(place.segment.get());
        group.put_u32(place.position);
        group.put_i64(place.end.get());
        group.put_u16(u16::try_from(dir.len()).expect("a file name is short"));
        group.put_u32(u32::try_from(len).expect("a larger commit syncs its segments"));

        group.put_slice(dir.as_bytes());
        for piece in pieces {
            group.put_slice(piece);
        }
    }

    /// The length that the group would have in the file.
    pub fn padded_len(&self) -> u64 {
        (self.group.len() as u64).next_multiple_of(BLOCK)
    }

    /// The blocks of the group.
    pub fn finish(mut self, run: u64, sequence: u64, synced_below: u64) -> Bytes {
        let len = u32::try_from(self.group.len()).expect("the ring has no room for a larger group");
        let mut head = &mut self.group[..GROUP_HEAD_LEN];
        head.put_u32(GROUP_MAGIC);
        head.put_u32(0);
        head.put_u64(run);
        head.put_u64(sequence);
        head.put_u64(synced_below);
        head.put_u32(len);
        set_checksum(&mut self.group);

        self.group.resize(self.padded_len() as usize, 0);
        self.group.into()
    }
}

/// The entries of `group`, which has no padding. `None` if it is torn or corrupted.
pub fn decode_group(mut group: Bytes) -> Option<Vec<Entry>> {
    if group.len() < GROUP_HEAD_LEN || !is_intact(&group, GROUP_MAGIC) {
        return None;
    }
    group.advance(GROUP_HEAD_LEN);

    let mut entries = Vec::new();
    while !group.is_empty() {
        entries.push(take_entry(&mut group)?);
    }
    Some(entries)
}

fn take_entry(rest: &mut Bytes) -> Option<Entry> {
    if rest.len() < ENTRY_FIXED_LEN {
        return None;
    }

    let place = Place {
        marker: rest.get_u64(),
        topic_id: Uuid(rest.get_u128().to_be_bytes()),
        leader_epoch: LeaderEpoch(rest.get_i32()),
        segment: Offset(rest.get_i64()),
        position: rest.get_u32(),
        end: Offset(rest.get_i64()),
    };
    let dir_len = usize::from(rest.get_u16());
    let len = rest.get_u32() as usize;
    if rest.len() < dir_len + len {
        return None;
    }

    let dir = String::from_utf8(rest.split_to(dir_len).to_vec()).ok()?;
    let bytes = rest.split_to(len);
    Some(Entry { dir, place, bytes })
}

fn set_checksum(bytes: &mut [u8]) {
    let checksum = crc32c(&bytes[CHECKED_FROM..]);
    bytes[4..CHECKED_FROM].copy_from_slice(&checksum.to_be_bytes());
}

fn is_intact(mut bytes: &[u8], magic: u32) -> bool {
    bytes.get_u32() == magic && bytes.get_u32() == crc32c(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLACE: Place = Place {
        marker: 7,
        topic_id: Uuid::ONE,
        leader_epoch: LeaderEpoch(3),
        segment: Offset(100),
        position: 512,
        end: Offset(104),
    };

    #[test]
    fn a_group_reads_back_unless_any_of_its_bytes_has_changed() {
        let mut builder = GroupBuilder::with_capacity(2, 20);
        builder.add("orders-0", &PLACE, &["ab".into(), "c".into()]);
        builder.add("orders-1", &PLACE, &["d".into()]);
        let blocks = builder.finish(9, 5, 4);
        assert_eq!(blocks.len() as u64, BLOCK);

        let head = GroupHead::peek(&blocks).unwrap();
        assert_eq!((head.run, head.sequence, head.synced_below), (9, 5, 4));
        let group = blocks.slice(..head.len as usize);
        let entry = |dir: &str, bytes: &'static str| Entry {
            dir: dir.to_owned(),
            place: PLACE,
            bytes: bytes.into(),
        };
        let expected = vec![entry("orders-0", "abc"), entry("orders-1", "d")];
        assert_eq!(decode_group(group.clone()), Some(expected));

        for index in 0..group.len() {
            let mut changed = group.to_vec();
            changed[index] ^= 1;
            assert_eq!(decode_group(changed.into()), None, "byte {index}");
            assert_eq!(decode_group(group.slice(..index)), None, "{index} bytes");
        }
    }

    #[test]
    fn a_header_of_a_later_release_is_not_taken_for_damage() {
        let header = Header {
            generation: 3,
            run: Some(9),
            ..Header::EMPTY
        };
        assert_eq!(Header::decode(&header.encode()), Ok(header));

        let mut later = header.encode().to_vec();
        later[CHECKED_FROM + 3] = 2;
        assert_eq!(Header::decode(&later), Err(BadHeader::Damaged));
        set_checksum(&mut later[..HEADER_LEN]);
        assert_eq!(Header::decode(&later), Err(BadHeader::Version(2)));
    }
}
