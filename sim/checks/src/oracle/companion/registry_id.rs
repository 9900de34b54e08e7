//! An id of the Schema Registry never names two schemas, not even after a deletion. No instance
//! hands out an id before it has read its topic to the end, so a new schema gets an id above all
//! that were in use when it was sent (K1).

use std::collections::BTreeMap;

use crate::observation::{Observation, OfCompanion};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "registry-id",
    promise: "An id never names two schemas, and a new schema gets an id above all earlier ones",
    guarantees: &["K1"],
    observes: &["Registry"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(RegistryId::default())
}

#[derive(Default)]
struct RegistryId {
    /// The schema of every id that was ever shown, and when it was first shown.
    schemas: BTreeMap<i32, (String, u64)>,
}

impl RegistryId {
    fn shown(&mut self, id: i32, schema: &str, tick: u64) -> Result<(), String> {
        let (first, _) = self
            .schemas
            .entry(id)
            .or_insert_with(|| (schema.to_owned(), tick));
        if first != schema {
            return Err(format!("id {id} names {first} and {schema}"));
        }
        Ok(())
    }

    /// The highest id that was shown up to `tick`.
    fn highest_at(&self, tick: u64) -> Option<i32> {
        let mut highest_first = self.schemas.iter().rev();
        let (id, _) = highest_first.find(|(_, (_, shown))| *shown <= tick)?;
        Some(*id)
    }
}

impl Oracle for RegistryId {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        let Observation::Companion(event) = seen else {
            return Ok(());
        };

        match event {
            OfCompanion::Registered { asked, version, .. } => {
                self.shown(version.id, &version.schema, tick)?;
                if let Some(highest) = self.highest_at(*asked)
                    && version.id <= highest
                {
                    return Err(format!("{version} is new, but id {highest} was in use"));
                }
            }
            OfCompanion::SchemaShown { id, schema } => self.shown(*id, schema, tick)?,
            OfCompanion::SchemasListed { versions, .. } => {
                for version in versions {
                    self.shown(version.id, &version.schema, tick)?;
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
    use crate::observation::SchemaVersion;
    use crate::oracle::companion::fires;

    fn registered(asked: u64, id: i32, schema: &str) -> OfCompanion {
        let version = SchemaVersion {
            subject: schema.to_owned(),
            version: 1,
            id,
            schema: schema.to_owned(),
        };
        OfCompanion::Registered {
            asked,
            version,
            is_kept: true,
        }
    }

    #[test]
    fn an_id_names_one_schema() {
        assert!(fires([registered(0, 1, "a"), registered(0, 2, "b")]).is_empty());
        assert_eq!(
            fires([registered(0, 1, "a"), registered(0, 1, "b")]),
            ["registry-id"]
        );
    }

    #[test]
    fn only_a_schema_that_was_sent_earlier_may_get_a_lower_id() {
        assert!(fires([registered(0, 2, "a"), registered(0, 1, "b")]).is_empty());
        assert_eq!(
            fires([registered(0, 2, "a"), registered(1, 1, "b")]),
            ["registry-id"]
        );
    }
}
