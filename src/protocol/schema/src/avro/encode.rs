//! Turns JSON into Avro's binary encoding. Input that has two readings is refused.

use milena_text::decimal::Decimal;
use milena_text::json::{Json, Quoted, Syntax};

use super::model::{Avro, Field, Kind, Type, TypeId};
use super::output::{put_block, put_bytes, put_long};
use super::readings::readings;
use crate::decoded::{mismatch, parse_float, undecoded};
use crate::error::{Error, Result, deeper, excerpt, refuse};
use crate::{MAX_DECODED_BYTES, MAX_DEPTH};

/// Defaults can refer to each other, and nested unions multiply the attempts.
const MAX_STEPS: usize = 10_000_000;
/// Reading this many bytes counts as one step.
const BYTES_PER_STEP: usize = 16;

impl Avro {
    pub(crate) fn encode(&self, json: &Json) -> Result<Vec<u8>> {
        let mut encoder = Encoder::new(self);
        let root = &self[self.root];
        if matches!(root.kind, Kind::Bytes) {
            // Confluent's serialisers write top-level bytes without their length.
            return encoder.bytes(root, json);
        }

        let mut out = Vec::new();
        let written = encoder.value(self.root, json, 0, &mut out);
        written.map_err(|failure| failure.error)?;
        Ok(out)
    }
}

struct Failure {
    error: Error,
    /// The value has two readings, or a limit was reached. A union around it must not conclude
    /// that another branch is meant.
    may_fit: bool,
}

type Attempt<T> = std::result::Result<T, Failure>;

impl Failure {
    fn undecided(message: impl ToString) -> Failure {
        Failure {
            error: Error::new(message),
            may_fit: true,
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure {
            error,
            may_fit: false,
        }
    }
}

fn may_fit<T>(attempt: &Attempt<T>) -> bool {
    !matches!(attempt, Err(Failure { may_fit: false, .. }))
}

/// A value as one branch of a union.
struct Branch {
    index: usize,
    bytes: Vec<u8>,
    /// Whether the only key of the JSON was taken for the name of the branch.
    is_named: bool,
}

pub(super) struct Encoder<'a> {
    avro: &'a Avro,
    steps: usize,
    /// The specification gives a default one reading: the first branch that fits, and a decimal
    /// as its bytes.
    is_in_default: bool,
}

