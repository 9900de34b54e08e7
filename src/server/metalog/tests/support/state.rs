//! A simple state in the metadata log, readers of it, and the history of the whole log to compare
//! snapshots with.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use milena_metalog::{MetaEvent, MetaLog, MetaLogConfig, SnapshotConfig};
use milena_runtime::Lane;
use milena_types::Offset;
use milena_wire::Str;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::metadata_record::MetadataRecord;
use milena_world::CrashDisk;

use super::config;

/// How many keys the state has.
pub const KEYS: u64 = 5;

pub type Facts = BTreeMap<String, u64>;

/// The batches that any reader has read, and what was acknowledged. Clones share it.
#[derive(Clone, Default)]
pub struct Truth(pub Arc<Mutex<Known>>);

#[derive(Default)]
pub struct Known {
    pub batches: BTreeMap<Offset, (Offset, Vec<(String, u64)>)>,
    /// How many snapshots were compared with the log.
    pub compared: u64,
    pub acknowledged: Facts,
}

pub fn put(key: &str, value: u64) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type: 2,
        resource_name: Str::copy_from("orders"),
        name: Str::copy_from(key),
        value: Some(Str::copy_from(&value.to_string())),
        ..ConfigRecord::default()
    })
}

fn got(record: &MetadataRecord) -> (String, u64) {
    let MetadataRecord::Config(record) = record else {
        panic!("{record:?}")
    };

    (
        record.name.to_string(),
        record.value.as_ref().unwrap().parse().unwrap(),
    )
}

impl Truth {
    fn batch(&self, base: Offset, last: Offset, facts: Vec<(String, u64)>) {
        let mut known = self.0.lock().unwrap();
        let before = known.batches.insert(base, (last, facts.clone()));
        assert!(
            before.is_none_or(|before| before == (last, facts)),
            "two different batches at {base}"
        );
    }

    /// The state of the whole log below `end`.
    pub fn state_at(&self, end: Offset) -> Facts {
        let known = self.0.lock().unwrap();
        let mut next = Offset(0);
        let mut state = Facts::new();
        for (base, (last, facts)) in known.batches.range(..end) {
            assert_eq!(*base, next, "no reader has read the log there");
            state.extend(facts.iter().cloned());
            next = last.next();
        }

        assert_eq!(next, end, "a snapshot ends within a batch");
        state
    }

    fn snapshot(&self, end: Offset, state: &Facts) {
        assert_eq!(
            *state,
            self.state_at(end),
            "the snapshot below {end} differs from the log"
        );
        self.0.lock().unwrap().compared += 1;
    }

    pub fn acknowledge(&self, key: &str, value: u64) {
        self.0
            .lock()
            .unwrap()
            .acknowledged
            .insert(key.to_owned(), value);
    }

    pub fn compared(&self) -> u64 {
        self.0.lock().unwrap().compared
    }
}

/// The state that a reader knows, and its next offset. The reader offers snapshots when they are
/// due.
#[derive(Clone, Default)]
pub struct Reader(Arc<Mutex<(Offset, Facts)>>);

impl Reader {
    /// Applies one event.
    fn apply(&self, truth: &Truth, metalog: &MetaLog, event: MetaEvent) {
        let mut own = self.0.lock().unwrap();
        match event {
            MetaEvent::Leadership(_) => {}
            MetaEvent::Snapshot { id, records, .. } => {
                assert!(id.end > own.0, "a snapshot moved a reader back");
                *own = (id.end, records.iter().map(got).collect());
                truth.snapshot(id.end, &own.1);
            }
            MetaEvent::Committed {
                base_offset,
                last_offset,
                records,
                append_time,
                ..
            } => {
                let facts: Vec<(String, u64)> = records.iter().map(got).collect();
                assert_eq!(base_offset, own.0, "a reader skipped records");
                truth.batch(base_offset, last_offset, facts.clone());
                own.0 = last_offset.next();
                own.1.extend(facts);

                if metalog.is_snapshot_due() {
                    let state = own.1.clone();
                    metalog.offer_snapshot(own.0, append_time, move || {
                        state.iter().map(|(key, value)| put(key, *value)).collect()
                    });
                }
            }
        }
    }

    async fn follow(self, truth: Truth, metalog: MetaLog) {
        let mut subscription = metalog.subscribe(Offset::ZERO);
        while let Some(event) = subscription.next().await {
            self.apply(&truth, &metalog, event);
        }
    }

    pub fn known(&self) -> (Offset, Facts) {
        self.0.lock().unwrap().clone()
    }
}

/// A configuration with a snapshot every few hundred bytes, of which few are retained.
pub fn frequent_snapshots() -> MetaLogConfig {
    let snapshots = SnapshotConfig {
        bytes_between: 300,
        interval: None,
        retention_bytes: Some(700),
        retention_ms: None,
    };
    let mut config = MetaLogConfig {
        snapshots,
        ..config()
    };
    config.log.segment_bytes = 600;
    config
}

/// Starts a reader in the current process of `disk`.
pub fn follow(disk: &CrashDisk, metalog: &MetaLog, truth: &Truth) -> Reader {
    let reader = Reader::default();
    disk.runtime().tasks.spawn(
        Lane::Control,
        "reader",
        Box::pin(reader.clone().follow(truth.clone(), metalog.clone())),
    );
    reader
}
