//! Turns Avro's binary encoding into JSON.

use std::fmt::{Debug, Display, Write};

use super::{Avro, Kind, Type, TypeId};
use crate::MAX_DECODED_BYTES;
use crate::document::Quoted;
use crate::error::{Error, Result, deeper, refuse};

/// Longer decimals are shown as bytes, because conversion takes quadratic time.
const MAX_DECIMAL_BYTES: usize = 512;

struct Decoder<'a> {
    avro: &'a Avro,
    rest: &'a [u8],
    out: String,
}

impl Avro {
    pub fn decode(&self, payload: &[u8]) -> Result<String> {
        let mut decoder = Decoder { avro: self, rest: payload, out: String::new() };
        match &self.types[self.root] {
            // Confluent's serialisers write top-level bytes without their length.
            root @ Type { kind: Kind::Bytes, .. } => decoder.bytes(root, payload.len())?,
            _ => decoder.value(self.root, 0)?,
        }
        if !decoder.rest.is_empty() {
            refuse!("{} bytes remain after the end of the value", decoder.rest.len());
        }
        Ok(decoder.out)
    }
}

impl<'a> Decoder<'a> {
    fn put(&mut self, text: impl Display) -> Result<()> {
        write!(self.out, "{text}").map_err(Error::new)?;
        if self.out.len() > MAX_DECODED_BYTES {
            refuse!("the decoded record exceeds the limit of {MAX_DECODED_BYTES} bytes");
        }
        Ok(())
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8]> {
        self.rest.split_off(..count).ok_or_else(|| Error::new("the record ends too early"))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        self.take(N)?.try_into().map_err(Error::new)
    }

    fn long(&mut self) -> Result<i64> {
        let mut zigzag = 0u64;
        for shift in (0..64).step_by(7) {
            let [byte] = self.array()?;
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
            }
        }
        refuse!("a number is longer than ten bytes")
    }

    fn size(&mut self) -> Result<usize> {
        usize::try_from(self.long()?).map_err(|_| Error::new("a length or an index is negative"))
    }

    fn choice<T>(&mut self, of: &'a [T]) -> Result<&'a T> {
        let index = self.size()?;
        of.get(index)
            .ok_or_else(|| Error::new(format!("the index {index} is outside the {} alternatives", of.len())))
    }

    fn string(&mut self) -> Result<()> {
        let size = self.size()?;
        let text = str::from_utf8(self.take(size)?).map_err(Error::new)?;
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
        let bytes = self.take(size)?;
        match of.decimal() {
            Some((_, scale)) if size <= MAX_DECIMAL_BYTES => self.put(decimal(bytes, scale as usize)),
            _ => self.put(Quoted(&bytes.iter().copied().map(char::from).collect::<String>())),
        }
    }

    fn value(&mut self, id: TypeId, depth: usize) -> Result<()> {
        let (of, depth) = (&self.avro.types[id], deeper(depth)?);
        match &of.kind {
            Kind::Null | Kind::Undefined => self.put("null"),
            Kind::Boolean => self.array().and_then(|[byte]| self.put(byte != 0)),
            Kind::Int | Kind::Long => self.long().and_then(|number| self.put(number)),
            Kind::Float => self.array().and_then(|bytes| self.float(f32::from_le_bytes(bytes))),
            Kind::Double => self.array().and_then(|bytes| self.float(f64::from_le_bytes(bytes))),
            Kind::String => self.string(),
            Kind::Bytes => self.size().and_then(|size| self.bytes(of, size)),
            Kind::Fixed(size) => self.bytes(of, *size),
            Kind::Enum { symbols, .. } => self.choice(symbols).and_then(|symbol| self.put(Quoted(symbol))),
            Kind::Union(branches) => self.choice(branches).and_then(|branch| self.value(*branch, depth)),
            Kind::Array(items) => self.blocks(['[', ']'], |decoder| decoder.value(*items, depth)),
            Kind::Map(values) => self.blocks(['{', '}'], |decoder| {
                decoder.string()?;
                decoder.put(':')?;
                decoder.value(*values, depth)
            }),
            Kind::Record { fields, .. } => {
                self.put('{')?;
                for (index, field) in fields.iter().enumerate() {
                    self.put(format_args!("{}\"{}\":", if index == 0 { "" } else { "," }, field.name))?;
                    self.value(field.of, depth).map_err(|error| error.within(&field.name))?;
                }
                self.put('}')
            }
        }
    }

    fn blocks(&mut self, [open, close]: [char; 2], item: impl Fn(&mut Self) -> Result<()>) -> Result<()> {
        self.put(open)?;
        let mut separator = "";
        loop {
            let count = self.long()?;
            match count {
                0 => return self.put(close),
                // A negative count is followed by the block's size in bytes.
                ..0 => _ = self.size()?,
                _ => {}
            }
            if count.unsigned_abs() > MAX_DECODED_BYTES as u64 {
                refuse!("a block of {count} items exceeds the limit of {MAX_DECODED_BYTES} bytes");
            }
            for _ in 0..count.unsigned_abs() {
                self.put(std::mem::replace(&mut separator, ","))?;
                item(self)?;
            }
        }
    }
}

/// A big-endian two's complement integer, divided by ten to the power of `scale`.
fn decimal(bytes: &[u8], scale: usize) -> String {
    let mut number =
        apache_avro::BigDecimal::from(-i32::from(bytes.first().is_some_and(|byte| *byte >= 0x80)));
    for byte in bytes {
        number = number * 256 + i32::from(*byte);
    }
    apache_avro::BigDecimal::new(number.into_bigint_and_exponent().0, scale as i64).to_string()
}
