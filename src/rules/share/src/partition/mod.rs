//! A share partition: the delivery of one partition's records to the members of one share group.
//!
//! ```text
//!                  ┌──────── Released ◄───────┐ release, lock expiry, end of the session
//!                  ▼                          │
//! log ──► (Blocked ──►) Available ──► Acquired ──► Acknowledged
//!                                             │ reject, delivery count limit
//!                                             └──► (Archiving ──►) Archived
//! ```
//!
//! A change takes effect at once and is never undone. The share coordinator stores it a little
//! later, and a new leader knows only what was stored. So three things wait for the write: the
//! answer to an acknowledgement, the next delivery of a released record, and the next record of a
//! key. Locks are not stored: after a failover, the records that members held are available again.
//!
//! Usage, with one value for each group and partition:
//! 1. [`SharePartition::load`] with the stored state, or [`SharePartition::start_at`] without one.
//! 2. A fetch reads the log at [`SharePartition::fetch_offset`], and passes the batches to
//!    [`SharePartition::acquire`].
//! 3. An acknowledgement goes to [`SharePartition::acknowledge`], and is answered when the write
//!    that this names has ended.
//! 4. After each call, execute the actions, and report their outcomes as [`Event`]s.

mod acknowledge;
mod acquire;
mod dead_letters;
mod event;
mod key_order;
mod ranges;
mod react;
mod retry;
mod selection;
mod stored;
#[cfg(test)]
mod tests;
mod transitions;

use milena_types::{Instant, Offset};

pub use acknowledge::{Acknowledgement, Refusal};
pub use acquire::{AcquireMode, Fetch, LogBatch};
pub use event::{Action, Cause, DeadLetters, Event, Settings, StateWrite, WriteId};
pub use key_order::RecordKey;
pub use selection::Acquired;
pub use stored::{InvalidState, has_unwritten_letters};

use key_order::KeyOrder;
use ranges::Ranges;
use retry::Retry;

/// No record is handed out that lies this far behind the first one that may still be delivered, or
/// further. This bounds the memory of a share partition, and keeps its stored state well below the
/// size of a record batch, however large the batches of the log are.
pub const MAX_WINDOW: i64 = 32_000;

/// The delivery state of one partition for one share group.
#[derive(Debug)]
pub struct SharePartition {
    settings: Settings,
    ranges: Ranges,
    /// Present if the group orders by key.
    key_order: Option<KeyOrder>,
    /// No lock and no back-off ends before this time.
    next_expiry: Option<Instant>,
    /// The fetch offset after the last event.
    last_fetch_offset: Option<Offset>,

    /// The write that was started last.
    last_write: WriteId,
    write: Retry,
    /// Nothing is handed out until a write succeeds.
    is_paused: bool,

    /// The dead letters that are being written.
    letters: Vec<DeadLetters>,
    letter_write: Retry,
}

impl SharePartition {
    fn empty(start_offset: Offset, settings: Settings) -> SharePartition {
        SharePartition {
            settings,
            ranges: Ranges::new(start_offset),
            key_order: settings.orders_by_key.then(|| KeyOrder::new(start_offset)),
            next_expiry: None,
            last_fetch_offset: None,
            last_write: WriteId(0),
            write: Retry::default(),
            is_paused: false,
            letters: Vec::new(),
            letter_write: Retry::default(),
        }
    }

    /// The first record that is not finished.
    pub fn start_offset(&self) -> Offset {
        self.ranges.start()
    }

    /// The first offset that has no state yet.
    pub fn end_offset(&self) -> Offset {
        self.ranges.end()
    }

    /// How many records members hold.
    pub fn acquired_count(&self) -> u64 {
        self.ranges.acquired_count()
    }

    /// How many ranges of records with equal state there are.
    pub fn range_count(&self) -> usize {
        self.ranges.len()
    }

    /// The settings in force.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Whether the share coordinator has committed every change.
    pub fn is_stored(&self) -> bool {
        self.write.is_done()
    }

    /// Whether no record is held and nothing has to be written, so that loading the share partition
    /// again would lose nothing.
    pub fn is_idle(&self) -> bool {
        self.acquired_count() == 0 && self.write.is_done() && self.letter_write.is_done()
    }
}
