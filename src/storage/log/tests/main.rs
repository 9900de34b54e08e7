//! The crate's integration tests, as one program so that their support code is compiled once.

mod adoption;
mod chain;
mod commit;
mod compaction;
mod deleted_producers;
mod deletion;
mod durability_claims;
mod follow;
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
mod scrub;
mod side_files;
mod support;
mod swap_names;
mod tiered;
mod truncation;
mod unexpected_files;
