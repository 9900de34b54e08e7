//! Big-endian fields, as Java's `ByteBuffer` writes them in changelog and repartition records.

use bytes::{BufMut, Bytes};
use milena_batch::Header;

/// Reads fields from the front. Every method returns `None` if the bytes end too early.
pub(crate) struct Fields<'a>(pub &'a [u8]);

impl<'a> Fields<'a> {
    pub fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (field, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(*field)
    }

    pub fn byte(&mut self) -> Option<u8> {
        self.array().map(u8::from_be_bytes)
    }

    pub fn int(&mut self) -> Option<i32> {
        self.array().map(i32::from_be_bytes)
    }

    pub fn long(&mut self) -> Option<i64> {
        self.array().map(i64::from_be_bytes)
    }

    pub fn slice(&mut self, length: i32) -> Option<&'a [u8]> {
        let (field, rest) = self.0.split_at_checked(usize::try_from(length).ok()?)?;
        self.0 = rest;
        Some(field)
    }

    /// Bytes after their length.
    pub fn sized(&mut self) -> Option<&'a [u8]> {
        self.nullable()?
    }

    /// Bytes after their length, which is -1 for null.
    pub fn nullable(&mut self) -> Option<Option<&'a [u8]>> {
        match self.int()? {
            -1 => Some(None),
            length => self.slice(length).map(Some),
        }
    }

    pub fn headers(&mut self) -> Option<Vec<Header>> {
        let count = self.int()?;
        let mut headers = Vec::new();
        for _ in 0..count {
            let key = Bytes::copy_from_slice(self.sized()?);
            let value = self.nullable()?.map(Bytes::copy_from_slice);
            headers.push(Header { key, value });
        }
        Some(headers)
    }
}

/// The length of a field. No broker accepts a record of 2 GiB.
pub(crate) fn length(bytes: usize) -> i32 {
    i32::try_from(bytes).unwrap_or(i32::MAX)
}

pub(crate) fn put_nullable(out: &mut Vec<u8>, bytes: Option<&[u8]>) {
    out.put_i32(bytes.map_or(-1, |bytes| length(bytes.len())));
    out.put_slice(bytes.unwrap_or_default());
}

pub(crate) fn put_headers(out: &mut Vec<u8>, headers: &[Header]) {
    out.put_i32(length(headers.len()));
    for header in headers {
        put_nullable(out, Some(&header.key));
        put_nullable(out, header.value.as_deref());
    }
}
