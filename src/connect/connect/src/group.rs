//! The membership of a worker in its group, with the classic protocol. Tasks keep running during a
//! rebalance.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_client::{Client, ClientError, HostPort};
use milena_probe::reachable;
use milena_rpc::{RpcClient, RpcConfig};
use milena_runtime::{Lane, select};
use milena_types::{ErrorCode, Instant};
use milena_wire::Str;
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use milena_wire::messages::join_group_response::JoinGroupResponseMember;
use milena_wire::messages::leave_group_request::LeaveGroupRequest;
use milena_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
use serde::Serialize;

use crate::assignment::{Assignment, Member};
use crate::inner::{self, Inner};
use crate::local::Membership;

const PROTOCOL_TYPE: &str = "connect";
/// Not one of Kafka Connect's: its workers would assign Java connectors to these, so a mixed group
/// is refused.
const PROTOCOL: &str = "milena";
const BACKOFF: Duration = Duration::from_millis(300);
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);

struct Group {
    worker: Arc<Inner>,
    client: Client,
    group_id: Str,
    member_id: Str,
    connection: Option<RpcClient>,
    /// When the coordinator last confirmed the membership.
    confirmed: Instant,
    needs_join: bool,
}

/// Keeps the membership until the worker stops and its tasks have ended.
pub(crate) async fn run(worker: Arc<Inner>) {
    let mut group = Group {
        client: inner::client(&worker.runtime, &worker.login, Lane::Control),
        group_id: Str::copy_from(&worker.config.group),
        member_id: Str::default(),
        connection: None,
        confirmed: worker.runtime.clock.now(),
        needs_join: true,
        worker: worker.clone(),
    };

    let has_stopped = || {
        worker
            .local
            .with_now(|local| local.is_stopping && local.running.is_empty())
    };
    select! {
        () = worker.changed.until(has_stopped) => {}
        () = group.stay() => {}
    }

    // If the request fails, the coordinator removes this member when its session expires.
    let _ = worker.runtime.timeout(LEAVE_TIMEOUT, group.leave()).await;
}

impl Group {
    /// Joins and sends heartbeats for ever.
    async fn stay(&mut self) {
        let mut last_warning = String::new();
        loop {
            let result = if self.needs_join {
                self.join().await
            } else {
                self.heartbeat().await
            };
            let Err(error) = result else { continue };

            match error.code() {
                Some(ErrorCode::RebalanceInProgress | ErrorCode::MemberIdRequired) => {
                    self.needs_join = true;
                    self.confirmed = self.worker.runtime.clock.now();
                    continue;
                }
                Some(ErrorCode::UnknownMemberId) => {
                    reachable!("connect: the coordinator no longer knew a worker");
                    self.member_id = Str::default();
                    self.lose_tasks();
                }
                Some(ErrorCode::IllegalGeneration) => self.lose_tasks(),
                code => {
                    self.connection = None;
                    let message = match code {
                        Some(ErrorCode::InconsistentGroupProtocol) => {
                            "it has members of another kind, such as Java workers; stop them first"
                                .to_owned()
                        }
                        _ => error.to_string(),
                    };

                    let is_retriable = code.is_some_and(ErrorCode::is_retriable);
                    if !is_retriable && message != last_warning {
                        tracing::warn!(
                            "Connect waits for its group {:?}: {message}",
                            &*self.group_id
                        );
                        last_warning = message;
                    }
                }
            }

            // After a whole session without an answer, the group may have given the tasks to other
            // workers.
            let unconfirmed_for = self.worker.runtime.clock.now().since(self.confirmed);
            if unconfirmed_for > self.worker.config.session_timeout {
                reachable!(
                    "connect: a worker gave up its tasks because its coordinator was silent"
                );
                self.lose_tasks();
            }

            self.worker.runtime.sleep(BACKOFF).await;
        }
    }

    fn lose_tasks(&mut self) {
        self.needs_join = true;
        self.worker.update(|local| local.membership = None);
    }

    async fn coordinator(&mut self) -> Result<RpcClient, ClientError> {
        if let Some(connection) = &self.connection {
            return Ok(connection.clone());
        }

        let broker = self.client.any_connection().await?;
        let request = FindCoordinatorRequest {
            key: self.group_id.clone(),
            ..Default::default()
        };
        let version = broker.versions().pick_up_to::<FindCoordinatorRequest>(3)?;
        let found = broker.call_at(version, &request).await?;
        check("finding the coordinator", found.error_code)?;

        let config = RpcConfig {
            // JoinGroup is answered when all members have joined.
            request_timeout: self.worker.config.rebalance_timeout + Duration::from_secs(5),
            connect_timeout: Duration::from_secs(5),
            lane: Lane::Control,
            ..RpcConfig::new("milena-connect")
        };

        let address = HostPort {
            host: found.host.to_string(),
            port: u16::try_from(found.port).unwrap_or_default(),
        };
        let connection = self.client.connect(&address, config).await?;
        Ok(self.connection.insert(connection).clone())
    }

