//! The Schema Registry loses no acknowledged version. Neither a retry nor the compaction of its
//! topic adds one, or brings back a subject that was deleted (K2).

use std::collections::{BTreeMap, BTreeSet};

use crate::observation::{Observation, OfCompanion, SchemaVersion};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "registry-lost",
    promise: "Every registry has each acknowledged version once, and none of a deleted subject",
    guarantees: &["K2"],
    observes: &["Registry"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(RegistryLost::default())
}

#[derive(Default)]
struct RegistryLost {
    /// The versions that no client deletes, and when each was acknowledged.
    kept: BTreeMap<SchemaVersion, u64>,
    /// The deleted subjects, and when each deletion was acknowledged.
    deleted: BTreeMap<String, u64>,
}

impl RegistryLost {
    fn check(&self, instance: &str, asked: u64, versions: &[SchemaVersion]) -> Result<(), String> {
        for (version, acknowledged) in &self.kept {
            if *acknowledged <= asked && !versions.contains(version) {
                return Err(format!("{instance} lacks the acknowledged {version}"));
            }
        }

        // Clients send each schema to one subject only.
        let mut schemas = BTreeSet::new();
        for version in versions {
            if !schemas.insert(&version.schema) {
                return Err(format!("{instance} has the schema of {version} twice"));
            }

            let deleted = self.deleted.get(&version.subject);
            if deleted.is_some_and(|acknowledged| *acknowledged <= asked) {
                return Err(format!("{instance} has {version} after its deletion"));
            }
        }
        Ok(())
    }
}

impl Oracle for RegistryLost {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        let Observation::Companion(event) = seen else {
            return Ok(());
        };

        match event {
            OfCompanion::Registered {
                version,
                is_kept: true,
                ..
            } => {
                self.kept.insert(version.clone(), tick);
            }
            OfCompanion::SubjectDeleted(subject) => {
                self.deleted.insert(subject.clone(), tick);
            }
            OfCompanion::SchemasListed {
                instance,
                asked,
                versions,
            } => self.check(instance, *asked, versions)?,
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::companion::fires;

    fn version(version: i32) -> SchemaVersion {
        SchemaVersion {
            subject: "orders".to_owned(),
            version,
            id: 1,
            schema: "a".to_owned(),
        }
    }

    fn listed(numbers: &[i32]) -> OfCompanion {
        OfCompanion::SchemasListed {
            instance: "registry1".to_owned(),
            asked: 1,
            versions: numbers.iter().copied().map(version).collect(),
        }
    }

    #[test]
    fn an_acknowledged_version_is_there_once() {
        let registered = || OfCompanion::Registered {
            asked: 0,
            version: version(1),
            is_kept: true,
        };
        assert!(fires([registered(), listed(&[1])]).is_empty());
        assert_eq!(fires([registered(), listed(&[])]), ["registry-lost"]);
        assert_eq!(fires([registered(), listed(&[1, 2])]), ["registry-lost"]);
    }

    #[test]
    fn a_deleted_subject_stays_away() {
        let deleted = || OfCompanion::SubjectDeleted("orders".to_owned());
        assert!(fires([deleted(), listed(&[])]).is_empty());
        assert_eq!(fires([deleted(), listed(&[1])]), ["registry-lost"]);
    }
}
