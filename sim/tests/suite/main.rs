//! The tests of the simulator that `cargo test` runs. They are one program, since each would link
//! the whole product.

mod aimed_faults;
mod app;
mod background;
mod bench;
mod checks;
mod companions;
mod control_plane;
mod double_run;
mod drawings;
mod drills;
mod explain;
mod floors;
mod found;
mod gallery;
mod health;
mod help;
mod lifetime;
mod limits;
mod page;
mod plan_file;
mod pool;
mod scenarios;
mod scrub;
mod security;
mod serve;
mod serve_rules;
mod shrink;
mod size;
#[cfg(feature = "streams")]
mod story;
mod streams;
mod support;
mod telemetry;
mod timed_lines;
mod tutorial;
mod view;

use std::alloc::System;

use milena_world::Counting;

/// Saved plans of lifetimes need it.
#[global_allocator]
static ALLOCATOR: Counting<System> = Counting::new(System);
