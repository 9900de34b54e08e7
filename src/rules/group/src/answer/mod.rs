//! Answers each request: finds the group, lets it decide, and builds the response.

mod consumer;
mod share;
mod streams;

use std::collections::BTreeMap;

use milena_machine::Now;
use milena_types::{ErrorCode, TopicId, TopicName};
use milena_wire::Str;
use milena_wire::messages::delete_groups_response::DeletableGroupResult;
use milena_wire::messages::describe_groups_response::DescribedGroup;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::heartbeat_response::HeartbeatResponse;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use milena_wire::messages::leave_group_response::LeaveGroupResponse;
use milena_wire::messages::list_groups_request::ListGroupsRequest;
use milena_wire::messages::list_groups_response::ListedGroup;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::offset_commit_response::OffsetCommitResponse;
use milena_wire::messages::offset_delete_request::OffsetDeleteRequest;
use milena_wire::messages::offset_delete_response::OffsetDeleteResponse;
use milena_wire::messages::offset_fetch_request::OffsetFetchRequestGroup;
use milena_wire::messages::offset_fetch_response::OffsetFetchResponseGroup;
use milena_wire::messages::sync_group_request::SyncGroupRequest;

use crate::classic::{Join, join_error, left_result, sync_error};
use crate::consumer::Refusal;
use crate::decision::{Decision, GroupsOutcome, Token};
use crate::group::offsets::{
    Offsets, check_new_group, check_new_transactional_group, commit, commit_in_transaction,
    names_member, refused_commit,
};
use crate::groups::Groups;
use crate::membership::GroupType;
use crate::request::check_join;
use crate::text::SHOWN_ID_MAX;
use crate::{Record, Reply, Request, Transaction};

/// The first version of LeaveGroup with several members.
const SEVERAL_MEMBERS_SINCE: i16 = 3;

/// The first version of DescribeGroups with an error for groups that do not exist (KIP-1043).
const DESCRIBE_NOT_FOUND_SINCE: i16 = 6;

