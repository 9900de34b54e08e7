//! Kafka's formatters for the topics of coordinators.

use std::ops::Range;

use milena_client::ConsumerRecord;
use milena_text::json::Json;

use crate::command::kafka::failure::Outcome;
use crate::command::kafka::java::{number, object};
use crate::command::kafka::stored::{Definitions, GROUPS, SHARE_STATE, TRANSACTIONS, prefix};

pub struct CoordinatorFormatter {
    definitions: Definitions,
    /// Records of other types are left out.
    types: Range<i16>,
    line_end: &'static str,
}

impl CoordinatorFormatter {
    /// `name` is the last part of `class`.
    pub fn named(class: &str, name: &str) -> Option<CoordinatorFormatter> {
        let (folder, types) = match name {
            "OffsetsMessageFormatter" => (GROUPS, 0..2),
            "GroupMetadataMessageFormatter" => (GROUPS, 2..3),
            "ShareGroupMessageFormatter" => (GROUPS, 10..16),
            "TransactionLogMessageFormatter" => (TRANSACTIONS, 0..1),
            "ShareGroupStateMessageFormatter" => (SHARE_STATE, 0..2),
            _ => return None,
        };
        let definitions = Definitions::of(folder);

        // The classes of Kafka 3 printed lines. Those of Kafka 4 put nothing between two records.
        let line_end = if class.starts_with("kafka.") {
            "\n"
        } else {
            ""
        };
        Some(CoordinatorFormatter {
            definitions,
            types,
            line_end,
        })
    }

    /// Empty for a record that is left out.
    pub fn line(&self, record: &ConsumerRecord) -> Outcome<Vec<u8>> {
        let Some(key) = &record.key else {
            return Ok(Vec::new());
        };
        let kind = prefix(key)?;
        let Some(key_fields) = self
            .definitions
            .key(key)?
            .filter(|_| self.types.contains(&kind))
        else {
            return Ok(Vec::new());
        };

        let value = match &record.value {
            Some(value) => object([
                ("version", number(prefix(value)?)),
                ("data", self.definitions.value(key, value)?),
            ]),
            None => Json::Null,
        };
        let key = object([("type", number(kind)), ("data", key_fields)]);
        let json = object([("key", key), ("value", value)]);
        Ok(format!("{json}{}", self.line_end).into())
    }
}
