//! The settings of a consumer, with Kafka's names and defaults unless a comment says otherwise.

use std::fmt;
use std::time::Duration;

use milena_types::Isolation;

use crate::ConsumerError;

/// The maximum length of a group id and of a `group.instance.id`, which brokers store in one
/// string.
const NAME_MAX: usize = i16::MAX as usize;

/// Where to start in a partition if the group has no committed offset for it, or if the offset does
/// not exist any more: `auto.offset.reset`. A leader that is older than the leader epoch of the
/// offset cannot tell, so the consumer waits for a newer one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OffsetReset {
    /// `earliest`: at the first record.
    Earliest,
    /// `latest`: after the last record.
    Latest,
    /// `by_duration`: at the first record that is at most this old.
    ByDuration(Duration),
    /// `none`: the application gets an error and must seek.
    None,
}

/// How the members of a group share the partitions: `partition.assignment.strategy`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Assignor {
    /// `range`: each member gets consecutive partitions of each topic. Topics with the same number
    /// of partitions are split in the same way.
    Range,
    /// `roundrobin`: the partitions of all topics are dealt to the members one by one.
    RoundRobin,
    /// `cooperative-sticky`: balanced, and members keep the partitions that they have. If this is
    /// the only assignor of a consumer, it reads on during a rebalance and gives up only what
    /// moves.
    CooperativeSticky,
}

impl Assignor {
    /// All assignors.
    pub const ALL: [Assignor; 3] = [
        Assignor::Range,
        Assignor::RoundRobin,
        Assignor::CooperativeSticky,
    ];

    /// Kafka's name.
    pub const fn name(self) -> &'static str {
        match self {
            Assignor::Range => "range",
            Assignor::RoundRobin => "roundrobin",
            Assignor::CooperativeSticky => "cooperative-sticky",
        }
    }

    /// The assignor with this name.
    pub fn from_name(name: &str) -> Option<Assignor> {
        Assignor::ALL
            .into_iter()
            .find(|assignor| assignor.name() == name)
    }
}

impl fmt::Display for Assignor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// How a consumer gets its partitions from its group: `group.protocol`. A group can have members of
/// both protocols, so its consumers can change one after another.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub enum GroupProtocol {
    /// `classic`: all members join again for each rebalance, and one of them assigns the
    /// partitions.
    #[default]
    Classic,
    /// `consumer` (KIP-848): the coordinator assigns the partitions, and only those that move are
    /// paused. The group's settings on the broker replace `session_timeout`, `heartbeat_interval`
    /// and `assignors`. Needs Apache Kafka 4.0 or newer.
    Consumer {
        /// `group.remote.assignor`, such as `uniform` or `range`. `None`: the coordinator chooses.
        assignor: Option<String>,
    },
}

/// The settings of a consumer.
#[derive(Clone, Debug)]
pub struct ConsumerConfig {
    /// `group.id`. Without it, the consumer cannot subscribe or commit, only assign partitions to
    /// itself.
    pub group: Option<String>,
    /// `group.instance.id`: makes this a static member, which keeps its partitions if it restarts
    /// within the session timeout. Each running consumer of the group needs its own.
    pub instance: Option<String>,
    /// `session.timeout.ms`: the group continues without a member that is silent for this long.
    pub session_timeout: Duration,
    /// `heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    /// `max.poll.interval.ms`: how long the application may process one result before the consumer
    /// leaves the group. It is also how long the others wait for this member in a rebalance.
    pub max_poll_interval: Duration,
    /// `partition.assignment.strategy`, by preference. The group uses one that all members support.
    pub assignors: Vec<Assignor>,
    /// `auto.offset.reset`.
    pub offset_reset: OffsetReset,
    /// `isolation.level`.
    pub isolation: Isolation,
    /// `auto.commit.interval.ms`; `None` for `enable.auto.commit=false`.
    pub auto_commit: Option<Duration>,
    /// `max.poll.records`: the maximum number of records in a batch.
    pub max_batch_records: usize,
    /// `fetch.min.bytes`.
    pub fetch_min_bytes: i32,
    /// `fetch.max.wait.ms`.
    pub fetch_max_wait: Duration,
    /// `fetch.max.bytes`: the size of a fetch response, which a larger first batch may exceed.
    pub fetch_max_bytes: i32,
    /// `max.partition.fetch.bytes`.
    pub partition_max_bytes: i32,
    /// How many bytes of records are fetched ahead. When there are more, nothing is fetched until
    /// the application has read some. Kafka's consumer has no such setting.
    pub buffer_bytes: usize,
    /// How long [`Consumer::close`](crate::Consumer::close) may take; Kafka's default for its
    /// `close`.
    pub close_timeout: Duration,
}

