//! Finds the schema id of a key or value.

use std::borrow::Cow;

use milena_batch::Header;
use milena_schema::SchemaId;

/// The key or the value of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordPart {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl RecordPart {
    /// The schema id and the payload of `data`, which is this part of a record. An id in `headers`
    /// comes first.
    pub fn split<'a>(
        self,
        data: &'a [u8],
        headers: &[Header],
    ) -> Option<(SchemaId, Cow<'a, [u8]>)> {
        let name = match self {
            RecordPart::Key => "__key_schema_id",
            RecordPart::Value => "__value_schema_id",
        };
        let header = headers.iter().rfind(|header| header.key == name);

        if let Some(value) = header.and_then(|header| header.value.as_deref()) {
            // Protobuf's message indexes follow the id, wherever that is.
            let (id, indexes) = SchemaId::split(value)?;
            return Some((id, [indexes, data].concat().into()));
        }

        let (id, payload) = SchemaId::split(data)?;
        Some((id, payload.into()))
    }
}
