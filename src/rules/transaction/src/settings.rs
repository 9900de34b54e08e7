//! The settings of a transaction coordinator.

use std::time::Duration;

/// Limits and times, from the broker's configuration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Settings {
    /// `transaction.max.timeout.ms`: the longest timeout that a producer may ask for.
    pub max_timeout: Duration,
    /// `transactional.id.expiration.ms`: how long the coordinator keeps a transactional id that is
    /// not used.
    pub id_expiration: Duration,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`.
    pub timeout_check_interval: Duration,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`.
    pub expiration_check_interval: Duration,
    /// `transaction.two.phase.commit.enable`: whether producers may ask for transactions without a
    /// timeout (KIP-939).
    pub allows_two_phase_commit: bool,
    /// The level of the feature `transaction.version` at the start. [`Request::TransactionVersion`]
    /// changes it.
    ///
    /// [`Request::TransactionVersion`]: crate::Request::TransactionVersion
    pub transaction_version: i16,
}
