//! Whether the user who started lasting work, such as a persistent query, still has the permissions
//! for it.
//!
//! The work outlives the request, the password and the process, so the brokers cannot be asked on
//! the user's own connection. The service reads the ACLs with its own login instead, and evaluates
//! them as the brokers do.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use milena_client::{Client, ClientError, Configured};
use milena_config::AuthorizerSettings;
use milena_runtime::sync::Mutex;
use milena_security::Principal;
use milena_security::acl::{
    AclFilter, Acls, Authorizer, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType,
    WILDCARD,
};
use milena_types::{ErrorCode, Instant, TopicName, Uuid};
use serde_json::{Value, json};

use crate::caller::RECHECK_INTERVAL;
use crate::{Caller, Denial, Need};

/// All work of a service shares one copy of the ACLs for this long.
const SNAPSHOT_AGE_MAX: Duration = Duration::from_secs(2);
/// How many topics of others are asked about, to tell a super user.
const PROBED_TOPICS_MAX: usize = 8;

/// The user who started some work. It is stored with the work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Creator {
    principal: Principal,
    /// Whether the user had a SCRAM password. Without one it then counts as deleted.
    has_scram: bool,
    basis: Basis,
}

/// Why the brokers allowed the work. Kafka's brokers hide the values of `super.users` and
/// `allow.everyone.if.no.acl.found`, so a service that is not part of a node goes by this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Basis {
    Acls,
    /// A topic without ACLs is open to everyone.
    OpenTopics,
    SuperUser,
}

impl Creator {
    /// Its stored form.
    pub fn to_json(&self) -> Value {
        let basis = match self.basis {
            Basis::Acls => "acls",
            Basis::OpenTopics => "openTopics",
            Basis::SuperUser => "superUser",
        };
        json!({ "principal": self.principal.as_str(), "hasScram": self.has_scram, "basis": basis })
    }

    /// Reads what [`Creator::to_json`] has written.
    pub fn from_json(json: &Value) -> Option<Creator> {
        let basis = match json["basis"].as_str() {
            Some("superUser") => Basis::SuperUser,
            Some("openTopics") => Basis::OpenTopics,
            _ => Basis::Acls,
        };
        let principal = json["principal"].as_str()?.parse().ok()?;
        Some(Creator {
            principal,
            has_scram: json["hasScram"] == true,
            basis,
        })
    }
}

/// Checks the creators of one service's work.
pub struct Creators {
    client: Client,
    /// The brokers' authorizer, if its settings are known.
    authorizer: Option<Authorizer>,
    latest: Mutex<Option<(Instant, Arc<Snapshot>)>>,
}

/// What the brokers knew at one time.
struct Snapshot {
    /// `None` if they have no authorizer.
    acls: Option<Acls>,
    /// `None` if they do not tell.
    scram_users: Option<BTreeSet<String>>,
}

impl Creators {
    /// `client` has the service's login. `settings` are those of the brokers, if the service knows
    /// them.
    pub fn new(client: &Client, settings: Option<&AuthorizerSettings>) -> Creators {
        let authorizer = settings.map(|settings| {
            Authorizer::new(
                settings.super_users.iter().cloned(),
                settings.allow_everyone_if_no_acl_found,
            )
        });
        Creators {
            client: client.clone(),
            authorizer,
            latest: Mutex::new(None),
        }
    }

