//! A coordinator of classic groups, as simple as the protocol allows: enough for consumers, without
//! limits and without records. Like Kafka's, it answers JoinGroup when all members have joined, and
//! SyncGroup when the leader has assigned the partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use milena_runtime::sync::oneshot;
use milena_types::{ErrorCode, Instant};
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::join_group_response::{JoinGroupResponse, JoinGroupResponseMember};
use milena_wire::messages::leave_group_request::LeaveGroupRequest;
use milena_wire::messages::sync_group_request::SyncGroupRequest;
use milena_wire::messages::sync_group_response::SyncGroupResponse;

/// A reply that is sent now or later.
pub type Later<T> = oneshot::Receiver<T>;

struct Member {
    protocols: Vec<(String, Bytes)>,
    instance: Option<String>,
    session: Duration,
    seen: Instant,
    join: Option<oneshot::Sender<JoinGroupResponse>>,
    sync: Option<oneshot::Sender<SyncGroupResponse>>,
    assignment: Bytes,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub enum State {
    #[default]
    Empty,
    Preparing,
    Completing,
    Stable,
}

#[derive(Default)]
pub struct Membership {
    members: BTreeMap<String, Member>,
    next_member: u32,
    pub generation: i32,
    pub state: State,
}

fn now_or<T>(value: T) -> Later<T> {
    let (sender, receiver) = oneshot::channel();
    let _ = sender.send(value);
    receiver
}

impl Membership {
    pub fn member_ids(&self) -> Vec<String> {
        self.members.keys().cloned().collect()
    }

    pub fn join(&mut self, request: JoinGroupRequest, now: Instant) -> Later<JoinGroupResponse> {
        let refuse = |code: ErrorCode, member_id: String| {
            now_or(JoinGroupResponse {
                error_code: code.code(),
                member_id: member_id.into(),
                ..Default::default()
            })
        };

        let instance = request.group_instance_id.as_ref().map(|id| id.to_string());
        let mut id = request.member_id.to_string();
        if id.is_empty() {
            self.next_member += 1;
            id = format!("member-{}", self.next_member);
            if instance.is_none() {
                return refuse(ErrorCode::MemberIdRequired, id);
            }
            // the new owner of an instance id replaces the old one
            self.members.retain(|_, member| member.instance != instance);
        } else if !self.members.contains_key(&id) && !id.starts_with("member-") {
            return refuse(ErrorCode::UnknownMemberId, id);
        }

        let (sender, receiver) = oneshot::channel();
        let protocols = request
            .protocols
            .iter()
            .map(|protocol| (protocol.name.to_string(), protocol.metadata.clone()));

        let member = Member {
            protocols: protocols.collect(),
            instance,
            session: Duration::from_millis(request.session_timeout_ms as u64),
            seen: now,
            join: Some(sender),
            sync: None,
            assignment: Bytes::new(),
        };
        self.members.insert(id, member);
        self.rebalance();
        receiver
    }

    fn rebalance(&mut self) {
        self.state = if self.members.is_empty() {
            State::Empty
        } else {
            State::Preparing
        };

        for member in self.members.values_mut() {
            if let Some(sync) = member.sync.take() {
                let error_code = ErrorCode::RebalanceInProgress.code();
                let _ = sync.send(SyncGroupResponse {
                    error_code,
                    ..Default::default()
                });
            }
        }

        if self.state == State::Preparing
            && self.members.values().all(|member| member.join.is_some())
        {
            self.start_generation();
        }
    }

    fn start_generation(&mut self) {
        self.generation += 1;
        self.state = State::Completing;
        let supports = |name: &str| {
            self.members
                .values()
                .all(|member| member.protocols.iter().any(|(theirs, _)| theirs == name))
        };
        let first = self.members.values().next().unwrap();
        let protocol = first
            .protocols
            .iter()
            .map(|(name, _)| name.clone())
            .find(|name| supports(name))
            .unwrap();
        let leader = self.members.keys().next().unwrap().clone();

        let listed = self
            .members
            .iter()
            .map(|(id, member)| JoinGroupResponseMember {
                member_id: id.clone().into(),
                group_instance_id: member.instance.clone().map(Into::into),
                metadata: member
                    .protocols
                    .iter()
                    .find(|(name, _)| *name == protocol)
                    .unwrap()
                    .1
                    .clone(),
                ..Default::default()
            });
        let listed: Vec<_> = listed.collect();

        for (id, member) in &mut self.members {
            let answer = JoinGroupResponse {
                generation_id: self.generation,
                protocol_type: Some("consumer".into()),
                protocol_name: Some(protocol.clone().into()),
                leader: leader.clone().into(),
                member_id: id.clone().into(),
                members: if *id == leader {
                    listed.clone()
                } else {
                    Vec::new()
                },
                ..Default::default()
            };
            let _ = member.join.take().unwrap().send(answer);
        }
    }

    /// The error of a request from a member.
    pub fn check(&mut self, id: &str, generation: i32, now: Instant) -> Result<(), ErrorCode> {
        let member = self.members.get_mut(id).ok_or(ErrorCode::UnknownMemberId)?;
        member.seen = now;

        if generation == self.generation {
            Ok(())
        } else {
            Err(ErrorCode::IllegalGeneration)
        }
    }

    pub fn sync(&mut self, request: SyncGroupRequest, now: Instant) -> Later<SyncGroupResponse> {
        let checked = self.check(&request.member_id, request.generation_id, now);
        let checked = checked.and(match self.state {
            State::Preparing => Err(ErrorCode::RebalanceInProgress),
            _ => Ok(()),
        });
        if let Err(code) = checked {
            return now_or(SyncGroupResponse {
                error_code: code.code(),
                ..Default::default()
            });
        }

        let (sender, receiver) = oneshot::channel();
        self.members.get_mut(&*request.member_id).unwrap().sync = Some(sender);

        for one in request.assignments {
            self.state = State::Stable;
            self.members.get_mut(&*one.member_id).unwrap().assignment = one.assignment;
        }

        if self.state == State::Stable {
            for member in self.members.values_mut() {
                if let Some(sync) = member.sync.take() {
                    let assignment = member.assignment.clone();
                    let _ = sync.send(SyncGroupResponse {
                        assignment,
                        ..Default::default()
                    });
                }
            }
        }

        receiver
    }

    pub fn beat(&mut self, request: &HeartbeatRequest, now: Instant) -> ErrorCode {
        match self.check(&request.member_id, request.generation_id, now) {
            Err(code) => code,
            Ok(()) if self.state == State::Preparing => ErrorCode::RebalanceInProgress,
            Ok(()) => ErrorCode::None,
        }
    }

    pub fn leave(&mut self, request: &LeaveGroupRequest) {
        let ids: Vec<String> = request
            .members
            .iter()
            .map(|member| member.member_id.to_string())
            .collect();
        self.remove(|id, _| ids.iter().any(|left| left == id));
    }

    /// Removes the members whose session has expired.
    pub fn expire(&mut self, now: Instant) {
        self.remove(|_, member| member.join.is_none() && now.since(member.seen) >= member.session);
    }

    fn remove(&mut self, is_gone: impl Fn(&str, &Member) -> bool) {
        let before = self.members.len();
        self.members.retain(|id, member| !is_gone(id, member));
        if self.members.len() < before {
            self.rebalance();
        }
    }
}
