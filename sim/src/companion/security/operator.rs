//! The operator: changes ACLs, passwords and quotas through any broker. The checks read the effects
//! from the metadata log, so it does not matter whether a change is answered.

use std::time::Duration;

use bytes::Bytes;
use milena_rpc::RpcClient;
use milena_security::sasl::ScramMechanism;
use milena_types::ErrorCode;
use milena_wire::messages::alter_client_quotas_request::{
    AlterClientQuotasRequest, EntityData, EntryData, OpData,
};
use milena_wire::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use milena_wire::messages::create_acls_request::{AclCreation, CreateAclsRequest};
use milena_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use milena_wire::messages::delete_acls_request::{DeleteAclsFilter, DeleteAclsRequest};
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::{Request, Str};
use milena_world::{Random, Salt};

use super::history::Phase;
use super::login::{Logins, fixed_password};
use super::model::{
    self, ALL, ALLOW, ALTER_CONFIGS, ANY, DENY, FETCH_RATE, LITERAL, PREFIXED, PRODUCE_RATE, READ,
    TOPIC, WRITE,
};
use super::{
    ADMIN, CLIENT_IDS, Context, GROUP, PARTITIONS, PLAIN_USER, SCRAM_USERS, TIMEOUT, TOPICS,
};

/// The longest pause between two changes.
const PAUSE: Duration = Duration::from_millis(400);
/// How often everything is permitted again at the end, in case an older change arrives late.
const SETTLE_INTERVAL: Duration = Duration::from_secs(20);
const ITERATIONS: i32 = 4096;
/// Byte rates per second.
const RATES: [f64; 4] = [300.0, 1_000.0, 3_000.0, 20_000.0];
/// The last quota of consumers, in whose window no batch fits.
const LAST_FETCH_RATE: f64 = 150.0;
/// An address that no simulated client has.
const OTHER_HOST: &str = "192.0.2.1";

pub(super) struct Operator {
    context: Context,
    random: Random,
    logins: Logins,
    connection: Option<RpcClient>,
}

impl Operator {
    pub(super) fn new(context: &Context) -> Operator {
        Operator {
            context: context.clone(),
            random: context.world.random(Salt::Workload),
            logins: Logins::new(&context.runtime, ADMIN),
            connection: None,
        }
    }

    /// Creates the topics, the group's coordinator and the users.
    pub(super) async fn set_up(mut self) {
        let topics = TOPICS.map(|name| CreatableTopic {
            name: name.into(),
            num_partitions: PARTITIONS,
            replication_factor: 2,
            ..Default::default()
        });
        let create = CreateTopicsRequest {
            topics: topics.into(),
            timeout_ms: 5_000,
            ..Default::default()
        };
        let exists = [0, ErrorCode::TopicAlreadyExists.code()];
        self.send_until(&create, |response| {
            response
                .topics
                .iter()
                .all(|topic| exists.contains(&topic.error_code))
        })
        .await;

        let find = FindCoordinatorRequest {
            coordinator_keys: vec![GROUP.into()],
            ..Default::default()
        };
        self.send_until(&find, |response| {
            response
                .coordinators
                .iter()
                .all(|found| found.error_code == 0)
        })
        .await;
        self.permit_everything().await;
    }

    pub(super) async fn work(mut self) {
        while self.context.phase() == Phase::Faults {
            self.change().await;
            if self.random.below(8) == 0 {
                self.connection = None;
            }

            self.context
                .world
                .sleep(self.random.span(Duration::from_millis(1), PAUSE))
                .await;
        }

        loop {
            for (key, rate) in [(PRODUCE_RATE, RATES[1]), (FETCH_RATE, LAST_FETCH_RATE)] {
                let request = quota_request(&[("user", None)], key, Some(rate));
                self.send_until(&request, |response| {
                    response.entries.iter().all(|entry| entry.error_code == 0)
                })
                .await;
            }

            self.permit_everything().await;
            self.context
                .history
                .with_now(|history| history.phase = Phase::Settled);
            self.context.world.sleep(SETTLE_INTERVAL).await;
        }
    }

