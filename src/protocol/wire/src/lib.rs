//! Encodes and decodes every request, response and record of Kafka 4.4. The message types are
//! generated from Kafka's own definitions.
//!
//! The crate does no I/O and has no state. Decoded data are slices of the frame, without copies.
//! Decoding never panics, and never allocates more memory than the size of the frame justifies.
//! Encoding writes one buffer and inserts records by reference, or leaves holes for file ranges
//! that the sender fills in.
//!
//! `schema/` contains the definitions, `src/generated/` the output of `cargo xtask codegen`, and
//! the other files the primitive types. The crate does not interpret the messages.

mod api;
mod coordinator;
mod decode;
mod encode;
mod error;
pub mod frame;
mod generated;
mod message;
mod record;
pub mod record_times;
mod records;
mod text;

pub use api::ApiListener;
pub use coordinator::KeyValue;
pub use decode::{
    ARRAY_LENGTH_MAX, BESIDE_BUDGET_BYTES_MAX, BUDGET_BYTES_MAX, BUDGET_BYTES_MIN, BUDGET_PER_BYTE,
    Decoder, STRING_BYTES_MAX, TAGS_MAX, budget_of,
};
pub use encode::{COPIED_BYTES_MAX, Encoder, Fixed, Tags};
pub use error::{
    DecodeError, DecodeErrorDetails, DecodeProblem, EncodeError, EncodeErrorDetails, EncodeProblem,
    Field,
};
pub use generated::api_key::ApiKey;
pub use generated::every::{MessageVisitor, every_message};
pub use generated::{
    group_record, messages, metadata_record, remote_log_record, share_record, transaction_record,
};
pub use message::{
    Message, Record, Request, TaggedField, UnknownTags, decode, decode_prefix, decode_stored,
    encode,
};
pub use records::{Piece, Records, RecordsPiece};
pub use text::Str;

/// The first version of Fetch and Produce that identifies topics by id (KIP-516).
pub const TOPIC_IDS_SINCE: i16 = 13;
