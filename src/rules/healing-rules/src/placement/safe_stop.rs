//! Whether a node may stop: every partition keeps `min.insync.replicas` replicas in sync, and the
//! controllers' quorum keeps a majority of voters that are caught up.

use std::fmt;

use milena_types::{NodeId, PartitionIndex, TopicName, TopicPartition};
use milena_wire::messages::describe_quorum_response::PartitionData as DescribedQuorum;

/// A voter counts as caught up if it had the leader's whole log this recently. It is Kafka's
/// default for `controller.quorum.fetch.timeout.ms`; a healthy voter fetches four times as often.
const VOTER_LAG_MAX_MS: i64 = 2_000;

/// What the rule needs to know about a partition.
#[derive(Clone, Copy, Debug)]
pub struct PartitionState<'a> {
    /// Its topic.
    pub topic: &'a TopicName,
    /// Its index.
    pub index: PartitionIndex,
    /// All replicas.
    pub replicas: &'a [NodeId],
    /// The in-sync replicas.
    pub isr: &'a [NodeId],
    /// The topic's `min.insync.replicas`. As in Kafka, a value above the number of replicas counts
    /// as that number.
    pub min_insync_replicas: usize,
}

/// A voter of the controllers' quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Voter {
    /// Its node id.
    pub id: NodeId,
    /// Whether it leads, or had the leader's whole log a moment ago.
    pub is_caught_up: bool,
}

impl Voter {
    /// The voters in the leader's answer to DescribeQuorum.
    pub fn all_of(quorum: &DescribedQuorum) -> Vec<Voter> {
        // The leader is always caught up, so the latest time is the present on its clock.
        let voters = &quorum.current_voters;
        let times = voters.iter().map(|voter| voter.last_caught_up_timestamp);
        let now = times.max().unwrap_or_default();

        let mut all = Vec::new();
        for voter in voters {
            let caught_up_at = voter.last_caught_up_timestamp;
            let is_recent = caught_up_at >= 0 && now - caught_up_at < VOTER_LAG_MAX_MS;
            all.push(Voter {
                id: NodeId(voter.replica_id),
                is_caught_up: is_recent || voter.replica_id == quorum.leader_id,
            });
        }
        all
    }
}

/// Something that would stop working while a node is down.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Risk {
    /// The quorum could neither elect a leader nor commit.
    NoMajority {
        /// The other voters that are caught up.
        left: usize,
        /// All voters.
        voters: usize,
    },
    /// The partition would have no leader.
    Offline(TopicPartition),
    /// The partition would refuse records with `acks=all`.
    BelowMinimum {
        /// The partition.
        partition: TopicPartition,
        /// The other replicas that are in sync.
        left: usize,
        /// How many it needs.
        minimum: usize,
    },
}

/// What a stop of one node would do. In both lists, the quorum comes before the partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StopVerdict {
    /// The risks that end, or shrink, when other replicas or voters have caught up.
    pub temporary: Vec<Risk>,
    /// The risks that no waiting ends, because there are too few replicas or voters to spare one: a
    /// single replica, as many replicas as `min.insync.replicas`, or fewer than three voters.
    pub unavoidable: Vec<Risk>,
}

impl StopVerdict {
    /// Whether everything keeps working while the node is down.
    pub fn is_safe(&self) -> bool {
        self.temporary.is_empty() && self.unavoidable.is_empty()
    }

    /// Files the `risk` of a group that has `size` members, of which `left` would be working.
    fn add(&mut self, risk: Risk, left: usize, size: usize) {
        let are_all_others_working = left + 1 >= size;
        if are_all_others_working {
            self.unavoidable.push(risk);
        } else {
            self.temporary.push(risk);
        }
    }
}

/// What would stop working if `node` stopped now. `voters` may be empty if `node` is known not to
/// be one.
pub fn check_stop<'a>(
    node: NodeId,
    partitions: impl IntoIterator<Item = PartitionState<'a>>,
    voters: &[Voter],
) -> StopVerdict {
    let mut verdict = StopVerdict::default();

    // A voter that lags still votes and acknowledges, so its own state makes no difference.
    if voters.iter().any(|voter| voter.id == node) {
        let others = voters.iter().filter(|voter| voter.id != node);
        let left = others.filter(|voter| voter.is_caught_up).count();
        let voters = voters.len();
        if left <= voters / 2 {
            verdict.add(Risk::NoMajority { left, voters }, left, voters);
        }
    }

    for state in partitions {
        // A partition loses nothing with a replica that is out of sync, even if it is below its
        // minimum already. Otherwise a broken node could never be restarted.
        if !state.isr.contains(&node) {
            continue;
        }

        let left = state.isr.len() - 1;
        let minimum = state.min_insync_replicas.min(state.replicas.len()).max(1);
        if left >= minimum {
            continue;
        }

        let partition = TopicPartition {
            topic: state.topic.clone(),
            partition: state.index,
        };
        let risk = match left {
            0 => Risk::Offline(partition),
            _ => Risk::BelowMinimum {
                partition,
                left,
                minimum,
            },
        };
        verdict.add(risk, left, state.replicas.len());
    }

    verdict
}

