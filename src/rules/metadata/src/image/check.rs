//! The invariants of an image between two batches of records. Used by `expensive!` and the
//! simulator. The check reads the whole image, so decisions must never depend on it.

use std::collections::BTreeSet;

use milena_types::{NodeId, PartitionIndex};

use super::{ConfigResource, Image, Partition, Topic, metric_name, online_directory};
use crate::features::ELIGIBLE_LEADER_REPLICAS;

/// Returns an error with this message unless the condition holds.
macro_rules! hold {
    ($condition:expr, $($what:tt)+) => {
        if !$condition {
            return Err(format!($($what)+));
        }
    };
}

impl Image {
    /// Checks the invariants. Call it only between two batches. The error is one sentence.
    pub fn check(&self) -> Result<(), String> {
        self.check_names()?;
        self.check_brokers()?;
        self.check_reassigning()?;

        for topic in self.topics.values() {
            hold!(
                !topic.partitions.is_empty(),
                "topic {} has no partitions",
                topic.name
            );

            for (expected, (index, partition)) in (0..).zip(&topic.partitions) {
                hold!(
                    *index == PartitionIndex(expected),
                    "{} has a gap before {index}",
                    topic.name
                );

                let place = format!("{}-{index}", topic.name);
                check_replicas(&place, partition)?;
                self.check_leader(&place, partition)?;
                self.check_in_sync(&place, partition)?;
                self.check_eligible(&place, topic, partition)?;
            }
        }

        hold!(
            self.next_producer_id >= 0,
            "the next producer id is {}",
            self.next_producer_id
        );
        Ok(())
    }

    fn check_names(&self) -> Result<(), String> {
        hold!(
            self.names.len() == self.topics.len(),
            "the number of names differs from the number of topics"
        );

        for (name, id) in &self.names {
            let named = self.topics.get(id).map(|topic| &topic.name);
            hold!(
                named == Some(name),
                "{name} has the id {id}, which belongs to {named:?}"
            );
            hold!(
                !id.is_zero() && !id.is_reserved(),
                "{name} has the reserved id {id}"
            );

            if let Some(metric) = metric_name(name.as_str()) {
                let known = self
                    .metric_names
                    .get(&metric)
                    .is_some_and(|names| names.contains(name));
                hold!(known, "{name} is missing in the metric names of {metric}");
            }
        }

        let known: usize = self.metric_names.values().map(BTreeSet::len).sum();
        let expected = self
            .names
            .keys()
            .filter(|name| metric_name(name.as_str()).is_some())
            .count();
        hold!(
            known == expected,
            "{known} metric names are known instead of {expected}"
        );

        for (resource, overrides) in &self.configs {
            hold!(
                !overrides.is_empty(),
                "{resource:?} has an empty configuration"
            );

            let is_missing = resource.kind == ConfigResource::TOPIC
                && !self.names.contains_key(resource.name.as_str());
            hold!(!is_missing, "{resource:?} is configured but does not exist");
        }

        Ok(())
    }

    fn check_reassigning(&self) -> Result<(), String> {
        let mut expected = Vec::new();
        for topic in self.topics() {
            for (index, partition) in &topic.partitions {
                if partition.is_reassigning() {
                    expected.push((topic.name.clone(), *index));
                }
            }
        }

        hold!(
            self.reassigning.keys().eq(&expected),
            "the list of reassignments is not {expected:?}"
        );
        Ok(())
    }

    fn check_brokers(&self) -> Result<(), String> {
        let mut directories = BTreeSet::new();
        for (id, broker) in &self.brokers {
            hold!(
                *id == broker.id && id.get() >= 0,
                "broker {id} has the id {} in its registration",
                broker.id
            );
            hold!(
                broker.epoch.get() >= 0,
                "broker {id} has the epoch {}",
                broker.epoch
            );
            hold!(
                broker.epoch.get() <= broker.registered_at.0,
                "broker {id} has an epoch above its offset"
            );

            for dir in &broker.log_dirs {
                hold!(
                    directories.insert(*dir),
                    "directory {dir} is registered twice"
                );
            }
        }

        Ok(())
    }

