//! Chooses the directory of a record below that of its topic. Pure.

use milena_connect_api::{Config, Data, Error, Problem, Result, Schema, SinkRecord, Value};
use milena_text::date::DAY_MS;
use milena_text::date::iso::parse_timestamp;
use milena_zone::Zone;

use crate::keys::{invalid, positive, text};
use crate::names::escape;
use crate::time::PathFormat;

const PACKAGE: &str = "io.confluent.connect.storage.partitioner.";
const HOUR_MS: i64 = 3_600_000;
/// About three million years. The calendar's arithmetic has room for that.
const TIME_MAX: u64 = 100_000_000_000_000_000;

/// The value of `partitioner.class`, with its keys.
pub enum Partitioner {
    /// By the partition of the topic.
    Default,
    /// By the values of these fields.
    Fields(Vec<String>),
    Time(ByTime),
}

/// Directories for spans of time.
pub struct ByTime {
    source: TimeSource,
    span_ms: i64,
    format: PathFormat,
    zone: Zone,
}

enum TimeSource {
    WallClock,
    Record,
    Field(String),
}

impl Partitioner {
    pub fn read(config: &Config, zone: &Zone) -> std::result::Result<Partitioner, Problem> {
        let delimiter = text(config, "directory.delim");
        let daily = format!("'year'=YYYY{delimiter}'month'=MM{delimiter}'day'=dd");

        let (span_ms, pattern) = match text(config, "partitioner.class").strip_prefix(PACKAGE) {
            Some("DefaultPartitioner") => return Ok(Partitioner::Default),
            Some("FieldPartitioner") => return Partitioner::of_fields(config),
            Some("DailyPartitioner") => (Some(DAY_MS), daily),
            Some("HourlyPartitioner") => (Some(HOUR_MS), format!("{daily}{delimiter}'hour'=HH")),
            Some("TimeBasedPartitioner") => (
                positive(config, "partition.duration.ms"),
                text(config, "path.format").to_owned(),
            ),
            _ => {
                let reason = format!(
                    "The classes in {PACKAGE}* are DefaultPartitioner, FieldPartitioner, \
                     TimeBasedPartitioner, DailyPartitioner and HourlyPartitioner"
                );
                return Err(invalid(config, "partitioner.class", reason));
            }
        };

        let Some(span_ms) = span_ms.filter(|span| span.unsigned_abs() <= TIME_MAX) else {
            let reason = "The TimeBasedPartitioner needs a duration above zero";
            return Err(invalid(config, "partition.duration.ms", reason));
        };
        Ok(Partitioner::Time(ByTime {
            source: time_source(config)?,
            span_ms,
            format: path_format(config, &pattern)?,
            zone: zone.clone(),
        }))
    }

    fn of_fields(config: &Config) -> std::result::Result<Partitioner, Problem> {
        let fields = config.list("partition.field.name");
        if fields.is_empty() {
            let reason = "The FieldPartitioner needs a field";
            return Err(invalid(config, "partition.field.name", reason));
        }
        Ok(Partitioner::Fields(
            fields.into_iter().map(str::to_owned).collect(),
        ))
    }

    /// Whether directories depend on when records are read.
    pub fn uses_wall_clock(&self) -> bool {
        matches!(
            self,
            Partitioner::Time(ByTime {
                source: TimeSource::WallClock,
                ..
            })
        )
    }

    /// The time of `record`. It is `now` unless the record decides.
    pub fn time(&self, record: &SinkRecord, now: i64) -> Result<i64> {
        let Partitioner::Time(by_time) = self else {
            return Ok(now);
        };

        match &by_time.source {
            TimeSource::WallClock => Ok(now),
            TimeSource::Record => timestamp_of(record),
            TimeSource::Field(name) => {
                within_calendar(time_in(&record.record.value, name, &by_time.zone)?)
            }
        }
    }

    /// The directories of `record`, which has `time`, from the outside in.
    pub fn directories(&self, record: &SinkRecord, time: i64) -> Result<Vec<String>> {
        match self {
            Partitioner::Default => Ok(vec![format!("partition={}", record.origin.partition)]),
            Partitioner::Fields(names) => {
                let value = &record.record.value;
                names
                    .iter()
                    .map(|name| field_directory(value, name))
                    .collect()
            }
            Partitioner::Time(by_time) => {
                let local = by_time.zone.local(time);
                let start = local - local.rem_euclid(by_time.span_ms);
                Ok(vec![by_time.format.format(start)])
            }
        }
    }
}

/// The timestamp of `record`, if a directory can be named after it.
pub fn timestamp_of(record: &SinkRecord) -> Result<i64> {
    let missing = || Error::Data("the record has no timestamp".to_owned());
    within_calendar(record.record.timestamp.ok_or_else(missing)?)
}

