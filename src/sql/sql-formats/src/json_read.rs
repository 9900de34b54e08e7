//! Reads JSON as values of known types. Fields that nothing asks for are checked and skipped,
//! without being copied.

use std::borrow::Cow;
use std::ops::Range;

use base64::prelude::{BASE64_STANDARD, Engine};
use milena_sql_core::{Decimal, MAX_PRECISION, Rounding, SqlType, Value, cast};
use milena_text::date::{DAY_MS, Moment, TimeType};
use milena_text::json::{self, Problem, Reader, Syntax};

use crate::Format;

const DEPTH_MAX: usize = 100;

/// A field that is read, and its place in the row.
#[derive(Clone, Debug)]
pub struct Wanted {
    pub name: String,
    pub ty: SqlType,
    pub slot: usize,
}

pub type Parsed<T> = Result<T, Box<str>>;

/// How a JSON text shows bytes in a string.
#[derive(Clone, Copy)]
pub enum BytesAs {
    Base64,
    /// One character for each byte, as in the JSON form of Avro.
    Characters,
}

impl BytesAs {
    /// For JSON that was decoded from a value in `format`.
    pub fn of(format: Format) -> BytesAs {
        if format == Format::Avro {
            BytesAs::Characters
        } else {
            BytesAs::Base64
        }
    }
}

/// What a schema says about a value in a JSON text.
#[derive(Clone, Copy)]
pub enum Meaning {
    /// A string with the bytes of the unscaled number.
    Decimal {
        scale: i32,
    },
    /// An object of `scale` and `value`.
    VariableDecimal,
    /// A number that has a unit by its name in Connect.
    Time(TimeType),
    /// A number that has a unit in Avro.
    AvroTime(TimeType),
    ZonedTimestamp,
    /// Protobuf's `confluent.type.Decimal`.
    DecimalMessage,
    /// Protobuf's `google.type.Date`.
    DateMessage,
    /// Protobuf's `google.type.TimeOfDay`.
    TimeMessage,
}

/// Where a value starts, and what it means.
pub type Mark = (usize, Meaning);

impl Meaning {
    /// The marks for the [`times`](milena_schema::Decoded::times) of a text.
    pub fn of_avro(times: Vec<(usize, TimeType)>) -> Vec<Mark> {
        times
            .into_iter()
            .map(|(start, unit)| (start, Meaning::AvroTime(unit)))
            .collect()
    }
}

/// A position in one JSON text.
#[derive(Clone)]
pub struct Parser<'a> {
    reader: Reader<'a>,
    bytes_as: BytesAs,
    /// In the order of the text.
    marks: &'a [Mark],
    /// Where the reader's bytes start in the text that the marks refer to.
    start: usize,
    /// Whether a time of Avro is a time also where any type is wanted.
    pub converts_times: bool,
    /// Whether a decimal of Connect is a number also where any type is wanted.
    pub converts_decimals: bool,
    /// Whether times keep their digits beyond milliseconds. A stream or table cannot hold those.
    pub keeps_digits: bool,
}

