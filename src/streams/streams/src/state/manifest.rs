//! The file that says which runs are the state of a store, and how much of the changelog they
//! contain. Pure.

use std::collections::BTreeMap;

use milena_batch::crc32c;
use serde::{Deserialize, Serialize};

const VERSION: u32 = 1;

/// A point in a changelog.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Position {
    /// A topic that was deleted and created again has another id.
    pub(crate) topic_id: String,
    /// The next offset in each partition. Only a global store has several.
    pub(crate) offsets: BTreeMap<i32, i64>,
}

/// The saved state of a store.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub(super) position: Position,
    /// Their ids, newest first.
    pub(super) runs: Vec<u64>,
}

impl Manifest {
    /// A line with the version and a checksum, and a line of JSON.
    pub(super) fn encode(&self) -> Vec<u8> {
        let json = serde_json::to_string(self).expect("it has only numbers and text") + "\n";
        format!("{}\n{json}", first_line(&json)).into_bytes()
    }

    /// `None` if the file is damaged or has another version.
    pub(super) fn decode(bytes: &[u8]) -> Option<Manifest> {
        let (first, json) = str::from_utf8(bytes).ok()?.split_once('\n')?;
        if first != first_line(json) {
            return None;
        }
        serde_json::from_str(json).ok()
    }
}

fn first_line(json: &str) -> String {
    format!("{VERSION} {:08x}", crc32c(json.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_changed_bit_is_noticed() {
        let position = Position {
            topic_id: "id".to_owned(),
            offsets: [(3, 1234)].into(),
        };
        let manifest = Manifest {
            position,
            runs: vec![u64::MAX, 7],
        };
        let bytes = manifest.encode();
        assert_eq!(Manifest::decode(&bytes), Some(manifest));

        for bit in 0..bytes.len() * 8 {
            let mut changed = bytes.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Manifest::decode(&changed), None);
        }
    }
}
