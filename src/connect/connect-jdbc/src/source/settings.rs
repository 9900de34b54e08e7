//! The values of the keys of the source, apart from those of its connection. Pure.

use std::time::Duration;

use milena_connect_api::{Config, Error, Problem};
use milena_connect_changes::tables::zones::database_zone;
use milena_text::pattern::{Pattern, quote};

use super::column::{Granularity, Mapping, Numeric};
use super::keys::{KEYS, UNSUPPORTED};
use super::tables::{Filter, TABLE_TYPES, Table};
use crate::mysql_parameters::Parameters;
use crate::time::Zone;
use crate::vendor::Vendor;

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Mode {
    Bulk,
    Incrementing,
    Timestamp,
    Both,
}

impl Mode {
    pub fn follows_number(self) -> bool {
        matches!(self, Mode::Incrementing | Mode::Both)
    }

    pub fn follows_time(self) -> bool {
        matches!(self, Mode::Timestamp | Mode::Both)
    }
}

/// The names of columns: the same for all tables, or chosen by patterns for their names.
pub struct ColumnNames {
    common: Vec<String>,
    mapping_key: &'static str,
    mapping: Vec<(Pattern, Vec<String>)>,
}

impl ColumnNames {
    fn read(config: &Config, key: &str, mapping_key: &'static str) -> Result<ColumnNames, Problem> {
        let mut mapping = Vec::new();
        for item in config.list(mapping_key) {
            let Some((tables, columns)) = item.rsplit_once(':') else {
                return Err(Problem::invalid(
                    mapping_key,
                    item,
                    "a colon must follow the pattern",
                ));
            };
            let columns = columns.trim_matches(['[', ']', ' ']).split('|');
            let columns = columns.map(|name| name.trim().to_owned()).collect();
            mapping.push((pattern(mapping_key, tables)?, columns));
        }

        Ok(ColumnNames {
            common: list(config, key),
            mapping_key,
            mapping,
        })
    }

    fn is_empty(&self) -> bool {
        self.common.is_empty() && self.mapping.is_empty()
    }

    /// The names for a table, or for the query.
    pub fn of(&self, table: Option<&Table>) -> Result<&[String], Error> {
        let Some(table) = table.filter(|_| !self.mapping.is_empty()) else {
            return Ok(&self.common);
        };

        let mut found = Vec::new();
        for (pattern, columns) in &self.mapping {
            if table.matches(pattern)? {
                found.push(columns);
            }
        }
        match found[..] {
            [columns] => Ok(columns),
            _ => Err(Error::Fatal(format!(
                "The table {table} must match exactly one pattern of {}",
                self.mapping_key
            ))),
        }
    }
}

pub struct Settings {
    pub vendor: Vendor,
    pub mode: Mode,
    pub number_column: ColumnNames,
    pub time_columns: ColumnNames,
    pub initial_number: Option<i64>,
    /// Milliseconds since 1970, or -1 for the time of the first poll.
    pub initial_time: Option<i64>,
    pub delay_ms: i64,
    pub refuses_nullable: bool,
    pub filter: Filter,
    pub query: Option<String>,
    pub suffix: String,
    pub topic_prefix: String,
    pub poll_interval: Duration,
    pub listing_interval: Duration,
    pub batch_rows: usize,
    pub mapping: Mapping,
    /// The literal for the `time_zone` of MySQL's session, if the URL forces one.
    pub forced_zone: Option<String>,
    pub requires_exactly_once: bool,
}

impl Settings {
    /// Fails with the first problem. The types of the values have been checked.
    pub fn read(config: &Config) -> Result<Settings, Problem> {
        let config = &config.clone().with_defaults(KEYS);
        let vendor = Vendor::of(config)?;
        let text = |key| config.get(key).filter(|value| !value.is_empty());
        let number = |key| config.parse::<i64>(key).ok();
        let duration = |key| Duration::from_millis(config.parse(key).unwrap_or(0));

        let mode = match choice(config, "mode").as_str() {
            "incrementing" => Mode::Incrementing,
            "timestamp" => Mode::Timestamp,
            "timestamp+incrementing" => Mode::Both,
            _ => Mode::Bulk,
        };
        let query = text("query").or(text("query.masked"));
        let mapping = mapping(config)?;
        let forced_zone = match vendor {
            Vendor::Postgres => None,
            Vendor::MySql => Parameters::of(config).forced_zone(&mapping.zone.0)?,
        };

        let settings = Settings {
            vendor,
            mode,
            number_column: ColumnNames::read(
                config,
                "incrementing.column.name",
                "incrementing.column.mapping",
            )?,
            time_columns: ColumnNames::read(
                config,
                "timestamp.column.name",
                "timestamp.columns.mapping",
            )?,
            initial_number: number("incrementing.initial"),
            initial_time: number("timestamp.initial").or(number("timestamp.initial.ms")),
            delay_ms: number("timestamp.delay.interval.ms").unwrap_or(0),
            refuses_nullable: config.flag("validate.non.null"),
            filter: filter(config, vendor)?,
            query: query.map(|query| query.trim_end_matches(';').to_owned()),
            suffix: text("query.suffix").unwrap_or("").to_owned(),
            topic_prefix: text("topic.prefix").unwrap_or("").to_owned(),
            poll_interval: duration("poll.interval.ms"),
            listing_interval: duration("table.poll.interval.ms"),
            batch_rows: config.parse("batch.max.rows").unwrap_or(1),
            mapping,
            forced_zone,
            requires_exactly_once: choice(config, "exactly.once.support") == "required",
        };
        settings.check(config)?;
        Ok(settings)
    }

