//! The metadata log: runs a [`milena_quorum::Quorum`] over one log directory and delivers committed
//! records to subscribers in order.
//!
//! The quorum core makes the decisions; this crate does the I/O:
//! 1. *Persist* (`driver/quorum_state_writer.rs`): an election state is durable in `quorum-state`
//!    before the core learns about it, and nothing that depends on it happens earlier.
//! 2. *Send* (`peers.rs`, `driver/messages.rs`): messages to other replicas leave through a port,
//!    after the state they depend on is durable. This crate does not use the network itself. A sole
//!    voter sends nothing.
//! 3. *Append* (`driver/`): each decision is one atomic batch in the leader's epoch. The core
//!    writes the first batch of each epoch. A single task writes, so the core sees appends in log
//!    order.
//! 4. *Sync*: every append goes to the committer. The core counts durable offsets only.
//! 5. *Apply* (`subscription.rs`): each subscriber reads committed batches from the log at its own
//!    pace. Batches are never skipped, repeated or queued.
//! 6. *Snapshot* (KIP-630; `driver/snapshots.rs`, `snapshot/`): when a snapshot is due, the
//!    component that holds the committed state offers it. A background task writes it. Once it is
//!    complete and durable, the log start may move to the end of a snapshot. Replicas and readers
//!    that need deleted records start with the newest snapshot.
//! 7. *Acknowledge*: `committed_to` waits until a record is committed.
//!
//! After an I/O error on this log, the node can no longer take part in the quorum: it cannot know
//! whether a vote or an append is on the disk. `failed` then returns the reason, every other call
//! fails, and the process must stop. No disk error causes a panic here.
//!
//! The metadata log must never wait for a data directory. It runs on the control lane and has its
//! own committer.
//!
//! Files in `__cluster_metadata-0`, as in Kafka: the log segments, `quorum-state`, the bootstrap
//! checkpoint `00000000000000000000-0000000000.checkpoint` that [`format()`] writes, and a
//! `.checkpoint` for each snapshot.

mod batches;
mod bootstrap_records;
mod config;
mod driver;
mod error;
mod foreign;
mod format;
mod handle;
mod log_reader;
mod metrics;
pub mod names;
pub mod offline;
mod peers;
mod probes;
mod published;
pub mod quorum_state;
mod rpc_port;
mod serve;
pub mod snapshot;
mod space;
mod start;
mod subscription;
pub mod wire;

pub use bootstrap_records::bootstrap_records;
pub use config::MetaLogConfig;
pub use error::{AppendError, MetaLogError, Stopped};
pub use foreign::epoch_of;
pub use format::{MetaFormat, format, holds_records};
pub use handle::MetaLog;
pub use peers::{Peers, QuorumDescription, QuorumPort, Reply, SendError};
pub use rpc_port::{RpcPort, RpcPortConfig};
pub use serve::{serve, supports};
pub use snapshot::policy::SnapshotConfig;
pub use start::CheckedLog;
pub use subscription::{MetaEvent, MetaSubscription};

pub use milena_quorum::{
    Endpoint, InvalidVoters, Leadership, NotLeader, ReplicaKey, SnapshotId, Timeouts, Voter,
    VoterSet, Voters, VotersOrigin, recovered_epoch,
};
