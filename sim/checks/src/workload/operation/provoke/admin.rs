//! Topics and settings that an administrator cannot have.

use milena_client::{ClientError, ConfigChange, NewTopic};
use milena_types::ErrorCode;

use super::Provoker;
use super::records::strict_leader;
use crate::plan::topics::STRICT;
use crate::workload::call_any_broker;
use crate::workload::requests::{create_partitions, init_producer};

/// The settings of a group that brokers limit with `group.TYPE.min.NAME` and `group.TYPE.max.NAME`.
const LIMITED: [(&str, &str); 12] = [
    ("consumer", "assignment.interval.ms"),
    ("consumer", "heartbeat.interval.ms"),
    ("consumer", "session.timeout.ms"),
    ("share", "assignment.interval.ms"),
    ("share", "delivery.count.limit"),
    ("share", "heartbeat.interval.ms"),
    ("share", "partition.max.record.locks"),
    ("share", "record.lock.duration.ms"),
    ("share", "session.timeout.ms"),
    ("streams", "assignment.interval.ms"),
    ("streams", "heartbeat.interval.ms"),
    ("streams", "session.timeout.ms"),
];

pub(super) async fn topics(provoker: &Provoker) -> Option<()> {
    use ErrorCode::{InvalidPartitions, InvalidReplicationFactor, PolicyViolation};

    let brokers = provoker.context.cluster.plan().nodes as i16;
    for (fault, partitions, replicas, due) in [
        ("no partitions", 0, 1, InvalidPartitions),
        ("too many partitions", 10_001, 1, PolicyViolation),
        ("no replicas", 1, 0, InvalidReplicationFactor),
        (
            "too many replicas",
            1,
            brokers + 1,
            InvalidReplicationFactor,
        ),
    ] {
        let topic = NewTopic::new("refused", partitions, replicas);
        let created = provoker.client.create_topics(&[topic]).await.ok()?.pop()?;
        provoker.expect(fault, code_of(created.result)?, due)?;
    }

    // A batch of the metadata log is at most a segment, and a partition needs over 20 bytes of it.
    if let Some(bytes @ ..100_000) = provoker.setting("internal.metadata.log.segment.bytes") {
        let topic = NewTopic::new("refused", bytes / 20, 1);
        let created = provoker.client.create_topics(&[topic]).await.ok()?.pop()?;
        // No broker may be active just now.
        let code =
            code_of(created.result).filter(|code| *code != InvalidReplicationFactor.code())?;
        provoker.expect("too much metadata", code, PolicyViolation)?;
    }

    let connection = strict_leader(provoker).await?;
    let grow = async |count| {
        let request = create_partitions(STRICT.topic_name().into(), count, 1_000);
        let mut response = connection.call(&request).await.ok()?;
        Some(response.results.pop()?.error_code)
    };

    // An earlier attempt may have added the partition.
    if grow(2).await? == 0 {
        provoker.expect("no new partition", grow(2).await?, InvalidPartitions)?;
    }
    provoker.expect("fewer partitions", grow(1).await?, InvalidPartitions)
}

pub(super) async fn settings(provoker: &Provoker) -> Option<()> {
    for (kind, name) in LIMITED {
        for (bound, step) in [("min", -1), ("max", 1)] {
            let value = provoker
                .setting(&format!("group.{kind}.{bound}.{name}"))?
                .checked_add(step)?;
            let change = ConfigChange::Set(format!("{kind}.{name}"), value.to_string());
            let altered = provoker.client.alter_group("refused", &[change]).await;
            provoker.expect(
                "a group's setting out of range",
                code_of(altered)?,
                ErrorCode::InvalidConfig,
            )?;
        }
    }

    // A late copy would come from a client whose errors need a cause.
    if provoker.context.cluster.plan().has_late_requests() {
        return Some(());
    }

    let longest_ms = provoker.setting("transaction.max.timeout.ms")?;
    let request = init_producer(Some("refused".into()), longest_ms.checked_add(1)?);
    let code = call_any_broker(&provoker.client, &request)
        .await?
        .error_code;
    provoker.expect(
        "too long a timeout",
        code,
        ErrorCode::InvalidTransactionTimeout,
    )
}

/// The error code of a broker. `None` if none has answered.
fn code_of<T>(result: Result<T, ClientError>) -> Option<i16> {
    match result {
        Ok(_) => Some(0),
        Err(error) => error.code().map(ErrorCode::code),
    }
}
