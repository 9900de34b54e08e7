//! The invariants of any run: C1 to C4 of `docs/internals/guarantees.md`, and the ones that they
//! depend on. This file does not use the core. The simulation reports to it, and its own tests do
//! so by hand: each test breaks one invariant and expects exactly that one to fail.

use std::collections::BTreeMap;

use milena_types::{LeaderEpoch, NodeId};

use super::disk::Entry;

#[derive(Debug)]
pub(super) struct Invariants {
    /// The first voter set, one bit per node.
    voters: u8,
    /// The highest epoch in any message that the node sent.
    sent: Vec<LeaderEpoch>,
    /// The epoch that each node was last seen in.
    seen: Vec<LeaderEpoch>,
    /// The high watermark of each node.
    exposed: Vec<usize>,
    /// The node and incarnation that led each epoch.
    leaders: BTreeMap<LeaderEpoch, (usize, u32)>,
    /// The leader of each epoch according to any node.
    led_by: BTreeMap<LeaderEpoch, NodeId>,
    /// The candidate that a node voted for in an epoch.
    votes: BTreeMap<(usize, LeaderEpoch), usize>,
    /// For an offset and epoch: the tag of that record, and the epoch of the record before it.
    named: BTreeMap<(usize, LeaderEpoch), (u64, Option<LeaderEpoch>)>,
    /// The last high watermark that the leader of each epoch reported.
    reported: BTreeMap<LeaderEpoch, usize>,
    pub(super) committed: Vec<Entry>,
    /// The epoch in which each of them was committed.
    committed_in: Vec<LeaderEpoch>,
}

impl Invariants {
    pub(super) fn new(nodes: usize, voters: u8) -> Invariants {
        Invariants {
            voters,
            sent: vec![LeaderEpoch(0); nodes],
            seen: vec![LeaderEpoch(0); nodes],
            exposed: vec![0; nodes],
            leaders: BTreeMap::new(),
            led_by: BTreeMap::new(),
            votes: BTreeMap::new(),
            named: BTreeMap::new(),
            reported: BTreeMap::new(),
            committed: Vec::new(),
            committed_in: Vec::new(),
        }
    }

    /// `node` sent a message with `epoch`.
    pub(super) fn sends_epoch(&mut self, node: usize, epoch: LeaderEpoch) {
        let before = self.sent[node];
        assert!(
            epoch >= before,
            "C2: node {node} sent epoch {before}, and now {epoch}"
        );
        self.sent[node] = epoch;
    }

    /// `node` restarts in `epoch`.
    pub(super) fn starts(&mut self, node: usize, epoch: LeaderEpoch) {
        let sent = self.sent[node];
        assert!(
            epoch >= sent,
            "C2: node {node} sent epoch {sent}, and restarts in {epoch}"
        );
        self.seen[node] = epoch;
    }

    /// `node` is in `epoch`.
    pub(super) fn sees_epoch(&mut self, node: usize, epoch: LeaderEpoch) {
        assert!(
            epoch >= self.seen[node],
            "C2: node {node} went back to epoch {epoch}"
        );
        self.seen[node] = epoch;
    }

    /// `node` knows `leader` as the leader of `epoch`.
    pub(super) fn sees_leader(&mut self, node: usize, epoch: LeaderEpoch, leader: NodeId) {
        let known = *self.led_by.entry(epoch).or_insert(leader);
        assert_eq!(
            known, leader,
            "C1: node {node} sees another leader of epoch {epoch}"
        );
    }

    /// `node` starts to lead `epoch` with `log`, which must hold everything committed in earlier
    /// epochs. It may lack records that the leader of a later epoch has already committed (Raft
    /// §5.4.3).
    pub(super) fn leads(
        &mut self,
        node: usize,
        incarnation: u32,
        epoch: LeaderEpoch,
        log: &[Entry],
    ) {
        let leader = *self.leaders.entry(epoch).or_insert((node, incarnation));
        assert_eq!(
            leader,
            (node, incarnation),
            "C1: epoch {epoch} has two leaders"
        );

        let before = self
            .committed_in
            .iter()
            .filter(|committed| **committed < epoch)
            .count();
        let has_all = log.len() >= before && log[..before] == self.committed[..before];
        assert!(
            has_all,
            "C4: the leader of epoch {epoch} lacks committed records"
        );
    }

