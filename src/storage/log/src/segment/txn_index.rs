//! The transaction index, `.txnindex`: the aborted transactions whose marker is in a segment, in
//! the order of the markers. Consumers with read_committed use it to skip records. The format is
//! Kafka's. Each abort marker adds an entry. The index is derived from the batches.

use std::sync::Arc;

use bytes::Bytes;
use milena_probe::{always, expensive};
use milena_runtime::{Disk, File, Open, io};
use milena_types::{Offset, ProducerId};

use crate::ReadError;
use crate::files::remove_if_present;
use crate::names::{SegmentFile, join, segment_file};

/// The size of an entry: version, producer id, three offsets.
pub const ABORTED_TXN_LEN: usize = 34;
/// The only version.
const VERSION: i16 = 0;
/// The number of entries that one read loads.
const BLOCK: u32 = 128;

/// An aborted transaction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct AbortedTxn {
    /// Its producer.
    pub producer_id: ProducerId,
    /// The offset of its first record.
    pub first_offset: Offset,
    /// The offset of its marker.
    pub last_offset: Offset,
    /// The last stable offset after it ended. No transaction that ends later starts before this
    /// offset.
    pub last_stable_offset: Offset,
}

impl AbortedTxn {
    /// Encodes the entry.
    pub fn encode(&self) -> [u8; ABORTED_TXN_LEN] {
        let mut bytes = [0; ABORTED_TXN_LEN];
        bytes[..2].copy_from_slice(&VERSION.to_be_bytes());
        let fields = [
            self.producer_id.get(),
            self.first_offset.get(),
            self.last_offset.get(),
            self.last_stable_offset.get(),
        ];
        for (field, place) in fields.iter().zip(bytes[2..].as_chunks_mut().0) {
            *place = field.to_be_bytes();
        }

        bytes
    }

    /// Decodes an entry; `None` if it has another version.
    pub fn decode(bytes: &[u8; ABORTED_TXN_LEN]) -> Option<AbortedTxn> {
        if i16::from_be_bytes([bytes[0], bytes[1]]) != VERSION {
            return None;
        }

        let field = |number: usize| {
            let start = 2 + number * 8;
            i64::from_be_bytes(bytes[start..start + 8].try_into().expect("eight bytes"))
        };
        Some(AbortedTxn {
            producer_id: ProducerId(field(0)),
            first_offset: Offset(field(1)),
            last_offset: Offset(field(2)),
            last_stable_offset: Offset(field(3)),
        })
    }

    /// Whether the producer and the offsets of the entry are possible together.
    fn is_plausible(&self) -> bool {
        // A reader stops at the first entry whose last stable offset is high enough, so a value
        // that is too high would hide later entries.
        self.producer_id.get() >= 0
            && (Offset::ZERO..=self.last_offset).contains(&self.first_offset)
            && (Offset::ZERO..=self.last_offset.next()).contains(&self.last_stable_offset)
    }
}

/// The first `len` entries of a `.txnindex` file. A clone is a snapshot that does not change.
#[derive(Clone, Debug)]
pub struct TxnIndex {
    file: Arc<dyn File>,
    len: u32,
}

impl TxnIndex {
    /// Creates or empties the file of the segment at `base`.
    pub async fn create(disk: &Arc<dyn Disk>, dir: &str, base: Offset) -> io::Result<TxnIndex> {
        let path = join(dir, &segment_file(base, SegmentFile::TxnIndex));
        TxnIndex::write_as(disk, &path, &[]).await
    }

    /// Writes `entries` as the only content of the file at `path`. The caller syncs the file.
    pub async fn write_as(
        disk: &Arc<dyn Disk>,
        path: &str,
        entries: &[AbortedTxn],
    ) -> io::Result<TxnIndex> {
        let file = disk.open(path, Open::Write).await?;
        file.set_len(0).await?;
        let index = TxnIndex { file, len: 0 };
        if entries.is_empty() {
            return Ok(index);
        }

        index.write(entries).await?;
        Ok(index.grown(entries.len()))
    }

    /// Replaces the file of the segment at `base` in one step, so that a crash leaves all old
    /// entries or all new ones. The caller syncs `dir`.
    pub async fn replace(
        disk: &Arc<dyn Disk>,
        dir: &str,
        base: Offset,
        entries: &[AbortedTxn],
    ) -> io::Result<TxnIndex> {
        let path = join(dir, &segment_file(base, SegmentFile::TxnIndex));
        let temporary = format!("{path}.tmp");
        let index = TxnIndex::write_as(disk, &temporary, entries).await?;
        disk.sync(&index.file).await?;
        disk.rename(&temporary, &path).await?;
        Ok(index)
    }

    /// Removes the file of the segment at `base`, if it exists.
    pub async fn remove(disk: &Arc<dyn Disk>, dir: &str, base: Offset) -> io::Result<()> {
        let path = join(dir, &segment_file(base, SegmentFile::TxnIndex));
        remove_if_present(disk, &path).await
    }

