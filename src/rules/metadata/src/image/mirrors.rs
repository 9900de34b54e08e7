//! Mirrors and their copies. They are stored as configurations of two resource types that
//! DescribeConfigs never shows, and are parsed when they are applied.
//!
//! A value that cannot be parsed is never taken for a default: a promoted partition would repeat its
//! cut-over, and abort live transactions. Its partitions take no append, and reports name it.

use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;

use milena_mirror_rules::protocol::decode;
use milena_mirror_rules::{
    Gate, LastKnown, Login, Mirror, Origin, PartitionState, Phase, Selection,
};
use milena_security::SharedMap;
use milena_types::{PartitionIndex, TopicId};
use milena_wire::messages::config_record::ConfigRecord;

use super::{ConfigResource, Image, Topic};

/// The keys of a mirror: its definition, its lag, and the prefixes of its login and its ACLs.
pub const DEFINITION: &str = "definition";
pub(crate) const LAST_KNOWN: &str = "last-known";
pub(crate) const LOGIN: &str = "login:";
pub(crate) const ACL: &str = "acl:";

/// The prefixes for the names of deleted copies: those that will be copied anew, and those that
/// their wave had made writable.
pub(crate) const RESERVED: &str = "reserved:";
pub(crate) const RETIRED: &str = "retired:";

/// The key of a copy's origin. Its other keys are the indexes of partitions.
pub(crate) const ORIGIN: &str = "origin";

/// Whether the removal of `key` removes all keys of a resource of this `kind`.
pub(crate) fn is_first_key(kind: i8, key: &str) -> bool {
    matches!(
        (kind, key),
        (ConfigResource::MIRROR, DEFINITION) | (ConfigResource::COPY, ORIGIN)
    )
}

/// A stored value is damaged, or comes from a newer release.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Unreadable;

/// The parsed values.
#[derive(Clone, Default, Debug)]
pub(crate) struct Mirrors {
    definitions: SharedMap<String, Result<(Mirror, Selection), Unreadable>>,
    last_known: SharedMap<String, Arc<LastKnown>>,
    copies: SharedMap<TopicId, StoredCopy>,
}

// Public types of the simulator hold an image, and must keep these traits. All that changes behind
// a shared reference here is the cache of a pattern.
impl UnwindSafe for Mirrors {}
impl RefUnwindSafe for Mirrors {}

#[derive(Clone, Default, Debug)]
struct StoredCopy {
    /// `None` if it cannot be read.
    origin: Option<Origin>,
    states: SharedMap<PartitionIndex, Result<PartitionState, Unreadable>>,
}

impl Mirrors {
    pub(crate) fn apply(&mut self, record: &ConfigRecord) {
        let name = record.resource_name.as_str();
        let value = record.value.as_deref();
        if record.resource_type == ConfigResource::MIRROR {
            self.apply_to_mirror(name, &record.name, value);
        } else if record.resource_type == ConfigResource::COPY
            && let Ok(id) = name.parse()
        {
            self.apply_to_copy(id, &record.name, value);
        }
    }

    pub(crate) fn remove_copy(&mut self, id: TopicId) {
        self.copies.remove(&id);
    }

    fn apply_to_mirror(&mut self, name: &str, key: &str, value: Option<&str>) {
        match (key, value) {
            (DEFINITION, Some(text)) => {
                self.definitions
                    .insert(name.to_owned(), parse_definition(text));
            }
            (DEFINITION, None) => {
                self.definitions.remove(name);
                self.last_known.remove(name);
            }
            // Here the default is the safe value: no copy was ever complete.
            (LAST_KNOWN, _) => {
                let known = value.and_then(decode).unwrap_or_default();
                self.last_known.insert(name.to_owned(), Arc::new(known));
            }
            _ => {}
        }
    }

    fn apply_to_copy(&mut self, id: TopicId, key: &str, value: Option<&str>) {
        match (key.parse().map(PartitionIndex), value) {
            (Ok(index), Some(text)) => {
                let state = decode(text).ok_or(Unreadable);
                self.copies.get_or_default(&id).states.insert(index, state);
            }
            (Ok(index), None) => {
                if let Some(copy) = self.copies.get_mut(&id) {
                    copy.states.remove(&index);
                }
            }
            (Err(_), _) if key != ORIGIN => {}
            (Err(_), Some(text)) => self.copies.get_or_default(&id).origin = decode(text),
            (Err(_), None) => self.remove_copy(id),
        }
    }
}

fn parse_definition(text: &str) -> Result<(Mirror, Selection), Unreadable> {
    let mirror: Mirror = decode(text).ok_or(Unreadable)?;
    let selection = Selection::of(&mirror.options).map_err(|_| Unreadable)?;
    Ok((mirror, selection))
}

impl Image {
    /// The mirror called `name`, unless it is among [`Image::unreadable_mirrors`].
    pub fn mirror(&self, name: &str) -> Option<&Mirror> {
        let (mirror, _) = self.mirrors.definitions.get(name)?.as_ref().ok()?;
        Some(mirror)
    }

