//! Runs many plans in worker processes, sums up what happened in them, and saves their failures.
//! Nothing here may change a run while it goes on.

mod failure;
pub mod floors;
pub mod marks;
mod pool;
mod report;
#[cfg(feature = "command-line")]
mod search;
mod settings;
pub(crate) mod sums;
mod tally;
mod verdict;
mod worker;

pub use failure::{failure_file, save_failure};
pub use milena_sim_cluster::fingerprint::{fingerprint, normal};
pub use milena_sim_cluster::run::DOUBLE_RUN;
#[cfg(feature = "command-line")]
pub(crate) use pool::cpu_time;
pub use pool::{Pool, run_alone};
pub use report::{Broken, Report, Request};
#[cfg(feature = "command-line")]
pub(crate) use search::Search;
pub use settings::Settings;
pub use tally::Tally;
pub use verdict::verdict;
pub use worker::{FurtherFailure, answer, serve};
