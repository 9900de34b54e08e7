//! How each client library spells the settings that cure a finding.

/// A family of clients with the same settings.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) enum Dialect {
    /// Also for unknown clients, whose manuals usually refer to Java's names.
    #[default]
    Java,
    Librdkafka,
    KafkaPython,
    FranzGo,
    Sarama,
    KafkaJs,
}

/// Each field completes the sentence "Use …".
pub(super) struct Spelling {
    pub acks_all: &'static str,
    pub idempotence: &'static str,
    pub read_committed: &'static str,
    pub earliest: &'static str,
    pub no_reset: &'static str,
    pub manual_commit: &'static str,
    pub delivery_result: &'static str,
    pub transactions: &'static str,
}

impl Dialect {
    /// The library that has this name in ApiVersions, as its default `client.id`, or for its
    /// assignor.
    pub fn named(name: &str) -> Option<Dialect> {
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
            Dialect::Java => Spelling {
                acks_all: "`acks=all`",
                idempotence: "`enable.idempotence=true`",
                read_committed: "`isolation.level=read_committed`",
                earliest: "`auto.offset.reset=earliest`",
                no_reset: "`auto.offset.reset=none`",
                manual_commit: "`enable.auto.commit=false` and `commitSync()`",
                delivery_result: "`get()` on the future of each `send()`",
                transactions: "`transactional.id` and `sendOffsetsToTransaction()`",
            },
            Dialect::Librdkafka => Spelling {
                no_reset: "`auto.offset.reset=error`",
                manual_commit: "`enable.auto.commit=false` and `commit()`",
                delivery_result: "the delivery report (`on_delivery`) after `flush()`",
                transactions: "`transactional.id` and `send_offsets_to_transaction()`",
                ..Dialect::Java.spelling()
            },
            Dialect::KafkaPython => Spelling {
                acks_all: "`acks='all'`",
                idempotence: "`enable_idempotence=True`",
                read_committed: "`isolation_level='read_committed'`",
                earliest: "`auto_offset_reset='earliest'`",
                no_reset: "`auto_offset_reset='none'`",
                manual_commit: "`enable_auto_commit=False` and `commit()`",
                delivery_result: "the future of each `send()`",
                transactions: "`transactional_id` and `send_offsets_to_transaction()`",
            },
            Dialect::FranzGo => Spelling {
                acks_all: "`kgo.RequiredAcks(kgo.AllISRAcks())`",
                idempotence: "a client without `kgo.DisableIdempotentWrite()`",
                read_committed: "`kgo.FetchIsolationLevel(kgo.ReadCommitted())`",
                earliest: "`kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())`",
                no_reset: "`kgo.ConsumeResetOffset(kgo.NoResetOffset())`",
                manual_commit: "`kgo.DisableAutoCommit()` and `CommitRecords()`",
                delivery_result: "`ProduceSync(…).FirstErr()`",
                transactions: "`kgo.NewGroupTransactSession()`",
            },
            Dialect::Sarama => Spelling {
                acks_all: "`Producer.RequiredAcks = sarama.WaitForAll`",
                idempotence: "`Producer.Idempotent = true` and `Net.MaxOpenRequests = 1`",
                read_committed: "`Consumer.IsolationLevel = sarama.ReadCommitted`",
                earliest: "`Consumer.Offsets.Initial = sarama.OffsetOldest`",
                no_reset: "`Consumer.Group.ResetInvalidOffsets = false`",
                manual_commit: "`MarkMessage()`",
                delivery_result: "the error of `SendMessage()`",
                transactions: "`Producer.Transaction.ID` and `AddMessageToTxn()`",
            },
            Dialect::KafkaJs => Spelling {
                acks_all: "`acks: -1`",
                idempotence: "`idempotent: true` and `maxInFlightRequests: 1`",
                read_committed: "`readUncommitted: false`",
                earliest: "`fromBeginning: true`",
                no_reset: "`admin.fetchTopicOffsets()` at the start, for the lowest offsets",
                manual_commit: "`autoCommit: false` and `commitOffsets()`",
                delivery_result: "`await producer.send()`",
                transactions: "`transactionalId` and `transaction.sendOffsets()`",
            },
        }
    }
}