    /// What to store with work that `caller` starts, to whom the brokers have just granted `needs`.
    /// `None` if ACLs do not apply to it. Fails if a later loss of `needs` could not be seen.
    pub async fn of(&self, caller: &Caller, needs: &[Need]) -> Result<Option<Creator>, Denial> {
        let principal = match caller.principal() {
            Some(principal) if caller.is_limited() => principal,
            _ => return Ok(None),
        };

        let snapshot = self.snapshot(Duration::ZERO).await?;
        let has_scram = snapshot
            .scram_users
            .as_ref()
            .is_some_and(|users| users.contains(principal.name()));
        let creator = |basis| Creator {
            principal: principal.clone(),
            has_scram,
            basis,
        };
        let Some(acls) = &snapshot.acls else {
            return Ok(Some(creator(Basis::Acls)));
        };

        if self.is_super_user(caller, principal, acls).await? {
            return Ok(Some(creator(Basis::SuperUser)));
        }

        for basis in [Basis::Acls, Basis::OpenTopics] {
            if self.verdict(&snapshot, &creator(basis), needs).is_ok() {
                return Ok(Some(creator(basis)));
            }
        }

        Err(caller.forbid(
            "ACLs under this name, by which the permissions of lasting work are checked later",
        ))
    }

    /// Fails unless `creator` still has `needs`.
    pub async fn require(&self, creator: &Creator, needs: &[Need]) -> Result<(), Denial> {
        let snapshot = self.snapshot(SNAPSHOT_AGE_MAX).await?;
        self.verdict(&snapshot, creator, needs)
    }

    /// Returns when `creator` has lost one of `needs`. An outage of the brokers revokes nothing.
    pub async fn until_revoked(&self, creator: &Creator, needs: &[Need]) -> Denial {
        loop {
            self.client.runtime().sleep(RECHECK_INTERVAL).await;
            match self.require(creator, needs).await {
                Ok(()) | Err(Denial::Unavailable(_)) => {}
                Err(denial) => return denial,
            }
        }
    }

    /// Without the brokers' settings, a super user is one who may do everything that we ask about,
    /// although no ACL allows some of it.
    async fn is_super_user(
        &self,
        caller: &Caller,
        principal: &Principal,
        acls: &Acls,
    ) -> Result<bool, Denial> {
        if let Some(known) = &self.authorizer {
            return Ok(known.is_super_user(principal));
        }

        let probes = probes(acls);
        let grants = caller.grants(&probes).await?;
        if !probes.iter().all(|probe| grants.allows(probe)) {
            return Ok(false);
        }
        let for_other_users = Authorizer::new(None::<String>, self.may_allow_everyone().await?);
        Ok(first_missing(&for_other_users, acls, principal, &probes).is_some())
    }

    /// False only if `allow.everyone.if.no.acl.found` is certainly off. On a cluster without ACLs,
    /// nothing else tells a super user. Brokers list the key if it is set, even where they hide its
    /// value.
    async fn may_allow_everyone(&self) -> Result<bool, Denial> {
        let cluster = self
            .client
            .describe_cluster()
            .await
            .map_err(|error| unavailable(&error))?;
        let Some(broker) = cluster.brokers.into_keys().next() else {
            return Ok(true);
        };
        let settings = match self.client.settings(Configured::Broker(broker)).await {
            Ok(settings) => settings,
            Err(error) if is_refusal(&error) => return Ok(true),
            Err(error) => return Err(unavailable(&error)),
        };

        let key = "allow.everyone.if.no.acl.found";
        match settings.iter().find(|setting| setting.name == key) {
            Some(setting) => Ok(setting.value.as_deref() != Some("false")),
            None => Ok(false),
        }
    }

    /// Fails unless `creator` exists and has `needs` according to `snapshot`.
    fn verdict(
        &self,
        snapshot: &Snapshot,
        creator: &Creator,
        needs: &[Need],
    ) -> Result<(), Denial> {
        let principal = &creator.principal;
        let is_deleted = snapshot
            .scram_users
            .as_ref()
            .is_some_and(|users| !users.contains(principal.name()));
        if creator.has_scram && is_deleted {
            return Err(Denial::Forbidden(format!(
                "Forbidden: its creator {principal} was deleted"
            )));
        }

        let Some(acls) = &snapshot.acls else {
            return Ok(());
        };
        let authorizer = self
            .authorizer
            .clone()
            .unwrap_or_else(|| assumed_authorizer(creator));
        match first_missing(&authorizer, acls, principal, needs) {
            Some(need) => Err(Denial::Forbidden(format!(
                "Forbidden: its creator {principal} needs {need}"
            ))),
            None => Ok(()),
        }
    }

