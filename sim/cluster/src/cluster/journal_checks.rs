//! Reports the state of a node's journals to the oracles: while it runs, and after a clean stop.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_log::journal::JOURNAL;
use milena_world::DiskControl;

use super::Cluster;
use super::journal::{
    durable_entries, durable_markers, durable_run, marker_name, segment_path, with_tail,
};
use crate::observation::Observation;

/// How often journals are compared with segments. An entry stays for up to two seconds.
const COMPARE_INTERVAL: Duration = Duration::from_millis(100);

impl Cluster {
    /// Compares this node's journals with its segments from now on.
    pub(super) fn watch_journals(&self) {
        let cluster = self.clone();
        self.spawn("watch-journal", async move {
            loop {
                cluster.world.sleep(COMPARE_INTERVAL).await;
                for disk in cluster.disks() {
                    if cluster.segments_are_complete(&disk) {
                        cluster.compare_journal(&disk);
                    }
                }
            }
        });
    }

    /// Notes what earlier processes have left in the journals. Call this before a start.
    pub(super) fn note_inherited_runs(&self) {
        let runs = self.disks().filter_map(|disk| durable_run(&disk)).collect();
        self.member(|member| member.inherited_runs = runs);
    }

    /// Whether the page cache and the tails of `disk` must have all that is in its journal: the running
    /// process has written it, and no fault has changed or dropped a write.
    fn segments_are_complete(&self, disk: &DiskControl) -> bool {
        let Some(run) = durable_run(disk) else {
            return false;
        };
        let is_inherited = self.member(|member| member.inherited_runs.contains(&run));

        let stats = disk.stats();
        let is_unharmed = stats.dropped_dirty + stats.rotten_bits + stats.misdirected == 0;
        self.is_up() && !is_inherited && is_unharmed
    }

    /// Reports whether a replay of the journal on `disk` would change a segment.
    fn compare_journal(&self, disk: &DiskControl) {
        let mut segments = BTreeMap::new();
        let mut stale = None;
        for entry in durable_entries(disk) {
            let marker = format!("{}/{}", entry.dir, marker_name(&entry));
            if disk.contents(&marker).is_none() {
                continue;
            }

            // retention may have deleted the segment
            let path = segment_path(&entry);
            let read = || with_tail(disk, &path);
            let Some(segment) = segments.entry(path.clone()).or_insert_with(read) else {
                continue;
            };

            let start = entry.place.position as usize;
            if segment.get(start..start + entry.bytes.len()) != Some(&entry.bytes[..]) {
                stale = Some(format!("{} at {start}", self.qualified(path)));
                break;
            }
        }

        if !segments.is_empty() {
            self.observe(&Observation::JournalCompared { stale });
        }
    }

    /// Reports what a clean stop has left of the journal on `disk`, and in the logs `dirs`.
    pub(super) fn report_stopped_journal<'a>(
        &self,
        disk: &DiskControl,
        dirs: impl Iterator<Item = &'a String>,
    ) {
        let mut left = Vec::new();
        if durable_run(disk).is_some() {
            left.push(self.qualified(JOURNAL.to_owned()));
        }

        for dir in dirs {
            for marker in durable_markers(disk, dir) {
                left.push(self.qualified(format!("{dir}/{marker}")));
            }
        }
        self.observe(&Observation::JournalStopped { left });
    }
}
