//! A failure on one screen: what was promised, what happened instead, and the events that led
//! there.

use milena_world::Failure;

use super::View;
use super::brief::brief;
use super::text::{LINE_HEADER, short_line};
use crate::catalog;

/// The most characters of a failure's message.
pub const MESSAGE_CHARS_MAX: usize = 480;

/// What a failure means, and its events.
#[derive(Clone, Debug)]
pub struct Explanation {
    /// What must hold.
    pub promise: &'static str,
    /// How and when it was broken, shortened.
    pub message: String,
    /// The events that broke it, in the order of the run.
    pub events: Vec<usize>,
}

impl Explanation {
    /// Explains the failure of the run in `view`.
    pub fn of(view: &View, failure: &Failure) -> Explanation {
        let events = match failure {
            Failure::Oracle { .. } => view.evidence(),
            _ => view.last_causes(),
        };
        Explanation {
            events,
            ..Explanation::without_events(failure)
        }
    }

    /// Only what was promised, and what has happened instead.
    pub fn without_events(failure: &Failure) -> Explanation {
        let promise = match failure {
            Failure::Oracle { oracle, .. } => promise_of(oracle).unwrap_or("The check passes"),
            Failure::Panic { .. } => "No task panics, and every invariant in the code holds",
            Failure::Deadlock { .. } | Failure::TimeLimit { .. } | Failure::PollLimit { .. } => {
                "Every run comes to its end"
            }
        };

        Explanation {
            promise,
            message: brief(&failure.to_string(), MESSAGE_CHARS_MAX),
            events: Vec::new(),
        }
    }

    /// The promise and the message, as two lines.
    pub fn summary(&self) -> String {
        format!("promised: {}\nhappened: {}", self.promise, self.message)
    }

    /// The summary, followed by a line for each event.
    pub fn text(&self, view: &View) -> String {
        let mut lines = vec![self.summary()];
        if !self.events.is_empty() {
            lines.push(LINE_HEADER.to_owned());
        }
        for index in &self.events {
            lines.push(short_line(&view.moments[*index]));
        }
        lines.join("\n")
    }
}

/// The promise of the oracle `id`.
pub fn promise_of(id: &str) -> Option<&'static str> {
    (catalog::linked().promise_of)(id)
}
