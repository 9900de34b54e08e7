//! Splits a byte stream into frames. Each frame is a slice of the read buffer. Memory for a frame
//! is allocated only after its length was checked and, if it is large, counted. Pure.

use std::time::Duration;

use bytes::buf::Limit;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use milena_probe::always;
use milena_runtime::sync::OwnedSemaphorePermit;
use milena_types::Instant;

use crate::MemoryPermit;

/// The size of the length field before each frame.
pub(crate) const PREFIX: usize = 4;
/// The initial read size. It is doubled when reads fill the buffer.
const READ_MIN: usize = 4 * 1024;
/// The maximum size of a connection's buffer, and of a read except within a large frame.
const READ_MAX: usize = 64 * 1024;
/// The least room that a large frame takes before it has claimed its length.
const STEP_MIN: usize = 16 * 1024;
/// The read size is halved after this many small reads in a row.
const SMALL_READS: u32 = 8;
/// A read is quick if it comes sooner than this after the one before.
const QUICK: Duration = Duration::from_millis(10);
/// A connection is busy after this many quick reads in a row, which is more than a login takes.
const QUICK_READS: u32 = 16;

/// The state of the data at the front of the buffer.
#[derive(Debug)]
pub enum Cut {
    /// A complete frame, without its length field.
    Frame(Bytes),
    /// The start of a frame of this size. Claim memory for it, then call [`FrameCutter::grant`].
    Claim(usize),
    /// More bytes are needed.
    Incomplete,
}

/// The data is not a valid frame. The connection must be closed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum FrameError {
    /// A negative length.
    #[error("a frame has the invalid length {0}")]
    Negative(i32),
    /// A length above the limit.
    #[error(
        "a frame has a length of {len} bytes, but the maximum is {max} (is this the right port?)"
    )]
    TooLong {
        /// The length in the frame.
        len: usize,
        /// The limit.
        max: usize,
    },
    /// The start of a TLS record.
    #[error(
        "the other side uses TLS, but this side does not: check security.protocol and the port"
    )]
    Tls,
}

/// Checks the length field of a frame against the limit `max`.
pub(crate) fn checked_len(field: i32, max: usize) -> Result<usize, FrameError> {
    let len = usize::try_from(field).map_err(|_| FrameError::Negative(field))?;
    if len <= max {
        return Ok(len);
    }

    match field.to_be_bytes() {
        // These are the type of an alert or a handshake message, and the major version of every
        // TLS.
        [0x15 | 0x16, 3, ..] => Err(FrameError::Tls),
        _ => Err(FrameError::TooLong { len, max }),
    }
}

/// A frame with claimed memory is received in this many parts, each with its own deadline.
const UPLOAD_PARTS: usize = 8;

/// Splits the data that is read into it into frames.
#[derive(Debug)]
pub struct FrameCutter {
    buffer: BytesMut,
    /// The checked length of the first frame.
    front: Option<usize>,
    permit: Option<MemoryPermit>,
    /// How much of the first frame may be received without `permit`, and the room for that.
    unclaimed_max: usize,
    steps: Vec<OwnedSemaphorePermit>,
    max_frame: usize,
    claims_above: usize,
    read_size: usize,
    small_reads: u32,
    quick_reads: u32,
    last_read: Instant,
}

/// Holds claimed memory until the bytes are dropped.
pub(crate) struct Claimed {
    bytes: Bytes,
    _permit: MemoryPermit,
}

impl Claimed {
    /// `bytes`, which keep `permit` until their last slice is dropped.
    pub(crate) fn wrap(bytes: Bytes, permit: Option<MemoryPermit>) -> Bytes {
        match permit {
            Some(permit) => Bytes::from_owner(Claimed {
                bytes,
                _permit: permit,
            }),
            None => bytes,
        }
    }
}

impl AsRef<[u8]> for Claimed {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl FrameCutter {
    /// Accepts frames of up to `max_frame` bytes. Frames above `claims_above` bytes must be granted
    /// memory.
    pub fn new(max_frame: usize, claims_above: usize) -> FrameCutter {
        always!(
            max_frame <= i32::MAX as usize,
            "a frame's length has 31 bits"
        );

        FrameCutter {
            buffer: BytesMut::new(),
            front: None,
            permit: None,
            unclaimed_max: 0,
            steps: Vec::new(),
            max_frame,
            claims_above,
            read_size: READ_MIN,
            small_reads: 0,
            quick_reads: 0,
            last_read: Instant(0),
        }
    }