impl<'a> Parser<'a> {
    pub fn new(bytes: &'a [u8]) -> Parser<'a> {
        Parser::with_bytes_as(bytes, BytesAs::Base64)
    }

    #[inline]
    pub fn with_bytes_as(bytes: &'a [u8], bytes_as: BytesAs) -> Parser<'a> {
        Parser {
            reader: Reader::new(bytes, Syntax::Unchecked, DEPTH_MAX),
            bytes_as,
            marks: &[],
            start: 0,
            keeps_digits: false,
            converts_times: false,
            converts_decimals: true,
        }
    }

    /// Takes the marks of a text in which its own bytes begin at `start`.
    #[inline]
    pub fn with_marks(self, marks: &'a [Mark], start: usize) -> Parser<'a> {
        Parser {
            marks,
            start,
            ..self
        }
    }

    pub fn position(&self) -> usize {
        self.start + self.reader.position()
    }

    /// The next byte that is not white space; 0 at the end.
    #[inline]
    pub fn peek(&mut self) -> u8 {
        self.reader.peek()
    }

    #[inline]
    pub fn end(&mut self) -> Parsed<()> {
        self.reader.end().map_err(explain)
    }

    /// Calls `item` before each item; it must read or skip the value.
    pub fn array(&mut self, mut item: impl FnMut(&mut Self) -> Parsed<()>) -> Parsed<()> {
        self.reader.open_array().map_err(explain)?;
        while self.reader.next_item().map_err(explain)? {
            item(self)?;
        }
        Ok(())
    }

    /// Calls `field` with each name; it must read or skip the value.
    #[inline]
    pub fn object(&mut self, mut field: impl FnMut(&mut Self, &[u8]) -> Parsed<()>) -> Parsed<()> {
        self.reader.open_object().map_err(explain)?;
        while let Some(name) = self.reader.next_key().map_err(explain)? {
            field(self, &name)?;
        }
        Ok(())
    }

    /// Passes an object, and calls `member` with each name and the place of its value.
    pub fn places(&mut self, mut member: impl FnMut(Cow<'a, [u8]>, Range<usize>)) -> Parsed<()> {
        self.reader.open_object().map_err(explain)?;
        while let Some(name) = self.reader.next_key().map_err(explain)? {
            let length = self.raw()?.len();
            member(name, self.position() - length..self.position());
        }
        Ok(())
    }

    #[inline(always)]
    pub fn skip(&mut self) -> Parsed<()> {
        self.reader.skip().map_err(explain)
    }

    /// The text of the next value.
    pub fn raw(&mut self) -> Parsed<&'a [u8]> {
        self.reader.raw().map_err(explain)
    }

    /// Reads an object into the slots of `row`, which are NULL. A name in another case counts if
    /// the exact one is missing.
    pub fn fields(&mut self, wanted: &[Wanted], row: &mut [Value]) -> Parsed<()> {
        self.reader.open_object().map_err(explain)?;
        while let Some(name) = self.reader.next_key().map_err(explain)? {
            match find(wanted, &name, row) {
                Some(field) => self
                    .value_into(&field.ty, &mut row[field.slot])
                    .map_err(|why| format!("{}: {why}", field.name))?,
                None => self.skip()?,
            }
        }
        Ok(())
    }

    /// Like [`Parser::value`], with shortcuts for the most frequent values.
    #[inline]
    fn value_into(&mut self, ty: &SqlType, slot: &mut Value) -> Parsed<()> {
        if matches!(ty, SqlType::Any | SqlType::String)
            && self.marks.is_empty()
            && let Some(bytes) = self.reader.plain_string()
        {
            *slot = Value::string(self.text(bytes)?);
        } else if matches!(ty, SqlType::Any | SqlType::BigInt)
            && let Some(number) = self.reader.plain_integer()
        {
            *slot = Value::BigInt(number);
        } else {
            *slot = self.value(ty)?;
        }
        Ok(())
    }

    /// The content of the string that was just read.
    #[inline]
    fn text<'b>(&self, bytes: &'b [u8]) -> Parsed<&'b str> {
        str::from_utf8(bytes).map_err(|_| expected("UTF-8", self.reader.position()))
    }

    pub fn value(&mut self, ty: &SqlType) -> Parsed<Value> {
        if !self.marks.is_empty()
            && let Some(read) = self.marked_value(ty)
        {
            return read;
        }

        match (self.peek(), ty) {
            (b'"', SqlType::Boolean) => Err(mismatch("a string", ty)),
            (b'"', _) => {
                let bytes = self.reader.string().map_err(explain)?;
                from_text(self.text(&bytes)?, ty, self.bytes_as)
            }
            (b'{' | b'[', SqlType::String) => Ok(Value::string(compact(self.raw()?))),
            (b'{', _) => self.object_value(ty),
            (b'[', _) => self.array_value(ty),
            _ => match (self.reader.word().map_err(explain)?, ty) {
                (b"null", _) => Ok(Value::Null),
                (word, SqlType::String) => Ok(Value::string(String::from_utf8_lossy(word))),
                (word @ [b't' | b'f', ..], SqlType::Boolean | SqlType::Any) => {
                    Ok(Value::Boolean(word[0] == b't'))
                }
                (word, _) => {
                    number(word, ty).ok_or_else(|| mismatch(&String::from_utf8_lossy(word), ty))
                }
            },
        }
    }

    /// The next value as JSON for people. `None` if it is that already, or makes no sense.
    pub fn readable(&mut self, meaning: Meaning) -> Option<String> {
        let text = match meaning {
            Meaning::Decimal { scale } if self.peek() == b'"' => {
                return Some(self.unscaled(scale)?.to_string());
            }
            Meaning::VariableDecimal | Meaning::DecimalMessage => {
                return Some(self.scaled()?.to_string());
            }
            Meaning::Time(unit) | Meaning::AvroTime(unit) => {
                unit.format(self.value(&SqlType::BigInt).ok()?.as_i64()?)?
            }
            Meaning::DateMessage => self.value(&SqlType::Date).ok()?.to_string(),
            Meaning::TimeMessage => self.time_message().ok()?.to_string(),
            Meaning::Decimal { .. } | Meaning::ZonedTimestamp => return None,
        };
        Some(format!("\"{text}\""))
    }

    /// Reads the next value as what it means. `None` if it has no mark, or if `ty` asks for the
    /// stored form.
    fn marked_value(&mut self, ty: &SqlType) -> Option<Parsed<Value>> {
        let first = self.peek();
        let found = self
            .marks
            .binary_search_by_key(&self.position(), |(start, _)| *start);
        let (_, meaning) = self.marks[found.ok()?];
        let wants_number = ty.is_number() || (*ty == SqlType::Any && self.converts_decimals);

        // A value that is not what its schema says is read as if it had no mark.
        let mut ahead = self.clone();
        let value = match (meaning, first) {
            (Meaning::Decimal { scale }, b'"') if wants_number => {
                return self.exact(ty, |parser| parser.unscaled(scale));
            }
            (Meaning::VariableDecimal, b'{') if wants_number => {
                return self.exact(ty, Parser::scaled);
            }
            (Meaning::Time(unit) | Meaning::AvroTime(unit), b'-' | b'0'..=b'9') if ty.is_time() => {
                return Some(self.time(unit, ty));
            }
            (Meaning::AvroTime(unit), _) if self.converts_times && *ty == SqlType::Any => {
                ahead.time(unit, &time_type(unit)).ok()?
            }
            (Meaning::ZonedTimestamp, b'"') if self.keeps_digits && *ty == SqlType::Timestamp => {
                let text = ahead.value(&SqlType::String).ok()?;
                Value::Moment(Moment::parse_timestamp(text.as_str()?)?)
            }
            _ => return None,
        };
        *self = ahead;
        Some(Ok(value))
    }

    /// The decimal that `read` gives, as a `ty`. If there is none, ANY gets the stored form.
    fn exact(
        &mut self,
        ty: &SqlType,
        read: impl Fn(&mut Self) -> Option<Decimal>,
    ) -> Option<Parsed<Value>> {
        let mut ahead = self.clone();
        let value = match (read(&mut ahead), ty) {
            (exact, SqlType::Any) => Some(Value::Decimal(exact?)),
            (Some(exact), SqlType::Decimal { .. }) => decimal(&exact, ty),
            (Some(exact), _) => number(exact.to_string().as_bytes(), ty),
            (None, _) => return None,
        };
        *self = ahead;
        Some(value.ok_or_else(|| mismatch("the decimal", ty)))
    }

    /// Reads the bytes of a decimal.
    fn unscaled(&mut self, scale: i32) -> Option<Decimal> {
        decimal_of(&self.value(&SqlType::Bytes).ok()?, scale)
    }

    /// Reads an object with the bytes and the scale of a decimal.
    fn scaled(&mut self) -> Option<Decimal> {
        let parts = self
            .structure(&[("value", &SqlType::Bytes), ("scale", &SqlType::Int)])
            .ok()?;
        decimal_of(&parts[0], parts[1].as_i64()?.try_into().ok()?)
    }

    fn time_message(&mut self) -> Parsed<Moment> {
        let parts = self.structure(
            &["hours", "minutes", "seconds", "nanos"].map(|name| (name, &SqlType::Int)),
        )?;
        let [hours, minutes, seconds, nanos] =
            [0, 1, 2, 3].map(|index| parts[index].as_i64().unwrap_or(0));
        let finer = nanos.rem_euclid(1_000_000) as u32;
        Ok(Moment {
            millis: ((hours * 60 + minutes) * 60 + seconds) * 1000 + nanos.div_euclid(1_000_000),
            nanos: finer,
            is_time_of_day: true,
            places: if finer == 0 { 3 } else { 9 },
            is_utc: false,
        })
    }

    /// Converts the next number as a cast would.
    fn time(&mut self, unit: TimeType, ty: &SqlType) -> Parsed<Value> {
        let count = self.value(&SqlType::BigInt)?;
        if self.keeps_digits
            && *ty == time_type(unit)
            && let Some(moment) = count.as_i64().and_then(|count| unit.moment(count))
            // Postgres has the time 24:00.
            && (moment.places > 3 || whole(moment.millis, ty).is_none())
        {
            return Ok(Value::Moment(moment));
        }

        let millis = count.as_i64().and_then(|count| unit.millis_of(count));
        let value = millis.and_then(|millis| match (ty, unit.is_time_of_day) {
            (SqlType::Time, true) | (SqlType::Timestamp, false) => whole(millis, ty),
            (SqlType::Date, false) => whole(millis.div_euclid(DAY_MS), ty),
            (SqlType::Time, false) => whole(millis.rem_euclid(DAY_MS), ty),
            _ => None,
        });
        value.ok_or_else(|| mismatch(&format!("the time {count}"), ty))
    }

    fn elements(&mut self, ty: &SqlType) -> Parsed<Vec<Value>> {
        let mut values = Vec::new();
        self.array(|parser| {
            values.push(parser.value(ty)?);
            Ok(())
        })?;
        Ok(values)
    }

    fn array_value(&mut self, ty: &SqlType) -> Parsed<Value> {
        match ty {
            SqlType::Any => self.elements(ty).map(Value::array),
            SqlType::Array(element) => self.elements(element).map(Value::array),
            // Connect writes most maps as arrays of entries.
            SqlType::Map(key, value) => {
                let entry =
                    SqlType::structure([("key", (**key).clone()), ("value", (**value).clone())]);
                let entries = self.elements(&entry)?;
                let pairs = entries.iter().filter_map(|entry| match entry {
                    Value::Struct(pair) => Some((pair[0].clone(), pair[1].clone())),
                    _ => None,
                });
                Ok(Value::map(pairs))
            }
            _ => Err(mismatch("an array", ty)),
        }
    }

    /// Reads an object as the values of these fields. Names match as in [`Parser::fields`].
    fn structure(&mut self, fields: &[(&str, &SqlType)]) -> Parsed<Vec<Value>> {
        let mut values = vec![Value::Null; fields.len()];
        self.object(|parser, name| {
            let exact = fields
                .iter()
                .position(|(field, _)| field.as_bytes() == name);
            let is_similar = |&index: &usize| {
                let (field, _) = fields[index];
                field.as_bytes().eq_ignore_ascii_case(name) && values[index].is_null()
            };
            let Some(index) = exact.or_else(|| (0..fields.len()).find(is_similar)) else {
                return parser.skip();
            };

            let (field, ty) = fields[index];
            values[index] = parser.value(ty).map_err(|why| format!("{field}: {why}"))?;
            Ok(())
        })?;

        Ok(values)
    }

    fn object_value(&mut self, ty: &SqlType) -> Parsed<Value> {
        let (keys, values) = match ty {
            SqlType::Struct(fields) => {
                let fields = Vec::from_iter(fields.iter().map(|field| (&*field.name, &field.ty)));
                return self.structure(&fields).map(Value::structure);
            }
            SqlType::Map(keys, values) => (&**keys, &**values),
            SqlType::Any => (ty, ty),
            _ => return self.message(ty)?.ok_or_else(|| mismatch("an object", ty)),
        };

        let mut entries = Vec::new();
        self.object(|parser, name| {
            let key = from_text(&String::from_utf8_lossy(name), keys, BytesAs::Base64)?;
            entries.push((key, parser.value(values)?));
            Ok(())
        })?;

        Ok(Value::map(entries))
    }

    /// The Protobuf messages that stand for dates, times and decimals.
    fn message(&mut self, ty: &SqlType) -> Parsed<Option<Value>> {
        let int = &SqlType::Int;
        Ok(match ty {
            SqlType::Date => {
                let parts = self.structure(&[("year", int), ("month", int), ("day", int)])?;
                let [year, month, day] = [0, 1, 2].map(|index| parts[index].as_i64().unwrap_or(0));
                from_text(
                    &format!("{year:04}-{month:02}-{day:02}"),
                    ty,
                    BytesAs::Base64,
                )
                .ok()
            }
            SqlType::Time => whole(self.time_message()?.millis, ty),
            SqlType::Decimal { .. } => self.scaled().and_then(|number| decimal(&number, ty)),
            _ => None,
        })
    }
}

/// The type of SQL that is nearest to numbers in `unit`.
pub fn time_type(unit: TimeType) -> SqlType {
    if unit.is_time_of_day {
        SqlType::Time
    } else if unit == TimeType::DATE {
        SqlType::Date
    } else {
        SqlType::Timestamp
    }
}

/// The field with exactly this name, or else one in another case that has no value in `row` yet.
#[inline]
fn find<'w>(wanted: &'w [Wanted], name: &[u8], row: &[Value]) -> Option<&'w Wanted> {
    let mut found = None;
    for field in wanted {
        let field_name = field.name.as_bytes();
        if field_name.len() != name.len() {
            continue;
        }

        if field_name == name {
            return Some(field);
        } else if field_name.eq_ignore_ascii_case(name) && row[field.slot].is_null() {
            found = Some(field);
        }
    }
    found
}

