//! The local log was truncated because it diverged from the leader's.

use milena_probe::always;

use crate::state::Pending;
use crate::{LogEnd, Quorum};

impl Quorum {
    pub(super) fn on_truncated(&mut self, end: LogEnd) {
        let Some(Pending::Truncate(to)) = self.pending else {
            unreachable!("invariant broken: truncated to {end:?} without a request");
        };

        always!(
            end.end <= to,
            "the log should end at {to} at most, but ends at {}",
            end.end
        );
        always!(
            self.high_watermark.is_none_or(|hw| hw.offset() <= end.end),
            "KAFKA-12460: a committed record was truncated"
        );

        self.pending = None;
        self.log = end;
        self.durable_end = self.durable_end.min(end.end);
        self.epochs.truncated(end.end);
        self.drop_voters_from(end.end);

        always!(
            self.epochs.last() == end.epoch || self.snapshots.is_some(),
            "the log ends in another epoch"
        );
    }
}
