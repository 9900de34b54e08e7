//! Decodes the primitive types of Kafka's encoding. No input causes a panic, or an allocation that
//! the size of the frame does not justify.
//!
//! Strings, bytes and records are slices of the frame. Arrays, unknown tags and invalid UTF-8 are
//! allocated, and charged to a memory budget first. The limits are those of Kafka 4.4. The budget
//! is additional, because array elements are larger in memory than on the wire.

use std::ops::RangeInclusive;

use bytes::Bytes;
use milena_types::Uuid;

use crate::error::{DecodeErrorDetails, DecodeProblem, Field};
use crate::text::Replaced;
use crate::{DecodeError, Records, Str, TaggedField, UnknownTags};

/// The maximum number of elements of an array.
pub const ARRAY_LENGTH_MAX: usize = 1_000_000;
/// The maximum number of tagged fields of a struct.
pub const TAGS_MAX: usize = 10_000;
/// The maximum size of a string in bytes.
pub const STRING_BYTES_MAX: usize = 0x7fff;
/// The minimum memory budget of a frame.
pub const BUDGET_BYTES_MIN: usize = 64 << 10;
/// The memory budget per byte of a frame.
pub const BUDGET_PER_BYTE: usize = 32;
/// The maximum memory budget of a frame.
pub const BUDGET_BYTES_MAX: usize = 512 << 20;
/// The maximum memory that decoding uses besides the budget, for the frame's reference count and an
/// error.
pub const BESIDE_BUDGET_BYTES_MAX: usize = 256;

/// The maximum size of a varint of 32 bits.
const VARINT_BYTES_MAX: usize = 5;
/// The maximum size of a varint of 64 bits.
const VARLONG_BYTES_MAX: usize = 10;

/// The memory budget for a frame of `bytes`.
pub const fn budget_of(bytes: usize) -> usize {
    let budget = bytes.saturating_mul(BUDGET_PER_BYTE);
    if budget < BUDGET_BYTES_MIN {
        BUDGET_BYTES_MIN
    } else if budget > BUDGET_BYTES_MAX {
        BUDGET_BYTES_MAX
    } else {
        budget
    }
}

/// Decodes primitive types from a frame, from front to back.
#[derive(Debug)]
pub struct Decoder<'a> {
    frame: &'a Bytes,
    /// The part of the frame that may still be read: up to the end of the frame, or of the current
    /// tagged field.
    rest: &'a [u8],
    budget: usize,
    array_length_max: usize,
    message: &'static str,
    version: i16,
}

