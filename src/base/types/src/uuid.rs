//! 128-bit ids in Kafka's notation: URL-safe base64 without padding, 22 characters. The caller
//! provides the entropy for random ids.

use std::fmt;
use std::str::FromStr;

/// A 128-bit id. All zeroes means none.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Uuid(pub [u8; 16]);

/// The id of a topic. A topic that is created again under the same name gets a new id (KIP-516).
pub type TopicId = Uuid;
/// The id of a log directory, stored in its `meta.properties` (KIP-858).
pub type DirectoryId = Uuid;
/// The id of a cluster.
pub type ClusterId = Uuid;

const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// The text is not an id.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not an id: expected 22 characters of URL-safe base64 (A-Z a-z 0-9 - _)")]
pub struct InvalidUuid(pub String);

impl Uuid {
    /// No id.
    pub const ZERO: Uuid = Uuid([0; 16]);
    /// The topic id of `__cluster_metadata`, and the directory id `UNASSIGNED` (KIP-858).
    pub const ONE: Uuid = Uuid([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]);

    /// Creates a version 4 UUID from 128 random bits. Like Kafka, it avoids ids that start with
    /// `-`, because command lines take them for options. It clears the bit that would cause this.
    pub fn from_entropy(high: u64, low: u64) -> Uuid {
        let mut bytes = [0; 16];
        bytes[..8].copy_from_slice(&high.to_be_bytes());
        bytes[8..].copy_from_slice(&low.to_be_bytes());

        // The version and the variant of RFC 4122.
        bytes[6] = bytes[6] & 0x0f | 0x40;
        bytes[8] = bytes[8] & 0x3f | 0x80;

        let first_character = ALPHABET[usize::from(bytes[0] >> 2)];
        if first_character == b'-' {
            bytes[0] &= 0x7f;
        }
        Uuid(bytes)
    }

    /// Whether this is `ZERO`.
    pub fn is_zero(self) -> bool {
        self == Uuid::ZERO
    }

    /// Whether the id is below 100. Kafka reserves these, so random ids must not use them.
    pub fn is_reserved(self) -> bool {
        self.0[..15] == [0; 15] && self.0[15] < 100
    }
}

impl fmt::Display for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = u128::from_be_bytes(self.0);
        let mut text = [0u8; 22];
        for (index, character) in text.iter_mut().enumerate() {
            // 21 characters with six bits each, then one with the last two bits
            let six_bits = if index < 21 {
                (value >> (122 - 6 * index)) & 63
            } else {
                (value << 4) & 63
            };
            *character = ALPHABET[six_bits as usize];
        }

        f.write_str(std::str::from_utf8(&text).expect("the alphabet is ASCII"))
    }
}

impl fmt::Debug for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Uuid {
    type Err = InvalidUuid;

    fn from_str(text: &str) -> Result<Uuid, InvalidUuid> {
        let invalid = || InvalidUuid(text.to_owned());
        if text.len() != 22 {
            return Err(invalid());
        }

        let mut value = 0u128;
        for (index, character) in text.bytes().enumerate() {
            let position = ALPHABET.iter().position(|letter| *letter == character);
            let six_bits = position.ok_or_else(invalid)? as u128;
            if index < 21 {
                value = value << 6 | six_bits;
            } else if six_bits & 15 == 0 {
                // The last character has only two bits of the id. Its other four must be zero.
                value = value << 2 | six_bits >> 4;
            } else {
                return Err(invalid());
            }
        }

        Ok(Uuid(value.to_be_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_printed_and_parsed_like_in_kafka() {
        assert_eq!(Uuid::ZERO.to_string(), "AAAAAAAAAAAAAAAAAAAAAA");
        assert_eq!(Uuid::ONE.to_string(), "AAAAAAAAAAAAAAAAAAAAAQ");

        for (high, low) in [
            (0, 0),
            (u64::MAX, u64::MAX),
            (0x0123_4567_89ab_cdef, 0x0011_2233_4455_6677),
        ] {
            let id = Uuid::from_entropy(high, low);
            assert_eq!(id.to_string().parse(), Ok(id));
            assert!(!id.to_string().starts_with('-'));
            assert!(!id.is_reserved());
        }
    }

    #[test]
    fn no_random_id_starts_with_a_dash() {
        for first in 0..=u8::MAX {
            let id = Uuid::from_entropy(u64::from(first) << 56, 1);
            assert!(!id.to_string().starts_with('-'), "{id}");
        }
    }

    #[test]
    fn invalid_text_is_rejected() {
        for bad in [
            "",
            "AAAA",
            "AAAAAAAAAAAAAAAAAAAAA=",
            "AAAAAAAAAAAAAAAAAAAAAB",
            "AAAAAAAAAAAAAAAAAAAAAAA",
        ] {
            assert!(bad.parse::<Uuid>().is_err(), "{bad}");
        }
    }
}