    /// All such mirrors with their names.
    pub fn mirrors(&self) -> Vec<(&str, &Mirror)> {
        let names = self.mirrors.definitions.keys();
        names
            .filter_map(|name| Some((name.as_str(), self.mirror(name)?)))
            .collect()
    }

    /// The names of the mirrors whose definition cannot be read.
    pub fn unreadable_mirrors(&self) -> Vec<String> {
        let names = self.mirrors.definitions.keys();
        names
            .filter(|name| self.mirror(name).is_none())
            .cloned()
            .collect()
    }

    /// The copies with a value that cannot be read, and that belong to `mirror` or may do so.
    pub fn unreadable_copies(&self, mirror: &str) -> Vec<&Topic> {
        let mut topics = Vec::new();
        for (id, copy) in &self.mirrors.copies {
            let is_unreadable = match &copy.origin {
                Some(origin) => origin.mirror == mirror && copy.states.values().any(Result::is_err),
                None => true,
            };
            if is_unreadable {
                topics.extend(self.topic_by_id(*id));
            }
        }
        topics
    }

    /// Whether a copy of this name was deleted, and its mirror will make it again.
    pub fn is_reserved_for_copy(&self, topic: &str) -> bool {
        self.mirrors.definitions.iter().any(|(name, stored)| {
            let Ok((mirror, selection)) = stored else {
                return false;
            };
            mirror.phase != Phase::CutOver
                && self
                    .overrides(&ConfigResource::mirror(name))
                    .contains_key(&format!("{RESERVED}{topic}"))
                && selection.has_topic(topic) == Ok(true)
        })
    }

    /// The topics of a mirror that were deleted after their wave.
    pub fn retired_copies(&self, mirror: &str) -> Vec<String> {
        self.keys_after(mirror, RETIRED)
    }

    /// What is stored about the lag and the problems of a mirror.
    pub fn last_known(&self, mirror: &str) -> Arc<LastKnown> {
        self.mirrors
            .last_known
            .get(mirror)
            .cloned()
            .unwrap_or_default()
    }

    /// How brokers log in to the source of a mirror.
    pub fn mirror_login(&self, name: &str) -> Login {
        let mut login = Login::default();
        for (key, value) in self.overrides(&ConfigResource::mirror(name)) {
            if let Some(key) = key.strip_prefix(LOGIN) {
                login.0.insert(key.to_owned(), value.clone());
            }
        }
        login
    }

    /// The ACLs that a mirror has created, as text.
    pub fn mirror_acls(&self, name: &str) -> Vec<String> {
        self.keys_after(name, ACL)
    }

    fn keys_after(&self, name: &str, prefix: &str) -> Vec<String> {
        let keys = self.overrides(&ConfigResource::mirror(name)).keys();
        keys.filter_map(|key| Some(key.strip_prefix(prefix)?.to_owned()))
            .collect()
    }

    /// The topics of a mirror.
    pub fn copies(&self, mirror: &str) -> Vec<(&Topic, &Origin)> {
        let mut copies = Vec::new();
        for (id, copy) in &self.mirrors.copies {
            if let Some(origin) = &copy.origin
                && origin.mirror == mirror
                && let Some(topic) = self.topic_by_id(*id)
            {
                copies.push((topic, origin));
            }
        }
        copies
    }

    /// The origin of a topic, if it is a copy.
    pub fn origin(&self, topic: TopicId) -> Option<&Origin> {
        self.mirrors.copies.get(&topic)?.origin.as_ref()
    }

    /// What is stored about a partition of a copy.
    pub fn copy_state(
        &self,
        topic: TopicId,
        partition: PartitionIndex,
    ) -> Result<PartitionState, Unreadable> {
        let copy = self.mirrors.copies.get(&topic);
        match copy.and_then(|copy| copy.states.get(&partition)) {
            Some(stored) => stored.clone(),
            None => Ok(PartitionState::default()),
        }
    }

    /// The mirror of a topic, if it is a copy.
    pub fn mirror_of(&self, topic: TopicId) -> Option<&Mirror> {
        self.mirror(&self.origin(topic)?.mirror)
    }

    /// The phase of a topic, if it is a copy.
    pub fn copy_phase(&self, topic: TopicId) -> Option<Phase> {
        Some(self.origin(topic)?.phase(self.mirror_of(topic)?.phase))
    }

    /// Who may append to a partition.
    pub fn gate(&self, topic: TopicId, partition: PartitionIndex) -> Gate {
        if !self.mirrors.copies.contains_key(&topic) {
            return Gate::ORDINARY;
        }
        match (self.copy_phase(topic), self.copy_state(topic, partition)) {
            (Some(phase), Ok(state)) => Gate::of(phase, &state),
            _ => Gate::Copying,
        }
    }

    /// Whether `topic` is a copy with a partition whose cut-over is not complete.
    pub fn is_read_only_copy(&self, topic: &Topic) -> bool {
        let mut indexes = topic.partitions.keys();
        indexes.any(|index| !matches!(self.gate(topic.id, *index), Gate::Open(_)))
    }

    /// Whether the cluster has had a mirror.
    pub fn supports_mirrors(&self) -> bool {
        self.feature(milena_mirror_rules::protocol::FEATURE) > 0
    }
}
