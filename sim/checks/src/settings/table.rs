//! The table of settings, with the values that seeds give them.

use super::Row;
use crate::plan::{Plan, Topic};

/// Rows for the plans or topics to which they apply.
pub(crate) struct Section<T> {
    pub(crate) applies: fn(&T) -> bool,
    pub(crate) rows: &'static [Row],
}

/// The settings of the seeds whose controller heals by itself.
pub(crate) const HEALING: Row = Row(
    "milena.healing.mode=act milena.healing.absence.ms=1000|2000 \
     milena.healing.bytes.per.second=200000|50000000 milena.healing.disk.percent=50|80",
);

/// The settings of brokers. All nodes and all their starts get the same values.
pub(crate) const BROKER: &[Section<Plan>] = &[
    Section {
        applies: |_| true,
        rows: &[
            Row("log.cleaner.threads=2|4|8"),
            Row("log.roll.jitter.ms=50|1000"),
            Row("max.request.partition.size.limit=1|2"),
            Row("metadata.log.segment.ms=500|5000"),
            Row("metadata.max.idle.interval.ms=500|2000"),
            Row("metadata.max.retention.ms=-1|1|2000"),
            Row("milena.log.scrub.io.max.bytes.per.second=200000|1000000"),
        ],
    },
    // The companions and the users of `security` choose their own timeouts and texts.
    Section {
        applies: |plan| plan.services.is_empty() && !plan.is_secured(),
        rows: &[
            Row("group.max.session.timeout.ms=60000"),
            Row("offset.metadata.max.bytes=200|1000"),
            Row("transaction.max.timeout.ms=60000"),
        ],
    },
    // After a jump of the clock, producers that are in use would expire.
    Section {
        applies: |plan| plan.faults.iter().all(|fault| fault.kind != "clock-jump"),
        rows: &[Row("producer.id.expiration.check.interval.ms=300|2000")],
    },
    Section {
        applies: |plan| plan.nodes > 1,
        rows: &[
            Row("auto.leader.rebalance.enable=false"),
            Row("controlled.shutdown.enable=false"),
            Row("controller.quorum.election.backoff.max.ms=50|500"),
            Row("controller.quorum.fetch.max.bytes=500|4000"),
            Row("controller.quorum.retry.backoff.ms=5|50"),
            Row("milena.replica.sick.time.ms=2000"),
            Row("num.replica.fetchers=2|3"),
            Row("replica.fetch.backoff.ms=50|300"),
            Row("replica.fetch.wait.max.ms=100|250"),
            Row("replica.socket.timeout.ms=2000|5000"),
        ],
    },
    // The small writes of coordinators would each wait for the whole time. Small runs wait longer.
    Section {
        applies: |plan| {
            let has_strikes = plan.faults.iter().any(|fault| fault.kind == "strike");
            plan.nodes > 1 && !plan.uses_coordinators() && !has_strikes
        },
        rows: &[Row(
            "replica.fetch.min.bytes=300 replica.fetch.wait.max.ms=40",
        )],
    },
    Section {
        applies: Plan::has_groups,
        rows: &[
            Row("group.consumer.assignors=range,uniform"),
            Row("group.consumer.migration.policy=upgrade"),
        ],
    },
    // Only the groups of `provoke` meet these.
    Section {
        applies: |plan| !plan.uses_coordinators(),
        rows: &[
            Row("group.max.size=1"),
            Row("group.consumer.max.size=1"),
            Row("group.streams.max.size=1"),
            Row("group.streams.acceptable.recovery.lag=0|100"),
            Row("group.streams.assignment.interval.ms=0|200"),
            Row("group.streams.num.standby.replicas=1|2"),
            Row("group.streams.task.offset.interval.ms=15000"),
        ],
    },
    Section {
        applies: Plan::has_transactions,
        rows: &[Row("transaction.two.phase.commit.enable=true")],
    },
    Section {
        applies: Plan::has_share_groups,
        rows: &[
            Row("group.share.delivery.count.limit=2|10"),
            Row("group.share.record.lock.duration.ms=1000|5000"),
        ],
    },
    Section {
        applies: Plan::has_tiering,
        rows: &[
            Row("remote.list.offsets.request.timeout.ms=2000"),
            Row("remote.log.manager.copy.max.bytes.per.second=5000|50000"),
            Row("remote.log.manager.fetch.max.bytes.per.second=200000"),
            Row("remote.log.manager.task.retry.backoff.ms=50|200 \
                 remote.log.manager.task.retry.backoff.max.ms=200|2000"),
            Row("remote.log.storage.system.enable=true"),
        ],
    },
    Section {
        applies: |plan| !plan.services.is_empty(),
        rows: &[Row(
            "group.streams.rack.aware.assignment.tags=zone|zone,row",
        )],
    },
];

/// The settings of the topics that a plan creates with CreateTopics.
pub(crate) const TOPIC: &[Section<Topic>] = &[
    Section {
        applies: |_| true,
        rows: &[
            Row("compression.type=uncompressed|gzip|snappy|lz4|zstd \
                 compression.gzip.level=-1|1|9 \
                 compression.lz4.level=1|9|17 \
                 compression.zstd.level=-5|3|6"),
            Row("file.delete.delay.ms=0|300"),
            Row("max.message.bytes=2300|5000"),
            Row("segment.jitter.ms=50|5000"),
        ],
    },
    // Simulated disks are in memory, and the checks of tiering measure logs by their files.
    Section {
        applies: |topic| topic.config.has("internal.segment.bytes") && !topic.is_tiered(),
        rows: &[Row("preallocate=true")],
    },
    Section {
        applies: Topic::is_tiered,
        rows: &[Row("remote.copy.lag.ms=50|100 remote.copy.lag.bytes=-1|1")],
    },
];

/// The settings that `alter-groups` gives a running consumer group.
pub(crate) const CONSUMER_GROUP: &[Row] = &[
    Row("consumer.assignment.interval.ms=0|500"),
    Row("consumer.heartbeat.interval.ms=600 consumer.session.timeout.ms=3000"),
];

/// Those that it gives a running share group.
pub(crate) const SHARE_GROUP: &[Row] = &[
    Row("share.assignment.interval.ms=0|500"),
    Row("share.heartbeat.interval.ms=100|300 share.session.timeout.ms=1000|4000"),
    Row("share.partition.max.record.locks=100|150"),
];

/// The settings of the streams groups of `provoke`.
pub(crate) const STREAMS_GROUP: Row = Row(
    "streams.assignment.interval.ms=0|0|500 streams.heartbeat.interval.ms=5000|15000 \
     streams.initial.rebalance.delay.ms=0|0|100 streams.num.standby.replicas=0|2 \
     streams.session.timeout.ms=45000|60000 streams.rack.aware.assignment.tags=zone",
);
