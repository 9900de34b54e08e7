//! The two sinks.

pub mod directory;
mod output;
mod render;
pub mod stream;
