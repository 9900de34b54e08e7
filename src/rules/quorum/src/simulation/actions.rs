//! A small shell: executes the actions of a core in order and reports the results.

use std::collections::VecDeque;

use milena_types::{LeaderEpoch, LogEndOffset, Offset};

use crate::{Action, ControlRecord, Event, Quorum, VoterSet, VotersOrigin};

use super::defect::Defect;
use super::disk::{Disk, Entry, mask_of};
use super::{Scheduled, Simulation, durable_logs, millis};

impl Simulation {
    pub(super) fn perform(&mut self, index: usize, action: Action, events: &mut VecDeque<Event>) {
        match action {
            Action::Persist(state) => {
                self.nodes[index].disk.persists.push_back(state);
                let wait = match self.defect {
                    Some(Defect::EarlyPersisted) => millis(self.rng.below(2000)),
                    _ => self.disk_time() + self.nodes[index].disk.delay,
                };

                let incarnation = self.nodes[index].incarnation;
                let persisted = Scheduled::Persisted {
                    node: index,
                    incarnation,
                };
                self.schedule(wait, persisted);

                if self.defect == Some(Defect::EarlyPersisted) {
                    events.push_back(Event::Persisted(state));
                }
            }
            Action::AppendControl { epoch, records } => {
                let event = self.append_control(index, epoch, &records);
                events.push_back(event);
            }
            Action::AppendFetched { base, end, .. } => {
                let entries = std::mem::take(&mut self.arrived);
                assert_eq!(
                    entries.len() as i64,
                    end.since(base),
                    "the fetched records are appended"
                );
                self.append_fetched(index, &entries, events);
            }
            Action::Truncate { to } => {
                self.stats.truncations += 1;
                let disk = &mut self.nodes[index].disk;
                disk.truncate(to.get() as usize);
                events.push_back(Event::Truncated(disk.end()));
            }
            Action::Send {
                to,
                endpoints,
                correlation,
                request,
            } => {
                self.send(index, to, endpoints[0].port, correlation, request);
            }
            Action::Answer { token, response } => self.answer(index, token, response),
            Action::LeadershipChanged {
                leadership,
                epoch_start,
            } => {
                if leadership.is_self {
                    assert!(epoch_start.is_some());
                    self.stats.elections += 1;
                    let node = &self.nodes[index];
                    self.invariants.leads(
                        index,
                        node.incarnation,
                        leadership.epoch,
                        &node.disk.log,
                    );
                }
            }
            Action::Commit(watermark) => {
                let to = watermark.offset().get() as usize;
                let durable = durable_logs(&self.nodes);
                let epoch = self.nodes[index]
                    .quorum
                    .as_ref()
                    .map_or(LeaderEpoch(0), Quorum::epoch);
                self.invariants
                    .commits(index, epoch, to, &self.nodes[index].disk.log, &durable);
                self.stats.committed = self.stats.committed.max(to as u64);
            }
            Action::ReportFault(fault) => {
                panic!("a replica reported a protocol violation: {fault}")
            }
            Action::StoreSnapshot { id, is_last, .. } => {
                if is_last && self.rng.below(5) == 0 {
                    events.push_back(Event::NotInstalled(id));
                } else if is_last {
                    self.stats.installed += 1;
                    let state = &self.invariants.committed[..id.end.get() as usize];
                    let voters = Disk::voters(state).pop();
                    self.nodes[index].disk.install(id, state);
                    events.push_back(Event::Installed { id, voters });
                }
            }
        }
    }

    fn append_control(
        &mut self,
        index: usize,
        epoch: LeaderEpoch,
        records: &[ControlRecord],
    ) -> Event {
        self.stats.upgrades += u64::from(matches!(records[0], ControlRecord::KRaftVersion(_)));
        let mut entries = Vec::new();
        for record in records {
            let voters = match record {
                ControlRecord::Voters(record) => mask_of(&VoterSet::from_wire(record).unwrap()),
                _ => 0,
            };
            entries.push(Entry {
                voters,
                ..self.entry(epoch)
            });
        }

        let event = self.append(index, entries);
        let durable = durable_logs(&self.nodes);
        self.invariants
            .changes_voters(index, &self.nodes[index].disk.log, &durable);
        event
    }

