//! What a task does with records that fail or that it skips, and how it counts them.

use bytes::Bytes;
use milena_batch::Header;
use milena_types::TopicName;

use crate::error::{ErrorKind, TaskError};

/// What happens to a record that fails.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum OnError {
    /// The task fails.
    #[default]
    Fail,
    /// The operator that failed skips the record, with a warning.
    Continue,
    /// As `Continue`, and the record is sent to this topic as it was read, with the headers of
    /// KIP-1034.
    DeadLetter(TopicName),
}

/// What happens to a record that fails, for each step. By default the task fails.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ErrorPolicy {
    /// A record does not parse.
    pub deserialization: OnError,
    /// A processor or a function returns an error.
    pub processing: OnError,
    /// A result cannot be serialised.
    pub serialization: OnError,
}

impl ErrorPolicy {
    /// The same for every step.
    pub fn always(action: OnError) -> ErrorPolicy {
        ErrorPolicy {
            deserialization: action.clone(),
            processing: action.clone(),
            serialization: action,
        }
    }

    pub(crate) fn action(&self, kind: ErrorKind) -> &OnError {
        match kind {
            ErrorKind::Deserialization => &self.deserialization,
            ErrorKind::Processing => &self.processing,
            ErrorKind::Serialization => &self.serialization,
            ErrorKind::Store => &OnError::Fail,
        }
    }
}

impl TaskError {
    /// The headers of KIP-1034 for a dead letter. The name of the operator stands in place of the
    /// stack trace.
    pub fn headers(&self) -> Vec<Header> {
        let (topic, partition, offset) = match &self.origin {
            Some(origin) => (
                Some(origin.topic.to_string()),
                origin.partition,
                origin.offset,
            ),
            None => (None, -1, -1),
        };

        let header = |name: &str, value: Option<String>| Header {
            key: format!("__streams.errors.{name}").into(),
            value: value.map(Bytes::from),
        };
        vec![
            header("exception", Some(self.kind.to_string())),
            header("message", Some(self.message.clone())),
            header("stacktrace", Some(self.operator.clone())),
            header("topic", topic),
            header("partition", Some(partition.to_string())),
            header("offset", Some(offset.to_string())),
        ]
    }
}

macro_rules! counters {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// What a task has done since it was created.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub struct Counters {
            $($(#[$doc])* pub $name: u64,)*
        }

        impl std::ops::AddAssign for Counters {
            fn add_assign(&mut self, other: Counters) {
                $(self.$name += other.$name;)*
            }
        }
    };
}

counters! {
    /// Records that were read from source and repartition topics.
    processed,
    /// Records that an operator skipped because their key, or their foreign key, is null.
    null_keys,
    /// Records that an operator skipped because their value is null.
    null_values,
    /// Windows that did not get a record because they were closed.
    late,
    /// Records of a stream-stream join that were too old to be kept for later partners.
    expired,
    /// Records that were skipped because the extractor gave them a negative timestamp.
    invalid_timestamps,
    /// Records that did not parse.
    deserialization_errors,
    /// Errors of processors and functions.
    processing_errors,
    /// Results that could not be serialised.
    serialization_errors,
    /// Records that were sent to a dead-letter topic.
    dead_letters,
}

impl Counters {
    /// The sum of what was skipped or failed, for Kafka Streams' metric `dropped-records-total`.
    pub fn dropped(&self) -> u64 {
        let errors =
            self.deserialization_errors + self.processing_errors + self.serialization_errors;
        self.null_keys
            + self.null_values
            + self.late
            + self.expired
            + self.invalid_timestamps
            + errors
    }
}

/// Why an operator skips a record.
#[derive(Clone, Copy)]
pub(crate) enum Skip {
    NullKey,
    NullValue,
    Late {
        window: crate::Window,
        stream_time: i64,
    },
    Expired {
        stream_time: i64,
    },
    InvalidTimestamp(i64),
}

impl Skip {
    /// Counts the record, and says why it is skipped.
    pub fn count(self, counters: &mut Counters) -> String {
        let (counter, reason) = match self {
            Skip::NullKey => (&mut counters.null_keys, "its key is null".to_owned()),
            Skip::NullValue => (&mut counters.null_values, "its value is null".to_owned()),
            Skip::Late {
                window,
                stream_time,
            } => (
                &mut counters.late,
                format!(
                    "its window from {} to {} is closed at stream time {stream_time}",
                    window.start, window.end
                ),
            ),
            Skip::Expired { stream_time } => (
                &mut counters.expired,
                format!("it is too old to wait for partners at stream time {stream_time}"),
            ),
            Skip::InvalidTimestamp(time) => (
                &mut counters.invalid_timestamps,
                format!("its timestamp is {time}"),
            ),
        };
        *counter += 1;
        reason
    }
}
