//! A connection of a user: its login, and what the user remembers of it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_rpc::{ClientSecurity, FetchSession, RpcClient, RpcConfig, RpcError};
use milena_runtime::Runtime;
use milena_security::sasl::{Mechanism, SaslClient};
use milena_types::{ErrorCode, Offset};
use milena_wire::ApiKey;
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};

use super::history::{report_history, window_from};
use super::operator::scram_mechanism;
use super::probe::Outcome;
use crate::cluster::Cluster;
use crate::observation::{Login, Observation, OfAccess, errors_in};
use crate::plan::security::{PARTITIONS, SCRAM_USERS, STRANGER, plain_password};
use crate::plan::{CONTROLLER_PORT, PORT};
use crate::workload::RunContext;

/// The time limit of a login and of a request.
const TIMEOUT: Duration = Duration::from_secs(4);
/// How often a user tries to reach a node that is starting.
const RETRY: Duration = Duration::from_millis(10);

/// Who logs in, and where.
pub(super) struct Visit {
    pub(super) user: &'static str,
    pub(super) client_id: &'static str,
    pub(super) node: Cluster,
    pub(super) is_to_controller: bool,
    /// How many passwords ago the one was that the user tries.
    pub(super) password_age: usize,
}

pub(super) struct Session {
    pub(super) visit: Visit,
    pub(super) connection: RpcClient,
    /// The process of the node.
    pub(super) incarnation: u64,
    /// Whether it was opened as soon as the node had started, and has had no answer.
    pub(super) is_early: bool,
    /// When the last request with a throttle time was sent, and that time.
    pub(super) throttled: Option<(Duration, Duration)>,
    /// The APIs and topics that were allowed.
    pub(super) allowed: BTreeSet<(ApiKey, String)>,
    /// A fetch session must not keep a partition readable whose ACL is gone.
    fetches: FetchSession<i32, i64>,
    /// The topic of that session, and its positions.
    followed: Option<(String, BTreeMap<i32, i64>)>,
}

impl Session {
    /// Logs in, and reports the result. It knocks at a node that is starting until that answers.
    pub(super) async fn open(
        context: &RunContext,
        runtime: &Runtime,
        visit: Visit,
    ) -> Option<Session> {
        let node = &visit.node;
        let password = password_of(context, &visit);
        let config = RpcConfig {
            connect_timeout: TIMEOUT,
            request_timeout: TIMEOUT,
            security: security(context, visit.user, &password),
            ..RpcConfig::new(visit.client_id)
        };
        let port = if visit.is_to_controller {
            CONTROLLER_PORT
        } else {
            PORT
        };

        let is_early = node.is_starting();
        let (from, incarnation, connected) = loop {
            // A controller takes logins while it still reads its log, since other nodes need it.
            let from = if visit.is_to_controller {
                Offset::ZERO
            } else {
                node.must_know()
            };
            let incarnation = node.node.incarnation();

            match RpcClient::connect_with(runtime, &node.node.name(), port, &config).await {
                Err(error) if error.is_refused() && node.is_starting() && !node.is_healed() => {
                    runtime.sleep(RETRY).await;
                }
                Err(error) if !error.is_authentication() => return None,
                connected => break (from, incarnation, connected),
            }
        };

        let broker = (!visit.is_to_controller).then_some((node, incarnation));
        if visit.user != STRANGER
            && let Some(window) = window_from(context, from, broker).await
        {
            let login = Login {
                user: visit.user,
                password,
                is_accepted: connected.is_ok(),
                node: node.node.name(),
                window,
            };
            report_login(context, login);
        }

        Some(Session {
            connection: connected.ok()?,
            visit,
            incarnation,
            is_early,
            throttled: None,
            allowed: BTreeSet::new(),
            fetches: FetchSession::default(),
            followed: None,
        })
    }

    /// The topic of the fetch session; `topic` if there is none yet.
    pub(super) fn followed_topic(&mut self, topic: &str) -> String {
        let positions = || (0..PARTITIONS).map(|index| (index, 0)).collect();
        let followed = self
            .followed
            .get_or_insert_with(|| (topic.to_owned(), positions()));
        followed.0.clone()
    }

    /// Reads that topic: first from its start, then from its end.
    pub(super) async fn fetch(&mut self, version: i16) -> Result<Outcome, RpcError> {
        let (topic, positions) = self.followed.as_mut().expect("the request has a topic");
        let changes = self
            .fetches
            .next_request(positions.clone().into_iter().collect());

        let partitions = changes
            .wanted
            .iter()
            .map(|&(partition, fetch_offset)| FetchPartition {
                partition,
                fetch_offset,
                partition_max_bytes: 1_000,
                ..Default::default()
            });
        let mut request = FetchRequest {
            max_wait_ms: 200,
            min_bytes: 1,
            session_id: changes.id,
            session_epoch: changes.epoch,
            ..Default::default()
        };
        if !changes.wanted.is_empty() {
            request.topics.push(FetchTopic {
                topic: topic.clone().into(),
                partitions: partitions.collect(),
                ..Default::default()
            });
        }

        let response = self.connection.call_at(version, &request).await?;
        let error = ErrorCode::from_wire(response.error_code).expect("a known code");
        self.fetches.handle_response(response.session_id, error);

        let mut bytes = 0;
        for partition in response
            .responses
            .iter()
            .flat_map(|topic| &topic.partitions)
        {
            let len = partition
                .records
                .as_ref()
                .map_or(0, |records| records.len());
            if len > 0 {
                positions.insert(partition.partition_index, partition.high_watermark);
            }
            bytes += len;
        }

        let mut outcome = Outcome {
            is_empty: response.responses.is_empty(),
            has_moved_records: bytes > 0,
            ..Outcome::default()
        };
        outcome.reply.errors = errors_in(ApiKey::Fetch, version, &response);
        outcome.reply.has_data = bytes > 0;
        outcome.charge(bytes, response.throttle_time_ms);
        Ok(outcome)
    }
}

fn password_of(context: &RunContext, visit: &Visit) -> String {
    if visit.password_age == 0 && !SCRAM_USERS.contains(&visit.user) {
        return plain_password(visit.user);
    }

    report_history(context);
    context.users.with(|users| {
        let passwords = users.passwords.get(visit.user).into_iter().flatten();
        let password = passwords.flatten().rev().nth(visit.password_age);
        password.map_or("wrong", String::as_str).to_owned()
    })
}

pub(super) fn security(context: &RunContext, user: &'static str, password: &str) -> ClientSecurity {
    if user == STRANGER {
        return ClientSecurity::default();
    }

    let mechanism = if SCRAM_USERS.contains(&user) {
        Mechanism::Scram(scram_mechanism(user))
    } else {
        Mechanism::Plain
    };
    let sasl = context.users.with(|users| {
        let login = users.logins.entry((user, password.to_owned()));
        login
            .or_insert_with(|| SaslClient::with_password(mechanism, user, password))
            .clone()
    });
    ClientSecurity::new(None, Some(sasl))
}

fn report_login(context: &RunContext, login: Login) {
    let passwords = context
        .users
        .with(|users| users.passwords.get(login.user).cloned());
    let passwords = passwords.unwrap_or_default();
    let was_valid = passwords.contains(&Some(login.password.clone()));

    let what = match (login.is_accepted, was_valid, passwords.last()) {
        (true, ..) => "user: logged in",
        (false, true, Some(None)) => "user: refused after its deletion",
        (false, true, _) => "user: refused with an old password",
        (false, false, _) => "user: refused with a wrong password",
    };
    context.observe(&Observation::Access(OfAccess::Login(login)));
    context.observe(&Observation::Did { what });
}
