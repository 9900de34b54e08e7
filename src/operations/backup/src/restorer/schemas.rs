//! Checks that topics which come back without their registry find their schemas in the new one. A
//! record has only the id of its schema, and each registry counts for itself.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::StreamExt;
use milena_client::{
    Client, FetchOptions, Isolation, OffsetSpec, PartitionIndex, Record, TopicName,
};
use serde_json::{Value, json};

use super::plan::Plan;
use crate::archive::Archive;
use crate::error::{Error, Result, refuse};
use crate::format::{Extent, SavedTopic, pack_keys};
use crate::packs;

/// A registry keeps all its records in one partition.
const PARTITION: PartitionIndex = PartitionIndex(0);

/// The schemas of a registry by subject and version, each with its id and its definition.
#[derive(Default)]
struct Registry(BTreeMap<(String, i64), (i64, String)>);

pub(super) async fn check(target: &Client, archive: &Archive, plan: &Plan) -> Result<()> {
    for (name, topic) in &plan.other_registries {
        let saved = Registry::saved(archive, plan, topic).await?;
        let mut needed = Vec::new();
        for topic in plan.topics.values() {
            let subjects = ["key", "value"].map(|part| format!("{}-{part}", topic.old_name));
            let is_used = |id: &i64| {
                topic
                    .saved
                    .logs
                    .iter()
                    .any(|log| plan.survey.logs[&log.id].schema_ids.contains(id))
            };
            let of_topic = saved
                .0
                .iter()
                .filter(|((subject, _), (id, _))| subjects.contains(subject) || is_used(id));
            needed.extend(of_topic.map(|(_, schema)| (&topic.old_name, schema)));
        }
        if needed.is_empty() {
            continue;
        }

        let live = BTreeSet::from_iter(Registry::live(target, name).await?.0.into_values());
        if let Some((topic, (id, _))) = needed
            .into_iter()
            .find(|(_, schema)| !live.contains(*schema))
        {
            return refuse(format!(
                "{topic} uses the schema with id {id}, and {name} of this cluster has another one or \
                 none, so readers would misread it: restore {name} too, if need be with --as for a \
                 second registry, and confirm with --without-schemas"
            ));
        }
    }
    Ok(())
}

impl Registry {
    async fn saved(archive: &Archive, plan: &Plan, topic: &SavedTopic) -> Result<Registry> {
        let mut registry = Registry::default();
        let Some(log) = topic.logs.first() else {
            return Ok(registry);
        };

        let mut position = log.start;
        let is_wanted = |extent: &Extent| extent.log == log.id && extent.to > log.start;
        let mut packs = packs::read(archive, pack_keys(plan.id.series, &plan.runs), &is_wanted);
        while position < log.end {
            let Some(pack) = packs.next().await.transpose()? else {
                return refuse("the saved schemas are damaged; confirm with --without-schemas");
            };
            for (extent, bytes) in pack.extents {
                let Some(bytes) = bytes.filter(|_| extent.from <= position) else {
                    continue;
                };
                for batch in packs::batches(&pack.key, bytes)? {
                    registry.add(&packs::records(&batch)?);
                }
                position = extent.to;
            }
        }
        Ok(registry)
    }

    async fn live(target: &Client, name: &str) -> Result<Registry> {
        let mut registry = Registry::default();
        let topic = TopicName::new(name).map_err(|error| Error::Refused(error.to_string()))?;
        if !target.list_topics().await?.topics.contains_key(name) {
            return Ok(registry);
        }

        let offset =
            |spec| target.list_offsets(&topic, PARTITION, spec, Isolation::ReadUncommitted);
        let mut next = offset(OffsetSpec::Earliest).await?.offset;
        let end = offset(OffsetSpec::Latest).await?.offset;
        while next < end {
            let fetched = target
                .fetch(&topic, PARTITION, next, &FetchOptions::default())
                .await?;
            registry.add(&fetched.records);
            next = fetched.next_offset;
        }
        Ok(registry)
    }

    fn add(&mut self, records: &[Record]) {
        let parse = |bytes: Option<&[u8]>| {
            serde_json::from_slice::<Value>(bytes.unwrap_or_default()).unwrap_or_default()
        };
        for record in records {
            let key = parse(record.key.as_deref());
            let (Some("SCHEMA"), Some(subject), Some(version)) = (
                key["keytype"].as_str(),
                key["subject"].as_str(),
                key["version"].as_i64(),
            ) else {
                continue;
            };

            let place = (subject.to_owned(), version);
            let value = parse(record.value.as_deref());
            let references = value["references"].as_array().cloned().unwrap_or_default();
            match value["id"].as_i64() {
                Some(id) => self.0.insert(
                    place,
                    (id, json!([value["schema"], references]).to_string()),
                ),
                None => self.0.remove(&place),
            };
        }
    }
}
