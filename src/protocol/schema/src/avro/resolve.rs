//! Converts a record from its writer's Avro schema to a reader's.

use super::compatibility::{kinds_match, names_match};
use super::input::Input;
use super::model::{Avro, Field, Kind, TypeId};
use super::output::{put_bytes, put_long};
use crate::MAX_DECODED_BYTES;
use crate::document::Json;
use crate::error::{Error, Result, deeper, refuse};

struct Resolver<'a> {
    writer: &'a Avro,
    input: Input<'a>,
    /// Values and bytes of defaults. Neither needs any input.
    produced: usize,
}

impl Avro {
    /// The encoding of the same value for `reader`, whose defaults, aliases and promotions apply.
    pub fn resolve(&self, payload: &[u8], reader: &Avro) -> Result<Vec<u8>> {
        let mut out = Vec::with_capacity(payload.len());
        let mut resolver = Resolver {
            writer: self,
            input: Input(payload),
            produced: 0,
        };
        resolver.value(self.root, (reader, reader.root), 0, &mut out)?;
        Ok(out)
    }

    /// Appends the encoding of a default. `None` if it is not a value of the type `id`.
    fn put_default(&self, id: TypeId, value: &Json, out: &mut Vec<u8>) -> Option<()> {
        if out.len() > MAX_DECODED_BYTES {
            return None;
        }

        let float = || {
            value
                .as_number::<f64>()
                .or_else(|| value.as_str()?.parse().ok())
        };

        match (&self.types[id].kind, value) {
            (Kind::Null, _) => {}
            (Kind::Boolean, Json::Bool(value)) => out.push(u8::from(*value)),
            (Kind::Int | Kind::Long, _) => put_long(value.as_number()?, out),
            (kind @ (Kind::Float | Kind::Double), _) => put_float(kind, float()?, out),
            (Kind::String, Json::String(text)) => put_bytes(text.as_bytes(), out),
            (Kind::Bytes, Json::String(text)) => put_bytes(&latin1(text)?, out),
            (Kind::Fixed(size), Json::String(text)) => {
                out.extend(latin1(text).filter(|bytes| bytes.len() == *size)?)
            }
            (Kind::Enum { symbols, .. }, Json::String(text)) => {
                let index = symbols.iter().position(|symbol| symbol == text)?;
                put_long(index as i64, out);
            }
            (Kind::Union(branches), _) => {
                let index = branches
                    .iter()
                    .position(|branch| self.fits(*branch, value, 0, &mut 0) == Ok(true))?;
                put_long(index as i64, out);
                self.put_default(branches[index], value, out)?;
            }
            (Kind::Array(item_type), Json::Array(items)) => {
                for item in items {
                    put_long(1, out);
                    self.put_default(*item_type, item, out)?;
                }
                put_long(0, out);
            }
            (Kind::Map(item_type), Json::Object(map)) => {
                for (key, item) in map.entries() {
                    put_long(1, out);
                    put_bytes(key.as_bytes(), out);
                    self.put_default(*item_type, item, out)?;
                }
                put_long(0, out);
            }
            (Kind::Record { fields, .. }, Json::Object(record)) => {
                for field in fields {
                    let item = record.get(&field.name).or(field.default.as_ref())?;
                    self.put_default(field.of, item, out)?;
                }
            }
            _ => return None,
        }

        Some(())
    }
}

