//! Why a new schema is refused.

use std::fmt;

/// Which of two schemas reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// The new schema reads records of the old one.
    Backward,
    /// The old schema reads records of the new one.
    Forward,
}

/// One reason why a reader fails. It is displayed as sentences for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incompatibility {
    /// The earlier version that the new schema conflicts with.
    pub version: i32,
    /// Which of the two reads.
    pub direction: Direction,
    /// Confluent's `errorType`, such as `TYPE_MISMATCH`.
    pub kind: &'static str,
    /// The place in the schema, such as `#/customer/email`.
    pub path: String,
    /// What the reader and the writer disagree on.
    pub problem: String,
    /// A change to the new schema that is allowed.
    pub remedy: String,
}

impl Incompatibility {
    /// The form that the REST API uses in `messages`.
    pub fn message(&self) -> String {
        format!(
            "{{errorType:'{}', description:'{}', additionalInfo:'{}'}}",
            self.kind,
            self.description(),
            self.remedy
        )
    }

    fn description(&self) -> String {
        let old = format!("version {}", self.version);
        let new = "the new schema";
        let (reader, writer) = match self.direction {
            Direction::Backward => (new, old.as_str()),
            Direction::Forward => (old.as_str(), new),
        };
        format!(
            "A reader with {reader} cannot read records of {writer}: at {}, {}",
            self.path, self.problem
        )
    }
}

impl fmt::Display for Incompatibility {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}. {}.", self.description(), self.remedy)
    }
}