impl Default for ConsumerConfig {
    fn default() -> ConsumerConfig {
        ConsumerConfig {
            group: None,
            instance: None,
            session_timeout: Duration::from_secs(45),
            heartbeat_interval: Duration::from_secs(3),
            max_poll_interval: Duration::from_secs(300),
            assignors: vec![Assignor::Range, Assignor::CooperativeSticky],
            offset_reset: OffsetReset::Latest,
            isolation: Isolation::ReadUncommitted,
            auto_commit: Some(Duration::from_secs(5)),
            max_batch_records: 500,
            fetch_min_bytes: 1,
            fetch_max_wait: Duration::from_millis(500),
            fetch_max_bytes: 50 * 1024 * 1024,
            partition_max_bytes: 1024 * 1024,
            buffer_bytes: 64 * 1024 * 1024,
            close_timeout: Duration::from_secs(30),
        }
    }
}

impl ConsumerConfig {
    /// The default settings for a member of `group`.
    pub fn new(group: &str) -> ConsumerConfig {
        ConsumerConfig {
            group: Some(group.to_owned()),
            ..ConsumerConfig::default()
        }
    }

    /// Whether members give up only the partitions that move, because all assignors support that.
    pub(crate) fn is_cooperative(&self) -> bool {
        self.assignors
            .iter()
            .all(|assignor| *assignor == Assignor::CooperativeSticky)
    }

    /// Checks the settings that a member of a group needs, and returns the group id.
    pub(crate) fn check_membership(&self) -> Result<&str, ConsumerError> {
        let group = self.check_group()?;
        let invalid = |text: &str| Err(ConsumerError::InvalidConfig(text.to_owned()));

        if let Some(instance) = &self.instance
            && !is_valid_name(instance)
        {
            return invalid("`instance` (group.instance.id) must have 1 to 32767 bytes");
        }

        if self.assignors.is_empty() {
            return invalid("`assignors` (partition.assignment.strategy) is empty");
        }

        if self.heartbeat_interval >= self.session_timeout {
            return invalid(
                "`heartbeat_interval` (heartbeat.interval.ms) must be shorter than \
                 `session_timeout` (session.timeout.ms)",
            );
        }

        Ok(group)
    }

    /// The group id, which committing needs.
    pub(crate) fn check_group(&self) -> Result<&str, ConsumerError> {
        match &self.group {
            None => Err(ConsumerError::NoGroup),
            Some(group) if !is_valid_name(group) => Err(ConsumerError::InvalidConfig(
                "`group` (group.id) must have 1 to 32767 bytes".to_owned(),
            )),
            Some(group) => Ok(group),
        }
    }
}

fn is_valid_name(name: &str) -> bool {
    (1..=NAME_MAX).contains(&name.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_no_member_can_use_are_refused() {
        let good = ConsumerConfig::new("g");
        assert_eq!(good.check_membership().unwrap(), "g");
        let refused = |config: ConsumerConfig| config.check_membership().unwrap_err().to_string();
        assert!(refused(ConsumerConfig::default()).contains("group.id"));
        assert!(refused(ConsumerConfig::new("")).contains("group.id"));

        assert!(
            refused(ConsumerConfig {
                assignors: vec![],
                ..good.clone()
            })
            .contains("strategy")
        );

        let slow = Duration::from_secs(45);
        assert!(
            refused(ConsumerConfig {
                heartbeat_interval: slow,
                ..good.clone()
            })
            .contains("heartbeat")
        );

        assert!(
            refused(ConsumerConfig {
                instance: Some(String::new()),
                ..good
            })
            .contains("instance")
        );
    }

    #[test]
    fn only_cooperative_assignors_make_a_consumer_cooperative() {
        let with = |assignors: &[Assignor]| {
            ConsumerConfig {
                assignors: assignors.to_vec(),
                ..ConsumerConfig::default()
            }
            .is_cooperative()
        };
        assert!(with(&[Assignor::CooperativeSticky]));
        assert!(!with(&[Assignor::Range, Assignor::CooperativeSticky]));
        assert!(
            Assignor::ALL
                .iter()
                .all(|assignor| Assignor::from_name(assignor.name()) == Some(*assignor))
        );
    }
}
