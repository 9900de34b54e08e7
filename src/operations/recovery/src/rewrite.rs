//! Turns the old metadata into the new, and notes what may be lost. Pure.
//!
//! The old quorum may have decided more than any survivor knows, and clients remember some of it. So
//! every counter skips far more values than that quorum can have used. It skips further by the plan's
//! checksum: if two halves of a cluster are recovered apart, their records must not look the same.

use std::collections::{BTreeMap, BTreeSet};

use milena_metadata::{ConfigResource, ELIGIBLE_LEADER_REPLICAS, LeaderRecovery};
use milena_types::internal_topics::is_internal;
use milena_types::{NodeId, PartitionIndex, TopicId};
use milena_wire::Str;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::messages::partition_record::PartitionRecord;
use milena_wire::messages::producer_ids_record::ProducerIdsRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::election::{Survivor, elect};
use crate::error::{RecoveryError, unless_used_up};
use crate::source::Source;
use crate::survey::Log;
use crate::warning::Warning;

const SKIPPED_EPOCHS: u32 = 1_000_000;
const SKIPPED_PRODUCER_IDS: i64 = 1_000_000_000_000;
/// Keeps the ids of all recoveries below 2^53, which JavaScript can still count.
const PRODUCER_IDS_PER_CHECKSUM: i64 = 1_000;

pub(crate) struct Rewrite<'a> {
    pub warnings: BTreeMap<Warning, BTreeSet<String>>,
    /// The logs of replicas that end with other records than the chosen log.
    pub diverged: BTreeSet<Log>,
    source: &'a Source<'a>,
    checksum: u32,
    /// The logs that no partition has claimed yet, by topic and name.
    unclaimed: BTreeMap<(TopicId, String), Vec<Survivor<'a>>>,
    /// The new settings, by topic and key.
    settings: BTreeMap<(&'a str, &'static str), &'static str>,
}

impl<'a> Rewrite<'a> {
    pub fn new(source: &'a Source<'a>, checksum: u32) -> Rewrite<'a> {
        let mut unclaimed: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for survey in source.surveys {
            for log in &survey.logs {
                let survivors = unclaimed
                    .entry((log.topic_id, log.name.clone()))
                    .or_default();
                survivors.push(Survivor {
                    node: survey.node,
                    log,
                });
            }
        }

