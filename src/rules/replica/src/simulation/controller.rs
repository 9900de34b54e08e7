//! A simple controller with the registrations of the brokers and the partition. It follows the
//! rules of `metadata` (KIP-966), without unclean elections. Its log is what the replicas see, in
//! order.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_types::{BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, PartitionEpoch};

use super::MIN_ISR;
use crate::{ActiveBrokers, Alteration, Altered};

#[derive(Clone, Copy, Debug)]
struct Broker {
    epoch: BrokerEpoch,
    active: bool,
    /// The disk that the broker has.
    disk: u64,
}

/// The partition's registration and the active brokers, at one offset of the metadata log.
#[derive(Clone, Debug)]
pub(super) struct MetadataEntry {
    pub leader: Option<NodeId>,
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: PartitionEpoch,
    pub isr: Vec<NodeId>,
    pub elr: Vec<NodeId>,
    pub active: Arc<ActiveBrokers>,
    /// The broker epochs of all brokers, active or not.
    pub epochs: BTreeMap<NodeId, BrokerEpoch>,
}

pub(super) struct Controller {
    replicas: Vec<NodeId>,
    brokers: BTreeMap<NodeId, Broker>,
    /// The disk on which each replica is known to have the partition.
    disks: BTreeMap<NodeId, u64>,
    /// The last leader, while there is none.
    last_known: Option<NodeId>,
    next_epoch: i64,
    pub(super) log: Vec<MetadataEntry>,
}

impl Controller {
    pub(super) fn new(replicas: Vec<NodeId>) -> Controller {
        let first = MetadataEntry {
            leader: None,
            leader_epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(0),
            isr: replicas.clone(),
            elr: Vec::new(),
            active: Arc::default(),
            epochs: BTreeMap::new(),
        };

        let disks = replicas.iter().map(|replica| (*replica, 0)).collect();
        Controller {
            replicas,
            brokers: BTreeMap::new(),
            disks,
            last_known: None,
            next_epoch: 1,
            log: vec![first],
        }
    }

    pub(super) fn now(&self) -> &MetadataEntry {
        self.log.last().expect("the log is never empty")
    }

    pub(super) fn replicas(&self) -> &[NodeId] {
        &self.replicas
    }

    /// A broker has started. Unless it shut down in order, it loses its place in the ISR and ELR.
    pub(super) fn register(&mut self, node: NodeId, disk: u64, orderly: bool) -> BrokerEpoch {
        let epoch = BrokerEpoch(self.next_epoch);
        self.next_epoch += 1;

        self.brokers.insert(
            node,
            Broker {
                epoch,
                active: false,
                disk,
            },
        );

        if self.now().epochs.contains_key(&node) {
            let unclean = if orderly { None } else { Some(node) };
            self.change(self.without(node), unclean);
        } else {
            self.change(self.now().isr.clone(), None);
        }

        epoch
    }

    fn without(&self, node: NodeId) -> Vec<NodeId> {
        self.now()
            .isr
            .iter()
            .copied()
            .filter(|member| *member != node)
            .collect()
    }

    /// A broker that has read its own registration becomes active.
    pub(super) fn unfence(&mut self, node: NodeId, epoch: BrokerEpoch) {
        if let Some(broker) = self.brokers.get_mut(&node)
            && broker.epoch == epoch
        {
            broker.active = true;
            self.change(self.now().isr.clone(), None);
        }
    }

    /// A broker sent no heartbeats for too long, or shuts down.
    pub(super) fn fence(&mut self, node: NodeId) {
        if let Some(broker) = self.brokers.get_mut(&node)
            && broker.active
        {
            broker.active = false;
            self.change(self.without(node), None);
        }
    }

    pub(super) fn alter_partition(
        &mut self,
        from: NodeId,
        epoch: BrokerEpoch,
        request: &Alteration,
    ) -> Result<Altered, ErrorCode> {
        let &MetadataEntry {
            leader,
            leader_epoch,
            partition_epoch,
            ..
        } = self.now();

        if self
            .brokers
            .get(&from)
            .is_none_or(|broker| broker.epoch != epoch)
        {
            return Err(ErrorCode::StaleBrokerEpoch);
        }

        if request.leader_epoch > leader_epoch || request.partition_epoch > partition_epoch {
            return Err(ErrorCode::NotController);
        }
        if request.leader_epoch < leader_epoch {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        if leader != Some(from) {
            return Err(ErrorCode::InvalidRequest);
        }
        if request.partition_epoch < partition_epoch {
            return Err(ErrorCode::InvalidUpdateVersion);
        }

        for (node, seen) in &request.isr {
            let broker = self.brokers.get(node).filter(|broker| broker.active);
            if !broker.is_some_and(|broker| seen.get() < 0 || broker.epoch == *seen) {
                return Err(ErrorCode::IneligibleReplica);
            }
        }

        for (node, _) in &request.isr {
            self.disks.insert(*node, self.brokers[node].disk);
        }
        self.change(request.isr.iter().map(|(node, _)| *node).collect(), None);

        let now = self.now();
        assert_eq!(
            now.leader,
            Some(from),
            "an ISR change does not change the leader"
        );
        Ok(Altered {
            leader_epoch: now.leader_epoch,
            partition_epoch: now.partition_epoch,
            isr: now.isr.clone(),
        })
    }

    /// Logs the registration with the new `isr`, and elects a leader if needed. The replica
    /// `unclean` may have lost records, so it leaves both ISR and ELR.
    fn change(&mut self, mut isr: Vec<NodeId>, unclean: Option<NodeId>) {
        let mut next = self.now().clone();
        let before = next.clone();
        let acceptable = |node: &NodeId| {
            let broker = self.brokers.get(node).filter(|broker| broker.active);
            broker.is_some_and(|broker| broker.disk == self.disks[node])
        };
        isr.retain(|node| Some(*node) != unclean);

        let mut elr = Vec::new();
        if isr.len() < MIN_ISR {
            for node in &self.replicas {
                let was_eligible = before.elr.contains(node) || before.isr.contains(node);
                if was_eligible && !isr.contains(node) && Some(*node) != unclean {
                    elr.push(*node);
                }
            }
        }

        let may_lead = |node: &&NodeId| {
            let is_candidate = isr.contains(node) || (isr.is_empty() && elr.contains(node));
            is_candidate && acceptable(node)
        };
        let clean = before
            .leader
            .iter()
            .chain(&self.replicas)
            .find(may_lead)
            .copied();
        let last = self
            .last_known
            .filter(|node| isr.is_empty() && elr.is_empty() && acceptable(node));
        next.leader = clean.or(last);

        match next.leader {
            Some(leader) if !isr.contains(&leader) => {
                elr.retain(|node| *node != leader);
                isr = vec![leader];
            }
            Some(_) => {}
            None => self.last_known = self.last_known.or(before.leader),
        }

        if next.leader.is_some() {
            self.last_known = None;
        }

        if next.leader != before.leader {
            next.leader_epoch = next.leader_epoch.next();
        }

        next.isr = isr;
        next.elr = elr;
        if next.leader != before.leader || next.isr != before.isr || next.elr != before.elr {
            next.partition_epoch = next.partition_epoch.next();
        }

        let mut active = ActiveBrokers::new();
        for (&node, broker) in &self.brokers {
            next.epochs.insert(node, broker.epoch);
            if broker.active {
                active.insert(node, broker.epoch);
            }
        }
        next.active = Arc::new(active);

        self.log.push(next);
    }
}
