//! The operator: changes ACLs, passwords and quotas through any broker, as a super user.

use std::time::Duration;

use bytes::Bytes;
use milena_client::NewTopic;
use milena_rpc::RpcConfig;
use milena_runtime::{Lane, Runtime};
use milena_security::acl::{Operation, PatternType, Permission, ResourceType};
use milena_security::sasl::ScramMechanism;
use milena_wire::messages::alter_client_quotas_request::{
    AlterClientQuotasRequest, EntityData, EntryData, OpData,
};
use milena_wire::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use milena_wire::messages::create_acls_request::{AclCreation, CreateAclsRequest};
use milena_wire::messages::delete_acls_request::{DeleteAclsFilter, DeleteAclsRequest};
use milena_wire::messages::describe_cluster_request::DescribeClusterRequest;
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::{Request, Str};
use milena_world::Salt;

use super::history::report_history;
use crate::observation::errors_in;
use crate::plan::security::{
    APP_USER, CONNECTION_RATE, GROUPS, PARTITIONS, SCRAM_USERS, SPARE_TOPICS, TOPICS,
};
use crate::plan::{PORT, Plan};
use crate::workload::{BROKERS_CHOICE, RunContext, client};

/// The time limit of a connection and of a request.
const TIMEOUT: Duration = Duration::from_secs(3);
/// How often a change is tried, and the pause between two attempts.
const ATTEMPTS: u32 = 10;
const AGAIN: Duration = Duration::from_millis(200);
/// A byte rate that no client of a plan reaches.
pub(crate) const UNLIMITED: f64 = 1e12;

/// The type and the name of each part of a quota's entity; `None` is the default.
pub(crate) type Entity<'a> = [(&'static str, Option<&'a str>)];

/// Each of its changes returns whether it got a final answer.
pub(crate) struct Operator {
    context: RunContext,
    runtime: Runtime,
}

impl Operator {
    pub(crate) fn new(context: &RunContext, runtime: &Runtime) -> Operator {
        Operator {
            context: context.clone(),
            runtime: runtime.clone(),
        }
    }

    /// Has the users' topics created in the background, unless that has begun.
    pub(crate) fn begin_set_up(self) {
        let has_begun = self
            .context
            .users
            .with(|users| std::mem::replace(&mut users.has_set_up, true));
        if has_begun {
            return;
        }

        let runtime = self.runtime.clone();
        drop(runtime.spawn(Lane::Data, "set-up", async move {
            while !self.set_up().await && !self.context.progress.is_over() {
                self.runtime.sleep(AGAIN).await;
            }
        }));
    }

    /// Creates the users' topics and those of coordinators. Returns whether the users' topics
    /// exist.
    pub(crate) async fn set_up(&self) -> bool {
        let client = client(&self.context, &self.runtime, "operator", TIMEOUT);
        let topics = TOPICS.map(|name| NewTopic::new(name, PARTITIONS, BROKERS_CHOICE));
        drop(client.create_topics(&topics).await);

        for key_type in [0, 1] {
            let find = FindCoordinatorRequest {
                key_type,
                coordinator_keys: vec![GROUPS[0].into()],
                ..Default::default()
            };
            self.send(&find).await;
        }

        if let Some(cluster) = self.send(&DescribeClusterRequest::default()).await {
            self.context
                .users
                .with(|users| users.cluster_id = Some(cluster.cluster_id));
        }
        let metadata = self.context.cluster.metadata();
        metadata.with_image(|image| TOPICS.iter().all(|name| image.topic(name).is_some()))
    }

    /// Deletes the topics that users have created. The last checks expect a leader for every
    /// partition, and elect none for these.
    pub(crate) async fn delete_spare_topics(&self) {
        let client = client(&self.context, &self.runtime, "operator", TIMEOUT);
        let Ok(listed) = client.list_topics().await else {
            return;
        };

        let mut spare: Vec<_> = listed.topics.keys().cloned().collect();
        spare.retain(|name| name.as_str().starts_with(SPARE_TOPICS));
        if !spare.is_empty() {
            drop(client.delete_topics(&spare).await);
        }
    }

    pub(crate) async fn create_acl(&self, acl: AclCreation) -> bool {
        let request = CreateAclsRequest {
            creations: vec![acl],
            ..Default::default()
        };
        self.send(&request).await.is_some()
    }

    pub(crate) async fn delete_acls(&self, filter: DeleteAclsFilter) -> bool {
        let request = DeleteAclsRequest {
            filters: vec![filter],
            ..Default::default()
        };
        self.send(&request).await.is_some()
    }

