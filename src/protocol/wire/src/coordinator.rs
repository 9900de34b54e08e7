//! The format of records in the topics of coordinators. The key starts with the record type and the
//! value with its version, each an `int16`. A null value is a tombstone. The coordinator chooses
//! the version of a value, because older brokers cannot read newer versions (KIP-915).

use bytes::Bytes;

use crate::error::DecodeProblem;
use crate::{DecodeError, Decoder, EncodeError, Encoder, Message, Record};

/// The only version of keys that start with a type.
const KEY_VERSION: i16 = 0;

/// A record as key and value of a batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeyValue {
    /// The type and the key.
    pub key: Bytes,
    /// The version and the value; `None` for a tombstone.
    pub value: Option<Bytes>,
}

/// Encodes the pair, with the value at `version`.
pub(crate) fn encode<K: Record, V: Message>(
    key: &K,
    value: &Option<V>,
    version: i16,
) -> Result<KeyValue, EncodeError> {
    let mut e = Encoder::with_capacity(64);
    e.int16(K::TYPE);
    key.encode(&mut e, KEY_VERSION)?;
    let key = e.into_bytes()?;
    let Some(value) = value else {
        return Ok(KeyValue { key, value: None });
    };

    let mut e = Encoder::with_capacity(128);
    e.int16(version);
    value.encode(&mut e, version)?;
    Ok(KeyValue {
        key,
        value: Some(e.into_bytes()?),
    })
}

/// Decodes the type at the start of a key. Returns it with a decoder for the rest. Errors mention
/// `what`.
pub(crate) fn decode_type<'a>(
    key: &'a Bytes,
    what: &'static str,
) -> Result<(i16, Decoder<'a>), DecodeError> {
    let mut d = Decoder::new(key);
    d.name(what);
    let record_type = d.int16("record type")?;
    Ok((record_type, d))
}

/// The error for an unknown type. Newer versions of Kafka may define it, so a reader may skip the
/// record.
pub(crate) fn unknown(d: &Decoder<'_>, record_type: i16) -> DecodeError {
    let problem = DecodeProblem::UnknownCoordinatorRecord(record_type);
    d.error("record type", problem)
}

/// Decodes the rest of the pair, which must end there.
pub(crate) fn decode<K: Record, V: Message>(
    mut d: Decoder<'_>,
    value: Option<&Bytes>,
) -> Result<(K, Option<V>), DecodeError> {
    let key = K::decode(&mut d, KEY_VERSION)?;
    d.finish()?;
    let Some(value) = value else {
        return Ok((key, None));
    };

    let mut d = Decoder::of_stored(value);
    d.name(V::NAME);
    let version = d.int16("value version")?;
    let value = V::decode(&mut d, version)?;
    d.finish()?;
    Ok((key, Some(value)))
}
