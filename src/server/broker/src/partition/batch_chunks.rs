//! Splits replicated records into chunks that each fit one segment. Pure.

use bytes::Bytes;
use milena_batch::{BatchError, StoredBatch, parse_stored_header};
use milena_log::AppendError;
use milena_probe::sometimes;
use milena_types::{LeaderEpoch, Offset};

/// The most offsets in one chunk: index entries store offsets relative to the segment in 32 bits.
const OFFSETS_MAX: i64 = i32::MAX as i64;

/// Splits `records` into chunks of whole batches, each at most `limit` bytes long unless a single
/// batch is longer. An incomplete last batch is left out. So is everything from the first batch on
/// whose leader epoch is later than `epoch`, because no later leader was asked (KAFKA-18723).
pub(crate) fn chunks(
    records: Bytes,
    limit: usize,
    epoch: LeaderEpoch,
) -> Result<Vec<Bytes>, AppendError> {
    let invalid = |error: BatchError| AppendError::Invalid(error.to_string());

    let mut chunks = Vec::new();
    let mut rest = records.clone();
    // The chunk that is being collected: its bytes in `records`, and its first offset.
    let mut start = 0;
    let mut end = 0;
    let mut base = Offset::ZERO;
    while StoredBatch::split_first(&mut rest)
        .map_err(invalid)?
        .is_some()
    {
        let header = parse_stored_header(&records[end..]).map_err(invalid)?;
        if header.partition_leader_epoch > epoch {
            sometimes!("a leader sent a batch of a later leader epoch");
            break;
        }

        let next = end + header.total_len();
        let is_too_large = next - start > limit || header.last_offset().since(base) > OFFSETS_MAX;
        if is_too_large && end > start {
            chunks.push(records.slice(start..end));
            start = end;
        }

        if end == start {
            base = header.base_offset;
        }

        end = next;
    }

    if end > start {
        chunks.push(records.slice(start..end));
    }

    Ok(chunks)
}

#[cfg(test)]
mod tests {
    use milena_batch::{BatchBuilder, Compression};
    use milena_types::Timestamp;

    use super::*;

    fn batch(base: i64, epoch: i32) -> Bytes {
        let mut batch = BatchBuilder::new(Compression::None).leader_epoch(LeaderEpoch(epoch));
        batch.append(Timestamp(0), None, Some(&[7; 100]), &[]);
        batch.build(Offset(base))
    }

    /// The number of batches in each chunk.
    fn lengths(batches: &[Bytes], limit: usize) -> Vec<usize> {
        let chunks =
            chunks(batches.concat().into(), limit, LeaderEpoch(5)).expect("they are whole");
        chunks
            .iter()
            .map(|chunk| chunk.len() / batches[0].len())
            .collect()
    }

    #[test]
    fn a_chunk_fits_one_segment() {
        let len = batch(0, 5).len();
        let batches: Vec<Bytes> = (0..5).map(|at| batch(at, 5)).collect();
        assert_eq!(lengths(&batches, 2 * len), [2, 2, 1]);
        assert_eq!(lengths(&batches, 1), [1; 5], "batches are not split");

        let far: Vec<Bytes> = [0, 1, 3_000_000_000, 3_000_000_001]
            .map(|at| batch(at, 5))
            .to_vec();
        assert_eq!(lengths(&far, 100 * len), [2, 2]);
    }

    #[test]
    fn batches_of_later_leaders_and_everything_after_them_are_left_out() {
        let batches = [batch(0, 4), batch(1, 5), batch(2, 6), batch(3, 5)];
        assert_eq!(lengths(&batches, 10_000), [2]);
    }

    #[test]
    fn an_incomplete_batch_is_left_out() {
        let whole = [batch(0, 5), batch(1, 5)].concat();
        let chunks = chunks(
            Bytes::from(whole).slice(..whole_len() + 50),
            10_000,
            LeaderEpoch(5),
        );
        assert_eq!(chunks.expect("one is whole").concat().len(), whole_len());
    }

    fn whole_len() -> usize {
        batch(0, 5).len()
    }
}
