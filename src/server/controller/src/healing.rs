//! Runs the rounds of [`milena_healing_rules`] while this node is the active controller. A round grows
//! with the cluster, so it runs on neither the controller's task nor its lane.

use std::sync::Arc;
use std::time::Duration;

use milena_config::Settings;
use milena_healing_rules::{Healer, Status};
use milena_metrics::{Metric, Report};
use milena_runtime::sync::oneshot;
use milena_runtime::{Lane, Runtime, Shared, select};
use milena_types::LeaderEpoch;

use crate::{Call, Controller};

const MOVES: Metric = Metric::gauge(
    "milena_healing_moves",
    "The moves of healing that are planned or in progress, on the active controller.",
);
const BLOCKED: Metric = Metric::gauge(
    "milena_healing_blocked_problems",
    "The problems that healing cannot repair, on the active controller.",
);

/// The shortest rest after a round.
const REST_MIN: Duration = Duration::from_millis(250);
/// The longest one. A round can take any time in a process that is paused.
const REST_MAX: Duration = Duration::from_secs(5);
/// Between these limits, the rest is so many times as long as the round.
const REST_FACTOR: u32 = 4;

/// The healing of this node's controller.
pub(crate) struct Healing {
    /// The result of the latest round, while this node is the active controller.
    status: Shared<Option<Status>>,
}

impl Healing {
    /// Starts the task. `settings` are those of this node.
    pub(crate) fn start(
        runtime: &Runtime,
        controller: &Controller,
        settings: &Settings,
    ) -> Healing {
        let status = runtime.shared(None);
        let rounds = Rounds {
            runtime: runtime.clone(),
            controller: controller.clone(),
            settings: Arc::new(settings.clone()),
            status: status.clone(),
            healer: None,
            interval: None,
        };
        runtime.spawn(Lane::Control, "healing", rounds.run());
        Healing { status }
    }

    /// The result of the latest round. A client must not wait for the next one: the other requests
    /// of its broker would wait behind it.
    pub(crate) fn status(&self) -> Option<Status> {
        self.status.with_now(|status| status.clone())
    }

    pub(crate) fn report_metrics(&self, report: &mut Report) {
        self.status.with_now(|status| {
            let problems = Vec::from_iter(status.iter().flat_map(|status| &status.problems));
            let planned: usize = problems.iter().map(|problem| problem.planned).sum();
            let moving: usize = problems.iter().map(|problem| problem.moving).sum();
            let blocked = problems
                .iter()
                .filter(|problem| !problem.obstacles.is_empty());

            report.add(&MOVES, &[("state", "planned")], planned);
            report.add(&MOVES, &[("state", "moving")], moving);
            report.add(&BLOCKED, &[], blocked.count());
        });
    }
}

struct Rounds {
    runtime: Runtime,
    controller: Controller,
    settings: Arc<Settings>,
    status: Shared<Option<Status>>,
    /// The core, and the epoch whose rounds it remembers.
    healer: Option<(LeaderEpoch, Healer)>,
    /// The time until the next round, if nothing asks for one.
    interval: Option<Duration>,
}

impl Rounds {
    async fn run(mut self) {
        loop {
            let timer = match self.interval.take() {
                Some(interval) => self.runtime.sleep(interval),
                None => Box::pin(std::future::pending()),
            };
            select! {
                () = self.controller.calls.closed() => return,
                () = self.controller.round_due.notified() => {}
                () = timer => {}
            }

            let began = self.runtime.clock.now();
            let Some(status) = self.round().await else {
                // An active controller gives no view during a metadata transaction.
                if self.controller.metrics.active.get() == 0 {
                    self.status.with(|latest| *latest = None).await;
                }
                continue;
            };
            self.status.with(|latest| *latest = Some(status)).await;

            let rest = self.runtime.clock.now().since(began) * REST_FACTOR;
            self.runtime.sleep(rest.clamp(REST_MIN, REST_MAX)).await;
        }
    }

    /// Plans, and hands the result to the controller. `None` if the controller gives no view.
    async fn round(&mut self) -> Option<Status> {
        let calls = &self.controller.calls;
        let (answer, answered) = oneshot::channel();
        calls.send(Call::View(answer)).await.ok()?;
        let (epoch, view) = answered.await.ok()??;

        let mut healer = match self.healer.take() {
            Some((known, healer)) if known == epoch => healer,
            _ => Healer::default(),
        };
        let settings = self.settings.clone();
        let planning = self.runtime.blocking(move || {
            let round = healer.round(&view, &settings);
            (healer, round)
        });
        let (healer, mut round) = planning.await;
        self.healer = Some((epoch, healer));
        self.interval = round.interval;

        let status = std::mem::take(&mut round.status);
        calls.send(Call::Heal(epoch, Box::new(round))).await.ok()?;
        Some(status)
    }
}
