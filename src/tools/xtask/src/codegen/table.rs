//! Generates the files about all messages: the list of modules, the table of APIs, and the records
//! of each log.

use std::fmt::Write;

use milena_definitions::{Message, Versions};

use super::text::snake_case;

/// `mod.rs` of the messages.
pub fn messages_mod(messages: &[(String, Message)]) -> String {
    let mut out = header("Every message, one module each.");
    for (_, message) in messages {
        let _ = writeln!(out, "pub mod {};", snake_case(&message.name));
    }
    out
}

/// The function that visits every message type.
pub fn every_message(messages: &[(String, Message)]) -> String {
    let mut out = header("A visitor of all message types, for tests and tables.");
    out.push_str("use crate::Message;\nuse crate::messages::*;\n\n");
    out.push_str(
        "/// A function that is called for every message type.\npub trait MessageVisitor {\n",
    );
    out.push_str("    /// One message type.\n    fn visit<M: Message>(&mut self);\n}\n\n");
    out.push_str("/// Calls `visitor` for every message type, in order of names.\n");
    out.push_str("pub fn every_message(visitor: &mut impl MessageVisitor) {\n");

    for (_, message) in messages {
        let _ = writeln!(
            out,
            "    visitor.visit::<{}::{}>();",
            snake_case(&message.name),
            message.name
        );
    }

    out.push_str("}\n");
    out
}

/// The table of APIs.
pub fn api_key(messages: &[(String, Message)]) -> String {
    let mut requests: Vec<&Message> = messages
        .iter()
        .map(|(_, message)| message)
        .filter(|message| message.role == "request")
        .collect();
    requests.sort_by_key(|message| message.key);

    let mut out = header("The table of APIs, as of Kafka 4.4.0.");
    out.push_str("use crate::api::{ApiFacts, ApiListener};\n\n");
    out.push_str("/// An API of Kafka.\n");
    out.push_str(
        "#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]\n\
         #[repr(i16)]\npub enum ApiKey {\n",
    );

    let api = |message: &Message| message.name.trim_end_matches("Request").to_owned();
    let key = |message: &Message| message.key.expect("a request has an API key");
    for request in &requests {
        let Versions { low, high } = request.versions;
        let unstable = if request.latest_is_unstable {
            format!(", {high} unstable")
        } else {
            String::new()
        };
        let _ = writeln!(
            out,
            "    /// Versions {low} to {high}{unstable}.\n    {} = {},",
            api(request),
            key(request)
        );
    }

    out.push_str("}\n\nimpl ApiKey {\n    /// Every API, in the order of their numbers.\n");
    let _ = writeln!(out, "    pub const ALL: [ApiKey; {}] = [", requests.len());
    for request in &requests {
        let _ = writeln!(out, "ApiKey::{},", api(request));
    }

    out.push_str(
        "];\n\n/// The API with the number `code`; `None` if Kafka 4.4 has no such API.\n",
    );
    out.push_str("pub const fn from_wire(code: i16) -> Option<ApiKey> {\nSome(match code {\n");
    for request in &requests {
        let _ = writeln!(out, "{} => ApiKey::{},", key(request), api(request));
    }

    out.push_str(
        "_ => return None,\n})\n}\n\npub(crate) const fn facts(self) -> ApiFacts {\nmatch self {\n",
    );

    for request in &requests {
        let response = messages
            .iter()
            .map(|(_, message)| message)
            .find(|message| message.role == "response" && message.key == request.key)
            .expect("every request has a response");
        assert_eq!(
            response.versions, request.versions,
            "{}: request and response differ in versions",
            request.name
        );

        let listeners: Vec<&str> = request
            .listeners
            .iter()
            .map(|listener| match listener.as_str() {
                "broker" => "ApiListener::Broker",
                "controller" => "ApiListener::Controller",
                other => panic!("{}: unknown listener {other}", request.name),
            })
            .collect();

        let _ = writeln!(
            out,
            "ApiKey::{0} => ApiFacts {{ name: \"{0}\", version_min: {1}, version_max: {2}, \
             latest_is_unstable: {3}, request_flexible_from: {4}, response_flexible_from: {5}, \
             listeners: &[{6}] }},",
            api(request),
            request.versions.low,
            request.versions.high,
            request.latest_is_unstable,
            flexible_from(request),
            flexible_from(response),
            listeners.join(", "),
        );
    }

    out.push_str("}\n}\n}\n");
    out
}

fn flexible_from(message: &Message) -> String {
    if message.flexible.is_empty() {
        "i16::MAX".into()
    } else {
        message.flexible.low.to_string()
    }
}

