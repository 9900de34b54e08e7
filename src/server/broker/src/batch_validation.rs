//! Validates produced batches. Small ones are validated on the lane, others in blocking jobs, so
//! that they do not delay other connections. The number of jobs and the memory of idle validators
//! are limited.

use bytes::Bytes;
use milena_batch::{
    Batch, BatchError, BatchHeader, Compression, ProduceRules, Validator, validate_produce,
};
use milena_probe::{always, sometimes};
use milena_runtime::{OffLane, PerCore, Runtime, Shared};

use crate::work_budget::WorkBudget;

/// The largest uncompressed batch that is validated on the lane: Kafka's default of
/// `max.message.bytes`.
const UNCOMPRESSED_ON_LANE_MAX: usize = 1_048_588;

/// The largest compressed batch that is validated on the lane.
const COMPRESSED_ON_LANE_MAX: usize = 1024;

/// The largest size to which a batch is decompressed on the lane: a kilobyte can expand to tens of
/// mebibytes.
const DECOMPRESSED_ON_LANE_MAX: usize = 64 * 1024;

/// The most idle validators. Each holds up to a few MiB.
const IDLE_MAX: usize = 16;

/// A validator has 2 KiB, and the future of every produce would have room for several.
type BoxedValidator = Box<Validator>;

/// The idle validators, with the contexts of their codecs.
pub(crate) struct Validators {
    on_lane: PerCore<Shared<Option<BoxedValidator>>>,
    /// Those for blocking jobs.
    idle: Shared<Vec<BoxedValidator>>,
    off_lane: OffLane,
}

/// Where a batch is validated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Place {
    /// On the lane, without decompression.
    Lane,
    /// On the lane, unless it expands to more than so many bytes.
    LaneUpTo(usize),
    /// In a blocking job.
    BlockingJob,
}

impl Validators {
    /// No validators yet: they are created when they are needed.
    pub(crate) fn new(runtime: &Runtime, off_lane: &OffLane) -> Validators {
        Validators {
            on_lane: PerCore::new(runtime, || runtime.shared(None)),
            idle: runtime.shared(Vec::new()),
            off_lane: off_lane.clone(),
        }
    }

    /// Validates the batches in `records`.
    pub(crate) async fn validate(
        &self,
        records: Bytes,
        rules: ProduceRules,
        budget: &mut WorkBudget,
    ) -> Result<Vec<Batch>, BatchError> {
        budget.read(records.len());
        match place_of(&records, &rules, budget) {
            Place::Lane => return validate_produce(records, &rules),
            Place::LaneUpTo(max) => {
                let validate = |validator: &mut Option<BoxedValidator>| {
                    let validator = validator.get_or_insert_default();
                    let verdict = validate_on_lane(validator, &records, &rules, max);
                    budget.inflated(validator.inflated());
                    verdict
                };
                if let Some(verdict) = self.on_lane.here().with(validate).await {
                    return verdict;
                }
            }
            Place::BlockingJob => {}
        }

        sometimes!("a batch is checked off the lane");
        let slot = self.off_lane.slot().await;

        // The validator is taken after the wait for a slot, so that waiting requests hold none.
        let mut validator = self.take().await;
        let job = move || {
            let verdict = validator.validate(records, &rules);
            (validator, verdict)
        };
        let (validator, verdict) = slot.run(job).await;
        self.keep(validator).await;
        verdict
    }

    async fn take(&self) -> BoxedValidator {
        self.idle.with(Vec::pop).await.unwrap_or_default()
    }

    async fn keep(&self, validator: BoxedValidator) {
        self.idle
            .with(|idle| {
                always!(idle.len() <= IDLE_MAX);
                if idle.len() < IDLE_MAX {
                    idle.push(validator);
                }
            })
            .await;
    }
}

/// Batches that are cheap to validate even in the worst case stay on the lane, as long as the
/// request has some budget left.
fn place_of(records: &Bytes, rules: &ProduceRules, budget: &WorkBudget) -> Place {
    let codec = BatchHeader::parse(records).and_then(|header| header.attributes.compression());
    let is_recompressed = rules
        .stored_as
        .is_some_and(|stored_as| codec != Ok(stored_as.codec));
    if is_recompressed {
        return Place::BlockingJob;
    }

    if codec == Ok(Compression::None) {
        return if records.len() <= UNCOMPRESSED_ON_LANE_MAX {
            Place::Lane
        } else {
            Place::BlockingJob
        };
    }

    let left = usize::try_from(budget.inflatable()).unwrap_or(usize::MAX);
    if records.len() > COMPRESSED_ON_LANE_MAX || left == 0 {
        return Place::BlockingJob;
    }

    let limit = rules.max_decompressed_bytes.min(DECOMPRESSED_ON_LANE_MAX);
    Place::LaneUpTo(limit.min(left))
}

/// The result for a batch; `None` if it expands to more than `max` bytes and the topic allows that.
fn validate_on_lane(
    validator: &mut Validator,
    records: &Bytes,
    rules: &ProduceRules,
    max: usize,
) -> Option<Result<Vec<Batch>, BatchError>> {
    always!(max <= rules.max_decompressed_bytes, "{max} {rules:?}");

    let lane_rules = ProduceRules {
        max_decompressed_bytes: max,
        ..*rules
    };
    let verdict = validator.validate(records.clone(), &lane_rules);

    let expands = verdict == Err(BatchError::DecompressedTooLarge(max));
    let is_undecided = expands && max < rules.max_decompressed_bytes;
    (!is_undecided).then_some(verdict)
}

#[cfg(test)]
pub(crate) mod jobs;
#[cfg(test)]
mod off_lane;
#[cfg(test)]
mod on_lane;
