//! A line of a story, as a sentence and as rows of a sequence drawing. Values only.

use std::fmt;

/// One thing that has happened.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Line {
    /// The index of its event, which is also the index of its moment in a view.
    pub event: usize,
    /// The step of its event.
    pub step: u64,
    /// Nanoseconds of virtual time since the run began.
    pub at_ns: u64,
    /// The name of the task in which it happened.
    pub task: Option<String>,
    /// The id of its topic, if it is about a partition.
    pub topic_id: Option<String>,
    /// One or two whole sentences.
    pub sentence: String,
    /// The same without the sentences that say how long it took, or how often it happened.
    pub timeless: String,
    /// The same in a drawing. A request and its reply are two rows.
    pub rows: Vec<Row>,
    /// Whether it tells of a loss, a duplicate or anything else that a user would not expect.
    pub is_surprise: bool,
    /// The replicas of the partition that the story follows, just after the event.
    pub replicas: Vec<ReplicaState>,
}

/// A row of a sequence drawing.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Row {
    /// Where it is drawn.
    pub shape: Shape,
    /// A few words.
    pub label: String,
}

/// The place of a row among the lanes of the machines.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Shape {
    /// An arrow between two machines.
    Message {
        /// The sender.
        from: String,
        /// The receiver.
        to: String,
    },
    /// A step of this machine.
    Step(String),
    /// A fault, across all lanes.
    Fault,
    /// A repair or a decision of the controller, across all lanes.
    Decision,
    /// The failure of the run, across all lanes.
    Failure,
}

/// What a replica holds.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ReplicaState {
    /// Its node.
    pub node: String,
    /// Its partition.
    pub partition: String,
    /// `leads`, `follows` or `is down with`.
    pub role: &'static str,
    /// The end of the records that it knows to be committed.
    pub high_watermark: i64,
    /// Its last records, each with its offset.
    pub records: Vec<(i64, String)>,
    /// How many records it has before these.
    pub earlier: usize,
}

impl fmt::Display for ReplicaState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}:", self.node, self.role, self.partition)?;
        if self.records.is_empty() {
            return f.write_str(" no record");
        }
        if self.earlier > 0 {
            write!(f, " {} more |", self.earlier)?;
        }

        let records = self
            .records
            .iter()
            .map(|(offset, name)| format!("{offset} {name}"));
        write!(f, " {}", Vec::from_iter(records).join(" | "))
    }
}