    /// `node` votes for `candidate` in `epoch`.
    pub(super) fn votes(&mut self, node: usize, epoch: LeaderEpoch, candidate: usize) {
        let given = *self.votes.entry((node, epoch)).or_insert(candidate);
        assert_eq!(
            given, candidate,
            "vote: node {node} voted twice in epoch {epoch}"
        );
    }

    /// The record at `offset` of `log` was appended. Offset and epoch must identify one record and
    /// one history (log matching, Raft §5.3, by induction; KAFKA-18106).
    pub(super) fn appended(&mut self, offset: usize, log: &[Entry]) {
        let entry = log[offset];
        let parent = offset.checked_sub(1).map(|before| log[before].epoch);
        assert!(
            parent.is_none_or(|parent| parent <= entry.epoch),
            "L1: epochs fell at {offset}"
        );

        let named = *self
            .named
            .entry((offset, entry.epoch))
            .or_insert((entry.tag, parent));
        assert_eq!(
            named,
            (entry.tag, parent),
            "log matching: two records at {offset} in epoch {}",
            entry.epoch
        );
    }

    /// The leader of `epoch` reports to other replicas that everything below `to` is committed.
    pub(super) fn tells(
        &mut self,
        node: usize,
        epoch: LeaderEpoch,
        to: usize,
        log: &[Entry],
        durable: &[&[Entry]],
    ) {
        assert!(
            to <= log.len(),
            "C3: node {node} commits records that it does not have"
        );

        let is_own_record = to > 0 && log[to - 1].epoch == epoch;
        assert!(
            is_own_record,
            "C3: the leader of epoch {epoch} commits to {to} without a record of its own there"
        );

        let before = *self.reported.entry(epoch).or_insert(to);
        assert!(
            before <= to,
            "C2: the leader of epoch {epoch} reported {before}, and now {to}"
        );
        self.reported.insert(epoch, to);
        self.check_held_by_majority(to, log, durable);
    }

    /// Checks that a majority of the newest voter set in `log` has its records below `to` durably.
    /// Records before the newest set may be committed by a majority of the set before it instead.
    fn check_held_by_majority(&self, to: usize, log: &[Entry], durable: &[&[Entry]]) {
        let voters = self.voters_in(log);
        let holders = count_holders(voters, log, to - 1, durable);
        let of = voters.count_ones() as usize;

        let mut is_held = holders > of / 2;
        if let Some(newest_set) = log.iter().rposition(|entry| entry.voters != 0)
            && newest_set >= to
        {
            let earlier = self.voters_in(&log[..newest_set]);
            is_held |=
                count_holders(earlier, log, to - 1, durable) > earlier.count_ones() as usize / 2;
        }

        assert!(
            is_held,
            "C3: committed to {to} with {holders} of {of} disks"
        );
    }

    /// The voter set in force at the end of `log`.
    fn voters_in(&self, log: &[Entry]) -> u8 {
        log.iter()
            .rev()
            .map(|entry| entry.voters)
            .find(|voters| *voters != 0)
            .unwrap_or(self.voters)
    }

    /// A leader appended the last record of `log`. If it is a voter set, it differs from the
    /// previous one by one voter, and the previous one is committed.
    pub(super) fn changes_voters(&mut self, node: usize, log: &[Entry], durable: &[&[Entry]]) {
        let Some((last, before)) = log.split_last().filter(|(last, _)| last.voters != 0) else {
            return;
        };

        let change = last.voters ^ self.voters_in(before);
        assert!(
            change.count_ones() <= 1,
            "C6: node {node} changes two voters at once"
        );

        if let Some(offset) = before.iter().rposition(|entry| entry.voters != 0) {
            let voters = self.voters_in(before);
            let holders = count_holders(voters, before, offset, durable);
            let is_committed = holders > voters.count_ones() as usize / 2;
            assert!(
                is_committed,
                "C6: node {node} changes voters before the change before is committed"
            );
        }
    }

