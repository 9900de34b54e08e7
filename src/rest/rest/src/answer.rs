//! The responses, in the formats of Confluent's REST Proxy. Pure.

use milena_client::Delivered;
use milena_http::{Response, StatusCode, response};
use milena_text::date::iso;
use milena_types::Offset;
use serde_json::{Value, json};

use crate::Error;
use crate::body::{Data, Record};

const JSON: &str = "application/json";
const JSON_V2: &str = "application/vnd.kafka.v2+json";

/// What has become of one record.
pub type Outcome = Result<(Record, Delivered), Error>;

/// An entry for each record, in the order of the request.
pub fn produced_v2(outcomes: &[Outcome]) -> Response {
    let entry = |outcome: &Outcome| match outcome {
        Ok((_, delivered)) => json!({
            "partition": delivered.partition.partition.get(),
            "offset": offset_of(delivered),
            "error_code": null,
            "error": null,
        }),
        Err(error) => json!({
            "partition": null,
            "offset": null,
            "error_code": error.code(),
            "error": error.to_string(),
        }),
    };

    let body = json!({
        "offsets": Vec::from_iter(outcomes.iter().map(entry)),
        "key_schema_id": null,
        "value_schema_id": null,
    });
    response(StatusCode::OK, JSON_V2, body.to_string())
}

/// A line for each record, in the order of the request.
pub fn produced_v3(cluster_id: &str, outcomes: &[Outcome]) -> Response {
    let mut lines = String::new();
    for outcome in outcomes {
        let report = match outcome {
            Ok((record, delivered)) => delivery_report(cluster_id, record, delivered),
            Err(error) => error_report(error),
        };
        lines += &report.to_string();
        lines += "\r\n";
    }
    response(StatusCode::OK, JSON, lines)
}

/// The list of the one cluster. It has no links to brokers or topics, since no call serves those.
pub fn clusters(cluster_id: &str) -> Response {
    let cluster = json!({
        "kind": "KafkaCluster",
        "metadata": {
            "self": format!("/v3/clusters/{cluster_id}"),
            "resource_name": format!("crn:///kafka={cluster_id}"),
        },
        "cluster_id": cluster_id,
    });
    let list = json!({
        "kind": "KafkaClusterList",
        "metadata": { "self": "/v3/clusters", "next": null },
        "data": [cluster],
    });
    response(StatusCode::OK, JSON, list.to_string())
}

/// The response to a request that fails as a whole.
pub fn refusal(error: &Error) -> Response {
    response(error.status(), JSON, error_report(error).to_string())
}

fn error_report(error: &Error) -> Value {
    json!({ "error_code": error.code(), "message": error.to_string() })
}

fn delivery_report(cluster_id: &str, record: &Record, delivered: &Delivered) -> Value {
    let mut report = json!({
        "error_code": StatusCode::OK.as_u16(),
        "cluster_id": cluster_id,
        "topic_name": delivered.partition.topic.as_str(),
        "partition_id": delivered.partition.partition.get(),
        "offset": offset_of(delivered),
        "timestamp": format!("{}Z", iso::format_timestamp(delivered.timestamp.get())),
    });

    for (name, data) in [("key", &record.key), ("value", &record.value)] {
        if let Some(Data { format, bytes }) = data {
            let size = bytes.as_deref().map_or(0, <[u8]>::len);
            report[name] = json!({ "type": format.name(), "size": size });
        }
    }
    report
}

/// After a retry, a broker may know that it has the record, but no longer where. Java's producer
/// reports -1 then.
fn offset_of(delivered: &Delivered) -> i64 {
    delivered.offset.map_or(-1, Offset::get)
}
