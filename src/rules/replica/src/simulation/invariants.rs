//! The invariants of any run, with their numbers in `docs/internals/guarantees.md`.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::{BrokerEpoch, LeaderEpoch, NodeId};

use super::Simulation;
use super::disk::Record;

#[derive(Default)]
pub(super) struct Invariants {
    /// Every record that a leader reported as committed, by offset.
    committed: Vec<Record>,
    pub acknowledged: BTreeSet<u64>,
    /// The node that appended as leader in each epoch.
    leaders: BTreeMap<LeaderEpoch, (NodeId, BrokerEpoch)>,
    /// The node whose disk was replaced.
    pub wiped: Option<NodeId>,
    /// The same, until the node registers: before that, the controller cannot know.
    pub unknown_wipe: Option<NodeId>,
    /// How often a follower lost its disk while the request to add it to the ISR was lost.
    pub wiped_while_joining: usize,
    pub truncations: u64,
    /// The number of unsynced records lost in crashes.
    pub lost: i64,
}

impl Invariants {
    /// No incarnation leads in an epoch that an earlier one led.
    pub(super) fn appends_in(
        &mut self,
        epoch: LeaderEpoch,
        node: NodeId,
        incarnation: BrokerEpoch,
    ) {
        let leader = self.leaders.entry(epoch).or_insert((node, incarnation));
        assert_eq!(
            *leader,
            (node, incarnation),
            "two leaders append in {epoch}"
        );
    }

    pub(super) fn committed(&self) -> usize {
        self.committed.len()
    }
}

impl Simulation {
    /// L2, L3, L6: all nodes agree on the committed records, and only a leader commits new ones.
    pub(super) fn note_committed(&mut self, index: usize) {
        let node = &self.nodes[index];
        let high_watermark = node.replica.high_watermark().offset().get();
        assert!(
            high_watermark <= self.counted(node),
            "{}: the high watermark {high_watermark} is not replicated yet",
            node.id
        );

        let below = &node.disk.records[..high_watermark as usize];
        let known = below.len().min(self.invariants.committed.len());
        assert_eq!(
            below[..known],
            self.invariants.committed[..known],
            "L2: {} differs",
            node.id
        );

        if below.len() > known {
            assert!(
                node.replica.is_leader(),
                "L6: follower {} has a higher high watermark than any leader",
                node.id
            );
            self.invariants.committed.extend_from_slice(&below[known..]);
        }
    }

    pub(super) fn check_invariants(&mut self) {
        let now = self.controller.now();
        let committed = &self.invariants.committed;
        let counted = |id: NodeId| {
            let node = &self.nodes[self.index_of(id)];
            &node.disk.records[..self.counted(node) as usize]
        };

        let has_all = |id: NodeId| counted(id).starts_with(committed);

        // A replica stays in the ELR while its disk is missing, since the disk may return. To lead
        // it has to enter the ISR, where there is no such exception.
        let has_its_disk = |id: &&NodeId| {
            now.directory_of(**id) == Some(self.nodes[self.index_of(**id)].directory)
        };
        for member in now.isr.iter().chain(now.elr.iter().filter(has_its_disk)) {
            assert!(
                has_all(*member) || self.invariants.unknown_wipe == Some(*member),
                "L4: {member} may lead but lacks committed records: {now:?}"
            );
        }

        assert!(
            now.isr.iter().all(|member| !now.elr.contains(member)),
            "L12: {now:?}"
        );

        for node in self.nodes.iter().filter(|node| node.runs()) {
            assert_eq!(node.replica.log_end(), node.disk_end());
            assert_eq!(node.replica.durable_end().offset().get(), node.disk.durable);
            let Some(leads) = node.replica.leadership() else {
                continue;
            };

            if leads.leader_epoch == now.leader_epoch && now.leader == Some(node.id) {
                assert!(
                    has_all(node.id),
                    "L3: {} leads but lacks committed records",
                    node.id
                );

                let assumes_whole_isr = now
                    .isr
                    .iter()
                    .all(|member| node.replica.may_be_in_sync(*member));
                assert!(
                    assumes_whole_isr,
                    "L5: {} assumes a smaller ISR than {now:?}",
                    node.id
                );
            }
        }

        let is_committed = |value: &u64| committed.iter().any(|record| record.value == *value);
        if let Some(newest) = self.invariants.acknowledged.last() {
            assert!(
                is_committed(newest),
                "L8: {newest} was acknowledged but is not committed"
            );
        }
    }

    /// Every replica has every acknowledged record at its committed offset.
    pub(super) fn check_final_state(&self) {
        let values: BTreeSet<u64> = self
            .invariants
            .committed
            .iter()
            .map(|record| record.value)
            .collect();
        assert!(self.invariants.acknowledged.is_subset(&values), "L8");

        for node in &self.nodes {
            assert!(
                node.disk.records.starts_with(&self.invariants.committed),
                "L8: {}",
                node.id
            );
        }
    }
}
