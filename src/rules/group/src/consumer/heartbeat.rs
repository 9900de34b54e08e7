//! ConsumerGroupHeartbeat: a member joins, reports, receives partitions or leaves. Fields that it
//! omits stay as they are.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_config::ConsumerGroupConfig;
use milena_machine::EventKind;
use milena_probe::{reachable, sometimes};
use milena_types::ErrorCode;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::consumer_group_heartbeat_response::{
    Assignment, ConsumerGroupHeartbeatResponse, TopicPartitions,
};

use super::member::{AWAY, Current, Member, Metadata, State, blank};
use super::reconcile::Report;
use super::record::{by_topic, of_topic};
use super::{Consumer, Refusal};
use crate::Caller;
use crate::decision::Decision;

/// The heartbeat interval of a member that waits for partitions. A partition is not read from its
/// revocation until the next heartbeat of its new owner. A group with classic members keeps the
/// configured interval, as in Kafka.
pub(crate) const WAITING_INTERVAL: Duration = Duration::from_millis(500);

impl Consumer {
    /// Answers a valid request with a member id.
    pub(crate) fn heartbeat(
        &mut self,
        decision: &mut Decision<'_>,
        config: &ConsumerGroupConfig,
        caller: &Caller,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, Refusal> {
        let member_id = &request.member_id;
        let epoch = request.member_epoch;
        let now = decision.time();
        if epoch < 0 {
            return self.leave(decision, request);
        }

        let owned = request.topic_partitions.as_ref().map(|topics| {
            topics
                .iter()
                .flat_map(|topic| of_topic(topic.topic_id, &topic.partitions))
                .collect()
        });
        let report = Report { epoch, owned };
        let known = self.check_sender(request, &report)?;

        let is_changed = match new_metadata(known, caller, request) {
            Some(metadata) => self.put_member(decision, member_id, metadata)?,
            None => false,
        };

        // A pattern matches only the topics that its subscriber may describe, so it is matched
        // again when its first subscriber is heard.
        if let Some(client) = &caller.client
            && let Some(member) = self.hard.members.get(member_id)
            && let Some(pattern) = member.pattern()
            && self.patterns.heard(pattern, client)
        {
            self.seen_version = None;
        }

        self.update_epoch(decision, is_changed);
        self.update_target(decision, config);
        let has_news = self.reconcile(decision, member_id, &report, is_changed);
        self.renew(member_id, now, config.session_timeout, |member, until| {
            member.revocation_deadline(now, until)
        });

        let current = &self.hard.members[member_id].current;
        let is_waiting =
            current.state == State::Unreleased || self.hard.assignment_epoch < self.hard.epoch;
        let is_migrating = self.hard.index.classic_members > 0;
        let interval = if is_waiting && !is_migrating {
            config.heartbeat_interval.min(WAITING_INTERVAL)
        } else {
            config.heartbeat_interval
        };

        // Clients send all fields when they join, and after an error such as a lost response.
        let has_subscription =
            request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some();
        let is_full =
            request.rebalance_timeout_ms != -1 && has_subscription && report.owned.is_some();
        let needs_assignment = is_full || has_news;

        Ok(ConsumerGroupHeartbeatResponse {
            member_id: Some(member_id.clone()),
            member_epoch: current.epoch,
            heartbeat_interval_ms: i32::try_from(interval.as_millis()).unwrap_or(i32::MAX),
            assignment: needs_assignment.then(|| assignment(current)),
            ..Default::default()
        })
    }

    /// Checks the ids and the epoch of the sender. Returns the member or its static predecessor.
    fn check_sender(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        report: &Report,
    ) -> Result<Option<&Member>, Refusal> {
        let instance_id = request.instance_id.as_ref();
        if report.epoch == 0 {
            let Some(holder) = self.static_member(instance_id) else {
                return Ok(self.hard.members.get(&request.member_id).map(Box::as_ref));
            };

            // The instance id is free if its holder has left. Classic members do not say when they
            // stop, and the holder itself may send its join again.
            if holder.current.epoch == AWAY || holder.is_classic() || holder.id == request.member_id
            {
                return Ok(Some(holder));
            }

            reachable!("group: a static member joined before its predecessor left");
            let message = format!(
                "The instance id is in use by member {}, which has not left.",
                holder.id
            );
            return Err((ErrorCode::UnreleasedInstanceId, message));
        }

        let member = self.member(&request.group_id, &request.member_id, instance_id)?;
        let current = &member.current;

        // If the response with the new epoch was lost, the member is still in its previous epoch.
        // It may go on if it claims only partitions that are still its own.
        let has_lost_response = report.epoch < current.epoch
            && report.epoch == current.previous_epoch
            && report.owned.as_ref().is_some_and(|owned| {
                owned
                    .iter()
                    .all(|partition| current.owned_since(partition).is_some())
            });
        sometimes!(
            "a member of a consumer group had missed its new epoch",
            has_lost_response
        );
        if report.epoch == current.epoch || has_lost_response {
            return Ok(Some(member));
        }

        reachable!("group: a member of a consumer group was fenced");
        let message = format!(
            "The member has epoch {}, not {}. It must give up its partitions and join again.",
            current.epoch, report.epoch
        );
        Err((ErrorCode::FencedMemberEpoch, message))
    }

    fn leave(
        &mut self,
        decision: &mut Decision<'_>,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, Refusal> {
        let member_id = request.member_id.clone();
        let member_epoch = request.member_epoch;
        let member = self.member(&request.group_id, &member_id, request.instance_id.as_ref())?;

        if member_epoch == AWAY {
            // A static member keeps its partitions for its successor.
            let assigned = member
                .current
                .assigned
                .keys()
                .map(|partition| (*partition, 0))
                .collect();
            let away = Current {
                epoch: AWAY,
                assigned,
                revoking: BTreeMap::new(),
                ..member.current
            };
            self.write_current(decision, &member_id, &away);
        } else {
            let leaving = BTreeMap::from([(member_id.clone(), "left")]);
            self.remove_members(decision, EventKind::RebalanceCause, &leaving);
        }

        Ok(ConsumerGroupHeartbeatResponse {
            member_id: Some(member_id),
            member_epoch,
            ..Default::default()
        })
    }
}

/// The metadata of a member after `request`. `None` if the request says nothing about them, as most
/// do.
fn new_metadata(
    known: Option<&Member>,
    caller: &Caller,
    request: &ConsumerGroupHeartbeatRequest,
) -> Option<Metadata> {
    let says_nothing = request.rebalance_timeout_ms == -1
        && request.subscribed_topic_names.is_none()
        && request.subscribed_topic_regex.is_none()
        && request.server_assignor.is_none()
        && request.rack_id.is_none();
    if says_nothing && known.is_some_and(|known| !known.is_classic()) {
        return None;
    }

    let mut before = known.map_or_else(blank, |known| known.metadata.clone());
    if request.member_epoch == 0 {
        // A request to join has the whole subscription.
        before.subscribed_topic_names.clear();
        before.subscribed_topic_regex = None;
    }

    Some(Metadata {
        instance_id: request.instance_id.clone().or(before.instance_id),
        rack_id: request.rack_id.clone().or(before.rack_id),
        client_id: caller.client_id.clone(),
        client_host: caller.client_host.clone(),
        subscribed_topic_names: request
            .subscribed_topic_names
            .clone()
            .unwrap_or(before.subscribed_topic_names),
        subscribed_topic_regex: request
            .subscribed_topic_regex
            .clone()
            .or(before.subscribed_topic_regex),
        rebalance_timeout_ms: match request.rebalance_timeout_ms {
            -1 => before.rebalance_timeout_ms,
            timeout => timeout,
        },
        server_assignor: request.server_assignor.clone().or(before.server_assignor),
        classic_member_metadata: None,
        ..Metadata::default()
    })
}

fn assignment(current: &Current) -> Assignment {
    let topic_partitions = by_topic(current.assigned.keys().copied())
        .map(|(topic_id, partitions)| TopicPartitions {
            topic_id,
            partitions,
            ..Default::default()
        })
        .collect();
    Assignment {
        topic_partitions,
        ..Default::default()
    }
}
