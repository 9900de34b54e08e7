//! The schema of a column and its values, as Confluent's source maps them. Pure.

use bytes::Bytes;
use milena_connect_api::{DATE, Schema, TIME, TIMESTAMP, Type, Value};
use milena_connect_postgres::calendar::{FIRST_DAY, FIRST_MILLISECOND, LAST_DAY, LAST_MILLISECOND};
use milena_text::decimal::{Decimal, Rounding};

use crate::time::{self, Zone};

/// The most digits that always fit into a 64-bit integer.
const MAX_INTEGER_DIGITS: u32 = 18;
/// Confluent's scale for a `numeric` that has none.
const OPEN_SCALE: i32 = 127;

/// A column of a result.
#[derive(Clone, PartialEq, Debug)]
pub struct Column {
    pub name: String,
    pub kind: Kind,
    pub is_nullable: bool,
    /// Whether the database numbers the rows in it.
    pub is_serial: bool,
}

/// What the values of a column are. Unless it is said otherwise, they arrive as text.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Kind {
    Boolean,
    Int8,
    Int16,
    Int32,
    Int64,
    /// Up to seven bits, which arrive as one byte.
    Bits,
    Float32,
    Float64,
    /// A decimal to which `numeric.mapping` applies. The precision is 0 if the column has none.
    Numeric {
        precision: u32,
        scale: i32,
    },
    Decimal {
        precision: u32,
        scale: i32,
    },
    Text,
    /// Bytes as they are.
    Bytes,
    /// Bytes as `\x` and hexadecimal digits.
    Hex,
    Date,
    Year,
    Time,
    Timestamp {
        has_zone: bool,
    },
    /// Connect has no type for it.
    Unsupported,
}

impl Kind {
    pub fn is_whole_number(self) -> bool {
        matches!(
            self,
            Kind::Int8
                | Kind::Int16
                | Kind::Int32
                | Kind::Int64
                | Kind::Numeric { scale: 0, .. }
                | Kind::Decimal { scale: 0, .. }
        )
    }
}

/// `numeric.mapping`.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Numeric {
    Decimal,
    PrecisionOnly,
    BestFit,
    EagerDouble,
}

/// `timestamp.granularity`, with the decimal places of a second: 6 or 9.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Granularity {
    Logical,
    Number { places: u32 },
    Digits { places: u32 },
    Iso { places: u32 },
}

pub struct Mapping {
    pub numeric: Numeric,
    pub granularity: Granularity,
    pub zone: Zone,
    /// Whether MySQL's `0000-00-00` is null rather than an error.
    pub zero_date_is_null: bool,
}

impl Mapping {
    /// What a `Kind::Numeric` becomes. Other kinds stay.
    fn resolved(&self, kind: Kind) -> Kind {
        let Kind::Numeric { precision, scale } = kind else {
            return kind;
        };
        if precision == 0 {
            return Kind::Decimal {
                precision,
                scale: OPEN_SCALE,
            };
        }

        // A negative scale adds zeros to the digits.
        let digits = precision + scale.min(0).unsigned_abs();
        let is_small = digits <= MAX_INTEGER_DIGITS;
        let integer = match digits {
            ..=2 => Kind::Int8,
            3..=4 => Kind::Int16,
            5..=9 => Kind::Int32,
            _ => Kind::Int64,
        };

        match self.numeric {
            Numeric::PrecisionOnly if is_small && scale == 0 => integer,
            Numeric::BestFit | Numeric::EagerDouble if is_small && scale <= 0 => integer,
            Numeric::BestFit if is_small => Kind::Float64,
            Numeric::EagerDouble if scale > 0 => Kind::Float64,
            _ => Kind::Decimal { precision, scale },
        }
    }

    /// `None` if the column is left out.
    pub fn schema(&self, column: &Column) -> Option<Schema> {
        let schema = match self.resolved(column.kind) {
            Kind::Boolean => Schema::new(Type::Boolean),
            Kind::Int8 | Kind::Bits => Schema::new(Type::Int8),
            Kind::Int16 => Schema::new(Type::Int16),
            Kind::Int32 => Schema::new(Type::Int32),
            Kind::Int64 => Schema::new(Type::Int64),
            Kind::Float32 => Schema::new(Type::Float32),
            Kind::Float64 => Schema::new(Type::Float64),
            Kind::Numeric { precision, scale } | Kind::Decimal { precision, scale } => {
                Schema::decimal(scale)
                    .with_parameter("connect.decimal.precision", precision.to_string())
            }
            Kind::Text => Schema::new(Type::String),
            Kind::Bytes | Kind::Hex => Schema::new(Type::Bytes),
            Kind::Date | Kind::Year => Schema::logical(Type::Int32, DATE),
            Kind::Time => Schema::logical(Type::Int32, TIME),
            Kind::Timestamp { .. } => match self.granularity {
                Granularity::Logical => Schema::logical(Type::Int64, TIMESTAMP),
                Granularity::Number { .. } => Schema::new(Type::Int64),
                Granularity::Digits { .. } | Granularity::Iso { .. } => Schema::new(Type::String),
            },
            Kind::Unsupported => return None,
        };
        Some(Schema {
            optional: column.is_nullable,
            ..schema
        })
    }

