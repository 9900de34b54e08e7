//! Segments that the store does not delete hold up no others.

use std::time::Duration;

use milena_tiering::RemovalRetries;
use milena_types::Instant;

use crate::support::{METADATA_OFFSET, catalogue, number_of, segment};

#[test]
fn every_segment_gets_its_turn_while_whole_steps_fail() {
    let segments = (0..150).map(|id| segment(id, i64::from(id)..i64::from(id) + 1));
    let removals = catalogue(segments).drop_all(METADATA_OFFSET);
    let mut retries = RemovalRetries::default();

    let mut fail_step_at = |ms| {
        let now = Instant(0).after(Duration::from_millis(ms));
        let mut numbers = Vec::new();
        for removal in retries.next_step(removals.clone(), now) {
            retries.failed(removal.segment.id.id, now, now);
            numbers.push(number_of(&removal.segment));
        }
        numbers
    };

    assert_eq!(fail_step_at(0), Vec::from_iter(0..100));
    assert_eq!(fail_step_at(1), Vec::from_iter(100..150));
    assert!(fail_step_at(2).is_empty());
    assert_eq!(fail_step_at(2_000), Vec::from_iter(0..100));
    assert_eq!(fail_step_at(4_000), Vec::from_iter((100..150).chain(0..50)));

    retries.next_step(Vec::new(), Instant(0));
    assert!(retries.is_empty());
}
