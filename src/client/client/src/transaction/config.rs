//! The settings of a transactional producer.

use std::time::Duration;

use crate::{Acks, ProducerConfig, TransactionError};

/// The settings of a [`TransactionalProducer`](crate::TransactionalProducer). Start from
/// [`TransactionConfig::new`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TransactionConfig {
    /// `transactional.id`, of 1 to 32,767 bytes. Each running producer needs its own, and keeps it
    /// across restarts.
    pub id: String,
    /// `transaction.timeout.ms`: the coordinator aborts a transaction that is open for this long.
    /// One minute by default, and at most the brokers' `transaction.max.timeout.ms`.
    pub timeout: Duration,
    /// How records are sent. It must be idempotent. Its `delivery_timeout` is cut to `timeout`.
    pub producer: ProducerConfig,
    /// The highest `transaction.version` to use, 2 by default. A lower level of the cluster takes
    /// precedence.
    pub max_version: i16,
}

impl TransactionConfig {
    /// The default settings for the transactional id `id`.
    pub fn new(id: &str) -> TransactionConfig {
        TransactionConfig {
            id: id.to_owned(),
            timeout: Duration::from_secs(60),
            producer: ProducerConfig::default(),
            max_version: 2,
        }
    }

    pub(super) fn check(&self) -> Result<(), TransactionError> {
        let invalid = |text: &str| Err(TransactionError::InvalidConfig(text.to_owned()));
        if self.id.is_empty() || i16::try_from(self.id.len()).is_err() {
            return invalid("`id` (transactional.id) must have 1 to 32767 bytes");
        }

        let ProducerConfig {
            idempotent,
            acks,
            max_in_flight,
            ..
        } = self.producer;
        if !idempotent || acks != Acks::All || !(1..=5).contains(&max_in_flight) {
            return invalid(
                "transactions need an idempotent producer with acks=all and 1 to 5 requests in \
                 flight",
            );
        }

        Ok(())
    }
}
