//! What happens when the system has no descriptor left although the shares were kept: the limit was
//! lowered, the reserve is too small, or other processes have used up the machine's.
//!
//! All log directories close files. A disk operation then tries again until it succeeds. It must not
//! fail, because an error in the middle of a change would take a healthy log out of service.

use std::sync::{Arc, Weak};
use std::time::Duration;

use milena_metrics::Counter;
use milena_probe::sometimes;
use milena_runtime::{BoxFuture, Runtime, Shared, io, is_out_of_descriptors, reworded};
use milena_types::Instant;

use crate::set::FileSet;

/// The first pause before an operation is repeated, and the least time between two shrinks: many
/// operations fail at once, and one shrink may be enough for all.
const PAUSE_MIN: Duration = Duration::from_millis(5);
/// The pause doubles up to this.
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// The least time between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// Handles a lack of descriptors for all log directories and connections of a node.
pub(crate) struct Shortage {
    runtime: Runtime,
    /// The number of operations that have found no descriptor.
    pub(crate) failures: Counter,
    state: Shared<State>,
}

#[derive(Default)]
struct State {
    sets: Vec<Weak<FileSet>>,
    next_shrink: Instant,
    next_warning: Instant,
}

impl Shortage {
    pub(crate) fn new(runtime: &Runtime) -> Shortage {
        Shortage {
            runtime: runtime.clone(),
            failures: Counter::default(),
            state: runtime.shared(State::default()),
        }
    }

    pub(crate) fn add_set(&self, set: &Arc<FileSet>) {
        self.state
            .with_now(|state| state.sets.push(Arc::downgrade(set)));
    }

    /// The sets of the directories that are mounted.
    pub(crate) fn sets(&self) -> Vec<Arc<FileSet>> {
        self.state
            .with_now(|state| state.sets.iter().filter_map(Weak::upgrade).collect())
    }

    /// Repeats `attempt` as long as it fails for lack of descriptors.
    pub(crate) async fn retry<'a, T>(
        &self,
        attempt: impl Fn() -> BoxFuture<'a, io::Result<T>>,
    ) -> io::Result<T> {
        let mut pause = PAUSE_MIN;
        loop {
            match attempt().await {
                Err(error) if is_out_of_descriptors(&error) => {
                    sometimes!("open files: a disk operation waited for a descriptor");
                    self.warn(&self.handle(error));
                }
                result => return result,
            }

            self.runtime.sleep(pause).await;
            pause = (pause * 2).min(PAUSE_MAX);
        }
    }

    /// If `error` is a lack of descriptors, closes files, and adds the limit to its message.
    pub(crate) fn handle(&self, error: io::Error) -> io::Error {
        if !is_out_of_descriptors(&error) {
            return error;
        }

        self.failures.inc();
        if self.is_due(|state| &mut state.next_shrink, PAUSE_MIN) {
            for set in self.sets() {
                set.shrink();
            }
        }

        let advice = "raise the limit of open files (`ulimit -n`, LimitNOFILE, fs.file-max)";
        let text = match self.runtime.storage.descriptor_limit() {
            Some(limit) => format!("{error}; this process may have {limit}: {advice}"),
            None => format!("{error}: {advice}"),
        };
        reworded(&error, text)
    }

    fn warn(&self, error: &io::Error) {
        if self.is_due(|state| &mut state.next_warning, WARNING_INTERVAL) {
            let times = self.failures.get();
            tracing::warn!(times, %error, "no file descriptor is free; closing files to try again");
        }
    }

    /// Whether the time that `next` selects has come. If so, it is set to `interval` from now.
    fn is_due(&self, next: fn(&mut State) -> &mut Instant, interval: Duration) -> bool {
        let now = self.runtime.clock.now();
        self.state.with_now(|state| {
            let next = next(state);
            let is_due = *next <= now;
            if is_due {
                *next = now.after(interval);
            }
            is_due
        })
    }
}
