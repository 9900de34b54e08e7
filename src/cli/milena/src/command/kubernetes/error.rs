//! Why a pod of the chart fails.

use std::io;

use milena_client::ClientError;
use milena_config::ConfigError;
use milena_http::{HttpError, InvalidUrl, Method, StatusCode};
use milena_node::StartError;
use milena_recovery::RecoveryError;
use milena_terminal::Problem;
use milena_types::{InvalidTopicName, TopicPartition};

use super::attempts::Failure;
use crate::command::contact::ContactError;

/// The values ask for something that is impossible, or would harm the cluster.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    #[error("clusterId must stay {0}")]
    OtherClusterId(String),
    #[error(
        "the controllers cannot move: separateControllers.enabled and clusterDomain must stay as \
         they were at the install"
    )]
    ControllersMove,
    #[error(
        "the data cannot move: metadata.log.dir and the first of log.dirs must stay as they are"
    )]
    DataMoves,
    #[error(
        "old and new pods could not reach each other: the listener {listener} is {before} now, and \
         would be {after}. If you meant no such change, pass the release's values again. Take \
         logins.stage through offer, use and require, one upgrade for each. For another change of \
         protocols, delete the StatefulSets first, which stops the cluster and keeps its volumes"
    )]
    OtherProtocol {
        listener: String,
        before: String,
        after: String,
    },
    #[error("the controllers have no listener")]
    NoControllerListener,
    #[error("this pod has no label {0}: rackLabel needs it on the machine, and Kubernetes 1.35")]
    NoRackLabel(String),

    #[error("no ACL would count any more: if you mean that, upgrade with authorizer=false")]
    AuthorizerDropped,
    #[error(
        "the Secret of logins.secretName needs the key `password`, in ASCII and without spaces, \
         line ends, double quotes or backslashes"
    )]
    UnusablePassword,
    #[error(
        "the running nodes do not have the password of logins.secretName: restore it, or delete \
         the Secret …-password-in-use and then all pods at once ({0})"
    )]
    OtherPassword(Unreachable),
    #[error("user {0}: its Secret is missing, or has no password under that key")]
    NoUserPassword(String),
    #[error("{0}")]
    InvalidUser(&'static str),
    #[error("topics: {0}")]
    InvalidTopic(InvalidTopicName),
    #[error("acls[{index}]: {cause}")]
    InvalidAcl { index: usize, cause: Box<Error> },

    #[error("this release has fixed voters, and all must run to convert them: {0}")]
    FixedVotersDown(Unreachable),
    #[error(
        "{pod} has partitions or a vote, which only a running cluster can move: keep nodes, \
         controllers and separateControllers as they were until it runs ({cause})"
    )]
    ShrinkWhileDown { pod: String, cause: Unreachable },
    #[error(
        "{partition} is on {replicas} brokers, and {remaining} would remain: reduce the number of \
         replicas first"
    )]
    TooFewBrokers {
        partition: TopicPartition,
        replicas: usize,
        remaining: usize,
    },

    #[error("storage.size: `{0}` is not a size such as 10Gi")]
    InvalidSize(String),
    #[error("storage.size must stay at {size}: {cause}")]
    FixedSize { size: String, cause: Box<Error> },
    #[error("storage.className cannot change: {claim} has a volume of the class `{class}`")]
    OtherClass { claim: String, class: String },

    #[error("recovery.enabled is not set")]
    NoRecovery,
    #[error("recovery.enabled would stop all nodes, but the quorum has a leader")]
    QuorumHasLeader,
    #[error("recovery.enabled would stop all nodes, but most controllers are ready")]
    ControllersAreReady,
    #[error("there is no node {0}")]
    UnknownNode(i32),
    #[error("there is none: upgrade with an empty recovery.plan first")]
    NoSurvey,
    #[error(
        "the survey has {0} bytes, more than a Secret holds: use `milena cluster recover` in pods \
         of your own"
    )]
    SurveyTooLarge(usize),
    #[error(
        "these surveys and values do not give plan {0}: upgrade with an empty recovery.plan, and \
         read the new plan"
    )]
    OtherPlan(String),
}

