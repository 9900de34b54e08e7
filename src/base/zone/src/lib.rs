//! Time zones by Java's ids. Their rules are compiled in, so that every node computes the same.
//!
//! Instants are milliseconds since 1970 in UTC. Local times are milliseconds since the zone's
//! clocks showed 1970.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use milena_text::date::DAY_MS;
use milena_text::date::iso::{format_offset, parse_offset};

/// A region, or a fixed offset from UTC.
#[derive(Clone, Debug)]
pub struct Zone {
    id: String,
    rules: Rules,
}

#[derive(Clone, Debug)]
enum Rules {
    /// Milliseconds ahead of UTC.
    Fixed(i64),
    Region(TimeZone),
}

impl Zone {
    /// UTC, with the id `GMT`.
    pub fn utc() -> Zone {
        Zone {
            id: "GMT".to_owned(),
            rules: Rules::Fixed(0),
        }
    }

    /// Reads `Europe/Paris`, `UTC`, `+02:00` or `GMT+2`.
    pub fn parse(id: &str) -> Option<Zone> {
        let rest = ["UTC", "GMT", "UT"]
            .iter()
            .find_map(|prefix| id.strip_prefix(prefix))
            .unwrap_or(id);

        let prefix = &id[..id.len() - rest.len()];
        let offset = if rest.is_empty() && !prefix.is_empty() {
            Some(0)
        } else {
            parse_offset(rest)
        };

        let (id, rules) = match offset {
            Some(0) if prefix.is_empty() => ("Z".to_owned(), Rules::Fixed(0)),
            Some(0) => (prefix.to_owned(), Rules::Fixed(0)),
            Some(offset) => (
                format!("{prefix}{}", format_offset(offset)),
                Rules::Fixed(offset),
            ),
            None => {
                let region = TimeZone::get(id).ok().filter(|zone| !zone.is_unknown())?;
                (id.to_owned(), Rules::Region(region))
            }
        };
        Some(Zone { id, rules })
    }

    /// The id as Java prints it.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// How many milliseconds the zone is ahead of UTC at an instant.
    pub fn offset_at(&self, millis: i64) -> i64 {
        match &self.rules {
            Rules::Fixed(offset) => *offset,
            Rules::Region(zone) => i64::from(zone.to_offset(instant(millis)).seconds()) * 1000,
        }
    }

    /// The local time at an instant.
    pub fn local(&self, millis: i64) -> i64 {
        millis + self.offset_at(millis)
    }

    /// The instant of a local time. Like Java, it takes the first of two, and moves a skipped time
    /// forward.
    pub fn instant_of(&self, local: i64) -> i64 {
        // Near a change of the offset there are two candidates. One is valid if the zone has that
        // offset at the instant that it gives.
        let before = self.offset_at(local - DAY_MS);
        let after = self.offset_at(local + DAY_MS);
        let is_valid = |offset: i64| self.offset_at(local - offset) == offset;
        if is_valid(before) || !is_valid(after) {
            local - before
        } else {
            local - after
        }
    }

    /// Such as `CEST`.
    pub fn abbreviation(&self, millis: i64) -> String {
        match &self.rules {
            Rules::Fixed(_) => self.id.clone(),
            Rules::Region(zone) => zone
                .to_offset_info(instant(millis))
                .abbreviation()
                .to_owned(),
        }
    }
}

/// The rules are known from year -9999 to 9999.
fn instant(millis: i64) -> Timestamp {
    Timestamp::from_second(millis.div_euclid(1000)).unwrap_or(if millis < 0 {
        Timestamp::MIN
    } else {
        Timestamp::MAX
    })
}
