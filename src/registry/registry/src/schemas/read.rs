//! Lists and returns schemas.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::json;

use super::record::{Reference, Version, parse_guid};
use super::state::{Schemas, Stored, no_schema, no_subject, no_version};
use crate::call::{Call, Decision, reply};
use crate::contract::{Metadata, RuleSet};
use crate::error::{Code, Result};
use crate::subject;

/// A version in a response.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct View<'a> {
    #[serde(skip)]
    pub source: &'a Version,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<i32>,
    pub guid: String,
    pub schema_type: &'a str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<&'a Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<&'a RuleSet>,
    pub schema: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aliases: Option<&'a Vec<&'a String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ts: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deleted: Option<bool>,
}

impl<'a> View<'a> {
    pub fn of(source: &'a Version) -> View<'a> {
        let hex = format!("{:032x}", source.guid());
        View {
            source,
            subject: Some(&source.subject),
            version: Some(source.version),
            id: Some(source.id),
            guid: [
                &hex[..8],
                &hex[8..12],
                &hex[12..16],
                &hex[16..20],
                &hex[20..],
            ]
            .join("-"),
            schema_type: &source.schema_type,
            references: source.references.clone(),
            metadata: source.metadata.as_ref(),
            rule_set: source.rule_set.as_ref(),
            schema: Cow::Borrowed(&source.schema),
            aliases: None,
            max_id: None,
            ts: None,
            deleted: None,
        }
    }

    pub fn stored(stored: &'a Stored) -> View<'a> {
        View {
            ts: Some(stored.time.get()),
            deleted: Some(stored.deleted),
            ..View::of(stored)
        }
    }

    /// A view of the content only, without subject, version and id.
    fn without_place(stored: &'a Stored) -> View<'a> {
        View {
            subject: None,
            version: None,
            id: None,
            ..View::stored(stored)
        }
    }
}

impl Schemas {
    /// Applies the parameters `format` and `referenceFormat`.
    pub(super) fn formatted<'a>(&self, call: &Call, mut view: View<'a>) -> Result<View<'a>> {
        let format = call.text("format");
        if !format.is_empty() {
            view.schema = self.parse(view.source)?.formatted(format).into();
        }

        if call.text("referenceFormat") == "qualified" {
            for reference in &mut view.references {
                reference.subject = subject::within(view.source.context(), &reference.subject);
            }
        }

        Ok(view)
    }

    fn text_only(&self, call: &Call, version: &Version) -> Result<Decision> {
        let text = self.formatted(call, View::of(version))?.schema.into_owned();
        Ok(Decision {
            records: Vec::new(),
            reply: Some(text.into()),
        })
    }

    pub(super) fn list_subjects(&self, call: &Call) -> Result<Decision> {
        // Unless the path names a context, the default is to list the subjects of all contexts.
        let everything = if call.context.is_some() { "" } else { ":*:" };
        let prefix = call.subject(call.target.value("subjectPrefix").unwrap_or(everything));

        // A subject is deleted if all its versions are.
        let mut is_deleted: BTreeMap<&str, bool> = BTreeMap::new();
        for stored in self.all() {
            if subject::has_prefix(&stored.subject, &prefix) {
                *is_deleted.entry(&stored.subject).or_insert(true) &= stored.deleted;
            }
        }

        is_deleted.retain(|name, deleted| call.shows(*deleted) && call.may_read(name));
        call.page(is_deleted.into_keys())
    }

    pub(super) fn list_versions(&self, call: &Call, subject: &str) -> Result<Decision> {
        let with_deleted = call.shows(true);
        if self.versions(subject, with_deleted).next().is_none() {
            return Err(no_subject(subject));
        }

        let deleted_as_negative = call.flag("deletedAsNegative");
        let mut numbers = Vec::new();
        for stored in self.all_versions(subject) {
            let number = i64::from(stored.version);
            if deleted_as_negative {
                numbers.push(if stored.deleted { -number } else { number });
            } else if call.shows(stored.deleted) {
                numbers.push(number);
            }
        }
        call.page(numbers)
    }

    pub(super) fn list_schemas(&self, call: &Call) -> Result<Decision> {
        let prefix = call.subject(call.text("subjectPrefix"));

        // For each subject, those of its aliases that have the prefix.
        let mut aliases: BTreeMap<String, Vec<&String>> = BTreeMap::new();
        if call.flag("aliases") {
            for (name, config) in &self.configs {
                if config.alias.is_some()
                    && call.may_read(name)
                    && subject::has_prefix(name, &prefix)
                {
                    let target = self.resolve_alias(name.clone());
                    aliases.entry(target).or_default().push(name);
                }
            }
        }

        let is_wanted =
            |name: &str| subject::has_prefix(name, &prefix) || aliases.contains_key(name);
        let mut found: Vec<&Stored> = self
            .all()
            .filter(|stored| call.shows(stored.deleted) && is_wanted(&stored.subject))
            .collect();
        found.retain(|stored| call.may_read(&stored.subject));

        if call.flag("latestOnly") {
            found = found
                .chunk_by(|stored, next| stored.subject == next.subject)
                .filter_map(|versions| versions.last().copied())
                .collect();
        }

        let executor = call.text("ruleType");
        if !executor.is_empty() {
            found.retain(|stored| {
                stored
                    .rule_set
                    .as_ref()
                    .is_some_and(|rules| rules.has_type(executor))
            });
        }

        call.page(found.iter().map(|stored| View {
            aliases: aliases.get(&stored.subject),
            ..View::stored(stored)
        }))
    }

    pub(super) fn about_version(
        &self,
        call: &Call,
        subject: &str,
        number: i32,
        path: &[&str],
    ) -> Result<Decision> {
        let deleted = call.flag("deleted") || path == ["referencedby"];
        let found = self
            .candidates(subject)
            .find_map(|name| self.version(&name, number, deleted));
        let found = found.ok_or_else(|| self.missing(subject, deleted, no_version(number)))?;

        match path {
            [] => reply(&self.formatted(call, View::stored(found))?),
            ["schema"] => self.text_only(call, found),
            ["referencedby"] => {
                let referrers = self
                    .referrers(found)
                    .filter(|referrer| call.shows(referrer.deleted));
                let ids: BTreeSet<i32> = referrers.map(|referrer| referrer.id).collect();
                call.page(ids)
            }
            _ => Err(call.not_found()),
        }
    }

    pub(super) fn latest_with_metadata(&self, call: &Call, subject: &str) -> Result<Decision> {
        let wanted = || call.target.values("key").zip(call.target.values("value"));
        let deleted = call.flag("deleted");
        let found = self.versions(subject, deleted).rfind(|stored| {
            stored.metadata.is_some()
                && wanted().all(|(key, value)| stored.property(key) == Some(value))
        });
        let found = found.ok_or_else(|| self.missing(subject, deleted, no_schema()))?;
        reply(&self.formatted(call, View::stored(found))?)
    }

    pub(super) fn about_id(&self, call: &Call, id: &str, path: &[&str]) -> Result<Decision> {
        let id: i32 = id.parse().map_err(|_| call.not_found())?;

        // Each context has its own ids; the subject says which context is meant.
        let scope = self.resolve_alias(call.subject(call.text("subject")));
        let readable = |context: &str| {
            self.with_id(context, id)
                .filter(|stored| call.may_read(&stored.subject))
        };

        // A use in that subject is preferred to any other in its context.
        let found = self.candidates(&scope).find_map(|name| {
            readable(subject::context(&name)).find(|stored| stored.subject == name)
        });
        let Some(found) = found.or_else(|| readable(subject::context(&scope)).next()) else {
            return Err(Code::SchemaNotFound.with(format!("Schema {id} not found")));
        };
        let uses = readable(found.context()).filter(|stored| call.shows(stored.deleted));

        match path {
            [] => {
                let mut view = if scope.is_empty() {
                    View::without_place(found)
                } else {
                    View::stored(found)
                };
                view.id = None;
                if call.flag("fetchMaxId") {
                    view.max_id = Some(self.max_id(found.context()));
                }
                reply(&self.formatted(call, view)?)
            }
            ["schema"] => self.text_only(call, found),
            ["subjects"] => call.page(uses.map(|stored| &stored.subject).collect::<BTreeSet<_>>()),
            ["versions"] => {
                let places = uses
                    .map(|stored| json!({ "subject": stored.subject, "version": stored.version }));
                call.page(places)
            }
            _ => Err(call.not_found()),
        }
    }

    pub(super) fn about_guid(&self, call: &Call, guid: &str, path: &[&str]) -> Result<Decision> {
        let mut ids: BTreeMap<(&str, i32), &Stored> = BTreeMap::new();
        if let Some(number) = parse_guid(guid) {
            for stored in self.with_guid(number) {
                if call.may_read(&stored.subject) {
                    ids.insert((stored.context(), stored.id), stored);
                }
            }
        }

        match (path, ids.values().next()) {
            ([], Some(found)) => reply(&self.formatted(call, View::without_place(found))?),
            ([], None) => Err(Code::SchemaNotFound.with(format!("Schema {guid} not found"))),
            (["ids"], _) => call.page(
                ids.keys()
                    .map(|(context, id)| json!({ "context": context, "id": id })),
            ),
            _ => Err(call.not_found()),
        }
    }
}