fn within_calendar(time: i64) -> Result<i64> {
    if time.unsigned_abs() > TIME_MAX {
        let message = "the record's time is too far from 1970 to be in milliseconds";
        return Err(Error::Data(message.to_owned()));
    }
    Ok(time)
}

fn time_source(config: &Config) -> std::result::Result<TimeSource, Problem> {
    let given = text(config, "timestamp.extractor");
    let short = given
        .strip_prefix(PACKAGE)
        .and_then(|class| class.strip_prefix("TimeBasedPartitioner$"))
        .and_then(|class| class.strip_suffix("TimestampExtractor"));

    match short.unwrap_or(given) {
        "Wallclock" => Ok(TimeSource::WallClock),
        "Record" => Ok(TimeSource::Record),
        "RecordField" => Ok(TimeSource::Field(
            text(config, "timestamp.field").to_owned(),
        )),
        _ => {
            let reason = "String must be one of: Wallclock, Record, RecordField";
            Err(invalid(config, "timestamp.extractor", reason))
        }
    }
}

fn path_format(config: &Config, pattern: &str) -> std::result::Result<PathFormat, Problem> {
    let refuse = |reason: &str| invalid(config, "path.format", reason);
    if pattern.is_empty() {
        return Err(refuse("The TimeBasedPartitioner needs a pattern"));
    }

    let format = PathFormat::new(pattern).map_err(|reason| refuse(&reason))?;
    crate::names::check_path(&format.format(0)).map_err(refuse)?;

    let locale = text(config, "locale").to_ascii_lowercase();
    let language = locale.split(['-', '_']).next().unwrap_or_default();
    if format.has_words() && !matches!(language, "" | "en" | "us") {
        let reason = "The names of months and days in path.format exist only in English";
        return Err(invalid(config, "locale", reason));
    }
    Ok(format)
}

fn field_directory(data: &Data, name: &str) -> Result<String> {
    let (_, value) = find(data, name)?;
    let text = match value {
        Value::Null => "null".to_owned(),
        Value::String(text) => escape(text),
        Value::Boolean(flag) => flag.to_string(),
        Value::Int8(number) => number.to_string(),
        Value::Int16(number) => number.to_string(),
        Value::Int32(number) => number.to_string(),
        Value::Int64(number) => number.to_string(),
        _ => {
            let message = format!("the field `{name}` is not a string, an integer or a boolean");
            return Err(Error::Data(message));
        }
    };
    Ok(format!("{}={text}", escape(name)))
}

/// A logical type has its own unit, and a date begins at midnight in `zone`.
fn time_in(data: &Data, name: &str, zone: &Zone) -> Result<i64> {
    let (schema, value) = find(data, name)?;
    let units = schema.and_then(Schema::timestamp_units).unwrap_or(1000);

    let time = match value {
        _ if schema.and_then(Schema::time_units).is_some() => None,
        Value::Int32(days) if schema.is_some_and(Schema::is_date) => {
            Some(zone.instant_of(within_calendar(i64::from(*days) * DAY_MS)?))
        }
        Value::Int64(time) => Some(time.div_euclid(units / 1000)),
        Value::Int32(millis) => Some(i64::from(*millis)),
        Value::Float64(millis) if millis.is_finite() => Some(*millis as i64),
        Value::String(text) => text.parse().ok().or_else(|| parse_timestamp(text)),
        _ => None,
    };

    time.ok_or_else(|| {
        Error::Data(format!(
            "the field `{name}` has neither milliseconds since 1970 nor a time in ISO 8601"
        ))
    })
}

/// The schema and value of the field `path`, in which dots lead into structs and maps.
fn find<'a>(data: &'a Data, path: &str) -> Result<(Option<&'a Schema>, &'a Value)> {
    let mut schema = data.schema.as_deref();
    let mut value = &data.value;
    for name in path.split('.') {
        let missing = || Error::Data(format!("the value has no field `{path}`"));
        (schema, value) = member(schema, value, name).ok_or_else(missing)?;
    }

    match (value, schema) {
        (
            Value::Null,
            Some(Schema {
                default: Some(default),
                ..
            }),
        ) => Ok((schema, default)),
        _ => Ok((schema, value)),
    }
}

fn member<'a>(
    schema: Option<&'a Schema>,
    value: &'a Value,
    name: &str,
) -> Option<(Option<&'a Schema>, &'a Value)> {
    match value {
        Value::Null => Some((None, value)),
        Value::Struct(values) => {
            let position = schema?.position(name)?;
            Some((
                Some(&schema?.fields()[position].schema),
                values.get(position)?,
            ))
        }
        Value::Map(entries) => {
            let has_name = |key: &Value| matches!(key, Value::String(key) if key == name);
            let (_, found) = entries.iter().find(|(key, _)| has_name(key))?;
            Some((None, found))
        }
        _ => None,
    }
}