/// The first of `risks` and the number of the others, as part of a sentence. `None` if there is no
/// risk.
pub fn summarize(risks: &[Risk]) -> Option<String> {
    let (first, others) = risks.split_first()?;
    Some(match others.len() {
        0 => first.to_string(),
        1 => format!("{first}, and 1 more partition is at risk"),
        more => format!("{first}, and {more} more partitions are at risk"),
    })
}

impl fmt::Display for Risk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Risk::NoMajority { left, voters } => write!(
                f,
                "the controllers' quorum would lose its majority ({left} of {voters} voters left)"
            ),
            Risk::Offline(partition) => write!(f, "{partition} would go offline"),
            Risk::BelowMinimum {
                partition,
                left,
                minimum,
            } => write!(
                f,
                "{partition} would fall below min.insync.replicas ({left} of {minimum} left)"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_wire::messages::describe_quorum_response::ReplicaState;

    use super::*;

    fn in_words(verdict: &StopVerdict) -> String {
        match (
            summarize(&verdict.temporary),
            summarize(&verdict.unavoidable),
        ) {
            (None, None) => "safe".to_owned(),
            (Some(risk), _) => format!("wait: {risk}"),
            (None, Some(risk)) => format!("never: {risk}"),
        }
    }

    /// The verdict for node 1, with one partition on the nodes 1 to `replicas`.
    fn with_partition(replicas: i32, isr: &[i32], min_insync_replicas: usize) -> String {
        let topic = TopicName::new("t").unwrap();
        let replicas: Vec<NodeId> = (1..=replicas).map(NodeId).collect();
        let isr: Vec<NodeId> = isr.iter().copied().map(NodeId).collect();
        let state = PartitionState {
            topic: &topic,
            index: PartitionIndex(0),
            replicas: &replicas,
            isr: &isr,
            min_insync_replicas,
        };
        in_words(&check_stop(NodeId(1), [state], &[]))
    }

    /// The verdict for `node`. Node 1 leads, and the voters last caught up at `times`.
    fn with_voters(node: i32, times: &[i64]) -> String {
        let voters = (1..).zip(times).map(|(replica_id, time)| ReplicaState {
            replica_id,
            last_caught_up_timestamp: *time,
            ..Default::default()
        });
        let quorum = DescribedQuorum {
            leader_id: 1,
            current_voters: voters.collect(),
            ..Default::default()
        };
        in_words(&check_stop(NodeId(node), [], &Voter::all_of(&quorum)))
    }

    #[test]
    fn a_partition_keeps_its_minimum() {
        assert_eq!(with_partition(3, &[1, 2, 3], 2), "safe");
        assert_eq!(with_partition(3, &[1, 2], 1), "safe");
        assert_eq!(
            with_partition(3, &[1, 2], 2),
            "wait: t-0 would fall below min.insync.replicas (1 of 2 left)"
        );
        assert_eq!(with_partition(3, &[1], 1), "wait: t-0 would go offline");
    }

    #[test]
    fn a_replica_that_is_out_of_sync_may_stop() {
        assert_eq!(with_partition(3, &[2], 2), "safe");
    }

    #[test]
    fn too_few_replicas_are_told_from_lagging_ones() {
        assert_eq!(with_partition(1, &[1], 1), "never: t-0 would go offline");
        assert_eq!(
            with_partition(2, &[1, 2], 3),
            "never: t-0 would fall below min.insync.replicas (1 of 2 left)"
        );
        assert_eq!(with_partition(2, &[1], 2), "wait: t-0 would go offline");
    }

    #[test]
    fn the_quorum_keeps_a_majority_that_is_caught_up() {
        let no_majority = "the controllers' quorum would lose its majority";
        assert_eq!(with_voters(1, &[9_000, 8_500, 8_600]), "safe");
        assert_eq!(with_voters(3, &[9_000, 8_500, -1]), "safe");
        assert_eq!(with_voters(4, &[9_000, -1, -1]), "safe");
        assert_eq!(
            with_voters(2, &[9_000, 8_500, 7_000]),
            format!("wait: {no_majority} (1 of 3 voters left)")
        );
        assert_eq!(
            with_voters(2, &[9_000, 9_000, 9_000, -1]),
            format!("wait: {no_majority} (2 of 4 voters left)")
        );
        assert_eq!(
            with_voters(2, &[9_000, 9_000]),
            format!("never: {no_majority} (1 of 2 voters left)")
        );
    }
}
