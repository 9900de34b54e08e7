//! What a plan says about transactions: their operations and topics, and what their coordinators
//! need.

use std::time::Duration;

use milena_types::internal_topics;

use super::Plan;
use super::topics::{GROUPS, PlanPartition};

/// The operation that reads the records of transactions.
pub const SETUP: &str = "transactions";
/// The operation that writes in transactions until it crashes or is fenced.
pub const PRODUCER: &str = "transactional-producer";
/// The operation that runs transactions request by request.
pub const REQUESTS: &str = "transaction-requests";
/// The operation that reads [`KEYED`] after each cleaning.
pub const READ_CLEANED: &str = "read-cleaned";
/// The operation that sends an old batch again.
pub const RESEND: &str = "resend";
/// The operation that repeats and delays transactional requests.
pub const LATE: &str = "late-requests";
/// The operation that holds up markers.
pub const SLOW_MARKERS: &str = "slow-markers";
/// The operation that changes the feature `transaction.version`.
pub const VERSION: &str = "transaction-version";

/// The topic of transaction coordinators, and its number in a [`PlanPartition`].
pub const STATE_TOPIC: &str = internal_topics::TRANSACTION_STATE;
pub(crate) const STATE: u16 = 10_001;

/// The partitions whose records are processed in transactions.
pub const INPUT: [PlanPartition; 2] = [
    PlanPartition {
        topic: 4_000,
        partition: 0,
    },
    PlanPartition {
        topic: 4_000,
        partition: 1,
    },
];
/// The partition with the results.
pub const OUTPUT: PlanPartition = PlanPartition {
    topic: 4_001,
    partition: 0,
};
/// The compacted partition that transactions write.
pub const KEYED: PlanPartition = PlanPartition {
    topic: 4_002,
    partition: 0,
};
/// All partitions that transactions write.
pub const PARTITIONS: [PlanPartition; 4] = [INPUT[0], INPUT[1], OUTPUT, KEYED];

/// The timeout of the transactions of the final checks.
pub const LAST_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of partitions of each coordinator's topic. Kafka's 50 take long to simulate.
const STATE_PARTITIONS: u16 = 2;

impl Plan {
    /// Whether the topics for transactions are created, and checked at the end.
    pub fn has_transactions(&self) -> bool {
        self.acts.iter().any(|act| act.kind == SETUP)
    }

    /// Whether copies of transactional requests arrive late.
    pub fn has_late_requests(&self) -> bool {
        self.acts.iter().any(|act| act.kind == LATE)
    }

    /// The longest timeout of a transaction, including those of the final checks.
    pub fn transaction_timeout(&self) -> Duration {
        let timeouts = self
            .acts
            .iter()
            .filter_map(|act| act.args.get("timeout_ms").ok());
        timeouts
            .map(Duration::from_millis)
            .fold(LAST_TIMEOUT, Duration::max)
    }

    /// The partitions that transactions need, with those of coordinators.
    pub fn transaction_partitions(&self) -> impl Iterator<Item = PlanPartition> + use<> {
        let of_coordinators =
            |topic, count| (0..count).map(move |partition| PlanPartition { topic, partition });
        let group_partitions = if self.has_groups() {
            self.group_partition_count()
        } else {
            STATE_PARTITIONS
        };

        let all = PARTITIONS
            .into_iter()
            .chain(of_coordinators(STATE, STATE_PARTITIONS))
            .chain(of_coordinators(GROUPS, group_partitions));
        self.has_transactions().then_some(all).into_iter().flatten()
    }

    /// Adds the properties that transactions, share groups, companions and copies need, unless
    /// `text` has them.
    pub(super) fn with_transaction_properties(&self, mut text: String) -> String {
        if !self.has_transactions()
            && !self.has_share_groups()
            && !self.has_steps()
            && self.services.is_empty()
            && !self.is_copied()
        {
            return text;
        }

        let needed = [
            ("transaction.state.log.num.partitions", STATE_PARTITIONS),
            ("transaction.state.log.replication.factor", self.replicas()),
            ("transaction.state.log.min.isr", self.min_insync_replicas()),
            // Most runs are shorter than the default intervals.
            (
                "transaction.abort.timed.out.transaction.cleanup.interval.ms",
                1,
            ),
            (
                "transaction.remove.expired.transaction.cleanup.interval.ms",
                1,
            ),
            ("offsets.topic.num.partitions", STATE_PARTITIONS),
            ("offsets.topic.replication.factor", self.replicas()),
            ("group.min.session.timeout.ms", 100),
            ("group.initial.rebalance.delay.ms", 0),
        ];

        let of_companions = (!self.services.is_empty()).then_some(super::companions::PROPERTIES);

        for (key, value) in of_companions.into_iter().flatten().chain(needed) {
            if !text.contains(&format!("\n{key}=")) {
                text.push_str(&format!("{key}={value}\n"));
            }
        }

        text
    }
}
