//! Creates, closes and deletes logs. Opening a log, with its recovery, is in `open`.

mod close;
mod create;
pub mod deletion;
