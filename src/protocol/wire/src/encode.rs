//! Encodes the primitive types of Kafka's encoding into one buffer. Record batches are inserted by
//! reference and never inspected.

use std::ops::RangeInclusive;

use bytes::Bytes;
use milena_types::Uuid;

use crate::decode::STRING_BYTES_MAX;
use crate::error::{EncodeErrorDetails, EncodeProblem, Field};
use crate::frame::LENGTH_BYTES;
use crate::records::{Content, Piece, Records, join};
use crate::{EncodeError, Str, TaggedField};

/// Records up to this size are copied, which is cheaper than sending another piece.
pub const COPIED_BYTES_MAX: usize = 256;

const CAPACITY_BYTES_INITIAL: usize = 1024;

/// The maximum space that is reserved at once for expected elements.
const ROOM_BYTES_MAX: usize = 1 << 20;

/// Compact lengths below this take at most three bytes.
const COMPACT_SHORT: usize = 0x1f_ffff;

/// How many pieces of records are reserved with the first one.
const REFERENCED_INITIAL: usize = 16;

/// Encodes primitive types.
#[derive(Debug)]
pub struct Encoder {
    /// Everything except the records. A `Vec`, because appending to a `BytesMut` is several times
    /// slower.
    buffer: Vec<u8>,
    /// The records, each with its position in `buffer`.
    referenced: Vec<(usize, Piece)>,
    referenced_bytes: usize,
    /// The error codes in the message, other than `NONE`.
    errors: Vec<i16>,
    message: &'static str,
    version: i16,
}

impl Default for Encoder {
    fn default() -> Encoder {
        Encoder::new()
    }
}

impl Encoder {
    /// Creates an empty encoder.
    pub fn new() -> Encoder {
        Encoder::with_capacity(CAPACITY_BYTES_INITIAL)
    }

    /// Creates an empty encoder with capacity for `bytes`, not counting records.
    pub fn with_capacity(bytes: usize) -> Encoder {
        Encoder {
            buffer: Vec::with_capacity(bytes),
            referenced: Vec::new(),
            referenced_bytes: 0,
            errors: Vec::new(),
            message: "a message",
            version: -1,
        }
    }

    /// Creates an encoder for [`Encoder::into_frame`], with space for the length of the frame.
    pub fn for_frame() -> Encoder {
        let mut encoder = Encoder::new();
        encoder.int32(0);
        encoder
    }

    /// Returns the encoded pieces in order.
    pub fn into_pieces(self) -> Vec<Piece> {
        let written = Bytes::from(self.buffer);
        let mut pieces = Vec::with_capacity(2 * self.referenced.len() + 1);
        let mut start = 0;
        for (end, piece) in self.referenced {
            if end > start {
                pieces.push(Piece::Bytes(written.slice(start..end)));
                start = end;
            }
            pieces.push(piece);
        }

        if written.len() > start || pieces.is_empty() {
            pieces.push(Piece::Bytes(written.slice(start..)));
        }

        pieces
    }

    /// Returns the encoded bytes as one buffer. This copies only if there are records, and fails if
    /// there is a hole.
    pub fn into_bytes(self) -> Result<Bytes, EncodeError> {
        if self.referenced.is_empty() {
            return Ok(Bytes::from(self.buffer));
        }
        let hole = self.error("its records", EncodeProblem::Hole);
        join(self.into_pieces()).ok_or(hole)
    }

    /// Returns the frame started by [`Encoder::for_frame`], with its length in the first four
    /// bytes.
    pub fn into_frame(mut self) -> Result<Vec<Piece>, EncodeError> {
        assert!(
            self.buffer.len() >= LENGTH_BYTES,
            "a frame starts with space for its length"
        );

        let length = self.len() - LENGTH_BYTES;
        let Ok(length_field) = i32::try_from(length) else {
            return Err(self.error("the frame", EncodeProblem::TooLong(length)));
        };

        self.buffer[..LENGTH_BYTES].copy_from_slice(&length_field.to_be_bytes());
        Ok(self.into_pieces())
    }

