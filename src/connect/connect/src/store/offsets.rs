//! The records of `offset.storage.topic`: the key is `[connector, partition]`, and the value is the
//! offset.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_connect_api::{Offsets, SourceOffset};
use serde_json::{Value as Json, json};

use super::{Entry, State};

#[derive(Default)]
pub(crate) struct SourceOffsets {
    /// The offsets by connector, and by the JSON text of the partition with sorted fields.
    connectors: BTreeMap<String, BTreeMap<String, Stored>>,
}

struct Stored {
    /// The key as it was written. Java orders the fields differently, and other bytes would be
    /// another key.
    key: Bytes,
    position: SourceOffset,
}

impl State for SourceOffsets {
    const BARRIER: &str = r#"["",{}]"#;

    fn apply(&mut self, _: i64, key: &str, value: Option<Json>) {
        let Ok((connector, partition)) = serde_json::from_str::<(String, Json)>(key) else {
            return;
        };

        let of_connector = self.connectors.entry(connector).or_default();
        let sorted = partition.to_string();

        match value.filter(|offset| !offset.is_null()) {
            Some(offset) => {
                let stored = Stored {
                    key: key.to_owned().into(),
                    position: SourceOffset { partition, offset },
                };
                of_connector.insert(sorted, stored)
            }
            None => of_connector.remove(&sorted),
        };
    }
}

impl SourceOffsets {
    pub fn of(&self, connector: &str) -> Offsets {
        let Some(partitions) = self.connectors.get(connector) else {
            return Offsets::new();
        };
        partitions
            .values()
            .map(|stored| stored.position.clone())
            .collect()
    }

    /// The record that stores `position`, or removes it if its offset is null.
    pub fn entry(&self, connector: &str, position: &SourceOffset) -> Entry {
        let stored = self
            .connectors
            .get(connector)
            .and_then(|partitions| partitions.get(&position.partition.to_string()));
        let key = match stored {
            Some(stored) => stored.key.clone(),
            None => json!([connector, position.partition]).to_string().into(),
        };

        let value = match &position.offset {
            Json::Null => None,
            offset => Some(offset.clone()),
        };
        (key, value)
    }
}

/// The last offset of each partition in `offsets`.
pub(crate) fn latest(offsets: impl IntoIterator<Item = SourceOffset>) -> Offsets {
    let mut by_partition = BTreeMap::new();
    for position in offsets {
        by_partition.insert(position.partition.to_string(), position);
    }
    by_partition.into_values().collect()
}
