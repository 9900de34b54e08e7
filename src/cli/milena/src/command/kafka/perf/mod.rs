//! `kafka-producer-perf-test` and `kafka-consumer-perf-test`. Unlike `milena bench`, they use the
//! ordinary producer and consumer, since people run them to compare client properties.

pub mod consumer;
mod meter;
pub mod producer;
mod records;
mod volume;
