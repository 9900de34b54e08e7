//! Reads the parts of a record that validation needs, in place or from a decompression stream,
//! without allocating per record.

use crate::decompress::{HEADERS_MAX, Stream, read_full};
use crate::{BatchError, Compression, varint};

/// A source of record bytes. Its return values fit in registers, because this is the inner loop of
/// every produce request.
pub(crate) trait Source {
    /// The next byte; `None` at the end, or if decompression failed.
    fn byte(&mut self) -> Option<u8>;
    /// Skips `count` bytes; `None` if there are fewer.
    fn skip(&mut self, count: u64) -> Option<()>;
    /// The number of bytes read so far.
    fn position(&self) -> u64;
    /// Whether the end was reached without an error.
    fn at_end(&mut self) -> bool;
    /// The error behind a `None` or `false` from the methods above, unless it was just the end.
    fn failure(&mut self) -> Option<BatchError> {
        None
    }
    /// The error of the source if it failed, because that is the cause; otherwise `error`.
    fn failure_or(&mut self, error: BatchError) -> BatchError {
        self.failure().unwrap_or(error)
    }
}

/// What is wrong with a record.
pub(crate) type Fault = &'static str;

/// The parts of a record that validation needs.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Skimmed {
    pub(crate) timestamp_delta: i64,
    pub(crate) offset_delta: i32,
    pub(crate) has_key: bool,
    /// A deviation that Kafka accepts but other readers do not.
    pub(crate) oddity: Option<Fault>,
}

/// How strictly Kafka reads the records of a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Strictness {
    /// Each record must match its size. Applies to uncompressed batches and those that are
    /// compressed again.
    ExactSizes,
    /// The fields are read one after the other, and wrong sizes are ignored. Applies to compressed
    /// batches that keep their codec.
    IgnoreSizes,
}

pub(crate) const ENDS: Fault = "it is truncated";
pub(crate) const OUTSIDE: Fault = "its offset lies outside the batch";
pub(crate) const LONG_NUMBER: Fault = "a variable-length number has too many bytes";
const SPARE_BITS: Fault = "a variable-length number has too many bits";
const NEGATIVE: Fault = "a length is below -1";
pub(crate) const TOO_MANY_HEADERS: Fault = "it has too many headers";

/// The length of a null field.
const NULL: i32 = -1;

/// Reads one record and checks that its fields match its size. Fails as soon as Kafka would.
#[inline]
pub(crate) fn skim<S: Source>(source: &mut S, strictness: Strictness) -> Result<Skimmed, Fault> {
    let mut oddities = Oddities {
        strictness,
        first: None,
        spare: 0,
    };

    let size =
        u64::try_from(read_number(source, &mut oddities)?).map_err(|_| "its size is negative")?;
    let end = source.position() + size;

    let _attributes = source.byte().ok_or(ENDS)?;
    let timestamp_delta =
        varint::get_i64(|| source.byte().ok_or(ENDS), &mut oddities.spare)?.ok_or(LONG_NUMBER)?;
    let offset_delta = read_number(source, &mut oddities)?;
    let has_key = skip_field(source, end, &mut oddities)?;
    skip_field(source, end, &mut oddities)?;

    let headers = read_number(source, &mut oddities)?;
    if headers < 0 {
        return Err("its number of headers is negative");
    }

    for _ in 0..headers {
        if !skip_field(source, end, &mut oddities)? {
            return Err("a header has no key");
        }
        skip_field(source, end, &mut oddities)?;
    }

    if source.position() != end {
        oddities.note_or_fail("its fields do not match its size")?;
    }

    if oddities.spare != 0 {
        oddities.note(SPARE_BITS);
    }

    let oddity = if headers as usize > HEADERS_MAX {
        Some(TOO_MANY_HEADERS)
    } else {
        oddities.first
    };
    Ok(Skimmed {
        timestamp_delta,
        offset_delta,
        has_key,
        oddity,
    })
}

/// The deviations of a record so far.
struct Oddities {
    strictness: Strictness,
    first: Option<Fault>,
    /// Not 0 if a number had too many bits.
    spare: u8,
}

impl Oddities {
    /// Records a deviation that Kafka always accepts.
    #[inline]
    fn note(&mut self, fault: Fault) {
        self.first.get_or_insert(fault);
    }

    /// Records a deviation that Kafka accepts only with [`Strictness::IgnoreSizes`].
    #[inline]
    fn note_or_fail(&mut self, fault: Fault) -> Result<(), Fault> {
        match self.strictness {
            Strictness::ExactSizes => Err(fault),
            Strictness::IgnoreSizes => {
                self.note(fault);
                Ok(())
            }
        }
    }
}

