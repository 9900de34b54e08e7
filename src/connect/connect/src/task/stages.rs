//! The offsets of a sink that decides itself when to write. [`StagedSink`] explains the steps.

use std::collections::BTreeMap;

use milena_client::{CommittedOffset, CommittedOffsets, Consumer, Offset, TopicPartition};
use milena_connect_api::{Error, Result, SinkPartition, StagedSink};

use crate::failure::{Failure, unavailable};

/// The partitions that the task has read from since it got them.
#[derive(Default)]
pub(super) struct Stages {
    partitions: BTreeMap<SinkPartition, Progress>,
}

struct Progress {
    partition: TopicPartition,
    /// The first record that may be unwritten.
    start: Offset,
    /// The offset after the last record that was read.
    position: Offset,
}

impl Stages {
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Gives the sink the stored plan, if `first` is the first record that it gets of `partition`.
    pub async fn begin(
        &mut self,
        sink: &mut dyn StagedSink,
        consumer: &Consumer,
        partition: &TopicPartition,
        first: Offset,
    ) -> Result<()> {
        let key = sink_partition(partition);
        match self.partitions.get(&key) {
            Some(progress) if first < progress.position => {
                let message = format!("{partition} has gone back to offset {first}");
                return Err(unavailable(message));
            }
            Some(_) => return Ok(()),
            None => {}
        }

        let committed = consumer.committed([partition.clone()]).await;
        let committed = committed.map_err(Failure::into_error)?;
        // A consumer starts before the committed offset only if the log no longer reaches it. Then
        // the plan is about other records.
        let plan = match committed.get(partition) {
            Some(stored) if stored.offset <= first => stored.metadata.as_str(),
            _ => "",
        };
        sink.begin(&key, plan)?;

        let progress = Progress {
            partition: partition.clone(),
            start: first,
            position: first,
        };
        self.partitions.insert(key, progress);
        Ok(())
    }

    /// Notes that the records of `partition` up to `last` were passed to the sink or skipped.
    pub fn advance(&mut self, sink: &mut dyn StagedSink, partition: &TopicPartition, last: Offset) {
        let key = sink_partition(partition);
        if let Some(progress) = self.partitions.get_mut(&key) {
            progress.position = Offset(last.get() + 1);
            sink.advance(&key, progress.position.get());
        }
    }

    /// Does all writes that are due, and returns whether there were any.
    pub async fn write_due(
        &mut self,
        sink: &mut dyn StagedSink,
        consumer: &Consumer,
    ) -> Result<bool> {
        let mut has_written = false;
        while let Some(planned) = sink.next_write() {
            let Some(progress) = self.partitions.get_mut(&planned.partition) else {
                let message = "the sink wants to write a partition that the task does not read";
                return Err(Error::Fatal(message.to_owned()));
            };

            let with_plan = CommittedOffset {
                metadata: planned.plan.clone(),
                ..CommittedOffset::new(progress.start)
            };
            commit(consumer, [(progress.partition.clone(), with_plan)].into()).await?;

            sink.write(&planned).await?;

            progress.start = Offset(planned.end);
            let done = CommittedOffset::new(progress.start);
            commit(consumer, [(progress.partition.clone(), done)].into()).await?;
            has_written = true;
        }
        Ok(has_written)
    }

    /// Commits past the records that were skipped, where no unwritten record is before them.
    pub async fn commit_skipped(
        &mut self,
        sink: &mut dyn StagedSink,
        consumer: &Consumer,
    ) -> Result<()> {
        let mut offsets = CommittedOffsets::new();
        for (key, progress) in &mut self.partitions {
            if progress.start < progress.position && !sink.holds(key) {
                progress.start = progress.position;
                let offset = CommittedOffset::new(progress.start);
                offsets.insert(progress.partition.clone(), offset);
            }
        }

        if offsets.is_empty() {
            return Ok(());
        }
        commit(consumer, offsets).await
    }

    /// All partitions that the task has read from.
    pub fn partitions(&self) -> Vec<TopicPartition> {
        let progresses = self.partitions.values();
        progresses
            .map(|progress| progress.partition.clone())
            .collect()
    }

    /// Makes all that the sink can write of `partitions` due.
    pub fn drain(&self, sink: &mut dyn StagedSink, partitions: &[TopicPartition]) {
        for partition in partitions {
            sink.drain(&sink_partition(partition));
        }
    }

    /// Forgets `partitions`. If the sink still holds a part of one, the task must open again.
    pub fn release(&mut self, sink: &dyn StagedSink, partitions: &[TopicPartition]) -> Result<()> {
        for partition in partitions {
            let key = sink_partition(partition);
            if sink.holds(&key) {
                return Err(unavailable(format!(
                    "the group has taken {partition} away before its records were written"
                )));
            }
            self.partitions.remove(&key);
        }
        Ok(())
    }
}

fn sink_partition(partition: &TopicPartition) -> SinkPartition {
    SinkPartition {
        topic: partition.topic.as_str().into(),
        partition: partition.partition.get(),
    }
}

async fn commit(consumer: &Consumer, offsets: CommittedOffsets) -> Result<()> {
    let committed = consumer.commit_offsets(offsets).await;
    committed.map_err(Failure::into_error)
}
