//! How a follower asks for records while it still syncs earlier ones.
//!
//! Every leader takes the fetch offset as an acknowledgement, so that offset stays the durable end
//! of the follower. The end of its log travels beside it, in a tagged field of the partition. A
//! leader that does not know this field therefore commits nothing too early.
//!
//! The follower also puts the tag on the whole request. A leader that knows it repeats it in the
//! response, and only then does the follower fetch ahead.

use bytes::Bytes;
use milena_types::Offset;
use milena_wire::{TaggedField, UnknownTags};

const TAG: u32 = 0x4d12;

/// The tags of a request or response whose sender can fetch or serve ahead.
pub(crate) fn support() -> UnknownTags {
    tags_with(Bytes::new())
}

pub(crate) fn has_support(tags: &UnknownTags) -> bool {
    tags.iter().any(|field| field.tag == TAG)
}

/// The tags of a partition whose records are wanted from `log_end` on.
pub(crate) fn of_log_end(log_end: Offset) -> UnknownTags {
    tags_with(Bytes::copy_from_slice(&log_end.get().to_be_bytes()))
}

pub(crate) fn log_end(tags: &UnknownTags) -> Option<Offset> {
    let field = tags.iter().find(|field| field.tag == TAG)?;
    let bytes = field.data.as_ref().try_into().ok()?;
    Some(Offset(i64::from_be_bytes(bytes)))
}

fn tags_with(data: Bytes) -> UnknownTags {
    vec![TaggedField { tag: TAG, data }].into()
}
