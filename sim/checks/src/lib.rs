//! Milena's own checks: clients that use a simulated cluster and its companions, and the oracles
//! that judge what they see.
//!
//! [`draw`] makes a plan from a seed, and [`run`] runs it: [`workload`] uses the cluster, and
//! [`oracle`] checks the observations.

pub mod draw;
pub mod lifetime;
pub mod oracle;
pub mod run;
mod settings;
pub mod workload;

use milena_sim_cluster::catalog::Catalog;
use milena_sim_cluster::{cluster, excuses, facts, fault, logs, observation, plan, probes};

inventory::submit! {
    Catalog {
        read_act: |args| lifetime::read_act(&args).unwrap_or_else(|| workload::read_act(args)),
        check_service: workload::companion::check_service,
        promise_of: oracle::promise_of,
    }
}
