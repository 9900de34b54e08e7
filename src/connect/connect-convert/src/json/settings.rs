//! The keys and the character set that the converters for JSON share.

use milena_connect_api::{Config, Key, KeyType, Result};

use super::write::Style;
use crate::model::refuse;

pub const DECIMAL_FORMAT: Key = Key::optional(
    "decimal.format",
    KeyType::String,
    "How decimals are written.",
)
.or("BASE64")
.one_of(&["BASE64", "NUMERIC"]);
pub const REPLACE_NULL: Key = Key::optional(
    "replace.null.with.default",
    KeyType::Boolean,
    "Whether a field's default replaces null.",
)
.or("true");

pub fn style(config: &Config) -> Style {
    Style {
        numeric_decimals: config
            .get(DECIMAL_FORMAT.name)
            .is_some_and(|name| name.eq_ignore_ascii_case("numeric")),
        null_as_default: config.flag(REPLACE_NULL.name),
        is_confluent: false,
    }
}

pub fn utf8(bytes: &[u8]) -> Result<&str> {
    match str::from_utf8(bytes) {
        Ok(text) => Ok(text.trim_start_matches('\u{feff}')),
        Err(error) => refuse!(
            "invalid JSON: byte {} is not UTF-8",
            error.valid_up_to() + 1
        ),
    }
}
