//! Conversion of parsed values to the text that Kafka's `ConfigDef` would print.

use milena_text::float::format_double;

use crate::value::Value;

impl Value {
    /// The value as DescribeConfigs returns it. `None` for null.
    pub fn to_text(&self) -> Option<String> {
        Some(match self {
            Value::Null => return None,
            Value::Boolean(flag) => flag.to_string(),
            Value::Number(number) => number.to_string(),
            Value::Real(number) => format_double(*number),
            Value::Text(text) => text.clone(),
            Value::List(items) => items.join(","),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{broker_keys, own_keys, topic_keys};

    #[test]
    fn every_default_is_in_its_normal_form() {
        for key in broker_keys().chain(own_keys()).chain(topic_keys()) {
            let text = key.default().text();
            let printed = text.map(|text| Value::parse(key, text).unwrap().to_text().unwrap());
            assert_eq!(printed.as_deref(), text, "{}", key.name());
        }
    }
}
