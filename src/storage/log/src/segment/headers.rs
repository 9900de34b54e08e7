//! Reads the batch headers of a segment in a few reads of limited size. It never reads records.

use std::sync::Arc;

use milena_batch::{BatchHeader, HEADER_LEN, STORED_LEN_MIN, parse_stored_header};
use milena_probe::reachable;
use milena_runtime::File;
use milena_types::Offset;

use super::Segment;
use crate::ReadError;

/// Bytes per read by default. This covers the headers of many small batches, or of a single large
/// one, at low cost.
const CHUNK: usize = 4096;
/// If batches are at least this long, each header is read alone, because a larger read would copy
/// useless data (`docs/internals/decisions/0010-header-checks-on-reads.md`).
const LONG_BATCH: usize = 4096;

/// A reader of headers.
pub(crate) struct Headers {
    file: Arc<dyn File>,
    size: u64,
    /// The bytes of the last read, and their position in the file.
    chunk: Vec<u8>,
    chunk_at: u64,
    /// Bytes per read while batches are short.
    window: usize,
    /// The length of the previous batch.
    last_len: usize,
}

impl Headers {
    /// A reader for `segment`.
    pub fn of(segment: &Segment) -> Headers {
        Headers {
            file: segment.file.clone(),
            size: u64::from(segment.size),
            chunk: Vec::new(),
            chunk_at: 0,
            window: CHUNK,
            last_len: 0,
        }
    }

    /// Sets the number of bytes per read, while batches are short.
    pub fn widen(&mut self, window: usize) {
        self.window = window.max(HEADER_LEN);
    }

    /// The header at `position`. For a wrapper of format v0 or v1, the base offset is the last
    /// offset. An error names `for_offset`.
    pub async fn at(
        &mut self,
        position: u64,
        for_offset: Offset,
    ) -> Result<BatchHeader, ReadError> {
        let corrupt = |reason: String| ReadError::Corrupt {
            offset: for_offset,
            reason,
        };
        let left = self.size.saturating_sub(position);
        if left < STORED_LEN_MIN as u64 {
            return Err(corrupt(format!("no whole header at position {}", position)));
        }

        let end = position + left.min(HEADER_LEN as u64);
        let is_in_chunk =
            self.chunk_at <= position && end <= self.chunk_at + self.chunk.len() as u64;
        if !is_in_chunk {
            let want = if self.last_len >= LONG_BATCH {
                HEADER_LEN
            } else {
                self.window
            };
            self.chunk.resize((want as u64).min(left) as usize, 0);
            self.chunk_at = position;

            let file = self.file.clone();
            let mut chunk = std::mem::take(&mut self.chunk);
            let read = file.read_up_to_at(position, &mut chunk).await?;
            chunk.truncate(read);
            self.chunk = chunk;

            let file_end = position + read as u64;
            if file_end < end {
                reachable!("log: a segment's file was too short");
                return Err(corrupt(format!(
                    "the file ends at position {file_end}, but the segment ends at {}",
                    self.size
                )));
            }
        }

        let within = (position - self.chunk_at) as usize;
        let header = parse_stored_header(&self.chunk[within..])
            .map_err(|error| corrupt(error.to_string()))?;
        if position + header.total_len() as u64 > self.size {
            return Err(corrupt(format!(
                "the batch at position {} is longer than its segment",
                position
            )));
        }

        self.last_len = header.total_len();
        Ok(header)
    }
}
