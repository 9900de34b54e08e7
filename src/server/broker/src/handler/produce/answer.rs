//! The response to Produce for one partition. A request can contain a hundred thousand partitions
//! of a few bytes, so the error messages of a response have a size limit. The error codes are
//! always complete.

use milena_batch::RecordFault;
use milena_probe::sometimes;
use milena_types::{ErrorCode, Timestamp};
use milena_wire::Str;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::produce_response::{
    BatchIndexAndErrorMessage, PartitionProduceResponse, ProduceResponse, TopicProduceResponse,
};

use crate::partition::append::Appended;
use crate::partition::refused::Refused;

/// The most invalid records in one response (KIP-467).
const RECORD_ERRORS_MAX: usize = 1000;

/// The size of all error messages in one response, enough for a thousand errors.
const MESSAGES_MAX: usize = 128 * 1024;

/// Kafka's message for this error. The errors of the records have the details.
const INVALID_TIMESTAMPS: &str = "One or more records have been rejected due to invalid timestamp";

/// The rest of the limits for one response.
#[derive(Debug)]
pub(crate) struct MessageBudget {
    records: usize,
    bytes: usize,
}

impl MessageBudget {
    /// The limits of a new response.
    pub(crate) fn new() -> MessageBudget {
        MessageBudget {
            records: RECORD_ERRORS_MAX,
            bytes: MESSAGES_MAX,
        }
    }

    /// The message that `format` returns if it fits. After the first one that does not fit, no more
    /// messages are formatted.
    fn message(&mut self, format: impl FnOnce() -> Option<Str>) -> Option<Str> {
        if self.bytes == 0 {
            return None;
        }

        let text = format()?;
        if let Some(left) = self.bytes.checked_sub(text.as_bytes().len()) {
            self.bytes = left;
            return Some(text);
        }

        sometimes!("a produce response reached its message limit");
        self.bytes = 0;
        None
    }
}

fn blank(index: i32) -> PartitionProduceResponse {
    PartitionProduceResponse {
        index,
        base_offset: -1,
        log_append_time_ms: Timestamp::NONE.get(),
        log_start_offset: -1,
        ..Default::default()
    }
}

/// The response for appended records, once they are acknowledged.
pub(super) fn appended(index: i32, appended: &Appended) -> PartitionProduceResponse {
    PartitionProduceResponse {
        base_offset: appended.base_offset.get(),
        log_append_time_ms: appended.log_append_time.get(),
        log_start_offset: appended.log_start.offset().get(),
        ..blank(index)
    }
}

/// The response for rejected records.
pub(crate) fn rejected(
    index: i32,
    refused: &Refused,
    messages: &mut MessageBudget,
) -> PartitionProduceResponse {
    let faults = refused.records();
    let error_message = messages.message(|| match refused.code {
        ErrorCode::InvalidTimestamp if !faults.is_empty() => Some(INVALID_TIMESTAMPS.into()),
        _ => refused.message(),
    });

    let named = faults.len().min(messages.records);
    messages.records -= named;

    let record_errors = faults[..named]
        .iter()
        .map(|fault| record_error(fault, messages))
        .collect();

    PartitionProduceResponse {
        error_code: refused.code.code(),
        error_message,
        record_errors,
        log_start_offset: refused.log_start().map_or(-1, |start| start.offset().get()),
        ..blank(index)
    }
}

/// The response with the same error for all partitions.
pub(crate) fn all_rejected(produce: &ProduceRequest, code: ErrorCode) -> ProduceResponse {
    let rejected = |index| PartitionProduceResponse {
        error_code: code.code(),
        ..blank(index)
    };

    let topics = produce.topic_data.iter().map(|topic| TopicProduceResponse {
        name: topic.name.detached(),
        topic_id: topic.topic_id,
        partition_responses: topic
            .partition_data
            .iter()
            .map(|data| rejected(data.index))
            .collect(),
        ..Default::default()
    });

    ProduceResponse {
        responses: topics.collect(),
        ..Default::default()
    }
}

fn record_error(fault: &RecordFault, messages: &mut MessageBudget) -> BatchIndexAndErrorMessage {
    BatchIndexAndErrorMessage {
        batch_index: fault.index,
        batch_index_error_message: messages.message(|| Some(Str::from(fault.reason.to_string()))),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use milena_batch::{BatchError, RECORD_FAULTS_MAX, RecordReason, RefusedRecords};

    use super::*;

    fn message_bytes(answer: &PartitionProduceResponse) -> usize {
        let length = |text: &Option<Str>| text.as_ref().map_or(0, |text| text.as_bytes().len());
        let of_records = answer
            .record_errors
            .iter()
            .map(|error| length(&error.batch_index_error_message));
        length(&answer.error_message) + of_records.sum::<usize>()
    }

    fn answers(count: i32, why: &Refused) -> Vec<PartitionProduceResponse> {
        let mut messages = MessageBudget::new();
        (0..count)
            .map(|index| rejected(index, why, &mut messages))
            .collect()
    }

    #[test]
    fn error_messages_are_limited_and_error_codes_are_not() {
        let answers = answers(100_000, &Refused::from(BatchError::NoBatch));
        let bytes: usize = answers.iter().map(message_bytes).sum();
        assert!(
            (MESSAGES_MAX / 2..=MESSAGES_MAX).contains(&bytes),
            "{bytes}"
        );
        assert!(message_bytes(&answers[0]) > 0 && message_bytes(&answers[99_999]) == 0);

        for (index, answer) in answers.iter().enumerate() {
            assert_eq!(
                (answer.index, answer.error_code),
                (index as i32, ErrorCode::InvalidRecord.code())
            );
        }
    }

    #[test]
    fn the_number_of_invalid_records_in_a_response_is_limited() {
        let fault = |index| RecordFault {
            index,
            reason: RecordReason::NoKey,
        };
        let mut records = RefusedRecords::default();
        records.faults = (0..RECORD_FAULTS_MAX as i32).map(fault).collect();
        records.count = RECORD_FAULTS_MAX as u32;

        let answers = answers(15, &Refused::from(BatchError::Records(records)));
        let named: Vec<_> = answers
            .iter()
            .map(|answer| answer.record_errors.len())
            .collect();
        assert_eq!(named, [[100; 10].as_slice(), &[0; 5]].concat());
        assert!(
            answers
                .iter()
                .all(|answer| answer.error_code == ErrorCode::InvalidRecord.code())
        );
        assert!(
            answers.iter().all(|answer| answer.error_message.is_some()),
            "the messages fit"
        );
    }

    #[test]
    fn constant_messages_are_not_copied() {
        const WHY: &str = "because";
        let why = Refused::because(ErrorCode::InvalidRecord, WHY);
        for answer in answers(2, &why) {
            let message = answer.error_message.expect("the message fits");
            assert_eq!(message.as_bytes().as_ptr(), WHY.as_ptr());
        }
    }
}