impl Groups {
    /// Decides `request`, whose reply may come later.
    pub(crate) fn answer(
        &mut self,
        token: Token,
        request: Request,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) {
        let reply = match request {
            Request::FromUser { user, request } => {
                self.user = user;
                self.answer(token, *request, now, outcome);
                self.user = Str::new();
                return;
            }
            Request::JoinGroup {
                caller,
                entropy,
                request,
            } => {
                let join = Join {
                    token,
                    caller,
                    entropy,
                    request,
                };
                return self.join(join, now, outcome);
            }
            Request::SyncGroup(request) => return self.sync(token, request, now, outcome),
            Request::Heartbeat(request) => Reply::Heartbeat(self.heartbeat(&request, now, outcome)),
            Request::LeaveGroup { version, request } => {
                Reply::LeaveGroup(self.leave(version, request, now, outcome))
            }
            Request::ConsumerHeartbeat {
                caller,
                entropy,
                request,
            } => Reply::ConsumerHeartbeat(
                self.consumer_heartbeat(&caller, entropy, request, now, outcome),
            ),
            Request::DescribeConsumer(group_id) => {
                Reply::DescribeConsumer(self.describe_consumer(group_id))
            }
            Request::OffsetCommit { version, request } => {
                Reply::OffsetCommit(self.commit(version, &request, now, outcome))
            }
            Request::TransactionalCommit {
                version,
                transaction,
                request,
            } => Reply::OffsetCommit(self.commit_in_transaction(
                version,
                transaction,
                &request,
                now,
                outcome,
            )),
            Request::EndTransaction {
                transaction,
                is_committed,
                coordinator_epoch,
            } => {
                outcome.records.push(Record::End {
                    transaction,
                    is_committed,
                    coordinator_epoch,
                });
                Reply::EndTransaction
            }
            Request::OffsetFetch {
                group,
                require_stable,
            } => Reply::OffsetFetch(self.fetch(&group, require_stable)),
            Request::OffsetDelete(request) => {
                Reply::OffsetDelete(self.delete_offsets(&request, now, outcome))
            }
            Request::DescribeGroup { version, group_id } => {
                Reply::DescribeGroup(self.describe(version, &group_id))
            }
            Request::StreamsHeartbeat { caller, request } => {
                Reply::StreamsHeartbeat(self.streams_heartbeat(&caller, &request, now, outcome))
            }
            Request::StreamsDescribe(group_id) => {
                Reply::StreamsDescribe(Box::new(self.describe_streams(group_id)))
            }
            Request::ShareHeartbeat { caller, request } => {
                Reply::ShareHeartbeat(self.share_heartbeat(&caller, &request, now, outcome))
            }
            Request::DescribeShare(group_id) => Reply::DescribeShare(self.describe_share(group_id)),
            Request::SharePartitions(group_id) => {
                Reply::SharePartitions(self.share_partitions(&group_id))
            }
            Request::AlterShareOffsets(request) => {
                return self.alter_share_offsets(token, &request, now, outcome);
            }
            Request::DeleteShareOffsets(request) => {
                return self.delete_share_offsets(token, &request, now, outcome);
            }
            Request::DeleteShareGroup(group_id) => {
                return self.delete_share_group(token, &group_id, now, outcome);
            }
            Request::ShareStateChanged(report) => {
                self.share_state_changed(report, now, outcome);
                Reply::ShareStateChanged
            }
            Request::ListGroups(request) => Reply::ListGroups(self.list(&request)),
            Request::DeleteGroup(group_id) if self.has_only_share_state(&group_id) => {
                Reply::HasShareState
            }
            Request::DeleteGroup(group_id) => {
                Reply::DeleteGroup(self.delete(group_id, now, outcome))
            }
            Request::TopicsDeleted(topics) => {
                self.delete_topics(&topics, now, outcome);
                Reply::TopicsDeleted
            }
        };
        outcome.replies.push((token, reply));
    }

    fn join(&mut self, mut join: Join, now: Now, outcome: &mut GroupsOutcome) {
        if let Err(code) = self.check_join(&join.request) {
            let reply = join_error(&join.request.member_id, code);
            outcome.replies.push((join.token, reply));
            return;
        }

        // Version 0 has no rebalance timeout.
        if join.caller.version == 0 {
            join.request.rebalance_timeout_ms = join.request.session_timeout_ms;
        }

        remove_duplicates(&mut join.request);

        // The first join creates the group.
        let group_id = join.request.group_id.clone();
        self.group_mut(&group_id);
        self.with_group(&group_id, now, outcome, |group, decision| {
            group.join(decision, join)
        });
    }

    fn check_join(&self, request: &JoinGroupRequest) -> Result<(), ErrorCode> {
        let sessions = self.settings.min_session_timeout..=self.settings.max_session_timeout;
        check_join(request, sessions)?;

        // Only a new member, which has no id yet, may create the group.
        let has_member_id = !request.member_id.as_bytes().is_empty();
        if has_member_id && !self.groups.contains_key(&request.group_id) {
            return Err(ErrorCode::UnknownMemberId);
        }

        self.check_room(&request.group_id)
    }

    fn sync(
        &mut self,
        token: Token,
        request: SyncGroupRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) {
        let group_id = request.group_id.clone();
        let found = self.with_group(&group_id, now, outcome, |group, decision| {
            match group.consumer() {
                Some(consumer) => {
                    let result = consumer.classic_sync(decision, request);
                    decision.reply(token, result.unwrap_or_else(sync_error));
                }
                None => group.classic.sync(decision, token, request),
            }
        });

        if found.is_none() {
            outcome
                .replies
                .push((token, sync_error(ErrorCode::UnknownMemberId)));
        }
    }

