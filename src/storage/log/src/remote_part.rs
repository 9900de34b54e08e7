//! The file that describes the part of a log that lies only in an object store.
//!
//! Its first line has the log start offset and the local start offset. The leader epochs follow, as
//! in their own checkpoint. A restart adds a zero byte and a producer snapshot.

use std::sync::Arc;

use bytes::Bytes;
use milena_runtime::Disk;
use milena_types::Offset;

use crate::epochs::LeaderEpochs;
use crate::error::failed;
use crate::files::checkpoint::read_bytes_up_to;
use crate::{LogError, OFFSET_MAX};

/// The largest file that is read: that of the largest producer snapshot.
const FILE_MAX: u64 = i32::MAX as u64;

/// The offsets of a log below its local start offset.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RemotePart {
    /// The log start offset.
    pub start: Offset,
    /// The local start offset.
    pub end: Offset,
    /// The leader epochs. Those from `end` on mean nothing.
    pub epochs: LeaderEpochs,
    /// The producers at `end` if the log restarted there, otherwise empty.
    pub snapshot: Bytes,
}

impl RemotePart {
    pub fn encode(&self) -> Vec<u8> {
        let text = format!("{} {}\n{}", self.start, self.end, self.epochs.encode());
        let mut bytes = text.into_bytes();
        if !self.snapshot.is_empty() {
            bytes.push(0);
            bytes.extend_from_slice(&self.snapshot);
        }
        bytes
    }

    fn decode(bytes: &Bytes) -> Option<RemotePart> {
        let (text, snapshot) = match bytes.iter().position(|byte| *byte == 0) {
            Some(zero) => (&bytes[..zero], bytes.slice(zero + 1..)),
            None => (&bytes[..], Bytes::new()),
        };

        let (offsets, epochs) = str::from_utf8(text).ok()?.split_once('\n')?;
        let (start, end) = offsets.split_once(' ')?;
        let part = RemotePart {
            start: Offset(start.parse().ok()?),
            end: Offset(end.parse().ok()?),
            epochs: LeaderEpochs::decode(epochs).ok()?,
            snapshot,
        };

        let is_ordered = [Offset::ZERO, part.start, part.end, OFFSET_MAX].is_sorted();
        is_ordered.then_some(part)
    }

    /// Reads the file `name` of the log in `dir`; `None` if there is none.
    pub async fn read(
        disk: &Arc<dyn Disk>,
        dir: &str,
        name: &str,
    ) -> Result<Option<RemotePart>, LogError> {
        let path = crate::names::join(dir, name);
        let read = read_bytes_up_to(disk, &path, FILE_MAX).await;
        let Some(bytes) = read.map_err(failed(dir, "reading its remote part failed"))? else {
            return Ok(None);
        };

        match RemotePart::decode(&bytes) {
            Some(part) => Ok(Some(part)),
            None => Err(LogError::BadFile {
                path,
                reason: "it does not have two offsets and a list of leader epochs".into(),
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use milena_types::LeaderEpoch;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_file_is_read_as_it_was_written(start in 0i64..99, len in 0i64..99, snapshot: Vec<u8>) {
            let mut epochs = LeaderEpochs::default();
            epochs.assign(LeaderEpoch(3), Offset(start));
            let part = RemotePart {
                start: Offset(start),
                end: Offset(start + len),
                epochs,
                snapshot: snapshot.into(),
            };
            prop_assert_eq!(RemotePart::decode(&part.encode().into()), Some(part));
        }

        #[test]
        fn any_content_is_refused_or_in_order(text in "[-0-9 \n\0]{0,16}", bytes: Vec<u8>) {
            for content in [text.into_bytes(), bytes] {
                if let Some(part) = RemotePart::decode(&content.into()) {
                    prop_assert!(Offset::ZERO <= part.start && part.start <= part.end);
                }
            }
        }
    }
}
