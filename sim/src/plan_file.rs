//! Plans as text, and the manual's page about that format.

pub mod page;

pub use milena_sim_cluster::plan_file::{Broke, NODES_MAX, SavedPlan};
