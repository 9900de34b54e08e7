//! The core for `_schemas`. This file routes requests.

mod compatibility;
mod delete;
mod parse;
mod read;
mod record;
mod register;
mod rules;
mod settings;
mod state;

use milena_probe::Digest;
use milena_types::Timestamp;
use serde_json::json;

use crate::call::{Call, Decision, Entry, reply, version_number};
use crate::error::Result;
use crate::machine::Core;
use crate::rule::Rule;
pub(crate) use state::Schemas;

impl Core for Schemas {
    fn apply(&mut self, entry: &Entry, time: Timestamp) -> std::result::Result<(), String> {
        self.replay(entry, time)
    }

    fn digest(&self) -> Option<Digest> {
        let mut digest = Digest::default();
        for stored in self.all() {
            let name = format!("version {} of {}", stored.version, stored.subject);
            digest.set(name, (stored.id, stored.deleted, &stored.schema));
        }
        digest.set(
            "the highest id",
            self.max_id(crate::subject::DEFAULT_CONTEXT),
        );
        Some(digest)
    }

    fn rule(&self, call: &Call) -> Rule {
        self.rule_for(call)
    }

    fn decide(&self, call: &Call) -> Result<Decision> {
        let Decision { records, reply } = self.route(call)?;
        Ok(Decision {
            records: self.with_all_spellings(records),
            reply,
        })
    }
}

impl Schemas {
    fn route(&self, call: &Call) -> Result<Decision> {
        let path = call.path();
        let scope = || call.subject(path.get(1).unwrap_or(&""));
        let subject = |name| self.resolve_alias(call.subject(name));

        match (call.method.as_str(), &path[..]) {
            ("GET" | "POST", []) => reply(&json!({})),
            ("DELETE", []) => match &call.context {
                Some(context) => self.delete_context(context),
                None => Err(call.not_allowed()),
            },
            ("GET", ["contexts"]) => {
                let prefix = call.text("contextPrefix");
                call.page(self.contexts().filter(|name| name.starts_with(prefix)))
            }
            ("GET", ["subjects"]) => self.list_subjects(call),
            (_, ["subjects", name, rest @ ..]) => self.about_subject(call, &subject(name), rest),
            ("GET", ["schemas"]) => self.list_schemas(call),
            ("GET", ["schemas", "types"]) => reply(&["JSON", "PROTOBUF", "AVRO"]),
            ("GET", ["schemas", "ids", id, rest @ ..]) => self.about_id(call, id, rest),
            ("GET", ["schemas", "guids", guid, rest @ ..]) => self.about_guid(call, guid, rest),
            ("POST", ["compatibility", "subjects", name, "versions"]) => {
                self.test(call, &subject(name), None)
            }
            ("POST", ["compatibility", "subjects", name, "versions", version]) => {
                self.test(call, &subject(name), Some(version_number(version)?))
            }
            ("GET", ["config"] | ["config", _]) => self.get_config(call, &scope()),
            ("PUT", ["config"] | ["config", _]) => self.put_config(call, &scope()),
            ("DELETE", ["config"] | ["config", _]) => self.delete_config(&scope()),
            ("GET", ["mode"] | ["mode", _]) => self.get_mode(call, &scope()),
            ("PUT", ["mode"] | ["mode", _]) => self.put_mode(call, &scope()),
            ("DELETE", ["mode"] | ["mode", _]) => self.delete_mode(call, &scope()),
            (_, [] | ["contexts" | "subjects" | "schemas" | "config" | "mode"])
            | (_, ["config" | "mode", _])
            | (_, ["schemas", "ids" | "guids", _])
            | (_, ["compatibility", "subjects", _, "versions", ..]) => Err(call.not_allowed()),
            _ => Err(call.not_found()),
        }
    }

    fn about_subject(&self, call: &Call, subject: &str, path: &[&str]) -> Result<Decision> {
        match (call.method.as_str(), path) {
            ("POST", []) => self.look_up(call, subject),
            ("DELETE", []) => self.delete_subject(subject, call.flag("permanent")),
            ("GET", ["metadata"]) => self.latest_with_metadata(call, subject),
            ("GET", ["versions"]) => self.list_versions(call, subject),
            ("POST", ["versions"]) => self.register(call, subject, call.body()?),
            ("GET", ["versions", version, rest @ ..]) => {
                self.about_version(call, subject, version_number(version)?, rest)
            }
            ("DELETE", ["versions", version]) => {
                self.delete_version(subject, version_number(version)?, call.flag("permanent"))
            }
            ("POST", ["versions", version, "tags"]) => {
                self.revise(call, subject, version_number(version)?)
            }
            (_, [] | ["metadata" | "versions"] | ["versions", _]) => Err(call.not_allowed()),
            _ => Err(call.not_found()),
        }
    }
}
