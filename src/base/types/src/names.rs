//! Topic names, and partitions identified by them. Every `TopicName` is valid, and so safe in a
//! directory name.

use std::borrow::Borrow;
use std::fmt;
use std::sync::Arc;

use crate::{PartitionIndex, TopicId};

/// A valid topic name: 1 to 249 characters from `a-z A-Z 0-9 . _ -`, but not `.` or `..`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicName(Arc<str>);

/// Why a topic name is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTopicName {
    /// The name is empty.
    #[error("topic name is illegal, it can't be empty")]
    Empty,
    /// The name is `.` or `..`.
    #[error("topic name cannot be \".\" or \"..\"")]
    Dots,
    /// The name has more than 249 characters.
    #[error("topic name is illegal, it can't be longer than 249 characters, and this one has {0}")]
    TooLong(usize),
    /// The name contains a character that is not allowed.
    #[error(
        "topic name {0:?} is illegal, it contains a character other than ASCII alphanumerics, '.', \
         '_' and '-'"
    )]
    Character(String),
}

impl TopicName {
    /// The maximum length. Directory names add `-` and the partition.
    pub const MAX_LENGTH: usize = 249;

    /// Checks `name` by Kafka's rules.
    pub fn new(name: &str) -> Result<TopicName, InvalidTopicName> {
        if name.is_empty() {
            return Err(InvalidTopicName::Empty);
        }
        if name == "." || name == ".." {
            return Err(InvalidTopicName::Dots);
        }
        if name.len() > Self::MAX_LENGTH {
            return Err(InvalidTopicName::TooLong(name.len()));
        }

        let is_legal =
            |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
        if !name.bytes().all(is_legal) {
            return Err(InvalidTopicName::Character(name.to_owned()));
        }

        Ok(TopicName(name.into()))
    }

    /// The name as a string.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the names differ only in `.` and `_`. They would be the same in metric names, so
    /// Kafka rejects the second topic.
    pub fn collides_with(&self, other: &TopicName) -> bool {
        let unify = |byte: u8| if byte == b'.' { b'_' } else { byte };
        self.0.len() == other.0.len() && self.0.bytes().map(unify).eq(other.0.bytes().map(unify))
    }
}

impl Borrow<str> for TopicName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl AsRef<str> for TopicName {
    fn as_ref(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for TopicName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for TopicName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}

/// A partition, identified by its topic's name. Displayed like its directory name: `orders-0`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    /// The topic.
    pub topic: TopicName,
    /// The partition index.
    pub partition: PartitionIndex,
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

impl fmt::Debug for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A partition, identified by its topic's id. A topic that is created again under the same name has
/// a new id (KIP-516).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct TopicIdPartition {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition index.
    pub partition: PartitionIndex,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_follow_kafkas_rules() {
        assert!(TopicName::new("orders.v1_eu-west").is_ok());
        assert!(TopicName::new(&"a".repeat(249)).is_ok());
        assert_eq!(
            TopicName::new(&"a".repeat(250)),
            Err(InvalidTopicName::TooLong(250))
        );
        assert_eq!(TopicName::new(""), Err(InvalidTopicName::Empty));
        assert_eq!(TopicName::new(".."), Err(InvalidTopicName::Dots));

        for bad in ["a/b", "a b", "ü", "a\0"] {
            assert_eq!(
                TopicName::new(bad),
                Err(InvalidTopicName::Character(bad.into()))
            );
        }
    }

    #[test]
    fn names_that_differ_in_dots_and_underscores_collide() {
        let name = |text| TopicName::new(text).unwrap();
        assert!(name("a.b").collides_with(&name("a_b")));
        assert!(!name("a.b").collides_with(&name("a-b")));
        assert!(!name("a.b").collides_with(&name("a.bc")));
    }
}