    /// `node`, in `epoch`, considers everything below `to` committed. `durable` holds the durable
    /// log of each node.
    pub(super) fn commits(
        &mut self,
        node: usize,
        epoch: LeaderEpoch,
        to: usize,
        log: &[Entry],
        durable: &[&[Entry]],
    ) {
        let before = self.exposed[node];
        assert!(
            to >= before,
            "C2: the high watermark of node {node} fell from {before} to {to}"
        );
        self.exposed[node] = to;
        assert!(
            to <= durable[node].len(),
            "C3: node {node} exposes records that are not durable"
        );

        let known = self.committed.len().min(to);
        assert!(
            log[..known] == self.committed[..known],
            "C4: node {node} differs below the high watermark"
        );

        if to > self.committed.len() {
            if self.reported.values().all(|reported| *reported < to) {
                // No leader has reported this offset yet, so this node is the leader.
                self.check_held_by_majority(to, log, durable);
            }

            self.committed_in.resize(to, epoch);
            self.committed
                .extend_from_slice(&log[self.committed.len()..to]);
        }
    }
}

/// How many of `voters` have the record at `offset` of `log` durably.
fn count_holders(voters: u8, log: &[Entry], offset: usize, durable: &[&[Entry]]) -> usize {
    let mut holders = 0;
    for (node, disk) in durable.iter().enumerate() {
        let is_voter = voters & (1 << node) != 0;
        if is_voter && disk.get(offset) == Some(&log[offset]) {
            holders += 1;
        }
    }

    holders
}

#[cfg(test)]
mod tests {
    use super::*;

    const E1: LeaderEpoch = LeaderEpoch(1);
    const E2: LeaderEpoch = LeaderEpoch(2);

    fn log(tags: &[(i32, u64)]) -> Vec<Entry> {
        tags.iter()
            .map(|(epoch, tag)| Entry {
                epoch: LeaderEpoch(*epoch),
                tag: *tag,
                voters: 0,
            })
            .collect()
    }

    /// Three voters. Nodes 0 and 1 have committed the records of epoch 1.
    fn correct_run() -> Invariants {
        let mut invariants = Invariants::new(3, 0b111);
        let log = log(&[(1, 1), (1, 2)]);
        let durable: [&[Entry]; 3] = [&log, &log, &[]];

        for node in 0..3 {
            invariants.votes(node, E1, 0);
            invariants.sends_epoch(node, E1);
        }

        invariants.leads(0, 1, E1, &[]);
        invariants.appended(0, &log);
        invariants.appended(1, &log);
        invariants.sees_leader(1, E1, NodeId(1));
        invariants.tells(0, E1, 2, &log, &durable);
        invariants.commits(0, E1, 2, &log, &durable);
        invariants
    }

    #[test]
    fn a_correct_run_passes() {
        let mut invariants = correct_run();
        invariants.starts(1, E1);
        invariants.leads(1, 2, E2, &log(&[(1, 1), (1, 2), (2, 3)]));
    }

    #[test]
    fn a_late_leader_may_lack_records_of_a_later_epoch() {
        let mut invariants = correct_run();
        let longer = log(&[(1, 1), (1, 2), (3, 3)]);
        invariants.leads(0, 2, LeaderEpoch(3), &longer[..2]);
        invariants.commits(0, LeaderEpoch(3), 3, &longer, &[&longer, &[], &longer]);
        invariants.leads(1, 1, E2, &longer[..2]);
    }

    #[test]
    #[should_panic(expected = "C1: epoch 1 has two leaders")]
    fn another_incarnation_counts_as_another_leader() {
        correct_run().leads(0, 2, E1, &log(&[(1, 1), (1, 2)]));
    }

    #[test]
    #[should_panic(expected = "C1: node 2 sees another leader")]
    fn all_nodes_know_the_same_leader() {
        correct_run().sees_leader(2, E1, NodeId(3));
    }

    #[test]
    #[should_panic(expected = "C2: node 1 sent epoch 1, and restarts in 0")]
    fn a_node_does_not_restart_in_an_earlier_epoch() {
        correct_run().starts(1, LeaderEpoch(0));
    }

