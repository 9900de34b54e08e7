//! Mirrors and their copies. They are stored as configurations of two resource types that
//! DescribeConfigs never shows.

use milena_mirror::protocol::decode;
use milena_mirror::{Gate, Login, Mirror, Origin, PartitionState};
use milena_types::{PartitionIndex, TopicId};

use super::{ConfigResource, Image, Topic};

/// The keys of a mirror: its definition, and the prefixes of its login and its ACLs.
pub const DEFINITION: &str = "definition";
pub(crate) const LOGIN: &str = "login:";
pub(crate) const ACL: &str = "acl:";

/// The key of a copy's origin. Its other keys are the indexes of partitions.
pub(crate) const ORIGIN: &str = "origin";

/// Whether the removal of `key` removes all keys of a resource of this `kind`.
pub(crate) fn is_first_key(kind: i8, key: &str) -> bool {
    matches!(
        (kind, key),
        (ConfigResource::MIRROR, DEFINITION) | (ConfigResource::COPY, ORIGIN)
    )
}

impl Image {
    /// The mirror called `name`.
    pub fn mirror(&self, name: &str) -> Option<Mirror> {
        decode(
            self.overrides(&ConfigResource::mirror(name))
                .get(DEFINITION)?,
        )
    }

    /// All mirrors with their names.
    pub fn mirrors(&self) -> Vec<(&str, Mirror)> {
        let names = self.configured(ConfigResource::MIRROR);
        names
            .filter_map(|name| Some((name, self.mirror(name)?)))
            .collect()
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
        let keys = self.overrides(&ConfigResource::mirror(name)).keys();
        keys.filter_map(|key| Some(key.strip_prefix(ACL)?.to_owned()))
            .collect()
    }

    /// The topics of a mirror.
    pub fn copies(&self, mirror: &str) -> Vec<(&Topic, Origin)> {
        let mut copies = Vec::new();
        for id in self.configured(ConfigResource::COPY) {
            if let Ok(id) = id.parse()
                && let Some(topic) = self.topic_by_id(id)
                && let Some(origin) = self.origin(id)
                && origin.mirror == mirror
            {
                copies.push((topic, origin));
            }
        }
        copies
    }

    /// The origin of a topic, if it is a copy.
    pub fn origin(&self, topic: TopicId) -> Option<Origin> {
        decode(self.overrides(&ConfigResource::copy(topic)).get(ORIGIN)?)
    }

    /// What is stored about a partition of a copy.
    pub fn copy_state(&self, topic: TopicId, partition: PartitionIndex) -> PartitionState {
        let stored = self
            .overrides(&ConfigResource::copy(topic))
            .get(&partition.to_string());
        stored.and_then(|text| decode(text)).unwrap_or_default()
    }

    /// The mirror of a topic, if it is a copy.
    pub fn mirror_of(&self, topic: TopicId) -> Option<Mirror> {
        self.mirror(&self.origin(topic)?.mirror)
    }

    /// Who may append to a partition. A copy whose mirror cannot be read stays read-only.
    pub fn gate(&self, topic: TopicId, partition: PartitionIndex) -> Gate {
        if !self.supports_mirrors() || self.overrides(&ConfigResource::copy(topic)).is_empty() {
            return Gate::ORDINARY;
        }
        match self.mirror_of(topic) {
            Some(mirror) => Gate::of(mirror.phase, &self.copy_state(topic, partition)),
            None => Gate::Copying,
        }
    }

    /// Whether the cluster has had a mirror.
    pub fn supports_mirrors(&self) -> bool {
        self.feature(milena_mirror::protocol::FEATURE) > 0
    }
}
