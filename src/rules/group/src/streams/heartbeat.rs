//! StreamsGroupHeartbeat: a member joins, stays or leaves, and takes its next step towards its
//! target.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_machine::EventKind;
use milena_probe::reachable;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::streams_group_heartbeat_request::{
    StreamsGroupHeartbeatRequest, TaskOffset,
};
use milena_wire::messages::streams_group_heartbeat_response::{
    Status, StreamsGroupHeartbeatResponse, TaskIds,
};
use milena_wire::messages::streams_group_member_metadata_value::{
    Endpoint, KeyValue, StreamsGroupMemberMetadataValue as Profile,
};
use milena_wire::messages::streams_group_metadata_value::StreamsGroupMetadataValue;

use super::layout::{Layout, StatusCode};
use super::member::{Current, Member, Role, Session, Task, Tasks, from_lists, to_lists};
use super::racks::{MISSING_TAGS_SINCE, missing_tags};
use super::topology::Topology;
use super::{AWAY, JOIN, Refusal, Streams, assignor};
use crate::decision::Decision;
use crate::text::{Members, NamedMember, Quoted, SHOWN_ID_MAX};
use crate::{Caller, StreamsHeartbeatReply};

impl StreamsHeartbeatReply {
    /// Tells the member why a missing topic was not created.
    pub fn explain_missing_topics(&mut self, reason: &str) {
        let code = StatusCode::MissingInternalTopics as i8;
        let mut statuses = self.response.status.iter_mut().flatten();
        if let Some(status) = statuses.find(|status| status.status_code == code) {
            status.status_detail = format!("{}; {reason}", status.status_detail).into();
        }
    }
}

impl Streams {
    /// Answers a valid request of a member that joins or stays. Only one that joins has a
    /// `topology`.
    pub(crate) fn heartbeat(
        &mut self,
        decision: &mut Decision<'_>,
        caller: &Caller,
        request: &StreamsGroupHeartbeatRequest,
        topology: Option<Topology>,
    ) -> Result<StreamsHeartbeatReply, Refusal> {
        let member_id = &request.member_id;
        let owned = owned_tasks(request);
        self.refresh_layout(decision);

        match topology {
            Some(topology) => self.admit(decision, request, topology)?,
            None => {
                self.check_epoch(request, owned.as_ref())?;
                self.check_tasks(decision, member_id, owned.as_ref())?;
            }
        }
        let restarts_alone = self.hard.members.len() == 1
            && self
                .hard
                .members
                .get(member_id)
                .is_some_and(|member| member.current.epoch == AWAY);

        let has_changed = self.update_member(decision, caller, request);
        self.update_epoch(decision, has_changed);
        self.update_target(decision);
        let has_new_tasks = self.reconcile(decision, request, owned.as_ref());
        self.next_check = self.next_check.min(self.sessions[member_id].deadline());
        self.take_shutdown(decision, request);

        // Members report their tasks after every error, which may be a lost reply with an
        // assignment. So a member that reports other tasks is told its own again.
        let is_behind = request.member_epoch == JOIN
            || owned.is_some_and(|owned| owned != self.told(member_id).tasks());
        let response = self.response(decision, caller, request, has_new_tasks || is_behind);

        // Between a static member and its successor, such a group was empty.
        if restarts_alone {
            self.shutdown_by = None;
        }

        let missing_topics = self
            .layout
            .as_ref()
            .map(|layout| layout.missing.clone())
            .unwrap_or_default();
        Ok(StreamsHeartbeatReply {
            response,
            missing_topics,
        })
    }

    pub(crate) fn leave(
        &mut self,
        decision: &mut Decision<'_>,
        request: &StreamsGroupHeartbeatRequest,
    ) -> Result<StreamsHeartbeatReply, Refusal> {
        // A thread that has failed may have been removed before it could say so. But a late
        // request to an empty group must not stop the next start of the application.
        if !self.hard.members.is_empty() {
            self.take_shutdown(decision, request);
        }

        self.sender(request)?;
        let member_id = request.member_id.clone();
        let member_epoch = request.member_epoch;
        if member_epoch == AWAY {
            // A static member keeps its tasks for its successor, which has them from its join on.
            let mut assigned = self.told(&member_id).assigned;
            for held in assigned.values_mut() {
                held.since = JOIN;
            }
            let away = Current {
                epoch: AWAY,
                previous_epoch: AWAY,
                assigned,
                ..Current::default()
            };
            self.write_current(decision, &member_id, &away);
        } else {
            self.remove(decision, &member_id, EventKind::RebalanceCause, "left");
        }

        let response = StreamsGroupHeartbeatResponse {
            member_id,
            member_epoch,
            status: Some(Vec::new()),
            ..Default::default()
        };
        Ok(StreamsHeartbeatReply {
            response,
            missing_topics: Vec::new(),
        })
    }

