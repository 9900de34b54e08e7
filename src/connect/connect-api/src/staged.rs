//! Sinks that hold records for a long time, and write them exactly once.

use std::sync::Arc;

use milena_runtime::BoxFuture;

use crate::{Origin, Result};

/// A partition that a sink task reads.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SinkPartition {
    /// The topic, before any transform.
    pub topic: Arc<str>,
    /// The partition.
    pub partition: i32,
}

impl From<&Origin> for SinkPartition {
    fn from(origin: &Origin) -> SinkPartition {
        SinkPartition {
            topic: origin.topic.clone(),
            partition: origin.partition,
        }
    }
}

/// What a [`StagedSink`] wants to write next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlannedWrite {
    /// Where the records are from.
    pub partition: SinkPartition,
    /// The write covers all unwritten records before this offset.
    pub end: i64,
    /// All that another task needs, besides the records, to repeat exactly this write. It is stored
    /// as the metadata of an offset, for which brokers allow 4,096 bytes by default.
    pub plan: String,
}

/// A sink that decides itself when to write. The runtime never calls its
/// [`flush`](crate::Sink::flush).
///
/// Each write takes three steps. The runtime stores the plan in the consumer group, which only the
/// owner of the partition can do. The sink writes. The runtime commits the end of the write, and
/// with that removes the plan. After a crash between these steps, the next owner gets the plan and
/// the same records. If its write replaces the first one, no record is doubled, even if the first
/// one arrives late.
pub trait StagedSink: Send {
    /// Comes before the first records of `partition`. `plan` is the metadata of the committed
    /// offset: the plan of an unfinished write, nothing, or a text of another program.
    fn begin(&mut self, partition: &SinkPartition, plan: &str) -> Result<()>;

    /// Says that each record before `position` was passed to the sink or skipped.
    fn advance(&mut self, partition: &SinkPartition, position: i64);

    /// Says that the task gives up `partition`, so all that can be written is due.
    fn drain(&mut self, partition: &SinkPartition);

    /// The next write that is due. The runtime asks after each batch, and once a second.
    fn next_write(&mut self) -> Option<PlannedWrite>;

    /// Does the write that `next_write` has just returned.
    fn write<'a>(&'a mut self, planned: &'a PlannedWrite) -> BoxFuture<'a, Result<()>>;

    /// Whether `partition` has unwritten records or an unfinished plan.
    fn holds(&self, partition: &SinkPartition) -> bool;
}
