//! Which calls to the store fail at present. Pure.
//!
//! A store may allow one kind of call and refuse another, or refuse only the keys of one topic. So a
//! failure ends only when the same call works, or is no longer needed.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{Instant, TopicIdPartition};

/// Only clients repeat a read. So its failure ends after this time if none has.
const READ_FAILURE_LIFE: Duration = Duration::from_secs(60);

/// What a broker wants of the store. The first one that fails explains the others best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum StoreCall {
    /// The check that the store answers, and is the right one.
    Check,
    Copy(TopicIdPartition),
    /// The look for a copy before its local segment is deleted.
    FindCopy(TopicIdPartition),
    Delete(TopicIdPartition),
    /// A deletion for a topic that no longer exists.
    DeleteDropped(TopicIdPartition),
    Read,
}

/// The last failure of each call that fails.
#[derive(Default)]
pub(super) struct StoreFailures(BTreeMap<StoreCall, Failure>);

struct Failure {
    at: Instant,
    words: String,
}

impl StoreFailures {
    pub(super) fn add(&mut self, call: StoreCall, words: String, at: Instant) {
        self.0.insert(call, Failure { at, words });
    }

    pub(super) fn end(&mut self, call: StoreCall) {
        let has_failed = self.0.remove(&call).is_some();

        // An outage of the whole store accounts for the reads that failed meanwhile.
        if has_failed && call == StoreCall::Check {
            self.0.remove(&StoreCall::Read);
        }
    }

    pub(super) fn has(&self, call: StoreCall) -> bool {
        self.0.contains_key(&call)
    }

    /// The store's words for the first call that fails.
    pub(super) fn first(&self, now: Instant) -> Option<&str> {
        let (call, failure) = self.0.first_key_value()?;
        let is_over = *call == StoreCall::Read && now.since(failure.at) >= READ_FAILURE_LIFE;
        (!is_over).then_some(failure.words.as_str())
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, Uuid};

    use super::*;

    const START: Instant = Instant(0);

    fn copy(index: i32) -> StoreCall {
        StoreCall::Copy(TopicIdPartition {
            topic_id: Uuid::ONE,
            partition: PartitionIndex(index),
        })
    }

    #[test]
    fn a_refused_copy_shows_until_that_copy_works() {
        let mut failures = StoreFailures::default();
        failures.add(copy(0), "AccessDenied".to_owned(), START);

        failures.end(StoreCall::Check);
        failures.end(copy(1));
        let later = START.after(10 * READ_FAILURE_LIFE);
        assert_eq!(failures.first(later), Some("AccessDenied"));

        failures.end(copy(0));
        assert_eq!(failures.first(later), None);
    }

    #[test]
    fn a_failed_read_ends_with_time_or_with_an_outage() {
        let mut failures = StoreFailures::default();
        failures.add(StoreCall::Read, "NoSuchKey".to_owned(), START);

        failures.end(StoreCall::Check);
        assert_eq!(failures.first(START), Some("NoSuchKey"));
        assert_eq!(failures.first(START.after(READ_FAILURE_LIFE)), None);

        failures.add(StoreCall::Check, "timed out".to_owned(), START);
        failures.end(StoreCall::Check);
        assert_eq!(failures.first(START), None);
    }
}
