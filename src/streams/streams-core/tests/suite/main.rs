//! The tests of the crate, in one executable.

mod arbitrary;
mod descriptions;
mod errors;
mod golden;
mod large;
mod last_moment;
mod limits;
mod manual;
mod mistakes;
mod support;
mod tasks;

#[global_allocator]
static METER: milena_meter::Meter = milena_meter::Meter;
