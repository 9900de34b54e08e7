//! The rules of transaction coordinators: transactional ids, their producers' epochs, and two-phase
//! commit. Pure.
//!
//! One [`Transactions`] value holds the transactional ids of one partition of
//! `__transaction_state`. Its *hard* state is what the records of the partition add up to; each
//! record holds the whole state of one id. A transaction goes through these states:
//!
//! 1. A producer initializes its transactional id (`Empty`) and gets a producer id and an epoch.
//!    Older epochs are fenced.
//! 2. Partitions join the transaction (`Ongoing`).
//! 3. The producer ends it, or it times out: the decision (`PrepareCommit` or `PrepareAbort`) is
//!    never changed.
//! 4. The shell writes markers to all partitions ([`Job::WriteMarkers`]). When all are committed,
//!    the transaction is complete (`CompleteCommit` or `CompleteAbort`). Until then, its producer
//!    cannot begin another one.
//!
//! Clients of version 2 (KIP-890) get a new epoch at each end of a transaction, so that nothing
//! that arrives late can change a later transaction. Clients of version 1 keep their epoch.
//!
//! Deadlines, waiting requests and the markers written so far are *soft* state. After a failover,
//! [`Transactions::activate`] starts the markers of all decided transactions again.

mod answer;
mod entries;
mod listing;
mod messages;
mod partitions;
mod producer_ids;
mod record;
mod request;
mod rules;
mod settings;
mod status;
mod summary;
#[cfg(test)]
mod tests;
mod transaction;
mod transactions;
mod waiting;

pub use messages::{refuse_partitions, response_with, transactions_of};
pub use record::Record;
pub use request::{Job, Reply, Request};
pub use settings::Settings;
pub use summary::Summary;
pub use transactions::Transactions;