impl<'a> Encoder<'a> {
    pub fn new(avro: &'a Avro) -> Encoder<'a> {
        Encoder {
            avro,
            steps: 0,
            is_in_default: false,
        }
    }

    /// The branch that the JSON `text` is encoded as, unless it is refused.
    pub fn reads_as(&mut self, branches: &[TypeId], text: &str, depth: usize) -> Option<TypeId> {
        self.steps += text.len() / BYTES_PER_STEP;
        if self.steps > MAX_STEPS {
            return None;
        }

        let json = Json::parse(text, Syntax::Standard, MAX_DEPTH).ok()?;
        self.branch_of(branches, &json, depth)
    }

    fn branch_of(&mut self, branches: &[TypeId], json: &Json, depth: usize) -> Option<TypeId> {
        let branch = self.union(branches, json, depth).ok()?;

        // A map with the one key `map` would keep its branch, but lose that key.
        (!branch.is_named).then_some(branches[branch.index])
    }

    fn value(&mut self, id: TypeId, json: &Json, depth: usize, out: &mut Vec<u8>) -> Attempt<()> {
        let depth = deeper(depth).map_err(Failure::undecided)?;
        self.steps += 1 + json.as_str().map_or(0, str::len) / BYTES_PER_STEP;
        if self.steps > MAX_STEPS || out.len() > MAX_DECODED_BYTES {
            return Err(Failure::undecided(format!(
                "the value exceeds the limit of {MAX_STEPS} steps or {MAX_DECODED_BYTES} bytes"
            )));
        }

        let of = &self.avro[id];
        match (&of.kind, json) {
            (Kind::Array(item_type), Json::Array(items)) => {
                put_block(items.iter(), out, |item, out| {
                    self.value(*item_type, item, depth, out)
                })
            }
            (Kind::Map(value_type), Json::Object(members)) => {
                put_block(members.iter(), out, |(key, value), out| {
                    put_bytes(key.as_bytes(), out);
                    self.value(*value_type, value, depth, out)
                })
            }
            (Kind::Record { fields, .. }, Json::Object(_)) => self.record(fields, json, depth, out),
            (Kind::Union(branches), _) => {
                let branch = self.union(branches, json, depth)?;
                put_long(branch.index as i64, out);
                out.extend(branch.bytes);
                Ok(())
            }
            _ => Ok(self.simple(of, json, out)?),
        }
    }

    /// Writes a value that has no parts.
    fn simple(&self, of: &Type, json: &Json, out: &mut Vec<u8>) -> Result<()> {
        let unfit = || mismatch(of.label(), json);
        match (&of.kind, json) {
            (Kind::Null, Json::Null) => {}
            (Kind::Boolean, Json::Boolean(truth)) => out.push(u8::from(*truth)),
            (Kind::Int, Json::Number(digits)) => {
                put_long(digits.parse::<i32>().map_err(|_| unfit())?.into(), out);
            }
            (Kind::Long, Json::Number(digits)) => {
                put_long(digits.parse().map_err(|_| unfit())?, out)
            }
            (Kind::Float, _) => {
                let number: f32 = float_text(json).and_then(parse_float).ok_or_else(unfit)?;
                out.extend(number.to_le_bytes());
            }
            (Kind::Double, _) => {
                let number: f64 = float_text(json).and_then(parse_float).ok_or_else(unfit)?;
                out.extend(number.to_le_bytes());
            }
            (Kind::String, Json::String(text)) => put_bytes(text.as_bytes(), out),
            (Kind::String, _) => put_bytes(&undecoded(json).ok_or_else(unfit)?, out),
            (Kind::Bytes, _) => put_bytes(&self.bytes(of, json)?, out),
            (Kind::Fixed(size), _) => {
                let bytes = self.bytes(of, json)?;
                if bytes.len() != *size {
                    refuse!("expected {size} bytes, not {}", bytes.len());
                }
                out.extend(bytes);
            }
            (Kind::Enum { symbols, .. }, Json::String(text)) => {
                let Some(index) = symbols.iter().position(|symbol| symbol == text) else {
                    refuse!("expected one of {}", symbols.join(", "));
                };
                put_long(index as i64, out);
            }
            _ => return Err(unfit()),
        }
        Ok(())
    }

    /// A string has one character for each byte. A decimal may be a number.
    fn bytes(&self, of: &Type, json: &Json) -> Result<Vec<u8>> {
        match json {
            Json::Number(digits) if of.logical_type() == Some("decimal") => Decimal::parse(digits)
                .and_then(|number| of.decimal_bytes(&number))
                .ok_or_else(|| too_many_digits(of, digits)),
            Json::String(text) => {
                let bytes: Option<Vec<u8>> =
                    text.chars().map(|unit| unit.try_into().ok()).collect();
                let Some(bytes) = bytes else {
                    refuse!(r"bytes are written as characters up to \u00ff");
                };

                if !self.is_in_default
                    && let Some(number) = of.decimal_in(&bytes)
                {
                    check_decimal_in_quotes(of, text, &number)?;
                }
                Ok(bytes)
            }
            _ => Err(mismatch(of.label(), json)),
        }
    }

    fn record(
        &mut self,
        fields: &[Field],
        json: &Json,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Attempt<()> {
        let mut find = json.finder();
        let mut given = Vec::new();
        for (position, field) in fields.iter().enumerate() {
            given.push(find(position, &field.name));
        }

        // A misspelt field would be lost, and its default sent instead.
        if given.iter().flatten().count() < json.members().len() {
            let mut names = json.members().iter().map(|(name, _)| name);
            let is_unknown = |name: &str| fields.iter().all(|field| field.name != name);
            if let Some(name) = names.find(|name| is_unknown(name)) {
                let name = excerpt(name);
                return Err(Error::new(format!("the schema has no field `{name}`")).into());
            }
        }

        for (field, given) in fields.iter().zip(given) {
            let written = match given {
                Some(value) => self.value(field.of, value, depth, out),
                None => self.default(field, depth, out),
            };
            written.map_err(|failure| Failure {
                error: failure.error.within(&field.name),
                ..failure
            })?;
        }
        Ok(())
    }

    fn default(&mut self, field: &Field, depth: usize, out: &mut Vec<u8>) -> Attempt<()> {
        let Some(default) = field.default_value() else {
            return Err(Error::new("the field is missing, and has no default").into());
        };

        let was_in_default = std::mem::replace(&mut self.is_in_default, true);
        let written = self.value(field.of, &default, depth, out);
        self.is_in_default = was_in_default;
        written
    }

    /// The value stands alone, or names its branch as in Avro's JSON encoding: `{"long": 5}`.
    fn union(&mut self, branches: &[TypeId], json: &Json, depth: usize) -> Attempt<Branch> {
        let unnamed = self.unnamed(branches, json, depth);
        let [(name, inner)] = json.members() else {
            return unnamed;
        };
        let Some(index) = branches
            .iter()
            .position(|id| self.avro[*id].label() == name)
        else {
            return unnamed;
        };

        let named = self
            .branch(branches, index, inner, depth)
            .map(|branch| Branch {
                is_named: true,
                ..branch
            });
        if !may_fit(&unnamed) {
            return named;
        }
        if !may_fit(&named) || self.is_in_default {
            return unnamed;
        }

        // `{"long": 5}` is also a map. The name wins only if the branch has no other spelling.
        if self.branch_of(branches, inner, depth) != Some(branches[index]) {
            return named;
        }
        let other = self.avro[branches[unnamed?.index]].label();
        Err(Failure::undecided(format!(
            "the value can be read as {name} or as {other}; leave out {{\"{name}\": …}}, or put \
             {{\"{other}\": …}} around it"
        )))
    }

    fn unnamed(&mut self, branches: &[TypeId], json: &Json, depth: usize) -> Attempt<Branch> {
        let avro = self.avro;
        let mut fitting = Vec::new();
        let mut attempts = Vec::new();
        let mut cause = None;
        for (index, &id) in branches.iter().enumerate() {
            let attempt = self.branch(branches, index, json, depth);
            if self.steps > MAX_STEPS || (self.is_in_default && may_fit(&attempt)) {
                return attempt;
            }

            if may_fit(&attempt) {
                fitting.push(&avro[id]);
                attempts.push(attempt);
            } else if avro.only_branch(branches) == Some(id) {
                cause = attempt.err();
            }
        }

        match readings(&fitting, json)[..] {
            [] => Err(cause.unwrap_or_else(|| {
                let labels = Vec::from_iter(branches.iter().map(|id| avro[*id].label()));
                Error::new(format!("the value fits none of {}", labels.join(", "))).into()
            })),
            [only] => attempts.swap_remove(only),
            [first, second, ..] => {
                let first = fitting[first].label();
                let second = fitting[second].label();
                Err(Failure::undecided(format!(
                    "the value can be read as {first} or as {second}; write {{\"{first}\": …}} or \
                     {{\"{second}\": …}}"
                )))
            }
        }
    }

    fn branch(
        &mut self,
        branches: &[TypeId],
        index: usize,
        json: &Json,
        depth: usize,
    ) -> Attempt<Branch> {
        let mut bytes = Vec::new();
        self.value(branches[index], json, depth, &mut bytes)?;
        Ok(Branch {
            index,
            bytes,
            is_named: false,
        })
    }
}

fn float_text<'j>(json: &'j Json) -> Option<&'j str> {
    match json {
        Json::Number(digits) => Some(digits),
        Json::String(text) if matches!(&**text, "NaN" | "Infinity" | "-Infinity") => Some(text),
        _ => None,
    }
}

