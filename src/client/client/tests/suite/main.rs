//! Tests of the client against brokers in the same process, in virtual time.

#![allow(clippy::disallowed_types, reason = "tests hold plain locks")]

mod cluster;
mod consumer;
mod groups;
mod support;
