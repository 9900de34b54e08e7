//! The tests that need no cluster.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_macros,
    reason = "tests read their cases from files"
)]

mod cases;
mod formats;
mod queries;
mod scans;
