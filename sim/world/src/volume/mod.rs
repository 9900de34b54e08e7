//! A disk as a value, without time or tasks. `model.rs` holds bytes and names, `crash.rs` decides
//! what survives, and `faults.rs` describes faults. `script.rs` and `unordered.rs` add what only a
//! `CrashDisk` does.

mod crash;
pub(crate) mod faults;
pub(crate) mod file_kind;
pub(crate) mod model;
mod script;
mod unordered;
