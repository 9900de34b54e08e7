//! Stream processing on Kafka topics.
