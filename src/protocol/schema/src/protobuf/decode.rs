//! Turns a Protobuf record into JSON.

use std::io;

use prost_reflect::{DynamicMessage, Kind, SerializeOptions};

use super::Protobuf;
use crate::MAX_DECODED_BYTES;
use crate::document::{Json, Object};
use crate::error::{Error, Result, deeper};

impl Protobuf {
    pub fn decode(&self, mut payload: &[u8]) -> Result<String> {
        let descriptor = self.message(&mut payload)?;
        let message = DynamicMessage::decode(descriptor.clone(), payload).map_err(Error::new)?;

        let options = SerializeOptions::new()
            .use_proto_field_name(true)
            .stringify_64_bit_integers(false)
            .skip_default_fields(false);
        let mut serializer = serde_json::Serializer::with_formatter(Output(Vec::new()), Nesting(0));
        message
            .serialize_with_options(&mut serializer, &options)
            .map_err(Error::new)?;
        let Output(bytes) = serializer.into_inner();

        let json = Json::parse(&String::from_utf8_lossy(&bytes))?;
        Ok(sort_maps(&json, &Kind::Message(descriptor)).to_string())
    }
}

/// `prost-reflect` writes maps in hash order.
fn sort_maps(json: &Json, kind: &Kind) -> Json {
    match (json, kind) {
        (Json::Array(items), _) => {
            Json::Array(items.iter().map(|item| sort_maps(item, kind)).collect())
        }
        (Json::Object(map), Kind::Message(message)) if message.is_map_entry() => {
            let kind = message.map_entry_value_field().kind();
            let entries = map
                .sorted_entries()
                .map(|(key, value)| (key, sort_maps(value, &kind)));
            Json::Object(entries.collect())
        }
        (Json::Object(fields), Kind::Message(message))
            if message.package_name() != "google.protobuf" =>
        {
            let mut sorted = Object::default();
            for (name, value) in fields.entries() {
                let kind = message
                    .get_field_by_name(name)
                    .map_or(Kind::Bytes, |field| field.kind());
                sorted.set(name, sort_maps(value, &kind));
            }
            Json::Object(sorted)
        }
        _ => json.sorted(),
    }
}

/// Limits the depth: each `Any` is decoded anew, so the decoder's own limit does not hold.
struct Nesting(usize);

impl serde_json::ser::Formatter for Nesting {
    fn begin_object<W: ?Sized + io::Write>(&mut self, writer: &mut W) -> io::Result<()> {
        self.0 = deeper(self.0).map_err(io::Error::other)?;
        writer.write_all(b"{")
    }

    fn end_object<W: ?Sized + io::Write>(&mut self, writer: &mut W) -> io::Result<()> {
        self.0 -= 1;
        writer.write_all(b"}")
    }
}

/// Limits the size.
struct Output(Vec<u8>);

impl io::Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > MAX_DECODED_BYTES {
            return Err(io::Error::other(format!(
                "the decoded record exceeds the limit of {MAX_DECODED_BYTES} bytes"
            )));
        }
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