/// Avro's JSON encoding writes the bytes of a decimal in quotes, and many programs write its digits
/// so. `as_bytes` is the first reading of `text`. It counts only if `text` is nothing that a person
/// writes, such as `19.90`, `£19,90` or `n/a`.
fn check_decimal_in_quotes(of: &Type, text: &str, as_bytes: &Decimal) -> Result<()> {
    let has_digit = text.bytes().any(|byte| byte.is_ascii_digit());
    let is_legible = if has_digit {
        !text.trim().contains(char::is_control)
    } else {
        text.is_ascii() && !text.contains(char::is_control)
    };

    if is_legible {
        let as_text = match Decimal::parse(text.trim()) {
            Some(number) => format!("the number {}", excerpt(number)),
            None => "text".to_owned(),
        };
        refuse!(
            "{} can be read as {as_text} or as the bytes of {}; write the number without quotes",
            excerpt(Quoted(text)),
            excerpt(as_bytes.to_java_string())
        );
    }

    if of.decimal_bytes(as_bytes).is_none() {
        return Err(too_many_digits(of, &as_bytes.to_java_string()));
    }
    Ok(())
}

fn too_many_digits(of: &Type, digits: &str) -> Error {
    let precision: u32 = of.number("precision").unwrap_or(0);
    let scale: u32 = of.number("scale").unwrap_or(0);
    Error::new(format!(
        "{} does not fit into decimal({precision}, {scale})",
        excerpt(digits)
    ))
}
