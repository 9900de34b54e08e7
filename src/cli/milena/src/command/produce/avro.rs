//! Turns JSON into Avro's binary encoding. It reads what `milena consume --decode` prints, and
//! also unions in the form of Avro's JSON encoding, such as `{"string": "a"}`.

use milena_schema::MAX_DEPTH;
use milena_schema::avro::{Avro, Field, Kind, Type, TypeId, put_block, put_bytes, put_long};
use milena_terminal::Problem;
use milena_text::decimal::{Decimal, MAX_PRECISION, Rounding};
use milena_text::json::Json;

/// Defaults can refer to each other, and nested unions multiply the attempts.
const STEPS_MAX: usize = 10_000_000;
const BYTES_MAX: usize = 64 << 20;

/// Encodes `json` as a whole key or value.
pub fn encode(avro: &Avro, json: &Json) -> Result<Vec<u8>, Problem> {
    let root = &avro[avro.root()];
    if matches!(root.kind, Kind::Bytes) {
        // Confluent's serialisers write top-level bytes without their length.
        return bytes(root, json);
    }

    let mut out = Vec::new();
    let mut encoder = Encoder { avro, steps: 0 };
    encoder.value(avro.root(), json, 0, &mut out)?;
    Ok(out)
}

struct Encoder<'a> {
    avro: &'a Avro,
    steps: usize,
}

impl Encoder<'_> {
    fn value(
        &mut self,
        id: TypeId,
        json: &Json,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), Problem> {
        self.steps += 1;
        if depth > MAX_DEPTH || self.steps > STEPS_MAX || out.len() > BYTES_MAX {
            return Err("it is too large or too deeply nested".to_owned());
        }

        let avro = self.avro;
        let of = &avro[id];
        let unfit = || mismatch(of, json);
        match (&of.kind, json) {
            (Kind::Null, Json::Null) => {}
            (Kind::Boolean, Json::Boolean(truth)) => out.push(u8::from(*truth)),
            (Kind::Int, Json::Number(digits)) => {
                put_long(digits.parse::<i32>().map_err(|_| unfit())?.into(), out);
            }
            (Kind::Long, Json::Number(digits)) => {
                put_long(digits.parse().map_err(|_| unfit())?, out);
            }
            (Kind::Float, _) => {
                let number = float(json).ok_or_else(unfit)?;
                let narrow = number as f32;
                if narrow.is_finite() != number.is_finite() {
                    return Err(unfit());
                }
                out.extend(narrow.to_le_bytes());
            }
            (Kind::Double, _) => out.extend(float(json).ok_or_else(unfit)?.to_le_bytes()),
            (Kind::String, Json::String(text)) => put_bytes(text.as_bytes(), out),
            (Kind::Bytes, _) => put_bytes(&bytes(of, json)?, out),
            (Kind::Fixed(size), _) => out.extend(fixed(of, *size, json)?),
            (Kind::Enum { symbols, .. }, Json::String(text)) => {
                let index = symbols.iter().position(|symbol| symbol == text);
                let index =
                    index.ok_or_else(|| format!("expected one of {}", symbols.join(", ")))?;
                put_long(index as i64, out);
            }
            (Kind::Array(item_type), Json::Array(items)) => {
                put_block(items.iter(), out, |item, out| {
                    self.value(*item_type, item, depth + 1, out)
                })?;
            }
            (Kind::Map(value_type), Json::Object(members)) => {
                put_block(members.iter(), out, |(key, value), out| {
                    put_bytes(key.as_bytes(), out);
                    self.value(*value_type, value, depth + 1, out)
                })?;
            }
            (Kind::Record { fields, .. }, Json::Object(_)) => {
                self.record(fields, json, depth + 1, out)?;
            }
            (Kind::Union(branches), _) => self.union(branches, json, depth + 1, out)?,
            _ => return Err(unfit()),
        }
        Ok(())
    }

    fn record(
        &mut self,
        fields: &[Field],
        json: &Json,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), Problem> {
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
                return Err(format!("the schema has no field `{name}`"));
            }
        }

        for (field, given) in fields.iter().zip(given) {
            let written = if let Some(value) = given {
                self.value(field.of, value, depth, out)
            } else if let Some(default) = field.default_value() {
                self.value(field.of, &default, depth, out)
            } else {
                Err("it is missing, and has no default".to_owned())
            };
            written.map_err(|problem| format!("field `{}`: {problem}", field.name))?;
        }
        Ok(())
    }

    /// Takes the first branch that fits, or else the one that `{"NAME": …}` names.
    fn union(
        &mut self,
        branches: &[TypeId],
        json: &Json,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), Problem> {
        let avro = self.avro;
        let mut attempts = Vec::from_iter((0..branches.len()).map(|index| (index, json)));
        if let [(name, inner)] = json.members()
            && let Some(index) = branches.iter().position(|id| avro[*id].label() == name)
        {
            attempts.push((index, inner));
        }

        let start = out.len();
        let mut cause = None;
        for (index, json) in attempts {
            put_long(index as i64, out);
            let Err(problem) = self.value(branches[index], json, depth, out) else {
                return Ok(());
            };
            out.truncate(start);

            if avro.only_branch(branches) == Some(branches[index]) {
                cause = Some(problem);
            }
        }

        Err(cause.unwrap_or_else(|| {
            let labels = Vec::from_iter(branches.iter().map(|id| avro[*id].label()));
            format!("it fits none of {}", labels.join(", "))
        }))
    }
}