    async fn permit_everything(&mut self) {
        let denials = delete_request(DeleteAclsFilter {
            permission_type: DENY,
            ..any_acl()
        });
        self.send_until(&denials, |response| {
            response
                .filter_results
                .iter()
                .all(|filter| filter.error_code == 0)
        })
        .await;

        let mut creations = Vec::new();
        for user in SCRAM_USERS.into_iter().chain([PLAIN_USER]) {
            for resource_type in [TOPIC, model::GROUP] {
                creations.push(acl(user, ALL, (resource_type, LITERAL, "*")));
            }
        }

        let grants = CreateAclsRequest {
            creations,
            ..Default::default()
        };
        self.send_until(&grants, |response| {
            response.results.iter().all(|result| result.error_code == 0)
        })
        .await;

        for user in SCRAM_USERS {
            let request = self.new_password(user);
            self.send_until(&request, |response| {
                response.results.iter().all(|result| result.error_code == 0)
            })
            .await;
        }
    }

    async fn change(&mut self) {
        let user = *self.random.pick(&SCRAM_USERS);
        let is_answered = match self.random.below(20) {
            0..=7 => {
                let creations = (0..self.random.between(1, 3))
                    .map(|_| self.some_acl())
                    .collect();
                let request = CreateAclsRequest {
                    creations,
                    ..Default::default()
                };
                self.send(&request).await.is_some()
            }
            8..=12 => {
                let request = delete_request(self.some_filter());
                self.send(&request).await.is_some()
            }
            13 | 14 => self.send(&self.new_password(user)).await.is_some(),
            15 => self.send(&self.delete_user(user)).await.is_some(),
            _ => self.send(&self.some_quota()).await.is_some(),
        };
        self.context
            .count(if is_answered { "changes" } else { "unanswered" });
    }

