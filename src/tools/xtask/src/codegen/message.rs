//! Generates the Rust file of a message: its structs, their defaults, and their codec. rustfmt
//! formats the output.

use std::fmt::Write;

use milena_definitions::{Field, Message, Struct, Versions};

use super::field::Lines;
use super::shape::{default_value, has_tags, is_optional, live_fields};
use super::text::{
    Condition, condition, doc, field_name, prose, rust_type, snake_case, version_words,
};

/// The file of a message.
pub fn file(message: &Message, source: &str) -> String {
    let mut body = String::new();
    for (index, structure) in message.structs.iter().enumerate() {
        let is_top = index == 0;
        if !is_top {
            body.push('\n');
        }
        struct_item(&mut body, message, structure, is_top);
        default_impl(&mut body, message, structure);
        codec_impl(&mut body, message, structure, is_top);
    }

    let mut out = String::new();
    let _ = writeln!(out, "//! `{}`, {}.", message.name, headline(message));
    let _ = writeln!(out, "//!");
    let _ = writeln!(
        out,
        "//! Made by `cargo xtask codegen` from `schema/{source}`, which"
    );
    let _ = writeln!(
        out,
        "//! Apache Kafka 4.4.0 publishes under the Apache licence 2.0. Never edited by hand."
    );
    out.push('\n');
    out.push_str(&imports(&body, message));
    out.push('\n');
    out.push_str(&body);
    if let Some(key) = message.key {
        role_impl(&mut out, message, key);
    }

    out
}

fn headline(message: &Message) -> String {
    let mut text = match (message.role.as_str(), message.key) {
        ("request" | "response", Some(key)) => format!("API {key}"),
        (_, Some(key)) => format!("record type {key}"),
        ("header", None) => "a header".to_owned(),
        (_, None) => "data".to_owned(),
    };

    let Versions { low, high } = message.versions;
    if low == high {
        let _ = write!(text, ", version {low}");
    } else {
        let _ = write!(text, ", versions {low} to {high}");
    }

    if message.latest_is_unstable {
        let _ = write!(text, " ({high} unstable)");
    }

    match condition(message.flexible, message.versions) {
        Condition::Always => text.push_str(", flexible"),
        Condition::Never => text.push_str(", never flexible"),
        Condition::If(_) => {
            let _ = write!(text, ", flexible from {}", message.flexible.low);
        }
    }

    text
}

/// Whether `body` has `word` as a whole word.
fn mentions(body: &str, word: &str) -> bool {
    let is_word = |character: char| character.is_alphanumeric() || character == '_';
    body.match_indices(word).any(|(start, _)| {
        !body[..start].ends_with(is_word) && !body[start + word.len()..].starts_with(is_word)
    })
}

fn imports(body: &str, message: &Message) -> String {
    // Words in doc comments need no import.
    let code: String = body
        .lines()
        .filter(|line| !line.trim_start().starts_with("///"))
        .collect::<Vec<_>>()
        .join("\n");

    let mut ours = vec![
        "DecodeError",
        "DecodeProblem",
        "Decoder",
        "EncodeError",
        "Encoder",
        "Message",
        "Records",
        "Str",
        "Tags",
        "UnknownTags",
    ];
    ours.retain(|word| mentions(&code, word));

    // These are for `role_impl`, whose code is not in `body`.
    match (message.role.as_str(), message.key) {
        ("request", Some(_)) => ours.extend(["ApiKey", "Request"]),
        ("response", _) | (_, None) => {}
        (_, Some(_)) => ours.push("Record"),
    }
    ours.sort_unstable();

    let mut out = String::new();
    if mentions(&code, "Bytes") {
        out.push_str("use bytes::Bytes;\n");
    }
    if mentions(&code, "Uuid") {
        out.push_str("use milena_types::Uuid;\n");
    }
    if !out.is_empty() {
        out.push('\n');
    }

    if message.role == "request" && message.key.is_some() {
        let response = message.name.replace("Request", "Response");
        let _ = writeln!(out, "use super::{}::{response};", snake_case(&response));
    }

    let _ = writeln!(out, "use crate::{{{}}};", ours.join(", "));
    out
}

fn struct_item(out: &mut String, message: &Message, structure: &Struct, is_top: bool) {
    if is_top {
        let _ = writeln!(
            out,
            "/// Kafka's `{}`: {}.",
            structure.name,
            headline(message)
        );
    } else {
        let about = if structure.about.is_empty() {
            format!("`{}` of `{}`.", structure.name, message.name)
        } else {
            prose(&structure.about)
        };
        let suffix = match version_words(structure.versions, message.versions) {
            Some(words) => format!(" ({}.)", capitalised(&words)),
            None => String::new(),
        };
        out.push_str(&doc(&format!("{about}{suffix}"), 0));
    }

    let default = if can_derive_default(structure) {
        ", Default"
    } else {
        ""
    };
    let _ = writeln!(out, "#[derive(Clone, Debug{default}, PartialEq)]");
    let _ = writeln!(out, "pub struct {} {{", structure.name);

    for field in live_fields(structure) {
        out.push_str(&doc(&field_doc(field, structure), 4));
        let kind = rust_type(&field.kind);
        let kind = if is_optional(field, structure.versions) {
            format!("Option<{kind}>")
        } else {
            kind
        };
        let _ = writeln!(out, "    pub {}: {kind},", field_name(&field.name));
    }

    if has_tags(message, structure) {
        out.push_str("    /// Tagged fields that this definition does not know.\n");
        out.push_str("    pub unknown_tagged_fields: UnknownTags,\n");
    }

    out.push_str("}\n\n");
}

