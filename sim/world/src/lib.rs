//! The simulated world behind `milena_runtime`: a whole cluster runs on one thread, and one seed decides its
//! schedule and faults.
//!
//! A run is `run(seed, limit, |world| async { .. })`. The future adds nodes, starts production code on them through
//! a [`milena_runtime::Runtime`], and injects faults. Every event is hashed; [`double_run`] checks that a seed
//! always gives the same run. Nothing here may read a real clock, a real disk or process-wide state. Only
//! `executor.rs` names madsim and starts threads.

#[cfg(not(madsim))]
compile_error!(
    "the simulator needs `--cfg madsim`. .cargo/config.toml sets it; a RUSTFLAGS variable, or running cargo \
     from outside the repository, hides that file. Unset RUSTFLAGS, or add `--cfg madsim` to it."
);

mod clock;
mod disk;
mod double;
mod entropy;
mod executor;
mod hook;
mod net;
mod node;
mod port;
mod run;
mod task;
mod trace;
mod world;

pub use clock::{DRIFT_PPM_MAX, EPOCH_MS};
pub use disk::{
    DiskControl, DiskEffect, DiskFault, DiskOp, DiskProfile, DiskStats, FILE_MAX, FREE_UNLIMITED, FileKind,
    Loss, SECTOR, When,
};
pub use double::{Divergence, double_run, double_run_with};
pub use entropy::{Ratio, Salt, Stream};
pub use net::{CONNECT_TIMEOUT_NS, Frame, GIVE_UP_NS, Link, NetStats, NodeFaults, SEND_FILE_CHUNK, WINDOW};
pub use node::{Node, NodeStats, Start, start};
pub use run::{Failure, Options, RunResult, run, run_with};
pub use trace::{Data, Difference, EVENTS_MAX, Event, digest, digest_of, first_difference, mix};
pub use world::{Random, World};
