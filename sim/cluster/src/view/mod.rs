//! Shows a run after its end, from the recorded list of events and their facts (`recording.rs`).
//!
//! - A [`Story`] tells the run in about twenty sentences, or as a drawing (`drawing.rs`).
//! - A [`View`] has a moment for each event (`read.rs`), with its layer, subject and causes. Moments
//!   are shown as lines (`text.rs`), step by step (`step.rs`) or as a page (`page.rs`).

mod brief;
mod browser;
mod cause;
mod connections;
mod drawing;
mod evidence;
mod explain;
mod frames;
mod layer;
mod outline;
mod page;
mod read;
mod record;
mod recording;
mod step;
mod story;
mod tails;
mod text;

use std::sync::Arc;

use milena_world::Event;

pub use brief::brief;
pub use browser::{browser, dump, picture};
pub use explain::{Explanation, MESSAGE_CHARS_MAX, promise_of};
pub use frames::Names as FrameNames;
pub use layer::Layer;
pub use page::{About, MOMENTS_MAX, Telling, page, page_with_story};
pub use step::step;
pub use story::{Line, ReplicaState, Row, Scope, Shape, Story};
pub use text::{Filter, LINE_HEADER, LogLevels, line, short_line};

/// An event as shown to readers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Moment {
    /// How many events were before it. `--until` and `--step` use this number.
    pub step: u64,
    /// Nanoseconds of virtual time since the run began.
    pub at_ns: u64,
    /// Where it happened.
    pub node: Arc<str>,
    /// The kind of event, in one word.
    pub kind: String,
    /// What it is about: a partition, a file, a connection; may be empty.
    pub subject: String,
    /// Further details.
    pub detail: String,
    /// Its layer.
    pub layer: Layer,
    /// The moments that led to it. The first is the task's moment before or what woke it; others
    /// are what it handles, such as the writes that a sync makes durable.
    pub causes: Vec<usize>,
    /// The first and last offset that it is about, if any.
    pub offsets: Option<(i64, i64)>,
    /// The client operation of which this is the result.
    pub origin: Option<usize>,
}

/// A run as a list of moments, one for each recorded event.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// In the order in which they happened.
    pub moments: Vec<Moment>,
}

impl View {
    /// Decodes the recorded events.
    pub fn of(events: &[Event]) -> View {
        View {
            moments: read::read(&recording::Recording::of(events)),
        }
    }

    /// The first moment of step `step`.
    pub fn at_step(&self, step: u64) -> Option<usize> {
        let index = self.moments.partition_point(|moment| moment.step < step);
        (index < self.moments.len()).then_some(index)
    }
}
