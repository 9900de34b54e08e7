//! The journal: any bytes are a header or a group, or are refused. What is read is written the same.

use bytes::Bytes;
use milena_batch::crc32c;
use milena_log::journal::format::{GROUP_HEAD_LEN, GroupBuilder, GroupHead, Header, decode_group};

/// The part of a header's block that its checksum covers.
const HEADER_LEN: usize = 512;

/// Reads the input as it is, and behind a magic number and a checksum, which a fuzzer cannot guess.
pub fn run(input: &[u8]) {
    read_header(input);
    read_group(Bytes::copy_from_slice(input));

    let mut fields = input.to_vec();
    fields.resize(HEADER_LEN - 8, 0);
    read_header(&sealed(b"MJNL", &fields));
    read_group(sealed(b"MJGR", input));
}

fn sealed(magic: &[u8], content: &[u8]) -> Bytes {
    let checksum = crc32c(content).to_be_bytes();
    [magic, &checksum, content].concat().into()
}

fn read_header(block: &[u8]) {
    if let Ok(header) = Header::decode(block) {
        assert_eq!(Header::decode(&header.encode()), Ok(header));
    }
}

fn read_group(group: Bytes) {
    let head = GroupHead::peek(&group);
    let Some(entries) = decode_group(group.clone()) else {
        return;
    };
    let head = head.expect("a group starts with its head");
    if entries.is_empty() {
        return;
    }

    let mut builder = GroupBuilder::with_capacity(entries.len(), 0);
    for entry in entries {
        builder.add(&entry.dir, &entry.place, &[entry.bytes]);
    }
    let written = builder.finish(head.run, head.sequence, head.synced_below);
    assert_eq!(
        written[GROUP_HEAD_LEN..group.len()],
        group[GROUP_HEAD_LEN..]
    );
}
