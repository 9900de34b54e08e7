//! A timer for waits that nearly always end before their deadline.

use milena_runtime::{BoxFuture, Runtime};
use milena_types::Instant;

/// Setting a short timer wakes the thread that watches the timers. So the timer of one wait is
/// left running, and serves the following waits too.
pub(crate) struct Alarm {
    runtime: Runtime,
    timer: Option<(Instant, BoxFuture<'static, ()>)>,
}

impl Alarm {
    pub(crate) fn new(runtime: &Runtime) -> Alarm {
        Alarm {
            runtime: runtime.clone(),
            timer: None,
        }
    }

    pub(crate) fn now(&self) -> Instant {
        self.runtime.clock.now()
    }

    /// Waits until `deadline`.
    pub(crate) async fn until(&mut self, deadline: Instant) {
        self.timer.take_if(|(at, _)| *at > deadline);
        while self.now() < deadline {
            let (_, timer) = self
                .timer
                .get_or_insert_with(|| (deadline, self.runtime.sleep_until(deadline)));
            timer.await;
            self.timer = None;
        }
    }
}
