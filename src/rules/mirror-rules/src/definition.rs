//! What a user has asked a mirror to do. These types are stored as JSON.

use std::collections::BTreeMap;
use std::num::NonZeroU64;

use milena_text::pattern::Pattern;
use milena_types::internal_topics::{CLUSTER_METADATA, is_internal};
use serde::{Deserialize, Serialize};

use crate::patterns::alternatives;

/// A mirror, without its secrets.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Mirror {
    /// The cluster that it copies from.
    pub source: Source,
    /// What it copies, and how.
    pub options: Options,
    /// What it is doing.
    pub phase: Phase,
}

/// The cluster that a mirror copies from.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Source {
    /// Its bootstrap servers, as `host:port`.
    pub servers: Vec<String>,
    /// Its id. Nothing is taken from a broker with another one.
    pub cluster_id: String,
}

/// What a mirror copies, and how. Patterns are Java's, and must match a whole name.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Options {
    /// The pattern of the topics.
    pub topics: String,
    /// The pattern of the topics that are left out.
    pub exclude: String,
    /// The pattern of the groups whose offsets follow.
    pub groups: String,
    /// Whether ACLs follow.
    pub acls: bool,
    /// Whether a copy deletes the records that its source has deleted.
    pub follow_deletions: bool,
    /// The bytes per second that each broker may fetch.
    pub throttle: Option<NonZeroU64>,
    /// The number of replicas of new copies, if it is not the cluster's default.
    pub replication_factor: Option<i16>,
    /// Topic settings that replace those of the source.
    pub settings: BTreeMap<String, String>,
}

impl Options {
    /// Whether the user has given the copies a limited retention of their own.
    pub fn overrides_retention(&self) -> bool {
        self.settings
            .iter()
            .any(|(key, limit)| key.starts_with("retention.") && !limit.trim().starts_with('-'))
    }
}

/// What a mirror is doing. Its topics are read-only in all phases but the last.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// It takes over existing topics, and copies nothing yet.
    Reversing,
    /// Its source is a backup, whose batches `milena backup restore` sends to the leaders.
    Restoring,
    /// Records, topics, settings and groups follow the source.
    Following,
    /// Nothing follows.
    Paused,
    /// Nothing follows, while a command gives the groups their final offsets.
    Promoting,
    /// Each partition ends its copy, and then takes writes.
    CutOver,
}

impl Phase {
    /// The name that users see.
    pub fn name(self) -> &'static str {
        match self {
            Phase::Reversing => "reversing",
            Phase::Restoring => "restoring",
            Phase::Following => "following",
            Phase::Paused => "paused",
            Phase::Promoting => "promoting",
            Phase::CutOver => "cut-over",
        }
    }

    /// Whether `next` may come after this phase. A step may be repeated, since answers get lost.
    pub fn leads_to(self, next: Phase) -> bool {
        match (self, next) {
            _ if self == next => true,
            (Phase::Restoring, _) => next == Phase::Promoting,
            (Phase::CutOver, _)
            | (_, Phase::Reversing | Phase::Restoring)
            | (Phase::Reversing, Phase::Paused) => false,
            (_, Phase::CutOver) => self == Phase::Promoting,
            _ => true,
        }
    }
}

/// The compiled patterns of a mirror. Errors are sentences.
#[derive(Clone, Debug)]
pub struct Selection {
    /// The alternatives of `topics` that spell `__`.
    hidden: Pattern,
    topics: Pattern,
    exclude: Pattern,
    groups: Pattern,
}

impl Selection {
    /// Compiles the patterns of `options`.
    pub fn of(options: &Options) -> Result<Selection, String> {
        let compile = |text: &str| {
            Pattern::new(text)
                .map_err(|error| format!("`{text}` is not a regular expression: {error}"))
        };
        let mut hidden = alternatives(&options.topics);
        hidden.retain(|alternative| alternative.contains("__"));

        Ok(Selection {
            topics: compile(&options.topics)?,
            hidden: compile(&hidden.join("|"))?,
            exclude: compile(&options.exclude)?,
            groups: compile(&options.groups)?,
        })
    }

    /// Whether the topic is to be copied. Names that begin with `__` usually belong to a cluster or
    /// its provider, so `.*` does not select them.
    pub fn has_topic(&self, name: &str) -> Result<bool, String> {
        let is_hidden = name.starts_with("__") && !matches(&self.hidden, name)?;
        Ok(!is_hidden && self.matches_topic(name)?)
    }

    /// Like [`Selection::has_topic`], also for names that begin with `__`.
    pub fn matches_topic(&self, name: &str) -> Result<bool, String> {
        Ok(!belongs_to_cluster(name)
            && matches(&self.topics, name)?
            && !matches(&self.exclude, name)?)
    }

    /// Whether the offsets of the group are to be copied.
    pub fn has_group(&self, id: &str) -> Result<bool, String> {
        matches(&self.groups, id)
    }
}

/// Whether the topic has a cluster's own state, which would do harm in another cluster.
pub fn belongs_to_cluster(topic: &str) -> bool {
    is_internal(topic)
        || matches!(topic, CLUSTER_METADATA | "__remote_log_metadata")
        || topic.starts_with("__milena")
}

fn matches(pattern: &Pattern, name: &str) -> Result<bool, String> {
    pattern.matches(name).map_err(|error| error.to_string())
}
