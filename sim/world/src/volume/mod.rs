//! A disk as a value, without a clock or tasks. `model.rs` holds bytes and names, `crash.rs` decides
//! what survives, and `faults.rs` describes faults. `script.rs` and `unordered.rs` add what only a
//! `CrashDisk` does. `device.rs` and `write_back.rs` compute what a priced disk charges.

mod crash;
pub(crate) mod device;
pub(crate) mod faults;
pub(crate) mod file_kind;
pub(crate) mod model;
mod script;
mod unordered;
pub(crate) mod write_back;
