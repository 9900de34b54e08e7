//! How far a table has been read, and its form as Confluent's offset. Pure.

use milena_connect_api::{Error, Json, Result};
use milena_connect_postgres::calendar::SECOND;
use serde_json::{Map, json};

use super::tables::Table;
use crate::time::{Moment, Zone};

/// Confluent's offsets lack this field. It is there if the time does not exist in the zone.
const ZONE_OFFSET: &str = "zone_offset_seconds";
/// They also lack this one. It is true if the time was read in a zone that the URL forces.
pub const IN_FORCED_ZONE: &str = "in_forced_zone";

/// All rows up to and including this time and number have been read. A part is missing at the
/// start, and if the mode does not follow it.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Position {
    pub time: Option<Moment>,
    pub number: Option<i64>,
}

impl Position {
    pub fn from_offset(offset: &Json, zone: &Zone) -> Result<Position> {
        let unusable = || {
            Error::Fatal(format!(
                "The stored offset {offset} is not one of the JDBC source"
            ))
        };
        let field = |name: &str| match offset.get(name) {
            None => Ok(None),
            Some(value) => value.as_i64().map(Some).ok_or_else(unusable),
        };

        let mut time = None;
        if let Some(millis) = field("timestamp")? {
            // The nanoseconds are those of the whole second, so they repeat the milliseconds.
            let micros = match field("timestamp_nanos")? {
                Some(nanos) => {
                    i128::from(millis.div_euclid(1000)) * i128::from(SECOND)
                        + i128::from(nanos / 1000)
                }
                None => i128::from(millis) * 1000,
            };

            let mut moment = zone.at(micros.try_into().map_err(|_| unusable())?);
            if let Some(seconds) = field(ZONE_OFFSET)? {
                moment.offset = seconds.try_into().map_err(|_| unusable())?;
            }
            time = Some(moment);
        }

        let number = field("incrementing")?;
        if time.is_none() && number.is_none() {
            return Err(unusable());
        }
        Ok(Position { time, number })
    }

    pub fn to_offset(self, zone: &Zone) -> Json {
        let mut offset = Map::new();
        if let Some(number) = self.number {
            offset.insert("incrementing".to_owned(), number.into());
        }

        if let Some(time) = self.time {
            let nanos = time.micros.rem_euclid(SECOND) * 1000;
            offset.insert("timestamp".to_owned(), time.micros.div_euclid(1000).into());
            offset.insert("timestamp_nanos".to_owned(), nanos.into());
            if zone.at(time.micros) != time {
                offset.insert(ZONE_OFFSET.to_owned(), time.offset.into());
            }
        }
        Json::Object(offset)
    }
}

/// The source partitions under which a position may be stored: first the one that is written, then
/// those of other versions of the Java connector and its drivers.
pub fn partitions(table: Option<&Table>) -> Vec<Json> {
    let Some(table) = table else {
        return vec![json!({"query": "query"})];
    };

    let [short, long] = table.full_names();
    vec![
        json!({"protocol": "1", "table": short}),
        json!({"protocol": "1", "table": long}),
        json!({"table": table.name}),
    ]
}
