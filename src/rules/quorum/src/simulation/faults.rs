//! Draws faults and their times from the seed.

use std::time::Duration;

use milena_types::Instant;

use crate::{Change, Event, Quorum};

use super::{Scheduled, Simulation, millis};

/// How often faults happen, per thousand unless stated otherwise.
#[derive(Clone, Copy, Debug)]
pub(super) struct Knobs {
    pub(super) loss: u64,
    pub(super) doubled: u64,
    pub(super) late: u64,
    pub(super) delay_ms: u64,
    pub(super) slow_disk: u64,
    /// The average time between two faults in milliseconds; 0 for none.
    pub(super) fault_every_ms: u64,
    /// Whether voters are added and removed.
    pub(super) changes: bool,
    /// Whether observers ask to become voters.
    pub(super) joins: bool,
    /// Whether the run starts with `kraft.version` 0, until the leader is asked to raise it.
    pub(super) upgrades: bool,
}

impl Knobs {
    /// No faults, and normal delays.
    pub(super) const CALM: Knobs = Knobs {
        loss: 0,
        doubled: 0,
        late: 0,
        delay_ms: 10,
        slow_disk: 0,
        fault_every_ms: 0,
        changes: false,
        joins: false,
        upgrades: false,
    };

    /// Draws the rates for a seed.
    pub(super) fn drawn(seed: u64) -> Knobs {
        let mut rng = crate::jitter::Jitter::new(seed ^ 0x5eed);
        let mut one_of = |choices: [u64; 4]| choices[rng.below(4) as usize];
        Knobs {
            loss: one_of([0, 10, 50, 300]),
            doubled: one_of([0, 20, 100, 300]),
            late: one_of([0, 10, 50, 200]),
            delay_ms: one_of([5, 20, 80, 400]),
            slow_disk: one_of([0, 10, 50, 200]),
            fault_every_ms: one_of([40, 100, 250, 700]),
            changes: false,
            joins: false,
            upgrades: false,
        }
    }
}

impl Simulation {
    pub(super) fn fault_soon(&mut self) {
        if self.knobs.fault_every_ms > 0 {
            let wait = millis(1 + self.rng.below(2 * self.knobs.fault_every_ms));
            self.schedule(wait, Scheduled::Fault);
        }
    }

    /// Causes one random fault or client action.
    pub(super) fn fault(&mut self) {
        let node = self.rng.below(self.nodes.len() as u64) as usize;
        match self.rng.below(100) {
            0..3 if self.knobs.upgrades => self.upgrade(),
            0..8 if self.knobs.changes => self.toggle_voter(node),
            0..33 => self.client_append(),
            33..36 => self.take_snapshot(node),
            36..44 => match self.nodes[node].quorum {
                Some(_) => self.crash(node),
                None => self.start(node),
            },
            44..58 => self.start_all(),
            58..60 => self.power_loss(),
            60..64 => {
                if let Some(leader) = self.leader() {
                    self.crash(leader);
                }
            }
            64..69 => self.cut_off(node),
            69..76 => {
                let other = self.rng.below(self.nodes.len() as u64) as usize;
                self.network.cut(node, other);
            }
            76..88 => self.network.heal(),
            88..93 => {
                let span = millis(self.rng.below(3000));
                self.nodes[node].paused = self.now.after(span);
            }
            93..98 => self.event(node, Event::Timer),
            _ => self.event(node, Event::Resign),
        }

        self.fault_soon();
    }

    /// Asks every node to add or remove `node` as a voter. Only the leader accepts.
    fn toggle_voter(&mut self, node: usize) {
        for receiver in 0..self.nodes.len() {
            let Some(quorum) = &self.nodes[receiver].quorum else {
                continue;
            };

            let member = Simulation::member(node);
            let change = if quorum.voters().set.contains(member.key) {
                Change::Remove(member.key)
            } else {
                Change::Add(member)
            };
            self.change_voters(receiver, change);
        }
    }

