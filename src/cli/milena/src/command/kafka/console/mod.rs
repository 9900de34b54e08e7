//! `kafka-console-producer`, `kafka-console-consumer` and `kafka-console-share-consumer`.

pub mod consumer;
mod coordinators;
mod formatter;
mod printer;
pub mod producer;
mod reader;
pub mod share_consumer;
