//! Tests of the codec through the crate's public API.

mod api_table;
mod budget;
mod coordinators;
mod error_text;
mod every_message;
mod frames;
mod golden;
mod primitives;
mod records;
mod rules;
mod text;
mod values;

/// Counts the memory of each thread apart, so the tests of `budget` can run beside the others.
#[global_allocator]
static METER: milena_meter::Meter = milena_meter::Meter;
