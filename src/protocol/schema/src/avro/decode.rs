//! Turns Avro's binary encoding into JSON.

use std::fmt::{Debug, Display, Write};

use milena_text::decimal::Decimal;

use super::input::Input;
use super::model::{Avro, Kind, Type, TypeId};
use crate::MAX_DECODED_BYTES;
use crate::document::Quoted;
use crate::error::{Error, Result, deeper, refuse};

/// Longer decimals are shown as bytes, because conversion takes quadratic time.
const MAX_DECIMAL_BYTES: usize = 512;

struct Decoder<'a> {
    avro: &'a Avro,
    input: Input<'a>,
    out: String,
}

impl Avro {
    pub(crate) fn decode(&self, payload: &[u8]) -> Result<String> {
        let mut decoder = Decoder {
            avro: self,
            input: Input(payload),
            out: String::new(),
        };

        let root = &self.types[self.root];
        if matches!(root.kind, Kind::Bytes) {
            // Confluent's serialisers write top-level bytes without their length.
            decoder.bytes(root, payload.len())?;
        } else {
            decoder.value(self.root, 0)?;
        }

        if !decoder.input.0.is_empty() {
            refuse!(
                "{} bytes remain after the end of the value",
                decoder.input.0.len()
            );
        }

        Ok(decoder.out)
    }
}

impl Decoder<'_> {
    fn put(&mut self, text: impl Display) -> Result<()> {
        write!(self.out, "{text}").map_err(Error::new)?;
        if self.out.len() > MAX_DECODED_BYTES {
            refuse!("the decoded record exceeds the limit of {MAX_DECODED_BYTES} bytes");
        }
        Ok(())
    }

    fn string(&mut self) -> Result<()> {
        let text = self.input.string()?;
        self.put(Quoted(text))
    }

    fn float(&mut self, number: impl Into<f64> + Debug + Copy) -> Result<()> {
        match number.into() {
            f64::INFINITY => self.put("\"Infinity\""),
            f64::NEG_INFINITY => self.put("\"-Infinity\""),
            wide if wide.is_nan() => self.put("\"NaN\""),
            _ => self.put(format_args!("{number:?}")),
        }
    }

    fn bytes(&mut self, of: &Type, size: usize) -> Result<()> {
        let bytes = self.input.take(size)?;
        match of.decimal() {
            Some((_, scale)) if size <= MAX_DECIMAL_BYTES => {
                // Zero has no decimals. Java's spelling would be `0E-8`.
                if bytes.iter().all(|byte| *byte == 0) {
                    return self.put(0);
                }
                self.put(Decimal::from_be_bytes_unlimited(bytes, scale.into()).to_java_string())
            }
            _ => self.put(Quoted(
                &bytes.iter().copied().map(char::from).collect::<String>(),
            )),
        }
    }

    fn value(&mut self, id: TypeId, depth: usize) -> Result<()> {
        let of = &self.avro.types[id];
        let depth = deeper(depth)?;

        match &of.kind {
            Kind::Null | Kind::Undefined => self.put("null"),
            Kind::Boolean => {
                let [byte] = self.input.array()?;
                self.put(byte != 0)
            }
            Kind::Int | Kind::Long => {
                let number = self.input.long()?;
                self.put(number)
            }
            Kind::Float => {
                let number = f32::from_le_bytes(self.input.array()?);
                self.float(number)
            }
            Kind::Double => {
                let number = f64::from_le_bytes(self.input.array()?);
                self.float(number)
            }
            Kind::String => self.string(),
            Kind::Bytes => {
                let size = self.input.size()?;
                self.bytes(of, size)
            }
            Kind::Fixed(size) => self.bytes(of, *size),
            Kind::Enum { symbols, .. } => {
                let symbol = self.input.choice(symbols)?;
                self.put(Quoted(symbol))
            }
            Kind::Union(branches) => {
                let branch = self.input.choice(branches)?;
                self.value(*branch, depth)
            }
            Kind::Array(items) => self.blocks(['[', ']'], |decoder| decoder.value(*items, depth)),
            Kind::Map(values) => self.blocks(['{', '}'], |decoder| {
                decoder.string()?;
                decoder.put(':')?;
                decoder.value(*values, depth)
            }),
            Kind::Record { fields, .. } => {
                self.put('{')?;
                for (index, field) in fields.iter().enumerate() {
                    let separator = if index == 0 { "" } else { "," };
                    self.put(format_args!("{separator}\"{}\":", field.name))?;
                    self.value(field.of, depth)
                        .map_err(|error| error.within(&field.name))?;
                }

                self.put('}')
            }
        }
    }

    fn blocks(
        &mut self,
        [open, close]: [char; 2],
        item: impl Fn(&mut Self) -> Result<()>,
    ) -> Result<()> {
        self.put(open)?;
        let mut separator = "";
        while let count @ 1.. = self.input.limited_block()? {
            for _ in 0..count {
                self.put(separator)?;
                separator = ",";
                item(self)?;
            }
        }
        self.put(close)
    }
}
