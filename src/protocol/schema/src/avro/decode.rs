//! Turns Avro's binary encoding into JSON.

use milena_text::json::Quoted;

use super::encode::Encoder;
use super::input::Input;
use super::model::{Avro, Kind, Type, TypeId};
use crate::decoded::{Decoded, Form};
use crate::error::{Error, Result, deeper, refuse};

struct Decoder<'a> {
    avro: &'a Avro,
    form: Form,
    input: Input<'a>,
    /// Says how the value of a union would be read back.
    encoder: Encoder<'a>,
    out: Decoded,
}

impl Avro {
    pub(crate) fn decode(&self, payload: &[u8], form: Form) -> Result<Decoded> {
        let mut decoder = Decoder {
            avro: self,
            form,
            input: Input(payload),
            encoder: Encoder::new(self),
            out: Decoded::default(),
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
    fn string(&mut self) -> Result<()> {
        let bytes = self.input.bytes()?;
        match str::from_utf8(bytes) {
            Ok(text) => self.out.put(Quoted(text)),
            Err(error) if self.form == Form::Columns => Err(Error::new(error)),
            Err(_) => {
                self.out.put('{')?;
                self.out.put_undecoded(bytes, "a string is not in UTF-8")?;
                self.out.put('}')
            }
        }
    }

    fn bytes(&mut self, of: &Type, size: usize) -> Result<()> {
        let bytes = self.input.take(size)?;
        match of.decimal_in(bytes) {
            // Zero has no decimals. Java's spelling would be `0E-8`.
            Some(_) if bytes.iter().all(|byte| *byte == 0) => self.out.put(0),
            Some(number) => self.out.put(number.to_java_string()),
            _ => self.out.put(Quoted(
                &bytes.iter().copied().map(char::from).collect::<String>(),
            )),
        }
    }

    fn value(&mut self, id: TypeId, depth: usize) -> Result<()> {
        let of = &self.avro.types[id];
        let depth = deeper(depth)?;

        match &of.kind {
            Kind::Null | Kind::Undefined => self.out.put("null"),
            Kind::Boolean => {
                let [byte] = self.input.array()?;
                self.out.put(byte != 0)
            }
            Kind::Int | Kind::Long => {
                let number = self.input.long()?;
                if self.form == Form::Columns
                    && let Some(time) = of.time_type()
                {
                    self.out.times.push((self.out.json.len(), time));
                }
                self.out.put(number)
            }
            Kind::Float => {
                let number = f32::from_le_bytes(self.input.array()?);
                self.out
                    .put_float(number.into(), format_args!("{number:?}"))
            }
            Kind::Double => {
                let number = f64::from_le_bytes(self.input.array()?);
                self.out.put_float(number, format_args!("{number:?}"))
            }
            Kind::String => self.string(),
            Kind::Bytes => {
                let size = self.input.size()?;
                self.bytes(of, size)
            }
            Kind::Fixed(size) => self.bytes(of, *size),
            Kind::Enum { symbols, .. } => {
                let symbol = self.input.choice(symbols)?;
                self.out.put(Quoted(symbol))
            }
            Kind::Union(branches) => self.union(branches, depth),
            Kind::Array(items) => self.blocks(['[', ']'], |decoder| decoder.value(*items, depth)),
            Kind::Map(values) => self.blocks(['{', '}'], |decoder| {
                let key = decoder.input.string()?;
                decoder.out.put(format_args!("{}:", Quoted(key)))?;
                decoder.value(*values, depth)
            }),
            Kind::Record { fields, .. } => {
                self.out.put('{')?;
                for (index, field) in fields.iter().enumerate() {
                    let separator = if index == 0 { "" } else { "," };
                    self.out
                        .put(format_args!("{separator}\"{}\":", field.name))?;
                    self.value(field.of, depth)
                        .map_err(|error| error.within(&field.name))?;
                }

                self.out.put('}')
            }
        }
    }

    /// Names the branch only if the value alone would not be encoded as that branch again.
    fn union(&mut self, branches: &[TypeId], depth: usize) -> Result<()> {
        let branch = *self.input.choice(branches)?;
        let start = self.out.json.len();
        self.value(branch, depth)?;

        let text = &self.out.json[start..];
        if self.form == Form::Columns || !has_rival(self.avro, branches, branch, text) {
            return Ok(());
        }
        if self.encoder.reads_as(branches, text, depth) == Some(branch) {
            return Ok(());
        }

        let opening = format!("{{{}:", Quoted(self.avro[branch].label()));
        self.out.json.insert_str(start, &opening);
        self.out.put('}')
    }

    fn blocks(
        &mut self,
        [open, close]: [char; 2],
        item: impl Fn(&mut Self) -> Result<()>,
    ) -> Result<()> {
        self.out.put(open)?;
        let mut separator = "";
        while let count @ 1.. = self.input.limited_block()? {
            for _ in 0..count {
                self.out.put(separator)?;
                separator = ",";
                item(self)?;
            }
        }
        self.out.put(close)
    }
}

/// Whether `text`, a value of `branch`, could have another reading. This only saves time, for the
/// usual union of `null` and one type.
fn has_rival(avro: &Avro, branches: &[TypeId], branch: TypeId, text: &str) -> bool {
    let starts_with_label = |id: &TypeId| {
        text.strip_prefix("{\"")
            .is_some_and(|key| key.starts_with(avro[*id].label()))
    };
    let is_alone = text == "null" || avro.only_branch(branches) == Some(branch);
    !is_alone || branches.iter().any(starts_with_label)
}