fn field_doc(field: &Field, structure: &Struct) -> String {
    let mut text = if field.about.is_empty() {
        format!("`{}`.", field.name)
    } else {
        prose(&field.about)
    };
    let mut notes = Vec::new();
    if let Some(words) = version_words(field.versions, structure.versions) {
        notes.push(words);
    }

    let present = field.versions.and(structure.versions);
    let is_nullable = !field.nullable.and(present).is_empty();
    if is_nullable && let Some(words) = version_words(field.nullable, present) {
        notes.push(format!("may be null in {words}"));
    }

    if !field.tagged.and(present).is_empty() {
        notes.push(format!("tag {}", field.tag));
    }

    if !notes.is_empty() {
        let _ = write!(text, " ({}.)", capitalised(&notes.join("; ")));
    }

    text
}

fn capitalised(text: &str) -> String {
    let mut chars = text.chars();
    chars
        .next()
        .map(|first| first.to_ascii_uppercase().to_string() + chars.as_str())
        .unwrap_or_default()
}

/// Whether `#[derive(Default)]` gives Kafka's default values.
fn can_derive_default(structure: &Struct) -> bool {
    live_fields(structure).iter().all(|field| {
        let value = default_value(field, structure.versions);
        if value.starts_with("Some") {
            return false;
        }

        let is_zero = matches!(
            value.as_str(),
            "0" | "0.0" | "false" | "None" | "Uuid::ZERO"
        );
        is_zero || value.ends_with("::new()") || value.ends_with("::default()")
    })
}

fn default_impl(out: &mut String, message: &Message, structure: &Struct) {
    if can_derive_default(structure) {
        return;
    }

    let _ = writeln!(
        out,
        "impl Default for {} {{\nfn default() -> Self {{\n{} {{",
        structure.name, structure.name
    );

    for field in live_fields(structure) {
        let name = field_name(&field.name);
        let value = default_value(field, structure.versions);
        let _ = writeln!(out, "{name}: {value},");
    }

    if has_tags(message, structure) {
        out.push_str("unknown_tagged_fields: UnknownTags::new(),\n");
    }

    out.push_str("}\n}\n}\n\n");
}

fn codec_impl(out: &mut String, message: &Message, structure: &Struct, is_top: bool) {
    let lines = Lines::new(message, structure);
    let mut read = lines.read();
    let mut write = lines.write();

    let fields = live_fields(structure);
    if fields
        .iter()
        .any(|field| field_name(&field.name) == "error_code")
    {
        write.insert_str(0, "e.note_error(self.error_code);\n");
    }

    if is_top {
        let _ = writeln!(out, "impl Message for {} {{", structure.name);
        let _ = writeln!(out, "const NAME: &'static str = \"{}\";", structure.name);
        let Versions { low, high } = structure.versions;
        let _ = writeln!(
            out,
            "const VERSIONS: std::ops::RangeInclusive<i16> = {low}..={high};\n"
        );
        read.insert_str(0, "d.begin(Self::NAME, Self::VERSIONS, version)?;\n");
        write.insert_str(0, "e.begin(Self::NAME, Self::VERSIONS, version)?;\n");
    } else {
        let _ = writeln!(out, "impl {} {{", structure.name);
    }

    let version = |body: &str| {
        if mentions(body, "version") {
            "version"
        } else {
            "_version"
        }
    };

    let d = "d: &mut Decoder";
    let e = "e: &mut Encoder";

    // A nested struct is inlined into the loop over its array, so that it is created in place.
    let inline = if is_top { "" } else { "#[inline]\n" };
    let _ = writeln!(
        out,
        "{inline}fn decode({d}, {}: i16) -> Result<Self, DecodeError> {{\n{read}}}\n",
        version(&read)
    );
    let _ = writeln!(
        out,
        "{inline}fn encode(&self, {e}, {}: i16) -> Result<(), EncodeError> {{\n{write}}}\n}}",
        version(&write)
    );
}

fn role_impl(out: &mut String, message: &Message, key: i16) {
    match message.role.as_str() {
        "request" => {
            let api = message.name.trim_end_matches("Request");
            let _ = writeln!(out, "\nimpl Request for {} {{", message.name);
            let _ = writeln!(out, "const KEY: ApiKey = ApiKey::{api};");
            let _ = writeln!(out, "type Response = {api}Response;\n}}");
        }
        "response" => {}
        _ => {
            let _ = writeln!(
                out,
                "\nimpl Record for {} {{\nconst TYPE: i16 = {key};\n}}",
                message.name
            );
        }
    }
}