    #[test]
    #[should_panic(expected = "C2: node 2 sent epoch 1, and now 0")]
    fn a_node_does_not_send_an_earlier_epoch() {
        correct_run().sends_epoch(2, LeaderEpoch(0));
    }

    #[test]
    #[should_panic(expected = "C2: node 0 went back to epoch 1")]
    fn an_epoch_does_not_fall() {
        let mut invariants = correct_run();
        invariants.sees_epoch(0, E2);
        invariants.sees_epoch(0, E1);
    }

    #[test]
    #[should_panic(expected = "C2: the high watermark of node 0 fell from 2 to 1")]
    fn a_watermark_does_not_fall() {
        let log = log(&[(1, 1), (1, 2)]);
        correct_run().commits(0, E1, 1, &log, &[&log, &log, &log]);
    }

    #[test]
    #[should_panic(expected = "C2: the leader of epoch 1 reported 2, and now 1")]
    fn the_reported_high_watermark_does_not_fall() {
        correct_run().tells(0, E1, 1, &log(&[(1, 1), (1, 2)]), &[]);
    }

    #[test]
    #[should_panic(expected = "C3: committed to 3 with 1 of 3 disks")]
    fn a_minority_commits_nothing() {
        let long = log(&[(1, 1), (1, 2), (1, 3)]);
        correct_run().commits(0, E1, 3, &long, &[&long, &long[..2], &[]]);
    }

    #[test]
    #[should_panic(expected = "C3: committed to 3 with 1 of 3 disks")]
    fn records_on_a_minority_are_not_reported_as_committed() {
        let long = log(&[(1, 1), (1, 2), (1, 3)]);
        correct_run().tells(0, E1, 3, &long, &[&long, &long[..2], &[]]);
    }

    #[test]
    #[should_panic(expected = "C6: node 0 changes two voters at once")]
    fn voters_change_one_at_a_time() {
        let mut log = log(&[(1, 1), (1, 2), (1, 3)]);
        log[2].voters = 0b001;
        correct_run().changes_voters(0, &log, &[&log, &log, &log]);
    }

    #[test]
    #[should_panic(expected = "C6: node 0 changes voters before the change before is committed")]
    fn a_voter_change_waits_for_the_previous_one() {
        let mut log = log(&[(1, 1), (1, 2), (1, 3)]);
        log[1].voters = 0b1111;
        log[2].voters = 0b0111;
        correct_run().changes_voters(0, &log, &[&log, &log, &log[..1]]);
    }

    #[test]
    #[should_panic(expected = "C3: node 1 exposes records that are not durable")]
    fn only_durable_records_are_exposed() {
        let log = log(&[(1, 1), (1, 2)]);
        correct_run().commits(1, E1, 2, &log, &[&log, &log[..1], &log]);
    }

    #[test]
    #[should_panic(expected = "C3: the leader of epoch 2 commits to 2")]
    fn only_records_of_the_leaders_epoch_commit() {
        correct_run().tells(1, E2, 2, &log(&[(1, 1), (1, 2), (2, 3)]), &[]);
    }

    #[test]
    #[should_panic(expected = "C4: the leader of epoch 2 lacks committed records")]
    fn a_leader_has_all_committed_records() {
        correct_run().leads(2, 1, E2, &log(&[(1, 1), (2, 9)]));
    }

    #[test]
    #[should_panic(expected = "C4: node 2 differs below the high watermark")]
    fn nodes_agree_below_the_high_watermark() {
        let other = log(&[(1, 1), (1, 7)]);
        correct_run().commits(2, E1, 2, &other, &[&[], &[], &other]);
    }

    #[test]
    #[should_panic(expected = "vote: node 2 voted twice in epoch 1")]
    fn a_vote_is_given_once() {
        correct_run().votes(2, E1, 1);
    }

    #[test]
    #[should_panic(expected = "log matching: two records at 1 in epoch 1")]
    fn offset_and_epoch_name_one_record() {
        correct_run().appended(1, &log(&[(1, 1), (1, 5)]));
    }

    #[test]
    #[should_panic(expected = "L1: epochs fell at 1")]
    fn epochs_rise_along_a_log() {
        Invariants::new(1, 0b1).appended(1, &log(&[(2, 1), (1, 2)]));
    }
}
