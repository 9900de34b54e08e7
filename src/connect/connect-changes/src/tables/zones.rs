//! The time zones in which a sink writes to columns that have none.

use std::borrow::Cow;

use milena_connect_api::{Config, DATE, Problem, Schema, TIME, TIMESTAMP, Value};
use milena_text::date::DAY_MS;
use milena_zone::Zone;

use crate::tables::keys::Flavor;

/// Timestamps beyond this many milliseconds stand for infinity, which is the same in every zone.
const MAX_FINITE_MS: u64 = 1 << 62;
/// The same for dates: the last day of Postgres.
const MAX_FINITE_DAYS: u32 = 2_145_042_905;

/// The value of `db.timezone`.
pub fn database_zone(config: &Config) -> Result<Zone, Problem> {
    match config.get("db.timezone") {
        None | Some("") => Ok(Zone::utc()),
        Some(id) => Zone::parse(id)
            .ok_or_else(|| Problem::invalid("db.timezone", id, "there is no such time zone")),
    }
}

pub fn is_utc(zone: &Zone) -> bool {
    let id = zone.id().trim_start_matches("Etc/");
    ["UTC", "GMT", "UT", "Z"]
        .iter()
        .any(|name| name.eq_ignore_ascii_case(id))
}

pub struct Zones {
    /// For timestamps and times of day.
    pub times: Zone,
    dates: Zone,
    /// For Debezium's timestamps and times with an offset, in MySQL.
    pub zoned: Zone,
}

impl Zones {
    pub fn read(flavor: Flavor, config: &Config) -> Result<Zones, Problem> {
        // Debezium's sink writes the same values to both databases for every `use.time.zone`.
        let times = match flavor {
            Flavor::Debezium => Zone::utc(),
            _ => database_zone(config)?,
        };
        let dates = match config.get("date.timezone") {
            Some(choice) if choice.eq_ignore_ascii_case("UTC") => Zone::utc(),
            _ => times.clone(),
        };

        Ok(Zones {
            zoned: times.clone(),
            times,
            dates,
        })
    }

    /// Confluent's sink takes a date for its midnight in UTC, which is the day before in the west.
    pub fn warning(&self) -> Option<String> {
        let text = "`db.timezone` is west of UTC, so dates are written one day early, as by the \
                    Java sink; set date.timezone=UTC to keep them";
        (self.dates.offset_at(0) < 0).then(|| text.to_owned())
    }

    /// What the zone's clocks show at a value that is an instant. Debezium's numbers are not
    /// instants: they already count the time on a clock.
    pub fn local<'a>(&self, schema: &Schema, value: &'a Value) -> Cow<'a, Value> {
        if is_utc(&self.times) {
            return Cow::Borrowed(value);
        }

        let local = match (schema.name.as_deref(), value) {
            (
                Some(TIMESTAMP | "avro:timestamp-micros" | "avro:timestamp-nanos"),
                &Value::Int64(number),
            ) => {
                let units_per_ms = schema.timestamp_units().map_or(1, |units| units / 1000);
                let millis = number.div_euclid(units_per_ms);
                if millis.unsigned_abs() > MAX_FINITE_MS {
                    return Cow::Borrowed(value);
                }
                Value::Int64(number.saturating_add(self.times.offset_at(millis) * units_per_ms))
            }
            (Some(TIME), &Value::Int32(millis)) => {
                Value::Int32(self.times.local(millis.into()).rem_euclid(DAY_MS) as i32)
            }
            (Some(DATE), &Value::Int32(days)) if days.unsigned_abs() <= MAX_FINITE_DAYS => {
                let midnight = i64::from(days) * DAY_MS;
                Value::Int32(self.dates.local(midnight).div_euclid(DAY_MS) as i32)
            }
            _ => return Cow::Borrowed(value),
        };
        Cow::Owned(local)
    }
}