#[cold]
fn explain(error: json::Error) -> Box<str> {
    let what = match error.problem {
        Problem::NoColon => "a colon",
        Problem::UnclosedArray | Problem::UnclosedObject => "a comma or a closing bracket",
        Problem::UnclosedString { .. } => "the end of a string",
        Problem::InvalidEscape { .. } => "a valid string",
        Problem::TooDeep => &format!("at most {DEPTH_MAX} levels of nesting"),
        other => other.expected(),
    };
    expected(what, error.at)
}

fn expected(what: &str, at: usize) -> Box<str> {
    format!("expected {what} at byte {at} of the JSON text").into()
}

#[cold]
fn mismatch(what: &str, ty: &SqlType) -> Box<str> {
    format!(
        "cannot read {} as {}",
        what.chars().take(60).collect::<String>(),
        ty.to_plain_string()
    )
    .into()
}

/// JSON without white space between its tokens.
fn compact(json: &[u8]) -> String {
    let mut in_string = false;
    let mut is_escaped = false;
    let mut kept = Vec::new();
    for &byte in json {
        if byte == b'"' && !is_escaped {
            in_string = !in_string;
        }
        is_escaped = byte == b'\\' && !is_escaped;
        if in_string || !byte.is_ascii_whitespace() {
            kept.push(byte);
        }
    }
    String::from_utf8_lossy(&kept).into_owned()
}

