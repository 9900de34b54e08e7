//! Checks a ConsumerGroupHeartbeat request before anything changes, and finds or creates its group.

use milena_config::ConsumerGroupConfig;
use milena_machine::Now;
use milena_types::{ErrorCode, Uuid};
use milena_wire::Str;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;

use super::member::AWAY;
use super::{Consumer, Refusal, pattern};
use crate::decision::Decision;
use crate::group::Group;
use crate::text::Quoted;
use crate::typed::{GroupType, Typed};
use crate::{Caller, Groups, GroupsOutcome};

/// The longest id: what the key of a record can hold.
const ID_BYTES_MAX: usize = i16::MAX as usize;

/// The most bytes of the topic names of one member.
const TOPICS_BYTES_MAX: usize = 1024 * 1024;

impl Groups {
    pub(crate) fn consumer_heartbeat(
        &mut self,
        caller: &Caller,
        [high, low]: [u64; 2],
        mut request: ConsumerGroupHeartbeatRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) -> ConsumerGroupHeartbeatResponse {
        // in later versions clients choose their ids (KIP-1082)
        if caller.version == 0 && request.member_epoch == 0 && request.member_id.is_empty() {
            request.member_id = Str::from(Uuid::from_entropy(high, low).to_string());
        }
        let group_id = &request.group_id;
        let result =
            check_form(&request).map_err(|message| (ErrorCode::InvalidRequest, message)).and_then(|()| {
                if request.member_epoch == 0 {
                    self.create_for_member(group_id)?;
                }
                self.with_group(group_id, now, outcome, |group, decision| {
                    group.consumer_heartbeat(decision, caller, &request)
                })
                .unwrap_or_else(|| {
                    Err((ErrorCode::GroupIdNotFound, format!("Consumer group {group_id} not found.")))
                })
            });
        result.unwrap_or_else(|(code, mut message)| {
            message.truncate(message.floor_char_boundary(ID_BYTES_MAX));
            ConsumerGroupHeartbeatResponse {
                error_code: code.code(),
                error_message: Some(Str::from(message)),
                ..Default::default()
            }
        })
    }
}

impl Group {
    /// The group, if it is a consumer group.
    pub(crate) fn consumer(&mut self) -> Option<&mut Consumer> {
        match self.typed.as_deref_mut() {
            Some(Typed::Consumer(group)) => Some(group),
            _ => None,
        }
    }

    fn consumer_heartbeat(
        &mut self,
        decision: &mut Decision<'_>,
        caller: &Caller,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, Refusal> {
        let config = &decision.config().consumer;
        check_assignor(request, config)?;
        if let Some(text) = request.subscribed_topic_regex.as_ref().filter(|_| request.member_epoch >= 0)
            && !text.is_empty()
            && !self.consumer().is_some_and(|group| group.index.patterns.contains_key(text))
            && let Err(problem) = pattern::compile(text)
        {
            let message = format!(
                "SubscribedTopicRegex {} is not a valid regular expression: {problem}.",
                Quoted(text)
            );
            return Err((ErrorCode::InvalidRegularExpression, message));
        }
        let id = decision.group_id;
        if request.member_epoch == 0
            && !self.convert_empty(decision, GroupType::Consumer)
            && self.typed.is_none()
        {
            self.upgrade(decision, config).map_err(|reason| {
                let message =
                    format!("Cannot upgrade classic group {id} to consumer group because {reason}.");
                (ErrorCode::GroupIdNotFound, message)
            })?;
        }
        let is_classic = self.typed.is_none();
        match self.consumer() {
            Some(group) => group.heartbeat(decision, config, caller, request),
            // the removal of this member may have caused a downgrade, and the other error would stop it for good
            None if is_classic && request.member_epoch > 0 => Err((
                ErrorCode::UnknownMemberId,
                format!("Group {id} is a classic group now. The member must join again."),
            )),
            None => Err((ErrorCode::GroupIdNotFound, format!("Group {id} is not a consumer group."))),
        }
    }
}

fn check_form(request: &ConsumerGroupHeartbeatRequest) -> Result<(), String> {
    for (field, id) in [
        ("MemberId", Some(&request.member_id)),
        ("GroupId", Some(&request.group_id)),
        ("InstanceId", request.instance_id.as_ref()),
        ("RackId", request.rack_id.as_ref()),
    ] {
        match id {
            Some(id) if id.trim().is_empty() => return Err(format!("{field} can't be empty.")),
            Some(id) if id.len() > ID_BYTES_MAX => {
                return Err(format!("{field} is longer than {ID_BYTES_MAX} bytes."));
            }
            _ => {}
        }
    }
    let topics = &request.subscribed_topic_names;
    if topics.iter().flatten().map(|name| name.len() + 1).sum::<usize>() > TOPICS_BYTES_MAX {
        return Err(format!("SubscribedTopicNames are longer than {TOPICS_BYTES_MAX} bytes."));
    }
    let problem = match request.member_epoch {
        0 if request.rebalance_timeout_ms == -1 => "RebalanceTimeoutMs must be provided in first request.",
        0 if !request.topic_partitions.as_ref().is_some_and(Vec::is_empty) => {
            "TopicPartitions must be empty when (re-)joining."
        }
        0 if topics.is_none() && request.subscribed_topic_regex.is_none() => {
            "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
        }
        AWAY if request.instance_id.is_none() => "InstanceId can't be null.",
        ..AWAY => "MemberEpoch is invalid.",
        _ => return Ok(()),
    };
    Err(problem.to_owned())
}

fn check_assignor(
    request: &ConsumerGroupHeartbeatRequest,
    config: &ConsumerGroupConfig,
) -> Result<(), Refusal> {
    let Some(name) = request.server_assignor.as_deref() else { return Ok(()) };
    let names: Vec<&str> = config.assignors.iter().map(|assignor| assignor.name()).collect();
    if names.contains(&name) {
        return Ok(());
    }
    let message =
        format!("ServerAssignor {name} is not supported. Supported assignors: {}.", names.join(", "));
    Err((ErrorCode::UnsupportedAssignor, message))
}