    /// The number of encoded bytes, including holes.
    #[allow(
        clippy::len_without_is_empty,
        reason = "an empty encoder has no special meaning"
    )]
    pub fn len(&self) -> usize {
        self.buffer.len() + self.referenced_bytes
    }

    /// Starts a message, whose name is used in errors. Fails if it does not have this version.
    pub fn begin(
        &mut self,
        message: &'static str,
        known: RangeInclusive<i16>,
        version: i16,
    ) -> Result<(), EncodeError> {
        self.message = message;
        self.version = version;

        if known.contains(&version) {
            Ok(())
        } else {
            Err(self.error("its version", EncodeProblem::UnsupportedVersion(known)))
        }
    }

    /// Notes the error code of a response or of one of its parts, for metrics. Encodes nothing.
    pub fn note_error(&mut self, code: i16) {
        if code != 0 {
            self.errors.push(code);
        }
    }

    /// Takes the error codes that were noted.
    pub(crate) fn take_errors(&mut self) -> Vec<i16> {
        std::mem::take(&mut self.errors)
    }

    /// Creates an error.
    #[cold]
    pub fn error(&self, field: Field, problem: EncodeProblem) -> EncodeError {
        EncodeError::new(EncodeErrorDetails {
            message: self.message,
            version: self.version,
            field,
            problem,
        })
    }

    /// Checks that a field that this version lacks has its default value, so that no information is
    /// lost.
    pub fn absent(&self, is_default: bool, field: Field) -> Result<(), EncodeError> {
        if is_default {
            Ok(())
        } else {
            Err(self.error(field, EncodeProblem::NotInVersion))
        }
    }

    /// Checks that there are no unknown tagged fields, because this version has no tags.
    pub fn no_tags(&self, unknown: &[TaggedField], field: Field) -> Result<(), EncodeError> {
        if unknown.is_empty() {
            Ok(())
        } else {
            Err(self.error(field, EncodeProblem::TagsNotInVersion))
        }
    }

    /// Returns the value, or an error if it is null, which this version does not allow.
    pub fn not_null<'a, T>(
        &self,
        value: &'a Option<T>,
        field: Field,
    ) -> Result<&'a T, EncodeError> {
        value
            .as_ref()
            .ok_or_else(|| self.error(field, EncodeProblem::Null))
    }

    /// Encodes a `bool`.
    pub fn boolean(&mut self, value: bool) {
        self.buffer.push(u8::from(value));
    }

    /// Encodes an `int8`.
    pub fn int8(&mut self, value: i8) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Encodes an `int16`.
    pub fn int16(&mut self, value: i16) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Encodes a `uint16`.
    pub fn uint16(&mut self, value: u16) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Encodes an `int32`.
    pub fn int32(&mut self, value: i32) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Encodes a `uint32`.
    pub fn uint32(&mut self, value: u32) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Encodes an `int64`.
    pub fn int64(&mut self, value: i64) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Encodes a `float64`.
    pub fn float64(&mut self, value: f64) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    /// Encodes a `uuid`.
    pub fn uuid(&mut self, value: Uuid) {
        self.buffer.extend_from_slice(&value.0);
    }

    /// Encodes an unsigned varint.
    pub fn unsigned_varint(&mut self, value: u32) {
        // The seven bits at `shift`, with the flag that another byte follows.
        let more = |shift: u32| (value >> shift) as u8 | 0x80;
        match value {
            0..0x80 => self.buffer.push(value as u8),
            0x80..0x4000 => self
                .buffer
                .extend_from_slice(&[more(0), (value >> 7) as u8]),
            0x4000..0x20_0000 => {
                self.buffer
                    .extend_from_slice(&[more(0), more(7), (value >> 14) as u8]);
            }
            _ => self.long_unsigned_varint(value),
        }
    }

    #[inline(never)]
    fn long_unsigned_varint(&mut self, value: u32) {
        let (bytes, length) = varint_bytes(value);
        self.buffer.extend_from_slice(&bytes[..length]);
    }

    /// Encodes a zigzag varint of 32 bits.
    pub fn varint(&mut self, value: i32) {
        self.unsigned_varint((value << 1 ^ value >> 31) as u32);
    }

    /// Encodes a zigzag varint of 64 bits.
    pub fn varlong(&mut self, value: i64) {
        let mut rest = (value << 1 ^ value >> 63) as u64;
        while rest >= 0x80 {
            self.buffer.push(rest as u8 | 0x80);
            rest >>= 7;
        }
        self.buffer.push(rest as u8);
    }

    /// Encodes consecutive numbers with at most `MAX` bytes in total.
    pub fn fixed<const MAX: usize>(&mut self, write: impl FnOnce(&mut Fixed<'_, MAX>)) {
        let start = self.buffer.len();
        self.buffer.extend_from_slice(&[0; MAX]);
        let out = self.buffer[start..]
            .first_chunk_mut()
            .expect("the buffer has this many bytes");

        let mut fixed = Fixed { out, len: 0 };
        write(&mut fixed);

        let end = start + fixed.len;
        self.buffer.truncate(end);
    }

    /// Encodes the length that stands for null: -1, or zero if lengths are compact.
    fn null_length(&mut self, compact: bool) {
        if compact {
            self.buffer.push(0)
        } else {
            self.int32(-1)
        }
    }

    /// Encodes the length of bytes, records or an array: 32 bits, or compact, which is a varint of
    /// the length plus one.
    fn long_length(
        &mut self,
        compact: bool,
        length: usize,
        field: Field,
    ) -> Result<(), EncodeError> {
        if compact && length < COMPACT_SHORT {
            self.unsigned_varint(length as u32 + 1);
            return Ok(());
        }
        self.longer_length(compact, length, field)
    }

    /// Encodes a length that takes at least four bytes.
    #[inline(never)]
    fn longer_length(
        &mut self,
        compact: bool,
        length: usize,
        field: Field,
    ) -> Result<(), EncodeError> {
        if !compact {
            let Ok(short) = i32::try_from(length) else {
                return Err(self.error(field, EncodeProblem::TooLong(length)));
            };
            self.int32(short);
            return Ok(());
        }

        // Lengths in Java have 31 bits, and a longer one would be read as null.
        match u32::try_from(length) {
            Ok(short) if short < i32::MAX as u32 => {
                self.unsigned_varint(short + 1);
                Ok(())
            }
            _ => Err(self.error(field, EncodeProblem::TooLong(length))),
        }
    }

    /// Encodes a nullable `string`.
    pub fn nullable_string(
        &mut self,
        compact: bool,
        value: &Option<Str>,
        field: Field,
    ) -> Result<(), EncodeError> {
        match value {
            Some(text) => return self.string(compact, text, field),
            None if compact => self.unsigned_varint(0),
            None => self.int16(-1),
        }
        Ok(())
    }

    /// Encodes a `string`.
    pub fn string(&mut self, compact: bool, value: &Str, field: Field) -> Result<(), EncodeError> {
        let bytes = value.as_bytes();
        if bytes.len() > STRING_BYTES_MAX {
            return Err(self.error(field, EncodeProblem::StringTooLong(bytes.len())));
        }

        if compact {
            self.unsigned_varint(bytes.len() as u32 + 1);
        } else {
            self.int16(bytes.len() as i16);
        }

        self.buffer.extend_from_slice(bytes);
        Ok(())
    }

    /// Encodes nullable `bytes`.
    pub fn nullable_bytes(
        &mut self,
        compact: bool,
        value: &Option<Bytes>,
        field: Field,
    ) -> Result<(), EncodeError> {
        match value {
            Some(bytes) => self.bytes(compact, bytes, field),
            None => {
                self.null_length(compact);
                Ok(())
            }
        }
    }

    /// Encodes `bytes`.
    pub fn bytes(&mut self, compact: bool, value: &Bytes, field: Field) -> Result<(), EncodeError> {
        self.long_length(compact, value.len(), field)?;
        self.buffer.extend_from_slice(value);
        Ok(())
    }

    /// Encodes nullable `records`.
    pub fn nullable_records(
        &mut self,
        compact: bool,
        value: &Option<Records>,
        field: Field,
    ) -> Result<(), EncodeError> {
        match value {
            Some(records) => self.records(compact, records, field),
            None => {
                self.null_length(compact);
                Ok(())
            }
        }
    }

    /// Encodes `records`: the length, then the pieces by reference.
    pub fn records(
        &mut self,
        compact: bool,
        value: &Records,
        field: Field,
    ) -> Result<(), EncodeError> {
        match value.content() {
            Content::Whole(bytes) => {
                self.long_length(compact, bytes.len(), field)?;
                self.record_bytes(bytes);
            }
            Content::Hole { id, len } => {
                self.long_length(compact, *len as usize, field)?;
                self.insert_piece(*len as usize, Piece::Hole { id: *id, len: *len });
            }
            Content::Pieces(pieces) => {
                self.long_length(compact, value.len(), field)?;
                self.record_pieces(pieces);
            }
        }

        Ok(())
    }

    fn record_bytes(&mut self, bytes: &Bytes) {
        if bytes.len() <= COPIED_BYTES_MAX {
            self.buffer.extend_from_slice(bytes);
        } else {
            self.insert_piece(bytes.len(), Piece::Bytes(bytes.clone()));
        }
    }

    fn record_pieces(&mut self, pieces: &[Piece]) {
        for piece in pieces {
            match piece {
                Piece::Bytes(bytes) => self.record_bytes(bytes),
                Piece::Hole { id, len } => {
                    self.insert_piece(*len as usize, Piece::Hole { id: *id, len: *len })
                }
            }
        }
    }

    /// Inserts `piece` of `len` bytes at the current position.
    fn insert_piece(&mut self, len: usize, piece: Piece) {
        if self.referenced.len() == self.referenced.capacity() {
            self.referenced.reserve(REFERENCED_INITIAL);
        }
        self.referenced_bytes += len;
        self.referenced.push((self.buffer.len(), piece));
    }

    /// Encodes a nullable struct. A byte before it marks null.
    pub fn nullable_struct<T>(
        &mut self,
        value: &Option<T>,
        write: impl FnOnce(&mut Encoder, &T) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        match value {
            Some(value) => {
                self.int8(1);
                write(self, value)
            }
            None => {
                self.int8(-1);
                Ok(())
            }
        }
    }

    /// Encodes a nullable struct in a tagged field. There, a varint of zero marks null.
    pub fn nullable_tagged_struct<T>(
        &mut self,
        value: &Option<T>,
        write: impl FnOnce(&mut Encoder, &T) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        match value {
            Some(value) => {
                self.unsigned_varint(1);
                write(self, value)
            }
            None => {
                self.unsigned_varint(0);
                Ok(())
            }
        }
    }

    /// Encodes a nullable array. `write` encodes one element.
    pub fn nullable_array<T>(
        &mut self,
        compact: bool,
        values: &Option<Vec<T>>,
        field: Field,
        write: impl FnMut(&mut Encoder, &T) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        match values {
            Some(values) => self.array(compact, values, field, write),
            None => {
                self.null_length(compact);
                Ok(())
            }
        }
    }

    /// Encodes an array. `write` encodes one element.
    pub fn array<T>(
        &mut self,
        compact: bool,
        values: &[T],
        field: Field,
        mut write: impl FnMut(&mut Encoder, &T) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        self.long_length(compact, values.len(), field)?;

        let start = self.buffer.len();
        for (index, value) in values.iter().enumerate() {
            write(self, value)?;
            if index == 0 {
                // The other elements are probably about as large as the first.
                let first_bytes = self.buffer.len() - start;
                self.reserve((values.len() - 1).saturating_mul(first_bytes));
            }
        }
        Ok(())
    }

    /// Reserves space for expected bytes, so that the buffer does not grow in many steps.
    fn reserve(&mut self, bytes: usize) {
        if bytes > self.buffer.capacity() - self.buffer.len() {
            self.buffer.reserve(bytes.min(ROOM_BYTES_MAX));
        }
    }

    /// Encodes a nullable array of numbers. `bytes_of` converts one.
    pub fn nullable_numbers<T: Copy, const N: usize>(
        &mut self,
        compact: bool,
        values: &Option<Vec<T>>,
        field: Field,
        bytes_of: fn(T) -> [u8; N],
    ) -> Result<(), EncodeError> {
        match values {
            Some(values) => self.numbers(compact, values, field, bytes_of),
            None => {
                self.null_length(compact);
                Ok(())
            }
        }
    }

    /// Encodes an array of numbers. `bytes_of` converts one.
    pub fn numbers<T: Copy, const N: usize>(
        &mut self,
        compact: bool,
        values: &[T],
        field: Field,
        bytes_of: fn(T) -> [u8; N],
    ) -> Result<(), EncodeError> {
        self.long_length(compact, values.len(), field)?;

        // Most of these are lists of replicas with at most three elements, for which a single store
        // of known size suffices.
        match *values {
            [] => {}
            [a] => self.buffer.extend_from_slice(&bytes_of(a)),
            [a, b] => self
                .buffer
                .extend_from_slice([a, b].map(bytes_of).as_flattened()),
            [a, b, c] => self
                .buffer
                .extend_from_slice([a, b, c].map(bytes_of).as_flattened()),
            _ => self.many_numbers(values, bytes_of),
        }

        Ok(())
    }

    fn many_numbers<T: Copy, const N: usize>(&mut self, values: &[T], bytes_of: fn(T) -> [u8; N]) {
        let start = self.buffer.len();
        self.buffer.resize(start + values.len() * N, 0);

        let (slots, _) = self.buffer[start..].as_chunks_mut::<N>();
        for (slot, value) in slots.iter_mut().zip(values) {
            *slot = bytes_of(*value);
        }
    }

    /// Encodes the tagged fields of a struct that defines none.
    pub fn unknown_tags(
        &mut self,
        unknown: &[TaggedField],
        field: Field,
    ) -> Result<(), EncodeError> {
        if unknown.is_empty() {
            self.buffer.push(0);
            return Ok(());
        }
        Tags::begin(self, unknown, field).finish(self)
    }
}

