//! The simulated world behind `milena_runtime`: a whole cluster runs on one thread, and one seed
//! decides its schedule and faults.
//!
//! A run is `run(seed, limit, |world| async { .. })`. The future adds nodes, starts production code
//! on them through a [`milena_runtime::Runtime`], and injects faults. Every event is hashed;
//! [`double_run`] checks that a seed always gives the same run. No run may depend on a real clock,
//! a real disk or process-wide state. Only `executor/` names madsim and starts threads.
//!
//! A test that asserts exact times or counts drives a [`SteppedWorld`] instead. One that crashes a
//! machine at every step uses a [`CrashDisk`].
//!
//! A power loss keeps only what was synced:
//!
//! ```
//! use std::time::Duration;
//!
//! use milena_runtime::Open;
//! use milena_world::{Loss, run};
//!
//! let result = run(7, Duration::from_secs(60), |world| async move {
//!     let node = world.node("n1");
//!     let disk = node.disk("/data");
//!     disk.write_durable("note", b"old");
//!     disk.set_loss(Some(Loss::All));
//!
//!     node.boot_idle();
//!     node.run(|runtime| async move {
//!         let mounted = runtime.storage.mount("/data").await.unwrap();
//!         let file = mounted.open("note", Open::Write).await.unwrap();
//!         file.write_at(0, &["new".into()]).await.unwrap();
//!     })
//!     .await;
//!     assert_eq!(disk.contents("note").unwrap(), b"new");
//!
//!     node.power_loss();
//!     disk.contents("note").unwrap()
//! });
//! assert_eq!(result.expect(), b"old");
//! ```

mod clock;
mod cost;
mod crash_disk;
mod descriptor;
mod disk;
mod double;
mod entropy;
mod executor;
mod fact;
mod failure;
mod hold;
mod hook;
mod net;
mod node;
mod objects;
mod options;
mod own_thread;
mod port;
mod run;
mod shuffled;
mod state;
mod stepped;
mod task;
mod trace;
mod volume;
mod world;

pub use clock::{DRIFT_PPM_MAX, EPOCH_MS};
pub use cost::{Cost, Counting, cpu_times};
pub use crash_disk::CrashDisk;
pub use disk::DiskControl;
pub use double::{Divergence, double_run, double_run_with};
pub use entropy::{Ratio, Salt, Stream};
pub use fact::{
    Closing, ConnectionEnd, DiskAction, DiskChange, DiskError, Fact, LinkState, WorldFact, fact_of,
};
pub use failure::{Failure, without_build_paths};
pub use hold::Hold;
pub use net::{CONNECT_TIMEOUT_NS, Frame, SEND_FILE_CHUNK, Side, Tap};
pub use node::{Node, start};
pub use objects::{Bucket, STORE_CALL, STORE_TIMEOUT};
pub use options::{Options, WINDOW};
pub use run::{RunResult, run, run_past_failure, run_with};
pub use shuffled::block_on;
pub use state::buckets::{StoreChange, StoreFaults, StoreStats};
pub use state::machine::{NodeStats, Start};
pub use state::network::connection::GIVE_UP_NS;
pub use state::network::link::Link;
pub use state::network::{NetStats, NodeFaults};
pub use state::strike::{DiskHarm, Effect, Strike};
pub use stepped::SteppedWorld;
pub use trace::{
    Data, Difference, EVENTS_MAX, Event, FACT, digest, digest_of, first_difference, mix,
};
pub use volume::device::{DiskPrices, DiskUsage};
pub use volume::faults::{DiskEffect, DiskFault, DiskOp, DiskProfile, DiskStats, Loss, When};
pub use volume::file_kind::FileKind;
pub use volume::model::{FILE_MAX, FREE_UNLIMITED, SECTOR};
pub use world::{Random, World};
