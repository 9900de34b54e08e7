//! Dates and times as milliseconds and days since 1970: calendars, ISO 8601, and Java's patterns.
//!
//! `jiff` ends at the years ±9999 and has no Julian calendar. Java and Postgres reach millions of
//! years, and Debezium writes `infinity` as such a date.

mod calendar;
pub mod iso;
pub mod letters;
mod moment;
mod simple_format;
mod time_type;

pub use calendar::{Calendar, DAY_MS, weekday};
pub use moment::Moment;
pub use simple_format::DatePattern;
pub use time_type::TimeType;
