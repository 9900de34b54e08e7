//! Reads the elements of Avro's binary encoding.

use crate::MAX_DECODED_BYTES;
use crate::error::{Error, Result, refuse};

/// The bytes that are not read yet.
pub(super) struct Input<'a>(pub &'a [u8]);

impl<'a> Input<'a> {
    pub fn take(&mut self, count: usize) -> Result<&'a [u8]> {
        self.0.split_off(..count).ok_or_else(|| Error::new("the record ends too early"))
    }

    pub fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        self.take(N)?.try_into().map_err(Error::new)
    }

    pub fn long(&mut self) -> Result<i64> {
        let mut zigzag = 0u64;
        for shift in (0..64).step_by(7) {
            let [byte] = self.array()?;
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
            }
        }
        refuse!("a number is longer than ten bytes")
    }

    pub fn size(&mut self) -> Result<usize> {
        usize::try_from(self.long()?).map_err(|_| Error::new("a length or an index is negative"))
    }

    pub fn choice<T>(&mut self, of: &'a [T]) -> Result<&'a T> {
        let index = self.size()?;
        of.get(index)
            .ok_or_else(|| Error::new(format!("the index {index} is outside the {} alternatives", of.len())))
    }

    pub fn bytes(&mut self) -> Result<&'a [u8]> {
        self.size().and_then(|size| self.take(size))
    }

    /// The number of items in the next block of an array or a map; 0 at its end.
    pub fn block(&mut self) -> Result<u64> {
        let count = self.long()?;
        if count < 0 {
            // The block's size in bytes follows.
            self.size()?;
        }
        if count.unsigned_abs() > MAX_DECODED_BYTES as u64 {
            refuse!("a block of {count} items exceeds the limit of {MAX_DECODED_BYTES}");
        }
        Ok(count.unsigned_abs())
    }
}
