//! Tests of configurations through the crate's public API.

mod listeners;
mod server;
mod variables;
mod verdicts;
