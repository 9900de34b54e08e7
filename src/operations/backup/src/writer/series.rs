//! Copies the batches of a cluster into a series, up to a cut.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use futures_util::future::join_all;
use milena_client::{Client, RpcClient};
use milena_mirror_requests::source::{self, Answer, Wanted};
use milena_mirror_rules::CopyError;
use milena_mirror_rules::follow::Follower;
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, Instant, LeaderEpoch, NodeId, Offset};

use super::cut::CheckpointTarget;
use super::follow::{Fetch, Step};
use super::layout::SourcePartition;
use super::packer::Packer;
use crate::archive::Archive;
use crate::error::{Result, unreadable};
use crate::format::{Contents, SavedLog};

/// The size of all responses that are awaited together.
const FETCH_BYTES: usize = 8 << 20;
const LEADERS_AT_ONCE: usize = 4;
const PARTITIONS_PER_FETCH: usize = 200;
const FETCH_WAIT: Duration = Duration::from_millis(500);

/// The pause after a fetch without batches, as under a quota.
const EMPTY_FETCH_DELAY: Duration = Duration::from_millis(50);

pub(super) struct Series {
    pub number: u32,
    /// What is saved so far, without the run of packs that the packer is still writing.
    pub contents: Contents,
    packer: Packer,
    /// For each log, the leader that has shown on its present connection that it continues the log.
    checked: BTreeMap<u64, (NodeId, LeaderEpoch)>,
    connections: BTreeMap<NodeId, RpcClient>,
    /// A partition that has deleted or compacted records of the current cut before they were read.
    spoiled_by: Option<String>,
}

/// How far a copy has come.
pub(super) enum Reach {
    /// The series has exactly the records of the cut.
    Target,
    /// The round's time is up, and this many offsets are not saved yet.
    Behind(i64),
    /// This partition no longer has all records of the cut.
    Spoiled(String),
}

impl Series {
    pub fn new(archive: &Archive, number: u32, contents: Contents) -> Series {
        Series {
            number,
            contents,
            packer: Packer::new(archive, number),
            checked: BTreeMap::new(),
            connections: BTreeMap::new(),
            spoiled_by: None,
        }
    }