    /// Returns the first frame, or what is needed to get it.
    pub fn cut(&mut self) -> Result<Cut, FrameError> {
        let Some(len) = self.front_len()? else {
            return Ok(Cut::Incomplete);
        };
        let may_receive_more = self.buffer.len() < self.unclaimed_max;
        if len > self.claims_above && self.permit.is_none() && !may_receive_more {
            return Ok(Cut::Claim(len));
        }
        if !self.has_arrived(len) {
            return Ok(Cut::Incomplete);
        }

        let frame = self.take(len);
        self.front = None;
        always!(frame.len() == len, "a frame has the length in its header");
        Ok(Cut::Frame(Claimed::wrap(frame, self.permit.take())))
    }

    /// Whether all of the first frame, which has `len` bytes, is in the buffer.
    pub(crate) fn has_arrived(&self, len: usize) -> bool {
        self.buffer.len() >= PREFIX + len
    }

    /// The API key of the next request, if that much of it has arrived.
    pub(crate) fn next_api_key(&self) -> Option<i16> {
        let mut field = self.buffer.get(PREFIX..PREFIX + 2)?;
        Some(field.get_i16())
    }

    /// Provides the memory for [`Cut::Claim`]. It is released with the last slice of the frame.
    pub fn grant(&mut self, permit: MemoryPermit) {
        always!(
            self.front.is_some_and(|len| len > self.claims_above),
            "only a large frame claims memory"
        );
        always!(self.permit.is_none(), "a frame claims memory once");
        self.permit = Some(permit);
        self.unclaimed_max = 0;
        self.steps = Vec::new();
    }

    /// After [`Cut::Claim`], lets up to twice as much of the frame arrive without a claim, if `take`
    /// gives room for that many more bytes. Returns whether it has.
    pub(crate) fn receive_more(
        &mut self,
        take: impl FnOnce(usize) -> Option<OwnedSemaphorePermit>,
    ) -> bool {
        let total = self.front.map_or(0, |len| PREFIX + len);
        if total <= READ_MAX || self.buffer.len() == total {
            return false;
        }

        let next_max = (2 * self.buffer.len()).clamp(STEP_MIN, total);
        let Some(step) = take(next_max - self.unclaimed_max) else {
            return false;
        };
        self.steps.push(step);
        self.unclaimed_max = next_max;
        true
    }

    /// The buffer for the next read, with at least one free byte. Call it only after
    /// [`FrameCutter::cut`] has returned `Incomplete`.
    pub fn space(&mut self) -> Limit<&mut BytesMut> {
        let missing = self
            .front
            .map_or(0, |len| (PREFIX + len).saturating_sub(self.buffer.len()));
        always!(
            self.front.is_none() || missing > 0,
            "a complete frame is returned before more is read"
        );

        if self.buffer.is_empty() && self.buffer.capacity() > 2 * self.read_size {
            self.buffer = BytesMut::new();
        }

        let total = self.front.map_or(0, |len| PREFIX + len);
        if total > READ_MAX {
            // A large frame gets a separate buffer of exactly its size, which is released with it.
            let size = match self.unclaimed_max {
                0 => total,
                unclaimed_max => unclaimed_max,
            };
            if self.buffer.capacity() < size {
                let mut larger = BytesMut::with_capacity(size);
                larger.extend_from_slice(&self.buffer);
                self.buffer = larger;
            }

            let room = size - self.buffer.len();
            return (&mut self.buffer).limit(room);
        }

        let spare = self.buffer.capacity() - self.buffer.len();

        // While a small frame keeps the buffer from being reused, the rest is enough for a read.
        let is_used_up = self.buffer.is_empty()
            && !self.buffer.try_reclaim(self.read_size)
            && spare < self.read_size - self.read_size / 8;
        if is_used_up || spare < missing.max(1) {
            self.buffer.reserve(missing.max(self.read_size));
        }

        let spare = self.buffer.capacity() - self.buffer.len();
        always!(
            spare >= missing.max(1),
            "reserve allocates at least the requested size"
        );

        // The buffer never exceeds `READ_MAX`, because larger frames have a separate buffer.
        let room = READ_MAX - self.buffer.len();
        always!(
            room >= missing.max(1),
            "the frame fits into the shared buffer"
        );
        (&mut self.buffer).limit(spare.min(room))
    }

