//! How a record names its schema.

use std::fmt;

/// The schema of a record, as written before its data or in the header `__key_schema_id` or
/// `__value_schema_id`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SchemaId {
    /// Magic byte 0 and four bytes.
    Id(i32),
    /// Magic byte 1 and sixteen bytes.
    Guid([u8; 16]),
}

impl SchemaId {
    /// The id that `bytes` start with, and the bytes after it.
    pub fn split(bytes: &[u8]) -> Option<(SchemaId, &[u8])> {
        match bytes.split_first()? {
            (0, rest) => {
                let (id, rest) = rest.split_first_chunk()?;
                Some((SchemaId::Id(i32::from_be_bytes(*id)), rest))
            }
            (1, rest) => {
                let (guid, rest) = rest.split_first_chunk()?;
                Some((SchemaId::Guid(*guid), rest))
            }
            _ => None,
        }
    }

    /// Appends the magic byte and the id.
    #[inline]
    pub fn put(self, out: &mut Vec<u8>) {
        match self {
            SchemaId::Id(id) => {
                out.push(0);
                out.extend_from_slice(&id.to_be_bytes());
            }
            SchemaId::Guid(guid) => {
                out.push(1);
                out.extend_from_slice(&guid);
            }
        }
    }

    /// The magic byte, the id, and then `payload`.
    pub fn frame(self, payload: &[u8]) -> Vec<u8> {
        let mut framed = Vec::with_capacity(size_of::<SchemaId>() + payload.len());
        self.put(&mut framed);
        framed.extend_from_slice(payload);
        framed
    }
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SchemaId::Id(id) => write!(f, "{id}"),
            SchemaId::Guid(guid) => {
                let hex = format!("{:032x}", u128::from_be_bytes(*guid));
                write!(
                    f,
                    "{}-{}-{}-{}-{}",
                    &hex[..8],
                    &hex[8..12],
                    &hex[12..16],
                    &hex[16..20],
                    &hex[20..]
                )
            }
        }
    }
}
