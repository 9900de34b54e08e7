//! How each client library spells the settings that cure a finding.

/// A family of clients with the same settings.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) enum Dialect {
    #[default]
    Unknown,
    Java,
    Librdkafka,
    KafkaPython,
    FranzGo,
    Sarama,
    KafkaGo,
    KafkaJs,
}

/// The names of settings and calls.
pub(super) struct Spelling {
    pub acks_all: &'static str,
    pub idempotence: &'static str,
    pub read_committed: &'static str,
    pub earliest: &'static str,
    pub no_reset: &'static str,
    pub commit: &'static str,
    /// How the client commits more than the program means to. The wire does not show which way it was.
    pub auto_commit: &'static str,
    pub on_revoke: &'static str,
    pub delivery_result: &'static str,
    pub send_offsets: &'static str,
}

impl Dialect {
    /// The library that has this name in ApiVersions, as its default `client.id`, or for its
    /// assignor.
    pub fn named(name: &str) -> Option<Dialect> {
        if name.contains("segmentio/kafka-go") {
            return Some(Dialect::KafkaGo);
        }

        let prefixes = [
            ("apache-kafka-java", Dialect::Java),
            ("librdkafka", Dialect::Librdkafka),
            ("rdkafka", Dialect::Librdkafka),
            ("confluent-kafka-", Dialect::Librdkafka),
            ("kafka-python", Dialect::KafkaPython),
            ("aiokafka", Dialect::KafkaPython),
            ("kgo", Dialect::FranzGo),
            ("sarama", Dialect::Sarama),
            ("kafkajs", Dialect::KafkaJs),
            ("RoundRobinAssigner", Dialect::KafkaJs),
        ];
        let found = prefixes.iter().find(|(prefix, _)| name.starts_with(prefix));
        found.map(|(_, dialect)| *dialect)
    }

    pub(super) fn spelling(self) -> Spelling {
        match self {
            // Most manuals refer to Java's settings, but each library has calls of its own.
            Dialect::Unknown => Spelling {
                commit: "a commit",
                on_revoke: "the handler for revoked partitions",
                delivery_result: "the result of each send",
                send_offsets: "the call that adds offsets to a transaction",
                ..Dialect::Java.spelling()
            },
            Dialect::Java => Spelling {
                acks_all: "`acks=all`",
                idempotence: "`enable.idempotence=true`",
                read_committed: "`isolation.level=read_committed`",
                earliest: "`auto.offset.reset=earliest`",
                no_reset: "`auto.offset.reset=none`",
                commit: "`commitSync()`",
                auto_commit: "A commit without offsets covers all that was polled. \
                              If automatic commits are on, use `enable.auto.commit=false`.",
                on_revoke: "`onPartitionsRevoked()`",
                delivery_result: "`get()` on the future of each `send()`",
                send_offsets: "`sendOffsetsToTransaction()`",
            },
            Dialect::Librdkafka => Spelling {
                no_reset: "`auto.offset.reset=error`",
                commit: "`commit()`",
                on_revoke: "`on_revoke`",
                delivery_result: "the delivery report (`on_delivery`) after `flush()`",
                send_offsets: "`send_offsets_to_transaction()`",
                ..Dialect::Java.spelling()
            },
            Dialect::KafkaPython => Spelling {
                acks_all: "`acks='all'`",
                idempotence: "`enable_idempotence=True`",
                read_committed: "`isolation_level='read_committed'`",
                earliest: "`auto_offset_reset='earliest'`",
                no_reset: "`auto_offset_reset='none'`",
                commit: "`commit()`",
                auto_commit: "A commit without offsets covers all that was polled. \
                              If automatic commits are on, use `enable_auto_commit=False`.",
                on_revoke: "`on_partitions_revoked()`",
                delivery_result: "the future of each `send()`",
                send_offsets: "`send_offsets_to_transaction()`",
            },
            Dialect::FranzGo => Spelling {
                acks_all: "`kgo.RequiredAcks(kgo.AllISRAcks())`",
                idempotence: "a client without `kgo.DisableIdempotentWrite()`",
                read_committed: "`kgo.FetchIsolationLevel(kgo.ReadCommitted())`",
                earliest: "`kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())`",
                no_reset: "`kgo.ConsumeResetOffset(kgo.NoResetOffset())`",
                commit: "`CommitRecords()`",
                auto_commit: "If automatic commits are on, use `kgo.DisableAutoCommit()`.",
                on_revoke: "`kgo.OnPartitionsRevoked()`",
                delivery_result: "`ProduceSync(…).FirstErr()`",
                send_offsets: "`kgo.NewGroupTransactSession()`",
            },
            Dialect::Sarama => Spelling {
                acks_all: "`Producer.RequiredAcks = sarama.WaitForAll`",
                idempotence: "`Producer.Idempotent = true` and `Net.MaxOpenRequests = 1`",
                read_committed: "`Consumer.IsolationLevel = sarama.ReadCommitted`",
                earliest: "`Consumer.Offsets.Initial = sarama.OffsetOldest`",
                no_reset: "`Consumer.Group.ResetInvalidOffsets = false`",
                commit: "`MarkMessage()`",
                auto_commit: "Sarama commits up to the highest mark.",
                on_revoke: "`ConsumeClaim()`, when its session ends",
                delivery_result: "the error of `SendMessage()`",
                send_offsets: "`AddMessageToTxn()`",
            },
            Dialect::KafkaGo => Spelling {
                acks_all: "`RequiredAcks: kafka.RequireAll`",
                idempotence: "a client with idempotence, which kafka-go's `Writer` lacks",
                read_committed: "`IsolationLevel: kafka.ReadCommitted`",
                earliest: "`StartOffset: kafka.FirstOffset`",
                no_reset: "`OffsetOutOfRangeError: true`",
                commit: "`CommitMessages()`",
                auto_commit: "`ReadMessage()` commits by itself, and `FetchMessage()` does not.",
                on_revoke: "the function of `Generation.Start()`, when its context ends",
                delivery_result: "the error of `WriteMessages()`, without `Async`",
                send_offsets: "a client whose writer has transactions",
            },
            Dialect::KafkaJs => Spelling {
                acks_all: "`acks: -1`",
                idempotence: "`idempotent: true` and `maxInFlightRequests: 1`, with one `send()` at a time",
                read_committed: "`readUncommitted: false`",
                earliest: "`fromBeginning: true`",
                no_reset: "`admin.fetchTopicOffsets()` at the start, for the lowest offsets",
                commit: "`commitOffsets()` or `resolveOffset()`",
                auto_commit: "With `autoCommit`, a handler commits by returning: await its work, and \
                              give `eachBatch` the option `eachBatchAutoResolve: false`.",
                on_revoke: "the handler of `REBALANCING`",
                delivery_result: "`await producer.send()`",
                send_offsets: "`transaction.sendOffsets()`",
            },
        }
    }
}
