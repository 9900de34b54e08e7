//! Deletes the first records of a partition.

use std::ops::Range;

use milena_client::{Client, ClientError, ConfigSetting};
pub use milena_config::DELETION_PROTECTION;
use milena_types::{ErrorCode, NodeId, Offset, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};

use crate::reply::{check, only};

/// Why a leader refuses an offset.
pub const PAST_THE_END: &str = "the offset is past the end, which milena topic offsets shows";
/// Why a leader refuses a topic. Its reply has no message that tells the reasons apart.
pub const FORBIDDEN_BY_TOPIC: &str = "records can be deleted only if the topic's cleanup.policy \
                                  includes delete, milena.deletion.protection is off, and it is \
                                  not a mirror's copy";

/// Whether brokers refuse to delete a topic with these settings, and its records.
pub fn is_protected(settings: &[ConfigSetting]) -> bool {
    has(settings, DELETION_PROTECTION, "true")
}

/// Whether only compaction removes the records of a topic with these settings.
pub fn is_only_compacted(settings: &[ConfigSetting]) -> bool {
    has(settings, "cleanup.policy", "compact")
}

fn has(settings: &[ConfigSetting], key: &str, wanted: &str) -> bool {
    let setting = settings.iter().find(|setting| setting.name == key);
    let value = setting.and_then(|setting| setting.value.as_deref());
    value.is_some_and(|value| value.trim().eq_ignore_ascii_case(wanted))
}

/// Compacted records and transaction markers count too, as in a lag.
pub fn in_words(offsets: &Range<Offset>) -> String {
    let first = offsets.start.get();
    let last = offsets.end.get() - 1;
    match last - first + 1 {
        ..=0 => "no records".to_owned(),
        1 => format!("1 record (offset {first})"),
        count => format!("{count} records (offsets {first} to {last})"),
    }
}

/// Returns the first offset of the partition afterwards.
pub async fn delete(
    client: &Client,
    leader: NodeId,
    partition: &TopicPartition,
    before: Offset,
    timeout_ms: i32,
) -> Result<i64, ClientError> {
    const WHAT: &str = "deleting records";

    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name: Str::from(&partition.topic),
            partitions: vec![DeleteRecordsPartition {
                partition_index: partition.partition.get(),
                offset: before.get(),
                ..Default::default()
            }],
            ..Default::default()
        }],
        timeout_ms,
        ..Default::default()
    };

    let response = client.connection(leader).await?.call(&request).await?;
    let result = only(WHAT, &only(WHAT, &response.topics)?.partitions)?;

    let explanation = match ErrorCode::from_wire(result.error_code) {
        Some(ErrorCode::OffsetOutOfRange) => Some(PAST_THE_END),
        Some(ErrorCode::PolicyViolation) => Some(FORBIDDEN_BY_TOPIC),
        Some(ErrorCode::RequestTimedOut) => {
            Some("not all replicas have deleted the records yet; repeat this to wait for them")
        }
        _ => None,
    };
    check(WHAT, result.error_code, explanation)?;
    Ok(result.low_watermark)
}
