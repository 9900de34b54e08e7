//! Compares the limits that a task checks with those of a broker.

use milena_batch::{BatchBuilder, Compression, ProduceRules, validate_produce};
use milena_streams_core::TopicLimits;
use milena_types::{Offset, Timestamp};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn the_limits_refuse_exactly_what_a_broker_refuses(
        key in prop::option::weighted(0.8, prop::collection::vec(any::<u8>(), 0..20)),
        value in prop::option::weighted(0.8, prop::collection::vec(0..4u8, 0..300)),
        timestamp in 994..1008i64,
        is_compacted: bool,
        compression in prop::sample::select(vec![Compression::None, Compression::Gzip]),
    ) {
        let mut limits = TopicLimits::default();
        limits.max_message_bytes = 200;
        limits.timestamp_before_max_ms = 4;
        limits.timestamp_after_max_ms = 5;
        limits.is_compacted = is_compacted;
        limits.compression = compression;

        let rules = ProduceRules {
            max_message_bytes: 200,
            timestamp_before_max_ms: 4,
            timestamp_after_max_ms: 5,
            compacted: is_compacted,
            ..ProduceRules::defaults(Timestamp(1000))
        };
        let mut batch = BatchBuilder::new(compression);
        batch.append(Timestamp(timestamp), key.as_deref(), value.as_deref(), &[]);

        let predicted = limits.check(key.as_deref(), value.as_deref(), &[], timestamp, 1000);
        let actual = validate_produce(batch.build(Offset::ZERO), &rules);
        prop_assert_eq!(predicted.is_ok(), actual.is_ok(), "{:?}", predicted);
    }
}