    /// Copies until `deadline` at most. After an error, the series can go on with another cut.
    pub fn copy<'a>(
        &'a mut self,
        client: &'a Client,
        cut: &'a CheckpointTarget,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Reach>> {
        Box::pin(async move {
            self.connect(client, cut).await?;
            self.adopt(cut);
            let mut by_leader = BTreeMap::<NodeId, VecDeque<&SourcePartition>>::new();
            for (_, topic) in cut.layout.saved() {
                for led in &topic.partitions {
                    if !self.finish(cut, led) {
                        by_leader.entry(led.leader).or_default().push_back(led);
                    }
                }
            }

            let mut queues = VecDeque::from_iter(by_leader.into_values());
            while !queues.is_empty() && client.runtime().clock.now() < deadline {
                self.packer.until_ready().await?;
                let count = queues.len().min(LEADERS_AT_ONCE);
                self.fetch_once(client, cut, &mut queues.make_contiguous()[..count])
                    .await?;
                queues.rotate_left(count);
                queues.retain(|queue| !queue.is_empty());
            }

            if queues.is_empty() {
                return Ok(self.spoiled_by.take().map_or(Reach::Target, Reach::Spoiled));
            }
            let lags = queues
                .iter()
                .flatten()
                .map(|led| cut.ends[&led.name] - self.log(led).end);
            Ok(Reach::Behind(lags.fold(0, i64::saturating_add)))
        })
    }

    /// The contents, once the store has all their packs.
    pub async fn flush(&mut self) -> Result<Contents> {
        self.packer.flush().await?;
        let mut contents = self.contents.clone();
        if self.packer.run.packs > 0 {
            contents.runs.push(self.packer.run.clone());
        }
        Ok(contents)
    }

    /// A partition can lose records and write others at their offsets, but only with a new leader or a
    /// new process. So a check lasts for one epoch and one connection, which all fetches use.
    async fn connect(&mut self, client: &Client, cut: &CheckpointTarget) -> Result<()> {
        self.connections
            .retain(|_, connection| connection.broken().is_none());
        self.checked
            .retain(|_, (leader, _)| self.connections.contains_key(leader));
        for broker in &cut.layout.brokers {
            if let Entry::Vacant(entry) = self.connections.entry(*broker) {
                entry.insert(client.connection(*broker).await?);
            }
        }
        Ok(())
    }

    /// Gives the contents the topics, partitions and starts of `cut`.
    fn adopt(&mut self, cut: &CheckpointTarget) {
        self.spoiled_by = None;
        let mut before = std::mem::take(&mut self.contents.topics);
        let mut checked = std::mem::take(&mut self.checked);

        for (name, topic) in cut.layout.saved() {
            let id = topic.id.to_string();
            let mut old = before.remove(name.as_str());
            if old.take_if(|old| old.id != id).is_some() {
                tracing::warn!(
                    "topic {name} was created again; earlier checkpoints keep the old one"
                );
            }
            let mut saved = old.unwrap_or_default();
            saved.id = id;
            saved.settings = cut.settings[name.as_str()].clone();
            saved.replication_factor = topic.replication_factor;

            let mut old_logs = std::mem::take(&mut saved.logs).into_iter();
            for led in &topic.partitions {
                let log = self.continued(cut, led, old_logs.next());
                self.checked.extend(checked.remove_entry(&log.id));
                saved.logs.push(log);
            }
            self.contents.topics.insert(name.to_string(), saved);
        }

        for (name, saved) in before {
            if cut.state.stuck.contains_key(&name) {
                self.contents.topics.insert(name, saved);
            } else {
                tracing::warn!("topic {name} has left the backup; earlier checkpoints keep it");
            }
        }
    }

    fn continued(
        &mut self,
        cut: &CheckpointTarget,
        led: &SourcePartition,
        old: Option<SavedLog>,
    ) -> SavedLog {
        let end = cut.ends[&led.name];
        let start = cut.starts[&led.name].min(end);
        match old {
            Some(old) if old.end > end => {
                tracing::warn!("{} is copied anew: it was truncated", led.name);
            }
            Some(old) if old.end < start => {
                let missed = self.contents.missed.entry(led.name.to_string());
                missed.or_insert(old.end..start).end = start;
            }
            Some(old) => {
                return SavedLog {
                    start: start.max(old.start),
                    ..old
                };
            }
            None => {}
        }
        SavedLog::begin(&mut self.contents.next_log_id, start, cut.began_ms)
    }

    /// Fetches for the first partitions of each queue. They stay in front until they are done, so
    /// that each is read within a short time, and compaction changes little meanwhile.
    async fn fetch_once(
        &mut self,
        client: &Client,
        cut: &CheckpointTarget,
        queues: &mut [VecDeque<&SourcePartition>],
    ) -> Result<()> {
        let max_bytes = (FETCH_BYTES / queues.len()) as i32;
        let mut fetches = Vec::new();
        for queue in queues.iter() {
            let mut wanted = Vec::new();
            for led in queue.iter().take(PARTITIONS_PER_FETCH) {
                wanted.push(Wanted {
                    partition: &led.name,
                    route: &led.route,
                    offset: self.follower(led).fetch_offset(Offset(self.log(led).end)),
                });
            }
            let connection = self.connections[&queue[0].leader].clone();
            fetches.push(async move {
                source::fetch(&connection, &wanted, FETCH_WAIT, max_bytes).await
            });
        }
        let fetched = join_all(fetches).await;

        let mut has_batches = false;
        for (queue, answers) in queues.iter_mut().zip(fetched) {
            let mut unfinished = Vec::new();
            for answer in answers? {
                let led = queue.pop_front().expect("each answer has a partition");
                match answer {
                    Ok(answer) => has_batches |= self.take(client, cut, led, &answer)?,
                    // The next cut tells where the partition starts now.
                    Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                        self.spoiled_by = Some(led.name.to_string());
                        continue;
                    }
                    Err(error) => return Err(unreadable(&led.name, error)),
                }
                if !self.finish(cut, led) {
                    unfinished.push(led);
                }
            }
            unfinished
                .into_iter()
                .rev()
                .for_each(|led| queue.push_front(led));
        }

        if !has_batches {
            client.runtime().sleep(EMPTY_FETCH_DELAY).await;
        }
        Ok(())
    }

    /// Returns whether `answer` has a batch. Other partitions may have filled the response.
    fn take(
        &mut self,
        client: &Client,
        cut: &CheckpointTarget,
        led: &SourcePartition,
        answer: &Answer,
    ) -> Result<bool> {
        let batches = answer.batches().map_err(|error| match error {
            CopyError::OldFormat(offset) => unreadable(
                &led.name,
                format!("offset {offset} has message format v0 or v1"),
            ),
            other => unreadable(&led.name, other),
        })?;
        if batches.is_empty() {
            return Ok(false);
        }
        for batch in &batches {
            batch
                .check_crc()
                .map_err(|error| unreadable(&led.name, error))?;
        }

        let now_ms = client.runtime().clock.wall().get();
        let tombstone_ms = cut.settings[led.name.topic.as_str()].number("delete.retention.ms");
        let fetch = Fetch {
            follower: self.follower(led),
            goal: cut.ends[&led.name],
            high_watermark: answer.offsets.end.get(),
            horizon_ms: now_ms.saturating_sub(tombstone_ms.unwrap_or(0)),
        };

        let mut log = self.log(led).clone();
        let from = log.end;
        if log.start == log.end {
            log.current_ms = now_ms;
        }
        match log.follow(fetch, batches) {
            Step::Append {
                batches,
                spoils_cut,
            } => {
                if spoils_cut {
                    self.spoiled_by = Some(led.name.to_string());
                }
                if !batches.is_empty() {
                    self.contents.bytes += batches
                        .iter()
                        .map(|batch| batch.bytes.len() as u64)
                        .sum::<u64>();
                    self.packer.add(log.id, from, log.end, &batches);
                }
            }
            Step::CopyAnew(error) => {
                let has_diverged = matches!(error, CopyError::Differs(_));
                let reason = if has_diverged {
                    "it has other batches than were saved"
                } else {
                    "compaction has overtaken the backup"
                };
                tracing::warn!("{} is copied anew: {reason}", led.name);
                log = SavedLog::begin(
                    &mut self.contents.next_log_id,
                    cut.starts[&led.name],
                    now_ms,
                );
                log.has_diverged = has_diverged;
            }
        }

        self.checked.insert(log.id, (led.leader, led.route.epoch));
        *self.log_mut(led) = log;
        Ok(true)
    }

    /// Returns whether the log of `led` has reached `cut`, and notes that in the log.
    fn finish(&mut self, cut: &CheckpointTarget, led: &SourcePartition) -> bool {
        let is_done =
            self.log(led).end >= cut.ends[&led.name] && self.follower(led) == Follower::Following;
        if is_done {
            let log = self.log_mut(led);
            log.current_ms = log.current_ms.max(cut.began_ms).min(cut.ended_ms);
            log.was_complete = true;
        }
        is_done
    }

    fn follower(&self, led: &SourcePartition) -> Follower {
        let log = self.log(led);
        if self.checked.get(&log.id) == Some(&(led.leader, led.route.epoch)) {
            return Follower::Following;
        }
        Follower::new(log.position())
    }

    fn log(&self, led: &SourcePartition) -> &SavedLog {
        &self.contents.topics[led.name.topic.as_str()].logs[led.name.partition.get() as usize]
    }

    fn log_mut(&mut self, led: &SourcePartition) -> &mut SavedLog {
        let topic = self.contents.topics.get_mut(led.name.topic.as_str());
        &mut topic.expect("the cut was adopted").logs[led.name.partition.get() as usize]
    }
}
