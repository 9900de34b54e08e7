//! MySQL's binary log: the connection that delivers it, and its events, tables and rows.

mod cells;
mod charset;
mod dump;
mod event;
mod json;
mod packed;
mod query;
mod table_map;
#[cfg(test)]
pub mod tests;

pub use self::charset::{Charset, Charsets};
pub use self::dump::{Dump, Reader};
pub use self::event::{Body, Decoder, Event, LogFile, Operation, Rows};
pub use self::query::Query;
pub use self::table_map::{RowFormat, TableMap};
