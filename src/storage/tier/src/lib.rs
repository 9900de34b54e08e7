//! A partition's segments in an object store, in the layout of Aiven's plug-in for Kafka.
//!
//! A segment is three objects ([`SegmentKey`]): its batches, its indexes, and a [`Manifest`].
//! [`upload`] writes them. [`RemoteLog`] reads across segments through the bounded cache of a
//! [`Reader`]. Which segments exist, and which of them count, is decided in `milena-tiering`.
//!
//! No byte leaves this crate unchecked. A batch has its own CRC, its offset and leader epoch must
//! fit the index and the manifest, and the manifest has checksums of itself and of the indexes.

mod batches;
mod block;
mod cache;
mod error;
mod index;
mod keys;
mod manifest;
mod marker;
mod objects;
mod reader;
mod remote_log;
mod remote_segment;
mod requests;
mod restore;
mod timestamps;
mod upload;

pub use error::TierError;
pub use index::RemoteAborted;
pub use keys::{
    ObjectKind, SegmentKey, parse_topic_directory, partition_directory, topic_directory,
};
pub use manifest::{Manifest, SegmentInfo};
pub use marker::{MARKER, has_segment, is_own_file, probe_write, read_marker, write_marker};
pub use objects::{EndState, delete, read_end_state, read_manifest};
pub use reader::{Reader, ReaderStats};
pub use remote_log::{LogSegment, RemoteBatches, RemoteLog, Segments};
pub use restore::{Restorable, restorable};
pub use timestamps::FoundRecord;
pub use upload::{SegmentFiles, upload};