        Rewrite {
            warnings: BTreeMap::new(),
            diverged: BTreeSet::new(),
            source,
            checksum,
            unclaimed,
            settings: BTreeMap::new(),
        }
    }

    /// Switches retention off, because a lost change may have made it longer.
    pub fn hold_retention(&mut self) {
        const DELETES_ON_DISABLE: &str = "remote.log.delete.on.disable";

        let image = self.source.image();
        let topics = image.topics().map(|topic| topic.name.as_str());
        for topic in topics.filter(|topic| !is_internal(topic)) {
            self.set(topic, "retention.ms", "-1");
            self.set(topic, "retention.bytes", "-1");
            if image
                .topic_overrides(topic)
                .contains_key(DELETES_ON_DISABLE)
            {
                self.set(topic, DELETES_ON_DISABLE, "false");
            }
        }
    }

    /// The records of the new snapshot.
    pub fn records(&mut self) -> Result<Vec<MetadataRecord>, RecoveryError> {
        let image = self.source.image();
        let mut records = Vec::new();
        for record in image.to_records() {
            match record {
                // The survivors register again, and heartbeats of the others find no registration.
                MetadataRecord::RegisterBroker(_) | MetadataRecord::RegisterController(_) => {}
                MetadataRecord::ProducerIds(_) => {}
                MetadataRecord::Partition(old) => {
                    records.push(MetadataRecord::Partition(self.partition(&old)?))
                }
                other => records.push(other),
            }
        }

        records.push(MetadataRecord::ProducerIds(self.producer_ids()?));
        for (&(topic, key), &value) in &self.settings {
            records.push(MetadataRecord::Config(ConfigRecord {
                resource_type: ConfigResource::TOPIC,
                resource_name: Str::copy_from(topic),
                name: Str::from(key),
                value: Some(Str::from(value)),
                ..Default::default()
            }));
        }

        for survivor in std::mem::take(&mut self.unclaimed).values().flatten() {
            self.warn_of_log(Warning::Stray, survivor);
        }
        for (name, mirror) in image.mirrors() {
            self.warn(Warning::Mirror, format!("{name}: {:?}", mirror.phase));
        }
        Ok(records)
    }

    fn producer_ids(&self) -> Result<ProducerIdsRecord, RecoveryError> {
        let known = self
            .source
            .images
            .iter()
            .map(|image| image.next_producer_id().get());
        let skipped = SKIPPED_PRODUCER_IDS + i64::from(self.checksum) * PRODUCER_IDS_PER_CHECKSUM;
        Ok(ProducerIdsRecord {
            broker_id: -1,
            broker_epoch: -1,
            next_producer_id: unless_used_up(known.fold(0, i64::max).checked_add(skipped))?,
            ..Default::default()
        })
    }

    fn partition(&mut self, old: &PartitionRecord) -> Result<PartitionRecord, RecoveryError> {
        let image = self.source.image();
        let topic = image
            .topic_by_id(old.topic_id)
            .expect("the record comes from this image");
        let topic = topic.name.as_str();
        let name = format!("{topic}-{}", old.partition_id);
        let survivors = self
            .unclaimed
            .remove(&(old.topic_id, name.clone()))
            .unwrap_or_default();

        let winners = elect(old, &survivors);
        let mut new = waiting_for(old, &winners, image.feature(ELIGIBLE_LEADER_REPLICAS) > 0);
        new.leader_epoch = self.next_epoch(old, &survivors)?;
        new.partition_epoch = new.leader_epoch;

        // An unclean election would take whichever replica starts first.
        let surveys = self.source.surveys;
        let mut controllers = surveys.iter().flat_map(|survey| &survey.setup.controller);
        let by_default = controllers.any(|controller| controller.elects_uncleanly);
        let has_worse_replica = new
            .replicas
            .iter()
            .any(|replica| !is_among(&winners, *replica));
        if has_worse_replica && image.allows_unclean_election(topic, by_default) {
            self.set(topic, "unclean.leader.election.enable", "false");
        }

        let min_in_sync = image.min_insync_replicas(topic).min(new.replicas.len());
        let present = surveys
            .iter()
            .filter(|survey| new.replicas.contains(&survey.node));
        if present.count() < min_in_sync {
            self.warn(Warning::UnderMinIsr, topic.to_owned());
        }

        let Some(Survivor { log: chosen, .. }) = winners.first() else {
            self.warn(Warning::NoLog, name);
            return Ok(new);
        };
        if let Some(warning) = loss(old, &survivors, min_in_sync) {
            self.warn(warning, format!("{name} from offset {}", chosen.end));
        }
        self.compare(chosen, &survivors, &new.replicas);
        Ok(new)
    }

    /// A value above all leader epochs and partition epochs of the partition.
    fn next_epoch(
        &self,
        old: &PartitionRecord,
        survivors: &[Survivor],
    ) -> Result<i32, RecoveryError> {
        let in_logs = survivors
            .iter()
            .filter_map(|survivor| survivor.log.last_epoch());
        let mut highest = in_logs.fold(0, i32::max);
        for image in &self.source.images {
            if let Some(known) = image.partition(old.topic_id, PartitionIndex(old.partition_id)) {
                highest = highest
                    .max(known.leader_epoch.get())
                    .max(known.partition_epoch.get());
            }
        }
        unless_used_up(
            highest.checked_add_unsigned(SKIPPED_EPOCHS + self.checksum % SKIPPED_EPOCHS),
        )
    }

    /// Notes where the other logs disagree with the `chosen` one.
    fn compare(&mut self, chosen: &Log, survivors: &[Survivor], replicas: &[i32]) {
        for survivor in survivors {
            if !replicas.contains(&survivor.node) {
                self.warn_of_log(Warning::Stray, survivor);
            } else if !chosen.continues(survivor.log) {
                self.warn_of_log(Warning::Diverged, survivor);
                self.diverged.insert(survivor.log.clone());
            }

            let Log { name, start, .. } = survivor.log;
            if *start > chosen.start {
                self.warn(Warning::Undeleted, format!("{name} below offset {start}"));
            }
        }
    }

    fn set(&mut self, topic: &'a str, key: &'static str, value: &'static str) {
        let before = self.source.image().topic_overrides(topic).get(key);
        let before = before.map_or("not set", String::as_str);
        if before != value {
            self.settings.insert((topic, key), value);
            self.warn(
                Warning::Setting,
                format!("{topic}: {key}={value}, was {before}"),
            );
        }
    }

    fn warn(&mut self, warning: Warning, subject: String) {
        self.warnings.entry(warning).or_default().insert(subject);
    }

    fn warn_of_log(&mut self, warning: Warning, Survivor { node, log }: &Survivor) {
        self.warn(warning, format!("{} on node {node}", log.name));
    }
}

/// The partition as it would be if `winners` had been the last to stop: the controller elects the
/// first of them that returns.
fn waiting_for(old: &PartitionRecord, winners: &[Survivor], has_elr: bool) -> PartitionRecord {
    let mut new = PartitionRecord {
        leader: NodeId::NONE.get(),
        leader_recovery_state: LeaderRecovery::Recovered.code(),
        isr: Vec::new(),
        eligible_leader_replicas: None,
        last_known_elr: None,
        ..old.clone()
    };

    for Survivor { node, log } in winners {
        match new.replicas.iter().position(|replica| replica == node) {
            Some(index) => new.directories[index] = log.directory,
            None => {
                new.replicas.push(*node);
                new.directories.push(log.directory);
            }
        }
    }

    let mut eligible = new.replicas.clone();
    eligible.retain(|replica| is_among(winners, *replica));
    match eligible.first().copied() {
        Some(first) if has_elr => {
            new.last_known_elr = Some(vec![first]);
            new.eligible_leader_replicas = Some(eligible);
        }
        // A second member would still be in the ISR, and down, when the first one leads.
        Some(first) => new.isr = vec![first],
        None => {}
    }
    new
}

/// Whether acknowledged records may be missing in all `survivors`.
fn loss(old: &PartitionRecord, survivors: &[Survivor], min_in_sync: usize) -> Option<Warning> {
    let lost = old
        .replicas
        .iter()
        .filter(|replica| !is_among(survivors, **replica))
        .count();

    if lost > 0 && !survivors.iter().any(|survivor| survivor.was_in_sync(old)) {
        Some(Warning::NoneInSync)
    } else {
        (lost >= min_in_sync).then_some(Warning::TooFewLeft)
    }
}

fn is_among(survivors: &[Survivor], node: i32) -> bool {
    survivors.iter().any(|survivor| survivor.node == node)
}
