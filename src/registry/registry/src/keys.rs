//! The core for `/dek-registry`: key encryption keys (KEKs), which name a key in a key management
//! service, and data encryption keys (DEKs), which clients have encrypted with one. The registry
//! never sees a plain key.

use std::collections::{BTreeMap, BTreeSet};

use milena_access::{Operation, SubjectUse};
use milena_types::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::call::{
    Call, Decision, Entry, LATEST, fields, from_json, patched, reply, store, version_number,
};
use crate::contract::is_name;
use crate::error::{ApiError, Code, Result};
use crate::machine::Core;
use crate::rule::Rule;
use crate::subject::{self, TENANT};

pub(crate) const TOPIC: &str = "_dek_registry_keys";
/// The first one is the default.
const ALGORITHMS: [&str; 3] = ["AES256_GCM", "AES128_GCM", "AES256_SIV"];

/// The key of a record, with its fields in Confluent's order.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct KeyId {
    tenant: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    kek_name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    subject: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    algorithm: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(rename = "type")]
    kind: String,
}

#[derive(Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Kek {
    name: String,
    kms_type: String,
    kms_key_id: String,
    kms_props: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    doc: String,
    shared: bool,
    ts: i64,
    deleted: bool,
}

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Dek {
    kek_name: String,
    subject: String,
    version: i32,
    algorithm: String,
    encrypted_key_material: String,
    ts: i64,
    deleted: bool,
}

impl KeyId {
    fn new(kind: &str) -> KeyId {
        KeyId {
            tenant: TENANT.to_owned(),
            kind: kind.to_owned(),
            ..KeyId::default()
        }
    }

    /// The record for a key. Its time is that of the record, so the value leaves it out.
    fn put(&self, value: &impl Serialize) -> Entry {
        let mut value = fields(value);
        value.remove("ts");
        value.insert("type".to_owned(), self.kind.as_str().into());
        Entry::put(self, &value)
    }
}

impl Kek {
    fn id(&self) -> KeyId {
        KeyId {
            name: self.name.clone(),
            ..KeyId::new("KEK")
        }
    }
}

impl Dek {
    fn id(&self) -> KeyId {
        KeyId {
            kek_name: self.kek_name.clone(),
            subject: self.subject.clone(),
            algorithm: self.algorithm.clone(),
            version: Some(self.version),
            ..KeyId::new("DEK")
        }
    }
}

#[derive(Default)]
pub(crate) struct Keys {
    keks: BTreeMap<String, Kek>,
    deks: BTreeMap<KeyId, Dek>,
}

impl Core for Keys {
    fn apply(&mut self, entry: &Entry, time: Timestamp) -> std::result::Result<(), String> {
        let id: KeyId = from_json(&entry.key)?;
        let ts = time.get();

        match (id.kind.as_str(), &entry.value) {
            ("KEK", Some(value)) => {
                let kek = Kek {
                    ts,
                    ..from_json(value)?
                };
                self.keks.insert(id.name, kek);
            }
            ("KEK", None) => _ = self.keks.remove(&id.name),
            ("DEK", Some(value)) => {
                let dek = Dek {
                    ts,
                    ..from_json(value)?
                };
                self.deks.insert(id, dek);
            }
            ("DEK", None) => _ = self.deks.remove(&id),
            (other, _) => return Err(format!("unknown key type {other:?}")),
        }

        Ok(())
    }

    fn rule(&self, call: &Call) -> Rule {
        let path = call.path();
        let ["dek-registry", "v1", "keks", path @ ..] = &path[..] else {
            return Rule::NoRoute;
        };

        let on_subject = |usage, subject: &str| Rule::subject(usage, &call.subject(subject));
        match (call.method.as_str(), path) {
            // Serialisers read the description of a key encryption key, which holds no key.
            ("GET", [_]) => Rule::ANYONE,
            ("GET", [] | [_, "deks"]) => Rule::cluster(Operation::Describe),
            ("GET", [_, "deks", subject, ..]) => on_subject(SubjectUse::ReadKeys, subject),
            ("POST", [_, "deks", ..]) if self.changes_a_key(call) => {
                Rule::cluster(Operation::Alter)
            }
            ("POST", [_, "deks", subject]) => on_subject(SubjectUse::Register, subject),
            ("POST", [_, "deks"]) => {
                let dek: Dek = call.body().unwrap_or_default();
                on_subject(SubjectUse::Register, &dek.subject)
            }
            ("POST" | "PUT" | "DELETE", _) => Rule::cluster(Operation::Alter),
            _ => Rule::NoRoute,
        }
    }

