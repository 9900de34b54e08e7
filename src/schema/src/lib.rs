//! Avro, JSON Schema and Protobuf schemas. Pure.
