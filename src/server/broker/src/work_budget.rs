//! Limits the work of one request on its lane, so that it does not delay all other connections:
//! after some work the request yields, and it decompresses only a few bytes there.

use milena_runtime::Runtime;

/// The most bytes that one request decompresses on the lane, for all its partitions together: four
/// batches of the largest size.
pub(crate) const INFLATED_MAX: u64 = 256 * 1024;

/// A request yields after so many bytes, between two partitions. With the smallest records, of 7
/// bytes, that takes about a millisecond.
const YIELD_BYTES: u64 = 64 * 1024;

/// The cost of a partition besides its bytes: finding, rejecting and locking it.
const PARTITION_BYTES: u64 = 256;

/// The work that a request has done, and its budget.
#[derive(Debug)]
pub(crate) struct WorkBudget {
    inflatable: u64,
    used: u64,
}

impl WorkBudget {
    /// A full budget.
    pub(crate) fn new() -> WorkBudget {
        WorkBudget {
            inflatable: INFLATED_MAX,
            used: 0,
        }
    }

    /// The number of bytes that can still be decompressed on the lane.
    pub(crate) fn inflatable(&self) -> u64 {
        self.inflatable
    }

    /// Notes that `bytes` were decompressed on the lane.
    pub(crate) fn inflated(&mut self, bytes: u64) {
        self.inflatable = self.inflatable.saturating_sub(bytes);
        self.used += bytes;
    }

    /// Notes that `bytes` were read.
    pub(crate) fn read(&mut self, bytes: usize) {
        self.used += bytes as u64;
    }

    /// Begins work on another partition, and yields first if it is time.
    pub(crate) async fn next_partition(&mut self, runtime: &Runtime) {
        if self.must_yield() {
            self.used = 0;
            runtime.tasks.yield_now().await;
        }
        self.used += PARTITION_BYTES;
    }

    fn must_yield(&self) -> bool {
        self.used >= YIELD_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch_validation::jobs;

    #[test]
    fn a_request_yields_after_a_number_of_bytes() {
        let (runtime, _) = jobs::runtime();
        let works: [fn(&mut WorkBudget); 2] =
            [|budget| budget.inflated(1000), |budget| budget.read(1000)];
        for work in works {
            let mut budget = WorkBudget::new();
            let mut waited = Vec::new();
            for partition in 0..200 {
                let ((), waits) = jobs::finish(budget.next_partition(&runtime));
                if waits > 0 {
                    waited.push(partition);
                }
                work(&mut budget);
            }

            // each costs 1,256 bytes of 65,536
            assert_eq!(waited, [53, 106, 159]);
        }
    }

    #[test]
    fn a_request_yields_after_a_number_of_empty_partitions() {
        let (runtime, _) = jobs::runtime();
        let mut budget = WorkBudget::new();
        let waits: usize = (0..1024)
            .map(|_| jobs::finish(budget.next_partition(&runtime)).1)
            .sum();
        assert_eq!(waits, 3);
    }
}
