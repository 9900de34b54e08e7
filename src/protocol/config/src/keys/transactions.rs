//! The table of Kafka 4.4.0's broker keys for transactions and idempotent producers.

use crate::key::Check::{Any, AtLeast};
use crate::key::Default::Text;
use crate::key::{Key, Kind, key};

/// The keys with type, default and check, in order of names.
pub(super) static KEYS: &[Key] = &[
    key(
        "add.partitions.to.txn.retry.backoff.max.ms",
        Kind::Int,
        Text("100"),
        AtLeast(0),
    ),
    key(
        "add.partitions.to.txn.retry.backoff.ms",
        Kind::Int,
        Text("20"),
        AtLeast(1),
    ),
    key(
        "producer.id.expiration.check.interval.ms",
        Kind::Int,
        Text("600000"),
        AtLeast(1),
    )
    .internal()
    .supported("How often the state of idle producers is removed, in milliseconds."),
    key(
        "producer.id.expiration.ms",
        Kind::Int,
        Text("86400000"),
        AtLeast(1),
    )
    .supported("How long the state of an idle producer is kept, in milliseconds."),
    key(
        "producer.purgatory.purge.interval.requests",
        Kind::Int,
        Text("1000"),
        Any,
    ),
    key(
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        Kind::Int,
        Text("10000"),
        AtLeast(1),
    )
    .supported("How often transactions that have timed out are aborted, in milliseconds."),
    key(
        "transaction.max.timeout.ms",
        Kind::Int,
        Text("900000"),
        AtLeast(1),
    )
    .supported("The longest transaction timeout that a producer can choose, in milliseconds."),
    key(
        "transaction.partition.verification.enable",
        Kind::Boolean,
        Text("true"),
        Any,
    )
    .supported(
        "Whether a partition asks the coordinator before it takes the first record of a \
         transaction from a producer that adds partitions itself (KIP-890). Without it, a late \
         record can open a transaction that never ends.",
    ),
    key(
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        Kind::Int,
        Text("3600000"),
        AtLeast(1),
    )
    .supported("How often transactional ids that have expired are removed, in milliseconds."),
    key(
        "transaction.state.log.load.buffer.size",
        Kind::Int,
        Text("5242880"),
        AtLeast(1),
    )
    .supported("How many bytes are read at once when a transaction coordinator loads its state."),
    key(
        "transaction.state.log.min.isr",
        Kind::Int,
        Text("2"),
        AtLeast(1),
    )
    .supported(
        "The `min.insync.replicas` of the topic `__transaction_state`, when it is created. A node \
         without other nodes uses 1.",
    ),
    key(
        "transaction.state.log.num.partitions",
        Kind::Int,
        Text("50"),
        AtLeast(1),
    )
    .supported("The number of partitions of the topic `__transaction_state`, when it is created."),
    key(
        "transaction.state.log.replication.factor",
        Kind::Short,
        Text("3"),
        AtLeast(1),
    )
    .supported(
        "The number of replicas of the topic `__transaction_state`, when it is created. A node \
         without other nodes uses 1.",
    ),
    key(
        "transaction.state.log.segment.bytes",
        Kind::Int,
        Text("104857600"),
        AtLeast(1),
    )
    .supported("The segment size of the topic `__transaction_state`, when it is created."),
    key(
        "transaction.two.phase.commit.enable",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .supported("Whether producers can ask for transactions that never time out (KIP-939)."),
    key(
        "transactional.id.expiration.ms",
        Kind::Int,
        Text("604800000"),
        AtLeast(1),
    )
    .supported("How long a transactional id is kept that no producer uses, in milliseconds."),
];