fn mismatch(of: &Type, json: &Json) -> Problem {
    match json {
        Json::Number(digits) => format!("expected {}, not {digits:.40}", of.label()),
        _ => format!("expected {}, not {}", of.label(), json.kind()),
    }
}

fn float(json: &Json) -> Option<f64> {
    match json {
        Json::Number(digits) => digits
            .parse()
            .ok()
            .filter(|number: &f64| number.is_finite()),
        Json::String(text) if matches!(&**text, "NaN" | "Infinity" | "-Infinity") => {
            text.parse().ok()
        }
        _ => None,
    }
}

/// A string has one character for each byte. A decimal may be a number.
fn bytes(of: &Type, json: &Json) -> Result<Vec<u8>, Problem> {
    match json {
        Json::String(text) => text
            .chars()
            .map(u8::try_from)
            .collect::<Result<_, _>>()
            .map_err(|_| r"bytes are written as characters up to \u00ff".to_owned()),
        Json::Number(digits) if of.logical_type() == Some("decimal") => decimal(of, digits),
        _ => Err(mismatch(of, json)),
    }
}

fn fixed(of: &Type, size: usize, json: &Json) -> Result<Vec<u8>, Problem> {
    let own = bytes(of, json)?;
    let can_be_padded = matches!(json, Json::Number(_)) && own.len() < size && size <= BYTES_MAX;
    if own.len() != size && !can_be_padded {
        return Err(format!("expected {size} bytes, not {}", own.len()));
    }

    let is_negative = own.first().is_some_and(|byte| *byte >= 0x80);
    let mut padded = vec![if is_negative { 0xff } else { 0 }; size - own.len()];
    padded.extend(own);
    Ok(padded)
}

/// The unscaled number. Nothing is rounded.
fn decimal(of: &Type, digits: &str) -> Result<Vec<u8>, Problem> {
    let precision: u32 = of.number("precision").unwrap_or_default();
    let scale: u32 = of.number("scale").unwrap_or_default();

    Decimal::parse(digits)
        .map(|number| number.normalized())
        .filter(|number| number.scale() <= i64::from(scale) && scale <= MAX_PRECISION)
        .map(|number| number.rescale(scale, Rounding::HalfUp))
        .filter(|number| number.precision() <= precision)
        .map(|number| number.to_be_bytes())
        .ok_or_else(|| format!("{digits:.40} does not fit into decimal({precision}, {scale})"))
}

#[cfg(test)]
mod tests {
    use milena_schema::{Format, Schema};

    use super::*;
    use crate::command::produce::json::parse;

    /// Encodes `json` as the one field of a record, and decodes it again.
    fn round_trip(of: &str, json: &str) -> Result<String, Problem> {
        let text =
            format!(r#"{{"type":"record","name":"R","fields":[{{"name":"f","type":{of}}}]}}"#);
        let schema = Schema::parse(Format::Avro, &text, &[]).unwrap();
        let record = format!(r#"{{"f":{json}}}"#);

        let encoded = encode(&schema.avro().unwrap(), &parse(record.as_bytes())?)?;
        let decoded = schema.decode(&encoded).unwrap();
        Ok(decoded[r#"{"f":"#.len()..decoded.len() - 1].to_owned())
    }

    const MONEY: &str =
        r#"{"type":"fixed","name":"M","size":4,"logicalType":"decimal","precision":5,"scale":2}"#;
    const WITH_DEFAULT: &str =
        r#"{"type":"record","name":"S","fields":[{"name":"n","type":"int","default":7}]}"#;

    #[test]
    fn what_is_encoded_is_decoded_again() {
        for (of, json) in [
            (r#""long""#, "-9223372036854775808"),
            (r#""float""#, "0.1"),
            (r#""double""#, r#""-Infinity""#),
            (r#""bytes""#, r#""aÿ""#),
            (r#"["null","int","long"]"#, "5000000000"),
            (r#"["null","R"]"#, r#"{"f":{"f":null}}"#),
            (
                r#"{"type":"enum","name":"E","symbols":["A","B"]}"#,
                r#""B""#,
            ),
            (r#"{"type":"array","items":"boolean"}"#, "[true,false]"),
            (r#"{"type":"map","values":"string"}"#, r#"{"a":"é"}"#),
            (MONEY, "-1.50"),
        ] {
            assert_eq!(round_trip(of, json).as_deref(), Ok(json), "{of}");
        }

        assert_eq!(round_trip(WITH_DEFAULT, "{}").unwrap(), r#"{"n":7}"#);
        assert_eq!(
            round_trip(r#"["null","int"]"#, r#"{"int":1}"#).unwrap(),
            "1"
        );
    }

    #[test]
    fn nothing_is_rounded_or_dropped() {
        for (of, json, problem) in [
            (r#""int""#, "2147483648", "expected int, not 2147483648"),
            (r#"["null","long"]"#, "1.5", "expected long, not 1.5"),
            (r#""float""#, "1e39", "expected float, not 1e39"),
            (MONEY, "0.001", "0.001 does not fit into decimal(5, 2)"),
            (MONEY, "1000", "1000 does not fit into decimal(5, 2)"),
            (WITH_DEFAULT, r#"{"m":1}"#, "the schema has no field `m`"),
        ] {
            assert_eq!(round_trip(of, json), Err(format!("field `f`: {problem}")));
        }
    }
}
