//! The crate's integration tests, as one program so that their support code is compiled once.

mod adoption;
mod chain;
mod commit;
mod compaction;
mod deleted_producers;
mod deletion;
mod durability_claims;
mod follow;
mod growth;
mod holes;
mod idle;
mod index;
mod journal;
mod log;
mod model;
mod old_formats;
mod producer_snapshots;
mod recovery;
mod reserve;
mod resume_points;
mod scrub;
mod side_files;
mod support;
mod swap_names;
mod tiered;
mod truncation;
mod unexpected_files;

#[global_allocator]
static METER: milena_meter::Meter = milena_meter::Meter;
