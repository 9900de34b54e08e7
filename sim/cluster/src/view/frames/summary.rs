//! Describes a request or reply in a few words, with its partition. The frequent APIs have words of
//! their own, and `fields.rs` describes all others.

use std::collections::BTreeMap;
use std::fmt::Write;

use bytes::Bytes;
use milena_batch::BatchHeader;
use milena_types::Uuid;
use milena_wire::messages::create_topics_response::CreateTopicsResponse;
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::fetch_response::FetchResponse;
use milena_wire::messages::list_offsets_request::ListOffsetsRequest;
use milena_wire::messages::list_offsets_response::ListOffsetsResponse;
use milena_wire::messages::metadata_response::MetadataResponse;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::produce_response::ProduceResponse;
use milena_wire::messages::share_acknowledge_request::ShareAcknowledgeRequest;
use milena_wire::messages::share_fetch_request::ShareFetchRequest;
use milena_wire::messages::share_fetch_response::ShareFetchResponse;
use milena_wire::{ApiKey, Records, decode_prefix, frame};

use super::fields::{self, error_name};
use crate::view::connections::correlation;

/// What is needed to describe frames.
#[derive(Default)]
pub struct Names {
    /// Topic names by id, as replies report them.
    topics: BTreeMap<Uuid, String>,
}

/// A short text, and the partition that it is about.
#[derive(Default)]
struct Words {
    text: String,
    subject: String,
}

impl Words {
    /// Adds something about a partition. The first partition becomes the subject.
    fn about(&mut self, partition: &str, what: impl std::fmt::Display) {
        if self.subject.is_empty() {
            partition.clone_into(&mut self.subject);
            self.add(what);
        } else {
            // Writing to a string cannot fail.
            let _ = write!(self.text, ", {partition} {what}");
        }
    }

    fn add(&mut self, what: impl std::fmt::Display) {
        let _ = write!(self.text, " {what}");
    }
}

impl Names {
    /// Learns topics from a reply.
    pub fn learn(&mut self, key: ApiKey, version: i16, mut frame: Bytes) {
        if frame::decode_response_header(&mut frame, key, version).is_err() {
            return;
        }

        match key {
            ApiKey::Metadata => {
                let Ok(reply) = decode_prefix::<MetadataResponse>(&mut frame, version) else {
                    return;
                };

                for topic in reply.topics {
                    if let Some(name) = topic.name
                        && topic.topic_id != Uuid::ZERO
                    {
                        self.topics.insert(topic.topic_id, name.to_string());
                    }
                }
            }
            ApiKey::CreateTopics => {
                let Ok(reply) = decode_prefix::<CreateTopicsResponse>(&mut frame, version) else {
                    return;
                };

                for topic in reply.topics {
                    if topic.topic_id != Uuid::ZERO {
                        self.topics.insert(topic.topic_id, topic.name.to_string());
                    }
                }
            }
            _ => {}
        }
    }

    fn partition(&self, name: &str, id: Uuid, index: i32) -> String {
        let name = if name.is_empty() {
            self.topics.get(&id).map_or("?", String::as_str)
        } else {
            name
        };
        format!("{name}-{index}")
    }

    /// Describes a request, and returns its partition.
    pub fn request(&self, mut frame: Bytes) -> (String, String) {
        let Ok(header) = frame::decode_request_header(&mut frame) else {
            return ("an invalid request".to_owned(), String::new());
        };
        let Some(key) = ApiKey::from_wire(header.api_key) else {
            return (format!("API {}", header.api_key), String::new());
        };

        let mut words = Words::default();

        // a request that cannot be decoded, because the connection ended in it, only has its name
        let _ = self.describe_request(key, header.api_version, frame, &mut words);
        let version = header.api_version;
        let number = header.correlation_id;
        let text = format!("{key} v{version} #{number}{}", words.text);
        (text, words.subject)
    }

    fn describe_request(
        &self,
        key: ApiKey,
        version: i16,
        mut body: Bytes,
        words: &mut Words,
    ) -> Option<()> {
        // The two requests of share sessions have the same fields, but no common type.
        macro_rules! describe_share_request {
            ($type:ty) => {{
                let request: $type = decode_prefix(&mut body, version).ok()?;
                let group = request.group_id.unwrap_or_default();
                words.add(format_args!(
                    "group {group} epoch {}",
                    request.share_session_epoch
                ));

                for topic in request.topics {
                    for part in topic.partitions {
                        let partition = self.partition("", topic.topic_id, part.partition_index);
                        for batch in part.acknowledgement_batches {
                            let types = acknowledgements(&batch.acknowledge_types);
                            let offsets = range(batch.first_offset, batch.last_offset);
                            words.about(&partition, format_args!("{types} {offsets}"));
                        }
                    }
                }
            }};
        }

        match key {
            ApiKey::Produce => {
                let request: ProduceRequest = decode_prefix(&mut body, version).ok()?;
                words.add(format_args!("acks={}", request.acks));

                for topic in request.topic_data {
                    for data in topic.partition_data {
                        let partition = self.partition(&topic.name, topic.topic_id, data.index);
                        words.about(&partition, sequences(data.records));
                    }
                }
            }
            ApiKey::Fetch => {
                let request: FetchRequest = decode_prefix(&mut body, version).ok()?;
                for topic in request.topics {
                    for part in topic.partitions {
                        let partition =
                            self.partition(&topic.topic, topic.topic_id, part.partition);
                        words.about(&partition, format_args!("from {}", part.fetch_offset));
                    }
                }
            }
            ApiKey::ListOffsets => {
                let request: ListOffsetsRequest = decode_prefix(&mut body, version).ok()?;
                for topic in request.topics {
                    for part in topic.partitions {
                        let partition =
                            self.partition(&topic.name, Uuid::ZERO, part.partition_index);
                        words.about(&partition, spec(part.timestamp));
                    }
                }
            }
            ApiKey::ShareFetch => describe_share_request!(ShareFetchRequest),
            ApiKey::ShareAcknowledge => describe_share_request!(ShareAcknowledgeRequest),
            _ => self.describe_fields(&format!("{key}Request"), version, body, words)?,
        }

        Some(())
    }

