//! The transactions that hold back the last stable offset: those that are open, and those whose end
//! may not be replicated yet. The last stable offset is the start of the first of them, or the high
//! watermark. Pure.

use milena_machine::SharedMap;
use milena_probe::{always, expensive};
use milena_types::{Offset, ProducerId};

use crate::segment::txn_index::AbortedTxn;

/// The transactions of a log. Every view and every append has a clone, which copies nothing.
#[derive(Clone, Debug, Default)]
pub struct Transactions {
    /// The producers with open transactions, by first offset.
    open: SharedMap<Offset, ProducerId>,
    /// Ended transactions whose marker may not be replicated yet: offset of the marker → first
    /// offset. A transaction that lies within another one is left out, because it never decides the
    /// last stable offset. So the first offsets ascend like the markers.
    unreplicated: SharedMap<Offset, Offset>,
}

/// A transaction that ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EndedTxn {
    /// Its producer.
    pub producer_id: ProducerId,
    /// The offset of its first record.
    pub first_offset: Offset,
    /// The offset of its marker.
    pub last_offset: Offset,
    /// The first offset of the transactions that are still open, or the offset after the marker.
    pub last_stable_offset: Offset,
    /// Whether it was aborted.
    pub is_aborted: bool,
}

impl EndedTxn {
    /// Its entry in the transaction index; `None` if it was committed.
    pub fn aborted(&self) -> Option<AbortedTxn> {
        self.is_aborted.then_some(AbortedTxn {
            producer_id: self.producer_id,
            first_offset: self.first_offset,
            last_offset: self.last_offset,
            last_stable_offset: self.last_stable_offset,
        })
    }
}

impl Transactions {
    /// The producers with open transactions, by first offset.
    pub fn open(&self) -> &SharedMap<Offset, ProducerId> {
        &self.open
    }

    /// The first offset of the open transactions. It is not stable, whatever is replicated.
    pub fn first_open(&self) -> Option<Offset> {
        self.open.first().map(|(first, _)| *first)
    }

    /// The last stable offset for this high watermark: the limit for read_committed consumers. A
    /// transaction whose marker is at or above the high watermark counts as open.
    pub fn last_stable_offset(&self, high_watermark: Offset) -> Offset {
        let mut stable = high_watermark;
        if let Some(first) = self.first_open() {
            stable = stable.min(first);
        }

        if let Some((_, first)) = self.unreplicated.range_from(&high_watermark).next() {
            stable = stable.min(*first);
        }

        stable
    }

    pub(super) fn begin(&mut self, first: Offset, producer_id: ProducerId) {
        let is_new = self.open.insert(first, producer_id);
        always!(is_new, "two transactions start at {first}");
    }

    pub(super) fn end(
        &mut self,
        producer_id: ProducerId,
        first: Offset,
        marker: Offset,
        is_aborted: bool,
    ) -> EndedTxn {
        always!(
            self.open.get(&first) == Some(&producer_id),
            "an ended transaction was open before"
        );
        expensive!(
            first < marker,
            "a marker follows its transaction: {first}, {marker}"
        );
        self.open.remove(&first);
        self.add_unreplicated(first, marker);

        let last_stable_offset = self.first_open().unwrap_or(marker.next());
        EndedTxn {
            producer_id,
            first_offset: first,
            last_offset: marker,
            last_stable_offset,
            is_aborted,
        }
    }

    /// The first offset and the marker of the ended transactions that may still hold back the last
    /// stable offset, in order.
    pub(crate) fn unreplicated(&self) -> impl Iterator<Item = (Offset, Offset)> {
        self.unreplicated
            .iter()
            .map(|(marker, first)| (*first, *marker))
    }

    /// Adds the transaction with the newest marker.
    pub(super) fn add_unreplicated(&mut self, first: Offset, marker: Offset) {
        expensive!(
            self.unreplicated
                .last()
                .is_none_or(|(newest, _)| *newest <= marker),
            "markers are added in the order of the log"
        );
        while let Some((&inner_marker, &inner_first)) = self.unreplicated.last()
            && inner_first > first
        {
            self.unreplicated.remove(&inner_marker);
        }
        self.unreplicated.insert(marker, first);
    }

    pub(super) fn replicated_up_to(&mut self, high_watermark: Offset) {
        while let Some((&marker, _)) = self.unreplicated.first()
            && marker < high_watermark
        {
            self.unreplicated.remove(&marker);
        }
    }

    /// Removes the open transaction that starts at `first`, without a marker.
    pub(super) fn forget(&mut self, first: Offset) {
        self.open.remove(&first);
    }

    /// Adds an open transaction from a snapshot. Returns false if another one starts at `first`.
    pub(super) fn restore(&mut self, first: Offset, producer_id: ProducerId) -> bool {
        self.open.insert(first, producer_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_around_another_holds_back_the_last_stable_offset() {
        let mut transactions = Transactions::default();
        transactions.begin(Offset(1), ProducerId(1));
        transactions.begin(Offset(2), ProducerId(2));
        transactions.end(ProducerId(2), Offset(2), Offset(3), false);
        transactions.end(ProducerId(1), Offset(1), Offset(4), false);

        let stable = [3, 4, 5].map(|at| transactions.last_stable_offset(Offset(at)).get());
        assert_eq!(stable, [1, 1, 5]);
    }

    #[test]
    fn an_ended_transaction_is_stable_once_its_marker_is_below_the_high_watermark() {
        let mut transactions = Transactions::default();
        transactions.begin(Offset(5), ProducerId(1));
        transactions.begin(Offset(8), ProducerId(2));
        assert_eq!(transactions.last_stable_offset(Offset(20)), Offset(5));
        assert_eq!(transactions.last_stable_offset(Offset(3)), Offset(3));

        let ended = transactions.end(ProducerId(1), Offset(5), Offset(10), true);
        assert_eq!(ended.last_stable_offset, Offset(8));
        assert_eq!(
            transactions.last_stable_offset(Offset(10)),
            Offset(5),
            "the marker is not replicated"
        );
        assert_eq!(transactions.last_stable_offset(Offset(11)), Offset(8));

        let ended = transactions.end(ProducerId(2), Offset(8), Offset(12), false);
        assert_eq!(
            (ended.last_stable_offset, ended.aborted()),
            (Offset(13), None)
        );
        assert_eq!(transactions.last_stable_offset(Offset(20)), Offset(20));
        transactions.replicated_up_to(Offset(11));
        assert_eq!(transactions.last_stable_offset(Offset(12)), Offset(8));
    }
}
