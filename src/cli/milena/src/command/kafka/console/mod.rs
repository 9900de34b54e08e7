//! `kafka-console-producer` and `kafka-console-consumer`.

pub mod consumer;
mod coordinators;
mod formatter;
pub mod producer;
mod reader;