    fn decide(&self, call: &Call) -> Result<Decision> {
        let path = call.path();
        let deleted = call.flag("deleted");
        let ["dek-registry", "v1", "keks", path @ ..] = &path[..] else {
            return Err(call.not_found());
        };

        match (call.method.as_str(), path) {
            ("GET", []) => self.list_keks(call),
            ("POST", []) => self.create_kek(call),
            ("GET", [name]) => reply(self.kek(name, deleted)?),
            ("PUT", [name]) => {
                let mut changes: Map<String, Value> = call.body()?;
                changes.retain(|field, _| ["kmsProps", "doc", "shared"].contains(&field.as_str()));
                let kek = Kek {
                    ts: call.now.get(),
                    ..patched(self.kek(name, false)?, changes)?
                };
                store(vec![kek.id().put(&kek)], &kek)
            }
            ("DELETE", [name]) => self.delete_kek(self.kek(name, true)?, call.flag("permanent")),
            ("POST", [name, "undelete"]) => {
                let kek = Kek {
                    deleted: false,
                    ..self.kek(name, true)?.clone()
                };
                Ok(Decision {
                    records: vec![kek.id().put(&kek)],
                    reply: None,
                })
            }
            ("POST", [name, "test"]) => Err(no_kms(self.kek(name, false)?)),
            ("GET", [name, "deks"]) => {
                let kek = self.kek(name, deleted)?;
                let deks = self.deks(kek, "").filter(|dek| call.shows(dek.deleted));
                call.page(deks.map(|dek| &dek.subject).collect::<BTreeSet<_>>())
            }
            ("POST", [name, "deks"]) => self.create_dek(call, name, None),
            ("POST", [name, "deks", subject]) => self.create_dek(call, name, Some(subject)),
            (method, [name, "deks", subject, rest @ ..]) => {
                // A change also finds a deleted KEK.
                let kek = self.kek(name, deleted || method != "GET")?;
                self.about_deks(call, kek, &call.subject(subject), rest)
            }
            _ => Err(call.not_found()),
        }
    }
}

impl Keys {
    /// Whether a request to create a key may replace, delete or restore one, which can make records
    /// unreadable.
    fn changes_a_key(&self, call: &Call) -> bool {
        if call.flag("rewrap") {
            return true;
        }
        let Ok(requested) = call.body::<Dek>() else {
            return false;
        };

        let material = &requested.encrypted_key_material;
        let restores = |old: &Dek| old.deleted && old.encrypted_key_material == *material;
        requested.deleted || self.deks.values().any(restores)
    }

    fn kek(&self, name: &str, with_deleted: bool) -> Result<&Kek> {
        self.keks
            .get(name)
            .filter(|kek| with_deleted || !kek.deleted)
            .ok_or_else(|| no_key(name))
    }

    /// The DEKs of `kek` in the order of their subjects, beginning at the subject `from`. With an
    /// empty `from`, these are all.
    fn deks(&self, kek: &Kek, from: &str) -> impl Iterator<Item = &Dek> {
        let first = KeyId {
            kek_name: kek.name.clone(),
            subject: from.to_owned(),
            ..KeyId::new("DEK")
        };
        self.deks
            .range(first..)
            .map(|(_, dek)| dek)
            .take_while(move |dek| dek.kek_name == kek.name)
    }

    fn list_keks(&self, call: &Call) -> Result<Decision> {
        let prefixes: Vec<String> = call
            .target
            .values("subjectPrefix")
            .map(|text| call.subject(text))
            .collect();
        let is_wanted = |dek: &Dek| {
            call.shows(dek.deleted)
                && prefixes
                    .iter()
                    .any(|prefix| subject::has_prefix(&dek.subject, prefix))
        };

        let mut names = Vec::new();
        for kek in self.keks.values() {
            let is_selected = prefixes.is_empty() || self.deks(kek, "").any(is_wanted);
            if is_selected && call.shows(kek.deleted) {
                names.push(&kek.name);
            }
        }
        call.page(names)
    }

    fn create_kek(&self, call: &Call) -> Result<Decision> {
        let kek = Kek {
            ts: call.now.get(),
            ..call.body()?
        };
        require("name", is_name(&kek.name, 256))?;
        require("kmsType", !kek.kms_type.is_empty())?;
        require("kmsKeyId", !kek.kms_key_id.is_empty())?;

        // Creating a key again may only restore or delete it.
        if let Some(old) = self.keks.get(&kek.name) {
            let toggled = Kek {
                ts: kek.ts,
                deleted: !old.deleted,
                ..old.clone()
            };
            if kek != toggled {
                return Err(exists(&kek.name));
            }
        }

        store(vec![kek.id().put(&kek)], &kek)
    }

    fn delete_kek(&self, kek: &Kek, permanent: bool) -> Result<Decision> {
        // A soft-deleted DEK only prevents the permanent deletion.
        if let Some(dek) = self.deks(kek, "").find(|dek| permanent || !dek.deleted) {
            return Err(Code::KeyReferenced.with(format!(
                "Key '{}' encrypts the key of subject '{}'",
                kek.name, dek.subject
            )));
        }

        let record = if !permanent {
            let deleted = Kek {
                deleted: true,
                ..kek.clone()
            };
            kek.id().put(&deleted)
        } else if kek.deleted {
            Entry::tombstone(&kek.id())
        } else {
            return Err(not_soft_deleted(&kek.name));
        };

        Ok(Decision {
            records: vec![record],
            reply: None,
        })
    }

