//! Tests the keys of a segment's objects.

use milena_tier::{ObjectKind, SegmentKey};
use milena_types::{Offset, PartitionIndex};
use proptest::prelude::*;

const KEY: &str =
    "web.clicks-eu-AAECAwQFBgcICQoLDA0ODw/7/00000000000000001234-EBESExQVFhcYGRobHB0-Hw.indexes";

#[test]
fn a_key_names_its_segment() {
    let (segment, kind) = SegmentKey::parse(KEY).unwrap();
    assert_eq!(segment.topic.as_str(), "web.clicks-eu");
    assert_eq!(segment.partition, PartitionIndex(7));
    assert_eq!(segment.start, Offset(1234));
    assert_eq!(kind, ObjectKind::Indexes);
}

#[test]
fn other_keys_name_no_segment() {
    for (from, to) in [("/7/", "/07/"), ("/0000", "/"), (".indexes", ".txt")] {
        assert_eq!(SegmentKey::parse(&KEY.replace(from, to)), None, "{to}");
    }
}

proptest! {
    #[test]
    fn only_the_key_of_a_segment_is_accepted(at in 0..KEY.len(), text in "\\PC{0,4}") {
        let key = format!("{}{text}{}", &KEY[..at], &KEY[at + 1..]);
        if let Some((segment, kind)) = SegmentKey::parse(&key) {
            prop_assert_eq!(segment.object(kind), key);
        }
    }
}
