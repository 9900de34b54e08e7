//! The two sinks.

mod changes;
pub mod directory;
mod output;
mod parquet;
mod readable;
mod render;
pub mod stream;
