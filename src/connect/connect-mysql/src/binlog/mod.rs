//! MySQL's binary log: the connection that delivers it, and its events, tables and rows.

mod cells;
mod charset;
mod dump;
mod event;
mod json;
mod packed;
mod statement;
mod table_map;
#[cfg(test)]
pub mod tests;

pub use self::dump::{Dump, Reader};
pub use self::event::{Body, Event, LogFile, Operation, Rows};
pub use self::statement::{Name, Statement};
pub use self::table_map::{RowFormat, TableMap};
