//! The `.rsm-manifest` object: JSON that describes a segment and locates its indexes. Pure.
//!
//! Aiven's format has no checksums, and a wrong index of aborted transactions would show aborted
//! records without any sign of damage. So Milena adds the field `milena`. It lies inside
//! `remoteLogSegmentMetadata`, because the plug-in skips that object when it reads, and refuses
//! unknown fields elsewhere.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use milena_batch::crc32c;
use milena_log::epochs::EpochStart;
use milena_types::{LeaderEpoch, NodeId, Offset, Timestamp};
use serde::{Deserialize, Serialize};

use crate::error::TierError;
use crate::keys::{ObjectKind, SegmentKey};

/// The largest manifest that is read.
pub(crate) const MANIFEST_BYTES_MAX: u64 = 4 << 20;
/// The largest index that is read. An index of aborted transactions this large has two million
/// entries.
const INDEX_BYTES_MAX: u32 = 64 << 20;
/// The unit in which Aiven's plug-in reads our objects.
const CHUNK_BYTES: u32 = 4 << 20;

/// What a manifest says about the records of a segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SegmentInfo {
    /// The name of its objects, with its base offset.
    pub key: SegmentKey,
    /// Its last offset.
    pub last_offset: Offset,
    /// The size of its batches in bytes.
    pub size: u32,
    /// Its largest timestamp.
    pub max_timestamp: Timestamp,
    /// The leader epochs of its records, oldest first.
    pub epochs: Vec<EpochStart>,
    /// The broker that uploaded it.
    pub broker: NodeId,
    /// When the upload began.
    pub uploaded_at: Timestamp,
}

/// A checked manifest.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Manifest {
    /// The segment.
    pub segment: SegmentInfo,
    pub(crate) places: Indexes<Place>,
    /// `None` if Aiven's plug-in wrote the segment.
    pub(crate) checksums: Option<Indexes<u32>>,
    /// Whether each batch is known to follow the previous one without a gap, and to have the epoch
    /// that `segment.epochs` gives it. No CRC covers these fields of a batch.
    pub(crate) is_contiguous: bool,
}

/// One value for each index, in the order of the `.indexes` object.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Indexes<T> {
    pub offset: T,
    pub timestamp: T,
    pub producer_snapshot: T,
    pub leader_epoch: T,
    pub transaction: Option<T>,
}

/// The place of an index in the `.indexes` object.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Place {
    pub position: u32,
    pub size: u32,
}

/// The kinds of indexes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum IndexKind {
    Offset,
    Timestamp,
    ProducerSnapshot,
    LeaderEpoch,
    Transaction,
}

impl<T> Indexes<T> {
    pub(crate) fn get(&self, kind: IndexKind) -> Option<&T> {
        match kind {
            IndexKind::Offset => Some(&self.offset),
            IndexKind::Timestamp => Some(&self.timestamp),
            IndexKind::ProducerSnapshot => Some(&self.producer_snapshot),
            IndexKind::LeaderEpoch => Some(&self.leader_epoch),
            IndexKind::Transaction => self.transaction.as_ref(),
        }
    }

    /// Calls `convert` for each index, in order.
    pub(crate) fn map<U>(&self, mut convert: impl FnMut(&T) -> U) -> Indexes<U> {
        Indexes {
            offset: convert(&self.offset),
            timestamp: convert(&self.timestamp),
            producer_snapshot: convert(&self.producer_snapshot),
            leader_epoch: convert(&self.leader_epoch),
            transaction: self.transaction.as_ref().map(convert),
        }
    }
}

impl Place {
    pub(crate) fn range(self) -> Range<u64> {
        let start = u64::from(self.position);
        start..start + u64::from(self.size)
    }
}

impl Manifest {
    /// Whether the segment contains the marker of an aborted transaction.
    pub fn has_aborted_transactions(&self) -> bool {
        self.places.transaction.is_some_and(|place| place.size > 0)
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut json = ManifestJson::of(self);
        let checksum = json.checksum();
        if let Some(extension) = &mut json.remote_log_segment_metadata.milena {
            extension.manifest_crc32c = checksum;
        }
        json.to_bytes().into()
    }

