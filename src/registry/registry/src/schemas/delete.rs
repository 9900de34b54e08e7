//! Soft deletion hides a version and keeps its id readable. Permanent deletion follows it and
//! removes both.

use std::collections::BTreeSet;

use serde_json::json;

use super::record::{Key, KeyType, Version};
use super::state::{Schemas, Stored, no_subject, no_version};
use crate::call::{Decision, Entry, store};
use crate::error::{Code, Result};

const IS_SOFT_DELETED: &str = "was soft deleted; add permanent=true to remove it";
const IS_NOT_SOFT_DELETED: &str =
    "must be soft deleted first: repeat the request without permanent=true";

impl Schemas {
    pub(super) fn delete_version(
        &self,
        subject: &str,
        number: i32,
        permanent: bool,
    ) -> Result<Decision> {
        let found = self
            .any_version(subject, number)
            .ok_or_else(|| self.missing(subject, true, no_version(number)))?;
        let name = format!("Version {} of subject '{subject}'", found.version);
        if found.deleted && !permanent {
            return Err(Code::VersionSoftDeleted.with(format!("{name} {IS_SOFT_DELETED}")));
        }

        self.check_writable(subject)?;
        self.check_unreferenced(&[found], permanent)?;

        let records = if !permanent {
            let deleted = Version {
                deleted: true,
                ..found.value.clone()
            };
            vec![Entry::put(&found.key(), &deleted)]
        } else if found.deleted {
            self.erase_from(subject, &[found])
        } else {
            return Err(Code::VersionNotSoftDeleted.with(format!("{name} {IS_NOT_SOFT_DELETED}")));
        };
        store(records, &found.version)
    }

    pub(super) fn delete_subject(&self, subject: &str, permanent: bool) -> Result<Decision> {
        let last = self
            .all_versions(subject)
            .next_back()
            .ok_or_else(|| no_subject(subject))?;

        // A permanent deletion covers the soft-deleted versions too.
        let versions: Vec<&Stored> = self.versions(subject, permanent).collect();
        if versions.is_empty() {
            return Err(
                Code::SubjectSoftDeleted.with(format!("Subject '{subject}' {IS_SOFT_DELETED}"))
            );
        }

        self.check_writable(subject)?;
        self.check_unreferenced(&versions, permanent)?;

        let records = if !permanent {
            // The record names the last version even if that is deleted already, since compaction
            // drops the earlier record with this key.
            let value = json!({ "subject": subject, "version": last.version });
            let key = Key::of_scope(KeyType::DeleteSubject, subject);
            vec![Entry::put(&key, &value)]
        } else if versions.iter().all(|stored| stored.deleted) {
            self.erase_from(subject, &versions)
        } else {
            return Err(Code::SubjectNotSoftDeleted
                .with(format!("Subject '{subject}' {IS_NOT_SOFT_DELETED}")));
        };

        let numbers: Vec<i32> = versions.iter().map(|stored| stored.version).collect();
        store(records, &numbers)
    }

    pub(super) fn delete_context(&self, context: &str) -> Result<Decision> {
        if let Some(stored) = self.all().find(|stored| stored.context() == context) {
            return Err(Code::ContextNotEmpty.with(format!(
                "Context '{context}' still has subject '{}'",
                stored.subject
            )));
        }

        let key = Key::of_context(KeyType::Context, context);
        Ok(Decision {
            records: vec![Entry::tombstone(&key)],
            reply: None,
        })
    }

    /// Fails if a version that stays refers to one of `versions`. A soft-deleted version only
    /// prevents a `permanent` deletion.
    pub(super) fn check_unreferenced(&self, versions: &[&Stored], permanent: bool) -> Result<()> {
        let deleting: BTreeSet<_> = versions
            .iter()
            .map(|stored| (&stored.subject, stored.version))
            .collect();
        let stays = |stored: &&Stored| {
            let is_deleted_too = deleting.contains(&(&stored.subject, stored.version));
            (permanent || !stored.deleted) && !is_deleted_too
        };

        for target in versions {
            if let Some(referrer) = self.referrers(target).find(stays) {
                return Err(Code::Referenced.with(format!(
                    "Version {} of subject '{}' references version {} of subject '{}', and must \
                     be deleted first",
                    referrer.version, referrer.subject, target.version, target.subject
                )));
            }
        }

        Ok(())
    }

    /// The records that remove `versions` of `subject` for good. The config and mode of a subject
    /// go with its last version.
    fn erase_from(&self, subject: &str, versions: &[&Stored]) -> Vec<Entry> {
        let mut records = self.erase(versions);
        let is_emptied = self.all_versions(subject).count() <= versions.len();
        if is_emptied && !subject.is_empty() {
            let tombstone = |keytype| Entry::tombstone(&Key::of_scope(keytype, subject));
            if self.modes.contains_key(subject) {
                records.push(tombstone(KeyType::Mode));
            }
            if self.configs.contains_key(subject) {
                records.push(tombstone(KeyType::Config));
            }
        }

        records
    }

    /// The tombstones for `versions`, and a note of the highest id: after compaction, nothing else
    /// says that the id was used.
    pub(super) fn erase(&self, versions: &[&Stored]) -> Vec<Entry> {
        let contexts: BTreeSet<&str> = versions.iter().map(|stored| stored.context()).collect();

        let mut records = Vec::new();
        for context in contexts {
            let key = Key::of_context(KeyType::Noop, context);
            records.push(Entry::put(&key, &json!({ "id": self.max_id(context) })));
        }
        for stored in versions.iter().rev() {
            records.push(Entry::tombstone(&stored.key()));
        }
        records
    }
}
