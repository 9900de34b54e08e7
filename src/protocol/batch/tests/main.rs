//! Tests of record batches through the crate's public API. `bomb` is a program of its own.

#![allow(clippy::disallowed_methods, reason = "tests read and leave files")]

mod bounds;
mod golden;
mod legacy;
mod payloads;
mod rules;
mod sample;
mod stored;
mod verdicts;

/// Counts the memory of each thread apart, so the tests of `bounds` can run beside the others.
#[global_allocator]
static METER: milena_meter::Meter = milena_meter::Meter;