    /// The latest snapshot, which is taken again if it has reached `age_max`.
    async fn snapshot(&self, age_max: Duration) -> Result<Arc<Snapshot>, Denial> {
        let mut latest = self.latest.lock().await;
        let now = self.client.runtime().clock.now();
        if let Some((taken, snapshot)) = &*latest
            && now.since(*taken) < age_max
        {
            return Ok(snapshot.clone());
        }

        let acls = self.read_acls().await?;
        let scram_users = match self.client.scram_users().await {
            Ok(users) => Some(users.into_keys().collect()),
            Err(error) if is_refusal(&error) => None,
            Err(error) => return Err(unavailable(&error)),
        };

        let snapshot = Arc::new(Snapshot { acls, scram_users });
        *latest = Some((self.client.runtime().clock.now(), snapshot.clone()));
        Ok(snapshot)
    }

    async fn read_acls(&self) -> Result<Option<Acls>, Denial> {
        let bindings = match self.client.describe_acls(&AclFilter::ANY).await {
            Ok(bindings) => bindings,
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(None),
            Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
                let message = "Forbidden: the server's own login needs Describe on the cluster, \
                               to read the ACLs";
                return Err(Denial::Forbidden(message.to_owned()));
            }
            Err(error) => return Err(unavailable(&error)),
        };

        // Lasting work comes from no address. A creator has a permission if it has that from some
        // host.
        let mut acls = Acls::new();
        for (number, mut binding) in (1..).zip(bindings) {
            if binding.permission == Permission::Allow {
                WILDCARD.clone_into(&mut binding.host);
            }
            if !acls.contains(&binding) {
                acls.insert(Uuid::from_entropy(1, number), binding);
            }
        }
        Ok(Some(acls))
    }
}

/// Whether a broker has answered with an error that a retry would not change.
fn is_refusal(error: &ClientError) -> bool {
    error.code().is_some_and(|code| !code.is_retriable())
}

fn unavailable(error: &ClientError) -> Denial {
    Denial::Unavailable(error.to_string())
}

/// An authorizer with the settings that explain why the brokers allowed the work of `creator`.
fn assumed_authorizer(creator: &Creator) -> Authorizer {
    let super_user = (creator.basis == Basis::SuperUser).then(|| creator.principal.to_string());
    Authorizer::new(super_user, creator.basis == Basis::OpenTopics)
}

/// Permissions that few users have: to act as a broker, and to delete some topics that have ACLs.
fn probes(acls: &Acls) -> Vec<Need> {
    let mut topics = BTreeSet::new();
    for (_, acl) in acls.iter() {
        if acl.resource_type != ResourceType::Topic {
            continue;
        }

        let is_for_all = acl.pattern_type == PatternType::Literal && acl.name == WILDCARD;
        let name = if is_for_all {
            "any-topic"
        } else {
            acl.name.as_str()
        };
        if let Ok(topic) = TopicName::new(name) {
            topics.insert(topic);
        }
    }

    let mut probes = Vec::new();
    for topic in topics.iter().take(PROBED_TOPICS_MAX) {
        probes.push(Need::topic(Operation::Delete, topic));
    }
    probes.push(Need::cluster(Operation::ClusterAction));
    probes
}

fn first_missing<'a>(
    authorizer: &Authorizer,
    acls: &Acls,
    principal: &Principal,
    needs: &'a [Need],
) -> Option<&'a Need> {
    let client = (principal, IpAddr::V4(Ipv4Addr::UNSPECIFIED));
    needs.iter().find(|need| {
        let (resource_type, name) = match &need.topic {
            Some(topic) => (ResourceType::Topic, topic.as_str()),
            None => (ResourceType::Cluster, CLUSTER_NAME),
        };
        !need
            .operations
            .iter()
            .any(|operation| authorizer.allows(acls, client, *operation, resource_type, name))
    })
}
