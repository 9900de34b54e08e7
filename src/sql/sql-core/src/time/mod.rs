//! Time zones, and the patterns of Java's `DateTimeFormatter`, which need them.
//!
//! They are not in `milena-text`, so that the client library does not link the rules of all zones.

mod format;
mod pattern;
mod read;
mod zone;

pub(crate) use milena_text::date::DAY_MS as DAY;
pub(crate) use milena_zone::Zone;
pub use pattern::TimePattern;
pub(crate) use pattern::Unit;
pub(crate) use read::Leniency;
pub(crate) use zone::parse_zone;
