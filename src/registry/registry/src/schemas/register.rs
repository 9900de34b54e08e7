//! Registers schemas, and finds those that are registered already.

use std::collections::BTreeSet;

use milena_schema::Schema;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use super::parse::{invalid, resolved};
use super::read::View;
use super::record::{Config, Key, KeyType, Mode, Reference, Version, avro};
use super::state::{Schemas, Stored, no_schema, no_version};
use crate::call::{Call, Decision, Entry, LATEST, reply, store};
use crate::contract::{Metadata, RuleSet};
use crate::error::{Code, Result};
use crate::subject::{self, TENANT};

/// The property that lets the same schema be registered as a new version.
const VERSION_PROPERTY: &str = "confluent:version";

/// In a request, leaves the version number to the registry.
const ANY_VERSION: i32 = 0;

/// The body of requests that carry a schema.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Submission {
    /// A number, [`ANY_VERSION`], or [`LATEST`] if the schema must be or become the latest version.
    #[serde(alias = "newVersion")]
    version: i32,
    id: Option<i32>,
    schema_type: String,
    pub references: Vec<Reference>,
    metadata: Option<Metadata>,
    rule_set: Option<RuleSet>,
    schema: String,
    #[serde(alias = "tagsToAdd")]
    schema_tags_to_add: Vec<IgnoredAny>,
    #[serde(alias = "tagsToRemove")]
    schema_tags_to_remove: Vec<IgnoredAny>,
    propagate_schema_tags: bool,
    rules_to_merge: Option<RuleSet>,
    rules_to_remove: BTreeSet<String>,
}

impl Submission {
    /// The version that the request describes. Its id is negative unless the request fixes it.
    pub fn draft(self, subject: &str) -> Result<Version> {
        // Ignoring this could leave a field unencrypted.
        let edits_tags = self.propagate_schema_tags
            || !self.schema_tags_to_add.is_empty()
            || !self.schema_tags_to_remove.is_empty();
        if edits_tags {
            return Err(invalid(
                "this registry does not edit tags; put them in the schema or in metadata.tags",
            ));
        }

        if let Some(rules) = &self.rule_set {
            rules.check()?;
        }

        Ok(Version {
            subject: subject.to_owned(),
            version: self.version.max(LATEST),
            id: self.id.unwrap_or(-1),
            md5: None,
            schema_type: if self.schema_type.is_empty() {
                avro()
            } else {
                self.schema_type
            },
            references: self.references,
            metadata: self.metadata,
            rule_set: self.rule_set,
            schema: self.schema,
            deleted: false,
        })
    }
}

impl Version {
    /// Whether the request for this draft names an id.
    fn has_id(&self) -> bool {
        self.id >= 0
    }

    /// Whether the request for this draft names a number, and not `ANY_VERSION` or `LATEST`.
    fn has_version_number(&self) -> bool {
        self.version > 0
    }
}

impl Schemas {
    pub(super) fn register(
        &self,
        call: &Call,
        subject: &str,
        submission: Submission,
    ) -> Result<Decision> {
        subject::check_subject(subject)?;
        let draft = submission.draft(subject)?;
        let config = self.config(subject)?;

        if matches!(self.mode(subject), Mode::Import | Mode::Forward) {
            self.import(call, draft)
        } else {
            self.add(call, &config, draft)
        }
    }

    /// Registers `draft` as the next version of its subject, unless it is registered already.
    fn add(&self, call: &Call, config: &Config, mut draft: Version) -> Result<Decision> {
        // A request without a schema takes that of the latest version.
        let latest = self.latest_version(&draft.subject);
        if let Some(latest) = latest
            && draft.schema.trim().is_empty()
        {
            draft.schema = latest.schema.clone();
            draft.schema_type = latest.schema_type.clone();
            draft.references = latest.references.clone();
        }

        let parsed = self.canonicalize(&mut draft, config.normalizes(call))?;

        // Look for the schema before the mode is checked, so that producers keep working with a
        // read-only registry.
        //
        // First look for it as it was sent, unless the config adds metadata or rules to it.
        if !config.adds_contracts()
            && let Some(known) = self.registered(&draft, &parsed)
        {
            return self.registration(call, known, Vec::new());
        }

        // Then look for it as it would be stored.
        inherit(&mut draft, latest, config);
        if let Some(known) = self.registered(&draft, &parsed) {
            return self.registration(call, known, Vec::new());
        }

        self.check_writable(&draft.subject)?;
        if draft.has_id() {
            return Err(Code::NotPermitted.with(format!(
                "Subject {} is not in import mode: leave out the id, or set the mode to IMPORT",
                draft.subject
            )));
        }
        self.check_new(call, config, &draft, &parsed)?;

        self.assign_next_version(&mut draft)?;
        draft.id = self.id_for(&draft)?;
        self.registration(call, &draft, self.records_for(&draft))
    }

