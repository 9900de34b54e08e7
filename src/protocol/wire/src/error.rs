//! Errors of decoding and encoding, with the position of the problem. They are boxed, so that the
//! success path can return results in two registers.

use std::fmt;
use std::ops::RangeInclusive;

/// A struct and its field, with the names of Kafka's definitions: `FetchTopic.Partitions`.
pub type Field = &'static str;

/// Bytes could not be decoded.
#[derive(Clone, PartialEq, Eq)]
pub struct DecodeError(Box<DecodeErrorDetails>);

/// Displays a version, or nothing if there is none.
struct AtVersion(i16);

impl fmt::Display for AtVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 < 0 {
            Ok(())
        } else {
            write!(f, " version {}", self.0)
        }
    }
}

/// The position and reason of a decoding error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot read {message}{}: {field} at byte {position}: {problem}", AtVersion(*.version))]
pub struct DecodeErrorDetails {
    /// Kafka's name of the message.
    pub message: &'static str,
    /// The version; -1 if the data has none.
    pub version: i16,
    /// The field that was being decoded.
    pub field: Field,
    /// The number of bytes read before.
    pub position: usize,
    /// The reason.
    pub problem: DecodeProblem,
}

/// The reason of a decoding error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeProblem {
    /// The bytes end too early.
    #[error("{needs} bytes are needed, but only {has} are left")]
    Truncated {
        /// The number of bytes that the field needs.
        needs: usize,
        /// The number of bytes left.
        has: usize,
    },
    /// The value is null, which this version does not allow.
    #[error("null is not allowed in this version")]
    Null,
    /// The string is longer than Kafka allows.
    #[error("the string has {0} bytes, but at most 32767 are allowed")]
    StringTooLong(u64),
    /// The array is longer than the limit, or than the remaining bytes allow.
    #[error("the array claims {length} elements, but at most {limit} are possible here")]
    ArrayTooLong {
        /// The claimed length.
        length: u64,
        /// The number of remaining bytes, or the limit for arrays if that is less.
        limit: usize,
    },
    /// There are more tagged fields than the limit, or than the remaining bytes allow.
    #[error("{count} tagged fields are claimed, but at most {limit} are possible here")]
    TooManyTags {
        /// The claimed number.
        count: u64,
        /// The number of remaining bytes, or the limit for tagged fields if that is less.
        limit: usize,
    },
    /// The message needs more memory than the size of its frame allows.
    #[error(
        "{asked} bytes of memory are needed, \
         but only {left} are left in the budget of a frame of this size"
    )]
    Budget {
        /// The memory that the field needs.
        asked: usize,
        /// The memory left in the budget.
        left: usize,
    },
    /// A varint has too many bytes.
    #[error("a variable-length integer has more than {0} bytes")]
    VarintTooLong(usize),
    /// The size of a tagged field does not match its content.
    #[error("tag {tag} claims {size} bytes but has {used}")]
    TagLength {
        /// The tag.
        tag: u32,
        /// The claimed size.
        size: usize,
        /// The size of the content.
        used: usize,
    },
    /// This version of the message does not have the tag.
    #[error("tag {0} does not exist in this version")]
    TagNotInVersion(u32),
    /// The version is not supported.
    #[error("the supported versions are {} to {}", .0.start(), .0.end())]
    UnsupportedVersion(RangeInclusive<i16>),
    /// There are bytes after the message.
    #[error("{0} bytes follow the end of the message")]
    TrailingBytes(usize),
    /// The record type is unknown.
    #[error("record type {0} is unknown")]
    UnknownRecord(u32),
    /// The record type is unknown to this coordinator.
    #[error("record type {0} is unknown for this coordinator")]
    UnknownCoordinatorRecord(i16),
    /// The record has an unsupported frame version. (Kafka 2.8 used version 0 in its preview of
    /// KRaft.)
    #[error("frame version {0} is not supported, only version 1")]
    FrameVersion(u32),
}

/// A message could not be encoded at a version.
#[derive(Clone, PartialEq, Eq)]
pub struct EncodeError(Box<EncodeErrorDetails>);

/// The position and reason of an encoding error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot write {message}{}: {field}: {problem}", AtVersion(*.version))]
pub struct EncodeErrorDetails {
    /// Kafka's name of the message.
    pub message: &'static str,
    /// The version; -1 if the data has none.
    pub version: i16,
    /// The field that was being encoded.
    pub field: Field,
    /// The reason.
    pub problem: EncodeProblem,
}

/// The reason of an encoding error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodeProblem {
    /// The version is not supported.
    #[error("the supported versions are {} to {}", .0.start(), .0.end())]
    UnsupportedVersion(RangeInclusive<i16>),
    /// The version does not have the field, and its value is not the default and must not be lost.
    #[error("this version does not have the field, but its value must not be lost")]
    NotInVersion,
    /// The value is null, which this version does not allow.
    #[error("null is not allowed in this version")]
    Null,
    /// The string is longer than Kafka allows.
    #[error("the string has {0} bytes, but at most 32767 are allowed")]
    StringTooLong(usize),
    /// The length does not fit into the length field.
    #[error("the length {0} is too large")]
    TooLong(usize),
    /// The version has no tagged fields, but some are set.
    #[error("tagged fields are set, but this version does not support them")]
    TagsNotInVersion,
    /// Unknown tags are repeated, out of order, or belong to a known field.
    #[error("unknown tag {0} is out of order or belongs to a known field")]
    TagOrder(u32),
    /// One buffer was requested, but the records contain a hole.
    #[error("the records contain a hole, which only a sender of pieces can fill")]
    Hole,
}

impl DecodeError {
    /// Creates an error.
    #[cold]
    pub fn new(details: DecodeErrorDetails) -> DecodeError {
        DecodeError(Box::new(details))
    }

    /// The position and reason.
    pub fn details(&self) -> &DecodeErrorDetails {
        &self.0
    }

    /// The reason.
    pub fn problem(&self) -> &DecodeProblem {
        &self.0.problem
    }
}

impl EncodeError {
    /// Creates an error.
    #[cold]
    pub fn new(details: EncodeErrorDetails) -> EncodeError {
        EncodeError(Box::new(details))
    }

    /// The position and reason.
    pub fn details(&self) -> &EncodeErrorDetails {
        &self.0
    }

    /// The reason.
    pub fn problem(&self) -> &EncodeProblem {
        &self.0.problem
    }
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&*self.0, f)
    }
}

impl std::error::Error for DecodeError {}

impl fmt::Display for EncodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for EncodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&*self.0, f)
    }
}

impl std::error::Error for EncodeError {}
