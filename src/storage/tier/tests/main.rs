//! The crate's integration tests, on the simulated store.

mod cache;
mod damage;
mod keys;
mod layout;
mod reads;
mod support;
