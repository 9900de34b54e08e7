//! Every instance of the Schema Registry has the versions that the records of its topic add up to
//! (K2), and knows the highest id ever used, also after compaction (K1).

use std::collections::BTreeMap;

use milena_batch::{Batch, Record};
use milena_probe::Digest;
use milena_types::{Offset, PartitionIndex, TopicId, TopicIdPartition};
use serde::Deserialize;

use super::replay::{Model, Replays};
use super::{AUDIT, Audit, Verdict};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "registry-state",
    promise: "Every instance of the Schema Registry has the versions and the highest id of all \
              records ever written",
    guarantees: &["K1", "K2"],
    observes: &[AUDIT],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(RegistryState::default())
}

#[derive(Default)]
struct RegistryState(Replays<Schemas>);

#[derive(Default)]
struct Schemas {
    versions: BTreeMap<(String, i32), Fields>,
    /// In the default context.
    highest_id: i32,
}

/// The fields of a key or a value in Confluent's format.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    keytype: String,
    subject: String,
    version: i32,
    id: i32,
    deleted: bool,
    schema: String,
}

impl Oracle for RegistryState {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        let (digest, &(topic_id, end)) = audit.of::<Option<Digest>, (Option<TopicId>, Offset)>()?;
        let digest = digest.as_ref()?;
        let history = audit.written.get(TopicIdPartition {
            topic_id: topic_id?,
            partition: PartitionIndex(0),
        })?;

        Some(
            self.0
                .check(audit, history, history.read_to(end)?, |model| {
                    let mut expected = Digest::default();
                    for ((subject, version), value) in &model.versions {
                        let name = format!("version {version} of {subject}");
                        expected.set(name, (value.id, value.deleted, &value.schema));
                    }
                    expected.set("the highest id", model.highest_id);
                    digest.compare(&expected)
                }),
        )
    }
}

impl Model for Schemas {
    fn apply(&mut self, _: &Batch, record: &Record) -> Result<(), String> {
        let parse =
            |json: &[u8]| serde_json::from_slice::<Fields>(json).map_err(|error| error.to_string());
        let key = parse(record.key.as_deref().unwrap_or_default())?;

        match (key.keytype.as_str(), &record.value) {
            ("SCHEMA", None) => _ = self.versions.remove(&(key.subject, key.version)),
            ("SCHEMA", Some(value)) => {
                let value = parse(value)?;
                if !key.subject.starts_with(":.") {
                    self.highest_id = self.highest_id.max(value.id);
                }
                self.versions.insert((key.subject, key.version), value);
            }
            ("DELETE_SUBJECT", Some(value)) => {
                let up_to = parse(value)?.version;
                for ((subject, version), value) in &mut self.versions {
                    value.deleted |= *subject == key.subject && *version <= up_to;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::state::examples::*;

    #[test]
    fn a_forgotten_id_is_reported() {
        on_a_node(async |node| {
            let key = br#"{"keytype":"SCHEMA","subject":"s","version":1}"#;
            let written = written("t-0", plain(key, br#"{"id":4,"schema":"x"}"#));
            let fired = |highest_id| {
                let mut digest = Digest::from_iter([("the highest id", highest_id)]);
                digest.set("version 1 of s", (4, false, "x"));
                let step = (Some(PARTITION.topic_id), Offset(1));
                fires(&node, &written, &[(&Some(digest), &step)])
            };

            assert!(fired(4).is_empty());
            assert_eq!(fired(3), ["registry-state"]);
        });
    }
}
