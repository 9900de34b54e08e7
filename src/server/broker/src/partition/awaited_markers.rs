//! The markers that a leader has written, and whose coordinator still waits for the result. Pure.
//!
//! A coordinator repeats a marker whose commit takes long. If each repetition appended a marker, or
//! waited for the newest end of the log, a transaction in a slow partition would never end.

use std::collections::BTreeMap;

use milena_log::producers::NewMarker;
use milena_replica::AckWait;
use milena_types::ProducerId;

/// The most markers that a partition remembers. A forgotten one is written once more.
const AWAITED_MAX: usize = 10_000;

/// The last marker of each producer, and what its repetitions wait for.
#[derive(Default)]
pub(crate) struct AwaitedMarkers(BTreeMap<ProducerId, (NewMarker, Option<AckWait>)>);

impl AwaitedMarkers {
    /// Notes a marker that is being written.
    pub(crate) fn begin(&mut self, new: &NewMarker) {
        if self.0.len() == AWAITED_MAX && !self.0.contains_key(&new.producer_id) {
            self.0.pop_first();
        }
        self.0.insert(new.producer_id, (*new, None));
    }

    /// What `new` waits for, if it repeats an awaited marker: the `whole_log` of its first repetition
    /// in this leader epoch.
    pub(crate) fn repeat(&mut self, new: &NewMarker, whole_log: AckWait) -> Option<AckWait> {
        let (marker, wait) = self.0.get_mut(&new.producer_id)?;
        if *marker != *new {
            return None;
        }

        let earlier = wait.filter(|wait| wait.leader_epoch == whole_log.leader_epoch);
        *wait = Some(earlier.unwrap_or(whole_log));
        *wait
    }

    /// Forgets the marker of a producer, because its coordinator gets the result.
    pub(crate) fn end(&mut self, producer_id: ProducerId) {
        self.0.remove(&producer_id);
    }
}