    fn append_fetched(&mut self, index: usize, entries: &[Entry], events: &mut VecDeque<Event>) {
        for run in entries.chunk_by(|a, b| a.epoch == b.epoch) {
            let base = Offset(self.nodes[index].disk.log.len() as i64);
            events.push_back(self.append(index, run.to_vec()));

            for voters in Disk::voters(&self.nodes[index].disk.log) {
                if matches!(voters.origin, VotersOrigin::Log(at) if at >= base) {
                    events.push_back(Event::Voters(voters));
                }
            }
        }
    }

    pub(super) fn entry(&mut self, epoch: LeaderEpoch) -> Entry {
        self.sequence += 1;
        Entry {
            epoch,
            tag: self.sequence,
            voters: 0,
        }
    }

    /// Appends records of one epoch and schedules their sync.
    pub(super) fn append(&mut self, index: usize, entries: Vec<Entry>) -> Event {
        let disk = &mut self.nodes[index].disk;
        let base = disk.log.len();
        let epoch = entries[0].epoch;

        for entry in entries {
            disk.log.push(entry);
            self.invariants.appended(disk.log.len() - 1, &disk.log);
        }

        let end = disk.log.len();
        self.sync_soon(index);
        Event::Appended {
            base: Offset(base as i64),
            end: LogEndOffset(Offset(end as i64)),
            epoch,
        }
    }

    fn sync_soon(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        if node.sync_under_way {
            return;
        }

        node.sync_under_way = true;
        node.disk.covered = node.disk.log.len();
        let incarnation = node.incarnation;
        let wait = match self.defect {
            Some(Defect::EarlySynced) => millis(0),
            _ => self.disk_time() + self.nodes[index].disk.delay,
        };

        let synced = Scheduled::Synced {
            node: index,
            incarnation,
        };
        self.schedule(wait, synced);
    }

    /// A sync ended: the records that existed when it began, and were not truncated since, are
    /// durable.
    pub(super) fn synced(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        node.sync_under_way = false;
        let end = node.disk.covered.max(node.disk.synced);
        if self.defect != Some(Defect::EarlySynced) {
            node.disk.synced = end;
        }

        let has_unsynced = node.disk.log.len() > end;
        let known = node
            .quorum
            .as_ref()
            .map_or(end, |quorum| quorum.durable_end().offset().get() as usize);
        let reported = LogEndOffset(Offset(end.max(known) as i64));
        self.event(index, Event::Synced(reported));

        if has_unsynced && self.nodes[index].quorum.is_some() {
            self.sync_soon(index);
        }
    }

    /// A node takes a snapshot of its committed records, and may delete the log below it.
    pub(super) fn take_snapshot(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let Some(watermark) = node.quorum.as_ref().and_then(Quorum::high_watermark) else {
            return;
        };

        let end = watermark.offset().get() as usize;
        let newest = node
            .disk
            .snapshots
            .map_or(0, |(_, newest)| newest.end.get() as usize);
        if end <= newest || end < node.disk.start {
            return;
        }

        self.stats.snapshots += 1;
        let start = if self.rng.below(2) == 0 {
            node.disk.start
        } else {
            end
        };

        let (oldest, newest) = node.disk.snapshot(end, start);
        let event = Event::Snapshots {
            oldest,
            newest,
            log_start: Offset(start as i64),
        };
        self.event(index, event);
    }

    fn disk_time(&mut self) -> std::time::Duration {
        if self.rng.below(1000) < self.knobs.slow_disk {
            millis(100 + self.rng.below(4000))
        } else {
            millis(self.rng.below(6))
        }
    }
}
