//! The traits of the generated messages, and functions to encode and decode them.

use std::fmt::{self, Debug};
use std::ops::{Deref, RangeInclusive};

use bytes::Bytes;

use crate::{ApiKey, DecodeError, Decoder, EncodeError, Encoder};

/// A request, response, header or record of Kafka.
pub trait Message: Default + Clone + Debug + PartialEq + 'static {
    /// Kafka's name of the message.
    const NAME: &'static str;
    /// The versions that can be encoded and decoded, including unstable ones.
    const VERSIONS: RangeInclusive<i16>;

    /// Decodes a message from the front of `d` and leaves the rest.
    fn decode(d: &mut Decoder, version: i16) -> Result<Self, DecodeError>;

    /// Appends the message to `e`. After an error the content of `e` is invalid.
    fn encode(&self, e: &mut Encoder, version: i16) -> Result<(), EncodeError>;
}

/// A request message.
pub trait Request: Message {
    /// Its API.
    const KEY: ApiKey;
    /// The response message, which has the same version.
    type Response: Message;
}

/// A message that is stored in a log: a metadata record of KRaft, or a record of a coordinator or
/// of tiered storage.
pub trait Record: Message {
    /// The record type, unique within its log.
    const TYPE: i16;
}

/// A tagged field that the definition does not know. It is kept and encoded again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TaggedField {
    /// The tag. Tags ascend within a struct.
    pub tag: u32,
    /// The raw content.
    pub data: Bytes,
}

/// The unknown tagged fields of a struct. They are rare, so an empty list takes only one word.
/// Dereferences to a slice.
#[derive(Clone, Default)]
#[allow(
    clippy::box_collection,
    reason = "one word when there are none, which is nearly always"
)]
pub struct UnknownTags(Option<Box<Vec<TaggedField>>>);

impl UnknownTags {
    /// An empty list.
    #[inline]
    pub const fn new() -> UnknownTags {
        UnknownTags(None)
    }

    /// The memory for `count` fields besides that word, without their content. `count` must not be
    /// zero.
    pub(crate) const fn bytes_of(count: usize) -> usize {
        size_of::<Vec<TaggedField>>() + count * size_of::<TaggedField>()
    }
}

/// Drops a rare value. This is a separate function, so that dropping a struct without such a value
/// takes less code.
#[cold]
#[inline(never)]
pub(crate) fn release<T>(rare: T) {
    drop(rare);
}

impl Drop for UnknownTags {
    #[inline]
    fn drop(&mut self) {
        if let Some(tags) = self.0.take() {
            release(tags);
        }
    }
}

impl From<Vec<TaggedField>> for UnknownTags {
    fn from(tags: Vec<TaggedField>) -> UnknownTags {
        UnknownTags((!tags.is_empty()).then(|| Box::new(tags)))
    }
}

impl Deref for UnknownTags {
    type Target = [TaggedField];

    #[inline]
    fn deref(&self) -> &[TaggedField] {
        self.0.as_deref().map_or(&[], Vec::as_slice)
    }
}

impl PartialEq for UnknownTags {
    fn eq(&self, other: &UnknownTags) -> bool {
        **self == **other
    }
}

impl Debug for UnknownTags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Debug::fmt(&**self, f)
    }
}

/// Decodes the message in `bytes`. Fails if there are bytes after it. (Kafka ignores such bytes in
/// requests, and so does [`decode_prefix`].)
pub fn decode<M: Message>(bytes: Bytes, version: i16) -> Result<M, DecodeError> {
    decode_whole(Decoder::new(&bytes), version)
}

/// Like [`decode`], for data that a node has stored. Its arrays may be longer than a request's.
pub fn decode_stored<M: Message>(bytes: &Bytes, version: i16) -> Result<M, DecodeError> {
    decode_whole(Decoder::of_stored(bytes), version)
}

fn decode_whole<M: Message>(mut decoder: Decoder<'_>, version: i16) -> Result<M, DecodeError> {
    let message = M::decode(&mut decoder, version)?;
    decoder.finish()?;
    Ok(message)
}

/// Decodes the message at the front of `bytes` and leaves the rest.
pub fn decode_prefix<M: Message>(bytes: &mut Bytes, version: i16) -> Result<M, DecodeError> {
    let mut decoder = Decoder::new(bytes);
    let message = M::decode(&mut decoder, version)?;
    *bytes = decoder.rest();
    Ok(message)
}

/// Encodes a message as one buffer, without a header. Fails if its records contain a hole.
pub fn encode<M: Message>(message: &M, version: i16) -> Result<Bytes, EncodeError> {
    let mut encoder = Encoder::new();
    message.encode(&mut encoder, version)?;
    encoder.into_bytes()
}