/// Why a task has failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Refused(#[from] Refusal),

    #[error("the variable {0} is not set")]
    NoVariable(String),
    #[error("{name}: {cause}; the chart and the image must be of the same version")]
    OtherVersion {
        name: String,
        cause: serde_json::Error,
    },
    #[error("{0} is no port")]
    InvalidPort(String),
    #[error("{0} is not a pod of a StatefulSet")]
    UnnumberedPod(String),
    #[error("{path}: {cause}")]
    File { path: String, cause: io::Error },
    #[error("cannot start the node: {0}")]
    Exec(io::Error),

    #[error("Kubernetes, {method} {plural}: {cause}")]
    Request {
        method: Method,
        plural: &'static str,
        cause: Box<FailedAttempt>,
    },
    #[error("Kubernetes has no {plural} {name}")]
    NoObject { plural: &'static str, name: String },
    #[error("{target}: {cause}")]
    InvalidAnswer {
        target: String,
        cause: serde_json::Error,
    },
    #[error("the ConfigMap {name}: {cause}")]
    InvalidState {
        name: String,
        cause: serde_json::Error,
    },
    #[error("{cause}; {set} stays deleted: {further}")]
    SetStaysDeleted {
        set: String,
        cause: Box<Error>,
        further: Box<Error>,
    },
    #[error("{pod} does not start: {trouble}\nCorrect the values and upgrade again, or roll back.")]
    PodCrashes { pod: String, trouble: String },

    #[error("all pods run, but clientSettings must give this Job an administrator's access: {0}")]
    NoAccess(Unreachable),
    #[error("acls: {0}")]
    Acls(ClientError),
    #[error("user {0}: {1}")]
    User(String, Box<ClientError>),
    #[error("topic {0}: {1}")]
    Topic(String, Box<ClientError>),
    #[error("the survey of {0}: {1}")]
    Survey(String, Box<Error>),

    #[error(transparent)]
    Admin(#[from] milena_broker_admin::Error),
    #[error(transparent)]
    Base64(#[from] base64::DecodeError),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("{0}")]
    Contact(ContactError),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Options(#[from] clap::Error),
    #[error(transparent)]
    Recovery(#[from] RecoveryError),
    #[error(transparent)]
    Start(#[from] StartError),
    #[error("{0}")]
    Url(InvalidUrl),
    /// From a step of another command of `milena`.
    #[error("{0}")]
    Command(Problem),
}

impl Error {
    /// Why Kubernetes has not carried out a request; `None` for any other error.
    pub fn failure(&self) -> Option<Failure> {
        match self {
            Error::Request { cause, .. } => Some(cause.failure()),
            _ => None,
        }
    }
}

/// How one attempt of a request to Kubernetes has ended.
#[derive(Debug, thiserror::Error)]
pub enum FailedAttempt {
    #[error("{status}: {message}")]
    Answered {
        status: StatusCode,
        failure: Failure,
        message: String,
    },
    #[error("{0}")]
    Unanswered(HttpError),
}

impl FailedAttempt {
    pub fn failure(&self) -> Failure {
        match self {
            FailedAttempt::Answered { failure, .. } => *failure,
            FailedAttempt::Unanswered(_) => Failure::Unknown,
        }
    }
}

/// Why a Job has no connection to the cluster.
#[derive(Debug, thiserror::Error)]
pub enum Unreachable {
    #[error("no pod is ready")]
    NoReadyPod,
    /// One error for each login that was tried.
    #[error("{}", joined(.0))]
    Tried(Vec<Error>),
}

impl Unreachable {
    pub fn is_login_refused(&self) -> bool {
        let is_refusal =
            |error: &Error| matches!(error, Error::Contact(ContactError::LoginRefused(_)));
        matches!(self, Unreachable::Tried(errors) if errors.iter().any(is_refusal))
    }
}

fn joined(errors: &[Error]) -> String {
    Vec::from_iter(errors.iter().map(Error::to_string)).join("; ")
}