    fn some_user(&self) -> &'static str {
        let users = [SCRAM_USERS[0], SCRAM_USERS[1], PLAIN_USER, "*"];
        users[self.random.below(users.len() as u64) as usize]
    }

    fn some_acl(&self) -> AclCreation {
        let resource = *self.random.pick(&[
            (TOPIC, LITERAL, TOPICS[0]),
            (TOPIC, LITERAL, TOPICS[1]),
            (TOPIC, LITERAL, "*"),
            (TOPIC, LITERAL, "order"),
            (TOPIC, PREFIXED, "order"),
            (TOPIC, PREFIXED, "payments-"),
            (model::GROUP, LITERAL, GROUP),
            (model::GROUP, PREFIXED, TOPICS[0]),
        ]);

        let operation = *self.random.pick(&[ALL, ALL, READ, WRITE, ALTER_CONFIGS]);
        let is_for_other_host = self.random.below(8) == 0;
        let host = if is_for_other_host { OTHER_HOST } else { "*" };
        let is_denial = self.random.below(4) == 0;

        AclCreation {
            host: host.into(),
            permission_type: if is_denial { DENY } else { ALLOW },
            ..acl(self.some_user(), operation, resource)
        }
    }

    fn some_filter(&self) -> DeleteAclsFilter {
        match self.random.below(8) {
            0 => DeleteAclsFilter {
                resource_type_filter: *self.random.pick(&[TOPIC, model::GROUP]),
                ..any_acl()
            },
            1..=3 => DeleteAclsFilter {
                permission_type: DENY,
                ..any_acl()
            },
            _ => DeleteAclsFilter {
                principal_filter: Some(principal(self.some_user())),
                ..any_acl()
            },
        }
    }

    fn some_quota(&self) -> AlterClientQuotasRequest {
        let is_set = self.random.below(3) > 0;
        let user = ("user", Some(self.some_user()).filter(|user| *user != "*"));
        let client_id = ("client-id", *self.random.pick(&[Some(CLIENT_IDS[0]), None]));
        let entity = match self.random.below(8) {
            0 => {
                return quota_request(
                    &[("ip", None)],
                    "connection_creation_rate",
                    is_set.then_some(2.0),
                );
            }
            1 | 2 => vec![user, client_id],
            3 => vec![client_id],
            _ => vec![user],
        };

        let key = *self.random.pick(&[PRODUCE_RATE, FETCH_RATE]);
        quota_request(&entity, key, is_set.then(|| *self.random.pick(&RATES)))
    }

    /// Each user has one mechanism.
    fn mechanism(user: &str) -> ScramMechanism {
        if user == SCRAM_USERS[0] {
            ScramMechanism::Sha256
        } else {
            ScramMechanism::Sha512
        }
    }

    fn new_password(&self, user: &'static str) -> AlterUserScramCredentialsRequest {
        let mechanism = Operator::mechanism(user);
        let password = self.context.history.with_now(|history| {
            let all = history.passwords.entry(user).or_default();
            let password = format!("{user}password{}", all.len());
            all.push((mechanism.code(), password.clone()));
            password
        });

        let upsertion = ScramCredentialUpsertion {
            name: user.into(),
            mechanism: mechanism.code(),
            iterations: ITERATIONS,
            salted_password: mechanism
                .salted_password(&password, password.as_bytes(), ITERATIONS)
                .into(),
            salt: Bytes::from(password),
            ..Default::default()
        };

        AlterUserScramCredentialsRequest {
            upsertions: vec![upsertion],
            ..Default::default()
        }
    }

    fn delete_user(&self, user: &'static str) -> AlterUserScramCredentialsRequest {
        let mechanism = Operator::mechanism(user).code();
        let deletions = vec![ScramCredentialDeletion {
            name: user.into(),
            mechanism,
            ..Default::default()
        }];
        AlterUserScramCredentialsRequest {
            deletions,
            ..Default::default()
        }
    }

    async fn send<R: Request>(&mut self, request: &R) -> Option<R::Response> {
        let is_connected = self
            .connection
            .as_ref()
            .is_some_and(|connection| connection.broken().is_none());
        if !is_connected {
            let broker = self.random.pick(&self.context.nodes.brokers()).clone();
            self.connection = self
                .logins
                .connect(&broker, ADMIN, None, &fixed_password(ADMIN))
                .await
                .ok();
        }

        self.connection.as_ref()?.call(request).await.ok()
    }

    /// Repeats `request` until it `succeeds`.
    async fn send_until<R: Request>(
        &mut self,
        request: &R,
        succeeds: impl Fn(&R::Response) -> bool,
    ) {
        let world = self.context.world.clone();
        let until = world.now() + TIMEOUT / 2;

        loop {
            match self.send(request).await {
                Some(response) if succeeds(&response) => return,
                last if world.now() >= until => {
                    return world.fail(
                        "security-live",
                        format!("the operator's {} gets {last:?}", R::NAME),
                    );
                }
                _ => {}
            }

            world.sleep(PAUSE).await;
        }
    }
}

fn principal(user: &str) -> Str {
    format!("User:{user}").into()
}

/// Allows `operation` on a resource type, a pattern type and a name.
fn acl(user: &str, operation: i8, resource: (i8, i8, &'static str)) -> AclCreation {
    let (resource_type, resource_pattern_type, name) = resource;
    AclCreation {
        resource_type,
        resource_pattern_type,
        resource_name: name.into(),
        principal: principal(user),
        host: "*".into(),
        operation,
        permission_type: ALLOW,
        ..Default::default()
    }
}

fn any_acl() -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
        ..Default::default()
    }
}

fn delete_request(filter: DeleteAclsFilter) -> DeleteAclsRequest {
    DeleteAclsRequest {
        filters: vec![filter],
        ..Default::default()
    }
}

/// Sets a quota of the entity with these types and names, or removes it.
fn quota_request(
    entity: &[(&'static str, Option<&'static str>)],
    key: &'static str,
    value: Option<f64>,
) -> AlterClientQuotasRequest {
    let entity = entity.iter().map(|&(entity_type, name)| EntityData {
        entity_type: entity_type.into(),
        entity_name: name.map(Str::from),
        ..Default::default()
    });
    let op = OpData {
        key: key.into(),
        value: value.unwrap_or(0.0),
        remove: value.is_none(),
        ..Default::default()
    };
    let entry = EntryData {
        entity: entity.collect(),
        ops: vec![op],
        ..Default::default()
    };
    AlterClientQuotasRequest {
        entries: vec![entry],
        ..Default::default()
    }
}
