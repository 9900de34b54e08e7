//! Lists the records of the brokers' own topics with their fields, so that searches can show them.
//! The lists are outside the wire crate, for whose build every other crate waits.

use std::fmt::Write;

use milena_definitions::Message;

use super::pair::{COORDINATORS, record_name};
use super::shape::{has_tags, live_fields};
use super::table::{header, variant};
use super::text::{field_name, snake_case};

pub const PATH: &str = "src/console/search/src/internal/generated.rs";

const IMPORTS: &str = "\
use milena_client::registry::RecordPart;
use milena_text::json::Json;
use milena_wire::messages::*;

use super::json::{InternalRecord, ToJson, fields, object, typed, variants};
";

pub fn file(messages: &[(String, Message)]) -> String {
    let mut out = header("The records of the brokers' own topics, and their fields.") + IMPORTS;

    let coordinators = COORDINATORS.map(|(name, _, folder)| (name, folder));
    for (name, folder) in coordinators
        .into_iter()
        .chain([("RemoteLogRecord", "storage/")])
    {
        out.push('\n');
        let mut variants = Vec::new();
        for (_, message) in messages
            .iter()
            .filter(|(source, _)| source.starts_with(folder))
        {
            match message.role.as_str() {
                "coordinator-key" => variants.push(record_name(message)),
                "metadata" => variants.push(variant(name, message)),
                "coordinator-value" => {}
                _ => continue,
            }
            list_fields(&mut out, message);
        }

        let module = snake_case(name);
        let variants = variants.join(" ");
        let _ = writeln!(
            out,
            "variants! {{ milena_wire::{module}::{name}: {variants} }}"
        );
    }
    out
}

fn list_fields(out: &mut String, message: &Message) {
    let module = snake_case(&message.name);
    for structure in &message.structs {
        let _ = write!(out, "fields! {{ {module}::{}:", structure.name);
        for field in live_fields(structure) {
            let _ = write!(out, " {}", field_name(&field.name));
        }
        if has_tags(message, structure) {
            out.push_str(" unknown_tagged_fields");
        }
        out.push_str(" }\n");
    }
}
