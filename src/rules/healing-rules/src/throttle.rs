//! Makes the throttle match the moves of the ledger, whatever it was before.
//!
//! Healing sets the rates of single brokers, and the commands set those of all brokers, so neither
//! removes the other's. A rate is healing's only while a note beside it has the same value. A rate
//! that someone else has set, for the broker or for all, stays and throttles healing too.

use std::collections::{BTreeMap, BTreeSet};

use crate::placement::PlannedMove;
use crate::placement::throttle::{LISTS, Marks, RATES, entries_for};
use milena_metadata::{ConfigResource, Image};
use milena_types::NodeId;
use milena_wire::Str;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::metadata_record::MetadataRecord;

/// The note for each of [`RATES`].
const NOTES: [&str; 2] = [
    "milena.throttle.healing.leader.rate",
    "milena.throttle.healing.follower.rate",
];
/// Kafka cannot describe a longer value.
const VALUE_BYTES_MAX: usize = i16::MAX as usize;
/// The most topics that one step cleans up.
const MARKED_MAX: usize = 1_000;

/// The topics with entries of healing. A command that has read a list can write them back at any
/// time, so the ledger does not know them all.
pub(crate) fn marked_topics(image: &Image) -> BTreeSet<String> {
    let is_marked = |topic: &&str| {
        let overrides = image.topic_overrides(topic);
        let mut lists = LISTS.iter().filter_map(|key| overrides.get(*key));
        lists.any(|list| Marks::HEALING.are_in(list))
    };
    let marked = image.configured(ConfigResource::TOPIC).filter(is_marked);
    marked.take(MARKED_MAX).map(str::to_owned).collect()
}

/// The records that list the replicas of `moves`, and no others of the `marked` topics.
pub(crate) fn list_records(
    image: &Image,
    moves: &[PlannedMove],
    marked: &BTreeSet<String>,
) -> Vec<MetadataRecord> {
    let entries = entries_for(moves);
    let mut topics = BTreeSet::from_iter(marked.iter().map(String::as_str));
    topics.extend(entries.keys().map(|topic| topic.as_str()));

    let mut records = Vec::new();
    for topic in topics {
        let resource = ConfigResource::topic(topic);
        let own = entries.get(topic).cloned().unwrap_or_default();
        for (key, own) in LISTS.into_iter().zip(own) {
            let list = image
                .overrides(&resource)
                .get(key)
                .map_or("", String::as_str);
            let wanted = Marks::HEALING.replace(list, &own);
            if wanted.len() <= VALUE_BYTES_MAX {
                records.extend(set(image, &resource, key, &wanted));
            }
        }
    }
    records
}

/// The records that limit the brokers of `moves` to `rate` or their `lowered` one, and no others.
pub(crate) fn rate_records(
    image: &Image,
    moves: &[PlannedMove],
    rate: u64,
    lowered: &BTreeMap<NodeId, u64>,
) -> Vec<MetadataRecord> {
    let replicas = moves
        .iter()
        .flat_map(|planned| planned.from.iter().chain(&planned.to));
    let busy: BTreeSet<NodeId> = replicas.copied().collect();

    let configured = image.configured(ConfigResource::BROKER);
    let mut brokers = busy.clone();
    brokers.extend(configured.filter_map(|name| name.parse().ok().map(NodeId)));

    let mut records = Vec::new();
    for id in brokers {
        let rate = lowered.get(&id).unwrap_or(&rate).to_string();
        let resource = ConfigResource::broker(id);
        let overrides = image.overrides(&resource);
        for (key, note) in RATES.into_iter().zip(NOTES) {
            let is_foreign =
                overrides.contains_key(key) && overrides.get(key) != overrides.get(note);
            if is_foreign {
                records.extend(set(image, &resource, note, ""));
                continue;
            }

            let is_needed = busy.contains(&id) && !image.cluster_overrides().contains_key(key);

            // In this order, a decision that is cut short leaves no new rate without its note.
            if is_needed {
                records.extend(set(image, &resource, note, &rate));
                records.extend(set(image, &resource, key, &rate));
            } else {
                records.extend(set(image, &resource, key, ""));
                records.extend(set(image, &resource, note, ""));
            }
        }
    }
    records
}

/// The record that sets `key`, or removes it if `value` is empty. `None` if nothing changes.
pub(crate) fn set(
    image: &Image,
    resource: &ConfigResource,
    key: &str,
    value: &str,
) -> Option<MetadataRecord> {
    let stored = image
        .overrides(resource)
        .get(key)
        .map_or("", String::as_str);
    if stored == value {
        return None;
    }

    Some(MetadataRecord::Config(ConfigRecord {
        resource_type: resource.kind,
        resource_name: Str::copy_from(&resource.name),
        name: Str::copy_from(key),
        value: (!value.is_empty()).then(|| Str::copy_from(value)),
        ..Default::default()
    }))
}
