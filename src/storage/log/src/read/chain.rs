//! Checks that batch headers form a chain. No checksum covers the first bytes of a batch (base
//! offset, length, leader epoch), so they are trusted only if they fit the neighbouring batches.
//! Pure.
//!
//! A base offset that has moved within a hole still fits; `segment::witness` finds that.

use std::sync::Arc;

use milena_batch::{BatchHeader, MAGIC};
use milena_probe::always;
use milena_types::Offset;

use crate::LogView;
use crate::epochs::LeaderEpochs;
use crate::segment::Segment;

/// What is known about the offset of the next batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Link {
    /// It starts at this offset, or later where offsets may be missing.
    From(Offset),
    /// It ends at or before this offset, according to an index. Kafka's index names the last of
    /// several batches that were appended at once.
    EndsBy(Offset),
}

/// A position between two batches of a segment.
#[derive(Clone, Debug)]
pub(crate) struct Chain {
    epochs: Arc<LeaderEpochs>,
    /// The start and end offsets of the segment.
    base: Offset,
    end: Offset,
    pub has_holes: bool,
    pub next: Link,
}

impl Chain {
    /// The position before a batch about which `next` is known, in a segment from `base` to `end`.
    pub fn new(
        epochs: &Arc<LeaderEpochs>,
        (base, end): (Offset, Offset),
        has_holes: bool,
        next: Link,
    ) -> Chain {
        always!(base <= end, "a segment does not end before its start");
        Chain {
            epochs: epochs.clone(),
            base,
            end,
            has_holes,
            next,
        }
    }

    /// The position before a batch of `segment` about which `next` is known.
    pub fn within(view: &LogView, segment: &Segment, next: Link) -> Chain {
        Chain::new(
            &view.epochs,
            (segment.base, segment.end),
            segment.has_holes,
            next,
        )
    }

    /// Whether the segment may end at this position.
    pub fn may_end(&self) -> bool {
        self.next == Link::From(self.end) || self.has_holes
    }

    /// Moves past the batch with this header. If the batch does not belong here, returns the
    /// reason.
    pub fn follow(&mut self, header: &BatchHeader) -> Result<(), String> {
        let base = header.base_offset;
        let epoch = header.partition_leader_epoch;

        // the header of a wrapper of format v0 or v1 has only the last offset
        let is_legacy = header.magic != MAGIC;
        let fits = match self.next {
            Link::From(next) => base == next || (base > next && (self.has_holes || is_legacy)),
            Link::EndsBy(last) => base >= self.base && header.last_offset() <= last,
        };

        if !fits {
            return Err(match self.next {
                Link::From(next) => format!("found a batch at offset {base}, expected {next}"),
                Link::EndsBy(last) => format!(
                    "found a batch at offsets {base} to {}, expected one that ends at {last}",
                    header.last_offset()
                ),
            });
        }

        if header.next_offset() > self.end {
            return Err(format!(
                "the batch at offset {base} ends after its segment, which ends at {}",
                self.end
            ));
        }

        if header.has_leader_epoch()
            && let Some(known) = self.epochs.epoch_at(base)
            && known != epoch
        {
            return Err(format!(
                "the batch at offset {base} has leader epoch {epoch}, expected {known}"
            ));
        }

        self.next = Link::From(header.next_offset());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use milena_batch::BatchBuilder;
    use milena_batch::Compression;
    use milena_types::{LeaderEpoch, Timestamp};
    use proptest::prelude::*;

    fn header(base: i64, count: i64, epoch: i32) -> BatchHeader {
        let mut builder = BatchBuilder::new(Compression::None).leader_epoch(LeaderEpoch(epoch));
        for _ in 0..count {
            builder.append(Timestamp(1), None, Some(b"v"), &[]);
        }
        BatchHeader::parse(&builder.build(Offset(base))).unwrap()
    }

    fn epochs() -> Arc<LeaderEpochs> {
        let mut epochs = LeaderEpochs::default();
        epochs.assign(LeaderEpoch(2), Offset(0));
        epochs.assign(LeaderEpoch(5), Offset(20));
        Arc::new(epochs)
    }

    fn chain(has_holes: bool, next: Link) -> Chain {
        Chain::new(&epochs(), (Offset(10), Offset(40)), has_holes, next)
    }

    #[test]
    fn a_batch_must_have_the_next_offset_and_the_right_leader_epoch() {
        let mut chain = chain(false, Link::From(Offset(10)));
        chain.follow(&header(10, 10, 2)).unwrap();
        assert!(
            chain.follow(&header(20, 1, 2)).is_err(),
            "offset 20 belongs to epoch 5"
        );
        assert!(chain.follow(&header(21, 1, 5)).is_err());
        assert!(chain.follow(&header(19, 1, 2)).is_err());
        assert_eq!(
            chain.next,
            Link::From(Offset(20)),
            "a rejected batch changes nothing"
        );
        chain.follow(&header(20, 20, 5)).unwrap();
        assert!(chain.may_end());
    }

    #[test]
    fn in_a_compacted_segment_offsets_may_be_missing_but_never_go_back() {
        let mut chain = chain(true, Link::From(Offset(12)));
        assert!(chain.follow(&header(11, 1, 2)).is_err());
        chain.follow(&header(25, 1, 5)).unwrap();
        assert!(
            chain.follow(&header(38, 3, 5)).is_err(),
            "the segment ends at 40"
        );
        assert!(chain.may_end());
    }

    #[test]
    fn a_batch_after_an_index_entry_ends_at_or_before_its_offset() {
        assert!(
            chain(false, Link::EndsBy(Offset(25)))
                .follow(&header(24, 3, 5))
                .is_err()
        );
        assert!(
            chain(false, Link::EndsBy(Offset(25)))
                .follow(&header(9, 1, 2))
                .is_err(),
            "before its segment"
        );

        let mut chain = chain(false, Link::EndsBy(Offset(25)));
        chain.follow(&header(24, 2, 5)).unwrap();
        assert!(!chain.may_end());
        assert!(chain.follow(&header(27, 1, 5)).is_err());
    }

    proptest! {
        /// In a segment without holes, every bit flip in the bytes without a checksum is detected:
        /// the header does not parse or does not fit, or the length differs, which a reader needs
        /// to check the rest.
        #[test]
        fn a_bit_flip_before_the_checksum_is_detected(bit in 0usize..(17 * 8), count in 1i64..9) {
            let original = header(20, count, 5);
            let mut bytes = original.encode();
            bytes[bit / 8] ^= 1 << (bit % 8);
            let Ok(corrupted) = BatchHeader::parse(&bytes) else { return Ok(()) };
            let fits = chain(false, Link::From(Offset(20))).follow(&corrupted).is_ok();
            prop_assert!(!fits || corrupted.batch_length != original.batch_length);
        }
    }
}