    /// Uses the existing file of the segment from `base` to `end`; `None` if there is none. The
    /// inner error is the reason why the file is invalid.
    pub async fn adopt(
        disk: &Arc<dyn Disk>,
        dir: &str,
        base: Offset,
        end: Offset,
    ) -> io::Result<Result<Option<TxnIndex>, String>> {
        let path = join(dir, &segment_file(base, SegmentFile::TxnIndex));

        // opening the file for writing would create it
        let file = match disk.open(&path, Open::Read).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Ok(None)),
            Err(error) => return Err(error),
            Ok(_) => disk.open(&path, Open::Write).await?,
        };
        let bytes = file.len().await?;
        let len = u32::try_from(bytes / ABORTED_TXN_LEN as u64).unwrap_or(u32::MAX);
        if u64::from(len) * ABORTED_TXN_LEN as u64 != bytes {
            return Ok(Err(format!(
                "`{path}` has {bytes} bytes, which is not a multiple of the entry size"
            )));
        }

        let index = TxnIndex { file, len };
        let mut previous = None;
        let mut number = 0;
        while number < len {
            let block = index.block(number).await?;
            for bytes in block.as_chunks::<ABORTED_TXN_LEN>().0 {
                let fits = |entry: &AbortedTxn| {
                    let is_in_order = previous.is_none_or(|previous| previous < entry.last_offset);
                    (base..end).contains(&entry.last_offset) && is_in_order && entry.is_plausible()
                };
                let Some(entry) = AbortedTxn::decode(bytes).filter(fits) else {
                    return Ok(Err(format!(
                        "entry {number} of `{path}` does not fit its segment"
                    )));
                };

                previous = Some(entry.last_offset);
                number += 1;
            }
        }

        Ok(Ok(Some(index)))
    }

    /// The number of entries.
    pub fn len(&self) -> u32 {
        self.len
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The file, to be synced.
    pub fn handle(&self) -> Arc<dyn File> {
        self.file.clone()
    }

    /// Writes `entries` after the last one. They count only in the result of `grown`.
    pub async fn write(&self, entries: &[AbortedTxn]) -> io::Result<()> {
        always!(!entries.is_empty());
        // `adopt` would refuse such a file, and a search could miss an aborted transaction.
        expensive!(
            entries.is_sorted_by(|earlier, later| earlier.last_offset < later.last_offset),
            "aborted transactions are in the order of their markers"
        );
        expensive!(entries.iter().all(AbortedTxn::is_plausible), "{entries:?}");

        let bytes: Vec<u8> = entries.iter().flat_map(AbortedTxn::encode).collect();
        let position = u64::from(self.len) * ABORTED_TXN_LEN as u64;
        self.file.write_at(position, &[Bytes::from(bytes)]).await
    }

    /// The index with `count` more entries, which were already written.
    pub fn grown(&self, count: usize) -> TxnIndex {
        TxnIndex {
            file: self.file.clone(),
            len: self.len + count as u32,
        }
    }

    /// The index after its segment was truncated to `end`.
    pub async fn ends_below(&self, end: Offset) -> io::Result<TxnIndex> {
        Ok(TxnIndex {
            file: self.file.clone(),
            len: self.below(end).await?,
        })
    }

    /// Removes entries that were written but do not count.
    pub async fn trim(&self) -> io::Result<()> {
        self.file
            .set_len(u64::from(self.len) * ABORTED_TXN_LEN as u64)
            .await
    }

    /// The entry at `index`; `None` if its version is not supported.
    pub async fn get(&self, index: u32) -> io::Result<Option<AbortedTxn>> {
        always!(index < self.len);
        let mut bytes = [0; ABORTED_TXN_LEN];
        let position = u64::from(index) * ABORTED_TXN_LEN as u64;
        self.file.read_exact_at(position, &mut bytes).await?;
        Ok(AbortedTxn::decode(&bytes))
    }

    /// The bytes of up to `BLOCK` entries, starting with entry `first`.
    async fn block(&self, first: u32) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; (self.len - first).min(BLOCK) as usize * ABORTED_TXN_LEN];
        let position = u64::from(first) * ABORTED_TXN_LEN as u64;
        self.file.read_exact_at(position, &mut bytes).await?;
        Ok(bytes)
    }

    /// The number of entries whose marker is below `offset`. The entries are in the order of their
    /// markers.
    async fn below(&self, offset: Offset) -> io::Result<u32> {
        let mut low = 0;
        let mut high = self.len;
        while low < high {
            let middle = low + (high - low) / 2;
            match self.get(middle).await? {
                Some(entry) if entry.last_offset < offset => low = middle + 1,
                _ => high = middle,
            }
        }

        Ok(low)
    }

    /// Adds the transactions that overlap `from..upto` to `found`. Returns true if later segments
    /// cannot have any.
    pub(crate) async fn collect(
        &self,
        from: Offset,
        upto: Offset,
        found: &mut Vec<AbortedTxn>,
    ) -> Result<bool, ReadError> {
        let mut next = self.below(from).await?;
        while next < self.len {
            let block = self.block(next).await?;
            for entry in block.as_chunks::<ABORTED_TXN_LEN>().0 {
                let Some(entry) = AbortedTxn::decode(entry) else {
                    let reason =
                        "an entry of the transaction index has an unsupported version".to_owned();
                    return Err(ReadError::Corrupt {
                        offset: from,
                        reason,
                    });
                };

                if entry.last_offset >= from && entry.first_offset < upto {
                    found.push(entry);
                }

                if entry.last_stable_offset >= upto {
                    return Ok(true);
                }
            }

            next += BLOCK;
        }

        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_has_kafkas_format() {
        let entry = AbortedTxn {
            producer_id: ProducerId(1),
            first_offset: Offset(2),
            last_offset: Offset(3),
            last_stable_offset: Offset(4),
        };
        let bytes = entry.encode();
        let mut expected = vec![0, 0];
        for field in 1..=4i64 {
            expected.extend_from_slice(&field.to_be_bytes());
        }

        assert_eq!(bytes[..], expected);
        assert_eq!(AbortedTxn::decode(&bytes), Some(entry));
        let mut other = bytes;
        other[1] = 1;
        assert_eq!(AbortedTxn::decode(&other), None);
    }
}
