//! Writes to any Kafka cluster, measures rate and latency, and checks what it reads back. This is
//! the work of `milena bench`.
//!
//! A benchmark often shares its cores with the brokers, so it does no work for a single record. It
//! sends one prepared batch again and again, each time with another stamp (`batches`). A task for
//! each connection writes (`writer`), and a task for each broker reads (`reader`). Both tell the
//! `ledger` what they see, and the ledger finds what was lost, repeated, reordered or damaged.

mod batches;
mod benchmark;
mod conduct;
mod histogram;
mod ledger;
mod load;
mod measurements;
mod options;
mod plot;
mod reader;
mod report;
mod schedule;
mod topic;
mod writer;

pub use batches::BatchLimit;
pub use benchmark::Benchmark;
pub use conduct::Controls;
pub use histogram::Histogram;
pub use options::{Options, ReadBack};
pub use plot::plot;
pub use report::Report;
pub use topic::Topic;

/// An error message for the user. It names options by the flags of `milena bench`.
pub type Problem = String;
