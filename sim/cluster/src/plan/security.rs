//! What a plan says about security: its users, and the properties that give every listener SASL and
//! the authorizer. There is no TLS, because its randomness follows no seed.

use super::typed::{Arguments, arguments, words};
use super::{Act, Args, Plan, Security};

/// The operation that creates an ACL.
pub const CREATE_ACL: &str = "create-acl";
/// The operation that deletes the ACLs that match a filter.
pub const DELETE_ACLS: &str = "delete-acls";
/// The operation that sets the password of a user.
pub const SET_PASSWORD: &str = "set-password";
/// The operation that deletes the password of a user.
pub const DELETE_USER: &str = "delete-user";
/// The operation that sets or removes a quota.
pub const SET_QUOTA: &str = "set-quota";
/// The operation that produces and consumes as a user.
pub const USER_WORK: &str = "user-work";
/// The operation that sends every kind of request as a user.
pub const USER_REQUESTS: &str = "user-requests";
/// The operation that mixes permitted and forbidden parts in one request.
pub const USER_MIXES: &str = "user-mixes";
/// The operation that ignores throttle times.
pub const USER_FLOODS: &str = "user-floods";

/// The super user as which nodes log in at each other.
pub(crate) const NODE_USER: &str = "node";
/// The super user as which producers, consumers, operators and services log in.
pub const APP_USER: &str = "app";
/// The super user who takes all that [`SMALL_LIMITS`] allow.
pub const HOARDER: &str = "hoarder";
/// The super user who must be served beside that one.
pub const NEIGHBOUR: &str = "neighbour";
/// The user of PLAIN to whom ACLs apply.
pub const PLAIN_USER: &str = "pat";
/// The users of SCRAM, whose passwords an operator sets.
pub const SCRAM_USERS: &[&str] = &["ann", "bob"];
/// A user of PLAIN whom no ACL names.
pub const GUEST: &str = "guest";
/// A client that does not log in.
pub const STRANGER: &str = "stranger";
/// All who send requests without being super users.
pub const USERS: &[&str] = &["ann", "bob", PLAIN_USER, GUEST, STRANGER];
/// Whom an ACL can name: three users, or everybody.
pub const PRINCIPALS: &[&str] = &["ann", "bob", PLAIN_USER, "*"];
/// The user for whom others request delegation tokens.
pub const TOKEN_OWNER: &str = "owner";
/// The client ids of those users.
pub const CLIENT_IDS: [&str; 2] = ["user-web", "user-batch"];

/// The topics of those users.
pub const TOPICS: [&str; 2] = ["t5000", "t5001"];
/// The number of partitions of each.
pub const PARTITIONS: i32 = 3;
/// The start of the names of topics that they create and delete.
pub const SPARE_TOPICS: &str = "t5002-";
/// Their groups: one without members, one of consumers, one of Streams, one share group. The first
/// name is also their transactional id.
pub const GROUPS: [&str; 4] = ["shop", "bank", "bank-app", "bank-jobs"];

/// What an ACL can be about. Some of these differ from a user's resource only in their type, or in
/// not being a prefix.
pub const RESOURCES: &[&str] = &[
    "topic:t5000",
    "topic:t5001",
    "topic:t500",
    "topic:t500*",
    "topic:t5002-*",
    "topic:*",
    "group:shop",
    "group:bank",
    "group:ban*",
    "group:t500*",
    "group:*",
    "transactional-id:shop",
    "transactional-id:sho*",
    "transactional-id:*",
    "user:*",
    "cluster",
];
/// Those that include what the plan's other clients use.
pub const SHARED_RESOURCES: &[&str] = &["topic:*", "group:*", "transactional-id:*", "cluster"];
/// What an ACL can allow or deny.
pub const ACL_OPERATIONS: &[&str] = &[
    "all",
    "read",
    "write",
    "create",
    "delete",
    "alter",
    "describe",
    "cluster-action",
    "describe-configs",
    "alter-configs",
    "idempotent-write",
    "create-tokens",
    "describe-tokens",
];