    fn heartbeat(
        &mut self,
        request: &HeartbeatRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) -> HeartbeatResponse {
        let result = self
            .with_group(&request.group_id, now, outcome, |group, decision| {
                group.heartbeat(decision, request)
            })
            .unwrap_or(Err(ErrorCode::UnknownMemberId));

        HeartbeatResponse {
            error_code: code(result),
            ..HeartbeatResponse::default()
        }
    }

    fn leave(
        &mut self,
        version: i16,
        request: LeaveGroupRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) -> LeaveGroupResponse {
        let members = match version {
            SEVERAL_MEMBERS_SINCE.. => request.members,
            _ => vec![MemberIdentity {
                member_id: request.member_id,
                ..MemberIdentity::default()
            }],
        };

        let results = self.with_group(&request.group_id, now, outcome, |group, decision| {
            group.leave(decision, &members)
        });
        let results = results.unwrap_or_else(|| {
            members
                .iter()
                .map(|member| left_result(member, Some(ErrorCode::UnknownMemberId)))
                .collect()
        });

        match version {
            SEVERAL_MEMBERS_SINCE.. => LeaveGroupResponse {
                members: results,
                ..LeaveGroupResponse::default()
            },
            _ => LeaveGroupResponse {
                error_code: results[0].error_code,
                ..LeaveGroupResponse::default()
            },
        }
    }

    fn commit(
        &mut self,
        version: i16,
        request: &OffsetCommitRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) -> OffsetCommitResponse {
        if !self.groups.contains_key(&request.group_id) {
            let allowed = check_new_group(request, version).and(self.check_room(&request.group_id));
            if let Err(code) = allowed {
                return refused_commit(request, code);
            }
            self.group_mut(&request.group_id).has_had_offsets = true;
        }

        let response =
            self.with_group(
                &request.group_id,
                now,
                outcome,
                |group, decision| match group.check_commit(decision, request, version) {
                    Ok(()) => commit(decision, request),
                    Err(code) => refused_commit(request, code),
                },
            );
        response.unwrap_or_else(|| refused_commit(request, ErrorCode::GroupIdNotFound))
    }

    fn commit_in_transaction(
        &mut self,
        version: i16,
        transaction: Transaction,
        request: &OffsetCommitRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) -> OffsetCommitResponse {
        if !self.groups.contains_key(&request.group_id) {
            let allowed = check_new_transactional_group(request, version)
                .and(self.check_room(&request.group_id));
            if let Err(code) = allowed {
                return refused_commit(request, code);
            }
            self.group_mut(&request.group_id).has_had_offsets = true;
        }

        let response =
            self.with_group(
                &request.group_id,
                now,
                outcome,
                |group, decision| match group.check_transactional_commit(decision, request, version)
                {
                    Ok(()) => commit_in_transaction(decision, transaction, request),
                    Err(code) => refused_commit(request, code),
                },
            );
        response.unwrap_or_else(|| refused_commit(request, ErrorCode::GroupIdNotFound))
    }

    fn fetch(
        &self,
        request: &OffsetFetchRequestGroup,
        require_stable: bool,
    ) -> OffsetFetchResponseGroup {
        let group = self
            .groups
            .get(&request.group_id)
            .filter(|group| !group.is_share());

        if let Some(typed) = group.and_then(|group| group.typed.as_ref()) {
            let member_id = request.member_id.clone().unwrap_or_default();
            if names_member(request)
                && let Err(code) = typed.check_fetch(&member_id, request.member_epoch)
            {
                return OffsetFetchResponseGroup {
                    group_id: request.group_id.clone(),
                    error_code: code.code(),
                    ..Default::default()
                };
            }
        }

        let nothing = Offsets::default();
        let newest = group.map_or(&nothing, |group| &group.offsets);
        if !require_stable && let Some(replicated) = self.replicated_offsets(request, newest) {
            return replicated.fetch(request, require_stable);
        }
        newest.fetch(request, require_stable)
    }

