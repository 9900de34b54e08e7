//! The membership of one thread of a stream processor in its streams group.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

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
}

impl StreamsMemberConfig {
    /// Kafka's defaults for all other settings.
    pub fn new(group: &str, process: &str, topology: StreamsTopology) -> StreamsMemberConfig {
        let group = group.to_owned();
        let process = process.to_owned();
        let rebalance_timeout = Duration::from_secs(300);
        StreamsMemberConfig {
            group,
            process,
            topology,
            instance: None,
            member_id: None,
            endpoint: None,
            rebalance_timeout,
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
/// # use milena_client::{Client, ClientError, StreamsMember, StreamsMemberConfig, Subtopology, Tasks};
/// # async fn example(client: &Client) -> Result<(), ClientError> {
/// let mut counting = Subtopology::default();
/// counting.sources.insert("words".to_owned());
/// let topology = [("0".to_owned(), counting)].into();
/// let mut member = StreamsMember::new(client, StreamsMemberConfig::new("counter", "host-1", topology));
/// let assignment = member.heartbeat(&Tasks::default()).await?;
/// println!("{:?}, next heartbeat in {:?}", assignment.tasks.active, assignment.heartbeat_interval);
/// member.leave().await
/// # }
/// ```
pub struct StreamsMember {
    client: Client,
    config: StreamsMemberConfig,
    id: String,
    epoch: i32,
    endpoints_epoch: i32,
    wants_shutdown: bool,
    last: StreamsAssignment,
}

impl StreamsMember {
    /// A member that joins with its first heartbeat.
    pub fn new(client: &Client, config: StreamsMemberConfig) -> StreamsMember {
        let entropy = &client.runtime.entropy;
        let random = || entropy.uuid().to_string();
        StreamsMember {
            client: client.clone(),
            id: config.member_id.clone().unwrap_or_else(random),
            config,
            epoch: JOIN,
            endpoints_epoch: 0,
            wants_shutdown: false,
            last: StreamsAssignment::default(),
        }
    }

    /// Reports the `running` tasks, and returns those to run. A task goes to another member only
    /// after a heartbeat without it. Temporary errors are retried for `default.api.timeout.ms`.
    ///
    /// If [`group_metadata`](StreamsMember::group_metadata) is `None` after an error, the group has
    /// removed this member. Stop all tasks without committing them; the next heartbeat joins again.
    pub async fn heartbeat(&mut self, running: &Tasks) -> Result<StreamsAssignment, ClientError> {
        let request = if self.epoch == JOIN {
            self.join_request()
        } else {
            self.report(running)
        };

        let answer = self.send(request).await;
        if answer.as_ref().is_err_and(is_removed) {
            self.epoch = JOIN;
            self.last = StreamsAssignment::default();
        }

        let answer = answer?;
        self.epoch = answer.member_epoch;
        self.endpoints_epoch = answer.endpoint_information_epoch;

        if let (Some(active), Some(standby), Some(warmup)) = (
            answer.active_tasks,
            answer.standby_tasks,
            answer.warmup_tasks,
        ) {
            let lists = [&active[..], &standby, &warmup];
            self.last.tasks =
                Tasks::from_lists(lists, |ids| (&ids.subtopology_id, &ids.partitions));
        }

        if let Some(all) = answer.status {
            let all = all.iter().map(|one| {
                (
                    StreamsStatus::from_wire(one.status_code),
                    one.status_detail.to_string(),
                )
            });
            self.last.statuses = all.collect();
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
        refused
            .into_iter()
            .next()
            .map_or(Ok(()), |(_, error)| Err(error))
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

        match self
            .send(StreamsGroupHeartbeatRequest {
                member_epoch,
                ..self.report(&Tasks::default())
            })
            .await
        {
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
                    )
                    .map(|()| reply)
                })
            });
        answer.await
    }

    /// Assigned tasks count as running, because the application may start them at any time.
    fn report(&self, running: &Tasks) -> StreamsGroupHeartbeatRequest {
        let list = |running: &BTreeSet<TaskId>, assigned| {
            let all: Vec<&TaskId> = running.union(assigned).collect();
            let ids = |tasks: &[&TaskId]| TaskIds {
                subtopology_id: Str::copy_from(&tasks[0].subtopology),
                partitions: tasks.iter().map(|task| task.partition.get()).collect(),
                ..Default::default()
            };
            Some(
                all.chunk_by(|one, next| one.subtopology == next.subtopology)
                    .map(ids)
                    .collect(),
            )
        };

        StreamsGroupHeartbeatRequest {
            group_id: Str::copy_from(&self.config.group),
            member_id: Str::copy_from(&self.id),
            member_epoch: self.epoch,
            endpoint_information_epoch: self.endpoints_epoch,
            instance_id: self.config.instance.as_deref().map(Str::copy_from),
            active_tasks: list(&running.active, &self.last.tasks.active),
            standby_tasks: list(&running.standby, &self.last.tasks.standby),
            warmup_tasks: list(&running.warmup, &self.last.tasks.warmup),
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
        let endpoint = |at: &HostPort| Endpoint {
            host: Str::copy_from(&at.host),
            port: at.port,
            ..Default::default()
        };

        StreamsGroupHeartbeatRequest {
            rack_id: self
                .client
                .config
                .rack
                .as_deref()
                .filter(|rack| !rack.is_empty())
                .map(Str::copy_from),
            rebalance_timeout_ms: i32::try_from(self.config.rebalance_timeout.as_millis())
                .unwrap_or(i32::MAX),
            topology: Some(request::Topology {
                subtopologies,
                ..Default::default()
            }),
            process_id: Some(Str::copy_from(&self.config.process)),
            user_endpoint: self.config.endpoint.as_ref().map(endpoint),
            client_tags: Some(Vec::new()),
            ..self.report(&Tasks::default())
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

fn subtopology(id: &str, part: &Subtopology) -> request::Subtopology {
    let text = |text: &String| Str::copy_from(text);
    let config = |(key, value): (&String, &String)| KeyValue {
        key: text(key),
        value: text(value),
        ..Default::default()
    };

    let topic = |(name, topic): (&String, &InternalTopic)| TopicInfo {
        name: text(name),
        partitions: topic.partitions.unwrap_or(0),
        replication_factor: topic.replication_factor.unwrap_or(0),
        topic_configs: topic.configs.iter().map(config).collect(),
        ..Default::default()
    };

    let group = |joined: &BTreeSet<String>| {
        let index = |(index, name): (i16, &String)| joined.contains(name).then_some(index);
        CopartitionGroup {
            source_topics: (0..=i16::MAX)
                .zip(&part.sources)
                .filter_map(index)
                .collect(),
            repartition_source_topics: (0..=i16::MAX)
                .zip(part.repartition_sources.keys())
                .filter_map(index)
                .collect(),
            ..Default::default()
        }
    };

    request::Subtopology {
        subtopology_id: Str::copy_from(id),
        source_topics: part.sources.iter().map(text).collect(),
        state_changelog_topics: part.changelogs.iter().map(topic).collect(),
        repartition_sink_topics: part.repartition_sinks.iter().map(text).collect(),
        repartition_source_topics: part.repartition_sources.iter().map(topic).collect(),
        copartition_groups: part.copartitioned.iter().map(group).collect(),
        ..Default::default()
    }
}
