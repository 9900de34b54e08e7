//! The state of a copy: what the metadata log stores about it, as JSON, and where its log stands.

use std::collections::BTreeMap;

use milena_types::{LeaderEpoch, Offset, TopicId};
use serde::{Deserialize, Serialize};

use crate::definition::Phase;
use crate::problem::{Problem, ProblemKind};

/// What makes a topic a copy. Its source has the same name.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Origin {
    /// The name of its mirror.
    pub mirror: String,
    /// The id of the source topic; the zero id if the source has none.
    pub source_id: String,
    /// When the copying began, in milliseconds since 1970.
    pub since_ms: i64,
    /// Whether the topic has records of its own before its mirror is cut over: as the old source of
    /// a reversed mirror, or after its wave.
    pub is_adopted: bool,
    /// Its own phase, if it is promoted before the rest of its mirror.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wave: Option<Phase>,
}

impl Origin {
    /// The phase of the copy while its mirror is in `of_mirror`.
    pub fn phase(&self, of_mirror: Phase) -> Phase {
        match self.wave {
            Some(own) if of_mirror != Phase::CutOver => own,
            _ => of_mirror,
        }
    }

    /// Whether a topic with this id can be the source. An upgrade gives ids to topics without one.
    pub fn has_source(&self, id: TopicId) -> bool {
        self.source_id == id.to_string() || self.source_id == TopicId::ZERO.to_string()
    }
}

/// What is stored about one partition of a copy. Nothing is, as long as it simply follows.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PartitionState {
    /// An offset at which the source has other records. It is stored, because retention or
    /// compaction will remove the evidence.
    pub differs_at: Option<i64>,
    /// The user has accepted the loss of records, if it begins below this offset.
    pub accepted_below: i64,
    /// How the copying has ended.
    pub cut: Option<CutOverPoint>,
    /// The tail that a reversal has saved, and that leaders must remove.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub truncation: Option<Truncation>,
}

/// The order to remove the tail of an old source. A replica obeys before it leads, and its followers
/// then find the difference by their leader epochs, as after any election.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Truncation {
    /// The first offset of the tail.
    pub from: i64,
    /// The leader epoch that began with this order.
    pub leader_epoch: i32,
}

impl Truncation {
    /// Whether a log that ends at `end`, with a record of `last_epoch`, still has the tail. The order
    /// stays stored, and must never remove what was appended after it.
    pub fn is_due(self, end: Offset, last_epoch: Option<LeaderEpoch>) -> bool {
        self.from < end.get() && last_epoch.is_some_and(|epoch| epoch.get() < self.leader_epoch)
    }
}

/// What the brokers knew about a mirror a short time ago. It is stored, since a failover may come
/// after a restart, when the source no longer answers.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LastKnown {
    /// A time at which all copies outside of `behind` were complete, in milliseconds since 1970.
    pub complete_at_ms: i64,
    /// The same time for the copies that are furthest behind, by their ids.
    pub behind: BTreeMap<String, i64>,
    /// Why topics, settings, groups or ACLs did not follow when the source last answered.
    pub problems: Vec<String>,
    /// The kind of each of the `problems`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub problem_kinds: Vec<ProblemKind>,
}

impl LastKnown {
    /// These limits keep the stored state within one metadata record.
    const BEHIND_MAX: usize = 100;
    const PROBLEMS_MAX: usize = 20;
    const PROBLEM_BYTES_MAX: usize = 400;

    /// From the time at which each copy was complete, with its id.
    pub fn new(mut times: Vec<(i64, String)>, problems: &[Problem]) -> LastKnown {
        times.sort();
        let listed = times.len().saturating_sub(1).min(Self::BEHIND_MAX);
        let complete_at_ms = times.get(listed).map_or(0, |(time, _)| *time);
        times.truncate(listed);

        let mut kept = problems.to_vec();
        if kept.len() > Self::PROBLEMS_MAX {
            let omitted = kept.split_off(Self::PROBLEMS_MAX - 1);
            let text = format!("{} further problems", omitted.len());
            if omitted
                .iter()
                .all(|problem| problem.kind == ProblemKind::OneGroup)
            {
                kept.push(Problem::of_one_group(text));
            } else {
                kept.push(Problem::stuck(text));
            }
        }
        for problem in &mut kept {
            let end = problem.text.floor_char_boundary(Self::PROBLEM_BYTES_MAX);
            problem.text.truncate(end);
        }

        let (problems, problem_kinds) = Problem::to_lists(kept);
        LastKnown {
            complete_at_ms,
            behind: times.into_iter().map(|(time, id)| (id, time)).collect(),
            problems,
            problem_kinds,
        }
    }

    /// The problems with their kinds.
    pub fn typed_problems(&self) -> Vec<Problem> {
        Problem::from_lists(&self.problems, &self.problem_kinds)
    }

    /// A time at which the copy with this id was complete.
    pub fn complete_at(&self, topic_id: &str) -> i64 {
        self.behind
            .get(topic_id)
            .copied()
            .unwrap_or(self.complete_at_ms)
    }
}

/// How the copying of a partition has ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CutOverPoint {
    /// The log start offset at that time. Earlier releases did not store it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<i64>,
    /// The offset after the last copied batch.
    pub end: i64,
    /// The end of the source, when the leader saw it last.
    pub source_end: Option<i64>,
    /// The oldest of the transactions that were open at `end`, and are aborted.
    pub aborted: Vec<OpenTransaction>,
    /// The number of all such transactions.
    pub aborted_count: usize,
    /// The offset of the first write of a client, once everything before it is committed.
    pub opened_at: Option<i64>,
}

/// A transaction of the source without a marker in the copy.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OpenTransaction {
    /// The offset of its first record.
    pub first_offset: i64,
    /// Its producer, as the source knows it.
    pub producer_id: i64,
    /// The epoch of that producer.
    pub producer_epoch: i16,
    /// The epoch of the coordinator that wrote the producer's last marker, or -1.
    pub coordinator_epoch: i32,
}

/// Where the log of a leader stands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Position {
    /// The log start offset.
    pub start: Offset,
    /// The high watermark.
    pub committed: Offset,
    /// The log end offset.
    pub end: Offset,
}

/// Who may append to a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Gate {
    /// Its mirror.
    Copying,
    /// The cut-over.
    Opening,
    /// Clients, if the log reaches this offset. After an unclean election it may not, and then it
    /// still knows the producers of the source.
    Open(Offset),
}

impl Gate {
    /// The gate of a partition that is no copy.
    pub const ORDINARY: Gate = Gate::Open(Offset::ZERO);

    /// The gate of a copy whose mirror is in `phase`.
    pub fn of(phase: Phase, state: &PartitionState) -> Gate {
        if phase != Phase::CutOver {
            return Gate::Copying;
        }
        match state.cut.as_ref().and_then(|cut| cut.opened_at) {
            Some(offset) => Gate::Open(Offset(offset)),
            None => Gate::Opening,
        }
    }

    /// Whether clients may append to a log that ends at `end`.
    pub fn is_open(self, end: Offset) -> bool {
        matches!(self, Gate::Open(from) if from <= end)
    }
}