/// `None` if the number has more than [`MAX_PRECISION`] digits.
fn decimal_of(unscaled: &Value, scale: i32) -> Option<Decimal> {
    let Value::Bytes(bytes) = unscaled else {
        return None;
    };
    if bytes.len() > MAX_PRECISION as usize || scale.unsigned_abs() > MAX_PRECISION {
        return None;
    }

    let number =
        Decimal::from_be_bytes_unlimited(bytes, scale.into()).rescale(scale.max(0), Rounding::Down);
    (number.precision() <= MAX_PRECISION).then_some(number)
}

/// ksqlDB does not round what it reads.
fn decimal(number: &Decimal, ty: &SqlType) -> Option<Value> {
    let SqlType::Decimal { precision, scale } = ty else {
        return None;
    };
    let fitted = Value::Decimal(number.fit(*precision, *scale).ok()?);
    (fitted == Value::Decimal(number.clone())).then_some(fitted)
}

/// A whole number as a value of type `ty`, if it fits. Times are days or milliseconds.
#[inline]
fn whole(number: i64, ty: &SqlType) -> Option<Value> {
    match ty {
        SqlType::BigInt | SqlType::Any => Some(Value::BigInt(number)),
        SqlType::Int => number.try_into().ok().map(Value::Int),
        SqlType::Double => Some(Value::Double(number as f64)),
        SqlType::Timestamp => Some(Value::Timestamp(number)),
        SqlType::Date => number.try_into().ok().map(Value::Date),
        SqlType::Time => (0..86_400_000)
            .contains(&number)
            .then_some(Value::Time(number as i32)),
        _ => decimal(&Decimal::from_i64(number), ty),
    }
}

