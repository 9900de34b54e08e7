//! The content of `_schemas` with its indexes. Replay parses no schemas, which keeps the start
//! short.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use bytes::Bytes;
use milena_probe::{always, reachable};
use milena_schema::Level;
use milena_types::Timestamp;

use super::record::{Config, Key, KeyType, Mode, SmallValue, Version};
use crate::call::{Entry, LATEST, from_json, to_json};
use crate::error::{ApiError, Code};
use crate::subject::{self, DEFAULT_CONTEXT};

/// A full subject name and a version number.
type Place = (String, i32);

/// A version as it is in the topic.
pub(super) struct Stored {
    pub value: Version,
    pub time: Timestamp,
    /// A cache for `Schemas::resolves_to`.
    pub fingerprint: OnceCell<[u8; 16]>,
}

impl Deref for Stored {
    type Target = Version;

    fn deref(&self) -> &Version {
        &self.value
    }
}

#[derive(Default)]
pub(crate) struct Schemas {
    pub(super) default_level: Level,
    pub(super) configs: BTreeMap<String, Config>,
    pub(super) modes: BTreeMap<String, Mode>,
    versions: BTreeMap<Place, Box<Stored>>,
    by_id: Index<(String, i32)>,
    by_guid: Index<u128>,
    by_reference: Index<Place>,
    /// The contexts other than the default one.
    contexts: BTreeSet<String>,
    /// The highest id that each context has used. It never falls.
    max_ids: BTreeMap<String, i32>,
    /// For a key, its other spellings in the topic, such as those of old registries.
    spellings: BTreeMap<Bytes, BTreeSet<Bytes>>,
}

/// How much is stored and not deleted.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Census {
    pub subjects: usize,
    pub versions: usize,
    pub schemas: usize,
}

/// Finds versions by a key that several may share.
#[derive(Default)]
struct Index<K>(BTreeSet<(K, Place)>);

impl<K: Ord + Clone> Index<K> {
    fn set(&mut self, key: K, version: &Version, is_present: bool) {
        let entry = (key, (version.subject.clone(), version.version));
        if is_present {
            self.0.insert(entry);
        } else {
            self.0.remove(&entry);
        }
    }

    fn get(&self, key: K) -> impl Iterator<Item = &Place> {
        let from = self.0.range((key.clone(), (String::new(), i32::MIN))..);
        from.take_while(move |(found, _)| *found == key)
            .map(|(_, place)| place)
    }
}

impl Schemas {
    pub(crate) fn new(default_level: Level) -> Schemas {
        Schemas {
            default_level,
            ..Schemas::default()
        }
    }

    pub(super) fn replay(&mut self, entry: &Entry, time: Timestamp) -> Result<(), String> {
        let mut key: Key = from_json(&entry.key)?;

        // Remember the key's spelling if it differs from the one that this registry writes, in
        // which only the keys of schemas have the magic number 1.
        key.magic = if key.keytype == KeyType::Schema { 1 } else { 0 };
        let usual = to_json(&key);
        if usual != entry.key && entry.value.is_some() {
            let spellings = self.spellings.entry(usual).or_default();
            spellings.insert(Bytes::copy_from_slice(&entry.key));
        }

        let small = || entry.value::<SmallValue>().map(Option::unwrap_or_default);
        match key.keytype {
            KeyType::Schema => match entry.value() {
                Ok(Some(version)) => self.insert(version, time)?,
                Ok(None) => self.remove(&(key.subject, key.version.unwrap_or(0))),
                Err(reason) => {
                    // Records may carry the id, so it must not go to another schema.
                    self.use_id(subject::context(&key.subject), small()?.id);
                    return Err(reason);
                }
            },
            KeyType::Config => set(&mut self.configs, key.subject, entry.value()?),
            KeyType::Mode => set(&mut self.modes, key.subject, small()?.mode),
            KeyType::Context if entry.value.is_some() => _ = self.contexts.insert(key.context),
            KeyType::Context => _ = self.contexts.remove(&key.context),
            KeyType::DeleteSubject => {
                let range = (key.subject.clone(), i32::MIN)..=(key.subject, small()?.version);
                for (_, stored) in self.versions.range_mut(range) {
                    stored.value.deleted = true;
                }
            }
            KeyType::ClearSubject if entry.value.is_some() => {
                let mut cleared = Vec::new();
                for stored in self.in_scope(&key.subject) {
                    if stored.deleted {
                        cleared.push((stored.subject.clone(), stored.version));
                    }
                }
                for place in cleared {
                    self.remove(&place);
                }
            }
            KeyType::Noop if !key.context.is_empty() => self.use_id(&key.context, small()?.id),
            KeyType::ClearSubject | KeyType::Noop => {}
        }

        Ok(())
    }

