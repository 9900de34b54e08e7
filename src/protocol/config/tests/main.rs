//! Tests of configurations through the crate's public API.

mod listeners;
mod server;
mod tiering;
mod variables;
mod verdicts;
