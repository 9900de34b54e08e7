//! Why an append was rejected, for the producer. The error message is formatted only when it is
//! needed, because one request can be rejected a hundred thousand times.

use milena_batch::{BatchError, RecordFault};
use milena_types::{ErrorCode, LogStartOffset};
use milena_wire::Str;

/// Why an append was rejected. Nothing of it is in the log, unless the error code says otherwise.
#[derive(Clone, Debug)]
pub struct Refused {
    /// The error code.
    pub code: ErrorCode,
    why: Why,
    log_start: Option<LogStartOffset>,
}

#[derive(Clone, Debug)]
enum Why {
    NoMessage,
    Message(Str),
    Batch(BatchError),
}

impl Refused {
    /// An error with a message.
    pub(crate) fn because(code: ErrorCode, message: impl Into<Str>) -> Refused {
        Refused {
            code,
            why: Why::Message(message.into()),
            log_start: None,
        }
    }

    /// Adds the log start of the partition that rejected the append. Kafka returns it except for
    /// some errors, and except for batches that were rejected before they reached the log.
    pub(crate) fn with_log_start(self, log_start: LogStartOffset) -> Refused {
        let is_format_error = matches!(&self.why, Why::Batch(error) if error.is_format_error());
        let is_withheld = matches!(
            self.code,
            ErrorCode::UnknownTopicOrPartition
                | ErrorCode::NotLeaderOrFollower
                | ErrorCode::MessageTooLarge
                | ErrorCode::RecordListTooLarge
                | ErrorCode::CorruptMessage
                | ErrorCode::KafkaStorageError
        );

        Refused {
            log_start: (!is_format_error && !is_withheld).then_some(log_start),
            ..self
        }
    }

    /// The log start for the response, if it contains one.
    pub fn log_start(&self) -> Option<LogStartOffset> {
        self.log_start
    }

    /// The error message.
    pub fn message(&self) -> Option<Str> {
        match &self.why {
            Why::NoMessage => None,
            Why::Message(message) => Some(message.clone()),
            Why::Batch(error) => Some(Str::from(error.to_string())),
        }
    }

    /// What is wrong with the batch, if it was rejected for that.
    pub(crate) fn batch_error(&self) -> Option<&BatchError> {
        match &self.why {
            Why::Batch(error) => Some(error),
            Why::NoMessage | Why::Message(_) => None,
        }
    }

    /// The invalid records (KIP-467); none if the append was rejected for another reason.
    pub fn records(&self) -> &[RecordFault] {
        match &self.why {
            Why::Batch(error) => error.record_faults(),
            Why::NoMessage | Why::Message(_) => &[],
        }
    }
}

impl From<BatchError> for Refused {
    fn from(error: BatchError) -> Refused {
        Refused {
            code: error.code(),
            why: Why::Batch(error),
            log_start: None,
        }
    }
}

impl From<ErrorCode> for Refused {
    fn from(code: ErrorCode) -> Refused {
        Refused {
            code,
            why: Why::NoMessage,
            log_start: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;

    use super::*;

    #[test]
    fn the_log_start_is_returned_for_the_same_errors_as_in_kafka() {
        let start = LogStartOffset(Offset(7));
        let told = |code| Refused::from(code).with_log_start(start).log_start();
        assert_eq!(told(ErrorCode::InvalidRecord), Some(start));
        assert_eq!(told(ErrorCode::OutOfOrderSequenceNumber), Some(start));
        assert_eq!(told(ErrorCode::CorruptMessage), None);
        assert_eq!(told(ErrorCode::MessageTooLarge), None);

        let judged = |error| Refused::from(error).with_log_start(start).log_start();
        assert_eq!(
            judged(BatchError::NoBatch),
            None,
            "it did not reach the log"
        );
        assert_eq!(judged(BatchError::OldMagic(1)), None);
        assert_eq!(judged(BatchError::BaseOffset(7)), Some(start));
        assert_eq!(
            Refused::from(ErrorCode::InvalidRecord).log_start(),
            None,
            "no log start was added"
        );
    }
}