    /// Every spelling of a key needs its own tombstone, or compaction would revive the old value.
    pub(super) fn with_all_spellings(&self, records: Vec<Entry>) -> Vec<Entry> {
        let mut all = Vec::new();
        for record in records {
            if record.value.is_none()
                && let Some(others) = self.spellings.get(&record.key)
            {
                for key in others {
                    all.push(Entry {
                        key: key.clone(),
                        value: None,
                    });
                }
            }
            all.push(record);
        }

        all
    }

    fn insert(&mut self, value: Version, time: Timestamp) -> Result<(), String> {
        // Two of Confluent's leaders can write the same id; there too, the first one wins.
        let first = self.with_id(value.context(), value.id).next();
        if first.is_some_and(|first| first.schema != value.schema) {
            reachable!("registry: a record gives a used id to another schema");
            return Err(format!("id {} already names another schema", value.id));
        }

        let place = (value.subject.clone(), value.version);
        self.remove(&place);
        self.use_id(value.context(), value.id);
        self.index(&value, true);

        let stored = Stored {
            value,
            time,
            fingerprint: OnceCell::new(),
        };
        let replaced = self.versions.insert(place, Box::new(stored));
        always!(
            replaced.is_none(),
            "a replaced version has left the indexes"
        );

        Ok(())
    }

    fn remove(&mut self, place: &Place) {
        if let Some(old) = self.versions.remove(place) {
            self.index(&old, false);
        }
    }

    fn index(&mut self, version: &Version, is_present: bool) {
        let id = (version.context().to_owned(), version.id);
        self.by_id.set(id, version, is_present);
        self.by_guid.set(version.guid(), version, is_present);

        for reference in &version.references {
            let subject = subject::within(version.context(), &reference.subject);
            self.by_reference
                .set((subject, reference.version), version, is_present);
        }
    }

    fn use_id(&mut self, context: &str, id: i32) {
        self.max_ids
            .insert(context.to_owned(), self.max_id(context).max(id));
    }

    pub(super) fn max_id(&self, context: &str) -> i32 {
        self.max_ids.get(context).copied().unwrap_or(0)
    }

    /// All contexts, the default one first.
    pub(super) fn contexts(&self) -> impl Iterator<Item = &str> {
        [DEFAULT_CONTEXT]
            .into_iter()
            .chain(self.contexts.iter().map(String::as_str))
    }

