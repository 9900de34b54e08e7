//! A sentence that a story might tell, and how much it weighs.

use std::ops::Range;

use super::line::{Row, Shape};
use crate::facts::{LogId, Subject};

/// It is told only just before the failure.
pub(super) const HINT: f64 = 0.95;
/// A step of a healthy cluster. It is told if it concerns the records of the failure.
pub(super) const DETAIL: f64 = 1.0;
/// It is told if there is room.
pub(super) const ASIDE: f64 = 2.2;
/// What a client is told.
pub(super) const ROUTINE: f64 = 3.0;
/// The cluster changes its course.
pub(super) const TURN: f64 = 5.0;
pub(super) const FAULT: f64 = 8.0;
/// A user would not expect it.
pub(super) const SURPRISE: f64 = 9.0;

#[derive(Clone, Debug)]
pub(super) struct Draft {
    /// The index of its event.
    pub event: usize,
    /// The last event that has repeated it, and how often it has happened in all.
    pub last: usize,
    pub times: u32,
    /// Drafts of one kind, machine and subject say much the same, so a story takes few of them.
    pub kind: &'static str,
    pub machine: String,
    /// Zero if it is withdrawn.
    pub weight: f64,
    pub is_surprise: bool,
    pub sentence: String,
    /// Further sentences that say how long it took, or how often it happened.
    pub timing: Vec<String>,
    pub rows: Vec<Row>,
    /// None if it concerns everything, as a fault does.
    pub subjects: Vec<Subject>,
    pub log: Option<LogId>,
    pub offsets: Option<Range<i64>>,
    /// The index of a draft without which this one is not understood.
    pub cause: Option<usize>,
    /// The index of the draft of the request, if this is a reply.
    pub request: Option<usize>,
}

impl Draft {
    pub fn row(&mut self, shape: Shape, label: impl Into<String>) -> &mut Draft {
        let label = label.into();
        self.rows.push(Row { shape, label });
        self
    }

    /// Draws it as a step of its machine.
    pub fn step(&mut self, label: impl Into<String>) -> &mut Draft {
        self.row(Shape::Step(self.machine.clone()), label)
    }

    pub fn arrow(&mut self, from: &str, to: &str, label: impl Into<String>) -> &mut Draft {
        let from = from.to_owned();
        let to = to.to_owned();
        self.row(Shape::Message { from, to }, label)
    }

    pub fn about(&mut self, subject: Subject) -> &mut Draft {
        self.subjects.push(subject);
        self
    }

    /// It is about the partition with this name, and about what that stores.
    pub fn about_partition(&mut self, name: &str) -> &mut Draft {
        self.subjects.push(Subject::Partition(name.to_owned()));
        self.subjects.extend(Subject::stored_in(name));
        self
    }

    pub fn of_log(&mut self, log: &LogId) -> &mut Draft {
        self.log = Some(log.clone());
        self.about_partition(&log.name)
    }

    pub fn at(&mut self, offsets: Range<i64>) -> &mut Draft {
        self.offsets = Some(offsets);
        self
    }

    /// Adds a further sentence.
    pub fn add(&mut self, sentence: &str) -> &mut Draft {
        self.sentence.push(' ');
        self.sentence.push_str(sentence);
        self
    }

    /// Adds something that a user would not expect, if there is such a thing.
    pub fn surprise(&mut self, surprise: Option<Surprise>) -> &mut Draft {
        let Some(Surprise { sentence, label }) = surprise else {
            return self;
        };

        self.is_surprise = true;
        self.weight = SURPRISE;
        if let Some(row) = self.rows.last_mut() {
            row.label += &format!(": {label}");
        }
        self.add(&sentence)
    }
}

/// Something that a user would not expect, as a sentence and in a few words.
pub(super) struct Surprise {
    sentence: String,
    label: String,
}

pub(super) fn surprise(sentence: String, label: impl Into<String>) -> Option<Surprise> {
    let label = label.into();
    Some(Surprise { sentence, label })
}
