//! The tagged fields that Milena adds to heartbeats and their answers. Apache Kafka ignores them.

use bytes::Bytes;
use milena_wire::{TaggedField, UnknownTags};

// These are far above the tags that Kafka assigns.
pub(crate) const SICKNESS: u32 = 0x4d10;
pub(crate) const USAGE: u32 = 0x4d11;
pub(crate) const LOG_ENDS: u32 = 0x4d13;

pub(crate) fn find(tags: &UnknownTags, tag: u32) -> Option<&Bytes> {
    let field = tags.iter().find(|field| field.tag == tag)?;
    Some(&field.data)
}

pub(crate) fn add(tags: &mut UnknownTags, tag: u32, data: Bytes) {
    let mut fields = tags.to_vec();
    fields.push(TaggedField { tag, data });
    fields.sort_by_key(|field| field.tag);
    *tags = UnknownTags::from(fields);
}