    /// The member that sent `request`.
    fn sender(&self, request: &StreamsGroupHeartbeatRequest) -> Result<&Member, Refusal> {
        let unknown = || {
            let member_id = &request.member_id;
            let group_id = request.group_id.as_str();
            let problem =
                format!("Member {member_id} is not a member of group {group_id:.SHOWN_ID_MAX$}.");
            (ErrorCode::UnknownMemberId, problem)
        };

        if let Some(instance) = &request.instance_id {
            let holder = self.hard.instances.get(instance).ok_or_else(unknown)?;
            if *holder != request.member_id {
                return Err((ErrorCode::FencedInstanceId, instance_in_use(instance)));
            }
        }

        self.hard
            .members
            .get(&request.member_id)
            .ok_or_else(unknown)
    }

    /// Checks the epoch that a member reports.
    fn check_epoch(
        &self,
        request: &StreamsGroupHeartbeatRequest,
        owned: Option<&Tasks>,
    ) -> Result<(), Refusal> {
        let current = &self.sender(request)?.current;
        let epoch = request.member_epoch;
        if epoch == current.epoch {
            return Ok(());
        }

        // If the reply with the new epoch was lost, the member is still in its previous epoch. It
        // may go on if it reports only tasks that are still assigned to it.
        let has_lost_reply = epoch < current.epoch
            && epoch == current.previous_epoch
            && owned.is_some_and(|owned| {
                owned
                    .iter()
                    .all(|(task, role)| current.is_assigned(task, *role))
            });
        if has_lost_reply {
            reachable!("group: a member of a streams group had missed its new epoch");
            return Ok(());
        }

        reachable!("group: a member of a streams group was fenced");
        let relation = if epoch > current.epoch {
            "greater"
        } else {
            "smaller"
        };
        let problem = format!(
            "The streams group member has a {relation} member epoch ({epoch}) than the one \
             known by the group coordinator ({}). The member must abandon all its partitions \
             and rejoin.",
            current.epoch
        );
        Err((ErrorCode::FencedMemberEpoch, problem))
    }

    /// Checks that the topology has the tasks that a member reports. A task of its own may have
    /// vanished with its partition, and is revoked like any other.
    fn check_tasks(
        &self,
        decision: &Decision<'_>,
        member_id: &Str,
        owned: Option<&Tasks>,
    ) -> Result<(), Refusal> {
        if let Some(topology) = &self.hard.topology {
            topology.check_runnable(decision.cluster)?;
        }

        // The tasks of the topology are known only when its topics are ready.
        let Some(layout) = &self.layout else {
            return Ok(());
        };
        if layout.problem.is_some() {
            return Ok(());
        }

        let current = &self.hard.members[member_id].current;
        let reported = owned.into_iter().flat_map(Tasks::keys);
        let unassigned = reported.filter(|task| current.get(task).is_none());
        for Task {
            subtopology,
            partition,
        } in unassigned
        {
            let count = layout.tasks.get(subtopology).map_or(0, |set| set.count);
            if !(0..count).contains(partition) {
                let problem = format!("The topology has no task {subtopology}_{partition}.");
                return Err((ErrorCode::InvalidRequest, problem));
            }
        }
        Ok(())
    }

