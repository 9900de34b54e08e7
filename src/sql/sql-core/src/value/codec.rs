//! Values as bytes: a tag, then the content. State stores keep these bytes, so the tags never
//! change.

use bytes::Bytes;
use milena_text::date::Moment;

use super::order::ABOVE_I64;
use super::{Decimal, MAX_VALUE_DEPTH, Value};

const NULL: u8 = 0;
const FALSE: u8 = 1;
const TRUE: u8 = 2;
const INT: u8 = 3;
const BIGINT: u8 = 4;
const DOUBLE: u8 = 5;
const DECIMAL: u8 = 6;
const STRING: u8 = 7;
const BYTES: u8 = 8;
const DATE: u8 = 9;
const TIME: u8 = 10;
const TIMESTAMP: u8 = 11;
const ARRAY: u8 = 12;
const MAP: u8 = 13;
const STRUCT: u8 = 14;
/// No persistent query has such values, so this tag stays in memory.
const MOMENT: u8 = 15;

/// Appends a zigzag varint.
fn put_number(out: &mut Vec<u8>, number: i64) {
    let mut zigzag = ((number << 1) ^ (number >> 63)) as u64;
    while zigzag >= 0x80 {
        out.push(zigzag as u8 | 0x80);
        zigzag >>= 7;
    }
    out.push(zigzag as u8);
}

fn put(out: &mut Vec<u8>, tag: u8, number: i64) {
    out.push(tag);
    put_number(out, number);
}

fn put_bytes(out: &mut Vec<u8>, tag: u8, bytes: &[u8]) {
    put(out, tag, bytes.len() as i64);
    out.extend_from_slice(bytes);
}

fn number(input: &mut &[u8]) -> Option<i64> {
    let mut zigzag = 0u64;
    for shift in (0..64).step_by(7) {
        let byte = *input.split_off_first()?;
        zigzag |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
        }
    }

    None
}

fn bytes<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(number(input)?).ok()?;
    input.split_off(..length)
}

impl Value {
    /// Appends bytes from which [`Value::decode`] restores the value with its types.
    pub fn encode(&self, out: &mut Vec<u8>) {
        self.encode_with(out, Self::encode);
    }

    /// Appends bytes that are the same exactly for equal values, such as 1 and 1.0. They do not
    /// sort like the values.
    pub fn encode_key(&self, out: &mut Vec<u8>) {
        match self {
            Self::Int(number) => put(out, BIGINT, i64::from(*number)),
            Self::Double(number) if number.is_nan() => Self::Double(f64::NAN).encode(out),
            Self::Double(number)
                if number.fract() == 0.0 && (-ABOVE_I64..ABOVE_I64).contains(number) =>
            {
                put(out, BIGINT, *number as i64);
            }
            Self::Decimal(number) => {
                // A decimal that equals an integer or a double gets the bytes of that.
                let simpler = [
                    Self::BigInt(number.to_wrapped_i64()),
                    Self::Double(number.to_f64()),
                ];
                let equal = simpler.into_iter().find(|candidate| candidate == self);
                equal
                    .unwrap_or_else(|| number.normalized().into())
                    .encode(out);
            }
            Self::Moment(moment) if moment.nanos == 0 => {
                let tag = if moment.is_time_of_day {
                    TIME
                } else {
                    TIMESTAMP
                };
                put(out, tag, moment.millis);
            }
            Self::Moment(moment) => Self::Moment(Moment {
                places: 9,
                is_utc: false,
                ..*moment
            })
            .encode(out),
            _ => self.encode_with(out, Self::encode_key),
        }
    }

    fn encode_with(&self, out: &mut Vec<u8>, part: fn(&Self, &mut Vec<u8>)) {
        match self {
            Self::Null => out.push(NULL),
            Self::Boolean(value) => out.push(if *value { TRUE } else { FALSE }),
            Self::Int(number) => put(out, INT, i64::from(*number)),
            Self::BigInt(number) => put(out, BIGINT, *number),
            Self::Double(number) => {
                out.push(DOUBLE);
                out.extend_from_slice(&number.to_be_bytes());
            }
            Self::Decimal(number) => {
                put_bytes(out, DECIMAL, &number.to_be_bytes());
                put_number(out, number.scale());
            }
            Self::String(text) => put_bytes(out, STRING, text.as_bytes()),
            Self::Bytes(bytes) => put_bytes(out, BYTES, bytes),
            Self::Date(days) => put(out, DATE, i64::from(*days)),
            Self::Time(millis) => put(out, TIME, i64::from(*millis)),
            Self::Timestamp(millis) => put(out, TIMESTAMP, *millis),
            Self::Moment(moment) => {
                put(out, MOMENT, moment.millis);
                put_number(out, moment.nanos.into());
                out.extend([
                    moment.is_time_of_day.into(),
                    moment.places,
                    moment.is_utc.into(),
                ]);
            }
            Self::Array(elements) => {
                put(out, ARRAY, elements.len() as i64);
                for element in elements.iter() {
                    part(element, out);
                }
            }
            Self::Map(entries) => {
                put(out, MAP, entries.len() as i64);
                for (key, value) in entries.iter() {
                    part(key, out);
                    part(value, out);
                }
            }
            Self::Struct(fields) => {
                put(out, STRUCT, fields.len() as i64);
                for field in fields.iter() {
                    part(field, out);
                }
            }
        }
    }

    /// Takes one value from the front of `input`; `None` if the bytes are damaged.
    pub fn decode(input: &mut &[u8]) -> Option<Self> {
        // The state of an aggregate wraps a value in a few more levels.
        Self::decode_within(input, MAX_VALUE_DEPTH + 8)
    }

    fn decode_within(input: &mut &[u8], depth: usize) -> Option<Self> {
        let depth = depth.checked_sub(1)?;
        let part = |input: &mut &[u8]| Self::decode_within(input, depth);
        let small = |input: &mut &[u8]| i32::try_from(number(input)?).ok();
        let list = |input: &mut &[u8]| {
            (0..number(input)?)
                .map(|_| part(input))
                .collect::<Option<Vec<_>>>()
        };

        Some(match *input.split_off_first()? {
            NULL => Self::Null,
            FALSE => Self::Boolean(false),
            TRUE => Self::Boolean(true),
            INT => Self::Int(small(input)?),
            BIGINT => Self::BigInt(number(input)?),
            DOUBLE => Self::Double(f64::from_be_bytes(input.split_off(..8)?.try_into().ok()?)),
            DECIMAL => {
                let unscaled = bytes(input)?;
                let scale = u32::try_from(number(input)?).ok()?;
                Decimal::from_be_bytes(unscaled, scale)?.into()
            }
            STRING => str::from_utf8(bytes(input)?).ok()?.into(),
            BYTES => Bytes::copy_from_slice(bytes(input)?).into(),
            DATE => Self::Date(small(input)?),
            TIME => Self::Time(small(input)?),
            TIMESTAMP => Self::Timestamp(number(input)?),
            MOMENT => Self::Moment(Moment {
                millis: number(input)?,
                nanos: number(input)?.try_into().ok()?,
                is_time_of_day: *input.split_off_first()? != 0,
                places: *input.split_off_first()?,
                is_utc: *input.split_off_first()? != 0,
            }),
            ARRAY => Self::array(list(input)?),
            STRUCT => Self::structure(list(input)?),
            MAP => {
                let mut entries = Vec::new();
                for _ in 0..number(input)? {
                    entries.push((part(input)?, part(input)?));
                }
                Self::map(entries)
            }
            _ => return None,
        })
    }
}
