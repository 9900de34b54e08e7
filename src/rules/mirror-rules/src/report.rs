//! What brokers tell about their mirrors.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use milena_types::Offset;
use serde::{Deserialize, Serialize};

use crate::definition::{Mirror, Phase};
use crate::problem::{Problem, ProblemKind};
use crate::state::{Gate, LastKnown, Origin, PartitionState};

/// The answer of one broker.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct BrokerReport {
    /// How far the broker has read the metadata log.
    pub metadata_offset: i64,
    /// All mirrors by name, with the partitions that this broker leads.
    pub mirrors: BTreeMap<String, MirrorReport>,
    /// The names of the mirrors whose stored definition cannot be read.
    #[serde(default)]
    pub unreadable: Vec<String>,
}

/// A mirror and its copies.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct MirrorReport {
    /// Its definition.
    pub mirror: Mirror,
    /// Why topics, settings, groups or ACLs do not follow.
    pub problems: Vec<String>,
    /// The kind of each of the `problems`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub problem_kinds: Vec<ProblemKind>,
    /// The ACLs that it has created, as text.
    pub acls: BTreeSet<String>,
    /// Its copies by name.
    pub topics: BTreeMap<String, TopicReport>,
    /// What is stored about its lag and its problems.
    #[serde(default)]
    pub last_known: LastKnown,
    /// The topics that were deleted here after their wave. They are not copied again.
    #[serde(default)]
    pub retired: BTreeSet<String>,
}

/// A copy.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TopicReport {
    /// Its topic id.
    pub id: String,
    /// Its source.
    pub origin: Origin,
    /// Its partitions in order; `None` where no leader has answered.
    pub partitions: Vec<Option<PartitionReport>>,
}

/// A partition of a copy, as its leader sees it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PartitionReport {
    /// The epoch of the leader.
    pub leader_epoch: i32,
    /// The log start offset.
    pub start: i64,
    /// The high watermark.
    pub committed: i64,
    /// The log end offset.
    pub end: i64,
    /// What is stored about it.
    pub state: PartitionState,
    /// How the copying goes.
    pub progress: Progress,
}

/// What a leader has learned from the source. It is not stored.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Progress {
    /// The high watermark of the source in its last answer.
    pub source_end: Option<i64>,
    /// Whether the source's current leader has shown that it continues the copy.
    pub is_checked: bool,
    /// Why nothing is copied.
    #[serde(rename = "trouble")]
    pub error: Option<CopyError>,
    /// The copy has all that the source had at this time, in milliseconds since 1970; 0 if unknown.
    #[serde(default)]
    pub complete_at_ms: i64,
    /// The time since then, or since the copying began. `None` after the cut-over.
    #[serde(default)]
    pub lag_ms: Option<i64>,
}

/// Why a partition does not follow its source.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CopyError {
    /// The source or the copy is out of service, for this reason.
    Unavailable(String),
    /// A cluster with this id answers in place of the source.
    OtherCluster(String),
    /// The source does not have the partition.
    Deleted,
    /// The source has another topic of the same name.
    Recreated,
    /// The source ends at this offset, before the copy.
    Truncated(i64),
    /// The source has other records at this offset.
    Differs(i64),
    /// The source starts at this offset, after the end of the copy.
    Gap(i64),
    /// Compaction may have removed tombstones or markers from this offset on.
    Compacted(i64),
    /// The source has the format v0 or v1 at this offset.
    OldFormat(i64),
}

impl CopyError {
    /// Whether a user must act.
    pub fn is_stop(&self) -> bool {
        !matches!(self, CopyError::Unavailable(_))
    }
}

impl fmt::Display for CopyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CopyError::Unavailable(reason) => f.write_str(reason),
            CopyError::OtherCluster(id) => {
                write!(f, "the source was replaced by another cluster, {id}")
            }
            CopyError::Deleted => {
                f.write_str("the source does not have this partition: it may have been deleted")
            }
            CopyError::Recreated => f.write_str("the source topic was deleted and created again"),
            CopyError::Truncated(end) => {
                write!(f, "the source was truncated, and ends at offset {end}")
            }
            CopyError::Differs(offset) => write!(
                f,
                "the source was truncated, and has other records at offset {offset}"
            ),
            CopyError::Gap(start) => write!(
                f,
                "the source deleted its records below offset {start} before they were copied; \
                 `milena mirror resume --accept-loss` goes on without them"
            ),
            CopyError::Compacted(offset) => write!(
                f,
                "the copy was behind for longer than delete.retention.ms, and may lack tombstones \
                 or markers from offset {offset} on; delete it to get a new copy, or go on with \
                 `milena mirror resume --accept-loss`"
            ),
            CopyError::OldFormat(offset) => write!(
                f,
                "the source has message format v0 or v1 at offset {offset}, which cannot be \
                 mirrored"
            ),
        }
    }
}

