//! Gives decimals, dates and times a form that the readers of a file understand. Where the format
//! has no type that holds every value, that form is text.

use std::borrow::Cow;
use std::sync::Arc;

use milena_connect_api::{Data, Error, Result, Schema, Type, Value};
use milena_connect_convert::{SchemaCache, plain_text};
use milena_text::date::{Moment, TimeType};
use milena_text::logical::{Logical, is_utc};

use crate::keys::Format;

/// Spark and Trino refuse a wider decimal, and DuckDB rounds it to a double.
const PARQUET_DIGITS_MAX: i32 = 38;

pub struct Readable {
    format: Format,
    /// `None` if a schema needs no change.
    schemas: SchemaCache<Option<Arc<Schema>>>,
}

impl Readable {
    pub fn new(format: Format) -> Readable {
        Readable {
            format,
            schemas: SchemaCache::default(),
        }
    }

    pub fn convert<'a>(&mut self, data: Cow<'a, Data>) -> Result<Cow<'a, Data>> {
        let format = self.format;
        let (Some(stored), Format::Csv | Format::Parquet) = (data.schema.clone(), format) else {
            return Ok(data);
        };
        let derive = || {
            let written = written_schema(&stored, format);
            // Parquet has another number for `-infinity`, which its schema does not show.
            Ok((written != stored || format == Format::Parquet).then_some(written))
        };
        let Some(written) = self.schemas.get(&stored, derive)? else {
            return Ok(data);
        };

        let mut value = data.into_owned().value;
        convert(&stored, written, &mut value)?;
        Ok(Cow::Owned(Data::new(written, value)))
    }
}

/// A name counts only together with its type.
fn logical(schema: &Schema) -> Option<Logical> {
    let logical = Logical::named(schema.name.as_deref()?)?;
    let fits = match logical {
        Logical::Decimal => schema.kind == Type::Bytes,
        Logical::VariableDecimal => schema.fields().len() == 2,
        Logical::Time(_) => matches!(schema.kind, Type::Int32 | Type::Int64),
        Logical::ZonedTimestamp => schema.kind == Type::String,
    };
    fits.then_some(logical)
}

/// It has no defaults, so a null stays null.
fn written_schema(stored: &Schema, format: Format) -> Arc<Schema> {
    let text = Schema::new(Type::String);
    let mut written = match (logical(stored), format) {
        (Some(Logical::VariableDecimal), _) | (Some(Logical::Time(_)), Format::Csv) => text,
        // A time of MySQL can be negative or longer than a day, which one of Parquet cannot.
        (Some(Logical::Time(unit)), _) if unit.is_time_of_day => text,
        (Some(Logical::Decimal), Format::Parquet) if !is_parquet_decimal(stored) => text,
        (Some(Logical::ZonedTimestamp), Format::Parquet) => {
            Schema::logical(Type::Int64, "avro:timestamp-micros")
        }
        _ => stored.clone(),
    };
    written.optional = stored.optional || stored.default.is_some();
    written.default = None;

    match &mut written.kind {
        Type::Array(inner) | Type::Map(_, inner) => *inner = written_schema(inner, format),
        Type::Struct(fields) => {
            for field in fields {
                field.schema = written_schema(&field.schema, format);
            }
        }
        _ => {}
    }
    Arc::new(written)
}

fn is_parquet_decimal(schema: &Schema) -> bool {
    milena_connect_parquet::decimal(schema).is_some_and(|(precision, scale)| {
        precision <= PARQUET_DIGITS_MAX && (0..=precision).contains(&scale)
    })
}

fn convert(stored: &Schema, written: &Schema, value: &mut Value) -> Result<()> {
    match (&stored.kind, &written.kind, &mut *value) {
        (_, _, Value::Null) | (Type::String, Type::String, _) => {}
        (Type::Struct(stored), Type::Struct(written), Value::Struct(values)) => {
            for ((stored, written), value) in stored.iter().zip(written).zip(values) {
                convert(&stored.schema, &written.schema, value)
                    .map_err(|error| Error::Data(format!("field `{}`: {error}", stored.name)))?;
            }
        }
        (Type::Array(stored), Type::Array(written), Value::Array(items)) => {
            for item in items {
                convert(stored, written, item)?;
            }
        }
        (Type::Map(_, stored), Type::Map(_, written), Value::Map(entries)) => {
            for (_, value) in entries {
                convert(stored, written, value)?;
            }
        }
        (_, Type::String, _) => *value = Value::String(text(stored, value)?),
        (Type::String, Type::Int64, Value::String(text)) => {
            let unfit = || Error::Data("the text is no timestamp in whole microseconds".to_owned());
            *value = Value::Int64(micros(text).ok_or_else(unfit)?);
        }
        // That is how DuckDB stores `-infinity`.
        (_, _, Value::Int64(i64::MIN)) if stored.timestamp_units().is_some() => {
            *value = Value::Int64(-i64::MAX)
        }
        _ => {}
    }
    Ok(())
}

fn text(schema: &Schema, value: &Value) -> Result<String> {
    match (logical(schema), value) {
        (Some(Logical::Time(unit)), Value::Int32(count)) => {
            Ok(time_text(schema, unit, i64::from(*count)))
        }
        (Some(Logical::Time(unit)), Value::Int64(count)) => Ok(time_text(schema, unit, *count)),
        (Some(Logical::VariableDecimal), Value::Struct(parts)) => match &parts[..] {
            [Value::Int32(scale), bytes @ Value::Bytes(_)] => {
                plain_text(Some(&Schema::decimal(*scale)), bytes)
            }
            _ => Err(Error::Data(
                "the decimal lacks its scale or its value".to_owned(),
            )),
        },
        _ => plain_text(Some(schema), value),
    }
}

/// A number that is out of range stays a number.
fn time_text(schema: &Schema, unit: TimeType, count: i64) -> String {
    let is_utc = schema.name.as_deref().is_some_and(is_utc);
    match unit.moment(count) {
        Some(moment) => Moment { is_utc, ..moment }.to_string(),
        None => unit.format(count).unwrap_or_else(|| count.to_string()),
    }
}

fn micros(text: &str) -> Option<i64> {
    let moment = Moment::parse_timestamp(text)?;
    match moment.millis {
        i64::MAX => Some(i64::MAX),
        i64::MIN => Some(-i64::MAX),
        _ if moment.nanos.is_multiple_of(1000) => (moment.total_nanos() / 1000).try_into().ok(),
        _ => None,
    }
}
