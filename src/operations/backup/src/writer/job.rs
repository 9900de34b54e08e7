//! What a user has asked a backup to do.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_mirror_rules::{Options, Selection};
use milena_types::internal_topics::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use milena_types::{TopicId, TopicName};

use crate::format::Part;

/// What a backup saves, how often, and for how long. Patterns are Java's, for whole names.
#[derive(Clone, Debug)]
pub struct Job {
    /// The time between checkpoints.
    pub interval: Duration,
    /// Every moment within this time can be restored. It is also the time between full copies.
    /// `None`: what the backup had before, or seven days.
    pub retention: Option<Duration>,
    /// Whether the brokers of a Milena are asked to hold commits, for whole transactions.
    pub holds_commits: bool,
    /// The pattern of the topics.
    pub topics: String,
    /// The pattern of the topics that are left out.
    pub exclude: String,
    /// The topics in which programs note how far they have written others, as Connect does.
    pub offset_topics: String,
    /// The topics that others refer to, like that of a Schema Registry.
    pub schema_topics: String,
    /// The parts that the login may have lost the right to read.
    pub may_lack: BTreeSet<Part>,
    /// Whether the store may have another backup than the cluster remembers, or none.
    pub starts_anew: bool,
    /// The time between rehearsals, which the writer only reports.
    pub rehearsal_interval: Option<Duration>,
}

impl Default for Job {
    fn default() -> Job {
        Job {
            interval: Duration::from_secs(5),
            retention: None,
            holds_commits: true,
            topics: ".*".to_owned(),
            exclude: String::new(),
            offset_topics: "(?i).*offset.*".to_owned(),
            schema_topics: "(?i).*schemas.*".to_owned(),
            may_lack: BTreeSet::new(),
            starts_anew: false,
            rehearsal_interval: None,
        }
    }
}

/// When the end of a topic is read. What refers to other records comes before them, so that a
/// checkpoint has all that it refers to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Turn {
    Offsets,
    Records,
    Schemas,
}

pub(super) const TURNS: [Turn; 3] = [Turn::Offsets, Turn::Records, Turn::Schemas];

const COORDINATOR_TOPICS: [&str; 3] = [CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE];

/// The compiled patterns of a job.
pub(super) struct Patterns {
    /// The topics that are left out for now, with the reason why they cannot be read.
    pub stuck: BTreeMap<String, String>,
    /// The topics that are left out while a restore fills them.
    pub restoring: BTreeSet<String>,
    /// After a cut has failed: the topics of that time. Younger ones wait for the next checkpoint.
    pub elders: Option<BTreeMap<TopicName, TopicId>>,
    saved: Selection,
    offsets: Selection,
    schemas: Selection,
}

impl Job {
    /// Fails with a sentence if a pattern is wrong.
    pub fn check(&self) -> Result<(), String> {
        self.patterns().map(drop)
    }

    pub(super) fn patterns(&self) -> Result<Patterns, String> {
        let compile = |topics: &str| {
            Selection::of(&Options {
                topics: topics.to_owned(),
                exclude: self.exclude.clone(),
                ..Options::default()
            })
        };
        Ok(Patterns {
            stuck: BTreeMap::new(),
            restoring: BTreeSet::new(),
            elders: None,
            saved: compile(&self.topics)?,
            offsets: compile(&self.offset_topics)?,
            schemas: compile(&self.schema_topics)?,
        })
    }
}

impl Patterns {
    /// For a survey that only identifies the cluster, and so needs no leaders.
    pub fn without_topics() -> Patterns {
        let job = Job {
            topics: String::new(),
            ..Job::default()
        };
        let stuck = COORDINATOR_TOPICS.map(|topic| (topic.to_owned(), String::new()));
        Patterns {
            stuck: stuck.into(),
            ..job.patterns().expect("the default patterns are valid")
        }
    }

    /// Why some coordinators are out of service, once checkpoints have stopped waiting for them.
    pub fn stuck_coordinators(&self) -> Option<&String> {
        COORDINATOR_TOPICS
            .into_iter()
            .find_map(|topic| self.stuck.get(topic))
    }

    /// Whether the topic was created after the [`Patterns::elders`] were listed.
    pub fn is_young(&self, topic: &TopicName, id: TopicId) -> bool {
        self.elders
            .as_ref()
            .is_some_and(|elders| elders.get(topic) != Some(&id))
    }

    /// Whether the user wants the topic saved.
    pub fn selects(&self, topic: &str) -> Result<bool, String> {
        self.saved.has_topic(topic)
    }

    /// `None` if the topic is not saved.
    pub fn turn_of(&self, topic: &str) -> Result<Option<Turn>, String> {
        Ok(
            if self.stuck.contains_key(topic)
                || self.restoring.contains(topic)
                || !self.selects(topic)?
            {
                None
            } else if self.schemas.has_topic(topic)? {
                Some(Turn::Schemas)
            } else if self.offsets.has_topic(topic)? {
                Some(Turn::Offsets)
            } else {
                Some(Turn::Records)
            },
        )
    }
}