    /// Describes a reply, and returns its partition. `request` finds a request by correlation id.
    pub fn reply(
        &self,
        mut frame: Bytes,
        request: impl Fn(i32) -> Option<(ApiKey, i16)>,
    ) -> (String, String) {
        let Some(number) = correlation(&frame) else {
            return ("an incomplete reply".to_owned(), String::new());
        };

        let Some((key, version)) = request(number) else {
            return (
                format!("a reply to #{number}, which was never sent"),
                String::new(),
            );
        };

        let mut words = Words::default();
        if frame::decode_response_header(&mut frame, key, version).is_ok() {
            // A reply that cannot be decoded only has its name.
            let _ = self.describe_reply(key, version, frame, &mut words);
        }

        let text = format!("{key} v{version} #{number}{}", words.text);
        (text, words.subject)
    }

    fn describe_reply(
        &self,
        key: ApiKey,
        version: i16,
        mut body: Bytes,
        words: &mut Words,
    ) -> Option<()> {
        match key {
            ApiKey::Produce => {
                let reply: ProduceResponse = decode_prefix(&mut body, version).ok()?;
                for topic in reply.responses {
                    for part in topic.partition_responses {
                        let partition = self.partition(&topic.name, topic.topic_id, part.index);
                        let result = format!("base offset {}", part.base_offset);
                        words.about(&partition, outcome(part.error_code, result));
                    }
                }
            }
            ApiKey::Fetch => {
                let reply: FetchResponse = decode_prefix(&mut body, version).ok()?;
                if let Some(error) = error_name(reply.error_code) {
                    words.add(error);
                }

                for topic in reply.responses {
                    for part in topic.partitions {
                        let partition =
                            self.partition(&topic.topic, topic.topic_id, part.partition_index);
                        let bytes = part.records.map_or(0, |records| records.len());
                        let result =
                            format!("high watermark {}, {bytes} bytes", part.high_watermark);
                        words.about(&partition, outcome(part.error_code, result));
                    }
                }
            }
            ApiKey::ListOffsets => {
                let reply: ListOffsetsResponse = decode_prefix(&mut body, version).ok()?;
                for topic in reply.topics {
                    for part in topic.partitions {
                        let partition =
                            self.partition(&topic.name, Uuid::ZERO, part.partition_index);
                        words.about(&partition, outcome(part.error_code, part.offset));
                    }
                }
            }
            ApiKey::ShareFetch => {
                let reply: ShareFetchResponse = decode_prefix(&mut body, version).ok()?;
                if let Some(error) = error_name(reply.error_code) {
                    words.add(error);
                }

                for topic in reply.responses {
                    for part in topic.partitions {
                        let partition = self.partition("", topic.topic_id, part.partition_index);
                        let codes = [part.acknowledge_error_code, part.error_code];
                        for error in codes.into_iter().filter_map(error_name) {
                            words.about(&partition, error);
                        }
                        for records in part.acquired_records {
                            let offsets = range(records.first_offset, records.last_offset);
                            let count = records.delivery_count;
                            words.about(&partition, format_args!("{offsets} delivery {count}"));
                        }
                    }
                }
            }
            _ => self.describe_fields(&format!("{key}Response"), version, body, words)?,
        }

        Some(())
    }

    fn describe_fields(
        &self,
        name: &str,
        version: i16,
        body: Bytes,
        words: &mut Words,
    ) -> Option<()> {
        let fields = fields::describe(name, version, &body, &self.topics)?;
        if !fields.text.is_empty() {
            words.add(fields.text);
        }
        words.subject = fields.partition;
        Some(())
    }
}

/// The name of the error `code`, or `good` if there is no error.
fn outcome(code: i16, good: impl std::fmt::Display) -> String {
    error_name(code).unwrap_or_else(|| good.to_string())
}

/// `4`, or `4..7` with both ends.
fn range(first: i64, last: i64) -> String {
    if first == last {
        first.to_string()
    } else {
        format!("{first}..{last}")
    }
}

/// The names of the types of acknowledgements.
fn acknowledgements(types: &[i8]) -> String {
    let name = |id: &i8| match id {
        0 => "gap",
        1 => "accept",
        2 => "release",
        3 => "reject",
        4 => "renew",
        _ => "invalid",
    };
    types.iter().map(name).collect::<Vec<_>>().join("/")
}

/// What a ListOffsets request with this timestamp asks for.
fn spec(timestamp: i64) -> String {
    match timestamp {
        -1 => "latest".to_owned(),
        -2 => "earliest".to_owned(),
        -3 => "of the largest timestamp".to_owned(),
        timestamp => format!("at {timestamp}"),
    }
}

/// The number of records, with the producer's id and sequence.
fn sequences(records: Option<Records>) -> String {
    let bytes = records.and_then(Records::into_bytes).unwrap_or_default();
    match BatchHeader::parse(&bytes) {
        Err(_) => format!("{} bytes", bytes.len()),
        Ok(header) if header.producer_id.get() < 0 => format!("{} records", header.records_count),
        Ok(header) => format!(
            "{} records, producer {} epoch {} sequence {}",
            header.records_count, header.producer_id, header.producer_epoch, header.base_sequence
        ),
    }
}
