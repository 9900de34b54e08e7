//! The lag of the groups that this broker coordinates: the high watermark of a partition, less the
//! committed offset. Each scrape asks the other leaders once. A lag is right or absent: without an
//! answer of the leader, nothing is guessed. A share group counts as having committed its start
//! offset, plus the number of later records that it has finished.
//!
//! The lag in seconds is the age of the oldest unread record (`unread_records`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_group::{GroupSummary, TopicOffsets};
use milena_metadata::Topic;
use milena_metrics::{Metric, Report};
use milena_runtime::Runtime;
use milena_types::{NodeId, Offset, PartitionIndex, TopicId};
use milena_wire::Str;
use milena_wire::record_times::NextRecord;

use super::questions::{Questions, Target, Turns};
use super::top::Top;
use super::unread_records::{Leaders, Place, UnreadRecords};
use crate::coordinators::broker_connections::BrokerConnections;
use crate::coordinators::end_offsets::{self, ByLeader, Ends, Wanted};
use crate::coordinators::persister::Persister;
use crate::coordinators::share_groups;
use crate::snapshot::Snapshot;
use crate::work_budget::WorkBudget;

const LAG: Metric = Metric::gauge(
    "kafka_consumergroup_lag",
    "The offsets from the committed offset of a group to the end of a partition.",
);
const LAG_SECONDS: Metric = Metric::gauge(
    "milena_consumergroup_lag_seconds",
    "The age of the oldest record in a partition that a group has not read, or 0.",
);
const LAG_SUM: Metric = Metric::gauge(
    "kafka_consumergroup_lag_sum",
    "The sum of the lags of a group in the partitions of a topic.",
);
const OFFSET: Metric = Metric::gauge(
    "kafka_consumergroup_current_offset",
    "The offset that a group has committed for a partition.",
);
const OFFSET_SUM: Metric = Metric::gauge(
    "kafka_consumergroup_current_offset_sum",
    "The sum of the committed offsets of a group in the partitions of a topic.",
);
const UNKNOWN_LAGS: Metric = Metric::gauge(
    "milena_consumergroup_unknown_lags",
    "Partitions of groups without a lag, because a leader or a share coordinator did not answer.",
);

/// Where the ends of partitions come from.
pub(super) struct LagSource<'a> {
    pub(super) runtime: &'a Runtime,
    pub(super) node_id: NodeId,
    pub(super) snapshot: &'a Arc<Snapshot>,
    pub(super) connections: &'a Arc<BrokerConnections>,
    pub(super) persister: &'a Persister,
    pub(super) turns: &'a Turns,
    pub(super) unread_records: &'a UnreadRecords,
}

/// The oldest unfinished offset of each share group in each partition.
type ShareStarts = BTreeMap<(TopicId, PartitionIndex), BTreeMap<Str, Offset>>;

/// A group in a partition whose end is known.
struct Reading<'a> {
    group: &'a str,
    topic: &'a str,
    index: PartitionIndex,
    /// Where its unread offsets begin and end. `None` if it has none.
    unread: Option<(Place, Offset)>,
}

/// The progress of a group in one partition, or the sum for a topic.
#[derive(Clone, Copy)]
struct Progress<'a> {
    group: &'a str,
    topic: &'a str,
    offset: i64,
    lag: Option<i64>,
}

impl Progress<'_> {
    fn rank(&self) -> u64 {
        self.lag.map_or(0, i64::unsigned_abs)
    }
}

