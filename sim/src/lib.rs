//! Runs Milena under faults in the simulated world of `milena_world`, and checks its guarantees.
//!
//! This crate has the commands of the simulator. [`campaign`] runs many plans, [`shrink`] reduces
//! one that fails, [`museum`] plants known bugs, and [`guarantees`] lists what is checked. A
//! [`scenario`] drives a cluster by hand. `command` is the command line.
//!
//! The other modules come from the crates below it. The test of an application needs only [`app`],
//! which is the crate `milena-sim-app`.

#[cfg(feature = "command-line")]
mod bench;
pub mod campaign;
mod checkout;
#[cfg(feature = "command-line")]
pub mod command;
pub mod drawings;
#[cfg(feature = "command-line")]
mod gallery;
pub mod guarantees;
pub mod museum;
#[cfg(feature = "command-line")]
mod mutants;
pub mod plan_file;
pub mod scenario;
pub mod shrink;

pub use milena_sim_app as app;
pub use milena_sim_checks::{draw, oracle, run, workload};
pub use milena_sim_cluster::{cluster, excuses, facts, fault, logs, observation, plan, view};
#[cfg(feature = "command-line")]
pub use milena_sim_serve as serve;