    /// Prepares the group for a member that joins, unless it is refused.
    fn admit(
        &mut self,
        decision: &mut Decision<'_>,
        request: &StreamsGroupHeartbeatRequest,
        topology: Topology,
    ) -> Result<(), Refusal> {
        let config = decision.config();
        let is_known = self.hard.members.contains_key(&request.member_id);

        // A static member takes the place of its predecessor, which must have left.
        let mut replaced = None;
        if let Some(instance) = &request.instance_id
            && let Some(other) = self.hard.instances.get(instance)
            && *other != request.member_id
        {
            if is_known || self.hard.members[other].current.epoch != AWAY {
                return Err((ErrorCode::UnreleasedInstanceId, instance_in_use(instance)));
            }
            replaced = Some(other.clone());
        }

        if !is_known && replaced.is_none() && self.hard.members.len() >= config.streams.max_size {
            let problem = format!(
                "The group has {} members (group.streams.max.size).",
                self.hard.members.len()
            );
            return Err((ErrorCode::GroupMaxSizeReached, problem));
        }

        match &self.hard.topology {
            None => self.write_topology(decision, topology),
            // A member with an older topology is told so in each reply.
            Some(known) if *known == topology || topology.epoch() < known.epoch() => {
                known.check_runnable(decision.cluster)?;
            }
            Some(_) => {
                let problem = "The group has another topology, which cannot be changed: use a new \
                               application.id, or stop all members and delete the group.";
                return Err((ErrorCode::InvalidRequest, problem.to_owned()));
            }
        }

        self.refresh_layout(decision);
        if self.hard.members.is_empty() {
            self.assign_at = decision
                .time()
                .after(config.streams.initial_rebalance_delay);
        }

        if let Some(replaced) = replaced {
            reachable!("group: a static member took over the tasks of its predecessor");
            let predecessor = self.hard.members[&replaced].clone();
            self.delete_member(decision, &replaced);
            self.write_profile(decision, &request.member_id, predecessor.profile);
            self.write_target(decision, &request.member_id, &predecessor.target);

            // It may return in a process whose other threads have some of its tasks (KAFKA-21306).
            let mut current = predecessor.current;
            if let Some(process_id) = &request.process_id {
                let count = current.assigned.len();
                current.assigned.retain(|task, held| {
                    self.is_free_for(&request.member_id, process_id, task, held.role)
                });
                current.is_waiting |= current.assigned.len() < count;
            }
            self.write_current(decision, &request.member_id, &current);
        }

        Ok(())
    }

    /// Creates or updates the member. Returns whether that calls for a new assignment.
    fn update_member(
        &mut self,
        decision: &mut Decision<'_>,
        caller: &Caller,
        request: &StreamsGroupHeartbeatRequest,
    ) -> bool {
        let known = self
            .hard
            .members
            .get(&request.member_id)
            .map(|member| &member.profile);
        let before = known.cloned().unwrap_or_else(|| Member::default().profile);
        let profile = updated(before, caller, request);
        let has_changed = match known {
            // A static member may restart on another host without a new epoch.
            Some(known) if request.instance_id.is_some() => {
                known.process_id != profile.process_id
                    || known.client_tags != profile.client_tags
                    || known.rack_id != profile.rack_id
                    || known.topology_epoch != profile.topology_epoch
            }
            _ => known != Some(&profile),
        };

        if known.is_none() {
            let member = NamedMember {
                id: &request.member_id,
                client_id: &caller.client_id,
                host: &caller.client_host,
            };
            decision.record(EventKind::RebalanceCause, format_args!("{member} joined"));
        }

        if known != Some(&profile) {
            self.write_profile(decision, &request.member_id, profile);
        }

        let (member_id, _) = self
            .hard
            .members
            .get_key_value(&request.member_id)
            .expect("it has a profile");
        let session = self.sessions.entry(member_id.clone()).or_default();
        session.ends = decision
            .time()
            .after(decision.config().streams.session_timeout);
        if let Some(offsets) = &request.task_offsets {
            session.offsets = by_task(offsets);
        }
        if let Some(offsets) = &request.task_end_offsets {
            session.end_offsets = by_task(offsets);
        }

        has_changed
    }

    /// Computes the layout again if the metadata of the cluster have changed.
    fn refresh_layout(&mut self, decision: &mut Decision<'_>) {
        let Some(topology) = &self.hard.topology else {
            return;
        };
        if let Some(layout) = &self.layout
            && layout.version == decision.cluster.version()
        {
            return;
        }

        let layout = Layout::new(topology, decision.cluster);
        let known_problem = self
            .layout
            .as_ref()
            .and_then(|before| before.problem.as_ref());
        if let Some(problem) = &layout.problem
            && known_problem != Some(problem)
        {
            decision.log(format_args!("not ready: {}", problem.status_detail));
        }

        self.layout = Some(layout);
    }

    /// Raises the group epoch if a member, a topic or a setting has changed.
    fn update_epoch(&mut self, decision: &mut Decision<'_>, has_member_changed: bool) {
        let (Some(topology), Some(layout)) = (&self.hard.topology, &self.layout) else {
            return;
        };

        let metadata = StreamsGroupMetadataValue {
            metadata_hash: layout.hash,
            validated_topology_epoch: if layout.problem.is_none() {
                topology.epoch()
            } else {
                -1
            },
            last_assignment_configs: Some(assignor::recorded_settings(&decision.config().streams)),
            ..self.hard.metadata.clone()
        };
        if !has_member_changed && metadata.metadata_hash != self.hard.metadata.metadata_hash {
            decision.record_change_of_topics();
        }
        if has_member_changed || metadata != self.hard.metadata {
            self.raise_epoch(decision, metadata);
        }
    }

