//! The key under which a scan keeps a group. Pure.

use std::cmp::Ordering;

const HEAD_BYTES: usize = size_of::<u128>();

/// Keys sort as their bytes do.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct GroupKey {
    /// The first bytes, padded with zeros. With them, a search seldom leaves the nodes of a map.
    head: u128,
    bytes: Vec<u8>,
}

impl GroupKey {
    /// `keys` are the encoded values of `GROUP BY`.
    #[inline]
    pub fn set(&mut self, keys: &[u8], window: Option<[i64; 2]>) {
        self.bytes.clear();
        self.bytes.extend_from_slice(keys);
        if let Some([start, _]) = window {
            self.bytes.extend(start.to_be_bytes());
        }

        let length = self.bytes.len().min(HEAD_BYTES);
        let mut head = 0_u128;
        for &byte in &self.bytes[..length] {
            head = head << 8 | u128::from(byte);
        }
        self.head = head.unbounded_shl(8 * (HEAD_BYTES - length) as u32);
    }

    /// The number of its bytes.
    pub fn size(&self) -> usize {
        self.bytes.len()
    }
}

impl Ord for GroupKey {
    #[inline]
    fn cmp(&self, other: &GroupKey) -> Ordering {
        if self.head != other.head {
            self.head.cmp(&other.head)
        } else if self.size().min(other.size()) <= HEAD_BYTES {
            // The shorter one is the start of the other.
            self.size().cmp(&other.size())
        } else {
            self.bytes.cmp(&other.bytes)
        }
    }
}

impl PartialOrd for GroupKey {
    fn partial_cmp(&self, other: &GroupKey) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_sort_as_their_bytes() {
        // Keys that end before, at and after the head, and that differ only by zeros at their end.
        let mut all = Vec::new();
        for length in [0, 1, 14, 15, 16, 17] {
            for end in [&[][..], &[0], &[1], &[0, 0], &[0, 1], &[255]] {
                let mut key = GroupKey::default();
                key.set(&[&vec![7; length], end].concat(), None);
                all.push(key);
            }
        }

        for left in &all {
            for right in &all {
                assert_eq!(left.cmp(right), left.bytes.cmp(&right.bytes));
            }
        }
    }
}
