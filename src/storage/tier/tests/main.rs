//! The crate's integration tests, on the simulated store.

mod cache;
mod damage;
mod layout;
mod reads;
mod support;
