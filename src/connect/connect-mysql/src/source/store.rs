//! Keeps the definitions of the tables among the offsets of the connector. Pure.
//!
//! They are too large to be written with each position. So each version has partitions of its own,
//! and the position names its version. Without transactions, a crash may store some offsets of a
//! commit and lose others. Two rules keep the version of the stored position whole:
//!
//! 1. A position leaves only after its version is committed.
//! 2. A version is removed only after a position with a later one is committed.

use std::io::Read;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use milena_connect_api::{Offsets, SourceOffset};
use serde_json::{Value as Json, json};

use super::position::Position;
use crate::sql::Tables;

/// With its base64, a part stays well below Kafka's default limit for a record.
const PART_BYTES: usize = 256 << 10;
const MAX_JSON_BYTES: u64 = 1 << 30;

pub struct Store {
    prefix: String,
    /// Makes the names of this task's versions differ from all others.
    run: String,
    saves: u64,
    version: Option<String>,
    is_version_committed: bool,
    /// The partitions of the versions that may be needed, from the oldest on.
    partitions: Vec<Json>,
    obsolete: Vec<Json>,
}

/// The partition of the position, which is Debezium's.
pub fn position_partition(prefix: &str) -> Json {
    json!({ "server": prefix })
}

impl Store {
    pub fn new(prefix: &str, run: &str, offsets: &Offsets) -> Store {
        let all = offsets.iter().map(|stored| stored.partition.clone());
        Store {
            prefix: prefix.to_owned(),
            run: run.to_owned(),
            saves: 0,
            version: None,
            partitions: all
                .filter(|partition| partition["tables_of"] == prefix)
                .collect(),
            is_version_committed: true,
            obsolete: Vec::new(),
        }
    }

    /// The tables that are stored for `position`.
    pub fn load(&mut self, offsets: &Offsets, position: &Position) -> Option<Tables> {
        let find = |partition: Json| offsets.iter().find(|stored| stored.partition == partition);

        // A user who moves the position may leave the other fields as they are.
        let offset = &find(position_partition(&self.prefix))?.offset;
        let version = offset["tables"].as_str()?.strip_suffix(&suffix(position))?;

        let mut packed = Vec::new();
        for part in (0..).map_while(|number| find(self.partition(version, number))) {
            BASE64
                .decode_vec(part.offset["zstd"].as_str()?, &mut packed)
                .ok()?;
        }

        let mut json = Vec::new();
        let decoder = zstd::Decoder::new(&packed[..]).ok()?;
        decoder.take(MAX_JSON_BYTES).read_to_end(&mut json).ok()?;
        let entries: Vec<_> = serde_json::from_slice(&json).ok()?;

        // All other versions are left from a crash, and count as older.
        self.partitions
            .sort_by_key(|partition| partition["version"] == version);
        self.version = Some(version.to_owned());
        Some(Tables(entries.into_iter().collect()))
    }

    /// The offsets of a new version, for a batch of their own.
    pub fn save(&mut self, tables: &Tables) -> Offsets {
        let json =
            serde_json::to_vec(&Vec::from_iter(&tables.0)).expect("tables have a form in JSON");
        let packed = zstd::encode_all(&json[..], 0).expect("nothing fails in memory");

        self.saves += 1;
        let version = format!("{}-{}", self.run, self.saves);
        let mut offsets = Offsets::new();
        for (number, part) in packed.chunks(PART_BYTES).enumerate() {
            let partition = self.partition(&version, number);
            self.partitions.push(partition.clone());
            offsets.push(SourceOffset {
                partition,
                offset: json!({ "zstd": BASE64.encode(part) }),
            });
        }

        self.version = Some(version);
        self.is_version_committed = false;
        offsets
    }

    pub fn is_ready(&self) -> bool {
        self.is_version_committed
    }

    /// The offset for `position`, at which the tables are those of the last version.
    pub fn offset(&self, position: &Position) -> SourceOffset {
        assert!(
            self.is_ready(),
            "a position must not be stored before its tables"
        );

        let mut offset = position.to_offset();
        if let Some(version) = &self.version {
            offset["tables"] = format!("{version}{}", suffix(position)).into();
        }
        SourceOffset {
            partition: position_partition(&self.prefix),
            offset,
        }
    }

    /// Takes note of committed offsets.
    pub fn committed(&mut self, offsets: &Offsets) {
        for SourceOffset { partition, offset } in offsets {
            if partition["version"].as_str() == self.version.as_deref() {
                self.is_version_committed = true;
            }

            let reference = offset["tables"]
                .as_str()
                .and_then(|text| text.split_once('@'));
            if let Some((used, _)) = reference
                && let Some(first) = self.partitions.iter().position(|it| it["version"] == used)
            {
                self.obsolete.extend(self.partitions.drain(..first));
            }
        }
    }

    /// The offsets that remove the versions which no position needs any more.
    pub fn removals(&mut self) -> Offsets {
        let removal = |partition| SourceOffset {
            partition,
            offset: Json::Null,
        };
        self.obsolete.drain(..).map(removal).collect()
    }

    /// These names sort after `server`, so the position is the first offset that the REST API lists.
    fn partition(&self, version: &str, number: usize) -> Json {
        json!({ "tables_of": self.prefix, "version": version, "version_part": number })
    }
}

fn suffix(position: &Position) -> String {
    format!("@{}:{}", position.file, position.pos)
}