impl<'a> Decoder<'a> {
    /// Decodes `frame` with the default memory budget for its size.
    pub fn new(frame: &'a Bytes) -> Decoder<'a> {
        Decoder::with_budget(frame, budget_of(frame.len()))
    }

    /// Decodes `frame` with a memory budget of `budget` bytes.
    pub fn with_budget(frame: &'a Bytes, budget: usize) -> Decoder<'a> {
        Decoder {
            frame,
            rest: frame,
            budget,
            array_length_max: ARRAY_LENGTH_MAX,
            message: "a frame",
            version: -1,
        }
    }

    /// Decodes data that a node has stored. State can outgrow the limits for a request, so only the
    /// size of the data limits arrays and memory.
    pub(crate) fn of_stored(data: &'a Bytes) -> Decoder<'a> {
        let budget = data.len().saturating_mul(BUDGET_PER_BYTE);
        Decoder {
            array_length_max: usize::MAX,
            ..Decoder::with_budget(data, budget.max(BUDGET_BYTES_MIN))
        }
    }

    /// The number of bytes read so far.
    pub fn position(&self) -> usize {
        self.rest.as_ptr().addr() - self.frame.as_ptr().addr()
    }

    /// The number of bytes left.
    pub fn remaining(&self) -> usize {
        self.rest.len()
    }

    /// The bytes that were not read.
    pub fn rest(&self) -> Bytes {
        self.frame.slice_ref(self.rest)
    }

    /// Fails if there are bytes left.
    pub fn finish(&self) -> Result<(), DecodeError> {
        match self.remaining() {
            0 => Ok(()),
            left => Err(self.error("its end", DecodeProblem::TrailingBytes(left))),
        }
    }

    /// Starts a message, whose name is used in errors. Fails if it does not have this version.
    pub fn begin(
        &mut self,
        message: &'static str,
        known: RangeInclusive<i16>,
        version: i16,
    ) -> Result<(), DecodeError> {
        self.message = message;
        self.version = version;

        if known.contains(&version) {
            Ok(())
        } else {
            Err(self.error("its version", DecodeProblem::UnsupportedVersion(known)))
        }
    }

    /// Sets the name for errors, for data without a version.
    pub(crate) fn name(&mut self, what: &'static str) {
        self.message = what;
    }

    /// Creates an error at the current position.
    #[cold]
    pub fn error(&self, field: Field, problem: DecodeProblem) -> DecodeError {
        DecodeError::new(DecodeErrorDetails {
            message: self.message,
            version: self.version,
            field,
            position: self.position(),
            problem,
        })
    }

    #[cold]
    fn truncated(&self, needs: usize, field: Field) -> DecodeError {
        let has = self.remaining();
        self.error(field, DecodeProblem::Truncated { needs, has })
    }

    fn fixed<const N: usize>(&mut self, field: Field) -> Result<[u8; N], DecodeError> {
        match self.rest.split_first_chunk::<N>() {
            Some((bytes, rest)) => {
                self.rest = rest;
                Ok(*bytes)
            }
            None => Err(self.truncated(N, field)),
        }
    }

    /// Decodes a `bool`. Every byte except zero is true.
    pub fn boolean(&mut self, field: Field) -> Result<bool, DecodeError> {
        Ok(self.fixed::<1>(field)?[0] != 0)
    }

    /// Decodes an `int8`.
    pub fn int8(&mut self, field: Field) -> Result<i8, DecodeError> {
        Ok(i8::from_be_bytes(self.fixed(field)?))
    }

    /// Decodes an `int16`.
    pub fn int16(&mut self, field: Field) -> Result<i16, DecodeError> {
        Ok(i16::from_be_bytes(self.fixed(field)?))
    }

    /// Decodes a `uint16`.
    pub fn uint16(&mut self, field: Field) -> Result<u16, DecodeError> {
        Ok(u16::from_be_bytes(self.fixed(field)?))
    }

    /// Decodes an `int32`.
    pub fn int32(&mut self, field: Field) -> Result<i32, DecodeError> {
        Ok(i32::from_be_bytes(self.fixed(field)?))
    }

    /// Decodes a `uint32`.
    pub fn uint32(&mut self, field: Field) -> Result<u32, DecodeError> {
        Ok(u32::from_be_bytes(self.fixed(field)?))
    }

    /// Decodes an `int64`.
    pub fn int64(&mut self, field: Field) -> Result<i64, DecodeError> {
        Ok(i64::from_be_bytes(self.fixed(field)?))
    }

    /// Decodes a `float64`.
    pub fn float64(&mut self, field: Field) -> Result<f64, DecodeError> {
        Ok(f64::from_be_bytes(self.fixed(field)?))
    }

    /// Decodes a `uuid`.
    pub fn uuid(&mut self, field: Field) -> Result<Uuid, DecodeError> {
        Ok(Uuid(self.fixed(field)?))
    }

    /// Decodes an unsigned varint of at most five bytes. Bits above the 32nd are dropped, as in
    /// Java.
    pub fn unsigned_varint(&mut self, field: Field) -> Result<u32, DecodeError> {
        let low = |byte: u8| u32::from(byte & 0x7f);

        // One predictable branch per length, so that the next read does not have to wait for the
        // end position.
        let (value, rest) = match *self.rest {
            [a, ref rest @ ..] if a < 0x80 => (low(a), rest),
            [a, b, ref rest @ ..] if b < 0x80 => (low(a) | low(b) << 7, rest),
            [a, b, c, ref rest @ ..] if c < 0x80 => (low(a) | low(b) << 7 | low(c) << 14, rest),
            _ => return self.long_unsigned_varint(field),
        };
        self.rest = rest;
        Ok(value)
    }

    #[cold]
    fn long_unsigned_varint(&mut self, field: Field) -> Result<u32, DecodeError> {
        let mut value = 0;
        for (index, byte) in self.rest.iter().take(VARINT_BYTES_MAX).enumerate() {
            value |= u32::from(byte & 0x7f) << (7 * index);
            if *byte < 0x80 {
                self.rest = &self.rest[index + 1..];
                return Ok(value);
            }
        }

        // The error has the position after the bytes that were read.
        let read = self.rest.len().min(VARINT_BYTES_MAX);
        self.rest = &self.rest[read..];
        if read < VARINT_BYTES_MAX {
            return Err(self.truncated(1, field));
        }
        Err(self.error(field, DecodeProblem::VarintTooLong(VARINT_BYTES_MAX)))
    }

    /// Decodes a zigzag varint of 32 bits.
    pub fn varint(&mut self, field: Field) -> Result<i32, DecodeError> {
        let value = self.unsigned_varint(field)?;
        Ok((value >> 1) as i32 ^ -((value & 1) as i32))
    }

    /// Decodes a zigzag varint of 64 bits and at most ten bytes.
    pub fn varlong(&mut self, field: Field) -> Result<i64, DecodeError> {
        let mut value = 0u64;
        for index in 0..VARLONG_BYTES_MAX {
            let [byte] = self.fixed(field)?;
            value |= u64::from(byte & 0x7f) << (7 * index);
            if byte < 0x80 {
                return Ok((value >> 1) as i64 ^ -((value & 1) as i64));
            }
        }

        Err(self.error(field, DecodeProblem::VarintTooLong(VARLONG_BYTES_MAX)))
    }

    /// Returns the next `length` bytes as a slice of the frame.
    fn take(&mut self, length: usize, field: Field) -> Result<Bytes, DecodeError> {
        let Some((_, rest)) = self.rest.split_at_checked(length) else {
            return Err(self.truncated(length, field));
        };
        let start = self.position();
        self.rest = rest;
        Ok(self.frame.slice(start..start + length))
    }

    /// Decodes the length of a string: 16 bits, or compact, which is a varint of the length plus
    /// one. `None` means null.
    fn short_length(&mut self, compact: bool, field: Field) -> Result<Option<usize>, DecodeError> {
        if compact {
            return self.compact_length(field);
        }
        Ok(usize::try_from(self.int16(field)?).ok())
    }

    /// Decodes the length of bytes, records or an array: 32 bits, or compact. `None` means null.
    fn long_length(&mut self, compact: bool, field: Field) -> Result<Option<usize>, DecodeError> {
        if compact {
            return self.compact_length(field);
        }
        Ok(usize::try_from(self.int32(field)?).ok())
    }

    fn compact_length(&mut self, field: Field) -> Result<Option<usize>, DecodeError> {
        Ok((self.unsigned_varint(field)? as usize).checked_sub(1))
    }

    #[cold]
    fn null(&self, field: Field) -> DecodeError {
        self.error(field, DecodeProblem::Null)
    }

    /// Decodes a nullable `string`.
    pub fn nullable_string(
        &mut self,
        compact: bool,
        field: Field,
    ) -> Result<Option<Str>, DecodeError> {
        match self.short_length(compact, field)? {
            Some(length) => self.text(length, field).map(Some),
            None => Ok(None),
        }
    }

    /// Decodes a `string`.
    pub fn string(&mut self, compact: bool, field: Field) -> Result<Str, DecodeError> {
        match self.short_length(compact, field)? {
            Some(length) => self.text(length, field),
            None => Err(self.null(field)),
        }
    }

    fn text(&mut self, length: usize, field: Field) -> Result<Str, DecodeError> {
        if length > STRING_BYTES_MAX {
            return Err(self.error(field, DecodeProblem::StringTooLong(length as u64)));
        }

        match Str::from_utf8(self.take(length, field)?) {
            Ok(text) => Ok(text),
            Err(bytes) => self.replaced(&bytes, field),
        }
    }

    /// Converts invalid UTF-8 as Java does. The result is a copy, so it is charged to the budget.
    #[cold]
    fn replaced(&mut self, bytes: &[u8], field: Field) -> Result<Str, DecodeError> {
        let text = Replaced::of(bytes);
        self.charge(text.len(), field)?;
        Ok(text.into())
    }

    /// Decodes nullable `bytes`.
    pub fn nullable_bytes(
        &mut self,
        compact: bool,
        field: Field,
    ) -> Result<Option<Bytes>, DecodeError> {
        match self.long_length(compact, field)? {
            Some(length) => self.take(length, field).map(Some),
            None => Ok(None),
        }
    }

    /// Decodes `bytes`.
    pub fn bytes(&mut self, compact: bool, field: Field) -> Result<Bytes, DecodeError> {
        match self.long_length(compact, field)? {
            Some(length) => self.take(length, field),
            None => Err(self.null(field)),
        }
    }

    /// Decodes nullable `records`.
    pub fn nullable_records(
        &mut self,
        compact: bool,
        field: Field,
    ) -> Result<Option<Records>, DecodeError> {
        Ok(self.nullable_bytes(compact, field)?.map(Records::from))
    }

    /// Decodes `records`.
    pub fn records(&mut self, compact: bool, field: Field) -> Result<Records, DecodeError> {
        Ok(Records::from(self.bytes(compact, field)?))
    }

    /// Decodes a nullable struct. A byte before it marks null.
    pub fn nullable_struct<T>(
        &mut self,
        field: Field,
        read: impl FnOnce(&mut Decoder<'a>) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, DecodeError> {
        if self.int8(field)? < 0 {
            Ok(None)
        } else {
            read(self).map(Some)
        }
    }

    /// Decodes a nullable struct in a tagged field. There, a varint of zero marks null.
    pub fn nullable_tagged_struct<T>(
        &mut self,
        field: Field,
        read: impl FnOnce(&mut Decoder<'a>) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, DecodeError> {
        if self.unsigned_varint(field)? == 0 {
            Ok(None)
        } else {
            read(self).map(Some)
        }
    }

    /// Decodes a nullable array. `read` decodes one element.
    pub fn nullable_array<T>(
        &mut self,
        compact: bool,
        field: Field,
        read: impl FnMut(&mut Decoder<'a>) -> Result<T, DecodeError>,
    ) -> Result<Option<Vec<T>>, DecodeError> {
        match self.long_length(compact, field)? {
            Some(length) => self.elements(length, field, read).map(Some),
            None => Ok(None),
        }
    }

    /// Decodes an array. `read` decodes one element.
    pub fn array<T>(
        &mut self,
        compact: bool,
        field: Field,
        read: impl FnMut(&mut Decoder<'a>) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        match self.long_length(compact, field)? {
            Some(length) => self.elements(length, field, read),
            None => Err(self.null(field)),
        }
    }

    fn elements<T>(
        &mut self,
        length: usize,
        field: Field,
        mut read: impl FnMut(&mut Decoder<'a>) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        self.check_array::<T>(length, field)?;
        // Kafka reserves space for 1,000 elements and grows. Here the budget allows to reserve all
        // at once, which avoids having a growing array in memory twice.
        let mut elements = Vec::with_capacity(length);
        for _ in 0..length {
            elements.push(read(self)?);
        }
        Ok(elements)
    }

    /// Decodes a nullable array of numbers with `N` bytes each. `read` converts the bytes of one.
    pub fn nullable_numbers<T, const N: usize>(
        &mut self,
        compact: bool,
        field: Field,
        read: fn([u8; N]) -> T,
    ) -> Result<Option<Vec<T>>, DecodeError> {
        match self.long_length(compact, field)? {
            Some(length) => self.numbers_of(length, field, read).map(Some),
            None => Ok(None),
        }
    }

    /// Decodes an array of numbers with `N` bytes each. `read` converts the bytes of one.
    pub fn numbers<T, const N: usize>(
        &mut self,
        compact: bool,
        field: Field,
        read: fn([u8; N]) -> T,
    ) -> Result<Vec<T>, DecodeError> {
        match self.long_length(compact, field)? {
            Some(length) => self.numbers_of(length, field, read),
            None => Err(self.null(field)),
        }
    }

    fn numbers_of<T, const N: usize>(
        &mut self,
        length: usize,
        field: Field,
        read: fn([u8; N]) -> T,
    ) -> Result<Vec<T>, DecodeError> {
        self.check_array::<T>(length, field)?;
        let Some((bytes, rest)) = self.rest.split_at_checked(length * N) else {
            return Err(self.truncated(length * N, field));
        };

        self.rest = rest;
        let (numbers, _) = bytes.as_chunks::<N>();
        Ok(numbers.iter().map(|number| read(*number)).collect())
    }

    /// Checks the length of an array and charges its memory to the budget.
    fn check_array<T>(&mut self, length: usize, field: Field) -> Result<(), DecodeError> {
        let limit = self.remaining().min(self.array_length_max);
        if length > limit {
            let problem = DecodeProblem::ArrayTooLong {
                length: length as u64,
                limit,
            };
            return Err(self.error(field, problem));
        }

        self.charge(length * size_of::<T>(), field)
    }

    /// Charges `bytes` to the budget.
    fn charge(&mut self, bytes: usize, field: Field) -> Result<(), DecodeError> {
        let Some(left) = self.budget.checked_sub(bytes) else {
            let problem = DecodeProblem::Budget {
                asked: bytes,
                left: self.budget,
            };
            return Err(self.error(field, problem));
        };
        self.budget = left;
        Ok(())
    }

    /// Decodes the tagged fields of a struct that defines none.
    pub fn unknown_tags(&mut self, field: Field) -> Result<UnknownTags, DecodeError> {
        self.tags(field, |_, _| Ok(false))
    }

    /// Decodes the tagged fields of a struct. `known` decodes a field if it knows the tag and then
    /// returns true; otherwise it must read nothing. Unknown fields are returned in their order.
    pub fn tags(
        &mut self,
        field: Field,
        known: impl FnMut(&mut Decoder<'a>, u32) -> Result<bool, DecodeError>,
    ) -> Result<UnknownTags, DecodeError> {
        match self.unsigned_varint(field)? {
            0 => Ok(UnknownTags::new()),
            count => self.some_tags(count as usize, field, known),
        }
    }

    #[inline(never)]
    fn some_tags(
        &mut self,
        count: usize,
        field: Field,
        mut known: impl FnMut(&mut Decoder<'a>, u32) -> Result<bool, DecodeError>,
    ) -> Result<UnknownTags, DecodeError> {
        let limit = self.remaining().min(TAGS_MAX);
        if count > limit {
            let problem = DecodeProblem::TooManyTags {
                count: count as u64,
                limit,
            };
            return Err(self.error(field, problem));
        }

        let mut unknown = Vec::new();
        for left in (1..=count).rev() {
            let tag = self.unsigned_varint(field)?;
            let size = self.unsigned_varint(field)? as usize;
            let Some((inside, behind)) = self.rest.split_at_checked(size) else {
                return Err(self.truncated(size, field));
            };

            // `known` sees only the content of this field.
            self.rest = inside;
            if known(self, tag)? {
                if !self.rest.is_empty() {
                    let used = size - self.rest.len();
                    return Err(self.error(field, DecodeProblem::TagLength { tag, size, used }));
                }
            } else {
                // The first unknown field reserves space for all that are left, so the list never
                // grows.
                if unknown.is_empty() {
                    self.charge(UnknownTags::bytes_of(left), field)?;
                    unknown.reserve_exact(left);
                }

                unknown.push(TaggedField {
                    tag,
                    data: self.frame.slice_ref(inside),
                });
            }

            self.rest = behind;
        }

        Ok(UnknownTags::from(unknown))
    }
}