    /// Stores `draft` under the id that the request names. The schema is not normalised, inherits
    /// nothing, and need not be compatible.
    fn import(&self, call: &Call, mut draft: Version) -> Result<Decision> {
        let parsed = self.canonicalize(&mut draft, false)?;
        if let Some(known) = self.registered(&draft, &parsed) {
            return self.registration(call, known, Vec::new());
        }

        if !draft.has_id() {
            return Err(Code::NotPermitted.with(format!(
                "Subject {} is not in read-write mode: in IMPORT mode a schema needs an id",
                draft.subject
            )));
        }

        if draft.has_version_number() {
            self.check_imported_version(&draft)?;
        } else {
            draft.version = self.next_version(&draft.subject)?;
        }
        self.check_imported_id(&draft)?;

        self.registration(call, &draft, self.records_for(&draft))
    }

    /// The decision to store `records`, and to answer with `version`.
    fn registration(
        &self,
        call: &Call,
        version: &Version,
        records: Vec<Entry>,
    ) -> Result<Decision> {
        let mut view = self.formatted(call, View::of(version))?;
        view.subject = None;
        store(records, &view)
    }

    fn check_new(
        &self,
        call: &Call,
        config: &Config,
        draft: &Version,
        parsed: &Schema,
    ) -> Result<()> {
        self.validate(config, draft, parsed)?;
        if call.flag("force") {
            return Ok(());
        }

        let earlier: Vec<&Stored> = self.live_versions(&draft.subject).collect();
        let conflicts = self.conflicts(config, draft, parsed, &earlier)?;
        if conflicts.is_empty() {
            return Ok(());
        }

        // Applications search the message for these words.
        Err(Code::Incompatible.with(format!(
            "Schema being registered is incompatible with an earlier schema for subject \"{}\", \
             details: [{}]",
            draft.subject,
            conflicts.join(", ")
        )))
    }

    /// The number after all versions of `subject`, also the soft-deleted ones.
    fn next_version(&self, subject: &str) -> Result<i32> {
        let last = self
            .all_versions(subject)
            .next_back()
            .map_or(0, |last| last.version);
        last.checked_add(1)
            .ok_or_else(|| Code::NotPermitted.with("No version number is left"))
    }

    fn assign_next_version(&self, draft: &mut Version) -> Result<()> {
        let next = self.next_version(&draft.subject)?;
        if draft.has_version_number() && draft.version != next {
            return Err(invalid(format!(
                "the next version of subject {} is {next}, not {}",
                draft.subject, draft.version
            )));
        }

        // The property makes the content differ, so that the same schema can become a new version.
        // A draft that has it already may have inherited the number of the version before.
        let asks_for_version = draft.version != ANY_VERSION;
        let has_version_property = draft.property(VERSION_PROPERTY).is_some();
        if asks_for_version || has_version_property {
            let metadata = draft.metadata.get_or_insert_default();
            metadata
                .properties
                .insert(VERSION_PROPERTY.to_owned(), next.to_string());
        }

        draft.version = next;
        Ok(())
    }

    /// An import may replace a version only with one that has the same id.
    fn check_imported_version(&self, draft: &Version) -> Result<()> {
        if let Some(old) = self.any_version(&draft.subject, draft.version)
            && old.id != draft.id
        {
            return Err(Code::NotPermitted.with(format!(
                "Version {} of subject {} exists with id {}",
                draft.version, draft.subject, old.id
            )));
        }
        Ok(())
    }

    /// An import may use an id again only for the same content.
    fn check_imported_id(&self, draft: &Version) -> Result<()> {
        if let Some(old) = self.with_id(draft.context(), draft.id).next()
            && !old.has_content_of(draft)
        {
            return Err(Code::NotPermitted.with(format!(
                "Id {} already names another schema, in subject {}",
                draft.id, old.subject
            )));
        }
        Ok(())
    }

    /// The id that the same content has in the context of `draft`, or else the next one.
    fn id_for(&self, draft: &Version) -> Result<i32> {
        let context = draft.context();
        let same = self
            .with_guid(draft.guid())
            .find(|old| old.context() == context && old.has_content_of(draft));
        if let Some(same) = same {
            return Ok(same.id);
        }

        let next = self.max_id(context).checked_add(1);
        next.ok_or_else(|| Code::NotPermitted.with(format!("No id is left in context {context}")))
    }

    fn records_for(&self, new: &Version) -> Vec<Entry> {
        let context = new.context();

        // A soft-deleted version with this id would be a twin of the new one.
        let is_twin = |old: &&Stored| {
            old.deleted
                && old.id == new.id
                && old.version < new.version
                && self.referrers(old).next().is_none()
        };
        let twins: Vec<&Stored> = self.all_versions(&new.subject).filter(is_twin).collect();
        let mut records = self.erase(&twins);

        if !self.contexts().any(|known| known == context) {
            let value = json!({ "tenant": TENANT, "context": context });
            let key = Key::of_context(KeyType::Context, context);
            records.push(Entry::put(&key, &value));
        }

        records.push(Entry::put(&new.key(), new));
        records
    }

