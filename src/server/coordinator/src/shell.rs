//! The task of a coordinator. It loads the state, serves requests, and starts over after an error.

use std::sync::Arc;
use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_probe::{is_audited, sometimes};
use milena_runtime::{BoxFuture, Runtime, select};
use milena_types::{ErrorCode, Instant};

use crate::active::Active;
use crate::audit::{Leadership, Shadow};
use crate::inbox::Inbox;
use crate::load::{Loaded, load};
use crate::log::{Log, LogError, contained};
use crate::rules::Rules;
use crate::{Coordinator, Settings};

/// The first pause after an error. It doubles with every further one.
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// The longest pause after an error. Errors before a longer time without one are forgotten.
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// A timer that is later than this shows that the process was paused.
const OVERSLEPT_MIN: Duration = Duration::from_secs(1);
/// Then nothing expires for up to this long: the usual interval of heartbeats.
const GRACE_MAX: Duration = Duration::from_secs(5);

/// The coordinator's task.
pub(crate) struct Shell<R: Rules> {
    pub runtime: Runtime,
    pub leadership: Leadership,
    pub rules: Arc<R>,
    pub log: Arc<dyn Log>,
    pub settings: Settings,
    pub inbox: Arc<Inbox<R>>,
}

impl<R: Rules> Shell<R> {
    /// Runs until the coordinator is stopped or another leader epoch begins.
    pub(crate) async fn run(self) {
        let mut failures = 0;
        loop {
            let begun = self.runtime.clock.now();
            let error = match self.load().await {
                Ok(loaded) => self.serve(loaded).await,
                Err(error) => error,
            };
            if self.runtime.clock.now().since(begun) > PAUSE_MAX {
                failures = 0;
            }

            match &error {
                LogError::Fenced => break,
                LogError::NotLeading => {
                    let partition = &self.leadership.partition;
                    tracing::debug!(%partition, %error, "the coordinator waits")
                }
                LogError::Unavailable(_) => {
                    sometimes!("a coordinator started over after an error");
                    tracing::warn!(
                        partition = %self.leadership.partition,
                        %error,
                        "the state of the coordinator is loaded again"
                    );
                }
            }

            let pause = exponential_backoff(PAUSE_MIN, PAUSE_MAX, failures);
            self.pause(pause, &error).await;
            failures = failures.saturating_add(1);
        }

        self.inbox.stop();
    }

    /// Loads the state. Requests are refused meanwhile.
    async fn load(&self) -> Result<Loaded<R>, LogError> {
        let begun = self.runtime.clock.now();
        let loaded = select! {
            () = self.refuse_until_stopped() => return Err(LogError::Fenced),
            loaded = load(&self.runtime, &*self.rules, &*self.log) => loaded?,
        };

        let records = loaded.records;
        let ms = self.runtime.clock.now().since(begun).as_millis();
        if records > 0 {
            tracing::info!(
                partition = %self.leadership.partition,
                "the coordinator has loaded {records} records in {ms} ms"
            );
        }
        Ok(loaded)
    }

    /// Waits before the next attempt. A node that does not lead yet tries again as soon as it may
    /// lead.
    async fn pause(&self, pause: Duration, error: &LogError) {
        select! {
            () = self.refuse_until_stopped() => {}
            () = self.log.changed(), if *error == LogError::NotLeading => {}
            () = self.runtime.sleep(pause) => {}
        }
    }

    /// Refuses requests, which clients then try again, until the coordinator is stopped.
    async fn refuse_until_stopped(&self) {
        while !self.inbox.is_stopped() {
            self.inbox.refuse_all(ErrorCode::CoordinatorLoadInProgress);
            self.inbox.changed().await;
        }
    }

    /// Serves requests until an error, which it returns. The state is dropped then.
    async fn serve(&self, loaded: Loaded<R>) -> LogError {
        let coordinator = Coordinator {
            inbox: self.inbox.clone(),
        };
        let shadow =
            is_audited().then(|| Shadow::new(self.leadership.clone(), self.rules.clone(), &loaded));
        let mut active = Active::new(
            self.rules.clone(),
            coordinator,
            self.settings,
            loaded,
            shadow,
        );
        let Err(error) = self.work(&mut active).await;
        self.inbox.put_back(active.resign());
        error
    }

    async fn work(&self, active: &mut Active<R>) -> Result<std::convert::Infallible, LogError> {
        let log = &*self.log;
        let mut timer: Option<(Instant, BoxFuture<'static, ()>)> = None;
        let mut grace_ends: Option<Instant> = None;
        contained(|| active.activate(self.runtime.now()))?;

        loop {
            let began = self.runtime.clock.now();
            active.audit();
            active.append(log).await?;
            active.release(log, self.runtime.clock.now())?;

            if let Some(deadline) = active
                .next_deadline()
                .map(|due| due.max(grace_ends.unwrap_or(due)))
                && timer
                    .as_ref()
                    .is_none_or(|(fires_at, _)| deadline < *fires_at)
            {
                // a deadline that moved to a later time is checked when the old timer fires
                timer = Some((deadline, self.runtime.sleep_until(deadline)));
            }

            let wakes_by = timer.as_ref().map(|(fires_at, _)| began.max(*fires_at));
            if active.has_room() && !self.inbox.is_empty() {
                self.runtime.tasks.yield_now().await;
            } else {
                let due = async {
                    match &mut timer {
                        Some((_, due)) => due.await,
                        None => std::future::pending().await,
                    }
                };
                select! {
                    () = log.changed() => {}
                    () = self.inbox.changed() => {}
                    () = due => timer = None,
                }
            }

            if self.inbox.is_stopped() {
                return Err(LogError::Fenced);
            }

            while active.has_room()
                && let Some(call) = self.inbox.pop()
            {
                contained(|| active.decide(call, self.runtime.now()))?;
            }

            // The process was paused, and could not hear its clients. They get time to speak.
            let now = self.runtime.clock.now();
            if grace_ends.is_none()
                && let Some(wakes_by) = wakes_by
                && now > wakes_by.after(OVERSLEPT_MIN)
            {
                sometimes!("a coordinator noticed its own pause");
                grace_ends = Some(now.after(now.since(began).min(GRACE_MAX)));
            }

            // after the requests, so that a heartbeat that has arrived counts
            if grace_ends.is_none_or(|end| end <= now) {
                grace_ends = None;
                contained(|| active.expire(self.runtime.now()))?;
            }

            for inspection in self.inbox.take_inspections() {
                inspection(active.core());
            }
        }
    }
}