/// Encodes numbers into a buffer that was reserved for all of them.
#[derive(Debug)]
pub struct Fixed<'a, const MAX: usize> {
    out: &'a mut [u8; MAX],
    /// How many bytes of `out` are used.
    len: usize,
}

impl<const MAX: usize> Fixed<'_, MAX> {
    fn put<const N: usize>(&mut self, bytes: [u8; N]) {
        self.out[self.len..self.len + N].copy_from_slice(&bytes);
        self.len += N;
    }

    /// Encodes a `bool`.
    pub fn boolean(&mut self, value: bool) {
        self.put([u8::from(value)]);
    }

    /// Encodes a `uuid`.
    pub fn uuid(&mut self, value: Uuid) {
        self.put(value.0);
    }
}

macro_rules! fixed_numbers {
    ($($name:ident: $kind:ty, $words:literal;)*) => {
        impl<const MAX: usize> Fixed<'_, MAX> {
            $(
                #[doc = $words]
                pub fn $name(&mut self, value: $kind) {
                    self.put(value.to_be_bytes());
                }
            )*
        }
    };
}

fixed_numbers! {
    int8: i8, "An `int8`.";
    int16: i16, "An `int16`.";
    uint16: u16, "A `uint16`.";
    int32: i32, "An `int32`.";
    uint32: u32, "A `uint32`.";
    int64: i64, "An `int64`.";
    float64: f64, "A `float64`.";
}

