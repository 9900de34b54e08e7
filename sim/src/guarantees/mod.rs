//! The list of guarantees, which oracles and `docs/internals/guarantees.md` refer to by id. A
//! guarantee is checked by oracles, or by the tests of the crate that decides it. An id is never
//! used for another guarantee.

pub mod page;

/// A guarantee.
pub struct Guarantee {
    /// Its id.
    pub id: &'static str,
    /// What must be true.
    pub what: &'static str,
    /// What checks it.
    pub checked_by: CheckedBy,
}

/// What checks a guarantee.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CheckedBy {
    /// Oracles, in simulated runs.
    Oracles,
    /// The tests of this crate, with random histories of the core alone.
    CoreTests(&'static str),
}

macro_rules! guarantees {
    ($($id:literal $checked:tt $what:literal,)+) => {
        /// All guarantees.
        pub const GUARANTEES: &[Guarantee] =
            &[$(Guarantee { id: $id, what: $what, checked_by: guarantees!(@ $checked) },)+];
    };
    (@ runs) => { CheckedBy::Oracles };
    (@ replica) => { CheckedBy::CoreTests("milena-replica") };
    (@ quorum) => { CheckedBy::CoreTests("milena-quorum") };
    (@ group) => { CheckedBy::CoreTests("milena-group") };
}