    /// The full names under which a read looks for `subject`: a name without a context may be in
    /// any.
    pub(super) fn candidates(&self, subject: &str) -> impl Iterator<Item = String> {
        let names_context = subject::context(subject) != DEFAULT_CONTEXT;
        let count = if names_context { 1 } else { usize::MAX };

        // `within` leaves a name that has a context as it is, so that one is yielded once.
        self.contexts()
            .take(count)
            .map(move |context| subject::within(context, subject))
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Stored> {
        self.versions.values().map(Box::as_ref)
    }

    pub(crate) fn census(&self) -> Census {
        let mut subjects = BTreeSet::new();
        let mut ids = BTreeSet::new();
        let mut versions = 0;
        for stored in self.all().filter(|stored| !stored.deleted) {
            subjects.insert(stored.subject.as_str());
            ids.insert((stored.context(), stored.id));
            versions += 1;
        }

        Census {
            subjects: subjects.len(),
            versions,
            schemas: ids.len(),
        }
    }

    /// The versions that a mode of `scope` concerns. The top level concerns all contexts.
    pub(super) fn in_scope(&self, scope: &str) -> Vec<&Stored> {
        match subject::split(scope) {
            (_, "") => self
                .all()
                .filter(|stored| scope.is_empty() || subject::is_in(&stored.subject, scope))
                .collect(),
            _ => self.all_versions(scope).collect(),
        }
    }

    /// The versions of `subject`, oldest first.
    pub(super) fn versions<'a>(
        &'a self,
        subject: &str,
        with_deleted: bool,
    ) -> impl DoubleEndedIterator<Item = &'a Stored> + use<'a> {
        let all = self
            .versions
            .range((subject.to_owned(), i32::MIN)..=(subject.to_owned(), i32::MAX));
        all.map(|(_, stored)| &**stored)
            .filter(move |stored| with_deleted || !stored.deleted)
    }

    /// The versions of `subject` that are not deleted, oldest first.
    pub(super) fn live_versions<'a>(
        &'a self,
        subject: &str,
    ) -> impl DoubleEndedIterator<Item = &'a Stored> + use<'a> {
        self.versions(subject, false)
    }

    /// The versions of `subject`, also the soft-deleted ones, oldest first.
    pub(super) fn all_versions<'a>(
        &'a self,
        subject: &str,
    ) -> impl DoubleEndedIterator<Item = &'a Stored> + use<'a> {
        self.versions(subject, true)
    }

    /// The last version of `subject` that is not deleted.
    pub(super) fn latest_version(&self, subject: &str) -> Option<&Stored> {
        self.live_versions(subject).next_back()
    }

    pub(super) fn live_version(&self, subject: &str, number: i32) -> Option<&Stored> {
        self.version(subject, number, false)
    }

    /// The version with this number, even if it is soft-deleted.
    pub(super) fn any_version(&self, subject: &str, number: i32) -> Option<&Stored> {
        self.version(subject, number, true)
    }

    /// [`LATEST`] is never a deleted version.
    pub(super) fn version(
        &self,
        subject: &str,
        number: i32,
        with_deleted: bool,
    ) -> Option<&Stored> {
        if number == LATEST {
            return self.latest_version(subject);
        }
        let stored = self.versions.get(&(subject.to_owned(), number))?;
        (with_deleted || !stored.deleted).then_some(&**stored)
    }

    pub(super) fn with_id<'a>(
        &'a self,
        context: &str,
        id: i32,
    ) -> impl Iterator<Item = &'a Stored> + use<'a> {
        self.by_id
            .get((context.to_owned(), id))
            .map(|place| &*self.versions[place])
    }

    pub(super) fn with_guid(&self, guid: u128) -> impl Iterator<Item = &Stored> {
        self.by_guid.get(guid).map(|place| &*self.versions[place])
    }

    /// The versions that refer to `target`, also deleted ones.
    pub(super) fn referrers(&self, target: &Version) -> impl Iterator<Item = &Stored> {
        self.by_reference
            .get((target.subject.clone(), target.version))
            .map(|place| &*self.versions[place])
    }

    /// `error`, unless the whole subject is missing.
    pub(super) fn missing(&self, subject: &str, with_deleted: bool, error: ApiError) -> ApiError {
        if self.versions(subject, with_deleted).next().is_some() {
            error
        } else {
            no_subject(subject)
        }
    }
}

pub(super) fn no_subject(subject: &str) -> ApiError {
    Code::SubjectNotFound.with(format!("Subject '{subject}' not found."))
}

pub(super) fn no_version(number: i32) -> ApiError {
    Code::VersionNotFound.with(format!("Version {number} not found."))
}

pub(super) fn no_schema() -> ApiError {
    Code::SchemaNotFound.with("Schema not found")
}

fn set<T>(map: &mut BTreeMap<String, T>, scope: String, value: Option<T>) {
    match value {
        Some(value) => map.insert(scope, value),
        None => map.remove(&scope),
    };
}