impl BrokerReport {
    /// The view of a whole cluster: the newest metadata, and each partition's newest leader.
    pub fn merge(mut reports: Vec<BrokerReport>) -> BrokerReport {
        reports.sort_by_key(|report| report.metadata_offset);
        let mut merged = reports.pop().unwrap_or_default();
        for (name, other) in reports.into_iter().flat_map(|report| report.mirrors) {
            if let Some(mirror) = merged.mirrors.get_mut(&name) {
                mirror.add(other);
            }
        }
        merged
    }
}

impl MirrorReport {
    /// The report of a mirror without copies.
    pub fn new(mirror: Mirror) -> MirrorReport {
        MirrorReport {
            mirror,
            problems: Vec::new(),
            problem_kinds: Vec::new(),
            acls: BTreeSet::new(),
            topics: BTreeMap::new(),
            last_known: LastKnown::default(),
            retired: BTreeSet::new(),
        }
    }

    /// The problems with their kinds.
    pub fn typed_problems(&self) -> Vec<Problem> {
        Problem::from_lists(&self.problems, &self.problem_kinds)
    }

    /// The phase of the copy `topic`, or that of the mirror if there is no such copy.
    pub fn phase_of(&self, topic: &str) -> Phase {
        let phase = self.mirror.phase;
        self.topics
            .get(topic)
            .map_or(phase, |copy| copy.origin.phase(phase))
    }

    /// The same report with only some of its copies.
    pub fn only(&self, is_kept: impl Fn(&str) -> bool) -> MirrorReport {
        let mut report = self.clone();
        report.topics.retain(|topic, _| is_kept(topic));
        report
    }

    /// The same report, as if the mirror selected every group.
    pub fn with_all_groups(&self) -> MirrorReport {
        let mut report = self.clone();
        report.mirror.options.groups = "(?s).*".to_owned();
        report
    }

    /// The same report without the copies that are cut over.
    pub fn read_only(&self) -> MirrorReport {
        self.only(|topic| self.phase_of(topic) != Phase::CutOver)
    }

    /// The longest time since a partition was complete.
    pub fn lag_ms(&self) -> Option<i64> {
        let partitions = self.partitions().into_iter();
        partitions
            .filter_map(|(_, _, led)| led?.progress.lag_ms)
            .max()
    }

    /// Each partition with its topic and its index.
    pub fn partitions(&self) -> Vec<(&str, i32, Option<&PartitionReport>)> {
        let mut all = Vec::new();
        for (name, topic) in &self.topics {
            for (index, partition) in (0..).zip(&topic.partitions) {
                all.push((name.as_str(), index, partition.as_ref()));
            }
        }
        all
    }

    /// The sum of the known lags.
    pub fn lag(&self) -> i64 {
        let partitions = self.partitions().into_iter();
        partitions
            .filter_map(|(_, _, partition)| partition?.lag())
            .fold(0, i64::saturating_add)
    }

    fn add(&mut self, other: MirrorReport) {
        let mut problems = self.typed_problems();
        for problem in other.typed_problems() {
            if !problems.contains(&problem) {
                problems.push(problem);
            }
        }
        (self.problems, self.problem_kinds) = Problem::to_lists(problems);

        let epoch = |report: &Option<PartitionReport>| report.as_ref().map(|led| led.leader_epoch);
        for (name, other) in other.topics {
            let Some(topic) = self
                .topics
                .get_mut(&name)
                .filter(|topic| topic.id == other.id)
            else {
                continue;
            };
            for (known, reported) in topic.partitions.iter_mut().zip(other.partitions) {
                if epoch(&reported) > epoch(known) {
                    *known = reported;
                }
            }
        }
    }
}

impl PartitionReport {
    /// The offset below which the partition has committed records of its source only.
    pub fn copied_end(&self) -> i64 {
        self.state
            .cut
            .as_ref()
            .map_or(self.committed, |cut| cut.end)
    }

    /// The number of offsets that are still to be copied, as far as the leader knows.
    pub fn lag(&self) -> Option<i64> {
        let source_end = self
            .progress
            .source_end
            .filter(|_| self.state.cut.is_none())?;
        Some(source_end.saturating_sub(self.committed).max(0))
    }

    /// Whether its cut-over is complete.
    pub fn is_writable(&self) -> bool {
        Gate::of(Phase::CutOver, &self.state).is_open(Offset(self.end))
    }

    /// The state with which it tries again after a stop.
    pub fn resumed(&self, accepts_loss: bool) -> PartitionState {
        let accepted = match self.progress.error {
            Some(CopyError::Gap(_)) if accepts_loss => Some(self.end.saturating_add(1)),
            Some(CopyError::Compacted(_)) if accepts_loss => self.progress.source_end,
            _ => None,
        };
        PartitionState {
            differs_at: None,
            accepted_below: accepted.unwrap_or(self.state.accepted_below),
            ..self.state.clone()
        }
    }
}
