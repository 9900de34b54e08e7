//! Reads the batches of a segment, and prints lines until nobody reads them.

#![allow(
    clippy::disallowed_types,
    reason = "the command line reads the files that its user names"
)]

use std::fmt::Display;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;

use bytes::Bytes;
use milena_batch::{BatchError, BatchHeader, HEADER_LEN, StoredBatch, parse_stored_header};
use milena_terminal::output;

use crate::command::kafka::failure::{Failure, Outcome};

const READ_BYTES: usize = 1 << 20;

pub struct Segment {
    file: File,
    /// The size when the file was opened. A broker may still append to it.
    pub size: u64,
}

impl Segment {
    pub fn open(path: &Path) -> Outcome<Segment> {
        let unreadable = |error: std::io::Error| format!("cannot open the segment: {error}");
        let file = File::open(path).map_err(unreadable)?;
        let size = file.metadata().map_err(unreadable)?.len();
        Ok(Segment { file, size })
    }

    /// `None` if the file ends before the batch does, or has zeros there.
    pub fn header_at(&self, position: u64) -> Outcome<Option<BatchHeader>> {
        let left = self.size.saturating_sub(position);
        let start = self.read(position, left.min(HEADER_LEN as u64) as usize)?;
        if is_zero(&start) {
            return Ok(None);
        }

        match parse_stored_header(&start) {
            Ok(header) => Ok((header.total_len() as u64 <= left).then_some(header)),
            Err(BatchError::Truncated { .. }) => Ok(None),
            Err(error) => Err(format!("no batch starts at position {position}: {error}").into()),
        }
    }

    pub fn batch_at(&self, position: u64, header: &BatchHeader) -> Outcome<StoredBatch> {
        let batch = StoredBatch::split_first(&mut self.read(position, header.total_len())?)?;
        Ok(batch.ok_or("the file has changed")?)
    }

    /// Whether only zeros follow, with which a broker pads its active segment.
    pub fn is_blank_from(&self, position: u64) -> Outcome<bool> {
        for start in (position..self.size).step_by(READ_BYTES) {
            let length = READ_BYTES.min((self.size - start) as usize);
            if !is_zero(&self.read(start, length)?) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn read(&self, position: u64, length: usize) -> Outcome<Bytes> {
        let mut bytes = vec![0; length];
        let read = self.file.read_exact_at(&mut bytes, position);
        read.map_err(|error| format!("position {position}: {error}"))?;
        Ok(bytes.into())
    }
}

pub fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}

/// People pipe a dump into `head`, which must not wait for the rest of a gigabyte.
pub fn print(line: impl Display) -> Outcome {
    if output::data(format!("{line}\n").as_bytes())? {
        return Ok(());
    }
    Err(Failure::no_reader())
}

/// As Java prints an `OptionalLong`.
pub fn optional(value: Option<i64>) -> String {
    match value {
        Some(value) => format!("OptionalLong[{value}]"),
        None => "OptionalLong.empty".to_owned(),
    }
}
