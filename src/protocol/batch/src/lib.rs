//! Record batches of format v2 (KIP-98), written and checked exactly as Kafka does. Formats v0 and
//! v1 can be read from old segments and converted to v2, and are never created.
//!
//! No input makes this crate panic or allocate more than the given limits. Uncompressed records are
//! read in place and never copied. Kafka's own classes can read all output. The crate does no I/O,
//! reads no clock and knows no partition state: it checks the range of sequences, and the code that
//! has the producer's history checks their order.
//!
//! - [`BatchHeader`] and [`Batch`]: a batch as a slice of its bytes.
//! - [`next_frame`]: finds the end of a batch in a request.
//! - [`validate_produce`] and [`Validator`]: the checks of a leader before it appends a client's
//!   batch.
//! - [`Records`]: the records in a batch, decompressed within [`Limits`].
//! - [`BatchBuilder`]: builds batches, including control batches.
//! - [`Batch::retaining`] and [`Batch::emptied`]: the remains of a batch after compaction.
//! - [`LegacyBatch`] and [`StoredBatch`]: the older formats in segments.
//! - [`Compression`] and [`Codecs`]: gzip, snappy, lz4 and zstd, with bounded memory and reusable
//!   contexts.

mod batch;
mod builder;
mod compression;
mod control;
mod crc;
mod decompress;
mod error;
mod find;
mod frame;
mod gzip;
mod header;
mod legacy;
mod lz4_frame;
mod lz4_high;
mod murmur;
mod recompress;
mod record;
mod renumber;
mod retain;
mod snappy;
mod validate;
mod varint;
mod walk;

pub use batch::Batch;
pub use builder::BatchBuilder;
pub use compression::{Codecs, Compression, compress};
pub use control::{ControlKey, ControlRecordType, EndMarker, read_control, read_end_marker};
pub use crc::crc32c;
pub use decompress::{DECOMPRESSED_MAX, Limits, decompress};
pub use error::{BatchError, RECORD_FAULTS_MAX, RecordFault, RecordReason, RefusedRecords};
pub use find::find_record;
pub use frame::{Frame, next_frame};
pub use header::{Attributes, BatchHeader, HEADER_LEN, MAGIC, PREFIX, TimestampType};
pub use legacy::{LegacyBatch, LegacyRecords, STORED_LEN_MIN, StoredBatch, parse_stored_header};
pub use murmur::murmur2;
pub use recompress::{StoredAs, compress_as};
pub use record::{BorrowedRecord, Header, Record, Records};
pub use validate::{ProduceRules, Validator, check_form, validate_produce};
