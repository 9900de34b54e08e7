//! Makes up the values of a schema. Pure.
//!
//! It writes Avro's encoding, and reads that as `AvroConverter` does. So unions, enums and logical
//! types become the same Connect types as there.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_connect_api::{Data, Schema, Value};
use milena_connect_convert::{AvroDecoder, value_weight};
use milena_machine::{Choose, Rng, SplitMix64};
use milena_schema::avro::{Avro, Kind, TypeId, put_block, put_bytes, put_long};
use milena_schema::{Format, MAX_DEPTH};
use milena_text::decimal::Decimal;
use milena_text::pattern::Pattern;

use crate::literal::Encoder;
use crate::rule::{Length, Middle, Result, Rule, Text};

/// The most bytes of a record. Each value counts as one more, and so does each step in a `regex`.
const RECORD_BYTES_MAX: usize = 1 << 20;
/// How often `*`, `+` and `{n,}` repeat at most beyond their minimum, unless a `length` is given.
const OPEN_REPEATS_MAX: u32 = 8;

pub struct Generator {
    avro: Arc<Avro>,
    /// One for each type.
    rules: Vec<Rule>,
    decoder: AvroDecoder,
    /// The place of the field that is the key.
    key_field: Option<usize>,
}

pub struct Generated {
    pub key: Data,
    pub value: Data,
    /// The bytes that it takes in memory, plus the steps that it has taken to make.
    pub cost: usize,
}

impl Generator {
    pub fn new(schema_text: &str, key_field: Option<&str>) -> Result<Generator> {
        let parsed = milena_schema::Schema::parse(Format::Avro, schema_text, &[]);
        let schema = parsed.map_err(|error| error.to_string())?;
        let avro = schema.avro().expect("it was parsed as Avro");
        if !matches!(avro[avro.root()].kind, Kind::Record { .. }) {
            return Err("it is not a record".to_owned());
        }

        let mut encoder = Encoder::new(&avro);
        let rules = avro.types().iter().map(|of| Rule::of(of, &mut encoder));
        let rules = rules.collect::<Result<_>>()?;
        let decoder = AvroDecoder::new(&schema).map_err(|error| error.to_string())?;
        let place_of = |name| {
            let place = decoder.schema().position(name);
            place.ok_or(format!("it has no field `{name}` for schema.keyfield"))
        };

        Ok(Generator {
            key_field: key_field.map(place_of).transpose()?,
            avro,
            rules,
            decoder,
        })
    }

    /// The record with the number `count`. It depends on nothing else than that and `random`.
    pub fn record(&self, count: u64, random: &mut SplitMix64) -> Result<Generated> {
        let mut writer = Writer {
            generator: self,
            count,
            random,
            steps_left: RECORD_BYTES_MAX,
        };
        let mut bytes = Vec::new();
        writer.value(self.avro.root(), 0, &mut bytes)?;
        let steps = RECORD_BYTES_MAX - writer.steps_left;

        let schema = self.decoder.schema();
        let decoded = self.decoder.decode(&bytes);
        let value = decoded.map_err(|error| error.to_string())?;
        Ok(Generated {
            key: self.key(schema, &value),
            cost: value_weight(&value) + steps,
            value: Data::new(schema, value),
        })
    }

    fn key(&self, schema: &Schema, value: &Value) -> Data {
        match (self.key_field, value) {
            (Some(place), Value::Struct(values)) => {
                Data::new(&schema.fields()[place].schema, values[place].clone())
            }
            _ => Data::default(),
        }
    }
}

struct Writer<'a> {
    generator: &'a Generator,
    count: u64,
    random: &'a mut SplitMix64,
    /// Nulls and empty records have no bytes, but take time.
    steps_left: usize,
}

