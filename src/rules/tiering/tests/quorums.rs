//! Where recovered quorums continue the metadata log.

use milena_tiering::quorums::{are_recovered_apart, recovered_offset};
use milena_types::Offset;
use proptest::prelude::*;

proptest! {
    #[test]
    fn two_recovered_parts_are_told_apart_and_the_part_with_most_nodes_is_ahead(
        old in (0..1i64 << 45).prop_map(Offset),
        node in 0..1000i32,
        distance in 1..127i32,
        has_most_nodes: bool,
        checksums: [u32; 2],
    ) {
        let one = recovered_offset(old, node, has_most_nodes, checksums[0]).unwrap();
        let other = recovered_offset(old, node + distance, false, checksums[1]).unwrap();

        prop_assert!(one.min(other) > old);
        prop_assert!(are_recovered_apart(one, other));
        prop_assert!(one > other || !has_most_nodes);
    }
}
