//! What has happened to topics, groups, transactional ids and brokers, as one node has seen it.
//! Pure.
//!
//! A [`History`] is in memory only, and its size is bounded whatever clients do. A client reads it
//! with a [`Question`], which any Kafka accepts and only Milena answers.

mod event;
mod history;
mod question;

pub use event::{Event, NewEvent};
pub use history::{EVENTS_MAX, History};
pub use milena_machine::{EventKind, Subject};
pub use question::{Answer, NodeMetrics, Question, Sample};