    /// The existing version that a registration of `draft` asks for, if there is one.
    fn registered(&self, draft: &Version, parsed: &Schema) -> Option<&Stored> {
        let mut among: Vec<&Stored> = match draft.version {
            ANY_VERSION => self.live_versions(&draft.subject).collect(),
            number => self
                .live_version(&draft.subject, number)
                .into_iter()
                .collect(),
        };
        if draft.has_id() {
            among.retain(|old| old.id == draft.id);
        }
        self.find(&among, draft, parsed)
    }

    /// The newest version with the content of `draft`, or else the newest that resolves to the same
    /// schema.
    fn find<'a>(
        &self,
        among: &[&'a Stored],
        draft: &Version,
        parsed: &Schema,
    ) -> Option<&'a Stored> {
        let mut newest_first = among.iter().rev().copied();
        if let Some(same) = newest_first.clone().find(|old| old.has_content_of(draft)) {
            return Some(same);
        }

        let text = resolved(parsed);
        let hash = md5::compute(&text).0;
        newest_first.find(|old| {
            old.schema_type == draft.schema_type
                && old.rule_set == draft.rule_set
                && (draft.references.is_empty() || draft.references == old.references)
                && self.resolves_to(old, &text, hash)
                && has_metadata_of(old, draft)
        })
    }

    /// Finds the version of `subject` that has the schema of the request.
    pub(super) fn look_up(&self, call: &Call, subject: &str) -> Result<Decision> {
        let requested = call.body::<Submission>()?.draft(subject)?;
        let deleted = call.flag("deleted");

        for name in self.candidates(subject) {
            let among: Vec<&Stored> = self.versions(&name, deleted).collect();
            if among.is_empty() || requested.schema.trim().is_empty() {
                continue;
            }

            let mut draft = Version {
                subject: name.clone(),
                ..requested.clone()
            };
            let config = self.config(&name)?;
            let parsed = match self.canonicalize(&mut draft, config.normalizes(call)) {
                // The schema need not be valid in another context, where its references may be
                // missing.
                Err(_) if name != subject => continue,
                parsed => parsed?,
            };

            // As in a registration, look for it as it was sent, and then as it would be stored.
            let mut found = self.find(&among, &draft, &parsed);
            if found.is_none() {
                inherit(&mut draft, self.latest_version(&name), &config);
                found = self.find(&among, &draft, &parsed);
            }
            if let Some(found) = found {
                return reply(&self.formatted(call, View::stored(found))?);
            }
        }

        Err(self.missing(subject, deleted, no_schema()))
    }

    /// Registers the schema of a version again, with other metadata or rules.
    pub(super) fn revise(&self, call: &Call, subject: &str, number: i32) -> Result<Decision> {
        let old = self
            .live_version(subject, number)
            .ok_or_else(|| self.missing(subject, false, no_version(number)))?;
        let mut new = Submission {
            schema: old.schema.clone(),
            schema_type: old.schema_type.clone(),
            references: old.references.clone(),
            ..call.body()?
        };

        if new.rules_to_merge.is_some() || !new.rules_to_remove.is_empty() {
            if new.rule_set.is_some() {
                return Err(Code::InvalidRuleSet
                    .with("Give either ruleSet, or rulesToMerge and rulesToRemove"));
            }

            let rules = self
                .latest_version(subject)
                .and_then(|latest| latest.rule_set.clone());
            let merged = rules
                .unwrap_or_default()
                .merge(new.rules_to_merge.take().unwrap_or_default());
            new.rule_set = Some(merged.without(&new.rules_to_remove));
        }

        if new.metadata.is_none() {
            new.metadata = old.metadata.clone();
        }
        if new.version == ANY_VERSION {
            new.version = LATEST;
        }

        self.register(call, subject, new)
    }
}

/// Fills in metadata and rules from the latest version, between the defaults and the overrides of
/// the config.
fn inherit(draft: &mut Version, latest: Option<&Stored>, config: &Config) {
    let own = draft.metadata.take().or_else(|| latest?.metadata.clone());
    let layers = [
        config.default_metadata.clone(),
        own,
        config.override_metadata.clone(),
    ];
    draft.metadata = layers.into_iter().flatten().reduce(Metadata::merge);

    let own = draft.rule_set.take().or_else(|| latest?.rule_set.clone());
    let layers = [
        config.default_rule_set.clone(),
        own,
        config.override_rule_set.clone(),
    ];
    draft.rule_set = layers.into_iter().flatten().reduce(RuleSet::merge);
}

/// Whether `old` has the metadata of `draft`. [`VERSION_PROPERTY`] counts only if `draft` has it.
fn has_metadata_of(old: &Version, draft: &Version) -> bool {
    if let Some(requested) = draft.property(VERSION_PROPERTY)
        && requested.parse() != Ok(old.version)
    {
        return false;
    }

    let other_metadata = |version: &Version| {
        let mut metadata = version.metadata.clone().unwrap_or_default();
        metadata.properties.remove(VERSION_PROPERTY);
        metadata
    };
    other_metadata(old) == other_metadata(draft)
}
