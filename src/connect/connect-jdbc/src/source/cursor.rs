//! The columns that a mode follows: the query for the rows after a position, and the position of a
//! row. Pure.

use milena_connect_api::{Error, Result};
use milena_connect_postgres::calendar::SECOND;
use milena_text::date::iso::format_offset;

use super::column::{Column, Kind};
use super::position::Position;
use super::session::Row;
use super::settings::{Mode, Settings};
use super::tables::Table;
use crate::time::{Moment, Zone};
use crate::vendor::Vendor;

/// Without a position, reading starts at the first day of MySQL's calendar.
const EARLIEST: &str = "'1000-01-01 00:00:00'";

/// How messages name a table or the query.
pub fn subject(table: Option<&Table>) -> String {
    table.map_or("the query".to_owned(), |table| format!("the table {table}"))
}

/// The followed columns, each with its index in a row. In the mode `bulk` there are none.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Cursor {
    times: Vec<(usize, String)>,
    number: Option<(usize, String)>,
}

impl Cursor {
    /// Fails if a column is missing, or cannot be followed.
    pub fn new(table: Option<&Table>, columns: &[Column], settings: &Settings) -> Result<Cursor> {
        let subject = subject(table);
        let refuse = |reason: String| Error::Fatal(format!("Cannot follow {subject}: {reason}"));
        let find = |name: &str| {
            let exact = columns.iter().position(|column| column.name == name);
            let similar = columns
                .iter()
                .position(|column| column.name.eq_ignore_ascii_case(name));
            exact
                .or(similar)
                .ok_or_else(|| refuse(format!("it has no column {name}")))
        };

        // The nullability of a view's or a query's columns is not known for sure.
        let refuses_nullable =
            settings.refuses_nullable && table.is_some_and(|table| !table.kind.ends_with("VIEW"));
        let nullable = |name: &str| {
            refuse(format!(
                "its column {name} allows null, and such rows would be missed; make it NOT NULL, \
                 or set validate.non.null=false"
            ))
        };

        let mut cursor = Cursor::default();
        if settings.mode.follows_number() {
            let index = match settings.number_column.of(table)? {
                [name] => find(name)?,
                _ => columns
                    .iter()
                    .position(|column| column.is_serial)
                    .ok_or_else(|| {
                        refuse("incrementing.column.name must name one column".to_owned())
                    })?,
            };

            let Column {
                name,
                kind,
                is_nullable,
                ..
            } = &columns[index];
            if !kind.is_whole_number() {
                return Err(refuse(format!("its column {name} is not an integer")));
            }
            if refuses_nullable && *is_nullable {
                return Err(nullable(name));
            }
            cursor.number = Some((index, name.clone()));
        }

        if settings.mode.follows_time() {
            for name in settings.time_columns.of(table)? {
                let index = find(name)?;
                match columns[index].kind {
                    Kind::Timestamp { .. } => {}
                    // In the mode `timestamp`, all later rows of today would be missed.
                    Kind::Date if settings.mode == Mode::Both => {}
                    _ => return Err(refuse(format!("its column {name} is not a timestamp"))),
                }
                cursor.times.push((index, columns[index].name.clone()));
            }

            let followed = || cursor.times.iter().map(|(index, _)| &columns[*index]);
            let has_zone = |column: &Column| column.kind == Kind::Timestamp { has_zone: true };
            if followed().any(has_zone) && !followed().all(has_zone) {
                return Err(refuse(
                    "only some of its timestamp columns have a time zone".to_owned(),
                ));
            }
            if refuses_nullable && followed().all(|column| column.is_nullable) {
                return Err(nullable(&cursor.times[0].1));
            }
        }
        Ok(cursor)
    }

