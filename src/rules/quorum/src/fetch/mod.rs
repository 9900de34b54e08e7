//! Fetch: replicates the log, and acknowledges what is durable at the sender (KIP-595). `serve.rs`
//! is the leader's side, `take.rs` the follower's, `ask.rs` decides when and from which peer to
//! fetch, `snapshot.rs` transfers a snapshot when the leader no longer has the log (KIP-630).

mod ask;
mod serve;
mod snapshot;
mod take;

pub(crate) use snapshot::Chunk;
