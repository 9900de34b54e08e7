//! Observations of security: the history of ACLs, passwords and quotas in the metadata log, and
//! what nodes answered to users.

use std::fmt;
use std::time::Duration;

use milena_security::acl::{AclBinding, ResourceType};
use milena_types::{ErrorCode, Offset, Uuid};
use milena_wire::ApiKey;

/// An event of security.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OfAccess {
    /// A committed record of the metadata log. They are reported in its order.
    Changed {
        /// The offset of the record.
        offset: Offset,
        /// What it changes.
        change: AccessChange,
    },
    /// Some records are known only by a snapshot. Its content follows as changes of an empty state.
    Skipped {
        /// The first of the records.
        from: Offset,
        /// The offset after the last.
        to: Offset,
    },
    /// A node accepted or refused a password.
    Login(Login),
    /// A node answered a request.
    Answered(Answer),
    /// A broker throttled a request for records, or did not.
    Charged(Charge),
    /// A broker answered on a connection that it had throttled before the request was sent.
    Held {
        /// The broker.
        node: String,
        /// The throttle time.
        throttle: Duration,
        /// The time from the throttled request to this answer.
        after: Duration,
    },
    /// A file of a node contains the mark of a request.
    Stored {
        /// The mark.
        mark: i32,
        /// The node and the file.
        place: String,
    },
}

/// A change of what users may do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AccessChange {
    /// An ACL with this id is created.
    AclCreated(Uuid, AclBinding),
    /// The ACL with this id is deleted.
    AclDeleted(Uuid),
    /// The SCRAM password of a user is set or removed. Each user has one mechanism.
    Password(String, Option<String>),
    /// The quota of an entity for a key is set or removed.
    Quota(QuotaEntity, String, Option<u64>),
}

/// To whom a quota applies.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct QuotaEntity {
    /// The user.
    pub user: EntityName,
    /// The client id.
    pub client_id: EntityName,
}

/// One part of a [`QuotaEntity`].
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum EntityName {
    /// This name.
    Named(String),
    /// Each name that has no quota of its own.
    Default,
    /// The entity does not have this part.
    Absent,
}

/// The states of the metadata by which a node may have decided.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Window {
    /// When the request was sent, the node had to know all records before this offset.
    pub from: Offset,
    /// When the answer arrived, it did not know the record at this offset.
    pub to: Offset,
}

/// An attempt to log in.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Login {
    /// The user.
    pub user: &'static str,
    /// The password that was tried.
    pub password: String,
    /// Whether the node accepted it.
    pub is_accepted: bool,
    /// The node.
    pub node: String,
    /// What the node may have known.
    pub window: Window,
}

/// Tells apart the requests of one API that need different permissions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Form {
    /// The request as clients usually send it.
    Usual,
    /// A Fetch in a session.
    InSession,
    /// The request as brokers send it to each other.
    AsBroker,
    /// It names a transactional id.
    Transactional,
    /// It is about the configuration of a group.
    AboutGroup,
    /// It is about a configuration that belongs to the cluster.
    AboutCluster,
    /// It asks for all topics.
    AllTopics,
    /// A Metadata request that asks to create its topic.
    Creating,
    /// A DeleteTopics request that names its topic by id.
    ById,
    /// It is about a delegation token of another user.
    ForOther,
}

/// A request of a user. An API uses only some of the names.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Asked {
    /// The user.
    pub user: &'static str,
    /// The API.
    pub api: ApiKey,
    /// Its version.
    pub version: i16,
    /// Which of the API's requests it is.
    pub form: Form,
    /// Whether it was sent to a controller listener.
    pub is_to_controller: bool,
    /// The topic.
    pub topic: String,
    /// The group.
    pub group: String,
    /// The transactional id.
    pub transactional_id: String,
    /// A number that no other request has. It is a part of whatever the request asks to store.
    pub mark: i32,
}

/// What a response says.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct UserReply {
    /// The errors of all its parts, each once.
    pub errors: Vec<ErrorCode>,
    /// Whether it has data about what the request names, such as records, offsets or members.
    pub has_data: bool,
    /// The resources that it shows beside those that the request names.
    pub listed: Vec<(ResourceType, String)>,
}

