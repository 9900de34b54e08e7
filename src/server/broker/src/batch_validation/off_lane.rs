//! Tests of batches that are validated in blocking jobs.

use std::future::Future;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use milena_batch::{BatchBuilder, Compression, ProduceRules};
use milena_runtime::OffLane;
use milena_types::Offset;

use super::Validators;
use super::jobs::{self, CORES, NOW};
use crate::work_budget::WorkBudget;

#[test]
fn a_hundred_batches_use_no_more_jobs_than_there_are_cores() {
    let (runtime, jobs) = jobs::runtime();
    let validators = Validators::new(&runtime, &OffLane::new(&runtime));
    let mut builder = BatchBuilder::new(Compression::Zstd);
    builder.append(NOW, None, Some(&[0; 100_000]), &[]);

    let batch = builder.build(Offset::ZERO);
    let validate = async || {
        let mut budget = WorkBudget::new();
        validators
            .validate(batch.clone(), ProduceRules::defaults(NOW), &mut budget)
            .await
    };

    let mut waiting: Vec<_> = (0..100).map(|_| Box::pin(validate())).collect();
    let mut cx = Context::from_waker(Waker::noop());
    let mut rounds = 0;
    while !waiting.is_empty() {
        if rounds == 1 {
            assert_eq!(jobs.cores.available_permits(), 0, "all cores are used");
        }

        rounds += 1;
        assert!(rounds < 1000, "{} never end", waiting.len());

        waiting.retain_mut(|validation| match pin!(validation).poll(&mut cx) {
            Poll::Ready(verdict) => {
                assert_eq!(verdict.map(|batches| batches.len()), Ok(1));
                false
            }
            Poll::Pending => true,
        });
    }

    assert_eq!(jobs.cores.available_permits(), CORES);
}