    /// Computes the targets for the group epoch, unless they exist or must wait.
    fn update_target(&mut self, decision: &mut Decision<'_>) {
        if self.hard.target_epoch >= self.hard.metadata.epoch || decision.time() < self.assign_at {
            return;
        }
        let Some(layout) = &self.layout else {
            return;
        };

        let config = decision.config();
        let members: Vec<&Member> = self.hard.members.values().collect();
        let sessions: Vec<&Session> = self.sessions.values().collect();
        let targets = assignor::assign(&members, &sessions, &layout.tasks, &config.streams);

        let mut changed: Vec<(Str, Tasks)> = Vec::new();
        for ((member_id, member), target) in self.hard.members.iter().zip(targets) {
            if member.target != target {
                changed.push((member_id.clone(), target));
            }
        }
        for (member_id, target) in &changed {
            self.write_target(decision, member_id, target);
        }

        self.write_target_epoch(decision);
        self.assign_at = decision.time().after(config.streams.assignment_interval);
        decision.record(
            EventKind::Rebalanced,
            format_args!(
                "epoch {} changes the tasks of {} of {}",
                self.hard.target_epoch,
                changed.len(),
                Members(self.hard.members.len())
            ),
        );
    }

    /// Lets the member take its next step. Returns whether its assigned tasks have changed.
    fn reconcile(
        &mut self,
        decision: &mut Decision<'_>,
        request: &StreamsGroupHeartbeatRequest,
        owned: Option<&Tasks>,
    ) -> bool {
        let member_id = &request.member_id;
        let member = &self.hard.members[member_id];
        if member.current.is_reconciled(self.hard.target_epoch) {
            return false;
        }

        if let Some(owned) = owned
            && let Some(session) = self.sessions.get_mut(member_id)
        {
            session.recall_demoted(member, owned);
        }

        let told = self.told(member_id);
        let process_id = &member.profile.process_id;
        let is_free = |task: &Task, role| self.is_free_for(member_id, process_id, task, role);
        let next = told.step(self.hard.target_epoch, &member.target, owned, is_free);
        if next == told {
            return false;
        }

        let has_new_tasks = next.tasks() != told.tasks();
        self.write_current(decision, member_id, &next);
        has_new_tasks
    }

    /// Whether a member may take `task` in `role`. A task is active on only one member, and the
    /// threads of a process cannot share it in any roles, because they share one state directory.
    fn is_free_for(&self, member_id: &Str, process_id: &Str, task: &Task, role: Role) -> bool {
        let Some(holders) = self.hard.holders.get(task) else {
            return true;
        };

        for holder_id in holders.iter().filter(|holder_id| *holder_id != member_id) {
            let holder = &self.hard.members[holder_id];
            let is_active = holder
                .current
                .get(task)
                .is_some_and(|held| held.role == Role::Active);
            if holder.profile.process_id == *process_id || (is_active && role == Role::Active) {
                return false;
            }
        }
        true
    }

    /// Remembers the first member that asks the whole application to stop.
    fn take_shutdown(
        &mut self,
        decision: &mut Decision<'_>,
        request: &StreamsGroupHeartbeatRequest,
    ) {
        if request.shutdown_application && self.shutdown_by.is_none() {
            decision.warn(format_args!(
                "member {} asks all members to stop",
                Quoted(&request.member_id)
            ));
            self.shutdown_by = Some(request.member_id.detached());
        }
    }

    fn response(
        &self,
        decision: &Decision<'_>,
        caller: &Caller,
        request: &StreamsGroupHeartbeatRequest,
        with_tasks: bool,
    ) -> StreamsGroupHeartbeatResponse {
        let member = &self.hard.members[&request.member_id];
        let config = decision.config();
        let ids = |subtopology_id, partitions| TaskIds {
            subtopology_id,
            partitions,
            ..Default::default()
        };
        let [active_tasks, standby_tasks, warmup_tasks] = if with_tasks {
            to_lists(&self.told(&request.member_id).tasks(), ids).map(Some)
        } else {
            [None, None, None]
        };

        let mut statuses = self.statuses(member);
        if caller.version >= MISSING_TAGS_SINCE {
            statuses.extend(missing_tags(member, &config.streams.rack_aware_tags));
        }

        let in_millis = |span: Duration| i32::try_from(span.as_millis()).unwrap_or(i32::MAX);
        let lacks_endpoints = request.endpoint_information_epoch != self.endpoints_epoch;
        StreamsGroupHeartbeatResponse {
            member_id: request.member_id.clone(),
            member_epoch: member.current.epoch,
            heartbeat_interval_ms: in_millis(config.streams.heartbeat_interval),
            task_offset_interval_ms: in_millis(config.streams.task_offset_interval),
            acceptable_recovery_lag: config.streams.acceptable_recovery_lag,
            status: Some(statuses),
            active_tasks,
            standby_tasks,
            warmup_tasks,
            endpoint_information_epoch: self.endpoints_epoch,
            partitions_by_user_endpoint: lacks_endpoints.then(|| self.endpoints(decision.cluster)),
            ..Default::default()
        }
    }