/// A request with its response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Answer {
    /// The request.
    pub asked: Asked,
    /// The response.
    pub reply: UserReply,
    /// The node that answered.
    pub node: String,
    /// Whether a controller may have decided, which a copy of the request may still reach later.
    pub is_of_controller: bool,
    /// What the deciding node may have known.
    pub window: Window,
}

/// A Produce or a Fetch of a consumer, as quotas see it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Charge {
    /// The user.
    pub user: &'static str,
    /// The client id.
    pub client_id: &'static str,
    /// The key of the quota.
    pub key: &'static str,
    /// It was charged at least so many bytes.
    pub bytes: usize,
    /// Whether the response has a throttle time.
    pub is_throttled: bool,
    /// The broker.
    pub node: String,
    /// What the broker may have known.
    pub window: Window,
}

impl OfAccess {
    /// Its kind, as rules list it.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            OfAccess::Changed { .. } | OfAccess::Skipped { .. } => "AccessChanged",
            OfAccess::Login(_) => "Login",
            OfAccess::Answered(_) => "UserAnswered",
            OfAccess::Charged(_) => "Charged",
            OfAccess::Held { .. } => "Held",
            OfAccess::Stored { .. } => "MarkStored",
        }
    }
}

impl fmt::Display for OfAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OfAccess::Changed { offset, change } => write!(f, "metadata {offset} {change}"),
            OfAccess::Skipped { from, to } => {
                write!(f, "a snapshot replaces the metadata from {from} to {to}")
            }
            OfAccess::Login(login) => write!(f, "{login}"),
            OfAccess::Answered(answer) => write!(f, "{answer}"),
            OfAccess::Charged(charge) => write!(f, "{charge}"),
            OfAccess::Held {
                node,
                throttle,
                after,
            } => write!(f, "{node} answered {after:?} into a pause of {throttle:?}"),
            OfAccess::Stored { mark, place } => write!(f, "{place} contains {mark}"),
        }
    }
}

impl fmt::Display for AccessChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AccessChange::AclCreated(id, acl) => write!(f, "creates the ACL {id}: {acl}"),
            AccessChange::AclDeleted(id) => write!(f, "deletes the ACL {id}"),
            AccessChange::Password(user, Some(password)) => {
                write!(f, "gives {user} the password {password}")
            }
            AccessChange::Password(user, None) => write!(f, "deletes the user {user}"),
            AccessChange::Quota(QuotaEntity { user, client_id }, key, rate) => {
                write!(
                    f,
                    "sets {key} of user {user:?} and client {client_id:?} to {rate:?}"
                )
            }
        }
    }
}

impl fmt::Display for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "metadata from {} to {}", self.from, self.to)
    }
}

impl fmt::Display for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.is_accepted {
            "accepted"
        } else {
            "refused"
        };
        write!(
            f,
            "{} {verb} {} with the password {}, by the {}",
            self.node, self.user, self.password, self.window
        )
    }
}

impl fmt::Display for Asked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} v{}", self.api.name(), self.version)?;
        if self.form != Form::Usual {
            write!(f, " ({:?})", self.form)?;
        }
        write!(f, " {} of {}", self.mark, self.user)
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let listener = if self.asked.is_to_controller {
            "controller"
        } else {
            "broker"
        };
        write!(f, "{listener} {} answered {} with", self.node, self.asked)?;

        if self.reply.errors.is_empty() {
            f.write_str(" success")?;
        }
        for error in &self.reply.errors {
            write!(f, " {error}")?;
        }
        write!(f, ", by the {}", self.window)
    }
}

impl fmt::Display for Charge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.is_throttled {
            "throttled"
        } else {
            "did not throttle"
        };
        write!(
            f,
            "{} {verb} client {} of {} for {} bytes of {}, by the {}",
            self.node, self.client_id, self.user, self.bytes, self.key, self.window
        )
    }
}
