//! The permissions that each request about schemas needs. Subjects follow their topic; see
//! [`Need::subject`].

use std::collections::BTreeSet;

use milena_access::Need;
use milena_access::Operation::{Alter, Describe};
use milena_access::SubjectUse::{self, Configure, Delete, Read, Register};

use super::record::parse_guid;
use super::register::Submission;
use super::state::{Schemas, Stored};
use crate::call::{Call, version_number};
use crate::rule::{Rule, reading};
use crate::subject;

impl Schemas {
    pub(super) fn rule_for(&self, call: &Call) -> Rule {
        let scope = |name: &str| call.subject(name);
        match (call.method.as_str(), &call.path()[..]) {
            ("GET" | "POST", []) | ("GET", ["contexts"] | ["schemas", "types"]) => Rule::ANYONE,
            ("GET", ["subjects" | "schemas"]) => {
                let with_versions = self.all().map(|stored| stored.subject.as_str());
                let with_configs = self.configs.keys().map(String::as_str);
                Rule::Filter(reading(with_versions.chain(with_configs)))
            }
            ("GET", ["schemas", "ids", id, ..]) => match id.parse() {
                Ok(id) => self.of_uses(
                    self.contexts()
                        .flat_map(|context| self.with_id(context, id)),
                ),
                Err(_) => Rule::ANYONE,
            },
            ("GET", ["schemas", "guids", guid, ..]) => match parse_guid(guid) {
                Some(guid) => self.of_uses(self.with_guid(guid)),
                None => Rule::ANYONE,
            },
            (
                "GET",
                ["subjects", name, "versions", version]
                | ["subjects", name, "versions", version, "schema"],
            ) => self.of_version(call, &self.resolve_alias(scope(name)), version),
            ("GET", ["subjects", name, ..]) => {
                Rule::subject(Read, &self.resolve_alias(scope(name)))
            }
            ("POST", ["subjects", name] | ["compatibility", "subjects", name, "versions", ..]) => {
                self.of_submission(call, Read, name)
            }
            (
                "POST",
                ["subjects", name, "versions"] | ["subjects", name, "versions", _, "tags"],
            ) => self.of_submission(call, Register, name),
            ("DELETE", ["subjects", name] | ["subjects", name, "versions", _]) => {
                Rule::subject(Delete, &self.resolve_alias(scope(name)))
            }
            ("GET", ["config" | "mode", name]) => Rule::subject(Read, &scope(name)),
            ("PUT" | "DELETE", ["config", name]) => Rule::subject(Configure, &scope(name)),
            ("GET", ["config" | "mode"]) => Rule::cluster(Describe),
            // In import mode a user chooses ids, which all subjects of a context share.
            ("PUT" | "DELETE", ["config" | "mode"] | ["mode", _]) | ("DELETE", []) => {
                Rule::cluster(Alter)
            }
            _ => Rule::NoRoute,
        }
    }

    /// A schema may be read through any subject that has it.
    fn of_uses<'a>(&self, uses: impl Iterator<Item = &'a Stored>) -> Rule {
        let needs = reading(uses.map(|stored| stored.subject.as_str()));
        if needs.is_empty() {
            return Rule::ANYONE;
        }
        Rule::Any(needs, "Describe on a topic that has this schema".to_owned())
    }

    /// A version is part of every schema that refers to it, so the readers of those may read it
    /// too.
    fn of_version(&self, call: &Call, subject: &str, version: &str) -> Rule {
        let mut open = Vec::new();
        if let Ok(number) = version_number(version) {
            let found = self
                .candidates(subject)
                .find_map(|name| self.version(&name, number, call.flag("deleted")));
            open.extend(found);
        }

        let mut seen = BTreeSet::new();
        while let Some(target) = open.pop() {
            for referrer in self.referrers(target) {
                if seen.insert((referrer.subject.as_str(), referrer.version)) {
                    open.push(referrer);
                }
            }
        }

        let own = Need::subject(Read, subject);
        let text = own.to_string();
        let mut needs = vec![own];
        needs.extend(reading(seen.into_iter().map(|(subject, _)| subject)));
        Rule::Any(needs, text)
    }

    /// The rule for a request that carries a schema. A reference would make its target readable, so
    /// it needs the permission to read that.
    fn of_submission(&self, call: &Call, usage: SubjectUse, name: &str) -> Rule {
        let subject = self.resolve_alias(call.subject(name));
        let body = call.body::<Submission>().unwrap_or_default();
        let mut needs = vec![Need::subject(usage, &subject)];

        // A schema may keep the references that its subject has already.
        let kept = self
            .all_versions(&subject)
            .flat_map(|stored| &stored.references);
        let kept: BTreeSet<_> = kept
            .map(|reference| (&reference.subject, reference.version))
            .collect();
        for reference in &body.references {
            if !kept.contains(&(&reference.subject, reference.version)) {
                let target = subject::within(subject::context(&subject), &reference.subject);
                needs.push(Need::subject(Read, &target));
            }
        }

        Rule::All(needs)
    }
}