impl Resolver<'_> {
    fn count(&mut self, amount: usize) -> Result<()> {
        self.produced += amount;
        if self.produced > MAX_DECODED_BYTES {
            refuse!("the record expands beyond the limit of {MAX_DECODED_BYTES} values");
        }
        Ok(())
    }

    fn value(
        &mut self,
        from: TypeId,
        (reader, to): (&Avro, TypeId),
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let written = &self.writer.types[from];
        let expected = &reader.types[to];
        let depth = deeper(depth)?;

        let mismatch = || {
            Error::new(format!(
                "the reader's {} cannot read the writer's {}",
                expected.label(),
                written.label()
            ))
        };

        self.count(1)?;
        match (&written.kind, &expected.kind) {
            (Kind::Union(branches), _) => {
                let branch = *self.input.choice(branches)?;
                self.value(branch, (reader, to), depth, out)?;
            }
            (_, Kind::Union(branches)) => {
                // A branch of the same type is preferred to one that needs a promotion or an alias.
                let types = branches
                    .iter()
                    .map(|branch| &reader.types[*branch])
                    .enumerate();
                let readable = types.filter(|(_, branch)| {
                    kinds_match(branch, written) && names_match(branch, written)
                });
                let (index, _) = readable
                    .min_by_key(|(_, branch)| branch.label() != written.label())
                    .ok_or_else(mismatch)?;
                put_long(index as i64, out);
                self.value(from, (reader, branches[index]), depth, out)?;
            }
            _ if !kinds_match(expected, written) => return Err(mismatch()),
            (Kind::Null, _) => {}
            (Kind::Boolean, _) => out.extend(self.input.take(1)?),
            (Kind::Int | Kind::Long, Kind::Int | Kind::Long) => put_long(self.input.long()?, out),
            (Kind::Int | Kind::Long, kind) => put_float(kind, self.input.long()? as f64, out),
            (Kind::Float, kind) => {
                put_float(kind, f32::from_le_bytes(self.input.array()?).into(), out)
            }
            (Kind::Double, _) => out.extend(self.input.take(8)?),
            (Kind::Bytes | Kind::String, _) => put_bytes(self.input.bytes()?, out),
            (Kind::Fixed(size), Kind::Fixed(same)) if size == same => {
                out.extend(self.input.take(*size)?)
            }
            (
                Kind::Enum { symbols, .. },
                Kind::Enum {
                    symbols: known,
                    default,
                },
            ) => {
                let symbol = self.input.choice(symbols)?;
                let position = |wanted: &String| known.iter().position(|each| each == wanted);
                match position(symbol).or_else(|| default.as_ref().and_then(position)) {
                    Some(index) => put_long(index as i64, out),
                    None => refuse!("the reader's enum lacks `{symbol}` and has no default"),
                }
            }
            (Kind::Array(from), Kind::Array(to)) | (Kind::Map(from), Kind::Map(to)) => {
                while let count @ 1.. = self.input.limited_block()? {
                    put_long(count as i64, out);
                    for _ in 0..count {
                        if let Kind::Map(_) = written.kind {
                            put_bytes(self.input.bytes()?, out);
                        }
                        self.value(*from, (reader, *to), depth, out)?;
                    }
                }

                put_long(0, out);
            }
            (Kind::Record { fields, .. }, _) => {
                self.record(fields, (reader, expected.fields()), depth, out)?
            }
            _ => return Err(mismatch()),
        }

        Ok(())
    }

    fn record(
        &mut self,
        written: &[Field],
        (reader, expected): (&Avro, &[Field]),
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let mut values = vec![None; expected.len()];
        let mut next = 0;
        for field in written {
            let index = find_field(expected, &field.name, next);
            let target = match index {
                Some(index) => (reader, expected[index].of),
                // A field that the reader lacks is read with its own type, and dropped.
                None => (self.writer, field.of),
            };

            let mut value = Vec::new();
            self.value(field.of, target, depth, &mut value)
                .map_err(|error| error.within(&field.name))?;
            if let Some(index) = index {
                values[index] = Some(value);
                next = index + 1;
            }
        }

        for (field, value) in expected.iter().zip(values) {
            if let Some(value) = value {
                out.extend(value);
                continue;
            }

            let start = out.len();
            let mut steps = 0;

            // A default that fits is also finite.
            let is_written = match &field.default {
                Some(default) if reader.fits(field.of, default, depth, &mut steps) == Ok(true) => {
                    reader.put_default(field.of, default, out).is_some()
                }
                _ => false,
            };
            if !is_written {
                refuse!(
                    "the record lacks the field `{}`, which has no valid default",
                    field.name
                );
            }

            self.count(steps + out.len() - start)?;
        }

        Ok(())
    }
}

/// The position of the field that has `name` as its name, or else as an alias. Fields mostly keep
/// their order, so the search begins at `start`, after the last match.
fn find_field(fields: &[Field], name: &String, start: usize) -> Option<usize> {
    for index in (start..fields.len()).chain(0..start) {
        if fields[index].name == *name {
            return Some(index);
        }
    }
    fields.iter().position(|field| field.aliases.contains(name))
}

/// A default of `bytes` or `fixed` has one character for each byte.
fn latin1(text: &str) -> Option<Vec<u8>> {
    text.chars()
        .map(|character| u8::try_from(character).ok())
        .collect()
}

fn put_float(kind: &Kind, number: f64, out: &mut Vec<u8>) {
    match kind {
        Kind::Float => out.extend((number as f32).to_le_bytes()),
        _ => out.extend(number.to_le_bytes()),
    }
}