/// The quota of produced bytes.
pub const PRODUCE_RATE: &str = "producer_byte_rate";
/// The quota of fetched bytes.
pub const FETCH_RATE: &str = "consumer_byte_rate";
/// The quota of new connections.
pub const CONNECTION_RATE: &str = "connection_creation_rate";
/// All quotas that plans set.
pub const QUOTA_KEYS: &[&str] = &[PRODUCE_RATE, FETCH_RATE, CONNECTION_RATE];
/// `quota.window.num`. Few samples let small requests reach a quota.
pub const QUOTA_SAMPLES: u32 = 3;

/// The largest request under [`SMALL_LIMITS`], which takes all memory for requests.
pub const SMALL_REQUEST_BYTES: u32 = 4 << 20;
/// Limits that a user can reach in a few hundred requests.
pub const SMALL_LIMITS: [(&str, u32); 6] = [
    ("milena.producer.state.max.entries", 200),
    ("milena.group.coordinator.max.bytes", 40_000),
    ("group.share.max.share.sessions", 60),
    ("group.share.max.size", 60),
    ("queued.max.request.bytes", SMALL_REQUEST_BYTES),
    ("socket.request.max.bytes", SMALL_REQUEST_BYTES),
];

const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";

arguments! {
    /// The arguments of `create-acl`.
    pub struct AclArgs {
        /// Whom the ACL names.
        user: &'static str as PRINCIPALS,
        /// Whether it allows or denies.
        permission: AclPermission,
        /// What it allows or denies.
        operation: &'static str as ACL_OPERATIONS,
        /// What it is about.
        resource: &'static str as RESOURCES,
        /// The addresses to which it applies.
        host: AclHost,
    }
}

words! {
    /// The permission of an ACL.
    AclPermission {
        /// It allows.
        Allow = "allow",
        /// It denies.
        Deny = "deny",
    }
}

words! {
    /// The addresses to which an ACL applies.
    AclHost {
        /// All addresses.
        Any = "any",
        /// An address that no simulated machine has.
        Other = "other",
    }
}

/// The password of a user of PLAIN, which is in the properties of the nodes.
pub fn plain_password(user: &str) -> String {
    format!("{user}secret")
}

/// The start of a JAAS entry that logs in as `user` with PLAIN.
fn plain_login(user: &str) -> String {
    let password = plain_password(user);
    format!("{PLAIN_MODULE} required username={user} password={password}")
}

impl Act {
    /// Whether it is an operation of a plan with security.
    pub(crate) fn needs_security(&self) -> bool {
        let changes = [
            CREATE_ACL,
            DELETE_ACLS,
            SET_PASSWORD,
            DELETE_USER,
            SET_QUOTA,
        ];
        self.is_of_user() || changes.contains(&self.kind.as_str())
    }

    fn is_of_user(&self) -> bool {
        [USER_WORK, USER_REQUESTS, USER_MIXES, USER_FLOODS].contains(&self.kind.as_str())
    }
}

impl Plan {
    /// Whether clients must log in.
    pub fn is_secured(&self) -> bool {
        self.security != Security::Off
    }

    /// Whether it has clients to whom ACLs apply.
    pub fn has_users(&self) -> bool {
        self.acts.iter().any(Act::is_of_user)
    }

    /// Whether every start of a node has the [`SMALL_LIMITS`].
    pub fn has_small_limits(&self) -> bool {
        let has_all = |knobs: &Args| {
            SMALL_LIMITS
                .iter()
                .all(|(key, value)| knobs.get::<u32>(key).ok() == Some(*value))
        };
        !self.knobs.is_empty() && self.knobs.iter().all(has_all)
    }

