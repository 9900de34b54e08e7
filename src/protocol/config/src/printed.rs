//! Conversion of parsed values to the text that Kafka's `ConfigDef` would print.

use crate::value::Value;

impl Value {
    /// The value as DescribeConfigs returns it. `None` for null.
    pub fn to_text(&self) -> Option<String> {
        Some(match self {
            Value::Null => return None,
            Value::Boolean(flag) => flag.to_string(),
            Value::Number(number) => number.to_string(),
            Value::Real(number) => java_double(*number),
            Value::Text(text) => text.clone(),
            Value::List(items) => items.join(","),
        })
    }
}

/// Formats `number` like Java's `Double.toString`: with the fewest digits, and with an exponent below 0.001
/// and from 10,000,000 on.
fn java_double(number: f64) -> String {
    let size = number.abs();
    if number.is_infinite() {
        return if number > 0.0 { "Infinity" } else { "-Infinity" }.to_owned();
    }
    if size == 0.0 || (1e-3..1e7).contains(&size) {
        return format!("{number:?}");
    }
    let text = format!("{number:e}");
    let (digits, exponent) = text.split_once('e').expect("Rust prints an exponent");
    let point = if digits.contains('.') { "" } else { ".0" };
    format!("{digits}{point}E{exponent}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{broker_keys, own_keys, topic_keys};

    #[test]
    fn doubles_are_formatted_as_in_java() {
        let printed = [0.5, 1.0, 0.001, 0.0001, 1.5e-7, 9_999_999.0, 1e7, 123_456_789.0, f64::MAX, 0.0]
            .map(java_double);
        let java = [
            "0.5",
            "1.0",
            "0.001",
            "1.0E-4",
            "1.5E-7",
            "9999999.0",
            "1.0E7",
            "1.23456789E8",
            "1.7976931348623157E308",
            "0.0",
        ];
        assert_eq!(printed, java);
        assert_eq!(java_double(f64::INFINITY), "Infinity");
    }

    #[test]
    fn every_default_is_in_its_normal_form() {
        for key in broker_keys().chain(own_keys()).chain(topic_keys()) {
            let text = key.default().text();
            let printed = text.map(|text| Value::parse(key, text).unwrap().to_text().unwrap());
            assert_eq!(printed.as_deref(), text, "{}", key.name());
        }
    }
}
