//! What can go wrong while a topology is built, run or queried.

use std::fmt;

use milena_types::TopicName;

/// The error of a serde, a processor or a function of the application.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// The first mistake in a topology.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid topology: {0}")]
pub struct TopologyError(pub String);

/// A store cannot be read, or holds bytes that do not parse.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct StoreError(pub String);

/// A query names no store of the right kind and types, or the store failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct QueryError(pub String);

/// The step that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// A record of a source topic does not parse, or has no timestamp.
    Deserialization,
    /// A processor or a function of the application returned an error.
    Processing,
    /// A key or value cannot be serialised.
    Serialization,
    /// A store failed, or a suppression buffer is full. No policy continues after this.
    Store,
}

impl fmt::Display for ErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ErrorKind::Deserialization => "deserialization error",
            ErrorKind::Processing => "processing error",
            ErrorKind::Serialization => "serialization error",
            ErrorKind::Store => "store error",
        })
    }
}

/// The position of a record in a source or repartition topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The topic.
    pub topic: TopicName,
    /// The partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "topic {}, partition {}, offset {}",
            self.topic, self.partition, self.offset
        )
    }
}

/// A task failed. What it did since its last commit must be discarded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TaskError {
    /// The step that failed.
    pub kind: ErrorKind,
    /// The cause.
    pub message: String,
    /// The name of the operator, as in [`Topology::describe`](crate::Topology::describe).
    pub operator: String,
    /// The record that was processed; `None` during a punctuation or a flush of the cache.
    pub origin: Option<Origin>,
}

impl fmt::Display for TaskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in {}", self.kind, self.operator)?;
        if let Some(origin) = &self.origin {
            write!(f, " at {origin}")?;
        }
        write!(f, ": {}", self.message)
    }
}

impl std::error::Error for TaskError {}

/// An error before the task has added where it happened.
#[derive(Debug)]
pub(crate) struct Fault {
    pub kind: ErrorKind,
    pub message: Box<str>,
    /// A topic would not accept the record.
    pub is_refusal: bool,
}

impl Fault {
    #[cold]
    pub fn new(kind: ErrorKind, message: impl fmt::Display) -> Fault {
        Fault {
            kind,
            message: message.to_string().into(),
            is_refusal: false,
        }
    }

    #[cold]
    pub fn refusal(topic: &str, reason: &str) -> Fault {
        let message = format!("the topic {topic} does not accept the result: {reason}");
        Fault {
            is_refusal: true,
            ..Fault::new(ErrorKind::Serialization, message)
        }
    }
}

impl From<StoreError> for Fault {
    fn from(error: StoreError) -> Fault {
        Fault::new(ErrorKind::Store, error)
    }
}

impl From<Fault> for StoreError {
    fn from(fault: Fault) -> StoreError {
        StoreError(fault.message.into())
    }
}

impl From<Fault> for QueryError {
    fn from(fault: Fault) -> QueryError {
        QueryError(fault.message.into())
    }
}