guarantees! {
    "L1" runs "Offsets of a log rise without a gap, except where compaction removed records. \
               Leader epochs never fall along a log",
    "L2" runs "Two replicas are equal byte for byte below both their high watermarks",
    "L3" runs "The leader has every committed record, and every record acknowledged with acks=all",
    "L4" runs "Every running member of ISR or ELR has every committed record",
    "L5" runs "The leader waits for every replica in the controller's ISR",
    "L6" runs "The high watermark never exceeds the log end, and never falls as clients see it",
    "L7" runs "Consumers get no record above the high watermark, and with read_committed none \
               above the last stable offset",
    "L8" runs "No acknowledged record is lost",
    "L9" runs "Reading an offset again returns the same record, unless it was deleted or compacted",
    "L10" replica "A follower truncates its log only where leader epochs show a difference",
    "L11" runs "A broker that is fenced or shutting down is in no ISR. Requests with an old leader \
                epoch are fenced, as the tests of `milena-replica` check",
    "L12" runs "ISR and ELR are disjoint sets of replicas. The leader is in the ISR, or the \
                partition is marked as uncleanly elected",
    "L13" runs "acks=all is never acknowledged with fewer than min.insync.replicas",
    "L14" runs "Indexes, leader epochs and producer state are the same whether kept or rebuilt \
                from the log",
    "L15" runs "After a crash a log is a prefix of what was appended and has everything that was \
                synced. Truncated records never return",
    "L16" runs "Compaction keeps the latest value of each key, the order, and the offsets",
    "L17" runs "The log start never falls, and retention deletes nothing above the high watermark",
    "L18" runs "Nothing of a deleted topic appears in a new topic with the same name",
    "C1" runs "A metadata epoch has at most one leader, on which all nodes agree",
    "C2" runs "Epoch and high watermark of the metadata quorum never fall, even after restarts",
    "C3" runs "The metadata high watermark advances only once a record of the current epoch is on \
               a majority",
    "C4" runs "All nodes have the same committed metadata records, and apply each once",
    "C5" runs "A snapshot equals the records that it replaces",
    "C6" quorum "Voters change one at a time, and are identified by directory id",
    "C7" quorum "A node that was cut off cannot depose a healthy leader",
    "C8" runs "A broker shows a prefix of the metadata log, so that created topics stay",
    "C9" runs "A fenced broker leads no partition. A partition with a confirmed eligible \
               replica has a leader",
    "C10" runs "Each change of a partition raises its epoch by one, and an AlterPartition with an \
                older epoch is refused",
    "C11" runs "The same records give the same metadata image on every node",
    "C12" runs "Brokers register, are unfenced and get their partitions",
    "C13" runs "The voters in force on a node are those of the last voters record in its log",
    "C14" runs "A leader of the metadata quorum that no majority reaches resigns",
    "G1" runs "Within one generation of a consumer group, each partition has one owner. With \
               KIP-848 it has one at any time",
    "G2" runs "The target assignment of a group has each subscribed partition once",
    "G3" runs "The epoch of a member never falls. It is at most the assignment epoch, and that is \
               at most the group epoch",
    "G4" group "In a stable group all members have the group epoch and own their targets. An empty \
               group has equal epochs",
    "G5" runs "A commit with an old member epoch is refused for a partition that the member has \
               given up since",
    "G6" runs "An acknowledged commit of an offset is never lost, and never replaced by an older \
               one",
    "G7" runs "A group that commits after processing processes every record at least once",
    "G8" runs "The polls of one consumer neither skip nor repeat records without a cause",
    "G10" runs "Once its members stop changing, a group becomes stable and reads to the end",
    "G11" runs "The state of a coordinator is what the records of its partition add up to",
    "G12" runs "A member that has left, was replaced or has missed a rebalance cannot commit \
                offsets or get an assignment",
    "Q1" runs "The leader of a partition hands a record to one member of a share group at a time",
    "Q2" runs "A record whose accept or reject has succeeded is not delivered again, except by a \
               deposed leader that has not heard of its successor",
    "Q3" runs "The delivery count of a record rises and keeps to its limit. Only a new leader may \
               repeat the count of a delivery that was under way",
    "Q4" runs "With order per key, a record is delivered only when all earlier ones with its key \
               are finished",
    "Q5" runs "With a dead-letter topic, each record that was rejected or given up has a letter",
    "Q6" runs "A share group finishes every record, and passes over none",
    "Q7" runs "A released record waits for its back-off",
    "Q8" runs "A share group gets only records of the log, and with read_committed only committed \
               ones",
    "T1" runs "Tiered storage deletes nothing within retention, also right after an election and \
               while uploads fail",
    "T2" runs "Every offset from the log start on is on the disk of a replica or in the store, even \
               if remote segments overlap",
    "T3" runs "At rest the store has only live segments, and none of a deleted topic, even if that \
               had no leader",
    "T4" runs "The local part of a log shrinks to its limit, also with future timestamps and \
               without producers",
    "T5" runs "With read_committed, consumers get the same records from the store as from a disk",
    "T6" runs "Reads from the store take a bounded amount of memory",
    "T7" runs "A damaged object is neither served nor skipped, and a restored topic has all stored records",
    "I1" runs "A batch of an idempotent producer is in the log once and in sequence. A retry gets \
               the offset of the original",
    "I3" runs "A producer id is never given out twice",
    "X1" runs "Consumers with read_committed get all records of a transaction or none, and all of \
               an acknowledged commit",
    "X2" runs "Consumers with read_committed get no record of an aborted or open transaction",
    "X3" runs "The last stable offset never exceeds the high watermark, and never falls as \
               ListOffsets reports it",
    "X4" runs "With transaction.version 2, a late batch, EndTxn or marker never changes a later \
               transaction",
    "X7" runs "Every transaction ends, also while another one waits for a partition. The last \
               stable offset reaches the high watermark",
    "X8" runs "A group that commits its offsets in transactions processes every record exactly \
               once",
    "X9" runs "Records of one producer are in the order of sending, where Kafka promises it",
    "X10" runs "Late or repeated requests never duplicate a record, leave a transaction open or get \
                a producer refused without a cause. With version 1 they can change the next \
                transaction in the same epoch",
    "E6" runs "A run has none of the anomalies that Jepsen searches in Kafka",
    "K1" runs "A schema id, and a version of a subject, never stand for two schemas",
    "K2" runs "Every instance of the Schema Registry has each acknowledged schema until it is \
               deleted, and none that was deleted",
    "K3" runs "A source connector loses no record, and with exactly-once it repeats none",
    "K4" runs "A sink connector gets every committed record",
    "K5" runs "A Streams application has the output of the test driver. With exactly_once_v2 it \
               processes no record twice",
    "K6" runs "An SQL query with exactly_once_v2 ends with the rows of the test driver, if these do \
               not depend on the order of partitions",
    "K7" runs "A companion outlasts every temporary fault of the cluster, and then does new work",
    "D1" runs "By default a record is on disk before it is acknowledged",
    "D2" runs "No disk operation is cancelled while the process runs",
    "D3" runs "No client can stop a node or keep it from serving others",
    "D4" runs "Replies on a connection have the order of its requests",
    "D5" runs "A batch that Kafka rejects is rejected with the same error code",
    "D6" runs "An acknowledged change of a topic's configuration is shown completely, until the \
               next change",
    "D7" runs "A search by time finds the first record that is not older, even if clocks were \
               wrong",
    "D8" runs "While a core of nodes is up and connected, records with acks=all, commits, \
               rebalances and transactions end within a bound that follows from the faults",
    "D9" runs "A correct client gets a final error only if something has happened that causes it",
    "A1" runs "A client is denied only what the ACLs forbid",
    "A2" runs "A node serves a request only if the ACLs allow it, also right after its start",
    "A3" runs "A response shows nothing that its user may not see",
    "A4" runs "A forbidden request has no effect",
    "A5" runs "A user logs in with the current password, and with no other",
    "A6" runs "A client is throttled above its quota and never without one, and gains nothing by \
               ignoring it",
    "A7" runs "A user with the permissions can produce, consume, commit and change a topic, \
               however small its quotas are",
    "A8" runs "A user who takes all producer state, groups, share sessions or request memory does \
               not stop another user",
    "M1" runs "No counter in the metrics of a node falls while its process lives",
    "M2" runs "Once all faults are repaired, every node is ready, and the metrics show one active \
               controller and no partition that is offline or under-replicated",
}
