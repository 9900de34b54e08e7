//! Asks disks and other brokers during a scrape, all at the same time. The scrape waits only
//! briefly, and goes on without the answers that are missing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::sync::{Mutex, mpsc};
use milena_runtime::{BoxFuture, Lane, Runtime, Shared, select};
use milena_types::{DirectoryId, Instant, NodeId};

/// How long a scrape waits for answers. It waits four times at most, which is well within the 10 s that
/// Prometheus allows by default.
pub(super) const PATIENCE: Duration = Duration::from_secs(1);

/// Who is asked.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Target {
    Disk(DirectoryId),
    ControllerDisk,
    Broker(NodeId),
    ShareCoordinators,
}

/// Lets each target have one open question. Otherwise every scrape would leave another thread
/// blocked on a disk that hangs.
pub(crate) struct Turns(Shared<BTreeMap<Target, Arc<Mutex<()>>>>);

impl Turns {
    pub(crate) fn new(runtime: &Runtime) -> Turns {
        Turns(runtime.shared(BTreeMap::new()))
    }
}

/// Questions whose answers are awaited together.
pub(super) struct Questions<T> {
    runtime: Runtime,
    deadline: Instant,
    sender: mpsc::UnboundedSender<T>,
    answers: mpsc::UnboundedReceiver<T>,
}

impl<T: Send + 'static> Questions<T> {
    /// No questions yet. The time for all of them runs from now.
    pub(super) fn new(runtime: &Runtime) -> Questions<T> {
        let (sender, answers) = mpsc::unbounded_channel();
        Questions {
            runtime: runtime.clone(),
            deadline: runtime.clock.now().after(PATIENCE),
            sender,
            answers,
        }
    }

    /// Runs `question` once `target` has no other, unless that is too late. A question that has
    /// begun runs to its end, so that a slow login to another broker serves the next scrape.
    pub(super) fn ask(
        &self,
        turns: &Turns,
        target: Target,
        question: BoxFuture<'static, Option<T>>,
    ) {
        let turn = turns
            .0
            .with_now(|all| all.entry(target).or_default().clone());
        let too_late = self.runtime.sleep_until(self.deadline);
        let sender = self.sender.clone();

        self.runtime.spawn(Lane::Data, "scrape", async move {
            let _turn = select! {
                turn = turn.lock() => turn,
                () = too_late => return,
            };

            if let Some(answer) = question.await {
                // The scrape may have ended.
                let _ = sender.send(answer);
            }
        });
    }

    /// The answers that come in time, in any order.
    pub(super) async fn answers(mut self) -> Vec<T> {
        drop(self.sender);

        let mut too_late = self.runtime.sleep_until(self.deadline);
        let mut all = Vec::new();
        loop {
            select! {
                answer = self.answers.recv() => match answer {
                    Some(answer) => all.push(answer),
                    None => return all,
                },
                () = &mut too_late => return all,
            }
        }
    }
}
