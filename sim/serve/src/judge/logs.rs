//! Reads the topics of applications as a client.

use std::ops::Range;
use std::time::Duration;

use milena_batch::Record;
use milena_client::{Client, ClientError, FetchOptions, OffsetSpec};
use milena_metadata::Image;
use milena_types::internal_topics::is_internal;
use milena_types::{Isolation, LeaderEpoch, NodeId, Offset, TopicPartition};

use super::Place;
use crate::Served;

/// The most records that are read.
const RECORDS_MAX: usize = 1_000_000;
/// How long it may take to read the logs.
const PATIENCE: Duration = Duration::from_secs(20);

/// The content of a partition.
#[derive(Debug)]
pub(crate) struct Log {
    pub place: Place,
    pub start: i64,
    /// Where the first open transaction begins, or else the end.
    pub stable_end: i64,
    pub end: i64,
    /// What a consumer with `read_committed` gets.
    pub committed: Vec<Record>,
    /// The aborted records, and all from the stable end on.
    pub uncommitted: Vec<Record>,
    pub is_compacted: bool,
    /// The leader and its epoch. `None` if it may have records that were not read: too few replicas
    /// are in sync to move the high watermark, or the log is too long.
    pub leader: Option<(NodeId, LeaderEpoch)>,
}

/// The logs of the wanted topics, and a sentence for each part that is left out.
pub(crate) async fn read_logs(
    served: &Served,
    client: &Client,
    is_wanted: impl Fn(&str) -> bool,
) -> (Vec<Log>, Vec<String>) {
    let mut unread = served.cluster.metadata().with_image(empty_logs);
    unread.retain(|log| is_wanted(log.place.topic()));
    unread.sort_by_key(|log| log.place.partition.clone());

    let mut logs = Vec::new();
    let mut left_out = Vec::new();
    let reading = async {
        let mut room = RECORDS_MAX;
        for mut log in unread {
            if let Err(error) = log.fill(client, room).await {
                left_out.push(format!("{} is left out: {error}", log.place.partition));
                continue;
            }

            room = room.saturating_sub(log.committed.len() + log.uncommitted.len());
            if room == 0 {
                // What the second reading has beyond the first need not be aborted.
                log.uncommitted.clear();
                log.leader = None;
                logs.push(log);
                left_out.push(format!("only {RECORDS_MAX} records were read"));
                break;
            }
            logs.push(log);
        }
    };
    if client.runtime().timeout(PATIENCE, reading).await.is_err() {
        left_out.push(format!("not all partitions were read within {PATIENCE:?}"));
    }
    (logs, left_out)
}

fn empty_logs(image: &Image) -> Vec<Log> {
    let mut logs = Vec::new();
    for topic in image
        .topics()
        .filter(|topic| !is_internal(topic.name.as_str()))
    {
        let policy = image
            .topic_overrides(topic.name.as_str())
            .get("cleanup.policy");
        for (index, state) in &topic.partitions {
            let partition = TopicPartition {
                topic: topic.name.clone(),
                partition: *index,
            };
            let leader = state
                .leader
                .filter(|_| state.isr.len() > state.replicas.len() / 2);
            logs.push(Log {
                place: Place {
                    topic_id: topic.id,
                    partition,
                },
                start: 0,
                stable_end: 0,
                end: 0,
                committed: Vec::new(),
                uncommitted: Vec::new(),
                is_compacted: policy.is_some_and(|policy| policy.contains("compact")),
                leader: leader.map(|leader| (leader, state.leader_epoch)),
            });
        }
    }
    logs
}

impl Log {
    /// The offset after the last committed record; `None` if there is no such record.
    pub fn records_end(&self) -> Option<i64> {
        self.committed.last().map(|record| record.offset.get() + 1)
    }

    async fn fill(&mut self, client: &Client, room: usize) -> Result<(), ClientError> {
        use Isolation::{ReadCommitted, ReadUncommitted};

        let at = &self.place.partition;
        let look_up =
            |spec, isolation| client.list_offsets(&at.topic, at.partition, spec, isolation);
        self.start = look_up(OffsetSpec::Earliest, ReadCommitted)
            .await?
            .offset
            .get();
        self.stable_end = look_up(OffsetSpec::Latest, ReadCommitted)
            .await?
            .offset
            .get();
        self.end = look_up(OffsetSpec::Latest, ReadUncommitted)
            .await?
            .offset
            .get();

        self.committed = read(client, at, self.start..self.stable_end, ReadCommitted, room).await?;
        if (self.committed.len() as i64) < self.end - self.start {
            let mut all = read(client, at, self.start..self.end, ReadUncommitted, room).await?;
            all.retain(|record| record_at(&self.committed, record.offset.get()).is_none());
            self.uncommitted = all;
        }
        Ok(())
    }
}

async fn read(
    client: &Client,
    at: &TopicPartition,
    offsets: Range<i64>,
    isolation: Isolation,
    room: usize,
) -> Result<Vec<Record>, ClientError> {
    let options = FetchOptions {
        isolation,
        ..FetchOptions::default()
    };
    let mut records = Vec::new();
    let mut position = Offset(offsets.start);
    while position.get() < offsets.end && records.len() < room {
        let fetched = client
            .fetch(&at.topic, at.partition, position, &options)
            .await?;
        records.extend(fetched.records);
        position = fetched.next_offset;
    }

    records.retain(|record| record.offset.get() < offsets.end);
    Ok(records)
}

/// The part of `records` with these offsets.
pub(super) fn records_in<'r>(records: &'r [Record], offsets: &Range<i64>) -> &'r [Record] {
    let rest = &records[records.partition_point(|record| record.offset.get() < offsets.start)..];
    &rest[..rest.partition_point(|record| record.offset.get() < offsets.end)]
}

pub(super) fn record_at(records: &[Record], offset: i64) -> Option<&Record> {
    records_in(records, &(offset..offset + 1)).first()
}