    /// C9 and L12: the leader is unfenced and in the ISR, and a partition with an eligible replica
    /// has a leader.
    fn check_leader(&self, place: &str, partition: &Partition) -> Result<(), String> {
        let acceptable =
            |replica: NodeId| self.is_active(replica) && online_directory(self, partition, replica);
        let Some(leader) = partition.leader else {
            let candidates = if partition.isr.is_empty() {
                &partition.elr
            } else {
                &partition.isr
            };
            let unconfirmed = partition.unconfirmed();
            let able = candidates
                .iter()
                .find(|replica| acceptable(**replica) && !unconfirmed.contains(replica));
            hold!(
                able.is_none(),
                "C9: {place} has no leader though {able:?} could lead: {partition:?}"
            );
            return Ok(());
        };

        let fenced = self.broker(leader).is_none_or(|broker| broker.fenced);
        hold!(!fenced, "C9: {place} is led by {leader}, which is fenced");
        hold!(
            partition.isr.contains(&leader),
            "L12: {place} is led by {leader} outside its ISR"
        );
        Ok(())
    }

    /// L11: a broker that is fenced or shutting down is in no ISR (KIP-841). Without the ELR, the
    /// ISR of a partition without a leader keeps its last members.
    fn check_in_sync(&self, place: &str, partition: &Partition) -> Result<(), String> {
        let inactive = partition
            .isr
            .iter()
            .find(|replica| !self.is_active(**replica));
        if let Some(replica) = inactive
            && partition.leader.is_some()
        {
            return Err(format!(
                "L11: {replica} is fenced or shutting down, and in the ISR of {place}"
            ));
        }
        Ok(())
    }

    /// L12 for the ELR, if the feature is enabled.
    fn check_eligible(
        &self,
        place: &str,
        topic: &Topic,
        partition: &Partition,
    ) -> Result<(), String> {
        if self.feature(ELIGIBLE_LEADER_REPLICAS) == 0 {
            return Ok(());
        }

        let min = self
            .min_insync_replicas(topic.name.as_str())
            .min(partition.replicas.len());
        let enough = partition.isr.len() >= min;
        hold!(
            !enough || partition.elr.is_empty(),
            "L12: {place} has an ELR beside an ISR of {min} or more"
        );
        Ok(())
    }
}

fn check_replicas(place: &str, partition: &Partition) -> Result<(), String> {
    let replicas: BTreeSet<NodeId> = partition.replicas.iter().copied().collect();
    hold!(!replicas.is_empty(), "{place} has no replicas");
    hold!(
        replicas.len() == partition.replicas.len(),
        "{place} has a replica twice: {partition:?}"
    );
    hold!(
        partition.directories.len() == replicas.len(),
        "{place} does not have one directory per replica"
    );

    for (what, members) in [("ISR", &partition.isr), ("ELR", &partition.elr)] {
        let set: BTreeSet<NodeId> = members.iter().copied().collect();
        hold!(
            set.len() == members.len(),
            "{place} has a member twice in its {what}: {partition:?}"
        );
        hold!(
            set.is_subset(&replicas),
            "L12: the {what} of {place} is not part of its replicas: {partition:?}"
        );
    }

    for (what, members) in [
        ("adding", &partition.adding),
        ("removing", &partition.removing),
    ] {
        let within = members.iter().all(|member| replicas.contains(member));
        hold!(
            within,
            "{place} has {what} replicas that are not among its replicas: {partition:?}"
        );
    }

    let both = partition
        .adding
        .iter()
        .any(|replica| partition.removing.contains(replica));
    hold!(
        !both,
        "{place} has a replica that is both adding and removing: {partition:?}"
    );

    let disjoint = partition
        .elr
        .iter()
        .all(|replica| !partition.isr.contains(replica));
    hold!(
        disjoint,
        "L12: {place} has a replica in both ISR and ELR: {partition:?}"
    );
    hold!(
        partition.leader_epoch.get() >= 0,
        "{place} has a negative leader epoch"
    );

    // Every leader change is also a partition change, and both epochs start at zero.
    let counted = partition.partition_epoch.get() >= partition.leader_epoch.get();
    hold!(
        counted,
        "C10: {place} has a leader epoch above its partition epoch: {partition:?}"
    );
    Ok(())
}