    fn statuses(&self, member: &Member) -> Vec<Status> {
        let mut statuses = Vec::new();

        let member_epoch = member.profile.topology_epoch;
        if let Some(topology) = &self.hard.topology
            && topology.epoch() > member_epoch
        {
            let detail = format!(
                "The member has topology epoch {member_epoch}, the group {}.",
                topology.epoch()
            );
            statuses.push(StatusCode::StaleTopology.with(detail));
        }

        // Java's client stops all work on this status, until its next heartbeat (KAFKA-21389).
        if self.hard.target_epoch < self.hard.metadata.epoch && member.current.assigned.is_empty() {
            let detail = "The next assignment waits for the initial rebalance delay \
                          or the assignment interval.";
            statuses.push(StatusCode::AssignmentDelayed.with(detail));
        }

        if let Some(layout) = &self.layout
            && let Some(problem) = &layout.problem
        {
            statuses.push(problem.clone());
        }

        if let Some(member_id) = &self.shutdown_by {
            let detail = format!("Member {member_id} asks the application to stop.");
            statuses.push(StatusCode::ShutdownApplication.with(detail));
        }

        statuses
    }
}

fn instance_in_use(instance: &str) -> String {
    format!("Another member has the instance id {}.", Quoted(instance))
}

fn owned_tasks(request: &StreamsGroupHeartbeatRequest) -> Option<Tasks> {
    let lists = [
        request.active_tasks.as_deref()?,
        request.standby_tasks.as_deref()?,
        request.warmup_tasks.as_deref()?,
    ];
    Some(from_lists(lists, |ids| {
        (&ids.subtopology_id, &ids.partitions)
    }))
}

fn by_task(offsets: &[TaskOffset]) -> BTreeMap<Task, i64> {
    let mut by_task = BTreeMap::new();
    for sent in offsets {
        let task = Task {
            subtopology: sent.subtopology_id.detached(),
            partition: sent.partition,
        };
        by_task.insert(task, sent.offset);
    }
    by_task
}

/// `known` with the fields that `request` has. A heartbeat leaves out what has not changed.
fn updated(known: Profile, caller: &Caller, request: &StreamsGroupHeartbeatRequest) -> Profile {
    let user_endpoint = match &request.user_endpoint {
        Some(sent) => Some(Endpoint {
            host: sent.host.clone(),
            port: sent.port,
            ..Default::default()
        }),
        // A request to join has all fields, so the member has no endpoint any more.
        None if request.member_epoch == JOIN => None,
        None => known.user_endpoint,
    };

    let tags = request.client_tags.as_ref().map(|tags| {
        let sorted: BTreeMap<Str, Str> = tags
            .iter()
            .map(|tag| (tag.key.clone(), tag.value.clone()))
            .collect();

        sorted
            .into_iter()
            .map(|(key, value)| KeyValue {
                key,
                value,
                ..Default::default()
            })
            .collect()
    });

    let timeout = request.rebalance_timeout_ms;
    Profile {
        instance_id: request.instance_id.clone().or(known.instance_id),
        rack_id: request.rack_id.clone().or(known.rack_id),
        client_id: caller.client_id.clone(),
        client_host: caller.client_host.clone(),
        rebalance_timeout_ms: if timeout < 0 {
            known.rebalance_timeout_ms
        } else {
            timeout
        },
        topology_epoch: request
            .topology
            .as_ref()
            .map_or(known.topology_epoch, |topology| topology.epoch),
        process_id: request.process_id.clone().unwrap_or(known.process_id),
        user_endpoint,
        client_tags: tags.unwrap_or(known.client_tags),
        unknown_tagged_fields: known.unknown_tagged_fields,
    }
}