    /// `None` if the type of the field cannot hold the value.
    pub fn value(&self, kind: Kind, raw: &Bytes) -> Option<Value> {
        match kind {
            Kind::Bytes => Some(Value::Bytes(raw.clone())),
            Kind::Bits => Some(Value::Int8(i8::try_from(*raw.first()?).ok()?)),
            _ => self.parse(self.resolved(kind), str::from_utf8(raw).ok()?),
        }
    }

    fn parse(&self, kind: Kind, text: &str) -> Option<Value> {
        Some(match kind {
            Kind::Boolean => Value::Boolean(text == "t" || text == "1"),
            Kind::Int8 => Value::Int8(text.parse().ok()?),
            Kind::Int16 => Value::Int16(text.parse().ok()?),
            Kind::Int32 => Value::Int32(text.parse().ok()?),
            Kind::Int64 => Value::Int64(text.parse().ok()?),
            Kind::Float32 => Value::Float32(text.parse().ok()?),
            Kind::Float64 => Value::Float64(text.parse().ok()?),
            Kind::Decimal { scale, .. } => decimal(text, scale)?,
            Kind::Text => Value::String(text.to_owned()),
            Kind::Hex => Value::Bytes(from_hex(text.strip_prefix("\\x")?)?.into()),
            Kind::Date | Kind::Year | Kind::Timestamp { .. }
                if self.zero_date_is_null && text.starts_with("0000") =>
            {
                Value::Null
            }
            Kind::Date => {
                let days = match text {
                    "infinity" => LAST_DAY,
                    "-infinity" => FIRST_DAY,
                    _ => time::date(text)?,
                };
                Value::Int32(days.try_into().ok()?)
            }
            Kind::Year => self.parse(Kind::Date, &format!("{text}-01-01"))?,
            Kind::Time => Value::Int32((self.zone.time(text)? / 1000) as i32),
            Kind::Timestamp { .. } => self.timestamp(text)?,
            Kind::Bits | Kind::Bytes | Kind::Numeric { .. } | Kind::Unsupported => return None,
        })
    }

    fn timestamp(&self, text: &str) -> Option<Value> {
        match (self.granularity, text) {
            (Granularity::Logical, "infinity") => return Some(Value::Int64(LAST_MILLISECOND)),
            (Granularity::Logical, "-infinity") => return Some(Value::Int64(FIRST_MILLISECOND)),
            _ => {}
        }

        let moment = self.zone.timestamp(text)?;
        let count = |places: u32| i128::from(moment.micros) * 10_i128.pow(places - 6);
        Some(match self.granularity {
            Granularity::Logical => Value::Int64(moment.micros.div_euclid(1000)),
            Granularity::Number { places } => Value::Int64(count(places).try_into().ok()?),
            Granularity::Digits { places } => Value::String(count(places).to_string()),
            Granularity::Iso { places } => {
                Value::String(moment.wall_clock('T') + &"0".repeat(places as usize - 6))
            }
        })
    }
}

/// `None` for NaN, and if digits would be lost.
fn decimal(text: &str, scale: i32) -> Option<Value> {
    // The databases print no exponent, and a large one would take long to expand.
    if text.contains(['e', 'E']) {
        return None;
    }

    let number = Decimal::parse_unlimited(text)?;
    if number.scale() > i64::from(scale.max(0)) {
        return None;
    }
    let scaled = number.rescale(scale, Rounding::Down);
    Some(Value::Bytes(scaled.to_be_bytes().into()))
}

fn from_hex(digits: &str) -> Option<Vec<u8>> {
    (0..digits.len())
        .step_by(2)
        .map(|start| u8::from_str_radix(digits.get(start..start + 2)?, 16).ok())
        .collect()
}
