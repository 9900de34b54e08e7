//! Finds the end of the next batch in bytes from a client, for every format. It applies the checks
//! of Kafka's request reader in the same order, and reads nothing after the magic byte.

use milena_probe::always;

use crate::header::MAGIC_AT;
use crate::legacy::MESSAGE_LEN_MIN;
use crate::{BatchError, MAGIC, PREFIX};

/// The first batch in some bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Frame {
    /// The format: 0, 1 or 2.
    pub magic: i8,
    /// The size of the whole batch, including offset and length. Never more than the available
    /// bytes.
    pub len: usize,
}

/// Finds the first batch in `bytes`. Returns `None` if it is incomplete; Kafka ignores such a rest
/// of a request. Fails if the available bytes cannot be the start of a batch.
pub fn next_frame(bytes: &[u8]) -> Result<Option<Frame>, BatchError> {
    let Some(prefix) = bytes.first_chunk::<PREFIX>() else {
        return Ok(None);
    };

    let [.., l0, l1, l2, l3] = *prefix;
    let length = i32::from_be_bytes([l0, l1, l2, l3]);
    if length < MESSAGE_LEN_MIN || length > i32::MAX - PREFIX as i32 {
        return Err(BatchError::Length(length));
    }

    let Some(magic) = bytes.get(MAGIC_AT) else {
        return Ok(None);
    };
    let magic = *magic as i8;
    if !(0..=MAGIC).contains(&magic) {
        return Err(BatchError::UnknownMagic(magic));
    }

    let len = PREFIX + length as usize;
    if bytes.len() < len {
        return Ok(None);
    }

    always!(len > MAGIC_AT, "{len}");
    Ok(Some(Frame { magic, len }))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first `have` bytes of a batch with this length field and magic.
    fn bytes(length: i32, magic: i8, have: usize) -> Vec<u8> {
        let mut bytes = vec![0; have.max(MAGIC_AT + 1)];
        bytes[8..12].copy_from_slice(&length.to_be_bytes());
        bytes[MAGIC_AT] = magic as u8;
        bytes.truncate(have);
        bytes
    }

    #[test]
    fn checks_run_in_the_order_of_kafka() {
        use BatchError::{Length, UnknownMagic};

        let whole = |magic, len| Ok(Some(Frame { magic, len }));
        let cases = [
            // too short for the length field: the end
            (0, 0, 0, Ok(None)),
            (0, 0, 11, Ok(None)),
            // length field present, but too small or too large for any format
            (0, 0, 12, Err(Length(0))),
            (13, 2, 100, Err(Length(13))),
            (13, 7, 100, Err(Length(13))),
            (-1, 2, 17, Err(Length(-1))),
            (i32::MIN, 2, 12, Err(Length(i32::MIN))),
            (i32::MAX, 2, 12, Err(Length(i32::MAX))),
            (i32::MAX - 11, 2, 17, Err(Length(i32::MAX - 11))),
            (i32::MAX - 12, 2, 17, Ok(None)),
            // too short for the magic byte: the end
            (14, 7, 12, Ok(None)),
            (14, 7, 16, Ok(None)),
            // an unknown magic byte
            (14, 7, 17, Err(UnknownMagic(7))),
            (1000, 3, 17, Err(UnknownMagic(3))),
            (1000, -1, 40, Err(UnknownMagic(-1))),
            // truncated
            (1000, 2, 1011, Ok(None)),
            (1000, 0, 17, Ok(None)),
            // complete, with or without more bytes; a v2 batch may still be too short for its
            // header
            (14, 0, 26, whole(0, 26)),
            (14, 2, 26, whole(2, 26)),
            (1000, 1, 1012, whole(1, 1012)),
            (1000, 2, 3000, whole(2, 1012)),
        ];

        for (length, magic, have, expected) in cases {
            let found = next_frame(&bytes(length, magic, have));
            assert_eq!(
                found, expected,
                "length {length}, magic {magic}, {have} bytes"
            );
        }
    }
}