#[inline]
fn number(word: &[u8], ty: &SqlType) -> Option<Value> {
    // Up to 18 digits always fit into an i64.
    if (1..=18).contains(&word.len()) && word.iter().all(u8::is_ascii_digit) {
        let sum = word
            .iter()
            .fold(0, |sum, digit| sum * 10 + i64::from(digit - b'0'));
        return whole(sum, ty);
    }

    let text = str::from_utf8(word).ok()?;
    match (text.parse(), ty) {
        (Ok(number), _) => whole(number, ty),
        (_, SqlType::Any) => Value::parse_number(text),
        (_, SqlType::Double) => text.parse().ok().map(Value::Double),
        (_, SqlType::Decimal { .. }) => decimal(&Decimal::parse(text)?, ty),
        // As in ksqlDB, a fraction is cut off.
        _ => {
            let number = Decimal::parse(text)?.rescale(0, Rounding::Down);
            whole(number.unscaled().try_into().ok()?, ty)
        }
    }
}

/// Reads the content of a string, or a field of a delimited record.
#[inline]
pub fn from_text(text: &str, ty: &SqlType, bytes_as: BytesAs) -> Parsed<Value> {
    let value = match ty {
        SqlType::String | SqlType::Any => Some(Value::string(text)),
        SqlType::Bytes if matches!(bytes_as, BytesAs::Characters) => {
            Some(Value::Bytes(text.chars().map(|unit| unit as u8).collect()))
        }
        SqlType::Bytes => BASE64_STANDARD
            .decode(text)
            .ok()
            .map(|bytes| Value::Bytes(bytes.into())),
        SqlType::Boolean => text
            .trim()
            .to_ascii_lowercase()
            .parse()
            .ok()
            .map(Value::Boolean),
        SqlType::Int | SqlType::BigInt => text
            .trim()
            .parse()
            .ok()
            .and_then(|number| whole(number, ty)),
        _ if ty.is_time() => {
            let as_number = text.parse().ok().and_then(|number| whole(number, ty));
            as_number.or_else(|| cast(&Value::string(text), &SqlType::String, ty).ok())
        }
        _ => number(text.trim().as_bytes(), ty),
    };
    value.ok_or_else(|| mismatch(&format!("{text:?}"), ty))
}