    /// Whether the guest can never be allowed anything on the cluster, or on the topics and groups
    /// of the plan's other clients.
    pub fn shuts_out_guest(&self) -> bool {
        let lets_guest_in = |act: &Act| {
            let acl = AclArgs::of(&act.args);
            acl.user == "*"
                && acl.permission == AclPermission::Allow
                && SHARED_RESOURCES.contains(&acl.resource)
        };
        let mut acls = self.acts.iter().filter(|act| act.kind == CREATE_ACL);
        self.security == Security::Closed && !acls.any(lets_guest_in)
    }

    /// The properties with which a service logs in at the brokers; none without security.
    pub fn login_properties(&self) -> Vec<(String, String)> {
        if !self.is_secured() {
            return Vec::new();
        }

        let jaas = format!("{};", plain_login(APP_USER));
        vec![
            ("security.protocol".to_owned(), "SASL_PLAINTEXT".to_owned()),
            ("sasl.mechanism".to_owned(), "PLAIN".to_owned()),
            ("sasl.jaas.config".to_owned(), jaas),
        ]
    }

    /// The properties that secure a node. They replace earlier ones, and the listeners keep their
    /// names.
    pub(super) fn security_properties(&self) -> String {
        if !self.is_secured() {
            return String::new();
        }

        let mut plain = plain_login(NODE_USER);
        for user in [NODE_USER, APP_USER, PLAIN_USER, GUEST, HOARDER, NEIGHBOUR] {
            plain.push_str(&format!(" user_{user}={}", plain_password(user)));
        }

        let mut listeners = vec!["PLAINTEXT", "CONTROLLER"];
        let mut inter_broker = "PLAINTEXT";
        if self.broker_listener {
            listeners.push("BROKERS");
            inter_broker = "BROKERS";
        }

        let mut text = String::new();
        let mut protocols = Vec::new();
        for listener in listeners {
            protocols.push(format!("{listener}:SASL_PLAINTEXT"));
            let prefix = format!("listener.name.{}", listener.to_lowercase());
            text.push_str(&format!(
                "{prefix}.plain.sasl.jaas.config={plain};\n\
                 {prefix}.scram-sha-256.sasl.jaas.config={SCRAM_MODULE} required;\n\
                 {prefix}.scram-sha-512.sasl.jaas.config={SCRAM_MODULE} required;\n"
            ));
        }

        if self.is_monitored() {
            text.push_str("milena.metrics.allow.anonymous=true\n");
        }
        text.push_str(&self.coordinators_for_users());

        let protocols = protocols.join(",");
        let is_open = self.security == Security::Open;
        text + &format!(
            "listener.security.protocol.map={protocols}\n\
             controller.listener.names=CONTROLLER\n\
             inter.broker.listener.name={inter_broker}\n\
             sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512\n\
             sasl.mechanism.inter.broker.protocol=PLAIN\n\
             sasl.mechanism.controller.protocol=PLAIN\n\
             delegation.token.secret.key=simulated\n\
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
             super.users=User:{NODE_USER};User:{APP_USER};User:{HOARDER};User:{NEIGHBOUR}\n\
             allow.everyone.if.no.acl.found={is_open}\n\
             quota.window.num={QUOTA_SAMPLES}\n"
        )
    }

    /// Small topics for the coordinators that only users need. Kafka's 50 partitions take long to
    /// simulate.
    fn coordinators_for_users(&self) -> String {
        let mut text = String::new();
        if !self.has_users() || self.has_transactions() {
            return text;
        }

        let replicas = self.replicas();
        let min_isr = self.min_insync_replicas();
        text.push_str(&format!(
            "transaction.state.log.num.partitions=1\n\
             transaction.state.log.replication.factor={replicas}\n\
             transaction.state.log.min.isr={min_isr}\n"
        ));

        if !self.has_groups() {
            text.push_str(&format!(
                "offsets.topic.num.partitions=1\n\
                 offsets.topic.replication.factor={replicas}\n\
                 group.min.session.timeout.ms=100\n\
                 group.initial.rebalance.delay.ms=0\n"
            ));
        }
        text
    }
}
