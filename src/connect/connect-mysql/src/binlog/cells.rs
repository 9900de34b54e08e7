//! The values in a row of the log. They come out as a prepared statement would return them. Pure.

use milena_text::date::Calendar;

use super::charset::Charset;
use super::json;
use super::packed::{self, big_endian};
use crate::connection::{Failure, Fields, Result, Value as Cell, integer};

const DAY_SECONDS: u64 = 86_400;

/// How the log stores the values of a column. `prefix` counts the bytes of the length.
#[derive(Clone, PartialEq, Debug)]
pub enum Storage {
    Integer {
        bytes: usize,
        is_unsigned: bool,
    },
    Float,
    Double,
    Decimal {
        precision: u8,
        scale: u8,
    },
    Bits {
        bytes: usize,
    },
    Year,
    Date,
    Time(Fraction),
    DateTime(Fraction),
    Timestamp(Fraction),
    String {
        prefix: usize,
        charset: Charset,
    },
    /// A `BINARY`, whose zeros at the end are left out.
    Padded {
        prefix: usize,
        length: usize,
    },
    Enum {
        bytes: usize,
        labels: Vec<String>,
    },
    Set {
        bytes: usize,
        labels: Vec<String>,
    },
    Json {
        prefix: usize,
    },
}

/// The part of a time after the seconds. Each of its bytes stands for two decimal places.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Fraction {
    bytes: usize,
}

impl Fraction {
    pub fn new(places: usize) -> Result<Fraction> {
        if places > 6 {
            return Err(Failure::malformed());
        }
        Ok(Fraction {
            bytes: places.div_ceil(2),
        })
    }

    /// Splits a stored time into what comes before the fraction, and microseconds.
    fn split(self, stored: u64) -> (u64, u32) {
        let bits = 8 * self.bytes;
        let fraction = (stored & ((1 << bits) - 1)) as u32;
        (stored >> bits, fraction * 100u32.pow(3 - self.bytes as u32))
    }
}

impl Storage {
    pub fn read(&self, fields: &mut Fields<'_>) -> Result<Cell> {
        Ok(match self {
            Storage::Integer { bytes, is_unsigned } => integer(fields, *bytes, *is_unsigned)?,
            Storage::Float => Cell::Float(f32::from_le_bytes(fields.array()?)),
            Storage::Double => Cell::Double(f64::from_le_bytes(fields.array()?)),
            Storage::Decimal { precision, scale } => {
                Cell::Bytes(packed::decimal(fields, *precision, *scale)?.into_bytes())
            }
            Storage::Bits { bytes } => Cell::Bytes(fields.bytes(*bytes)?.to_vec()),
            Storage::Year => match fields.u8()? {
                0 => Cell::Int(0),
                since_1900 => Cell::Int(1900 + i64::from(since_1900)),
            },
            Storage::Date => {
                let bits = fields.unsigned(3)?;
                let year = (bits >> 9) as u16;
                let month = (bits >> 5 & 15) as u8;
                Cell::Date(year, month, (bits & 31) as u8, 0, 0, 0, 0)
            }
            Storage::Time(fraction) => {
                // The middle of the range stands for zero.
                let width = 3 + fraction.bytes;
                let signed = big_endian(fields.bytes(width)?) as i64 - (1 << (8 * width - 1));
                let (bits, micros) = fraction.split(signed.unsigned_abs());
                packed::time(signed < 0, bits, micros)
            }
            Storage::DateTime(fraction) => {
                let (bits, micros) = fraction.split(big_endian(fields.bytes(5 + fraction.bytes)?));
                packed::date_time(bits, micros)
            }
            Storage::Timestamp(fraction) => {
                let stored = big_endian(fields.bytes(4 + fraction.bytes)?);
                let (seconds, micros) = fraction.split(stored);
                timestamp(seconds, micros)
            }
            Storage::String { prefix, charset } => {
                Cell::Bytes(charset.convert(prefixed(fields, *prefix)?))
            }
            Storage::Padded { prefix, length } => {
                let mut bytes = prefixed(fields, *prefix)?.to_vec();
                bytes.resize(bytes.len().max(*length), 0);
                Cell::Bytes(bytes)
            }
            Storage::Enum { bytes, labels } => match fields.unsigned(*bytes)? as usize {
                // What a server that is not strict stores for an unknown label.
                0 => Cell::Bytes(Vec::new()),
                number => Cell::from(labels.get(number - 1).ok_or_else(unknown_label)?),
            },
            Storage::Set { bytes, labels } => {
                let bits = fields.unsigned(*bytes)?;
                if (u64::BITS - bits.leading_zeros()) as usize > labels.len() {
                    return Err(unknown_label());
                }

                let members: Vec<&str> = (0..u64::BITS)
                    .zip(labels)
                    .filter(|(bit, _)| bits >> bit & 1 == 1)
                    .map(|(_, label)| label.as_str())
                    .collect();
                Cell::Bytes(members.join(",").into_bytes())
            }
            Storage::Json { prefix } => Cell::Bytes(json::to_text(prefixed(fields, *prefix)?)?),
        })
    }
}

fn unknown_label() -> Failure {
    let text = "A row has a label that was added to its ENUM or SET without the binary log; reset the offsets of the connector";
    Failure::Unusable(text.to_owned())
}

fn prefixed<'a>(fields: &mut Fields<'a>, prefix: usize) -> Result<&'a [u8]> {
    let length = fields.unsigned(prefix)?;
    fields.bytes(length as usize)
}

/// The time in UTC. Zero seconds stand for the date 0000-00-00.
fn timestamp(seconds: u64, micros: u32) -> Cell {
    if seconds == 0 {
        return Cell::Date(0, 0, 0, 0, 0, 0, 0);
    }

    let (year, month, day) = Calendar::Iso.date_of((seconds / DAY_SECONDS) as i64);
    Cell::Date(
        year as u16,
        month as u8,
        day as u8,
        (seconds / 3600 % 24) as u8,
        (seconds / 60 % 60) as u8,
        (seconds % 60) as u8,
        micros,
    )
}
