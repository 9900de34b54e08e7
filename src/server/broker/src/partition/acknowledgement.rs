//! The wait of a produce for its answer, once its records are in the log.

use std::ops::ControlFlow;
use std::sync::Arc;

use milena_probe::buggify;
use milena_replica::{AckWait, Acknowledgement};
use milena_runtime::Lane;
use milena_types::{ErrorCode, Instant};

use crate::fetch::purgatory::Expired;
use crate::partition::{Partition, State};

impl Partition {
    /// Waits for the answer to the producer, but not beyond `deadline`.
    pub(crate) async fn until_acknowledged(
        self: &Arc<Partition>,
        wait: AckWait,
        deadline: Instant,
    ) -> Result<ErrorCode, Expired> {
        let mut has_waited = false;
        loop {
            // The produce is added under the lock of the state, so that it misses no change.
            let checked = self.state.with(|state| {
                if let Acknowledgement::Done(code) = self.answer_of(&state.replica, wait) {
                    return ControlFlow::Break(code);
                }
                let now = self.runtime.clock.now();
                if let Some(at) = state.produces.plan_timer(deadline, now) {
                    self.expire_produces_from(at);
                }
                ControlFlow::Continue((state.produces.add(wait, deadline), now))
            });
            let (answer, now) = match checked.await {
                ControlFlow::Break(code) => return Ok(code),
                ControlFlow::Continue(waiting) => waiting,
            };
            if self.directory().has_failed() {
                return Ok(ErrorCode::KafkaStorageError);
            }

            // The batch is appended but not acknowledged in time, and the retry finds it in the log.
            let is_cut_short = !has_waited && buggify!("produce: no time to wait");
            if is_cut_short || now >= deadline {
                return Err(Expired);
            }

            if let Ok(code) = answer.await {
                return Ok(code);
            }
            has_waited = true;
        }
    }

    /// Starts a timer for the waiting produces. It does not keep a removed partition in memory.
    fn expire_produces_from(self: &Arc<Partition>, first: Instant) {
        let partition = Arc::downgrade(self);
        let clock = self.runtime.clock.clone();
        self.runtime
            .spawn(Lane::Data, "produce-deadlines", async move {
                let mut next = Some(first);
                while let Some(at) = next {
                    clock.sleep_until(at).await;
                    let Some(partition) = partition.upgrade() else {
                        return;
                    };
                    let expire = |state: &mut State| state.produces.expire(at, clock.now());
                    next = partition.state.with(expire).await;
                }
            });
    }

    /// The number of produces that wait for their acknowledgement.
    pub(crate) fn waiting_produces(&self) -> usize {
        self.state.with_now(|state| state.produces.count())
    }

    /// Whether the producer can be answered, and the answer.
    pub async fn acknowledgement(&self, wait: AckWait) -> Acknowledgement {
        let acknowledgement = self
            .state
            .with(|state| self.answer_of(&state.replica, wait))
            .await;

        match acknowledgement {
            Acknowledgement::Wait if self.directory().has_failed() => {
                Acknowledgement::Done(ErrorCode::KafkaStorageError)
            }
            other => other,
        }
    }
}
