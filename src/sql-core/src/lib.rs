//! ksqlDB's language: statements, types, expressions and functions; pure.
