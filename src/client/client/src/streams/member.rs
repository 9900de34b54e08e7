//! The membership of one thread of a stream processor in its streams group.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_probe::reachable;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::streams_group_heartbeat_request::{
    self as request, CopartitionGroup, Endpoint, KeyValue, StreamsGroupHeartbeatRequest, TaskIds,
    TopicInfo,
};
use milena_wire::messages::streams_group_heartbeat_response::StreamsGroupHeartbeatResponse;

use super::{InternalTopic, StreamsTopology, Subtopology, TaskId, Tasks};
use crate::groups::check;
use crate::{Client, ClientError, CommittedOffsets, GroupMetadata, HostPort};

/// The member epochs of requests to join, to leave, and to leave as a static member that will come
/// back.
const JOIN: i32 = 0;
const LEAVE: i32 = -1;
const LEAVE_STATIC: i32 = -2;

/// The settings of a [`StreamsMember`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StreamsMemberConfig {
    /// `application.id`, which is the group id.
    pub group: String,
    /// Members with the same process id share their stored state, so they never get the same task.
    pub process: String,
    /// All members of a group must have the same topology.
    pub topology: StreamsTopology,
    /// `group.instance.id`: makes this a static member. Needs Milena, or Apache Kafka 4.4 or newer.
    pub instance: Option<String>,
    /// The member id; `None` for a random one. A member that restarts with the same id gets its
    /// tasks back at once. No two running members may have the same id.
    pub member_id: Option<String>,
    /// `application.server`: where the process answers interactive queries.
    pub endpoint: Option<HostPort>,
    /// `max.poll.interval.ms`: a member that takes longer to give up a task is removed.
    pub rebalance_timeout: Duration,
    /// `client.tag.*`: where the process runs, for groups that spread standbys over racks.
    pub tags: BTreeMap<String, String>,
}

impl StreamsMemberConfig {
    /// Kafka's defaults for all other settings.
    pub fn new(group: &str, process: &str, topology: StreamsTopology) -> StreamsMemberConfig {
        StreamsMemberConfig {
            group: group.to_owned(),
            process: process.to_owned(),
            topology,
            instance: None,
            member_id: None,
            endpoint: None,
            rebalance_timeout: Duration::from_secs(300),
            tags: BTreeMap::new(),
        }
    }
}

/// What the coordinator reports beside the tasks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum StreamsStatus {
    /// The group has a newer topology.
    StaleTopology,
    /// No tasks are assigned until the user creates the source topics.
    MissingSourceTopics,
    /// No tasks are assigned, because the numbers of partitions do not fit the topology.
    IncorrectlyPartitionedTopics,
    /// No tasks are assigned until the coordinator has created the internal topics.
    MissingInternalTopics,
    /// A member has asked all members to stop.
    ShutdownApplication,
    /// The next assignment waits for more members.
    AssignmentDelayed,
    /// The member lacks a tag by which the group spreads standbys. It gets tasks nevertheless.
    MissingClientTags,
    /// A code that this client does not know.
    Unknown(i8),
}

impl StreamsStatus {
    fn from_wire(code: i8) -> StreamsStatus {
        match code {
            0 => StreamsStatus::StaleTopology,
            1 => StreamsStatus::MissingSourceTopics,
            2 => StreamsStatus::IncorrectlyPartitionedTopics,
            3 => StreamsStatus::MissingInternalTopics,
            4 => StreamsStatus::ShutdownApplication,
            5 => StreamsStatus::AssignmentDelayed,
            6 => StreamsStatus::MissingClientTags,
            other => StreamsStatus::Unknown(other),
        }
    }
}

/// The answer to a heartbeat.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct StreamsAssignment {
    /// The tasks that the member should have. It must stop all others.
    pub tasks: Tasks,
    /// What holds for the group, each with the coordinator's sentence.
    pub statuses: BTreeMap<StreamsStatus, String>,
    /// The next heartbeat is due after this time, or as soon as the member has stopped tasks.
    pub heartbeat_interval: Duration,
}

/// A member of a streams group. The application sends the heartbeats and runs the tasks. Needs
/// Milena, or Apache Kafka 4.2 or newer.
///
/// ```no_run
/// # use milena_client::*;
/// # async fn example(client: &Client) -> Result<(), ClientError> {
/// let mut counting = Subtopology::default();
/// counting.sources.insert("words".to_owned());
/// let topology = [("0".to_owned(), counting)].into();
/// let config = StreamsMemberConfig::new("counter", "host-1", topology);
/// let mut member = StreamsMember::new(client, config);
/// let assignment = member.heartbeat(&Tasks::default()).await?;
/// println!("active tasks: {:?}", assignment.tasks.active);
/// println!("next heartbeat in {:?}", assignment.heartbeat_interval);
/// member.leave().await
/// # }
/// ```
pub struct StreamsMember {
    client: Client,
    config: StreamsMemberConfig,
    id: String,
    epoch: i32,
    /// The version of the endpoints of the other members that it has last seen.
    endpoints_epoch: i32,
    wants_shutdown: bool,
    /// What the answers so far have said. An answer leaves out what has not changed.
    last: StreamsAssignment,
}

