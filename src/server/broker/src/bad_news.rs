//! What a broker shows the simulator with `audit!` when it reports trouble with its disks.

use milena_types::TopicPartition;

/// Something that a broker reports about its own disks. It is shown beside its reason, a `String`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BadNews {
    /// The log directory with this path has failed.
    FailedDirectory(String),
    /// The node starts without the log directory with this path.
    LeftOutDirectory(String),
    /// The log of this partition is damaged.
    DamagedLog(TopicPartition),
    /// Reads of the log of this partition keep failing.
    UnreadableLog(TopicPartition),
    /// The log of this partition cannot be opened.
    UnopenedLog(TopicPartition),
}