/// The enum of the records in a log.
pub fn record_enum(name: &str, what: &str, records: &[&Message]) -> String {
    let mut records = records.to_vec();
    records.sort_by_key(|message| message.key);
    let mut out = header(&format!("The records of {what}."));
    out.push_str(
        "use bytes::Bytes;\n\nuse crate::error::DecodeProblem;\nuse crate::messages::*;\n",
    );
    out.push_str("use crate::{DecodeError, EncodeError, Message, Record, record};\n\n");

    let _ = writeln!(out, "/// A record of {what}.");
    out.push_str("#[allow(clippy::large_enum_variant, reason = \"records are short-lived\")]\n");
    let _ = writeln!(
        out,
        "#[derive(Clone, Debug, PartialEq)]\npub enum {name} {{"
    );

    for record in &records {
        let _ = writeln!(
            out,
            "    /// `{}`.\n    {}({}),",
            record.name,
            variant(name, record),
            path(record)
        );
    }

    let _ = writeln!(out, "}}\n\nimpl {name} {{");
    record_methods(&mut out, name, &records);
    record_decode(&mut out, name, &records);
    out.push_str("}\n\n");

    for record in &records {
        let _ = writeln!(
            out,
            "impl From<{0}> for {name} {{\nfn from(record: {0}) -> {name} {{\n{name}::{1}(record)\n\
             }}\n}}\n",
            path(record),
            variant(name, record)
        );
    }

    out
}

/// The enum's name for a record: `TopicRecord` is `MetadataRecord::Topic`. The prefix `Remote` of
/// tiered storage's records is omitted.
pub fn variant(name: &str, record: &Message) -> String {
    let short = record.name.trim_end_matches("Record");
    if name == "MetadataRecord" {
        short.to_owned()
    } else {
        short.trim_start_matches("Remote").to_owned()
    }
}

fn path(record: &Message) -> String {
    format!("{}::{}", snake_case(&record.name), record.name)
}

/// A generated method that matches on all variants of an enum of records.
pub struct Method {
    pub doc: &'static str,
    pub signature: &'static str,
    /// The pattern for the fields of each variant.
    pub binding: &'static str,
    /// The expression for the variant of a record.
    pub arm: fn(&Message) -> String,
}

impl Method {
    /// Writes the method for the enum `name`. `variant` gives the name of a record's variant.
    pub fn write(
        self,
        out: &mut String,
        name: &str,
        records: &[&Message],
        variant: impl Fn(&Message) -> String,
    ) {
        let Method {
            doc,
            signature,
            binding,
            arm,
        } = self;

        let _ = writeln!(out, "/// {doc}\npub {signature} {{\nmatch self {{");
        for record in records {
            let _ = writeln!(
                out,
                "{name}::{}({binding}) => {},",
                variant(record),
                arm(record)
            );
        }
        out.push_str("}\n}\n\n");
    }
}

fn record_methods(out: &mut String, name: &str, records: &[&Message]) {
    for record in records {
        assert!(
            !record.latest_is_unstable,
            "{}: no record has an unstable version",
            record.name
        );
    }

    let methods = [
        Method {
            doc: "Kafka's name of the record.",
            signature: "fn name(&self) -> &'static str",
            binding: "_",
            arm: |record| format!("{}::NAME", path(record)),
        },
        Method {
            doc: "The number of its type.",
            signature: "fn record_type(&self) -> i16",
            binding: "_",
            arm: |record| format!("{}::TYPE", path(record)),
        },
        Method {
            doc: "Its newest version.",
            signature: "fn version_newest(&self) -> i16",
            binding: "_",
            arm: |record| format!("*{}::VERSIONS.end()", path(record)),
        },
        Method {
            doc: "Encodes the record in `version`, with its frame.",
            signature: "fn encode_at(&self, version: i16) -> Result<Bytes, EncodeError>",
            binding: "body",
            arm: |_| "record::encode(body, version)".into(),
        },
    ];
    for method in methods {
        method.write(out, name, records, |record| variant(name, record));
    }
}

fn record_decode(out: &mut String, name: &str, records: &[&Message]) {
    let head = "pub fn decode(frame: Bytes)";
    let _ = writeln!(
        out,
        "/// Decodes the record in a frame.\n{head} -> Result<{name}, DecodeError> {{"
    );
    out.push_str(
        "let (record_type, version, d) = record::decode_header(&frame)?;\nOk(match record_type {\n",
    );

    for record in records {
        let key = record.key.expect("a record has a type");
        let _ = writeln!(
            out,
            "{key} => {name}::{}(record::decode_body(d, version)?),",
            variant(name, record)
        );
    }

    let unknown = "DecodeProblem::UnknownRecord(unknown)";
    let _ = writeln!(
        out,
        "unknown => return Err(d.error(\"record type\", {unknown})),\n}})\n}}"
    );
}

/// The module documentation of a generated file.
pub fn header(what: &str) -> String {
    format!(
        "//! {what}\n//!\n\
         //! Made by `cargo xtask codegen` from Kafka's definitions in `schema/`. Never edited by \
         hand.\n\n"
    )
}