    pub(crate) async fn set_password(&self, user: &str, number: u64) -> bool {
        let mechanism = scram_mechanism(user);
        let iterations = ScramMechanism::MIN_ITERATIONS;
        let password = format!("{user}password{number}");
        let salted = mechanism.salted_password(&password, password.as_bytes(), iterations);

        let request = AlterUserScramCredentialsRequest {
            upsertions: vec![ScramCredentialUpsertion {
                name: Str::copy_from(user),
                mechanism: mechanism.code(),
                iterations,
                salted_password: salted.into(),
                salt: Bytes::from(password),
                ..Default::default()
            }],
            ..Default::default()
        };
        self.send(&request).await.is_some()
    }

    pub(crate) async fn delete_user(&self, user: &str) -> bool {
        let request = AlterUserScramCredentialsRequest {
            deletions: vec![ScramCredentialDeletion {
                name: Str::copy_from(user),
                mechanism: scram_mechanism(user).code(),
                ..Default::default()
            }],
            ..Default::default()
        };
        self.send(&request).await.is_some()
    }

    /// Sets a quota, or removes it.
    pub(crate) async fn set_quota(
        &self,
        entity: &Entity<'_>,
        key: &str,
        rate: Option<f64>,
    ) -> bool {
        // A default applies to super users too, and would stall the plan's other clients.
        let mut entries = Vec::new();
        if key != CONNECTION_RATE {
            entries.push(quota(&[("user", Some(APP_USER))], key, Some(UNLIMITED)));
        }
        entries.push(quota(entity, key, rate));

        let request = AlterClientQuotasRequest {
            entries,
            ..Default::default()
        };
        self.send(&request).await.is_some()
    }

    /// The first response without an error that a retry may help with.
    async fn send<R: Request>(&self, request: &R) -> Option<R::Response> {
        for _ in 0..ATTEMPTS {
            if let Some(response) = self.send_once(request).await {
                report_history(&self.context);
                return Some(response);
            }
            self.runtime.sleep(AGAIN).await;
        }
        None
    }

    async fn send_once<R: Request>(&self, request: &R) -> Option<R::Response> {
        let cluster = &self.context.cluster;
        let brokers = u64::from(cluster.plan().nodes);
        let broker = Plan::node_name(cluster.world.random(Salt::Workload).below(brokers) as u16);
        let config = RpcConfig {
            connect_timeout: TIMEOUT,
            request_timeout: TIMEOUT,
            ..RpcConfig::new("operator")
        };

        let connection = cluster
            .connect(&self.runtime, &broker, PORT, config)
            .await
            .ok()?;
        let version = connection.versions().pick::<R>().ok()?;
        let response = connection.call_at(version, request).await.ok()?;

        let errors = errors_in(R::KEY, version, &response);
        let is_final = errors.iter().all(|error| !error.is_retriable());
        is_final.then_some(response)
    }
}

/// Each user has one mechanism.
pub(super) fn scram_mechanism(user: &str) -> ScramMechanism {
    if user == SCRAM_USERS[0] {
        ScramMechanism::Sha256
    } else {
        ScramMechanism::Sha512
    }
}

/// An ACL that allows `user` everything on a resource, which is a word of
/// [`crate::plan::security::RESOURCES`].
pub(crate) fn allow_all(user: &str, resource: &str) -> AclCreation {
    let (type_name, pattern) = resource
        .split_once(':')
        .unwrap_or((resource, "kafka-cluster"));
    let resource_type = ResourceType::from_name(type_name).expect("plans have known words only");
    let (pattern_type, name) = match pattern.strip_suffix('*') {
        Some(prefix) if !prefix.is_empty() => (PatternType::Prefixed, prefix),
        _ => (PatternType::Literal, pattern),
    };

    AclCreation {
        resource_type: resource_type.code(),
        resource_pattern_type: pattern_type.code(),
        resource_name: Str::copy_from(name),
        principal: format!("User:{user}").into(),
        host: "*".into(),
        operation: Operation::All.code(),
        permission_type: Permission::Allow.code(),
        ..Default::default()
    }
}

/// A filter that all ACLs with `permission` match.
pub(crate) fn all_acls(permission: Permission) -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: ResourceType::Any.code(),
        resource_name_filter: None,
        pattern_type_filter: PatternType::Any.code(),
        principal_filter: None,
        host_filter: None,
        operation: Operation::Any.code(),
        permission_type: permission.code(),
        ..Default::default()
    }
}

fn quota(entity: &Entity<'_>, key: &str, rate: Option<f64>) -> EntryData {
    let parts = entity.iter().map(|&(entity_type, name)| EntityData {
        entity_type: entity_type.into(),
        entity_name: name.map(Str::copy_from),
        ..Default::default()
    });
    let change = OpData {
        key: Str::copy_from(key),
        value: rate.unwrap_or(0.0),
        remove: rate.is_none(),
        ..Default::default()
    };

    EntryData {
        entity: parts.collect(),
        ops: vec![change],
        ..Default::default()
    }
}
