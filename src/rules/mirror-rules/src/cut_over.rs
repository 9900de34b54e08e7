//! Turns a partition of a copy into an ordinary one. The steps:
//!
//! 1. Store where the copied batches end. Afterwards no leader could tell the markers of step 2
//!    from those of the source.
//! 2. Abort the open transactions, which no coordinator of this cluster knows.
//! 3. Append the record that resets the producers.
//! 4. Store that the partition is open.
//!
//! Each step waits until the whole log is committed. A new leader finds its step from the log and
//! the stored state; at worst it appends a second reset.

use milena_batch::{Batch, BatchBuilder, Compression, EndMarker};
use milena_probe::{always, sometimes};
use milena_types::{Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use crate::state::{CutOverPoint, OpenTransaction, Position};

/// How many aborted transactions of a partition are listed in the metadata log.
const LISTED_MAX: usize = 100;

/// The distance between the producer ids of two clusters with mirrors.
pub const PRODUCER_ID_RANGE: i64 = 1 << 33;

/// The first producer id of a cluster from its first mirror on. A producer of the source that nobody
/// has restarted may come here with its old id, which no new producer must have. The source may have
/// had a mirror too, so the range depends on the cluster. All ids fit into a number of JSON.
pub fn first_producer_id(cluster_id: &str) -> i64 {
    /// The largest prime below 2^20.
    const RANGES: i64 = 1_048_573;

    let range = cluster_id
        .bytes()
        .fold(0, |sum, byte| (sum * 256 + i64::from(byte)) % RANGES);
    (range + 1) * PRODUCER_ID_RANGE
}

/// What a leader knows.
#[derive(Clone, Copy, Debug)]
pub struct Facts<'a> {
    /// What is stored.
    pub cut: Option<&'a CutOverPoint>,
    /// Where the log stands.
    pub position: Position,
    /// Its open transactions, oldest first.
    pub open: &'a [OpenTransaction],
    /// Whether this leader has appended a reset.
    pub has_reset: bool,
    /// The end of the source, if it is known.
    pub source_end: Option<i64>,
}

/// What a leader does next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// Nothing: the followers lack records, or the partition is open.
    Wait,
    /// Ask the controller to store where the copying has ended.
    Store(CutOverPoint),
    /// Append the [`abort_markers`].
    Abort,
    /// Append the record that resets the producers.
    Reset,
}

/// Decides the next step.
pub fn next_step(facts: Facts<'_>) -> Step {
    always!(
        facts.open.is_sorted_by_key(|open| open.first_offset),
        "a reversal saves from the first listed transaction on"
    );

    let end = facts.position.end.get();
    if facts.position.committed < facts.position.end {
        return Step::Wait;
    }

    // An unclean election can take back copied records, or the reset.
    let Some(cut) = facts.cut.filter(|cut| cut.end <= end) else {
        sometimes!(
            "mirror: a cut-over met an open transaction",
            !facts.open.is_empty()
        );
        return Step::Store(CutOverPoint {
            start: Some(facts.position.start.get()),
            end,
            source_end: facts.source_end.max(facts.cut.map(|lost| lost.end)),
            aborted: facts.open.iter().take(LISTED_MAX).cloned().collect(),
            aborted_count: facts.open.len(),
            opened_at: None,
        });
    };

    let store = |opened_at| {
        Step::Store(CutOverPoint {
            opened_at,
            ..cut.clone()
        })
    };
    match cut.opened_at {
        Some(opened_at) if opened_at <= end => Step::Wait,
        Some(_) => store(None),
        None if !facts.open.is_empty() => Step::Abort,
        None if end > 0 && !facts.has_reset => Step::Reset,
        None => store(Some(end)),
    }
}

/// The markers that abort the transactions `open`, at the offsets from `first` on.
pub fn abort_markers(open: &[OpenTransaction], first: Offset, now: Timestamp) -> Vec<Batch> {
    let mut markers = Vec::new();
    for (index, transaction) in (0..).zip(open) {
        let marker = EndMarker {
            committed: false,
            coordinator_epoch: transaction.coordinator_epoch.max(0),
        };
        let id = ProducerId(transaction.producer_id);
        let epoch = ProducerEpoch(transaction.producer_epoch);

        let mut batch = BatchBuilder::new(Compression::None)
            .producer(id, epoch, Sequence::NONE)
            .transactional(true);
        batch.append_control(now, marker.kind(), &marker.value());
        markers.push(Batch::parse(batch.build(first.plus(index))).expect("a new batch is valid"));
    }
    markers
}
