//! Runs Milena under faults in the simulated world of `milena_world`, and checks its guarantees.

pub mod campaign;
pub mod command;
pub mod connect;
pub mod control_plane;
pub mod fault;
pub mod mini_cluster;
pub mod oracle;
pub mod plan;
mod probes;
pub mod registry;
pub mod scenario;
pub mod security;
pub mod shrink;
pub mod streams;
pub mod view;
pub mod workload;

pub use milena_world::{
    DRIFT_PPM_MAX, Data, Difference, DiskControl, DiskEffect, DiskFault, DiskOp, DiskProfile, DiskStats,
    Divergence, EPOCH_MS, EVENTS_MAX, Event, Failure, FileKind, Link, Loss, NetStats, Node, NodeFaults,
    NodeStats, Options, Random, Ratio, RunResult, Salt, Start, Stream, When, World, double_run,
    double_run_with, first_difference, run, run_with, start,
};

mod disk {
    pub use milena_world::{DiskControl, DiskStats, FileKind, Loss};
}
mod entropy {
    pub use milena_world::{Ratio, Salt, Stream};
}
mod net {
    pub use milena_world::{Frame, WINDOW};
}
mod node {
    pub use milena_world::{Node, start};
}
mod run {
    pub use milena_world::{Failure, Options, RunResult, run_with};
}
mod trace {
    pub use milena_world::{Data, Event, digest, digest_of, mix};
}
mod world {
    pub use milena_world::{Random, World};
}
