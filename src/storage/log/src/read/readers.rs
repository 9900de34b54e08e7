//! Whether a log has readers. If so, it is written through the page cache, where they find its records.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::{Clock, Runtime, Shared};
use milena_types::Instant;

/// For this long after a read, another one is expected.
const EXPECTED_FOR: Duration = Duration::from_secs(300);

/// Shared by a log, its views and its tail.
pub(crate) struct Readers {
    clock: Arc<dyn Clock>,
    last_read: Shared<Option<Instant>>,
}

impl Readers {
    pub fn new(runtime: &Runtime) -> Readers {
        Readers {
            clock: runtime.clock.clone(),
            last_read: runtime.shared(None),
        }
    }

    /// Notes a read at any offset.
    pub fn note(&self) {
        let now = self.clock.now();
        self.last_read.with_now(|read| *read = Some(now));
    }

    pub fn are_expected(&self) -> bool {
        let last_read = self.last_read.with_now(|read| *read);
        last_read.is_some_and(|read| self.clock.now() < read.after(EXPECTED_FOR))
    }
}

impl fmt::Debug for Readers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Readers")
    }
}
