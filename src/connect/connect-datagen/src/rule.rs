//! The annotation `arg.properties` of an Avro type, which says what values it gets. Pure.

use milena_schema::avro::{Kind, Type};
use milena_text::json::Json;
use milena_text::pattern::Pattern;

use crate::literal::{self, Encoder};

/// The most items, characters or bytes of one value.
const LENGTH_MAX: u64 = 1 << 16;
const DEFAULT_LENGTH: Length = Length { min: 8, end: 16 };
/// Decimals are made from numbers of 64 bits.
const DECIMAL_DIGITS_MAX: i32 = 18;

/// A clause that says what is wrong with a schema.
pub type Result<T> = std::result::Result<T, String>;

pub enum Rule {
    /// Any value of a type that has no choices of its own, such as a record or an enum.
    Any,
    /// One of these values, in Avro's encoding.
    Options(Vec<Vec<u8>>),
    Boolean {
        odds: f64,
    },
    /// `true` and `false` in turn.
    Alternating {
        first: bool,
    },
    /// From `min` up to, but without, `end`. For a decimal, its unscaled value.
    Integer {
        min: i128,
        end: i128,
    },
    Float {
        min: f64,
        end: f64,
    },
    CountedInteger(Iteration<i128>),
    CountedFloat(Iteration<f64>),
    Text(Text),
    /// Bytes or an array.
    Sized(Length),
    Map {
        length: Length,
        keys: Text,
    },
}

pub struct Text {
    pub prefix: String,
    pub middle: Middle,
    pub suffix: String,
}

pub enum Middle {
    Letters(Length),
    Matching(Pattern, Option<Length>),
    Counted(Iteration<i128>),
    Options(Vec<String>),
}

/// From `min` up to, but without, `end`.
#[derive(Clone, Copy)]
pub struct Length {
    pub min: u64,
    pub end: u64,
}

/// Counts from `initial`, and goes back to `start` when it reaches `restart`.
pub struct Iteration<T> {
    pub start: T,
    pub restart: T,
    pub step: T,
    pub initial: T,
}

impl Rule {
    pub fn of(of: &Type, encoder: &mut Encoder) -> Result<Rule> {
        let properties = of.property("arg.properties").unwrap_or(Json::Null);
        let allowed: &[&str] = match of.kind {
            _ if is_decimal(of) => &["range"],
            Kind::Boolean => &["odds", "iteration"],
            Kind::Int | Kind::Long | Kind::Float | Kind::Double => &["range", "iteration"],
            Kind::String => return text(&properties).map(Rule::Text),
            Kind::Bytes | Kind::Array(_) => &["length"],
            Kind::Map(_) => &["length", "keys"],
            _ => &[],
        };
        if let Some(options) = properties.get("options") {
            check_names(&properties, &["options"])?;
            let encode = |option| encoder.encode(of, option);
            let encoded = list(options)?.iter().map(encode);
            return Ok(Rule::Options(encoded.collect::<Result<_>>()?));
        }
        check_names(&properties, allowed)?;

        match &of.kind {
            _ if is_decimal(of) => decimal(of, &properties),
            Kind::Boolean => boolean(&properties),
            Kind::Int => integer(&properties, i32::MIN.into(), i32::MAX.into()),
            Kind::Long => integer(&properties, i64::MIN.into(), i64::MAX.into()),
            Kind::Float => float(&properties, f32::MAX.into()),
            Kind::Double => float(&properties, f64::MAX),
            Kind::Bytes | Kind::Array(_) => Ok(Rule::Sized(length(&properties)?)),
            Kind::Map(_) => Ok(Rule::Map {
                length: length(&properties)?,
                keys: text(properties.get("keys").unwrap_or(&Json::Null))?,
            }),
            Kind::Union(branches) if branches.is_empty() => Err("a union is empty".into()),
            Kind::Enum { symbols, .. } if symbols.is_empty() => Err("an enum is empty".into()),
            _ => Ok(Rule::Any),
        }
    }
}

