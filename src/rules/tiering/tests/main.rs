//! The crate's tests, as one program.

mod catalogue;
mod decisions;
mod quorums;
mod records;
mod removal_retries;
mod support;
