//! Runs the rounds of [`milena_healing`] while this node is the active controller. A round grows
//! with the cluster, so it runs on neither the controller's task nor its lane.

use std::sync::Arc;
use std::time::Duration;

use milena_config::Settings;
use milena_healing::{Healer, Problem, Status};
use milena_metrics::{Metric, Report};
use milena_runtime::sync::{mpsc, oneshot};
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

/// The most clients that wait for the same round.
const QUESTIONS_MAX: usize = 64;
/// The shortest rest after a round.
const REST_MIN: Duration = Duration::from_millis(250);
/// The longest one. A round can take any time in a process that is paused.
const REST_MAX: Duration = Duration::from_secs(5);
/// Between these limits, the rest is so many times as long as the round.
const REST_FACTOR: u32 = 4;

/// The healing of this node's controller.
pub(crate) struct Healing {
    questions: mpsc::Sender<oneshot::Sender<Status>>,
    problems: Shared<Vec<Problem>>,
}

impl Healing {
    /// Starts the task. `settings` are those of this node.
    pub(crate) fn start(
        runtime: &Runtime,
        controller: &Controller,
        settings: &Settings,
    ) -> Healing {
        let (questions, asked) = mpsc::channel(QUESTIONS_MAX);
        let problems = runtime.shared(Vec::new());
        let rounds = Rounds {
            runtime: runtime.clone(),
            controller: controller.clone(),
            settings: Arc::new(settings.clone()),
            problems: problems.clone(),
            healer: None,
            interval: None,
        };
        runtime.spawn(Lane::Control, "healing", rounds.run(asked));
        Healing {
            questions,
            problems,
        }
    }

    /// The result of a round that begins after this call. `None` if this node cannot have one now.
    pub(crate) async fn status(&self) -> Option<Status> {
        let (answer, answered) = oneshot::channel();
        self.questions.send(answer).await.ok()?;
        answered.await.ok()
    }

    pub(crate) fn report_metrics(&self, report: &mut Report) {
        self.problems.with_now(|problems| {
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
    problems: Shared<Vec<Problem>>,
    /// The core, and the epoch whose rounds it remembers.
    healer: Option<(LeaderEpoch, Healer)>,
    /// The time until the next round, if nothing asks for one.
    interval: Option<Duration>,
}

impl Rounds {
    async fn run(mut self, mut asked: mpsc::Receiver<oneshot::Sender<Status>>) {
        loop {
            let timer = match self.interval.take() {
                Some(interval) => self.runtime.sleep(interval),
                None => Box::pin(std::future::pending()),
            };
            let mut waiting = Vec::new();
            select! {
                count = asked.recv_many(&mut waiting, QUESTIONS_MAX) => {
                    if count == 0 {
                        return;
                    }
                }
                () = self.controller.round_due.notified() => {}
                () = timer => {}
            }

            let began = self.runtime.clock.now();
            let Some(status) = self.round().await else {
                self.problems.with_now(Vec::clear);
                continue;
            };
            for answer in waiting {
                // The client may have stopped waiting.
                let _ = answer.send(status.clone());
            }
            self.problems
                .with_now(|problems| *problems = status.problems);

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
