//! Tests of batches that are validated on the lane.

use bytes::Bytes;
use milena_batch::{Batch, BatchBuilder, BatchError, Compression, ProduceRules, StoredAs};
use milena_runtime::OffLane;
use milena_types::Offset;

use super::jobs::{self, Jobs, NOW};
use super::{
    COMPRESSED_ON_LANE_MAX, DECOMPRESSED_ON_LANE_MAX, UNCOMPRESSED_ON_LANE_MAX, Validators,
};
use crate::work_budget::{INFLATED_MAX, WorkBudget};

fn batch(codec: Compression, value: usize) -> Bytes {
    let mut builder = BatchBuilder::new(codec);
    builder.append(NOW, None, Some(&vec![0; value]), &[]);
    builder.build(Offset::ZERO)
}

/// Validators that count their blocking jobs.
struct Bench {
    validators: Validators,
    jobs: std::sync::Arc<Jobs>,
}

impl Bench {
    fn new() -> Bench {
        let (runtime, jobs) = jobs::runtime();
        Bench {
            validators: Validators::new(&runtime, &OffLane::new(&runtime)),
            jobs,
        }
    }

    /// The result, and whether it was found on the lane.
    fn validate(
        &self,
        records: &Bytes,
        rules: &ProduceRules,
        budget: &mut WorkBudget,
    ) -> (Result<Vec<Batch>, BatchError>, bool) {
        let before = self.jobs.begun();
        let (verdict, _) = jobs::finish(self.validators.validate(records.clone(), *rules, budget));
        (verdict, self.jobs.begun() == before)
    }
}

#[test]
fn batches_that_expand_much_are_not_decompressed_on_the_lane() {
    let bench = Bench::new();
    let rules = ProduceRules::defaults(NOW);
    let validate = |codec, value, rules: &ProduceRules| {
        let batch = batch(codec, value);
        assert!(
            codec == Compression::None || batch.len() <= COMPRESSED_ON_LANE_MAX,
            "{codec}: {}",
            batch.len()
        );
        let (verdict, on_lane) = bench.validate(&batch, rules, &mut WorkBudget::new());
        (verdict.map(|batches| batches.len()), on_lane)
    };

    assert_eq!(
        validate(Compression::None, 1_000_000, &rules),
        (Ok(1), true)
    );

    for codec in [Compression::Gzip, Compression::Zstd] {
        assert_eq!(validate(codec, 60_000, &rules), (Ok(1), true), "{codec}");
        assert_eq!(validate(codec, 66_000, &rules), (Ok(1), false), "{codec}");

        // above the limit of the topic the result is known immediately
        let tight = ProduceRules {
            max_decompressed_bytes: 1000,
            ..rules
        };
        assert_eq!(
            validate(codec, 66_000, &tight),
            (Err(BatchError::DecompressedTooLarge(1000)), true)
        );

        let anew = ProduceRules {
            stored_as: Some(StoredAs::codec(Compression::Lz4)),
            ..rules
        };
        assert_eq!(validate(codec, 10, &anew), (Ok(1), false), "{codec}");
    }
}

#[test]
fn large_uncompressed_batches_are_not_validated_on_the_lane() {
    let bench = Bench::new();
    let rules = ProduceRules {
        max_message_bytes: 10_000_000,
        ..ProduceRules::defaults(NOW)
    };
    let on_lane = |value| {
        let records = batch(Compression::None, value);
        let (verdict, on_lane) = bench.validate(&records, &rules, &mut WorkBudget::new());
        assert!(verdict.is_ok());
        (on_lane, records.len())
    };
    let small = on_lane(UNCOMPRESSED_ON_LANE_MAX - 100);
    let large = on_lane(UNCOMPRESSED_ON_LANE_MAX);
    assert!(small.0 && small.1 <= UNCOMPRESSED_ON_LANE_MAX, "{small:?}");
    assert!(!large.0 && large.1 > UNCOMPRESSED_ON_LANE_MAX, "{large:?}");
}

#[test]
fn a_request_decompresses_only_its_budget_on_the_lane() {
    let rules = ProduceRules::defaults(NOW);
    for (value, expected) in [(60_000, 4), (30_000, 8), (66_000, 2)] {
        let bench = Bench::new();
        let batch = batch(Compression::Zstd, value);

        let mut budget = WorkBudget::new();
        let mut inflated = 0;
        let mut on_lane = 0;
        for _ in 0..100 {
            let left = budget.inflatable();
            let (verdict, is_on_lane) = bench.validate(&batch, &rules, &mut budget);
            assert_eq!(
                verdict.map(|batches| batches.len()),
                Ok(1),
                "none is rejected"
            );
            on_lane += usize::from(is_on_lane);
            inflated += left - budget.inflatable();
        }

        assert!(inflated <= INFLATED_MAX, "{inflated}");
        assert_eq!(budget.inflatable(), 0, "{value}");

        assert_eq!(
            on_lane,
            if value > DECOMPRESSED_ON_LANE_MAX {
                0
            } else {
                expected
            },
            "{value}"
        );
    }
}
