//! Runs a [`Decide`](milena_machine::Decide) core over one partition of a replicated internal
//! topic, while this node leads it:
//! 1. *Load* (`load.rs`): replay the log up to its end. Requests are refused with
//!    `COORDINATOR_LOAD_IN_PROGRESS`. A load that fails is reported and tried again.
//! 2. *Decide* (`active.rs`): one request after the other. The records of a decision are applied at
//!    once, and the records of all waiting requests are appended together.
//! 3. *Reply* when the high watermark covers everything that the reply was computed from, and this
//!    node still leads in the leader epoch in which it loaded the state.
//! 4. *Drop the state* when an append fails or another leader epoch begins. All waiting requests
//!    are refused with `NOT_COORDINATOR`. There is no undo: the state is loaded again.
//!
//! A [`Coordinator`] lives in one leader epoch of its partition. [`Rules`] connects it with a core,
//! [`Log`] with the partition.

mod active;
mod audit;
mod batches;
mod inbox;
mod load;
mod log;
mod rules;
mod shell;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use milena_batch::Compression;
use milena_runtime::sync::oneshot;
use milena_runtime::{Lane, Runtime};
use milena_types::ErrorCode;

pub use audit::{CoordinatorStep, Decision, Leadership, Occasion};
pub use inbox::CALLS_WAITING_MAX;
use inbox::{Call, Inbox};
pub use log::{History, Log, LogError};
pub use rules::{Entry, Job, Outcome, Producer, Reply, Request, Rules, Token};
use shell::Shell;

/// The settings of a coordinator.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Settings {
    /// How long a reply waits until the log is committed. After that, the request is answered with
    /// `COORDINATOR_NOT_AVAILABLE`, although it may still take effect.
    pub commit_timeout: Duration,
    /// The compression of the batches that are written.
    pub compression: Compression,
}

/// The result of a request: the reply, or the code of Kafka for why there is none.
pub type Answer<R> = Result<Reply<R>, ErrorCode>;

/// The coordinator on one partition, in one leader epoch. Clones share it.
pub struct Coordinator<R: Rules> {
    inbox: Arc<Inbox<R>>,
}

impl<R: Rules> Clone for Coordinator<R> {
    fn clone(&self) -> Self {
        Coordinator {
            inbox: self.inbox.clone(),
        }
    }
}

impl<R: Rules> Coordinator<R> {
    /// Starts to load the state from `log`.
    pub fn start(
        runtime: &Runtime,
        leadership: Leadership,
        rules: Arc<R>,
        log: Arc<dyn Log>,
        settings: Settings,
    ) -> Coordinator<R> {
        let inbox = Arc::new(Inbox::new(runtime));
        let shell = Shell {
            runtime: runtime.clone(),
            leadership,
            rules,
            log,
            settings,
            inbox: inbox.clone(),
        };
        runtime.spawn(Lane::Data, "coordinator", shell.run());
        Coordinator { inbox }
    }

    /// Sends a request at once, before the returned future is polled. Dropping the future does not
    /// cancel the request.
    pub fn call(&self, request: Request<R>) -> impl Future<Output = Answer<R>> + Send + use<R> {
        let (answer, answered) = oneshot::channel();
        self.inbox.push(Call {
            request,
            answer: Some(answer),
        });
        async { answered.await.unwrap_or(Err(ErrorCode::NotCoordinator)) }
    }

    /// Sends a request whose reply is not needed. It is handled before all later requests, even if
    /// the state must be loaded first, and again if its records were lost.
    pub fn inform(&self, request: Request<R>) {
        self.inbox.push(Call {
            request,
            answer: None,
        });
    }

    /// Calls `read` with the state, between two decisions. Unlike a reply, the result does not wait
    /// for a commit, so it is only for metrics. `None` while the state is not loaded.
    pub fn inspect<T: Send + 'static>(
        &self,
        read: fn(&R::Core) -> T,
    ) -> impl Future<Output = Option<T>> + Send + use<R, T> {
        let (sender, result) = oneshot::channel();
        self.inbox.push_inspection(Box::new(move |core: &R::Core| {
            // The caller may have stopped waiting.
            if !sender.is_closed() {
                let _ = sender.send(read(core));
            }
        }));
        async { result.await.ok() }
    }

    /// The number of requests that wait for a decision. The limit is [`CALLS_WAITING_MAX`].
    pub fn waiting_calls(&self) -> usize {
        self.inbox.len()
    }

    /// Whether the coordinator has ended, so that it needs no reports of its jobs.
    pub fn is_stopped(&self) -> bool {
        self.inbox.is_stopped()
    }

    /// Ends the coordinator, because this node no longer leads in its epoch. All waiting and later
    /// requests are refused with `NOT_COORDINATOR`.
    pub fn stop(&self) {
        self.inbox.stop();
    }
}