impl StreamsMember {
    /// A member that joins with its first heartbeat.
    pub fn new(client: &Client, config: StreamsMemberConfig) -> StreamsMember {
        let id = match &config.member_id {
            Some(id) => id.clone(),
            None => client.runtime.entropy.uuid().to_string(),
        };

        StreamsMember {
            client: client.clone(),
            id,
            config,
            epoch: JOIN,
            endpoints_epoch: 0,
            wants_shutdown: false,
            last: StreamsAssignment::default(),
        }
    }

    /// Reports the `running` tasks, and returns those to run. A task goes to another member only
    /// after a heartbeat in which it is not active. Temporary errors are retried for
    /// `default.api.timeout.ms`.
    ///
    /// If [`group_metadata`](StreamsMember::group_metadata) is `None` after an error, the group has
    /// removed this member. Stop all tasks without committing them; the next heartbeat joins again.
    pub async fn heartbeat(&mut self, running: &Tasks) -> Result<StreamsAssignment, ClientError> {
        let request = if self.epoch == JOIN {
            self.join_request()
        } else {
            self.heartbeat_request(running)
        };

        let answer = self.send(request).await;
        if answer.as_ref().is_err_and(is_removed) {
            reachable!("a member of a streams group learns that it was removed");
            self.epoch = JOIN;
            self.last = StreamsAssignment::default();
        }

        let answer = answer?;
        self.epoch = answer.member_epoch;
        self.endpoints_epoch = answer.endpoint_information_epoch;

        if let Some(active) = answer.active_tasks
            && let Some(standby) = answer.standby_tasks
            && let Some(warmup) = answer.warmup_tasks
        {
            let lists = [&active[..], &standby, &warmup];
            self.last.tasks =
                Tasks::from_lists(lists, |ids| (&ids.subtopology_id, &ids.partitions));
        }

        if let Some(statuses) = answer.status {
            self.last.statuses.clear();
            for status in statuses {
                let code = StreamsStatus::from_wire(status.status_code);
                self.last
                    .statuses
                    .insert(code, status.status_detail.to_string());
            }
        }

        self.last.heartbeat_interval =
            Duration::from_millis(answer.heartbeat_interval_ms.unsigned_abs().into());
        Ok(self.last.clone())
    }

    /// Commits the offsets of active tasks: in each partition, that of the next record to process.
    /// Fails with `UNKNOWN_MEMBER_ID` or `STALE_MEMBER_EPOCH` if the tasks have gone to other
    /// members.
    pub async fn commit(&self, offsets: &CommittedOffsets) -> Result<(), ClientError> {
        let refused = self
            .client
            .commit_as(&self.config.group, (&self.id, self.epoch), offsets)
            .await?;
        match refused.into_iter().next() {
            Some((_, error)) => Err(error),
            None => Ok(()),
        }
    }

    /// The membership, with which a transaction commits the offsets of tasks. `None` while this is
    /// no member.
    pub fn group_metadata(&self) -> Option<GroupMetadata> {
        (self.epoch > JOIN).then(|| GroupMetadata {
            group: self.config.group.clone(),
            member_id: self.id.clone(),
            generation: self.epoch,
            instance: self.config.instance.clone(),
        })
    }

    /// Asks all members to stop, with the next heartbeat or when this member leaves.
    pub fn request_shutdown(&mut self) {
        self.wants_shutdown = true;
    }

    /// Leaves the group. The tasks of a static member wait for it until its session ends.
    pub async fn leave(self) -> Result<(), ClientError> {
        let member_epoch = if self.config.instance.is_some() {
            LEAVE_STATIC
        } else {
            LEAVE
        };

        let request = StreamsGroupHeartbeatRequest {
            member_epoch,
            ..self.heartbeat_request(&Tasks::default())
        };
        match self.send(request).await {
            Err(error) if !is_removed(&error) => Err(error),
            _ => Ok(()),
        }
    }

    async fn send(
        &self,
        request: StreamsGroupHeartbeatRequest,
    ) -> Result<StreamsGroupHeartbeatResponse, ClientError> {
        let what = format!("sending a heartbeat to group {:?}", self.config.group);
        let answer = self
            .client
            .ask_coordinator(&self.config.group, &what, |connection| {
                let request = request.clone();
                let what = what.clone();
                Box::pin(async move {
                    let reply = connection.call(&request).await?;
                    check(
                        || what.clone(),
                        reply.error_code,
                        reply.error_message.as_ref(),
                    )?;
                    Ok(reply)
                })
            });
        answer.await
    }

