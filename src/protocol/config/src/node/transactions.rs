//! The settings of transaction coordinators, and of the topic `__transaction_state`.

use std::time::Duration;

use crate::Settings;
use crate::settings::{flag, int, long};

const REPLICATION_FACTOR: &str = "transaction.state.log.replication.factor";
const MIN_ISR: &str = "transaction.state.log.min.isr";

/// The `transaction.*` and `transactional.*` keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TransactionsConfig {
    /// `transaction.max.timeout.ms`: the longest timeout that a producer may ask for.
    pub max_timeout: Duration,
    /// `transactional.id.expiration.ms`: how long a transactional id is kept that is not used.
    pub id_expiration: Duration,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`.
    pub timeout_check_interval: Duration,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`.
    pub expiration_check_interval: Duration,
    /// `transaction.two.phase.commit.enable`.
    pub allows_two_phase_commit: bool,
    /// `transaction.state.log.load.buffer.size`: how many bytes are read at once when a coordinator
    /// loads its state.
    pub load_buffer_bytes: usize,
    /// `transaction.state.log.num.partitions`.
    pub topic_partitions: i32,
    /// `transaction.state.log.replication.factor`.
    pub topic_replication_factor: i16,
    /// `transaction.state.log.min.isr`.
    pub topic_min_isr: i32,
    /// `transaction.state.log.segment.bytes`.
    pub topic_segment_bytes: i32,
}

impl TransactionsConfig {
    pub(crate) fn new(settings: &Settings) -> TransactionsConfig {
        let ms = |key: &str| Duration::from_millis(u64::try_from(long(settings, key)).unwrap_or(0));
        let count = |key: &str| usize::try_from(long(settings, key)).unwrap_or(0);

        TransactionsConfig {
            max_timeout: ms("transaction.max.timeout.ms"),
            id_expiration: ms("transactional.id.expiration.ms"),
            timeout_check_interval: ms(
                "transaction.abort.timed.out.transaction.cleanup.interval.ms",
            ),
            expiration_check_interval: ms(
                "transaction.remove.expired.transaction.cleanup.interval.ms",
            ),
            allows_two_phase_commit: flag(settings, "transaction.two.phase.commit.enable"),
            load_buffer_bytes: count("transaction.state.log.load.buffer.size"),
            topic_partitions: int(settings, "transaction.state.log.num.partitions"),
            topic_replication_factor: i16::try_from(long(settings, REPLICATION_FACTOR))
                .expect("a 16-bit type"),
            topic_min_isr: int(settings, MIN_ISR),
            topic_segment_bytes: int(settings, "transaction.state.log.segment.bytes"),
        }
    }
}

/// Changes the defaults for a node that no other node can join. Kafka's defaults would need three
/// brokers.
pub(crate) fn adapt_to_single_node(settings: &mut Settings) {
    settings.set_default(REPLICATION_FACTOR, "1");
    settings.set_default(MIN_ISR, "1");
}
