//! The values that stand in for missing ones: defaults of columns, zeros, and the placeholder of
//! large values.

use milena_connect_api::Value;

use super::{Binary, Kind, Modes, text};

/// The text between the first pair of quotes in SQL.
fn first_literal(sql: &str) -> Option<String> {
    let mut literal = String::new();
    let mut rest = sql.split_once('\'')?.1;
    loop {
        let (part, after) = rest.split_once('\'')?;
        literal += part;
        let Some(after) = after.strip_prefix('\'') else {
            return Some(literal);
        };

        literal.push('\'');
        rest = after;
    }
}

/// Whether `sql` calls a function. The clocks are functions without parentheses.
fn is_call(sql: &str) -> bool {
    let clocks = [
        "current_timestamp",
        "current_time",
        "current_date",
        "localtime",
        "localtimestamp",
    ];
    if clocks.iter().any(|clock| clock.eq_ignore_ascii_case(sql)) {
        return true;
    }

    let expression = sql.strip_prefix('(').unwrap_or(sql);
    let Some((name, _)) = expression.split_once('(') else {
        return false;
    };
    !name.is_empty()
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "_.".contains(c))
}

impl Kind {
    /// What a required field holds if the server has not sent the column, as in the row before a
    /// delete.
    pub fn zero(&self, modes: &Modes) -> Value {
        let text = match self {
            Kind::Text(_) | Kind::Enum(_) => return Value::String(String::new()),
            Kind::Array { .. } | Kind::Vector(_) => return Value::Array(Vec::new()),
            Kind::ZonedTimestamp(_) => return Value::String("1970-01-01T00:00:00Z".to_owned()),
            Kind::Shape(shape) => return shape.zero(),
            Kind::Unknown | Kind::Hstore => "",
            Kind::Bytea => "\\x",
            Kind::Date(_) => "1970-01-01",
            Kind::Time(_) | Kind::Interval => "00:00:00",
            Kind::ZonedTime => "00:00:00+00",
            Kind::Timestamp(_) => "1970-01-01 00:00:00",
            _ => "0",
        };
        self.value(text, modes).unwrap_or_default()
    }

    /// The default of a field whose column has the default `sql`. A function counts as a zero.
    pub fn default(&self, sql: &str, modes: &Modes) -> Option<Value> {
        let value = if is_call(sql) {
            match self {
                Kind::Enum(_) => return None,
                Kind::Text(Some("io.debezium.data.Json")) => self.value("{}", modes)?,
                Kind::Text(Some("io.debezium.data.Uuid")) => {
                    self.value("00000000-0000-0000-0000-000000000000", modes)?
                }
                Kind::ZonedTimestamp(_) => self.value("1970-01-01 00:00:00+00", modes)?,
                _ => self.zero(modes),
            }
        } else if sql.starts_with("NULL::") {
            return None;
        } else {
            let mut literal = first_literal(sql).unwrap_or_else(|| sql.to_owned());
            if matches!(self, Kind::Timestamp(_)) && sql.ends_with("'::date") {
                literal += " 00:00:00";
            }
            self.value(&literal, modes)?
        };
        (!matches!(value, Value::Struct(_))).then_some(value)
    }

    /// What stands for a large value that an update has not changed; `None` if the schema cannot
    /// hold it.
    pub fn unavailable(&self, modes: &Modes) -> Option<Value> {
        let text = || String::from_utf8_lossy(&modes.placeholder).into_owned();
        let numbers = |number: fn(i8) -> Value| {
            let bytes = modes.placeholder.iter().map(|byte| byte.cast_signed());
            Value::Array(bytes.map(number).collect())
        };

        Some(match self {
            Kind::Bytea | Kind::Unknown if modes.binary == Binary::Bytes => {
                Value::Bytes(modes.placeholder.clone().into())
            }
            Kind::Text(_) | Kind::Bytea | Kind::Unknown => Value::String(text()),
            Kind::Hstore => text::hstore(vec![(text(), Some(text()))], modes.is_hstore_map),
            Kind::Array { items, .. } => match **items {
                Kind::Int32 => numbers(|byte| Value::Int32(byte.into())),
                Kind::Int64 => numbers(|byte| Value::Int64(byte.into())),
                _ => Value::Array(vec![items.unavailable(modes)?]),
            },
            _ => return None,
        })
    }
}
