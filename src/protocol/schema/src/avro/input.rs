//! Reads the elements of Avro's binary encoding.

use std::str::Utf8Error;

use crate::MAX_DECODED_BYTES;
use crate::error::{Error, refuse};

/// The bytes that are not read yet.
#[derive(Debug)]
pub struct Input<'a>(pub &'a [u8]);

/// Why bytes are not the element that was asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The input ends inside the element.
    #[error("the record ends too early")]
    Truncated,
    /// A number does not end within 64 bits.
    #[error("a number is longer than 64 bits")]
    LongNumber,
    /// A length or an index is below zero.
    #[error("a length or an index is negative")]
    Negative,
    /// The enum has no such symbol, or the union no such branch.
    #[error("the index {index} is outside the {count} alternatives")]
    Index {
        /// The index that was read.
        index: usize,
        /// The number of symbols or branches.
        count: usize,
    },
    /// A string is not in UTF-8.
    #[error(transparent)]
    Text(#[from] Utf8Error),
}

impl From<Malformed> for Error {
    fn from(malformed: Malformed) -> Error {
        Error::new(malformed)
    }
}

impl<'a> Input<'a> {
    /// The next `count` bytes, such as those of a `fixed`.
    #[inline]
    pub fn take(&mut self, count: usize) -> Result<&'a [u8], Malformed> {
        self.0.split_off(..count).ok_or(Malformed::Truncated)
    }

    /// The next `N` bytes: those of a `boolean`, or of a `float` or `double` in little-endian
    /// order.
    #[inline]
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (bytes, rest) = self.0.split_first_chunk().ok_or(Malformed::Truncated)?;
        self.0 = rest;
        Ok(*bytes)
    }

    /// An `int` or a `long`.
    #[inline]
    pub fn long(&mut self) -> Result<i64, Malformed> {
        let mut zigzag = 0u64;
        let mut shift = 0;
        while shift < u64::BITS {
            let [byte] = self.array()?;
            // The tenth byte has room for one bit.
            if shift == 63 && byte > 1 {
                break;
            }

            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
            }
            shift += 7;
        }

        Err(Malformed::LongNumber)
    }

    /// A length or an index.
    #[inline]
    pub fn size(&mut self) -> Result<usize, Malformed> {
        usize::try_from(self.long()?).map_err(|_| Malformed::Negative)
    }

    /// One of the symbols of an enum, or of the branches of a union.
    #[inline]
    pub fn choice<'t, T>(&mut self, alternatives: &'t [T]) -> Result<&'t T, Malformed> {
        let index = self.size()?;
        alternatives.get(index).ok_or(Malformed::Index {
            index,
            count: alternatives.len(),
        })
    }

    /// A value of the type `bytes`.
    #[inline]
    pub fn bytes(&mut self) -> Result<&'a [u8], Malformed> {
        let size = self.size()?;
        self.take(size)
    }

    /// A `string`, or the key of a map.
    #[inline]
    pub fn string(&mut self) -> Result<&'a str, Malformed> {
        Ok(str::from_utf8(self.bytes()?)?)
    }

    /// The number of items in the next block of an array or a map; 0 at its end.
    ///
    /// Items such as `null` take no bytes, so the input does not limit this number. The caller must
    /// limit its work.
    #[inline]
    pub fn block(&mut self) -> Result<u64, Malformed> {
        let count = self.long()?;
        if count < 0 {
            // The block's size in bytes follows. Only a reader that skips the block needs it.
            self.size()?;
        }
        Ok(count.unsigned_abs())
    }

    /// Like [`Input::block`], but refuses at once a block whose items cannot fit into a decoded
    /// record.
    pub(super) fn limited_block(&mut self) -> Result<u64, Error> {
        let count = self.block()?;
        if count > MAX_DECODED_BYTES as u64 {
            refuse!("a block of {count} items exceeds the limit of {MAX_DECODED_BYTES}");
        }
        Ok(count)
    }
}
