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

/// The body of requests that carry a schema.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Submission {
    /// 0: any version. [`LATEST`]: it must become or be the latest one.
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
    /// The version that is asked for. Its id is negative unless the request fixes it.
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

impl Schemas {
    pub(super) fn register(
        &self,
        call: &Call,
        subject: &str,
        submission: Submission,
    ) -> Result<Decision> {
        subject::check_subject(subject)?;
        let mut draft = submission.draft(subject)?;
        let config = self.config(subject)?;

        let imports = matches!(self.mode(subject), Mode::Import | Mode::Forward);
        let latest = self.version(subject, LATEST, false);
        // A request without a schema takes that of the latest version.
        if let Some(latest) = latest
            && !imports
            && draft.schema.trim().is_empty()
        {
            draft.schema = latest.schema.clone();
            draft.schema_type = latest.schema_type.clone();
            draft.references = latest.references.clone();
        }

        let parsed = self.canonicalize(&mut draft, !imports && config.normalizes(call))?;
        let answer = |version: &Version, records| {
            let mut view = self.formatted(call, View::of(version))?;
            view.subject = None;
            store(records, &view)
        };

        // Look for the schema before the mode is checked, so that producers keep working with a
        // read-only registry.
        let mut known = None;
        if imports || !config.adds_contracts() {
            known = self.registered(&draft, &parsed);
        }
        if known.is_none() && !imports {
            inherit(&mut draft, latest, &config);
            known = self.registered(&draft, &parsed);
        }

        if let Some(known) = known {
            return answer(known, Vec::new());
        }

        self.check_writable(subject)?;
        let has_id = draft.id >= 0;
        if imports != has_id {
            let problem = if imports {
                "is not in read-write mode: in IMPORT mode a schema needs an id"
            } else {
                "is not in import mode: leave out the id, or set the mode to IMPORT"
            };
            return Err(Code::NotPermitted.with(format!("Subject {subject} {problem}")));
        }

        if !imports {
            self.check_new(call, &config, &draft, &parsed)?;
        }

        self.assign_version(&mut draft, imports)?;
        draft.id = self.id_for(&draft)?;
        answer(&draft, self.records_for(&draft))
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

        let earlier: Vec<&Stored> = self.versions(&draft.subject, false).collect();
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

    fn assign_version(&self, draft: &mut Version, imports: bool) -> Result<()> {
        let last = self
            .versions(&draft.subject, true)
            .next_back()
            .map_or(0, |last| last.version);
        let subject = &draft.subject;

        let requested = draft.version;
        if imports && requested > 0 {
            if let Some(old) = self.version(subject, requested, true)
                && old.id != draft.id
            {
                return Err(Code::NotPermitted.with(format!(
                    "Version {requested} of subject {subject} exists with id {}",
                    old.id
                )));
            }
            return Ok(());
        }

        let next = last
            .checked_add(1)
            .ok_or_else(|| Code::NotPermitted.with("No version number is left"))?;
        if requested > 0 && requested != next {
            return Err(invalid(format!(
                "the next version of subject {subject} is {next}, not {requested}"
            )));
        }

        if !imports && (requested != 0 || draft.property(VERSION_PROPERTY).is_some()) {
            let metadata = draft.metadata.get_or_insert_default();
            metadata
                .properties
                .insert(VERSION_PROPERTY.to_owned(), next.to_string());
        }

        draft.version = next;
        Ok(())
    }

    fn id_for(&self, draft: &Version) -> Result<i32> {
        let context = draft.context();
        let id = draft.id;
        if id >= 0 {
            if let Some(old) = self.with_id(context, id).next()
                && !old.has_content_of(draft)
            {
                return Err(Code::NotPermitted.with(format!(
                    "Id {id} already names another schema, in subject {}",
                    old.subject
                )));
            }
            return Ok(id);
        }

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
        let twins: Vec<&Stored> = self.versions(&new.subject, true).filter(is_twin).collect();
        let mut records = self.erase(&twins);

        if !self.contexts().any(|known| known == context) {
            let value = json!({ "tenant": TENANT, "context": context });
            let key = Key::of_context(KeyType::Context, context);
            records.push(Entry::put(&key, &value));
        }

        records.push(Entry::put(&new.key(), new));
        records
    }

    /// The version that already is what a registration of `draft` asks for.
    fn registered(&self, draft: &Version, parsed: &Schema) -> Option<&Stored> {
        let mut among: Vec<&Stored> = match draft.version {
            0 => self.versions(&draft.subject, false).collect(),
            number => self
                .version(&draft.subject, number, false)
                .into_iter()
                .collect(),
        };
        among.retain(|old| draft.id < 0 || draft.id == old.id);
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
                Err(_) if name != subject => continue,
                parsed => parsed?,
            };

            let mut found = self.find(&among, &draft, &parsed);
            if found.is_none() {
                inherit(&mut draft, self.version(&name, LATEST, false), &config);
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
            .version(subject, number, false)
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
                .version(subject, LATEST, false)
                .and_then(|latest| latest.rule_set.clone());
            let merged = rules
                .unwrap_or_default()
                .merge(new.rules_to_merge.take().unwrap_or_default());
            new.rule_set = Some(merged.without(&new.rules_to_remove));
        }

        if new.metadata.is_none() {
            new.metadata = old.metadata.clone();
        }
        if new.version == 0 {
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

/// [`VERSION_PROPERTY`] counts only if the request has it.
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