    fn delete_offsets(
        &mut self,
        request: &OffsetDeleteRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) -> OffsetDeleteResponse {
        let result = self
            .with_group(&request.group_id, now, outcome, |group, decision| {
                group.delete_offsets(decision, request)
            })
            .unwrap_or(Err(ErrorCode::GroupIdNotFound));

        result.unwrap_or_else(|code| OffsetDeleteResponse {
            error_code: code as i16,
            ..OffsetDeleteResponse::default()
        })
    }

    fn delete_topics(
        &mut self,
        topics: &[(TopicName, TopicId)],
        now: Now,
        outcome: &mut GroupsOutcome,
    ) {
        let topics: BTreeMap<Str, TopicId> = topics
            .iter()
            .map(|(name, id)| (Str::from(name), *id))
            .collect();
        let topic_ids: Vec<TopicId> = topics.values().copied().collect();
        self.unreplicated.note_deleted(topics.keys().cloned());

        for (group_id, group) in &mut self.groups {
            let mut decision = Decision {
                group_id,
                settings: &self.settings,
                cluster: &*self.cluster,
                now,
                outcome,
            };
            group.offsets.delete_topics(&mut decision, &topics);
            if let Some(group) = group.share_mut() {
                group.forget_topics(&mut decision, &topic_ids);
            }
        }
    }

    fn describe(&self, version: i16, group_id: &Str) -> DescribedGroup {
        let problem = match self.groups.get(group_id) {
            Some(group) if group.typed.is_none() => return group.described(),
            Some(_) => "is not a classic group",
            None => "not found",
        };

        let mut absent = DescribedGroup {
            group_id: group_id.clone(),
            group_state: Str::from("Dead"),
            ..DescribedGroup::default()
        };
        if version >= DESCRIBE_NOT_FOUND_SINCE {
            absent.error_code = ErrorCode::GroupIdNotFound as i16;
            absent.error_message = Some(Str::from(format!("Group {group_id} {problem}.")));
        }

        absent
    }

    fn list(&self, request: &ListGroupsRequest) -> Vec<ListedGroup> {
        let states: Vec<String> = request
            .states_filter
            .iter()
            .map(|state| state.to_lowercase().trim().to_owned())
            .collect();
        let types: Vec<String> = request
            .types_filter
            .iter()
            .map(|name| name.to_lowercase())
            .collect();

        let mut listed = Vec::new();
        for group in self.groups.values() {
            let has_state = states.is_empty() || states.contains(&group.state().to_lowercase());
            let has_type = types.is_empty() || types.iter().any(|name| name == group.type_name());
            if has_state && has_type {
                listed.push(group.listed());
            }
        }
        listed
    }

    fn delete(
        &mut self,
        group_id: Str,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) -> DeletableGroupResult {
        let result = self
            .with_group(&group_id, now, outcome, |group, decision| {
                group.delete(decision)
            })
            .unwrap_or(Err(ErrorCode::GroupIdNotFound));
        DeletableGroupResult {
            group_id,
            error_code: code(result),
            ..DeletableGroupResult::default()
        }
    }
}

/// The error for a group that does not exist, or has another type than the `wanted` one. Kafka's
/// tools print these sentences.
fn not_found(group_id: &str, wanted: GroupType, exists: bool) -> Refusal {
    let message = if exists {
        let wanted = wanted.name();
        format!("Group {group_id:.SHOWN_ID_MAX$} is not a {wanted} group.")
    } else {
        format!("Group {group_id:.SHOWN_ID_MAX$} not found.")
    };
    (ErrorCode::GroupIdNotFound, message)
}

fn code(result: Result<(), ErrorCode>) -> i16 {
    result.err().map_or(0, |code| code as i16)
}

/// Removes protocols that a client lists again.
fn remove_duplicates(request: &mut JoinGroupRequest) {
    let mut names = std::collections::BTreeSet::new();
    request
        .protocols
        .retain(|protocol| names.insert(protocol.name.clone()));
}
