//! Limits the bytes per second of background reads and writes, so that clients get enough of the
//! disk.

use std::time::Duration;

use milena_machine::Budget;
use milena_runtime::{Runtime, Shared};

/// The longest single wait, so that a stopped cleaning ends soon.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// A limit on bytes per second. Clones share it.
#[derive(Clone, Debug)]
pub struct Throttle(Shared<Budget>);

impl Throttle {
    /// `bytes_per_second`: `log.cleaner.io.max.bytes.per.second`. Infinity, zero or less means no
    /// limit.
    pub fn new(runtime: &Runtime, bytes_per_second: f64) -> Throttle {
        Throttle(runtime.shared(budget(runtime, bytes_per_second)))
    }

    /// Changes the limit of all clones, and forgets their debt.
    pub fn set_rate(&self, runtime: &Runtime, bytes_per_second: f64) {
        let new = budget(runtime, bytes_per_second);
        self.0.with_now(|budget| *budget = new);
    }

    /// Accounts for `bytes` that were read or written, and waits if they exceed the limit.
    pub async fn spent(&self, runtime: &Runtime, bytes: u64) {
        let now = runtime.clock.now();
        let wait = self.0.with(|budget| budget.charge(now, bytes)).await;
        if wait > Duration::ZERO {
            runtime.sleep(wait.min(WAIT_MAX)).await;
        }
    }
}

fn budget(runtime: &Runtime, bytes_per_second: f64) -> Budget {
    let rate = if bytes_per_second > 0.0 {
        bytes_per_second
    } else {
        f64::INFINITY
    };
    Budget::new(rate, runtime.clock.now())
}