    /// The buffer for a read while no request may start. Reading continues only to notice the end
    /// of the stream. `None` if the buffer is full.
    pub fn space_ahead(&mut self) -> Option<Limit<&mut BytesMut>> {
        if self.front.is_some() || self.buffer.len() >= READ_MAX {
            return None;
        }

        if self.buffer.capacity() == self.buffer.len() {
            self.buffer.reserve(self.read_size);
        }

        let spare = self.buffer.capacity() - self.buffer.len();
        let room = READ_MAX - self.buffer.len();
        Some((&mut self.buffer).limit(spare.min(room)))
    }

    /// Frees an empty buffer while there is nothing to read. It would be most of the memory of a
    /// connection that only sends heartbeats. One that is busy or has large reads keeps its buffer,
    /// until later reads show that it has calmed down.
    pub(crate) fn release(&mut self) {
        let is_busy = self.quick_reads >= QUICK_READS;
        if self.buffer.is_empty() && self.read_size == READ_MIN && !is_busy {
            self.buffer = BytesMut::new();
        }
    }

    /// Reports the time of a read.
    pub(crate) fn was_read_at(&mut self, now: Instant) {
        self.quick_reads = if now.since(self.last_read) < QUICK {
            self.quick_reads.saturating_add(1)
        } else {
            0
        };
        self.last_read = now;
    }

    /// Whether memory was granted for an incomplete frame.
    pub fn holds_memory(&self) -> bool {
        self.permit.is_some() || !self.steps.is_empty()
    }

    /// The number of bytes of such a frame that count as progress. It depends on the frame's size,
    /// so even a large frame must be complete after a limited time, or it loses its memory.
    pub fn stride(&self) -> usize {
        self.front.map_or(1, |len| len.div_ceil(UPLOAD_PARTS))
    }

    /// Reports that a read into `space`, which had room for `offered` bytes, has returned `read`
    /// bytes. Adjusts the read size.
    pub fn was_read(&mut self, offered: usize, read: usize) {
        always!(read <= offered, "a read does not exceed the buffer");
        if read == offered {
            self.read_size = (self.read_size * 2).min(READ_MAX);
            self.small_reads = 0;
        } else if read < self.read_size / 4 && self.read_size > READ_MIN {
            self.small_reads += 1;
            if self.small_reads == SMALL_READS {
                self.small_reads = 0;
                self.read_size /= 2;
            }
        } else {
            self.small_reads = 0;
        }

        always!((READ_MIN..=READ_MAX).contains(&self.read_size));
    }

    /// Whether the buffer has no incomplete frame.
    pub fn is_between_frames(&self) -> bool {
        self.buffer.is_empty()
    }

    fn front_len(&mut self) -> Result<Option<usize>, FrameError> {
        if self.front.is_none() && self.buffer.len() >= PREFIX {
            let field = (&self.buffer[..PREFIX]).get_i32();
            self.front = Some(checked_len(field, self.max_frame)?);
        }
        Ok(self.front)
    }