fn is_decimal(of: &Type) -> bool {
    matches!(of.kind, Kind::Bytes | Kind::Fixed(_)) && of.logical_type() == Some("decimal")
}

fn check_names(properties: &Json, allowed: &[&str]) -> Result<()> {
    if !matches!(properties, Json::Null | Json::Object(_)) {
        return Err(format!("{properties} is not an object"));
    }

    let mut names = properties.members().iter().map(|(name, _)| name.as_ref());
    match names.find(|name| !allowed.contains(name)) {
        Some(name) => Err(format!("`{name}` is not supported in {properties}")),
        None => Ok(()),
    }
}

fn list<'a>(options: &'a Json<'a>) -> Result<&'a [Json<'a>]> {
    match options {
        Json::Array(items) if !items.is_empty() => Ok(items),
        _ => Err("`options` must be a list of values; a file is not supported".into()),
    }
}

/// The member `name` of `object`, if it has one.
fn number<T: std::str::FromStr>(object: &Json, name: &str) -> Result<Option<T>> {
    object.get(name).map(literal::number).transpose()
}

fn boolean(properties: &Json) -> Result<Rule> {
    if let Some(iteration) = properties.get("iteration") {
        let first = iteration.is_true("start");
        return Ok(Rule::Alternating { first });
    }

    match number(properties, "odds")?.unwrap_or(0.5) {
        odds @ 0.0..=1.0 => Ok(Rule::Boolean { odds }),
        _ => Err("`odds` must be from 0 to 1".into()),
    }
}

fn integer(properties: &Json, lowest: i128, highest: i128) -> Result<Rule> {
    if let Some(iteration) = properties.get("iteration") {
        return counted_integer(iteration, lowest, highest).map(Rule::CountedInteger);
    }

    let range = properties.get("range").unwrap_or(&Json::Null);
    check_names(range, &["min", "max"])?;
    let min = number(range, "min")?.unwrap_or(lowest);
    let end = number(range, "max")?.unwrap_or(highest);
    if lowest <= min && min < end && end <= highest {
        Ok(Rule::Integer { min, end })
    } else {
        Err(format!(
            "the range {range} is empty, or too wide for its type"
        ))
    }
}

fn counted_integer(iteration: &Json, lowest: i128, highest: i128) -> Result<Iteration<i128>> {
    check_names(iteration, &["start", "restart", "step", "initial"])?;
    let start: i128 = number(iteration, "start")?.ok_or("an iteration has no `start`")?;
    let step: Option<i64> = number(iteration, "step")?;
    let is_falling = step.is_some_and(|step| step < 0);
    let restart = number(iteration, "restart")?;
    let restart = restart.unwrap_or(if is_falling { lowest } else { highest });
    let initial = number(iteration, "initial")?.unwrap_or(start);

    let fits = |number: &i128| (lowest..=highest).contains(number);
    let direction = restart.cmp(&start) as i128;
    let step = step.map_or(direction, i128::from);
    if ![start, restart, initial].iter().all(fits) || direction == 0 || step.signum() != direction {
        return Err(format!("{iteration} does not count within its type"));
    }
    Ok(Iteration {
        start,
        restart,
        step,
        initial,
    })
}

fn float(properties: &Json, highest: f64) -> Result<Rule> {
    if let Some(iteration) = properties.get("iteration") {
        return counted_float(iteration, highest).map(Rule::CountedFloat);
    }

    let Some(range) = properties.get("range") else {
        return Ok(Rule::Float { min: 0.0, end: 1.0 });
    };
    check_names(range, &["min", "max"])?;
    let min = number(range, "min")?.unwrap_or(-highest);
    let end = number(range, "max")?.unwrap_or(highest);
    if -highest <= min && min < end && end <= highest {
        Ok(Rule::Float { min, end })
    } else {
        Err(format!(
            "the range {range} is empty, or too wide for its type"
        ))
    }
}

