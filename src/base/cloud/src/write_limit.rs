//! The time limit of writes to a cloud.
//!
//! With a fixed limit, uploads that share a slow link are all cut off although they move, start
//! again together, and never end. The HTTP client does not show their progress. But it closes a
//! connection whose peer takes no bytes for 30 seconds (`TCP_USER_TIMEOUT`). So this limit only has
//! to catch a store that takes a whole request and never answers, and it can be generous.

use std::pin::pin;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::timeout;

/// The bytes per second that a link is expected to carry for all writes together.
const RATE_MIN: u64 = 256 << 10;
/// Each timeout halves that rate, but at most so many times.
const HALVINGS_MAX: u32 = 4;

/// The limit of all writes to one store.
pub(super) struct WriteLimit {
    /// The time that every write gets.
    base: Duration,
    bytes_in_flight: AtomicU64,
    halvings: AtomicU32,
}

impl WriteLimit {
    pub(super) fn new(base: Duration) -> WriteLimit {
        WriteLimit {
            base,
            bytes_in_flight: AtomicU64::new(0),
            halvings: AtomicU32::new(0),
        }
    }

    /// Runs a `write` of so many `bytes`. Fails with the time after which it was given up.
    pub(super) async fn run<T>(
        &self,
        bytes: u64,
        write: impl Future<Output = T>,
    ) -> Result<T, Duration> {
        let _in_flight = InFlight::new(&self.bytes_in_flight, bytes);
        let mut write = pin!(write);

        if let Ok(result) = timeout(self.base, &mut write).await {
            let is_link_fast = bytes >= RATE_MIN * self.base.as_secs();
            if is_link_fast {
                self.halvings.store(0, Ordering::Relaxed);
            }
            return Ok(result);
        }

        let halvings = self.halvings.load(Ordering::Relaxed);
        let shared_bytes = self.bytes_in_flight.load(Ordering::Relaxed);
        let extension = Duration::from_millis(shared_bytes * 1000 / (RATE_MIN >> halvings));
        if let Ok(result) = timeout(extension, write).await {
            return Ok(result);
        }

        // Writes that time out together count once.
        let halvings = HALVINGS_MAX.min(halvings + 1);
        self.halvings.fetch_max(halvings, Ordering::Relaxed);
        Err(self.base + extension)
    }
}

/// Counts the bytes of a write until it ends or is dropped.
struct InFlight<'a> {
    total: &'a AtomicU64,
    bytes: u64,
}

impl<'a> InFlight<'a> {
    fn new(total: &'a AtomicU64, bytes: u64) -> InFlight<'a> {
        total.fetch_add(bytes, Ordering::Relaxed);
        InFlight { total, bytes }
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.total.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use futures_util::future::join;
    use tokio::runtime::Builder;
    use tokio::time::sleep;

    use super::*;

    const BASE: Duration = Duration::from_millis(1);

    fn block_on(test: impl Future<Output = ()>) {
        let runtime = Builder::new_current_thread().enable_time().build();
        runtime.unwrap().block_on(test);
    }

    #[test]
    fn writes_on_a_slow_link_get_time_for_the_bytes_of_all() {
        block_on(async {
            let limit = WriteLimit::new(BASE);
            let small = limit.run(1, sleep(50 * BASE));
            let large = limit.run(8 << 20, sleep(100 * BASE));
            assert_eq!(join(small, large).await, (Ok(()), Ok(())));
        });
    }

    #[test]
    fn a_write_without_an_answer_ends_and_the_next_one_gets_more_time() {
        block_on(async {
            let limit = WriteLimit::new(BASE);
            for limit_ms in [4, 8, 16, 32, 63, 63] {
                let given_up = limit.run(1024, pending::<()>()).await;
                assert_eq!(given_up, Err(Duration::from_millis(limit_ms)));
            }
        });
    }
}