    fn take(&mut self, len: usize) -> Bytes {
        if PREFIX + len > READ_MAX {
            always!(
                self.buffer.len() == PREFIX + len,
                "no data is read after a large frame"
            );

            let mut whole = std::mem::take(&mut self.buffer);
            whole.advance(PREFIX);
            return whole.freeze();
        }

        self.buffer.advance(PREFIX);
        self.buffer.split_to(len).freeze()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RequestMemory;
    use proptest::prelude::*;

    /// Passes `stream` to the cutter in pieces of `sizes` bytes, and returns all frames.
    fn cut_all(
        cutter: &mut FrameCutter,
        stream: &[u8],
        sizes: &[usize],
    ) -> Result<Vec<Bytes>, FrameError> {
        let memory = RequestMemory::new(u32::MAX.into());
        let mut frames = Vec::new();
        let mut rest = stream;
        let mut sizes = sizes.iter().copied().cycle();
        loop {
            match cutter.cut()? {
                Cut::Frame(frame) => frames.push(frame),
                Cut::Claim(len) => cutter.grant(memory.try_claim(len).expect("plenty")),
                Cut::Incomplete if rest.is_empty() => return Ok(frames),
                Cut::Incomplete => {
                    let mut space = cutter.space();
                    let offered = space.remaining_mut();
                    assert!(offered > 0 && offered <= 1 << 20);
                    let size = sizes.next().expect("endless").min(offered).min(rest.len());
                    space.put_slice(&rest[..size]);
                    cutter.was_read(offered, size);
                    rest = &rest[size..];
                }
            }
        }
    }

    fn stream_of(frames: &[Vec<u8>]) -> Vec<u8> {
        let mut stream = Vec::new();
        for frame in frames {
            stream.extend((frame.len() as i32).to_be_bytes());
            stream.extend(frame);
        }
        stream
    }

    proptest! {
        #[test]
        fn frames_are_unchanged_whatever_the_read_sizes(
            lens in prop::collection::vec(
                prop_oneof![0usize..40, 4000usize..4200, 60_000usize..140_000],
                0..12,
            ),
            sizes in prop::collection::vec(1usize..70_000, 1..6),
        ) {
            let mut frames: Vec<Vec<u8>> = Vec::new();
            for (index, len) in lens.into_iter().enumerate() {
                frames.push((0..len).map(|position| (position + index) as u8).collect());
            }

            let mut cutter = FrameCutter::new(1 << 20, 4096);
            let cut = cut_all(&mut cutter, &stream_of(&frames), &sizes).unwrap();
            prop_assert_eq!(cut, frames);
            prop_assert!(cutter.is_between_frames());
        }

        #[test]
        fn invalid_data_causes_no_panic_and_no_large_allocation(
            stream in prop::collection::vec(any::<u8>(), 0..200),
            sizes in prop::collection::vec(1usize..9, 1..4),
        ) {
            let mut cutter = FrameCutter::new(100, 10);
            let _ = cut_all(&mut cutter, &stream, &sizes);
            prop_assert!(cutter.buffer.capacity() <= 2 * READ_MAX);
        }
    }

    #[test]
    fn a_frame_slightly_larger_than_the_buffer_may_be_followed_by_another() {
        for len in READ_MAX - PREFIX - 2..READ_MAX + 6 {
            let frames = [vec![1; 61_000], vec![2; len], vec![3; 10]];
            for first in [61_004 + 3, 61_004 + 1, 61_004] {
                let mut cutter = FrameCutter::new(1 << 20, 4096);
                let cut =
                    cut_all(&mut cutter, &stream_of(&frames), &[first, 1 << 20, 1 << 20]).unwrap();
                assert_eq!(cut, frames, "{len} {first}");
            }

            let mut cutter = FrameCutter::new(1 << 20, 4096);
            cutter.read_size = READ_MAX;
            let cut = cut_all(&mut cutter, &stream_of(&frames[1..]), &[3, 1 << 20]).unwrap();
            assert_eq!(cut, frames[1..], "{len}");
        }
    }

    #[test]
    fn data_that_is_read_ahead_is_limited_and_returned_later() {
        let frames: Vec<Vec<u8>> = (0..40)
            .map(|i| vec![i; 3000])
            .chain([vec![9; 200_000]])
            .collect();

        let stream = stream_of(&frames);
        let mut cutter = FrameCutter::new(1 << 20, 4096);
        let mut rest = &stream[..];
        while let Some(mut space) = cutter.space_ahead() {
            let size = space.remaining_mut().min(rest.len());
            assert!(size > 0);
            space.put_slice(&rest[..size]);
            rest = &rest[size..];
        }

        assert_eq!(stream.len() - rest.len(), READ_MAX);
        assert_eq!(cut_all(&mut cutter, rest, &[4096]).unwrap(), frames);
    }

    #[test]
    fn small_frames_read_together_share_one_buffer() {
        let frames: Vec<Vec<u8>> = (0..10).map(|i| vec![i; 100]).collect();
        let mut cutter = FrameCutter::new(1 << 20, 4096);
        let cut = cut_all(&mut cutter, &stream_of(&frames), &[4096]).unwrap();
        assert_eq!(cut.len(), 10);
        let distance = cut[9].as_ptr() as usize - cut[0].as_ptr() as usize;
        assert_eq!(distance, 9 * 104, "the frames are slices of one buffer");
    }

    #[test]
    fn a_buffer_is_reused_after_its_frames_are_dropped() {
        let mut cutter = FrameCutter::new(1 << 20, 4096);
        let one = stream_of(&[vec![7; 100]]);
        let first = cut_all(&mut cutter, &one, &[4096]).unwrap()[0].as_ptr();
        for _ in 0..100 {
            assert_eq!(cut_all(&mut cutter, &one, &[4096]).unwrap().len(), 1);
        }

        let last = cut_all(&mut cutter, &one, &[4096]).unwrap()[0].as_ptr();
        assert_eq!(first, last, "there is no allocation per frame");
    }

    #[test]
    fn a_buffer_is_released_only_between_frames() {
        let mut cutter = FrameCutter::new(1 << 20, 4096);
        let stream = stream_of(&[vec![7; 100]]);
        assert!(
            cut_all(&mut cutter, &stream[..50], &[4096])
                .unwrap()
                .is_empty()
        );
        cutter.release();
        assert_eq!(
            cut_all(&mut cutter, &stream[50..], &[4096]).unwrap(),
            [vec![7; 100]]
        );
        cutter.release();
        assert_eq!(cutter.buffer.capacity(), 0);
    }

    #[test]
    fn a_busy_connection_keeps_its_buffer_until_it_slows_down() {
        let mut cutter = FrameCutter::new(1 << 20, 4096);
        let stream = stream_of(&[vec![7; 100]]);
        let mut now = Instant(0);
        let mut keeps_buffer_after = |pause| {
            cut_all(&mut cutter, &stream, &[4096]).unwrap();
            now = now.after(pause);
            cutter.was_read_at(now);
            cutter.release();
            cutter.buffer.capacity() > 0
        };

        for _ in 1..QUICK_READS {
            assert!(!keeps_buffer_after(QUICK / 2));
        }
        assert!(keeps_buffer_after(QUICK / 2));
        assert!(!keeps_buffer_after(QUICK));
    }

    #[test]
    fn lengths_are_checked_before_anything_is_allocated() {
        let mut cutter = FrameCutter::new(100, 4096);
        assert_eq!(
            cut_all(&mut cutter, &(-1i32).to_be_bytes(), &[4]).unwrap_err(),
            FrameError::Negative(-1)
        );

        let mut cutter = FrameCutter::new(100, 4096);
        let error = cut_all(&mut cutter, b"GET / HTTP/1.1\r\n", &[16]).unwrap_err();
        assert_eq!(
            error,
            FrameError::TooLong {
                len: 0x4745_5420,
                max: 100
            }
        );

        assert!(cutter.buffer.capacity() <= READ_MAX);
    }

    #[test]
    fn a_claim_lives_as_long_as_the_last_slice_of_its_frame() {
        let memory = RequestMemory::new(1024 * 1024);
        let mut cutter = FrameCutter::new(1 << 20, 4096);
        let stream = stream_of(&[vec![1; 5000]]);
        cutter.space().put_slice(&stream[..100]);

        let Ok(Cut::Claim(5000)) = cutter.cut() else {
            panic!("expected a claim")
        };

        assert!(
            matches!(cutter.cut(), Ok(Cut::Claim(5000))),
            "the claim is repeated until it is granted"
        );
        cutter.grant(memory.try_claim(5000).unwrap());
        cutter.space().put_slice(&stream[100..]);

        let Ok(Cut::Frame(frame)) = cutter.cut() else {
            panic!("expected a frame")
        };

        let slice = frame.slice(10..20);
        drop(frame);
        drop(cutter);
        assert_eq!(memory.free_bytes(), 1024 * 1024 - 5 * 1024);
        drop(slice);
        assert_eq!(memory.free_bytes(), 1024 * 1024);
    }
}
