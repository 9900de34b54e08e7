//! Sets and deletes the offsets of a share group, and deletes the group. Each request needs an empty
//! group, and is answered when the share coordinators have done their part.

use milena_probe::reachable;
use milena_types::{ErrorCode, TopicId};
use milena_wire::Str;
use milena_wire::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequest;
use milena_wire::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponse, AlterShareGroupOffsetsResponsePartition,
    AlterShareGroupOffsetsResponseTopic,
};
use milena_wire::messages::delete_groups_response::DeletableGroupResult;
use milena_wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequest;
use milena_wire::messages::delete_share_group_offsets_response::{
    DeleteShareGroupOffsetsResponse, DeleteShareGroupOffsetsResponseTopic,
};

use super::Share;
use super::state_change::{Actions, Failures, NOT_CHOSEN, Sequel, StateAction};
use super::state_partitions::RECORD_BYTES_MAX;
use crate::consumer::Refusal;
use crate::decision::{Decision, Token};
use crate::membership::Membership;
use crate::{Record, Reply, TopicInfo};

/// An error for one topic or partition, with its message.
type Problem = (ErrorCode, &'static str);

const UNKNOWN_PARTITION: Problem = (
    ErrorCode::UnknownTopicOrPartition,
    "This server does not host this topic-partition.",
);
const NO_OFFSETS: Problem = (
    ErrorCode::UnknownTopicOrPartition,
    "There is no offset information to delete.",
);
const NEGATIVE_OFFSET: Problem = (ErrorCode::InvalidRequest, "The start offset is negative.");

/// The message with an error of a share coordinator.
const NOT_CHANGED: &str = "The share state may not have been changed. Try again.";

impl Share {
    /// Sets start offsets, and drops what is known of the records after them. An error changes
    /// nothing.
    pub(crate) fn alter_offsets(
        &mut self,
        decision: &mut Decision<'_>,
        token: Token,
        request: &AlterShareGroupOffsetsRequest,
    ) -> Result<(), Refusal> {
        self.check_idle()?;
        if decision.time() < self.paused_until && !self.hard.partitions.deleting.is_empty() {
            return Err(busy());
        }

        let mut actions = Actions::new();
        let mut response = AlterShareGroupOffsetsResponse::default();
        for wanted in &request.topics {
            let topic = decision.cluster.topic(&wanted.topic_name);
            let mut results = Vec::new();

            for partition in &wanted.partitions {
                let index = partition.partition_index;
                let start_offset = partition.start_offset;
                let problem = match topic.filter(|topic| (0..topic.partitions).contains(&index)) {
                    None => Some(UNKNOWN_PARTITION),
                    Some(_) if start_offset < NOT_CHOSEN => Some(NEGATIVE_OFFSET),
                    Some(topic) => {
                        actions.insert((topic.id, index), StateAction::Initialize { start_offset });
                        None
                    }
                };

                results.push(AlterShareGroupOffsetsResponsePartition {
                    partition_index: index,
                    error_code: problem.map_or(0, |(code, _)| code.code()),
                    error_message: problem.map(|(_, message)| Str::from(message)),
                    ..Default::default()
                });
            }

            response
                .responses
                .push(AlterShareGroupOffsetsResponseTopic {
                    topic_name: wanted.topic_name.detached(),
                    topic_id: topic.map(|topic| topic.id).unwrap_or_default(),
                    partitions: results,
                    ..Default::default()
                });
        }

        if actions.is_empty() {
            decision.reply(token, Reply::AlterShareOffsets(response));
            return Ok(());
        }

        if self.intended(decision, &actions).bytes() > RECORD_BYTES_MAX {
            let message = "The share group would have too many partitions.".to_owned();
            return Err((ErrorCode::InvalidRequest, message));
        }

        self.change_state(decision, actions, Sequel::AlterOffsets(token, response));
        Ok(())
    }

    /// Deletes the share state of whole topics. An error changes nothing.
    pub(crate) fn delete_offsets(
        &mut self,
        decision: &mut Decision<'_>,
        token: Token,
        request: &DeleteShareGroupOffsetsRequest,
    ) -> Result<(), Refusal> {
        self.check_idle()?;

        let mut actions = Actions::new();
        let mut response = DeleteShareGroupOffsetsResponse::default();
        for wanted in &request.topics {
            let mut result = DeleteShareGroupOffsetsResponseTopic {
                topic_name: wanted.topic_name.detached(),
                ..Default::default()
            };

            match decision.cluster.topic(&wanted.topic_name) {
                Some(topic) if self.hard.partitions.has_topic(topic.id) => {
                    result.topic_id = topic.id;
                    add_deletions(&mut actions, topic);
                }
                found => {
                    let (code, message) = found.map_or(UNKNOWN_PARTITION, |_| NO_OFFSETS);
                    result.error_code = code.code();
                    result.error_message = Some(Str::from(message));
                }
            }
            response.responses.push(result);
        }

        self.change_state(decision, actions, Sequel::DeleteOffsets(token, response));
        Ok(())
    }

    /// Deletes all share state, and then the group. An error changes nothing.
    pub(crate) fn delete(
        &mut self,
        decision: &mut Decision<'_>,
        token: Token,
    ) -> Result<(), Refusal> {
        self.check_idle()?;

        let mut actions = Actions::new();
        for topic_id in self.hard.partitions.topic_ids() {
            if let Some(topic) = decision.cluster.topic_by_id(topic_id) {
                add_deletions(&mut actions, topic);
            }
        }

        self.change_state(decision, actions, Sequel::DeleteGroup(token));
        Ok(())
    }

    /// The partitions that have share state.
    pub(crate) fn initialized_partitions(&self) -> Vec<(TopicId, Vec<i32>)> {
        let topics = self.hard.partitions.initialized.iter();
        topics
            .map(|(id, topic)| (*id, topic.partitions.iter().copied().collect()))
            .collect()
    }

    /// Answers the request that has waited for a change of share state.
    pub(super) fn follow_up(
        &self,
        decision: &mut Decision<'_>,
        sequel: Sequel,
        failures: &Failures,
    ) {
        match sequel {
            Sequel::Nothing => {}
            Sequel::AlterOffsets(token, mut response) => {
                for topic in &mut response.responses {
                    let Some(code) = failures.get(&topic.topic_id) else {
                        continue;
                    };
                    for result in topic.partitions.iter_mut().filter(|it| it.error_code == 0) {
                        result.error_code = code.code();
                        result.error_message = Some(Str::from(NOT_CHANGED));
                    }
                }
                decision.reply(token, Reply::AlterShareOffsets(response));
            }
            Sequel::DeleteOffsets(token, mut response) => {
                for result in &mut response.responses {
                    if let Some(code) = failures.get(&result.topic_id) {
                        result.error_code = code.code();
                        result.error_message = Some(Str::from(NOT_CHANGED));
                    }
                }
                decision.reply(token, Reply::DeleteShareOffsets(response));
            }
            Sequel::DeleteGroup(token) => {
                let reply = self.finish_deletion(decision, failures);
                decision.reply(token, reply);
            }
        }
    }

    fn finish_deletion(&self, decision: &mut Decision<'_>, failures: &Failures) -> Reply {
        let group_id = decision.group_id;
        if let Some(code) = failures.values().next() {
            return refused_group_deletion(group_id, (*code, NOT_CHANGED.to_owned()));
        }
        if self.has_members() {
            reachable!("group: a member joined a share group whose state was being deleted");
            return refused_group_deletion(group_id, not_empty());
        }

        // The last of these records removes the whole group when the shell applies it.
        let tombstones = self.tombstones(group_id).into_iter();
        decision
            .outcome
            .records
            .extend(tombstones.map(Record::Plain));
        Reply::DeleteGroup(DeletableGroupResult {
            group_id: group_id.clone(),
            ..Default::default()
        })
    }

    fn check_idle(&self) -> Result<(), Refusal> {
        if self.has_members() {
            return Err(not_empty());
        }
        if self.running.is_some() {
            return Err(busy());
        }
        Ok(())
    }
}

/// The reply to an AlterShareGroupOffsets request that is refused as a whole.
pub(crate) fn refused_alteration((code, message): Refusal) -> Reply {
    Reply::AlterShareOffsets(AlterShareGroupOffsetsResponse {
        error_code: code.code(),
        error_message: Some(Str::from(message)),
        ..Default::default()
    })
}

/// The reply to a DeleteShareGroupOffsets request that is refused as a whole.
pub(crate) fn refused_deletion((code, message): Refusal) -> Reply {
    Reply::DeleteShareOffsets(DeleteShareGroupOffsetsResponse {
        error_code: code.code(),
        error_message: Some(Str::from(message)),
        ..Default::default()
    })
}

/// The reply for a group that is not deleted.
pub(crate) fn refused_group_deletion(group_id: &Str, (code, message): Refusal) -> Reply {
    Reply::DeleteGroup(DeletableGroupResult {
        group_id: group_id.clone(),
        error_code: code.code(),
        error_message: Some(Str::from(message)),
        ..Default::default()
    })
}

/// The record of a topic that is being deleted lists no partitions, so all of them are meant.
fn add_deletions(actions: &mut Actions, topic: TopicInfo<'_>) {
    // A request may name a topic any number of times.
    if !actions.contains_key(&(topic.id, 0)) {
        actions.extend((0..topic.partitions).map(|index| ((topic.id, index), StateAction::Delete)));
    }
}

fn not_empty() -> Refusal {
    let message = "The group is not empty.".to_owned();
    (ErrorCode::NonEmptyGroup, message)
}

/// Clients send their request again after this error.
fn busy() -> Refusal {
    let message = "An earlier change of the group's share state has not ended.".to_owned();
    (ErrorCode::CoordinatorLoadInProgress, message)
}
