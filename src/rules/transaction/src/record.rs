//! The records of `__transaction_state`.

use bytes::Bytes;
use milena_wire::messages::transaction_log_key::TransactionLogKey;
use milena_wire::transaction_record::TransactionRecord;
use milena_wire::{DecodeError, EncodeError, KeyValue};

/// A record of `__transaction_state`: the new state of a transactional id, or a tombstone.
#[derive(Clone, PartialEq, Debug)]
pub struct Record {
    /// The record.
    pub record: TransactionRecord,
    /// The version in which its value is written. Brokers cannot read version 1 before the cluster
    /// has `transaction.version` 1.
    pub value_version: i16,
}

impl Record {
    /// The tombstone of the empty transactional id, which no producer can have, here or on Kafka.
    pub fn without_effect() -> Record {
        Record {
            record: TransactionRecord::TransactionLog(TransactionLogKey::default(), None),
            value_version: 0,
        }
    }

    /// Encodes the record as Kafka does.
    pub fn encode(&self) -> Result<KeyValue, EncodeError> {
        self.record.encode(self.value_version)
    }

    /// Decodes a record of the log.
    pub fn decode(key: &Bytes, value: Option<&Bytes>) -> Result<Record, DecodeError> {
        let record = TransactionRecord::decode(key, value)?;
        let value_version = record.version_newest();
        Ok(Record {
            record,
            value_version,
        })
    }
}
