//! Avro: the text of a schema, and a record that is read with it.

use milena_schema::{Format, MAX_DEPTH, Schema};
use milena_text::json::{Json, Syntax};

/// The schema ends at the first tab, and the record follows it.
pub fn run(input: &[u8]) {
    let mut parts = input.splitn(2, |byte| *byte == b'\t');
    let Some(Ok(text)) = parts.next().map(str::from_utf8) else {
        return;
    };
    let record = parts.next().unwrap_or_default();

    let Ok(schema) = Schema::parse(Format::Avro, text, &[]) else {
        return;
    };
    _ = schema.normalized();

    // A registry stores this text, and parses it again after a restart.
    if schema.validate().is_ok() {
        Schema::parse(Format::Avro, schema.text(), &[]).expect(schema.text());
    }

    if let Ok(decoded) = schema.decode(record) {
        assert!(
            Json::parse(&decoded, Syntax::Standard, MAX_DEPTH + 1).is_ok(),
            "{decoded}"
        );
    }
}
