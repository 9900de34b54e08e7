//! The integers and strings of MySQL's packets and binary log. Pure.
//!
//! The readers of `mysql_common` panic on some short or odd input, and a panic would end the worker.

use super::failure::{Failure, Result};

/// Reads the fields of a message in their order.
#[derive(Clone, Copy)]
pub struct Fields<'a>(pub &'a [u8]);

impl<'a> Fields<'a> {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn bytes(&mut self, count: usize) -> Result<&'a [u8]> {
        self.0.split_off(..count).ok_or_else(Failure::malformed)
    }

    pub fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        self.bytes(N)?.try_into().map_err(|_| Failure::malformed())
    }

    pub fn u8(&mut self) -> Result<u8> {
        self.array().map(u8::from_le_bytes)
    }

    pub fn u16(&mut self) -> Result<u16> {
        self.array().map(u16::from_le_bytes)
    }

    pub fn u32(&mut self) -> Result<u32> {
        self.array().map(u32::from_le_bytes)
    }

    /// A little-endian integer of at most eight bytes.
    pub fn unsigned(&mut self, width: usize) -> Result<u64> {
        let bytes = self.bytes(width)?.iter().rev();
        Ok(bytes.fold(0, |number, &byte| number << 8 | u64::from(byte)))
    }

    /// A little-endian integer of one to eight bytes, in two's complement.
    pub fn signed(&mut self, width: usize) -> Result<i64> {
        let unused_bits = 64 - 8 * width;
        Ok(((self.unsigned(width)? << unused_bits) as i64) >> unused_bits)
    }

    /// An integer whose first byte tells its width.
    pub fn packed(&mut self) -> Result<u64> {
        match self.u8()? {
            small @ ..=0xfa => Ok(small.into()),
            0xfc => self.unsigned(2),
            0xfd => self.unsigned(3),
            0xfe => self.unsigned(8),
            _ => Err(Failure::malformed()),
        }
    }

    /// Bytes after their packed length.
    pub fn packed_bytes(&mut self) -> Result<&'a [u8]> {
        let length = self.packed()?;
        self.bytes(length as usize)
    }

    /// Text after its packed length.
    pub fn packed_text(&mut self) -> Result<String> {
        Ok(String::from_utf8_lossy(self.packed_bytes()?).into_owned())
    }

    /// The bytes up to a zero byte, or up to the end.
    pub fn terminated(&mut self) -> &'a [u8] {
        let all = self.0;
        let length = all.iter().position(|&byte| byte == 0).unwrap_or(all.len());
        self.0 = all.get(length + 1..).unwrap_or_default();
        &all[..length]
    }
}
