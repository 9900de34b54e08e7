//! Remembers what is sidelined, and lets it return once it has been well for a while. That time
//! doubles with each relapse, so a disk that hangs now and then does not stop writes each time.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_probe::sometimes;
use milena_types::{Instant, NodeId};

use super::diagnosis::{Report, Reports, diagnose};
use super::messages::{Sidelined, Symptoms};
use crate::image::{Image, Partition};

/// How long a disk or broker must be well after its first sickness.
const PROBATION_MIN: Duration = Duration::from_secs(10);
/// The longest probation. After so long back in service, earlier sicknesses are forgotten.
const PROBATION_MAX: Duration = Duration::from_secs(300);
/// How often the partitions are searched for sidelined replicas that can leave by now.
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);

/// What the active controller knows about sickness.
#[derive(Default, Debug)]
pub(crate) struct Sidelines {
    reports: Reports,
    /// By broker and directory.
    cases: BTreeMap<(i32, Option<[u8; 16]>), Case>,
    /// The cases that were not over at the last report.
    current: Vec<Sidelined>,
    review_at: Instant,
}

#[derive(Debug)]
struct Case {
    sidelined: Sidelined,
    returns_at: Instant,
    relapses: u32,
}

impl Sidelines {
    /// Takes the `symptoms` of a heartbeat. Returns what is newly sidelined.
    pub(crate) fn report(
        &mut self,
        image: &Image,
        broker: i32,
        symptoms: Symptoms,
        now: Instant,
    ) -> Vec<Sidelined> {
        let links_changed = match self.reports.get(&broker) {
            Some(last) if last.symptoms.unreachable == symptoms.unreachable => last.links_changed,
            _ => now,
        };
        let report = Report {
            symptoms,
            received: now,
            links_changed,
        };
        self.reports.insert(broker, report);
        self.reports.retain(|id, _| image.is_active(NodeId(*id)));

        self.cases
            .retain(|_, case| now < case.returns_at.after(PROBATION_MAX));
        for sidelined in diagnose(&self.reports, now) {
            self.note_sick(sidelined, now);
        }

        let open = self.cases.values().filter(|case| now < case.returns_at);
        let current: Vec<Sidelined> = open.map(|case| case.sidelined).collect();
        sometimes!(
            "a sidelined replica was readmitted",
            current.len() < self.current.len()
        );

        let mut added = current.clone();
        added.retain(|sidelined| !self.current.contains(sidelined));
        if !added.is_empty() {
            self.review_at = now;
        }

        self.current = current;
        added
    }

    fn note_sick(&mut self, sidelined: Sidelined, now: Instant) {
        let key = (sidelined.broker, sidelined.directory);
        let relapses = match self.cases.get(&key) {
            None => 0,
            Some(open) if now < open.returns_at => open.relapses,
            Some(over) => over.relapses.saturating_add(1),
        };

        let returns_at = now.after(exponential_backoff(PROBATION_MIN, PROBATION_MAX, relapses));
        self.cases.insert(
            key,
            Case {
                sidelined,
                returns_at,
                relapses,
            },
        );
    }

    /// Forgets a broker that reports no symptoms, as after a restart with another setting.
    pub(crate) fn forget(&mut self, broker: i32) {
        self.reports.remove(&broker);
        self.cases.retain(|(id, _), _| *id != broker);
        self.current.retain(|sidelined| sidelined.broker != broker);
    }

    /// What is sidelined.
    pub(crate) fn current(&self) -> &[Sidelined] {
        &self.current
    }

    /// Whether the replica of `partition` on `broker` is sidelined.
    pub(crate) fn covers(&self, partition: &Partition, broker: NodeId) -> bool {
        self.current
            .iter()
            .any(|sidelined| sidelined.covers(partition, broker))
    }

    /// Whether the caller should search the partitions now.
    pub(crate) fn begin_review(&mut self, now: Instant) -> bool {
        if self.current.is_empty() || now < self.review_at {
            return false;
        }

        self.review_at = now.after(REVIEW_INTERVAL);
        true
    }
}
