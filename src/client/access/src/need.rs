//! What a request needs, and what the brokers have granted. Pure.

use std::collections::BTreeMap;
use std::fmt;

use milena_security::acl::Operation::{self, Alter, AlterConfigs, Delete, Describe, Read, Write};
use milena_types::TopicName;

/// A permission on a topic or on the cluster.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Need {
    /// `None`: the cluster.
    pub(crate) topic: Option<TopicName>,
    /// One of them is enough.
    pub(crate) operations: Vec<Operation>,
}

/// What a request does with a subject of the Schema Registry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SubjectUse {
    /// Reads its schemas or settings.
    Read,
    /// Adds a version.
    Register,
    /// Changes its settings.
    Configure,
    /// Deletes versions.
    Delete,
    /// Reads its encryption keys.
    ReadKeys,
}

impl Need {
    /// `operation` on `topic`.
    pub fn topic(operation: Operation, topic: &TopicName) -> Need {
        Need {
            topic: Some(topic.clone()),
            operations: vec![operation],
        }
    }

    /// `operation` on the cluster.
    pub fn cluster(operation: Operation) -> Need {
        Need {
            topic: None,
            operations: vec![operation],
        }
    }

    /// `T-key` and `T-value` follow the topic `T`, in every context. Other subjects belong to the
    /// cluster.
    pub fn subject(usage: SubjectUse, subject: &str) -> Need {
        // A subject in a context has the form `:.context:name`.
        let name = match subject.strip_prefix(":.") {
            Some(qualified) => qualified.split_once(':').map_or("", |(_, name)| name),
            None => subject,
        };

        let topic = name
            .strip_suffix("-value")
            .or_else(|| name.strip_suffix("-key"));
        let topic = topic.and_then(|topic| TopicName::new(topic).ok());

        let operations = match (usage, &topic) {
            (SubjectUse::Read, _) => vec![Describe],
            (_, None) => vec![Alter],
            (SubjectUse::Register, _) => vec![Write, Alter],
            (SubjectUse::Configure, _) => vec![AlterConfigs, Alter],
            (SubjectUse::Delete, _) => vec![Delete, Alter],
            (SubjectUse::ReadKeys, _) => vec![Read, Write],
        };
        Need { topic, operations }
    }
}

/// For example `Write or Alter on topic orders`.
impl fmt::Display for Need {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self
            .operations
            .iter()
            .map(|operation| operation.name())
            .collect();
        let operations = names.join(" or ");
        match &self.topic {
            Some(topic) => write!(f, "{operations} on topic {topic}"),
            None => write!(f, "{operations} on the cluster"),
        }
    }
}

/// The operations of one user on the resources that were asked about. The default knows none.
#[derive(Clone, Default, Debug)]
pub struct Grants {
    is_unlimited: bool,
    /// Kafka's bit field of authorized operations, by topic or for the cluster.
    known: BTreeMap<Option<TopicName>, i32>,
}

impl Grants {
    /// Grants everything.
    pub const UNLIMITED: Grants = Grants {
        is_unlimited: true,
        known: BTreeMap::new(),
    };

    /// Whether everything is granted without asking.
    pub fn is_unlimited(&self) -> bool {
        self.is_unlimited
    }

    /// Stores the `authorized_operations` of a topic, or with `None` those of the cluster.
    pub fn learn(&mut self, topic: Option<TopicName>, operations: i32) {
        // Kafka sends `i32::MIN` for an answer that it has left out.
        self.known.insert(topic, operations.max(0));
    }

    /// Whether the resource of `need` was asked about.
    pub fn knows(&self, need: &Need) -> bool {
        self.is_unlimited || self.known.contains_key(&need.topic)
    }

    /// False also if its resource was not asked about.
    pub fn allows(&self, need: &Need) -> bool {
        if self.is_unlimited {
            return true;
        }

        let granted = self.known.get(&need.topic).copied().unwrap_or(0);
        need.operations.iter().any(|operation| {
            let position = u32::from(operation.code().unsigned_abs());
            let bit = 1i32.checked_shl(position).unwrap_or(0);
            granted & bit != 0
        })
    }
}
