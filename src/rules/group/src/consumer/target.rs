//! The group epoch and the target assignment: when they change, and what the assignor is given.

use std::collections::BTreeMap;

use milena_config::{Assignor, ConsumerGroupConfig};
use milena_machine::EventKind;
use milena_probe::{expensive, verify};
use milena_wire::Str;

use super::assignors::{Subscriber, Topic, assign, is_complete};
use super::member::Metadata;
use super::state::FIRST_EPOCH;
use super::{Consumer, Member, record};
use crate::cluster::metadata_hash;
use crate::decision::Decision;
use crate::text::Members;

impl Consumer {
    /// Begins a new group epoch if a member `is_changed` or the topics are.
    pub(super) fn update_epoch(&mut self, decision: &mut Decision<'_>, is_changed: bool) {
        let version = Some(decision.cluster.version());
        if !is_changed && self.seen_version == version {
            return;
        }
        self.seen_version = version;

        let used = self.hard.index.subscribed.patterns.clone();
        self.patterns.follow(decision, &mut self.hard, used);
        let has_other_matches = self.patterns.resolve(decision, &mut self.hard);
        if is_changed {
            self.next_epoch(decision);
        } else if has_other_matches || self.hash(decision) != self.hard.metadata_hash {
            decision.record_change_of_topics();
            self.next_epoch(decision);
        }
    }

    /// Computes the target assignment if it is due.
    pub(super) fn update_target(
        &mut self,
        decision: &mut Decision<'_>,
        config: &ConsumerGroupConfig,
    ) {
        let may_assign = !decision.is_recent(self.hard.assigned_at, config.assignment_interval);
        if may_assign && self.hard.assignment_epoch < self.hard.epoch {
            self.compute_target(decision, self.assignor(config));
        }
    }

    fn hash(&self, decision: &Decision<'_>) -> i64 {
        metadata_hash(decision.cluster, self.hard.subscribed_topics().into_iter())
    }

    pub(crate) fn next_epoch(&mut self, decision: &mut Decision<'_>) {
        let hash = self.hash(decision);
        if self.waits_for_first_topic() {
            let record = record::group_epoch(decision.group_id, FIRST_EPOCH, hash);
            return self.hard.write(decision, record);
        }
        self.write_next_epoch(decision, hash);
    }

    /// Whether the group is new, and its patterns have matched no topic yet. Its empty assignment
    /// is still right, so it stays in its first epoch, as in Kafka.
    fn waits_for_first_topic(&self) -> bool {
        self.hard.epoch == FIRST_EPOCH
            && !self.hard.index.subscribed.patterns.is_empty()
            && self.hard.index.owned.is_empty()
            && self.hard.subscribed_topics().is_empty()
    }

    /// Begins the next group epoch, for the topics with `metadata_hash`.
    pub(super) fn write_next_epoch(&mut self, decision: &mut Decision<'_>, metadata_hash: i64) {
        // The assignment is ahead only if the record of its group epoch is damaged.
        let newest = self.hard.epoch.max(self.hard.assignment_epoch);
        let epoch = newest.saturating_add(1);
        let record = record::group_epoch(decision.group_id, epoch, metadata_hash);
        self.hard.write(decision, record);
    }

    /// The assignor that most members ask for.
    pub(super) fn assignor(&self, config: &ConsumerGroupConfig) -> Assignor {
        elect(config, |assignor| self.votes(assignor))
    }

    /// Whether the group gets another assignor when the metadata of one member change.
    pub(super) fn changes_assignor(
        &self,
        config: &ConsumerGroupConfig,
        before: &Metadata,
        after: &Metadata,
    ) -> bool {
        let votes_after =
            |assignor| self.votes(assignor) + vote(after, assignor) - vote(before, assignor);
        before.server_assignor != after.server_assignor
            && elect(config, votes_after) != self.assignor(config)
    }

    fn votes(&self, assignor: Assignor) -> usize {
        let members = self.hard.members.values();
        members.map(|member| vote(&member.metadata, assignor)).sum()
    }

    /// The topics of a member. One that it names and that its pattern matches comes twice.
    pub(super) fn topics_of<'a>(&'a self, member: &'a Member) -> impl Iterator<Item = &'a Str> {
        let matched = member
            .pattern()
            .and_then(|pattern| self.hard.resolved.get(pattern));
        member
            .metadata
            .subscribed_topic_names
            .iter()
            .chain(matched.into_iter().flatten())
    }

    fn compute_target(&mut self, decision: &mut Decision<'_>, assignor: Assignor) {
        let mut members: Vec<&Member> =
            self.hard.members.values().map(|member| &**member).collect();

        // Static members keep their places, and so their ranges, when their member ids change.
        members.sort_by_key(|member| {
            let instance_id = &member.metadata.instance_id;
            (instance_id.is_none(), instance_id)
        });

        let mut by_name: BTreeMap<&Str, Vec<usize>> = BTreeMap::new();
        for (place, member) in members.iter().enumerate() {
            for name in self.topics_of(member) {
                by_name.entry(name).or_default().push(place);
            }
        }

        let mut topics = Vec::new();
        for (name, mut subscribers) in by_name {
            let Some(topic) = decision.cluster.topic(name) else {
                continue;
            };
            subscribers.dedup();
            topics.push(Topic {
                id: topic.id,
                partitions: topic.partitions,
                subscribers,
            });
        }

        let subscribers: Vec<Subscriber<'_>> = members
            .iter()
            .map(|member| Subscriber {
                rack: member.metadata.rack_id.as_deref(),
                previous: &member.target,
            })
            .collect();
        let targets = assign(assignor, decision.cluster, &topics, &subscribers);
        expensive!(
            is_complete(&topics, &targets),
            "G2: each partition is in the target of one subscriber"
        );

        verify!(
            targets.len() == members.len(),
            "G2: a member without a new target would keep its old partitions"
        );

        let group_id = decision.group_id;
        let mut records = Vec::new();
        for (member, target) in members.iter().zip(&targets) {
            if member.target != *target {
                records.push(record::target(group_id, &member.id, Some(target)));
            }
        }
        let assigned_at = decision.now.wall.get();
        records.push(record::assignment_epoch(
            group_id,
            self.hard.epoch,
            assigned_at,
        ));

        for record in records {
            self.hard.write(decision, record);
        }
        decision.record(
            EventKind::Rebalanced,
            format_args!(
                "epoch {} has {}",
                self.hard.epoch,
                Members(self.hard.members.len())
            ),
        );
    }
}

fn vote(member: &Metadata, assignor: Assignor) -> usize {
    usize::from(member.server_assignor.as_deref() == Some(assignor.name()))
}

/// The assignor with the most `votes`; of several, the first in the broker's list.
fn elect(config: &ConsumerGroupConfig, votes: impl Fn(Assignor) -> usize) -> Assignor {
    // Of equal elements, `max_by_key` returns the last.
    let assignors = config.assignors.iter().copied().rev();
    let winner = assignors.max_by_key(|assignor| votes(*assignor));
    winner.unwrap_or(Assignor::Uniform)
}