/// Skips a length and its field, which should end before `end`. Returns whether the field is not
/// null. It runs twice for each record, and a mere hint would leave it a call.
#[inline(always)]
fn skip_field<S: Source>(source: &mut S, end: u64, oddities: &mut Oddities) -> Result<bool, Fault> {
    let length = read_number(source, oddities)?;
    let Ok(length) = u64::try_from(length) else {
        if length != NULL {
            oddities.note(NEGATIVE);
        }
        return Ok(false);
    };

    if source.position() + length > end {
        oddities.note_or_fail("a field is longer than the record")?;
    }

    source.skip(length).ok_or(ENDS)?;
    Ok(true)
}

/// Reads a 32-bit number and records whether it had too many bits.
#[inline]
fn read_number<S: Source>(source: &mut S, oddities: &mut Oddities) -> Result<i32, Fault> {
    varint::get_i32(|| source.byte().ok_or(ENDS), &mut oddities.spare)?.ok_or(LONG_NUMBER)
}

/// Reads a 32-bit number as readers do, ignoring further bits.
#[inline]
pub(crate) fn number<S: Source>(source: &mut S) -> Result<i32, Fault> {
    varint::get_i32(|| source.byte().ok_or(ENDS), &mut 0)?.ok_or(LONG_NUMBER)
}

/// Reads uncompressed records in place.
pub(crate) struct InPlace<'a> {
    bytes: &'a [u8],
    position: usize,
}

impl<'a> InPlace<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> InPlace<'a> {
        InPlace { bytes, position: 0 }
    }
}

impl Source for InPlace<'_> {
    #[inline]
    fn byte(&mut self) -> Option<u8> {
        let byte = *self.bytes.get(self.position)?;
        self.position += 1;
        Some(byte)
    }

    #[inline]
    fn skip(&mut self, count: u64) -> Option<()> {
        let left = (self.bytes.len() - self.position) as u64;
        if count > left {
            return None;
        }
        self.position += count as usize;
        Some(())
    }

    #[inline]
    fn position(&self) -> u64 {
        self.position as u64
    }

    fn at_end(&mut self) -> bool {
        self.position == self.bytes.len()
    }
}

/// Reads records from a decompression stream, one window at a time.
pub(crate) struct Streamed<'a> {
    stream: Stream<'a>,
    codec: Compression,
    window: &'a mut [u8],
    /// The position in the window, and the number of bytes in it.
    position: usize,
    filled: usize,
    /// The number of bytes before the window.
    passed: u64,
    inflated: u64,
    limit: usize,
    failure: Option<BatchError>,
}

impl<'a> Streamed<'a> {
    /// Reads `stream` with the buffer `window`. More than `limit` bytes are an error.
    pub(crate) fn new(
        stream: Stream<'a>,
        codec: Compression,
        window: &'a mut [u8],
        limit: usize,
    ) -> Streamed<'a> {
        Streamed {
            stream,
            codec,
            window,
            position: 0,
            filled: 0,
            passed: 0,
            inflated: 0,
            limit,
            failure: None,
        }
    }

    /// What is unusual about a completely read payload, as an error.
    pub(crate) fn oddity(&self) -> Option<BatchError> {
        let reason = self.stream.oddity()?;
        Some(BatchError::OddPayload {
            codec: self.codec,
            reason,
        })
    }

    /// How many bytes were decompressed. After a failure this counts a whole window for the last
    /// step.
    pub(crate) fn inflated(&self) -> u64 {
        self.inflated
    }

    /// Reads the next window. Returns false at the end of the stream or after a failure.
    fn refill(&mut self) -> bool {
        self.passed += self.filled as u64;
        self.position = 0;
        self.filled = 0;

        let read = read_full(&mut self.stream, self.window, self.codec, self.limit);
        self.inflated += read.as_ref().map_or(self.window.len(), |filled| *filled) as u64;

        match read {
            Err(error) => self.failure = Some(error),
            Ok(filled) if self.passed + filled as u64 > self.limit as u64 => {
                self.failure = Some(BatchError::DecompressedTooLarge(self.limit));
            }
            Ok(filled) => self.filled = filled,
        }

        self.filled > 0
    }
}

impl Source for Streamed<'_> {
    #[inline]
    fn byte(&mut self) -> Option<u8> {
        if self.position == self.filled && !self.refill() {
            return None;
        }
        self.position += 1;
        Some(self.window[self.position - 1])
    }

    #[inline]
    fn skip(&mut self, mut count: u64) -> Option<()> {
        loop {
            let held = (self.filled - self.position) as u64;
            if count <= held {
                self.position += count as usize;
                return Some(());
            }

            count -= held;
            self.position = self.filled;
            if !self.refill() {
                return None;
            }
        }
    }

    #[inline]
    fn position(&self) -> u64 {
        self.passed + self.position as u64
    }

    fn at_end(&mut self) -> bool {
        self.position == self.filled && !self.refill() && self.failure.is_none()
    }

    fn failure(&mut self) -> Option<BatchError> {
        self.failure.take()
    }
}
