//! The properties of ksqlDB and of Kafka's clients that a statement may set although they have no
//! effect here. Pure.
//!
//! Scripts that were written for ksqlDB often set some. The list names what is known to be
//! harmless, so a key that asks for protection, one that changes results, and a misspelt one are
//! all still refused.

/// Timeouts, buffers, batching and the like: they change how fast a result comes, not what it is.
const TUNING: &[&str] = &[
    "acceptable.recovery.lag",
    "acks",
    "auto.commit.interval.ms",
    "batch.size",
    "buffer.memory",
    "buffered.records.per.partition",
    "client.id",
    "client.rack",
    "connections.max.idle.ms",
    "default.api.timeout.ms",
    "delivery.timeout.ms",
    "enable.auto.commit",
    "enable.idempotence",
    "fetch.max.bytes",
    "fetch.max.wait.ms",
    "fetch.min.bytes",
    "heartbeat.interval.ms",
    "input.buffer.max.bytes",
    "linger.ms",
    "max.block.ms",
    "max.in.flight.requests.per.connection",
    "max.partition.fetch.bytes",
    "max.poll.interval.ms",
    "max.poll.records",
    "max.warmup.replicas",
    "metadata.max.age.ms",
    "metric.reporters",
    "poll.ms",
    "probing.rebalance.interval.ms",
    "receive.buffer.bytes",
    "reconnect.backoff.max.ms",
    "reconnect.backoff.ms",
    "request.timeout.ms",
    "retries",
    "retry.backoff.max.ms",
    "retry.backoff.ms",
    "rocksdb.config.setter",
    "send.buffer.bytes",
    "session.timeout.ms",
    "shutdown.timeout.ms",
    "state.cleanup.delay.ms",
    "task.timeout.ms",
    "topology.optimization",
    "transaction.timeout.ms",
    "ksql.endpoint.migrate.query",
    "ksql.metrics.tags.custom",
    "ksql.query.error.max.queue.size",
    "ksql.query.pull.enable.standby.reads",
    "ksql.query.pull.forwarding.timeout.ms",
    "ksql.query.pull.limit.clause.enabled",
    "ksql.query.pull.metrics.enabled",
    "ksql.query.pull.range.scan.enabled",
    "ksql.query.pull.router.thread.pool.size",
    "ksql.query.pull.thread.pool.size",
    "ksql.query.push.v2.alos.enabled",
    "ksql.query.push.v2.catchup.consumer.msg.window",
    "ksql.query.push.v2.interpreter.enabled",
    "ksql.query.push.v2.latest.reset.age.ms",
    "ksql.query.push.v2.max.catchup.consumers",
    "ksql.query.push.v2.metrics.enabled",
    "ksql.query.push.v2.new.latest.delay.ms",
    "ksql.query.push.v2.registry.installed",
    "ksql.query.retry.backoff.initial.ms",
    "ksql.query.retry.backoff.max.ms",
    "ksql.query.status.running.threshold.seconds",
    "ksql.runtime.feature.shared.enabled",
    "ksql.shared.runtimes.count",
    "ksql.sink.window.change.log.additional.retention",
    "ksql.suppress.buffer.size.bytes",
    "ksql.udf.collect.metrics",
];

/// The keys of metrics and of the processing log, which do not exist here.
const PREFIXES: &[&str] = &["metrics.", "confluent.monitoring.", "ksql.logging."];

/// Each is harmless with the value that says what happens here anyway.
const FIXED: &[(&str, &str)] = &[
    ("isolation.level", "read_committed"),
    ("ksql.cast.strings.preserve.nulls", "true"),
    ("ksql.create.or.replace.enabled", "true"),
    ("ksql.fail.on.deserialization.error", "false"),
    ("ksql.fail.on.production.error", "false"),
    ("ksql.headers.columns.enabled", "true"),
    ("ksql.insert.into.values.enabled", "true"),
    ("ksql.lambdas.enabled", "true"),
    ("ksql.nested.error.set.null", "true"),
    ("ksql.output.topic.name.prefix", ""),
    ("ksql.persistence.wrap.single.values", "true"),
    ("ksql.pull.queries.enable", "true"),
    ("ksql.query.push.v2.continuation.tokens.enabled", "false"),
    ("ksql.source.table.materialization.enabled", "true"),
    ("ksql.timestamp.throw.on.invalid", "false"),
    ("ksql.variable.substitution.enable", "true"),
];

/// A key without the prefix of the client that it is meant for.
fn without_client(key: &str) -> &str {
    let prefixes = [
        "main.consumer.",
        "restore.consumer.",
        "global.consumer.",
        "admin.",
    ];
    prefixes
        .iter()
        .find_map(|prefix| key.strip_prefix(prefix))
        .unwrap_or(key)
}

/// The only value that `key` may have, if it has such a rule.
pub fn fixed_value(key: &str) -> Option<&'static str> {
    FIXED
        .iter()
        .find(|(name, _)| *name == without_client(key))
        .map(|(_, value)| *value)
}

/// Whether `key` is harmless, at least with its [`fixed_value`].
pub fn is_harmless(key: &str) -> bool {
    TUNING.contains(&without_client(key))
        || PREFIXES
            .iter()
            .any(|prefix| without_client(key).starts_with(prefix))
        || fixed_value(key).is_some()
}