    fn create_dek(&self, call: &Call, name: &str, subject: Option<&str>) -> Result<Decision> {
        let requested: Dek = call.body()?;
        let kek = self.kek(name, requested.deleted)?;
        let dek = Dek {
            kek_name: kek.name.clone(),
            subject: call.subject(subject.unwrap_or(&requested.subject)),
            version: if requested.version == 0 {
                1
            } else {
                requested.version
            },
            algorithm: algorithm(&requested.algorithm)?.to_owned(),
            ts: call.now.get(),
            ..requested
        };

        require(
            "subject",
            !dek.subject.is_empty() && !dek.subject.contains(char::is_control),
        )?;
        require("version", dek.version > 0)?;

        // Without `rewrap`, creating a key again may only restore or delete it.
        if let Some(old) = self.deks.get(&dek.id())
            && !call.flag("rewrap")
        {
            let only_toggles = old.deleted != dek.deleted
                && old.encrypted_key_material == dek.encrypted_key_material;
            if !only_toggles {
                return Err(exists(&dek.subject));
            }
        }
        if kek.shared && dek.encrypted_key_material.is_empty() {
            return Err(no_kms(kek));
        }

        require(
            "encryptedKeyMaterial",
            !dek.encrypted_key_material.is_empty(),
        )?;
        store(vec![dek.id().put(&dek)], &dek)
    }

    /// Answers a request about the DEKs of one subject. `path` is what follows the subject.
    fn about_deks(&self, call: &Call, kek: &Kek, subject: &str, path: &[&str]) -> Result<Decision> {
        let method = call.method.as_str();
        let algorithm = algorithm(call.text("algorithm"))?;
        let mut deks: Vec<&Dek> = self
            .deks(kek, subject)
            .take_while(|dek| dek.subject == subject)
            .collect();
        deks.retain(|dek| {
            dek.algorithm == algorithm && (method != "GET" || call.shows(dek.deleted))
        });

        // A change without a version concerns all versions.
        let (version, action) = match (method, path) {
            ("GET", ["versions"]) => return call.page(deks.iter().map(|dek| dek.version)),
            // Records without a key version were encrypted with the first one.
            ("GET", []) => (Some(1), path),
            (_, ["versions", version, action @ ..]) => (Some(version_number(version)?), action),
            _ => (None, path),
        };

        let version = if version == Some(LATEST) {
            deks.last().map(|dek| dek.version)
        } else {
            version
        };
        deks.retain(|dek| version.is_none_or(|version| dek.version == version));
        let first = deks.first().ok_or_else(|| no_key(subject))?;

        let marked = |deleted| {
            let mut records = Vec::new();
            for &dek in &deks {
                let changed = Dek {
                    deleted,
                    ..dek.clone()
                };
                records.push(dek.id().put(&changed));
            }
            records
        };

        let records = match (method, action) {
            ("GET", []) => return reply(first),
            ("DELETE", []) if !call.flag("permanent") => marked(true),
            ("DELETE", []) if deks.iter().any(|dek| !dek.deleted) => {
                return Err(not_soft_deleted(subject));
            }
            ("DELETE", []) => deks.iter().map(|dek| Entry::tombstone(&dek.id())).collect(),
            ("POST", ["undelete"]) if kek.deleted => {
                return Err(Code::KeySoftDeleted.with(format!("Undelete key '{}' first", kek.name)));
            }
            ("POST", ["undelete"]) => marked(false),
            _ => return Err(call.not_found()),
        };

        Ok(Decision {
            records,
            reply: None,
        })
    }
}

fn algorithm(name: &str) -> Result<&str> {
    let name = if name.is_empty() { ALGORITHMS[0] } else { name };
    require("algorithm", ALGORITHMS.contains(&name))?;
    Ok(name)
}

fn require(field: &str, is_valid: bool) -> Result<()> {
    if is_valid {
        Ok(())
    } else {
        Err(Code::InvalidKey.with(format!("'{field}' is missing or invalid")))
    }
}

fn no_key(name: &str) -> ApiError {
    Code::KeyNotFound.with(format!("Key '{name}' not found"))
}

fn exists(name: &str) -> ApiError {
    Code::KeyExists.with(format!("Key '{name}' already exists"))
}

fn not_soft_deleted(name: &str) -> ApiError {
    Code::KeyNotSoftDeleted.with(format!("Key '{name}' must be soft deleted first"))
}

fn no_kms(kek: &Kek) -> ApiError {
    Code::KeyGeneration.with(format!(
        "This registry calls no key management service; use key '{}' with shared=false",
        kek.name
    ))
}