/// Encodes the tagged fields of a struct. Known and unknown fields are merged in the order of their
/// tags.
#[derive(Debug)]
pub struct Tags<'a> {
    unknown: &'a [TaggedField],
    field: Field,
    /// The position of the count. One byte is reserved for it, and a longer count moves the rest.
    start: usize,
    count: u32,
    last_tag: Option<u32>,
}

impl<'a> Tags<'a> {
    /// Starts the tagged fields.
    pub fn begin(e: &mut Encoder, unknown: &'a [TaggedField], field: Field) -> Tags<'a> {
        let start = e.buffer.len();
        e.buffer.push(0);

        Tags {
            unknown,
            field,
            start,
            count: 0,
            last_tag: None,
        }
    }

    /// Encodes a known field. Tags must ascend, and the field must not contain records.
    pub fn field(
        &mut self,
        e: &mut Encoder,
        tag: u32,
        write: impl FnOnce(&mut Encoder) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        self.unknown_below(e, Some(tag))?;
        self.count += 1;
        self.last_tag = Some(tag);
        e.unsigned_varint(tag);

        // The size is known only after the content is written, so one byte is reserved for it.
        let pieces_before = e.referenced.len();
        let start = e.buffer.len();
        e.buffer.push(0);
        write(e)?;
        assert_eq!(
            pieces_before,
            e.referenced.len(),
            "no definition has records in a tagged field"
        );

        let size = e.buffer.len() - start - 1;
        let size =
            u32::try_from(size).map_err(|_| e.error(self.field, EncodeProblem::TooLong(size)))?;
        put_varint_at(&mut e.buffer, start, size);
        Ok(())
    }

    /// Ends the tagged fields.
    pub fn finish(&mut self, e: &mut Encoder) -> Result<(), EncodeError> {
        // Most structs have no tagged fields, and the zero count is already there. `&mut self`
        // avoids a move, which costs time here.
        if self.unknown.is_empty() && self.count == 0 {
            Ok(())
        } else {
            self.finish_some(e)
        }
    }

    #[inline(never)]
    fn finish_some(&mut self, e: &mut Encoder) -> Result<(), EncodeError> {
        self.unknown_below(e, None)?;
        put_varint_at(&mut e.buffer, self.start, self.count);
        Ok(())
    }

    /// Encodes the unknown fields before `known_tag`, or all of them if it is `None`.
    fn unknown_below(
        &mut self,
        e: &mut Encoder,
        known_tag: Option<u32>,
    ) -> Result<(), EncodeError> {
        while let Some((first, rest)) = self.unknown.split_first() {
            if known_tag.is_some_and(|known| first.tag > known) {
                break;
            }

            let is_out_of_order = self.last_tag.is_some_and(|last| first.tag <= last);
            if known_tag == Some(first.tag) || is_out_of_order {
                return Err(e.error(self.field, EncodeProblem::TagOrder(first.tag)));
            }

            e.unsigned_varint(first.tag);
            let length = first.data.len();
            let size = u32::try_from(length)
                .map_err(|_| e.error(self.field, EncodeProblem::TooLong(length)))?;
            e.unsigned_varint(size);
            e.buffer.extend_from_slice(&first.data);

            self.count += 1;
            self.last_tag = Some(first.tag);
            self.unknown = rest;
        }

        Ok(())
    }
}

/// Writes a varint to a position where one byte is reserved, and moves the rest if it needs more.
fn put_varint_at(buffer: &mut Vec<u8>, position: usize, value: u32) {
    let (bytes, length) = varint_bytes(value);
    if length > 1 {
        let end = buffer.len();
        buffer.extend_from_slice(&[0; 4][..length - 1]);
        buffer.copy_within(position + 1..end, position + length);
    }
    buffer[position..position + length].copy_from_slice(&bytes[..length]);
}

/// The bytes of a varint, and how many of them are used.
fn varint_bytes(value: u32) -> ([u8; 8], usize) {
    // Move each group of seven bits into a byte of its own.
    let bits = u64::from(value);
    let groups = bits & 0x7f
        | (bits & 0x3f80) << 1
        | (bits & 0x1f_c000) << 2
        | (bits & 0xfe0_0000) << 3
        | (bits & 0xf000_0000) << 4;

    let significant_bits = u32::BITS - (value | 1).leading_zeros();
    let length = significant_bits.div_ceil(7);

    // Every byte but the last has the flag that another one follows.
    let all_but_the_last = (1 << (8 * (length - 1))) - 1;
    let flags = 0x80_8080_8080 & all_but_the_last;
    ((groups | flags).to_le_bytes(), length as usize)
}