    /// A heartbeat that reports the `running` tasks. Assigned tasks count as running, because the
    /// application may start them at any time.
    fn heartbeat_request(&self, running: &Tasks) -> StreamsGroupHeartbeatRequest {
        let assigned = &self.last.tasks;
        StreamsGroupHeartbeatRequest {
            group_id: Str::copy_from(&self.config.group),
            member_id: Str::copy_from(&self.id),
            member_epoch: self.epoch,
            endpoint_information_epoch: self.endpoints_epoch,
            instance_id: self.config.instance.as_deref().map(Str::copy_from),
            active_tasks: Some(task_ids(&running.active, &assigned.active)),
            standby_tasks: Some(task_ids(&running.standby, &assigned.standby)),
            warmup_tasks: Some(task_ids(&running.warmup, &assigned.warmup)),
            shutdown_application: self.wants_shutdown,
            ..Default::default()
        }
    }

    fn join_request(&self) -> StreamsGroupHeartbeatRequest {
        let subtopologies = self
            .config
            .topology
            .iter()
            .map(|(id, part)| subtopology(id, part))
            .collect();
        let user_endpoint = self.config.endpoint.as_ref().map(|endpoint| Endpoint {
            host: Str::copy_from(&endpoint.host),
            port: endpoint.port,
            ..Default::default()
        });
        let rack = self.client.config.rack.as_deref();
        let tags = self.config.tags.iter().map(|(key, value)| KeyValue {
            key: Str::copy_from(key),
            value: Str::copy_from(value),
            ..Default::default()
        });

        StreamsGroupHeartbeatRequest {
            rack_id: rack.filter(|rack| !rack.is_empty()).map(Str::copy_from),
            rebalance_timeout_ms: i32::try_from(self.config.rebalance_timeout.as_millis())
                .unwrap_or(i32::MAX),
            topology: Some(request::Topology {
                subtopologies,
                ..Default::default()
            }),
            process_id: Some(Str::copy_from(&self.config.process)),
            user_endpoint,
            client_tags: Some(tags.collect()),
            ..self.heartbeat_request(&Tasks::default())
        }
    }
}

/// Whether `error` says that the sender is not a member.
fn is_removed(error: &ClientError) -> bool {
    use ErrorCode::{FencedInstanceId, FencedMemberEpoch, GroupIdNotFound, UnknownMemberId};
    matches!(
        error.code(),
        Some(UnknownMemberId | FencedMemberEpoch | FencedInstanceId | GroupIdNotFound)
    )
}

/// The union of `running` and `assigned`, with one entry for each subtopology.
fn task_ids(running: &BTreeSet<TaskId>, assigned: &BTreeSet<TaskId>) -> Vec<TaskIds> {
    let all: Vec<&TaskId> = running.union(assigned).collect();
    all.chunk_by(|left, right| left.subtopology == right.subtopology)
        .map(|tasks| TaskIds {
            subtopology_id: Str::copy_from(&tasks[0].subtopology),
            partitions: tasks.iter().map(|task| task.partition.get()).collect(),
            ..Default::default()
        })
        .collect()
}

fn subtopology(id: &str, part: &Subtopology) -> request::Subtopology {
    let names =
        |topics: &BTreeSet<String>| topics.iter().map(|name| Str::copy_from(name)).collect();
    let copartition_groups = part.copartitioned.iter().map(|joined| CopartitionGroup {
        source_topics: indexes_of(joined, part.sources.iter()),
        repartition_source_topics: indexes_of(joined, part.repartition_sources.keys()),
        ..Default::default()
    });

    request::Subtopology {
        subtopology_id: Str::copy_from(id),
        source_topics: names(&part.sources),
        state_changelog_topics: internal_topics(&part.changelogs),
        repartition_sink_topics: names(&part.repartition_sinks),
        repartition_source_topics: internal_topics(&part.repartition_sources),
        copartition_groups: copartition_groups.collect(),
        ..Default::default()
    }
}

fn internal_topics(topics: &BTreeMap<String, InternalTopic>) -> Vec<TopicInfo> {
    let mut infos = Vec::new();
    for (name, topic) in topics {
        let configs = topic.configs.iter().map(|(key, value)| KeyValue {
            key: Str::copy_from(key),
            value: Str::copy_from(value),
            ..Default::default()
        });
        infos.push(TopicInfo {
            name: Str::copy_from(name),
            partitions: topic.partitions.unwrap_or(0),
            replication_factor: topic.replication_factor.unwrap_or(0),
            topic_configs: configs.collect(),
            ..Default::default()
        });
    }
    infos
}

/// The positions of the `joined` topics among `topics`, by which a copartition group names them.
fn indexes_of<'a>(joined: &BTreeSet<String>, topics: impl Iterator<Item = &'a String>) -> Vec<i16> {
    let mut indexes = Vec::new();
    for (index, name) in (0..=i16::MAX).zip(topics) {
        if joined.contains(name) {
            indexes.push(index);
        }
    }
    indexes
}