    /// Finds values that are not supported, and keys that contradict each other.
    fn check(&self, config: &Config) -> Result<(), Problem> {
        let mut problems = config.unsupported(UNSUPPORTED);
        problems.extend(config.unsupported(&[("dialect.name", self.vendor.dialect_name())]));
        if let Some(problem) = problems.pop() {
            return Err(problem);
        }

        let refuse = |key: &str, reason: &str| {
            Err(Problem::invalid(key, config.get(key).unwrap_or(""), reason))
        };
        let isolation = choice(config, "transaction.isolation.mode");
        if !["", "default", "read_committed", "repeatable_read"].contains(&isolation.as_str()) {
            return refuse(
                "transaction.isolation.mode",
                "each query reads one snapshot of the committed rows",
            );
        }

        if self.mode.follows_time() && self.time_columns.is_empty() {
            return refuse(
                "timestamp.column.name",
                "this mode needs a timestamp column",
            );
        }
        if self.mode == Mode::Bulk && self.requires_exactly_once {
            return refuse(
                "mode",
                "it reads rows again, but exactly.once.support is required",
            );
        }

        let suffix = self.suffix.to_lowercase();
        if self.mode == Mode::Timestamp && (suffix.contains("limit") || suffix.contains("fetch")) {
            return refuse(
                "query.suffix",
                "a limit would lose rows that have the timestamp of the last one; use the mode \
                 timestamp+incrementing",
            );
        }

        if !self.filter.names.is_empty() && !self.filter.excluded_names.is_empty() {
            return refuse("table.blacklist", "table.whitelist is already specified");
        }
        if self.query.is_some() {
            if self.topic_prefix.is_empty() {
                return refuse("topic.prefix", "a query needs it as the name of its topic");
            }
            for key in [
                "table.whitelist",
                "table.include.list",
                "incrementing.column.mapping",
                "timestamp.columns.mapping",
            ] {
                if !config.list(key).is_empty() {
                    return refuse(key, "it cannot be combined with a query");
                }
            }
        }
        Ok(())
    }
}

fn choice(config: &Config, key: &str) -> String {
    config.get(key).unwrap_or("").to_lowercase()
}

fn list(config: &Config, key: &str) -> Vec<String> {
    config.list(key).into_iter().map(str::to_owned).collect()
}

fn pattern(key: &str, source: &str) -> Result<Pattern, Problem> {
    Pattern::new(source).map_err(|error| Problem::invalid(key, source, error))
}

/// The regular expression for a pattern of SQL's `LIKE`.
fn like_as_regex(like: &str) -> String {
    let mut regex = String::new();
    let mut letters = like.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '%' => regex += ".*",
            '_' => regex += ".",
            '\\' => regex += &quote(&letters.next().unwrap_or('\\').to_string()),
            _ => regex += &quote(&letter.to_string()),
        }
    }
    regex
}

fn filter(config: &Config, vendor: Vendor) -> Result<Filter, Problem> {
    let patterns = |key| -> Result<Vec<Pattern>, Problem> {
        config
            .list(key)
            .into_iter()
            .map(|source| pattern(key, source))
            .collect()
    };
    let names = |key| -> Vec<String> {
        config
            .list(key)
            .into_iter()
            .map(|name| name.replace(['"', '`'], ""))
            .collect()
    };

    // Each driver has only one of the two levels, and ignores the pattern for the other.
    let schema_key = match vendor {
        Vendor::Postgres => "schema.pattern",
        Vendor::MySql => "catalog.pattern",
    };
    let schemas = match config.get(schema_key) {
        None | Some("") => None,
        Some(like) => Some(pattern(schema_key, &like_as_regex(like))?),
    };

    let mut types = Vec::new();
    for name in config.list("table.types") {
        let Some(known) = TABLE_TYPES
            .iter()
            .find(|known| known.eq_ignore_ascii_case(name))
        else {
            let reason = format!("the types are {}", TABLE_TYPES.join(", "));
            return Err(Problem::invalid("table.types", name, reason));
        };
        types.push(*known);
    }

    Ok(Filter {
        types,
        schemas,
        names: names("table.whitelist"),
        excluded_names: names("table.blacklist"),
        patterns: patterns("table.include.list")?,
        excluded_patterns: patterns("table.exclude.list")?,
    })
}

fn mapping(config: &Config) -> Result<Mapping, Problem> {
    let numeric = match choice(config, "numeric.mapping").as_str() {
        "precision_only" => Numeric::PrecisionOnly,
        "best_fit" => Numeric::BestFit,
        "best_fit_eager_double" => Numeric::EagerDouble,
        "" if config.flag("numeric.precision.mapping") => Numeric::PrecisionOnly,
        _ => Numeric::Decimal,
    };

    let granularity = match choice(config, "timestamp.granularity").as_str() {
        "micros_long" => Granularity::Number { places: 6 },
        "nanos_long" => Granularity::Number { places: 9 },
        "micros_string" => Granularity::Digits { places: 6 },
        "nanos_string" => Granularity::Digits { places: 9 },
        "micros_iso_datetime_string" => Granularity::Iso { places: 6 },
        "nanos_iso_datetime_string" => Granularity::Iso { places: 9 },
        _ => Granularity::Logical,
    };

    let zone = Zone(database_zone(config)?);
    let zero_date_is_null = Parameters::of(config).has(
        "zeroDateTimeBehavior",
        &["CONVERT_TO_NULL", "convertToNull"],
    );
    Ok(Mapping {
        numeric,
        granularity,
        zone,
        zero_date_is_null,
    })
}