impl Writer<'_> {
    fn value(&mut self, id: TypeId, depth: usize, out: &mut Vec<u8>) -> Result<()> {
        self.spend(1)?;
        if depth > MAX_DEPTH || out.len() > self.steps_left {
            return Err(too_large());
        }

        let generator = self.generator;
        let kind = &generator.avro[id].kind;
        match (&generator.rules[id], kind) {
            (Rule::Options(options), _) => out.extend(self.choose(options)),
            (Rule::Boolean { odds }, _) => out.push((self.fraction() < *odds).into()),
            (Rule::Alternating { first }, _) => {
                out.push((*first == self.count.is_multiple_of(2)).into());
            }
            (Rule::Integer { min, end }, _) => {
                let number = min + i128::from(self.random.below((end - min) as u64));
                put_integer(kind, number as i64, out)?;
            }
            (Rule::CountedInteger(iteration), _) => {
                put_long(iteration.value(self.count) as i64, out);
            }
            (Rule::Float { min, end }, _) => {
                // `end - min` may be infinite.
                let fraction = self.fraction();
                put_float(kind, min * (1.0 - fraction) + end * fraction, out);
            }
            (Rule::CountedFloat(iteration), _) => put_float(kind, iteration.value(self.count), out),
            (Rule::Text(text), _) => put_bytes(self.text(text)?.as_bytes(), out),
            (Rule::Sized(length), Kind::Array(items)) => {
                put_block(0..self.length(*length), out, |_, out| {
                    self.value(*items, depth + 1, out)
                })?;
            }
            (Rule::Sized(length), _) => {
                let mut bytes = vec![0; self.length(*length)];
                self.random.fill_bytes(&mut bytes);
                put_bytes(&bytes, out);
            }
            (Rule::Map { length, keys }, Kind::Map(values)) => {
                let keys = self.distinct_texts(keys, *length)?;
                put_block(keys.iter(), out, |key, out| {
                    put_bytes(key.as_bytes(), out);
                    self.value(*values, depth + 1, out)
                })?;
            }
            (_, Kind::Record { fields, .. }) => {
                for field in fields {
                    self.value(field.of, depth + 1, out)?;
                }
            }
            (_, Kind::Union(branches)) => {
                let place = self.random.index(branches.len());
                put_long(place as i64, out);
                self.value(branches[place], depth + 1, out)?;
            }
            (_, Kind::Enum { symbols, .. }) => {
                let place = self.random.index(symbols.len());
                self.spend(symbols[place].len())?;
                put_long(place as i64, out);
            }
            (_, Kind::Fixed(size)) if *size > RECORD_BYTES_MAX => return Err(too_large()),
            (_, Kind::Fixed(size)) => {
                let start = out.len();
                out.resize(start + size, 0);
                self.random.fill_bytes(&mut out[start..]);
            }
            // Null has no bytes.
            _ => {}
        }
        Ok(())
    }

    fn text(&mut self, text: &Text) -> Result<String> {
        let middle = match &text.middle {
            Middle::Options(options) => self.choose(options).clone(),
            Middle::Counted(iteration) => iteration.value(self.count).to_string(),
            Middle::Letters(length) => (0..self.length(*length))
                .map(|_| char::from(b'a' + self.random.below(26) as u8))
                .collect(),
            Middle::Matching(pattern, None) => self.example(pattern, OPEN_REPEATS_MAX)?,
            Middle::Matching(pattern, Some(length)) => self.example_of_length(pattern, *length)?,
        };
        Ok(format!("{}{middle}{}", text.prefix, text.suffix))
    }

    fn example(&mut self, pattern: &Pattern, open_repeats_max: u32) -> Result<String> {
        let mut below = |bound| self.random.below(bound);
        let example = pattern.example(open_repeats_max, &mut self.steps_left, &mut below);
        example
            .map_err(|error| format!("the `regex` `{}` gives no text: {error}", pattern.as_str()))
    }

    /// Draws texts until one has the length, or the steps are used up.
    fn example_of_length(&mut self, pattern: &Pattern, length: Length) -> Result<String> {
        loop {
            let text = self.example(pattern, length.end as u32)?;
            if (length.min..length.end).contains(&(text.chars().count() as u64)) {
                return Ok(text);
            }
        }
    }

    /// The keys of a map. It is shorter than `length` if some are drawn twice.
    fn distinct_texts(&mut self, rule: &Text, length: Length) -> Result<BTreeSet<String>> {
        let mut texts = BTreeSet::new();
        for _ in 0..self.length(length) {
            let text = self.text(rule)?;
            self.spend(1 + text.len())?;
            texts.insert(text);
        }
        Ok(texts)
    }

    fn spend(&mut self, steps: usize) -> Result<()> {
        self.steps_left = self.steps_left.checked_sub(steps).ok_or_else(too_large)?;
        Ok(())
    }

    fn choose<'t, T>(&mut self, options: &'t [T]) -> &'t T {
        &options[self.random.index(options.len())]
    }

    fn length(&mut self, length: Length) -> usize {
        self.random.between(length.min, length.end - 1) as usize
    }

    /// From 0 up to, but without, 1.
    fn fraction(&mut self) -> f64 {
        const STEPS: u64 = 1 << 53;
        self.random.below(STEPS) as f64 / STEPS as f64
    }
}

/// An integer, or the unscaled value of a decimal.
fn put_integer(kind: &Kind, number: i64, out: &mut Vec<u8>) -> Result<()> {
    let as_decimal = || Decimal::from_i64(number).to_be_bytes();
    match kind {
        Kind::Bytes => put_bytes(&as_decimal(), out),
        Kind::Fixed(size) => {
            let bytes = as_decimal();
            if *size < bytes.len() || *size > RECORD_BYTES_MAX {
                return Err("a decimal does not fit its `size`".to_owned());
            }

            let sign = if number < 0 { 0xff } else { 0 };
            out.resize(out.len() + size - bytes.len(), sign);
            out.extend(bytes);
        }
        _ => put_long(number, out),
    }
    Ok(())
}

fn put_float(kind: &Kind, number: f64, out: &mut Vec<u8>) {
    match kind {
        Kind::Float => out.extend((number as f32).to_le_bytes()),
        _ => out.extend(number.to_le_bytes()),
    }
}

fn too_large() -> String {
    format!("a record would have over {RECORD_BYTES_MAX} bytes or {MAX_DEPTH} levels")
}