    /// The clauses for the rows after `position`, in their order. `now` is the time of the database,
    /// if the mode follows time.
    pub fn clauses(&self, position: Position, now: Option<Moment>, settings: &Settings) -> String {
        let vendor = settings.vendor;
        let number = self.number.as_ref().map(|(_, name)| vendor.quote(name));
        let Some(now) = now else {
            return match (number, position.number) {
                (None, _) => String::new(),
                (Some(number), None) => format!("WHERE {number} IS NOT NULL ORDER BY {number}"),
                (Some(number), Some(last)) => format!("WHERE {number} > {last} ORDER BY {number}"),
            };
        };

        let names: Vec<String> = self
            .times
            .iter()
            .map(|(_, name)| vendor.quote(name))
            .collect();
        let time = match &names[..] {
            [name] => name.clone(),
            _ => format!("COALESCE({})", names.join(", ")),
        };

        let end = end_literal(now, settings);
        let start = position.time.map(|time| literal(vendor, time));

        let after = match (start, &number, position.number) {
            (None, Some(number), Some(last)) => {
                format!("{time} >= {EARLIEST} AND {number} > {last}")
            }
            (None, ..) => format!("{time} >= {EARLIEST}"),
            (Some(start), None, _) => format!("{time} > {start}"),
            (Some(start), Some(_), None) => format!("{time} >= {start}"),
            // The first comparison lets the database use an index.
            (Some(start), Some(number), Some(last)) => {
                format!("{time} >= {start} AND ({time} > {start} OR {number} > {last})")
            }
        };
        match number {
            Some(number) => format!(
                "WHERE {after} AND {time} < {end} AND {number} IS NOT NULL ORDER BY {time}, {number}"
            ),
            None => format!("WHERE {after} AND {time} < {end} ORDER BY {time}"),
        }
    }

    /// `None` in the mode `bulk`.
    pub fn position(&self, row: &Row, zone: &Zone) -> Result<Option<Position>> {
        let text = |index: usize| str::from_utf8(row.get(index)?.as_ref()?).ok();
        let unusable = |name: &str| {
            Error::Fatal(format!(
                "A value of the column {name} cannot be stored as an offset"
            ))
        };

        let mut position = Position::default();
        if let Some((index, name)) = &self.number {
            let number = text(*index).and_then(|digits| digits.parse().ok());
            position.number = Some(number.ok_or_else(|| unusable(name))?);
        }
        if let Some((_, name)) = self.times.first() {
            let first = self.times.iter().find_map(|(index, _)| text(*index));
            let time = first.and_then(|text| zone.timestamp(text));
            position.time = Some(time.ok_or_else(|| unusable(name))?);
        }
        Ok(Some(position).filter(|position| *position != Position::default()))
    }
}

/// The values that Confluent's source binds to the parameters of its own condition, in their order.
pub fn arguments(position: Position, now: Option<Moment>, settings: &Settings) -> Vec<String> {
    // After a minus, a negative number without parentheses would start a comment.
    let number = format!("({})", position.number.unwrap_or(-1));
    let Some(now) = now else {
        return vec![number];
    };

    let start = position.time.unwrap_or(settings.mapping.zone.at(0));
    let start = literal(settings.vendor, start);
    let end = end_literal(now, settings);
    if settings.mode.follows_number() {
        vec![end, start.clone(), number, start]
    } else {
        vec![start, end]
    }
}

/// Only whole seconds that have passed are read. A column may have no fractions, and then a row that
/// is written later in this second gets the timestamp of one that was read.
fn end_literal(now: Moment, settings: &Settings) -> String {
    let delay = settings.delay_ms.saturating_mul(1000);
    let end = now.micros.saturating_sub(delay).max(0);
    let micros = end - end % SECOND;
    literal(settings.vendor, Moment { micros, ..now })
}

/// Postgres gives the literal the type of the column, and ignores the offset if that has no zone.
fn literal(vendor: Vendor, moment: Moment) -> String {
    let wall_clock = moment.wall_clock(' ');
    match vendor {
        Vendor::Postgres => format!(
            "'{wall_clock}{}'",
            format_offset(i64::from(moment.offset) * 1000)
        ),
        Vendor::MySql => format!("'{wall_clock}'"),
    }
}
