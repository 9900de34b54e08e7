//! The format of a `.snapshot` file: a version, then Kafka's `ProducerSnapshot` with a CRC-32C of
//! the entries. It has only the last batch of each producer; `retained` has the others. Pure.

use std::collections::VecDeque;

use bytes::Bytes;
use milena_batch::crc32c;
use milena_types::{Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};
use milena_wire::messages::producer_snapshot::{self, ProducerSnapshot};

use super::{BatchMetadata, ProducerEntry, Producers};

/// The only version that Kafka has written so far.
const VERSION: i16 = 1;
/// The size of the version.
const VERSION_LEN: usize = 2;
/// The size of the version and the CRC.
const HEAD: usize = 6;

/// The reason why a snapshot cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadSnapshot {
    /// The file is too short for a version and a CRC.
    #[error("it has only {0} bytes")]
    Short(usize),
    /// An unsupported version. Another program may have written the file, so it is kept.
    #[error("it has version {0}, but only {VERSION} is supported")]
    Version(i16),
    /// The file is incomplete or corrupted.
    #[error("its checksum is {computed:#010x}, but the file has {said:#010x}")]
    Crc {
        /// The computed checksum.
        computed: u32,
        /// The checksum in the file.
        said: u32,
    },
    /// The checksum is right, but the content is invalid.
    #[error("{0}")]
    Content(String),
}

impl Producers {
    /// The content of the file.
    pub fn encode_snapshot(&self) -> Bytes {
        let entries = self
            .entries
            .iter()
            .map(|(id, entry)| encode_entry(*id, entry))
            .collect();
        Producers::encode_entries(entries)
    }

    /// A snapshot with the open transactions alone, for a log in another cluster. It has no epochs
    /// and no sequences, so it refuses nothing that a new producer with the same id sends.
    pub fn encode_open_transactions(&self) -> Bytes {
        let mut entries = Vec::new();
        for (start, id) in self.transactions.open().iter() {
            entries.push(producer_snapshot::ProducerEntry {
                producer_id: id.get(),
                epoch: 0,
                last_sequence: -1,
                last_offset: -1,
                offset_delta: 0,
                timestamp: -1,
                coordinator_epoch: -1,
                current_txn_first_offset: start.get(),
            });
        }
        Producers::encode_entries(entries)
    }

    fn encode_entries(entries: Vec<producer_snapshot::ProducerEntry>) -> Bytes {
        let snapshot = ProducerSnapshot {
            crc: 0,
            producer_entries: entries,
        };
        let body = milena_wire::encode(&snapshot, VERSION)
            .expect("fewer producers than an array may have");

        let mut bytes = Vec::with_capacity(VERSION_LEN + body.len());
        bytes.extend_from_slice(&VERSION.to_be_bytes());
        bytes.extend_from_slice(&body);

        let crc = crc32c(&bytes[HEAD..]);
        bytes[VERSION_LEN..HEAD].copy_from_slice(&crc.to_be_bytes());
        bytes.into()
    }

    /// Decodes the snapshot at `offset`. `now` is this node's wall clock, from which the age of the
    /// producers counts.
    pub fn decode_snapshot(
        bytes: &Bytes,
        offset: Offset,
        now: Timestamp,
    ) -> Result<Producers, BadSnapshot> {
        let Some((head, rest)) = bytes.split_first_chunk::<HEAD>() else {
            return Err(BadSnapshot::Short(bytes.len()));
        };

        let version = i16::from_be_bytes([head[0], head[1]]);
        if version != VERSION {
            return Err(BadSnapshot::Version(version));
        }

        let said = u32::from_be_bytes([head[2], head[3], head[4], head[5]]);
        let computed = crc32c(rest);
        if said != computed {
            return Err(BadSnapshot::Crc { computed, said });
        }

        let snapshot: ProducerSnapshot =
            milena_wire::decode_stored(&bytes.slice(VERSION_LEN..), VERSION)
                .map_err(|error| BadSnapshot::Content(error.to_string()))?;
        let mut producers = Producers::default();
        let transactions = &mut producers.transactions;

        for known in &snapshot.producer_entries {
            let (id, entry) = decode_entry(known, offset, now)?;
            let is_new = match entry.transaction_start() {
                Some(start) => transactions.restore(start, id),
                None => true,
            };
            if !is_new || producers.entries.insert(id, entry).is_some() {
                return Err(BadSnapshot::Content(format!(
                    "producer {id} contradicts another entry"
                )));
            }
        }

        Ok(producers)
    }
}

fn encode_entry(id: ProducerId, entry: &ProducerEntry) -> producer_snapshot::ProducerEntry {
    let last = entry.batches().last();
    producer_snapshot::ProducerEntry {
        producer_id: id.get(),
        epoch: entry.epoch().get(),
        last_sequence: entry.last_sequence().get(),
        last_offset: last.map_or(-1, |last| last.last_offset.get()),
        offset_delta: last.map_or(0, |last| last.last_offset.since(last.first_offset) as i32),
        timestamp: entry.last_timestamp().get(),
        coordinator_epoch: entry.coordinator_epoch(),
        current_txn_first_offset: entry.transaction_start().map_or(-1, |start| start.get()),
    }
}

fn decode_entry(
    known: &producer_snapshot::ProducerEntry,
    offset: Offset,
    now: Timestamp,
) -> Result<(ProducerId, ProducerEntry), BadSnapshot> {
    let id = ProducerId(known.producer_id);
    let bad = |what: &str| Err(BadSnapshot::Content(format!("producer {id} has {what}")));
    if !id.is_idempotent() {
        return bad("a negative id");
    }

    let mut batches = VecDeque::new();
    if known.last_offset >= 0 {
        let is_within = known.last_offset < offset.get()
            && (0..=known.last_offset).contains(&known.offset_delta.into());
        if !is_within || known.last_sequence < Sequence::NONE.get() {
            return bad("an impossible last batch");
        }

        batches.push_back(BatchMetadata {
            first_sequence: before(Sequence(known.last_sequence), known.offset_delta),
            last_sequence: Sequence(known.last_sequence),
            first_offset: Offset(known.last_offset - i64::from(known.offset_delta)),
            last_offset: Offset(known.last_offset),
            max_timestamp: Timestamp(known.timestamp),
        });
    }

    if known.current_txn_first_offset >= offset.get() {
        return bad("a transaction that starts after the snapshot");
    }

    let start =
        (known.current_txn_first_offset >= 0).then_some(Offset(known.current_txn_first_offset));
    let entry = ProducerEntry::restored(
        ProducerEpoch(known.epoch),
        Timestamp(known.timestamp),
        known.coordinator_epoch,
        start,
        batches,
        now,
    );
    Ok((id, entry))
}

/// The sequence `count` records before `last`. Sequences wrap at 0 (KIP-98).
fn before(last: Sequence, count: i32) -> Sequence {
    // The batches of a coordinator may have no sequences.
    if last == Sequence::NONE {
        return last;
    }

    let modulus = i64::from(i32::MAX) + 1;
    Sequence((i64::from(last.get()) - i64::from(count)).rem_euclid(modulus) as i32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequences_wrap_backwards() {
        assert_eq!(before(Sequence(5), 5), Sequence(0));
        assert_eq!(before(Sequence(1), 3), Sequence(i32::MAX - 1));
        assert_eq!(before(Sequence(1), 3).plus(3), Sequence(1));
    }
}