    async fn join(&mut self) -> Result<(), ClientError> {
        let worker = self.worker.clone();
        worker.local.with(|local| local.is_rebalancing = true).await;

        let connection = self.coordinator().await?;
        let version = worker.configs.with(|configs| configs.version);

        // A task that is still stopping counts as held, like those of the last assignment.
        let held = worker
            .local
            .with(|local| {
                let own = local
                    .membership
                    .iter()
                    .flat_map(|membership| &membership.own);
                own.chain(local.running.keys()).cloned().collect()
            })
            .await;

        let metadata = to_json(&Member {
            worker_id: worker.id.clone(),
            held,
        });

        let request = JoinGroupRequest {
            group_id: self.group_id.clone(),
            session_timeout_ms: worker.config.session_timeout.as_millis() as i32,
            rebalance_timeout_ms: worker.config.rebalance_timeout.as_millis() as i32,
            member_id: self.member_id.clone(),
            protocol_type: PROTOCOL_TYPE.into(),
            protocols: vec![JoinGroupRequestProtocol {
                name: PROTOCOL.into(),
                metadata,
                ..Default::default()
            }],
            ..Default::default()
        };
        let joined = connection.call(&request).await?;
        // The error MEMBER_ID_REQUIRED brings the id for the next attempt.
        if joined.error_code == ErrorCode::None.code()
            || joined.error_code == ErrorCode::MemberIdRequired.code()
        {
            self.member_id = joined.member_id.clone();
        }
        check("joining", joined.error_code)?;

        let is_leader = joined.leader == joined.member_id;
        let assignments = if is_leader {
            self.assign(&joined.members)
        } else {
            Vec::new()
        };
        let request = SyncGroupRequest {
            group_id: self.group_id.clone(),
            generation_id: joined.generation_id,
            member_id: self.member_id.clone(),
            protocol_type: Some(PROTOCOL_TYPE.into()),
            protocol_name: Some(PROTOCOL.into()),
            assignments,
            ..Default::default()
        };
        let synced = connection.call(&request).await?;
        check("receiving the assignment", synced.error_code)?;

        let assignment: Assignment = serde_json::from_slice(&synced.assignment)
            .map_err(|_| ClientError::Incomplete("receiving the assignment".to_owned()))?;
        let own = match assignment.members.get(&*self.member_id) {
            Some(member) => member.held.clone(),
            None => Default::default(),
        };
        let membership = Membership {
            generation: joined.generation_id,
            is_leader,
            own,
            version: version.max(assignment.version),
            assignment,
        };

        self.needs_join = false;
        self.confirmed = worker.runtime.clock.now();
        worker.update(|local| {
            local.membership = Some(Arc::new(membership));
            local.has_joined = true;
            local.is_rebalancing = false;
            local.rebalances += 1;
            local.reports.is_urgent = true;
        });
        Ok(())
    }

    /// The leader's assignment for `members`. A leader whose configurations are behind joins again
    /// when it has read the rest.
    fn assign(&self, members: &[JoinGroupResponseMember]) -> Vec<SyncGroupRequestAssignment> {
        let worker = &self.worker;
        let mut parsed: BTreeMap<String, Member> = BTreeMap::new();
        for member in members {
            let metadata = serde_json::from_slice(&member.metadata).unwrap_or_default();
            parsed.insert(member.member_id.to_string(), metadata);
        }

        let (version, wanted) = worker
            .configs
            .with(|configs| (configs.version, worker.plugins.tasks(configs)));
        let assignment = to_json(&Assignment {
            version,
            leader: worker.id.clone(),
            ..Assignment::new(&parsed, &wanted)
        });

        // Every member gets the whole assignment, so each knows the owner of every task.
        members
            .iter()
            .map(|member| SyncGroupRequestAssignment {
                member_id: member.member_id.clone(),
                assignment: assignment.clone(),
                ..Default::default()
            })
            .collect()
    }

    /// Sends the next heartbeat when its time comes, unless a rebalance is due first.
    async fn heartbeat(&mut self) -> Result<(), ClientError> {
        let worker = self.worker.clone();
        let membership = worker
            .membership()
            .expect("a worker without a membership joins");
        let next = self.confirmed.after(worker.config.heartbeat_interval);
        select! {
            () = worker.changed.until(|| is_rebalance_due(&worker, &membership)) => {
                self.needs_join = true;
                return Ok(());
            }
            () = worker.runtime.sleep_until(next) => {}
        }

        let request = HeartbeatRequest {
            group_id: self.group_id.clone(),
            generation_id: membership.generation,
            member_id: self.member_id.clone(),
            ..Default::default()
        };
        let connection = self.coordinator().await?;
        let answer = worker
            .runtime
            .timeout(worker.config.session_timeout / 2, connection.call(&request))
            .await;
        let Ok(response) = answer else {
            return Err(ClientError::TimedOut {
                what: "a heartbeat".to_owned(),
                last: "no answer".to_owned(),
            });
        };
        check("sending a heartbeat", response?.error_code)?;

        self.confirmed = worker.runtime.clock.now();
        Ok(())
    }

    async fn leave(&mut self) -> Result<(), ClientError> {
        // A JoinGroup may be waiting on the old connection.
        self.connection = None;
        let connection = self.coordinator().await?;

        let request = LeaveGroupRequest {
            group_id: self.group_id.clone(),
            member_id: self.member_id.clone(),
            ..Default::default()
        };
        let version = connection.versions().pick_up_to::<LeaveGroupRequest>(2)?;
        connection.call_at(version, &request).await?;
        Ok(())
    }
}

/// A rebalance is due when this worker has stopped the tasks that it must hand over, or when the
/// configurations ask for other tasks. Every member notices both itself, so a rebalance does not
/// wait for heartbeats.
fn is_rebalance_due(worker: &Inner, membership: &Membership) -> bool {
    let assignment = &membership.assignment;
    if !assignment.withheld.is_empty() {
        return worker.local.with_now(|local| {
            local
                .running
                .keys()
                .all(|task| membership.own.contains(task))
        });
    }

    worker.configs.with(|configs| {
        configs.version > membership.version
            && worker.plugins.tasks(configs) != assignment.tasks().cloned().collect()
    })
}

fn check(what: &str, code: i16) -> Result<(), ClientError> {
    match ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::Api {
            what: what.to_owned(),
            code,
            message: None,
        }),
    }
}

fn to_json(value: &impl Serialize) -> bytes::Bytes {
    serde_json::to_vec(value)
        .expect("all keys are strings")
        .into()
}