fn counted_float(iteration: &Json, highest: f64) -> Result<Iteration<f64>> {
    check_names(iteration, &["start", "restart", "step", "initial"])?;
    let start: f64 = number(iteration, "start")?.ok_or("an iteration has no `start`")?;
    let step: Option<f64> = number(iteration, "step")?;
    let restart = number(iteration, "restart")?;
    let restart = restart.unwrap_or(highest.copysign(step.unwrap_or(1.0)));
    let step = step.unwrap_or((restart - start).signum());

    if restart == start || step == 0.0 || step.signum() != (restart - start).signum() {
        return Err(format!("{iteration} never reaches its `restart`"));
    }
    Ok(Iteration {
        start,
        restart,
        step,
        initial: number(iteration, "initial")?.unwrap_or(start),
    })
}

fn decimal(of: &Type, properties: &Json) -> Result<Rule> {
    let precision: i32 = of.number("precision").unwrap_or(DECIMAL_DIGITS_MAX);
    let limit = 10_i128.pow(precision.clamp(1, DECIMAL_DIGITS_MAX) as u32);
    let unit = 10_f64.powi(of.number("scale").unwrap_or(0));
    let unscaled = |number: f64| (number * unit).round() as i128;

    let range = properties.get("range").unwrap_or(&Json::Null);
    check_names(range, &["min", "max"])?;
    let min = number(range, "min")?.map_or(0, unscaled);
    let end = number(range, "max")?.map_or(limit, unscaled);
    if -limit < min && min < end && end <= limit {
        Ok(Rule::Integer { min, end })
    } else {
        Err(format!(
            "the range {range} is empty, or too wide for its type"
        ))
    }
}

fn length(properties: &Json) -> Result<Length> {
    let (min, end) = match properties.get("length") {
        None => return Ok(DEFAULT_LENGTH),
        Some(range @ Json::Object(_)) => {
            check_names(range, &["min", "max"])?;
            let min: u64 = number(range, "min")?.unwrap_or(0);
            let default_end = min.saturating_add(DEFAULT_LENGTH.end);
            (min, number(range, "max")?.unwrap_or(default_end))
        }
        Some(exact) => {
            let exact: u64 = literal::number(exact)?;
            (exact, exact.saturating_add(1))
        }
    };

    if min < end && end <= LENGTH_MAX + 1 {
        Ok(Length { min, end })
    } else {
        Err(format!("a `length` is empty, or above {LENGTH_MAX}"))
    }
}

fn text(properties: &Json) -> Result<Text> {
    let (names, middle): (&[&str], _) = if let Some(options) = properties.get("options") {
        let texts = list(options)?.iter().map(|option| {
            let text = option.as_str().ok_or(format!("{option} is not a string"))?;
            Ok(text.to_owned())
        });
        (&["options"], Middle::Options(texts.collect::<Result<_>>()?))
    } else if let Some(regex) = properties.text("regex") {
        let pattern = Pattern::new(regex).map_err(|error| format!("`{regex}`: {error}"))?;
        let length = properties.get("length").map(|_| length(properties));
        (
            &["regex", "length"],
            Middle::Matching(pattern, length.transpose()?),
        )
    } else if let Some(iteration) = properties.get("iteration") {
        let counted = counted_integer(iteration, i64::MIN.into(), i64::MAX.into())?;
        (&["iteration"], Middle::Counted(counted))
    } else {
        (&["length"], Middle::Letters(length(properties)?))
    };
    check_names(properties, &[names, &["prefix", "suffix"]].concat())?;

    Ok(Text {
        prefix: properties.text("prefix").unwrap_or_default().to_owned(),
        middle,
        suffix: properties.text("suffix").unwrap_or_default().to_owned(),
    })
}

impl Iteration<i128> {
    pub fn value(&self, count: u64) -> i128 {
        let steps = self.step.saturating_mul(count.into());
        let distance = steps.saturating_add(self.initial - self.start);
        let span = self.restart - self.start;
        let direction = span.signum();
        self.start + direction * distance.saturating_mul(direction).rem_euclid(span)
    }
}

impl Iteration<f64> {
    pub fn value(&self, count: u64) -> f64 {
        let distance = self.initial - self.start + self.step * count as f64;
        self.start + distance % (self.restart - self.start)
    }
}
