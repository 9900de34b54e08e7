//! Helpers for the tests of the metadata log: a node that can be formatted, started and killed.

pub mod state;

use milena_log::{Committer, LogConfig, RecoveryPoints};
use milena_metalog::{
    Endpoint, MetaEvent, MetaFormat, MetaLog, MetaLogConfig, MetaLogError, MetaSubscription,
    ReplicaKey, Voter, format,
};
use milena_runtime::Lane;
use milena_types::{NodeId, Offset, Uuid};
use milena_wire::Str;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::metadata_record::MetadataRecord;
use milena_world::{CrashDisk, World, block_on};

pub const NODE: NodeId = NodeId(1);

pub fn directory() -> Uuid {
    "Bj8YwmNERjqOdQ7QWs713w".parse().unwrap()
}

pub fn voter(id: i32) -> Voter {
    Voter {
        key: ReplicaKey {
            id: NodeId(id),
            directory: directory(),
        },
        endpoints: vec![Endpoint {
            name: "CONTROLLER".into(),
            host: "127.0.0.1".into(),
            port: 29093,
        }],
        kraft_versions: (0, 1),
    }
}

/// A configuration with small limits, so that tests reach them.
pub fn config() -> MetaLogConfig {
    MetaLogConfig {
        log: LogConfig {
            segment_bytes: 4096,
            ..LogConfig::default()
        },
        batch_bytes_max: 2048,
        uncommitted_bytes_max: 4096,
        read_bytes_max: 700,
        ..MetaLogConfig::new(NODE, directory())
    }
}

pub async fn format_with(disk: &CrashDisk, voters: Vec<Voter>) -> Result<(), MetaLogError> {
    let metadata_format = MetaFormat {
        node_id: NODE,
        cluster_id: "4L6g3nShT-eMCtK--X86sw".into(),
        directory_id: directory(),
        voters,
        bootstrap_records: Vec::new(),
    };
    format(&disk.runtime(), &disk.mount(), metadata_format).await
}

pub async fn start_with(disk: &CrashDisk, config: MetaLogConfig) -> Result<MetaLog, MetaLogError> {
    let rt = disk.runtime();
    let disk = disk.mount();
    let points =
        RecoveryPoints::load(&rt, &disk)
            .await
            .map_err(|error| MetaLogError::QuorumState {
                path: "recovery points".into(),
                reason: error.to_string(),
            })?;

    let committer = Committer::start(&rt, Lane::Control, disk.clone());
    MetaLog::start(&rt, &disk, &points, committer, config).await
}

pub async fn start(disk: &CrashDisk) -> MetaLog {
    start_with(disk, config()).await.unwrap()
}

/// An empty disk. Its operations take time, so that the tasks of a node overtake each other.
pub fn empty(seed: u64) -> CrashDisk {
    CrashDisk::of(&World::shuffled(seed), "controller")
}

/// A disk that is formatted for a single voter.
pub fn formatted(seed: u64) -> CrashDisk {
    let disk = empty(seed);
    block_on(format_with(&disk, vec![voter(1)])).unwrap();
    disk
}

/// A record with this name.
pub fn record(name: &str) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type: 2,
        resource_name: Str::copy_from("orders"),
        name: Str::copy_from(name),
        value: Some(Str::copy_from("v")),
        ..ConfigRecord::default()
    })
}

/// The name of a record that `record` created.
pub fn name(record: &MetadataRecord) -> String {
    match record {
        MetadataRecord::Config(record) => record.name.to_string(),
        other => panic!("unexpected record {}", other.name()),
    }
}

/// The committed records up to and including `last`, with their offsets.
pub async fn replay(subscription: &mut MetaSubscription, last: Offset) -> Vec<(Offset, String)> {
    let mut records = Vec::new();
    while subscription.position() <= last {
        match subscription.next().await.expect("the log goes on") {
            MetaEvent::Committed {
                base_offset,
                records: batch,
                ..
            } => {
                for (i, record) in batch.iter().enumerate() {
                    records.push((base_offset.plus(i as i64), name(record)));
                }
            }
            MetaEvent::Leadership(_) => {}
            MetaEvent::Snapshot { .. } => panic!("no snapshot was taken"),
        }
    }

    records
}