    /// Reads the manifest of the segment `key`.
    pub(crate) fn decode(key: &SegmentKey, bytes: &[u8]) -> Result<Manifest, TierError> {
        let object = key.object(ObjectKind::Manifest);
        let damaged = |reason: &str| TierError::damaged(&object, reason);
        let json: ManifestJson =
            serde_json::from_slice(bytes).map_err(|error| damaged(&error.to_string()))?;

        let metadata = &json.remote_log_segment_metadata;
        let is_intact = match &metadata.milena {
            Some(extension) => extension.manifest_crc32c == json.checksum(),
            // damage in the name of Milena's field must not switch the checks off
            None => !String::from_utf8_lossy(bytes).contains("\"manifestCrc32c\":"),
        };
        if !is_intact {
            return Err(damaged("its checksum is wrong"));
        }
        if let Some(feature) = json.unsupported_feature() {
            return Err(TierError::Unsupported {
                key: object,
                feature: feature.to_owned(),
            });
        }

        if metadata.remote_log_segment_id != SegmentIdJson::of(key)
            || metadata.start_offset != key.start.get()
        {
            return Err(damaged("it describes another segment"));
        }
        if !(metadata.start_offset..i64::MAX).contains(&metadata.end_offset) {
            return Err(damaged("its offsets are impossible"));
        }

        let mut largest_index = 0;
        json.segment_indexes
            .map(|place| largest_index = largest_index.max(place.size));
        if largest_index > INDEX_BYTES_MAX {
            return Err(TierError::Unsupported {
                key: object,
                feature: format!("indexes of more than {INDEX_BYTES_MAX} bytes"),
            });
        }

        let mut epochs = Vec::new();
        for (epoch, start) in &metadata.segment_leader_epochs {
            epochs.push(EpochStart {
                epoch: LeaderEpoch(*epoch),
                start: Offset(*start),
            });
        }

        let extension = metadata.milena.as_ref();
        Ok(Manifest {
            segment: SegmentInfo {
                key: key.clone(),
                last_offset: Offset(metadata.end_offset),
                size: json.chunk_index.original_file_size,
                max_timestamp: Timestamp(metadata.max_timestamp_ms),
                epochs,
                broker: NodeId(metadata.broker_id),
                uploaded_at: Timestamp(metadata.event_timestamp_ms),
            },
            places: json.segment_indexes,
            checksums: extension.map(|extension| extension.index_crc32c),
            is_contiguous: extension.is_some_and(|extension| extension.contiguous),
        })
    }
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ManifestJson {
    version: String,
    chunk_index: ChunkIndexJson,
    segment_indexes: Indexes<Place>,
    compression: bool,
    #[serde(skip_serializing)]
    encryption: Option<serde::de::IgnoredAny>,
    remote_log_segment_metadata: MetadataJson,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ChunkIndexJson {
    r#type: String,
    original_chunk_size: u32,
    original_file_size: u32,
    transformed_chunk_size: Option<u32>,
    final_transformed_chunk_size: Option<u32>,
}

/// The plug-in writes this from a class of Kafka, so each release of Kafka may add fields.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct MetadataJson {
    remote_log_segment_id: SegmentIdJson,
    start_offset: i64,
    end_offset: i64,
    max_timestamp_ms: i64,
    broker_id: i32,
    event_timestamp_ms: i64,
    segment_leader_epochs: BTreeMap<i32, i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    milena: Option<ExtensionJson>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SegmentIdJson {
    topic_id_partition: TopicIdPartitionJson,
    id: String,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct TopicIdPartitionJson {
    topic_id: String,
    topic_partition: TopicPartitionJson,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct TopicPartitionJson {
    topic: String,
    partition: i32,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ExtensionJson {
    contiguous: bool,
    index_crc32c: Indexes<u32>,
    manifest_crc32c: u32,
}

impl ManifestJson {
    fn of(manifest: &Manifest) -> ManifestJson {
        let segment = &manifest.segment;
        let last_chunk = match segment.size % CHUNK_BYTES {
            0 => segment.size.min(CHUNK_BYTES),
            rest => rest,
        };
        let epochs = segment.epochs.iter();

        ManifestJson {
            version: "1".to_owned(),
            chunk_index: ChunkIndexJson {
                r#type: "fixed".to_owned(),
                original_chunk_size: CHUNK_BYTES,
                original_file_size: segment.size,
                transformed_chunk_size: Some(CHUNK_BYTES),
                final_transformed_chunk_size: Some(last_chunk),
            },
            segment_indexes: manifest.places,
            compression: false,
            encryption: None,
            remote_log_segment_metadata: MetadataJson {
                remote_log_segment_id: SegmentIdJson::of(&segment.key),
                start_offset: segment.key.start.get(),
                end_offset: segment.last_offset.get(),
                max_timestamp_ms: segment.max_timestamp.get(),
                broker_id: segment.broker.get(),
                event_timestamp_ms: segment.uploaded_at.get(),
                segment_leader_epochs: epochs
                    .map(|entry| (entry.epoch.get(), entry.start.get()))
                    .collect(),
                milena: manifest.checksums.map(|index_crc32c| ExtensionJson {
                    contiguous: manifest.is_contiguous,
                    index_crc32c,
                    manifest_crc32c: 0,
                }),
            },
        }
    }

    fn unsupported_feature(&self) -> Option<&'static str> {
        if self.version != "1" {
            Some("this version of manifests")
        } else if self.encryption.is_some() {
            Some("encrypted segments (rsm.config.encryption.enabled)")
        } else if self.compression || self.chunk_index.r#type != "fixed" {
            Some("compressed segments (rsm.config.compression.enabled)")
        } else {
            None
        }
    }

    /// The CRC of the manifest as Milena writes it, with 0 in the place of that CRC.
    fn checksum(&self) -> u32 {
        let mut unsealed = self.clone();
        if let Some(extension) = &mut unsealed.remote_log_segment_metadata.milena {
            extension.manifest_crc32c = 0;
        }
        crc32c(&unsealed.to_bytes())
    }

    fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("a manifest has only numbers and strings as keys")
    }
}

impl SegmentIdJson {
    fn of(key: &SegmentKey) -> SegmentIdJson {
        SegmentIdJson {
            topic_id_partition: TopicIdPartitionJson {
                topic_id: key.topic_id.to_string(),
                topic_partition: TopicPartitionJson {
                    topic: key.topic.to_string(),
                    partition: key.partition.get(),
                },
            },
            id: key.id.to_string(),
        }
    }
}