    /// Asks every node to raise `kraft.version`. Only the leader accepts.
    fn upgrade(&mut self) {
        for receiver in 0..self.nodes.len() {
            if self.nodes[receiver].quorum.is_some() {
                let event = Event::Upgrade {
                    token: self.admin_token(receiver),
                    kraft_version: 1,
                };
                self.event(receiver, event);
            }
        }
    }

    /// Cuts the incoming links of a node, its outgoing links, or both.
    pub(super) fn cut_off(&mut self, node: usize) {
        let directions = self.rng.below(3);
        for other in 0..self.nodes.len() {
            if directions != 0 {
                self.network.cut(node, other);
            }
            if directions != 1 {
                self.network.cut(other, node);
            }
        }
    }

    fn power_loss(&mut self) {
        for node in 0..self.nodes.len() {
            self.crash(node);
        }
    }

    pub(super) fn start_all(&mut self) {
        for node in 0..self.nodes.len() {
            if self.nodes[node].quorum.is_none() {
                self.start(node);
            }
        }
    }

    /// Every node that claims to lead appends some records.
    pub(super) fn client_append(&mut self) {
        for node in 0..self.nodes.len() {
            let leadership = self.nodes[node].quorum.as_ref().map(Quorum::leadership);
            if let Some(leadership) = leadership
                && leadership.is_self
            {
                let count = 1 + self.rng.below(3);
                let entries = (0..count).map(|_| self.entry(leadership.epoch)).collect();
                let event = self.append(node, entries);
                self.event(node, event);
            }
        }
    }

    /// Ends all faults. Nodes that were asked to stop are restarted.
    pub(super) fn heal(&mut self) {
        self.knobs = Knobs::CALM;
        self.network.heal();

        for node in 0..self.nodes.len() {
            self.nodes[node].paused = Instant::default();
            if let Some(quorum) = &self.nodes[node].quorum
                && quorum.stopping
            {
                self.crash(node);
            }
        }

        self.start_all();
    }

    /// The state of all replicas, for failure messages.
    fn describe_nodes(&self) -> String {
        let mut text = String::new();
        for node in &self.nodes {
            if let Some(quorum) = &node.quorum {
                text += &format!(
                    "\n{} at {:?} of {} in {:?}",
                    node.key.id,
                    quorum.log_end(),
                    quorum.voters().set,
                    quorum.role
                );
            }
        }

        text
    }

    /// Runs with faults for a while, then heals everything. After that the replicas must agree and
    /// commit new records.
    pub(super) fn run_with_faults(&mut self, faulty: Duration) {
        self.fault_soon();
        self.run(faulty);
        self.heal();

        // Delayed messages arrive within two seconds. Then there is time for one or two elections.
        self.run(millis(12_000));
        let leader = self
            .leader()
            .unwrap_or_else(|| panic!("liveness: there is no leader: {}", self.describe_nodes()));
        let is_voter = self.nodes[leader]
            .quorum
            .as_ref()
            .is_some_and(Quorum::is_voter);
        assert!(is_voter, "C6: the leader is not a voter");

        if self.upgrades {
            self.upgrade();
            self.run(millis(2_000));
            let level = self.nodes[leader]
                .quorum
                .as_ref()
                .map(|quorum| quorum.voters().kraft_version);
            assert_eq!(level, Some(1), "liveness: kraft.version cannot be raised");
        }

        let before = self.invariants.committed.len();
        self.client_append();
        self.run(millis(2_000));
        assert!(
            self.invariants.committed.len() > before,
            "liveness: no new record is committed"
        );

        let log = self.nodes[leader].disk.log.clone();
        let epoch = self.nodes[leader].quorum.as_ref().map(Quorum::epoch);
        assert_eq!(
            self.invariants.committed, log,
            "liveness: the leader's log is not committed"
        );

        for node in &self.nodes {
            let quorum = node.quorum.as_ref().expect("all run");
            assert_eq!(Some(quorum.epoch()), epoch, "liveness: the epochs differ");
            assert_eq!(node.disk.log, log, "liveness: the logs differ");
            let watermark = quorum
                .high_watermark()
                .map(|watermark| watermark.offset().get() as usize);
            assert_eq!(
                watermark,
                Some(log.len()),
                "liveness: the high watermarks differ"
            );
        }
    }
}
