//! What the method, the path and the media type of a request ask for. Pure.

use milena_http::{Method, StatusCode, Target};
use milena_types::{PartitionIndex, TopicName};

use crate::Error;
use crate::body::{Format, NO_SCHEMAS};

const CALLS: &str = "The REST proxy only writes records: POST /topics/TOPIC, POST \
                     /topics/TOPIC/partitions/ID, POST /v3/clusters/ID/topics/TOPIC/records and \
                     GET /v3/clusters";

/// A call of the API.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Route {
    /// Clients of version 3 ask for the cluster's id before they write.
    ListClusters,
    /// Writes in version 2.
    ProduceV2 {
        /// The topic of all records.
        topic: TopicName,
        /// The partition of the records that name none.
        partition: Option<PartitionIndex>,
        /// The format of all keys and values.
        format: Format,
    },
    /// Writes in version 3.
    ProduceV3 {
        /// The topic of all records.
        topic: TopicName,
    },
}

impl Route {
    /// `content_type` is empty if the request has none.
    ///
    /// A write must name one of the API's media types. A browser sends those for a page of another
    /// site only if an `OPTIONS` request has allowed it, and no such request succeeds here.
    pub fn of(method: &Method, path: &str, content_type: &str) -> Result<Route, Error> {
        let target = Target::parse(path);
        let target = target.ok_or_else(|| Error::bad_request("The path is not UTF-8"))?;

        let (media_type, _parameters) = content_type.split_once(';').unwrap_or((content_type, ""));
        let media_type = media_type.trim().to_ascii_lowercase();

        match (method.as_str(), target.segments().as_slice()) {
            ("GET", ["v3", "clusters"]) => Ok(Route::ListClusters),
            ("POST", ["topics", topic]) => Ok(Route::ProduceV2 {
                topic: topic_name(topic)?,
                partition: None,
                format: format_v2(&media_type)?,
            }),
            ("POST", ["topics", topic, "partitions", partition]) => Ok(Route::ProduceV2 {
                topic: topic_name(topic)?,
                partition: Some(partition_index(partition)?),
                format: format_v2(&media_type)?,
            }),
            // Confluent's own proxy does not check the cluster's id either, so clients send any.
            ("POST", ["v3", "clusters", _, "topics", topic, "records"]) => {
                if media_type != "application/json" {
                    return Err(unsupported("The Content-Type must be application/json"));
                }
                let topic = topic_name(topic)?;
                Ok(Route::ProduceV3 { topic })
            }
            _ => Err(Error::Refused(StatusCode::NOT_FOUND, CALLS.to_owned())),
        }
    }
}

/// Version 1 has the same bodies, and Confluent's client for Node.js knows no other version.
fn format_v2(media_type: &str) -> Result<Format, Error> {
    let name = media_type.strip_prefix("application/vnd.kafka.");
    match name.and_then(|name| name.strip_suffix("+json")) {
        Some("json.v2" | "json.v1") => Ok(Format::Json),
        Some("binary.v2" | "binary.v1" | "v1") => Ok(Format::Binary),
        Some("avro.v2" | "avro.v1" | "protobuf.v2" | "jsonschema.v2") => {
            Err(unsupported(&format!("The Content-Type {NO_SCHEMAS}")))
        }
        _ => Err(unsupported(
            "The Content-Type must be application/vnd.kafka.json.v2+json or \
             application/vnd.kafka.binary.v2+json",
        )),
    }
}

fn unsupported(message: &str) -> Error {
    Error::Refused(StatusCode::UNSUPPORTED_MEDIA_TYPE, message.to_owned())
}

fn topic_name(segment: &str) -> Result<TopicName, Error> {
    TopicName::new(segment)
        .map_err(|error| Error::bad_request(format!("The topic in the path is invalid: {error}")))
}

fn partition_index(segment: &str) -> Result<PartitionIndex, Error> {
    match segment.parse() {
        Ok(index) => Ok(PartitionIndex(index)),
        Err(_) => Err(Error::bad_request(
            "The partition in the path must be an integer of 32 bits",
        )),
    }
}
