//! The requests that wait for a coordinator, in order.

use std::collections::VecDeque;

use milena_probe::sometimes;
use milena_runtime::sync::{Notify, oneshot};
use milena_runtime::{Runtime, Shared};
use milena_types::ErrorCode;

use crate::Answer;
use crate::rules::{Request, Rules};

/// The most requests that wait for a decision. Further ones are refused, so that a slow log does
/// not fill the memory.
pub const CALLS_WAITING_MAX: usize = 10_000;

/// The most inspections that wait. They pile up only while the coordinator waits for its disk.
const INSPECTIONS_MAX: usize = 16;

/// Reads the state between two decisions. It is dropped if there is no state.
pub(crate) type Inspection<R> = Box<dyn FnOnce(&<R as Rules>::Core) + Send>;

/// A request, and where to send its answer. One without an `answer` has no sender that would retry
/// it, so it is kept across a reload.
pub(crate) struct Call<R: Rules> {
    pub request: Request<R>,
    pub answer: Option<oneshot::Sender<Answer<R>>>,
}

/// The waiting requests.
pub(crate) struct Inbox<R: Rules> {
    state: Shared<State<R>>,
    changed: Notify,
}

struct State<R: Rules> {
    calls: VecDeque<Call<R>>,
    inspections: Vec<Inspection<R>>,
    is_stopped: bool,
}

impl<R: Rules> Inbox<R> {
    pub(crate) fn new(runtime: &Runtime) -> Inbox<R> {
        let state = State {
            calls: VecDeque::new(),
            inspections: Vec::new(),
            is_stopped: false,
        };
        Inbox {
            state: runtime.shared(state),
            changed: Notify::new(),
        }
    }

    /// Adds a request, or refuses it.
    pub(crate) fn push(&self, call: Call<R>) {
        let refused = self.state.with_now(|state| {
            if state.is_stopped {
                return Some((call, ErrorCode::NotCoordinator));
            }
            let is_full = state.calls.len() >= CALLS_WAITING_MAX && call.answer.is_some();
            if is_full {
                return Some((call, ErrorCode::CoordinatorNotAvailable));
            }

            state.calls.push_back(call);
            None
        });

        match refused {
            Some((call, code)) => refuse(call, code),
            None => self.changed.notify_one(),
        }
    }

    /// Adds an inspection, or drops it.
    pub(crate) fn push_inspection(&self, inspection: Inspection<R>) {
        self.state.with_now(|state| {
            if !state.is_stopped && state.inspections.len() < INSPECTIONS_MAX {
                state.inspections.push(inspection);
            }
        });
        self.changed.notify_one();
    }

    /// Removes the waiting inspections.
    pub(crate) fn take_inspections(&self) -> Vec<Inspection<R>> {
        self.state
            .with_now(|state| std::mem::take(&mut state.inspections))
    }

    /// Puts back requests without an answer whose records were lost, before all others.
    pub(crate) fn put_back(&self, requests: impl DoubleEndedIterator<Item = Request<R>>) {
        self.state.with_now(|state| {
            for request in requests.rev() {
                state.calls.push_front(Call {
                    request,
                    answer: None,
                });
            }
        });
    }

    /// The next request.
    pub(crate) fn pop(&self) -> Option<Call<R>> {
        self.state.with_now(|state| state.calls.pop_front())
    }

    /// The number of waiting requests.
    pub(crate) fn len(&self) -> usize {
        self.state.with_now(|state| state.calls.len())
    }

    /// Whether no request waits.
    pub(crate) fn is_empty(&self) -> bool {
        self.state.with_now(|state| state.calls.is_empty())
    }

    /// Refuses all waiting requests, except those that must not get lost.
    pub(crate) fn refuse_all(&self, code: ErrorCode) {
        let refused: VecDeque<Call<R>> = self.state.with_now(|state| {
            let (refused, kept) = std::mem::take(&mut state.calls)
                .into_iter()
                .partition(|call| call.answer.is_some());
            state.calls = kept;
            state.inspections.clear();
            refused
        });

        sometimes!(
            "requests reached a coordinator that was loading",
            !refused.is_empty()
        );
        for call in refused {
            refuse(call, code);
        }
    }

    /// Refuses all waiting and later requests.
    pub(crate) fn stop(&self) {
        let calls = self.state.with_now(|state| {
            state.is_stopped = true;
            state.inspections.clear();
            std::mem::take(&mut state.calls)
        });

        for call in calls {
            refuse(call, ErrorCode::NotCoordinator);
        }
        self.changed.notify_one();
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.state.with_now(|state| state.is_stopped)
    }

    /// Waits until a request was added or the coordinator was stopped. For one task only.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }
}

fn refuse<R: Rules>(call: Call<R>, code: ErrorCode) {
    if let Some(answer) = call.answer {
        // the caller may have stopped waiting
        let _ = answer.send(Err(code));
    }
}
