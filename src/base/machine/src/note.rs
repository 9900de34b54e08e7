//! What a core tells operators.

use std::fmt;

use milena_types::NodeId;

/// A log message for operators about an event in the cluster and its cause.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Note {
    /// The message, one sentence.
    pub line: String,
    /// Whether an operator must act.
    pub is_warning: bool,
    /// If set, the message also goes into the history of this subject. Everyone who may describe
    /// the subject can read it there, so it must not name other resources.
    pub event: Option<(Subject, EventKind)>,
    /// What the history says instead of `line`, where the subject goes without saying.
    pub event_text: Option<String>,
}

/// Something that has a history.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Subject {
    /// The topic of this name.
    Topic(String),
    /// The group with this id.
    Group(String),
    /// This transactional id.
    Transaction(String),
    /// The broker with this id.
    Broker(NodeId),
}

impl Subject {
    /// The subject with these answers of [`Subject::kind`] and [`Subject::name`].
    pub fn parse(kind: &str, name: &str) -> Option<Subject> {
        match kind {
            "topic" => Some(Subject::Topic(name.to_owned())),
            "group" => Some(Subject::Group(name.to_owned())),
            "transaction" => Some(Subject::Transaction(name.to_owned())),
            "broker" => name.parse().ok().map(NodeId).map(Subject::Broker),
            _ => None,
        }
    }

    /// `topic`, `group`, `transaction` or `broker`.
    pub fn kind(&self) -> &'static str {
        match self {
            Subject::Topic(_) => "topic",
            Subject::Group(_) => "group",
            Subject::Transaction(_) => "transaction",
            Subject::Broker(_) => "broker",
        }
    }

    /// Its name or id.
    pub fn name(&self) -> String {
        match self {
            Subject::Topic(name) | Subject::Group(name) | Subject::Transaction(name) => {
                name.clone()
            }
            Subject::Broker(id) => id.to_string(),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Topic(name) => write!(f, "topic {name}"),
            Subject::Group(id) => write!(f, "group {id:?}"),
            Subject::Transaction(id) => write!(f, "transactional id {id:?}"),
            Subject::Broker(id) => write!(f, "broker {id}"),
        }
    }
}

/// What has happened to a subject. Rules look at this, people at the message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum EventKind {
    /// A replica left the ISR.
    LeftIsr,
    /// Partitions lost their leader, and have none.
    LeaderLost,
    /// A replica that may lack records became the leader.
    UncleanElection,
    /// Something that makes a group rebalance.
    RebalanceCause,
    /// The coordinator removed a member that missed a deadline.
    MemberRemoved,
    /// A rebalance has given the group a new generation or epoch.
    Rebalanced,
    /// A producer started with the transactional id.
    ProducerStarted,
    /// A request of an earlier producer was refused.
    ProducerFenced,
    /// The coordinator aborted a transaction that took too long.
    TimedOut,
    /// A new process of the broker registered.
    Registered,
    /// The controller refused a registration.
    RegistrationRefused,
    /// The broker was told to stop.
    ShuttingDown,
    /// The controller decided to fence the broker; the message says why.
    FencingCause,
    /// The broker was fenced.
    Fenced,
    /// The broker was unfenced.
    Unfenced,
    /// The broker cannot fetch from a leader.
    FetchFailed,
    /// A log directory or a log went out of service.
    StorageFailed,
    /// The controller keeps replicas of the broker out of their ISRs; the message says why.
    Sidelined,
    /// It no longer does.
    Readmitted,
    /// Anything else.
    Other,
}

impl EventKind {
    const NAMES: [(EventKind, &'static str); 19] = [
        (EventKind::LeftIsr, "left-isr"),
        (EventKind::LeaderLost, "leader-lost"),
        (EventKind::UncleanElection, "unclean-election"),
        (EventKind::RebalanceCause, "rebalance-cause"),
        (EventKind::MemberRemoved, "member-removed"),
        (EventKind::Rebalanced, "rebalanced"),
        (EventKind::ProducerStarted, "producer-started"),
        (EventKind::ProducerFenced, "producer-fenced"),
        (EventKind::TimedOut, "timed-out"),
        (EventKind::Registered, "registered"),
        (EventKind::RegistrationRefused, "registration-refused"),
        (EventKind::ShuttingDown, "shutting-down"),
        (EventKind::FencingCause, "fencing-cause"),
        (EventKind::Fenced, "fenced"),
        (EventKind::Unfenced, "unfenced"),
        (EventKind::FetchFailed, "fetch-failed"),
        (EventKind::StorageFailed, "storage-failed"),
        (EventKind::Sidelined, "sidelined"),
        (EventKind::Readmitted, "readmitted"),
    ];

    /// Its name for programs.
    pub fn name(self) -> &'static str {
        let known = EventKind::NAMES.iter().find(|(kind, _)| *kind == self);
        known.map_or("other", |(_, name)| name)
    }

    /// The kind of this name. Names of newer releases are `Other`.
    pub fn from_name(name: &str) -> EventKind {
        let known = EventKind::NAMES.iter().find(|(_, known)| *known == name);
        known.map_or(EventKind::Other, |(kind, _)| *kind)
    }
}