impl LagSource<'_> {
    /// The offsets in `groups` were read before the ends are, so a consumer that keeps up is never
    /// ahead of an end.
    pub(super) async fn report(&self, report: &mut Report, mut groups: Vec<GroupSummary>) {
        let mut share_starts = ShareStarts::new();
        let mut unknown = self.add_share_offsets(&mut groups, &mut share_starts).await;
        let groups = &groups;
        let ends = self.ends(groups).await;

        let mut partitions = Top::new(report);
        let mut sums = Top::new(report);
        let mut readings = Vec::new();
        let mut budget = WorkBudget::new();

        for (group, topic, committed) in self.consumed_topics(groups) {
            let mut sum = Progress {
                group,
                topic: topic.name.as_str(),
                offset: 0,
                lag: Some(0),
            };

            for (index, offset) in &committed.offsets {
                budget.next_partition(self.runtime).await;

                // A client can commit an offset beyond the end.
                let end = ends.get(&(topic.id, *index));
                let lag = end.map(|end| (end.get() - offset.get()).max(0));
                unknown += usize::from(lag.is_none());

                if let Some(&end) = end {
                    let of_partition = share_starts.get(&(topic.id, *index));
                    let share_start = of_partition.and_then(|starts| starts.get(group));
                    let place = (topic.id, *index, *share_start.unwrap_or(offset));
                    readings.push(Reading {
                        group,
                        topic: sum.topic,
                        index: *index,
                        unread: (*offset < end).then_some((place, end)),
                    });
                }

                let progress = Progress {
                    offset: offset.get(),
                    lag,
                    ..sum
                };
                partitions.offer(progress.rank(), (*index, progress));

                sum.offset = sum.offset.saturating_add(offset.get());
                sum.lag = sum.lag.zip(lag).map(|(all, lag)| all.saturating_add(lag));
            }

            sums.offer(sum.rank(), sum);
        }

        report.add(&UNKNOWN_LAGS, &[], unknown);
        for (index, progress) in partitions.finish(report, &[OFFSET, LAG]) {
            let index = index.to_string();
            let labels = [
                ("consumergroup", progress.group),
                ("topic", progress.topic),
                ("partition", &index),
            ];
            report.add(&OFFSET, &labels, progress.offset);
            if let Some(lag) = progress.lag {
                report.add(&LAG, &labels, lag);
            }
        }

        for sum in sums.finish(report, &[OFFSET_SUM, LAG_SUM]) {
            let labels = [("consumergroup", sum.group), ("topic", sum.topic)];
            report.add(&OFFSET_SUM, &labels, sum.offset);
            if let Some(lag) = sum.lag {
                report.add(&LAG_SUM, &labels, lag);
            }
        }

        self.report_seconds(report, &readings).await;
    }

    async fn report_seconds(&self, report: &mut Report, readings: &[Reading<'_>]) {
        let places = readings.iter().filter_map(|reading| reading.unread);
        let leaders = Leaders {
            runtime: self.runtime,
            node_id: self.node_id,
            snapshot: self.snapshot,
            connections: self.connections,
            turns: self.turns,
        };
        let records = self
            .unread_records
            .at(&leaders, places.collect(), report.max_series())
            .await;
        let now = self.runtime.clock.wall();

        let mut records = records.into_iter();
        let mut oldest = Top::new(report);
        for reading in readings {
            let record = match reading.unread {
                Some(_) => records.next().expect("each place has a record"),
                None => NextRecord::Nothing,
            };
            if let Some(age_ms) = record.age_ms(now) {
                let seconds = age_ms / 1_000;
                oldest.offer(seconds, (reading, seconds));
            }
        }

        for (reading, seconds) in oldest.finish(report, &[LAG_SECONDS]) {
            let index = reading.index.to_string();
            let labels = [
                ("consumergroup", reading.group),
                ("topic", reading.topic),
                ("partition", &index),
            ];
            report.add(&LAG_SECONDS, &labels, seconds);
        }
    }

    /// Gives the share groups among `groups` their offsets, and notes their `starts`. Returns for how
    /// many partitions no share coordinator has answered.
    async fn add_share_offsets(
        &self,
        groups: &mut [GroupSummary],
        starts: &mut ShareStarts,
    ) -> usize {
        let mut keys = Vec::new();
        for group in groups.iter() {
            for (topic_id, indexes) in &group.share_partitions {
                if self.snapshot.image.topic_by_id(*topic_id).is_some() {
                    let indexes = indexes.iter().copied();
                    keys.extend(share_groups::keys(&group.id, *topic_id, indexes));
                }
            }
        }
        if keys.is_empty() {
            return 0;
        }

        let mut unknown = keys.len();
        let persister = self.persister.clone();
        let question = async move { Some(share_groups::summaries(&persister, keys).await) };
        let questions = Questions::new(self.runtime);
        questions.ask(self.turns, Target::ShareCoordinators, Box::pin(question));

        let mut by_group: BTreeMap<Str, Vec<TopicOffsets>> = BTreeMap::new();
        for (key, state) in questions.answers().await.into_iter().flatten() {
            let Ok(state) = state else {
                continue;
            };
            unknown -= 1;

            if let Some(position) = share_groups::position(&state)
                && let Some(topic) = self.snapshot.image.topic_by_id(key.topic_id)
            {
                let of_partition = starts.entry((key.topic_id, key.partition)).or_default();
                of_partition.insert(key.group_id.clone(), Offset(state.start_offset));

                let topics = by_group.entry(key.group_id).or_default();
                let offset = (key.partition, position);
                match topics.last_mut() {
                    Some(last) if last.topic == topic.name.as_str() => last.offsets.push(offset),
                    _ => topics.push(TopicOffsets {
                        topic: Str::from(&topic.name),
                        offsets: vec![offset],
                    }),
                }
            }
        }

        for group in groups {
            group
                .topics
                .extend(by_group.remove(&group.id).unwrap_or_default());
        }
        unknown
    }

    /// Each group with each existing topic for which it has offsets.
    fn consumed_topics<'a>(
        &'a self,
        groups: &'a [GroupSummary],
    ) -> Vec<(&'a str, &'a Topic, &'a TopicOffsets)> {
        let mut all = Vec::new();
        for group in groups {
            for committed in &group.topics {
                if let Some(topic) = self.snapshot.image.topic(&committed.topic) {
                    all.push((group.id.as_str(), topic, committed));
                }
            }
        }
        all
    }

    /// The ends of the partitions that `groups` have offsets for, as far as their leaders answer.
    async fn ends(&self, groups: &[GroupSummary]) -> Ends {
        let mut budget = WorkBudget::new();
        let mut consumed: BTreeMap<&str, (&Topic, BTreeSet<PartitionIndex>)> = BTreeMap::new();
        for (_, topic, committed) in self.consumed_topics(groups) {
            let (_, indexes) = consumed
                .entry(topic.name.as_str())
                .or_insert((topic, BTreeSet::new()));
            for (index, _) in &committed.offsets {
                budget.next_partition(self.runtime).await;
                indexes.insert(*index);
            }
        }

        let mut wanted = Wanted::new(self.snapshot, self.node_id);
        for (topic, indexes) in consumed.into_values() {
            for index in indexes {
                budget.next_partition(self.runtime).await;
                wanted.add(topic, index).await;
            }
        }

        let by_leader = std::mem::take(&mut wanted.by_leader);
        for end in self.ask_leaders(by_leader).await {
            budget.next_partition(self.runtime).await;
            wanted.answer(end);
        }
        wanted.ends
    }

    async fn ask_leaders(&self, by_leader: ByLeader) -> Vec<end_offsets::EndOffset> {
        let questions = Questions::new(self.runtime);
        for (leader, topics) in by_leader {
            let connections = self.connections.clone();
            let question = async move {
                let ends = end_offsets::ask(&connections, leader, &topics).await;
                if let Err(error) = &ends {
                    tracing::debug!(%leader, %error, "no end offsets for the lag of groups");
                }
                ends.ok()
            };
            questions.ask(self.turns, Target::Broker(leader), Box::pin(question));
        }

        let answers = questions.answers().await;
        answers.into_iter().flatten().collect()
    }
}
