//! The requests of a member to its group. Each is sent once; the membership decides what follows
//! from an error.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

use milena_rpc::{RpcClient, RpcConfig, RpcError};
use milena_types::{ErrorCode, TopicId, TopicName};
use milena_wire::Request;
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::leave_group_request::LeaveGroupRequest;
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use milena_wire::messages::sync_group_request::SyncGroupRequest;

use super::Inner;
use super::answer::Answer;
use super::membership::{Event, Standing};
use crate::connection::backoff::backoff;
use crate::connection::known_coordinators::Coordinator;
use crate::error::forbidden_topic;
use crate::groups::check;
use crate::{Client, ClientError};

/// How much longer than the rebalance timeout the coordinator may take to answer JoinGroup, as in
/// Kafka's client.
const JOIN_GRACE: Duration = Duration::from_secs(5);
/// While a member waits for the others, it checks its coordinator as often as it would send
/// heartbeats, but within these limits.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(500);
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(10);
/// The most probes that wait behind a JoinGroup. They last for the default rebalance timeout.
const PROBES_MAX: usize = 1_024;
/// The first version of LeaveGroup with several members in a request.
const SEVERAL_MEMBERS_SINCE: i16 = 3;

/// Tries to reach any broker for as long as a call may take.
pub(super) async fn reach(inner: &Inner) -> Result<(), ClientError> {
    let mut retry = inner.client.retry("connecting to the cluster");
    while let Err(error) = inner.client.any_connection().await {
        if inner.control.with(|control| control.is_closed).await {
            return Ok(());
        }
        retry.after(error, None).await?;
    }
    Ok(())
}

/// Joins the group on a new connection.
pub(super) async fn join(inner: &Inner, attempt: u64, request: JoinGroupRequest) -> Answer {
    let group = request.group_id.to_string();
    let connection = connect(inner, &group).await;
    let answer = match &connection {
        Ok(connection) => wait(inner, &group, connection, &request).await,
        Err(error) => Err(error.clone()),
    };

    let code = answer.as_ref().map_or(0, |answer| answer.error_code);
    forget_coordinator(&inner.client, &group, answer.as_ref().err(), code).await;
    Answer::Joined(Event::Joined(attempt, answer), connection.ok())
}

/// Gets this member's assignment, on the connection on which it joined.
pub(super) async fn sync(
    inner: &Inner,
    connection: Option<RpcClient>,
    attempt: u64,
    request: SyncGroupRequest,
) -> Event {
    let group = request.group_id.to_string();
    let answer = match connection {
        Some(connection) => wait(inner, &group, &connection, &request).await,
        None => Err(ClientError::Incomplete(
            "the connection to the coordinator".to_owned(),
        )),
    };

    let code = answer.as_ref().map_or(0, |answer| answer.error_code);
    forget_coordinator(&inner.client, &group, answer.as_ref().err(), code).await;
    Event::Synced(attempt, answer)
}

/// Finds the partitions that the members of `group` own.
pub(super) async fn describe(inner: &Inner, attempt: u64, group: &str) -> Event {
    let Ok(mut groups) = inner.client.describe_groups(&[group]).await else {
        return Event::Described(attempt, None);
    };
    let Some(Ok(description)) = groups.remove(group) else {
        return Event::Described(attempt, None);
    };

    let assignments = description
        .members
        .into_iter()
        .filter_map(|member| member.assignment);
    Event::Described(attempt, Some(assignments.flatten().collect()))
}

/// Opens a connection to the coordinator on which an answer may take as long as a rebalance.
async fn connect(inner: &Inner, group: &str) -> Result<RpcClient, ClientError> {
    let client = &inner.client;
    let address = client.find_coordinator(group).await?.address;

    let join_timeout = inner.config.max_poll_interval + JOIN_GRACE;
    let config = RpcConfig {
        connect_timeout: client.config.connect_timeout,
        request_timeout: client.config.request_timeout.max(join_timeout),
        max_in_flight: PROBES_MAX,
        lane: client.config.lane,
        ..RpcConfig::new(&client.config.client_id)
    };
    client.connect(&address, config).await
}

/// Waits for an answer that may take as long as a rebalance.
async fn wait<R: Request>(
    inner: &Inner,
    group: &str,
    connection: &RpcClient,
    request: &R,
) -> Result<R::Response, ClientError> {
    let before = inner.client.find_coordinator(group).await?;
    let version = connection.versions().pick::<R>()?;
    let reply = connection.start(version, request).await?;

    // These run side by side, because a look-up can hang at the very broker that has failed.
    milena_runtime::select! {
        reply = reply => Ok(reply?),
        moved = until_moved(inner, group, &before) => Err(moved),
        never = probe(inner, connection) => match never {},
    }
}

fn check_interval(inner: &Inner) -> Duration {
    let heartbeat_interval = inner.config.heartbeat_interval;
    heartbeat_interval.clamp(CHECK_INTERVAL_MIN, CHECK_INTERVAL_MAX)
}

/// A broker that loses power closes no connection, and may come back as the same coordinator. Its
/// machine resets `connection` only when something arrives on it, and then the request that waits
/// there fails. A healthy broker answers the probes after that request, so nobody waits for them.
async fn probe(inner: &Inner, connection: &RpcClient) -> Infallible {
    let request = ApiVersionsRequest::default();
    loop {
        inner.client.runtime.sleep(check_interval(inner)).await;
        _ = connection.start(0, &request).await;
    }
}

/// Waits until `group` has another coordinator than `before`, and returns the error for that.
async fn until_moved(inner: &Inner, group: &str, before: &Coordinator) -> ClientError {
    let client = &inner.client;
    let moved = ClientError::api("waiting for the group", ErrorCode::NotCoordinator.code());
    loop {
        client.runtime.sleep(check_interval(inner)).await;
        client.coordinator_failed(group, &moved).await;

        // A look-up gets as long as a heartbeat. The next one goes to another broker.
        let current = wait_for_heartbeat(inner, group, client.find_coordinator(group)).await;
        if current.is_ok_and(|current| current != *before) {
            return moved;
        }
    }
}

/// Looks the coordinator up again next time if an answer suggests that it has changed.
async fn forget_coordinator(client: &Client, group: &str, error: Option<&ClientError>, code: i16) {
    match error {
        Some(error) => client.coordinator_failed(group, error).await,
        None if code != 0 => {
            let error = ClientError::api("", code);
            client.coordinator_failed(group, &error).await;
        }
        None => {}
    }
}

/// Sends a heartbeat to a classic group.
pub(super) async fn heartbeat(inner: &Inner, request: HeartbeatRequest) -> Event {
    let group = request.group_id.to_string();
    let answer = async {
        let connection = inner.client.coordinator(&group).await?;
        match connection.call(&request).await?.error_code {
            0 => Ok(()),
            code => Err(ClientError::api("sending a heartbeat", code)),
        }
    };

    let answer = wait_for_heartbeat(inner, &group, answer).await;
    Event::Heartbeat(request.generation_id, answer)
}

/// Sends a heartbeat to a consumer group.
pub(super) async fn consumer_heartbeat(
    inner: &Inner,
    request: &ConsumerGroupHeartbeatRequest,
) -> Result<ConsumerGroupHeartbeatResponse, ClientError> {
    let group = &*request.group_id;
    let answer = async {
        let reply = inner.client.coordinator(group).await?.call(request).await?;
        let what = || format!("sending a heartbeat to group {group:?}");
        check(what, reply.error_code, reply.error_message.as_ref())?;
        Ok(reply)
    };
    wait_for_heartbeat(inner, group, answer).await
}

/// Without an answer within a third of the session timeout, another coordinator is looked for.
async fn wait_for_heartbeat<T>(
    inner: &Inner,
    group: &str,
    answer: impl Future<Output = Result<T, ClientError>>,
) -> Result<T, ClientError> {
    let max = inner.config.session_timeout / 3;
    let answer = match inner.client.runtime.timeout(max, answer).await {
        Ok(answer) => answer,
        Err(_) => {
            let what = format!("no answer to a heartbeat within {max:?}");
            Err(RpcError::TimedOut { what }.into())
        }
    };
    if let Err(error) = &answer {
        inner.client.coordinator_failed(group, error).await;
    }

    answer
}

/// Leaves a consumer group.
pub(super) async fn consumer_leave(inner: &Inner, request: ConsumerGroupHeartbeatRequest) {
    let mut retry = inner
        .client
        .retry_change(format!("leaving group {:?}", &*request.group_id));
    while let Err(error) = consumer_heartbeat(inner, &request).await {
        if let Err(error) = retry.after(error, None).await {
            tracing::debug!("{error}");
            return;
        }

        // A static member joins again with the same id, and a late request would end that
        // membership.
        let outside = Standing::Member {
            identity: None,
            is_settled: true,
        };
        let is_static = request.instance_id.is_some();
        if is_static && inner.standing.with(|standing| *standing != outside).await {
            return;
        }
    }
}

/// Looks up the names of `topics`. Those that the broker does not know are left out.
pub(super) async fn resolve(inner: &Inner, topics: BTreeSet<TopicId>) -> Event {
    let topics = topics.into_iter().map(|topic_id| MetadataRequestTopic {
        topic_id,
        name: None,
        ..Default::default()
    });
    let request = MetadataRequest {
        topics: Some(topics.collect()),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    };

    let found = match inner.client.call_any(&request).await {
        Ok(reply) => reply.topics,
        Err(error) => {
            tracing::debug!("a consumer cannot look up the names of its topics: {error}");
            Vec::new()
        }
    };

    let mut names = BTreeMap::new();
    for topic in found {
        let Some(Ok(name)) = topic.name.as_deref().map(TopicName::new) else {
            continue;
        };

        // The client may know an earlier topic of this name.
        inner.client.mark_stale(&name).await;
        names.insert(topic.topic_id, name);
    }

    Event::Resolved(names)
}

/// Leaves the group, so that the others need not wait for the session timeout.
pub(super) async fn leave(inner: &Inner, request: LeaveGroupRequest) {
    let group = request.group_id.to_string();
    let mut retry = inner
        .client
        .retry_change(format!("leaving group {group:?}"));
    loop {
        let answer = async {
            let connection = inner.client.coordinator(&group).await?;
            let version = connection.versions().pick::<LeaveGroupRequest>()?;
            let mut request = request.clone();
            if version < SEVERAL_MEMBERS_SINCE {
                let member = request.members.pop();
                request.member_id = member.map(|member| member.member_id).unwrap_or_default();
            }

            match connection.call_at(version, &request).await?.error_code {
                0 => Ok(()),
                code => Err(ClientError::api("leaving the group", code)),
            }
        };
        let Err(error) = answer.await else { return };

        inner.client.coordinator_failed(&group, &error).await;
        if let Err(error) = retry.after(error, None).await {
            tracing::debug!("{error}");
            return;
        }
    }
}

/// Counts the partitions of `topics`. Tries until it succeeds, because the whole group waits for
/// its leader.
pub(super) async fn count(inner: &Inner, topics: BTreeSet<TopicName>) -> Event {
    let client = &inner.client;
    let mut failures = 0;
    loop {
        let (counts, stale) = client.partition_counts(&topics).await;
        if stale.is_empty() {
            return Event::Counted(topics, counts);
        }

        let create = client.config.allow_auto_create_topics;
        match client.ask_metadata(Some(&stale), create).await {
            // The topics that are still unknown do not exist.
            Ok(_) => {
                let (counts, _) = client.partition_counts(&topics).await;
                return Event::Counted(topics, counts);
            }
            Err(error) => {
                inner.report_denial(&error);
                tracing::debug!("the leader of a group cannot count partitions: {error}");
            }
        }

        if inner.control.with(|control| control.is_closed).await {
            // The driver has ended, so nobody reads this event.
            return Event::Timer;
        }

        let random = client.runtime.entropy.next_u64();
        let config = &client.config;
        let wait = backoff(
            config.retry_backoff,
            config.retry_backoff_max,
            failures,
            random,
        );
        client.runtime.sleep(wait).await;
        failures += 1;
    }
}

/// Refreshes the metadata of `topics`.
pub(super) async fn refresh(inner: &Inner, topics: &[TopicName]) {
    let create = inner.client.config.allow_auto_create_topics;
    let answer = inner.client.ask_metadata(Some(topics), create).await;
    if let Err(error) = answer.and_then(|(_, errors)| forbidden_topic(&errors)) {
        inner.report_denial(&error);
        tracing::debug!("the leader of a group cannot look for new partitions: {error}");
    }
}

/// All topics that `matches` selects, except internal ones. `None`: ask again later.
pub(super) async fn matching_topics(
    inner: &Inner,
    matches: &(dyn Fn(&TopicName) -> bool + Send + Sync),
) -> Option<BTreeSet<TopicName>> {
    let reply = match inner.client.ask_metadata(None, false).await {
        Ok((reply, _)) => reply,
        Err(error) => {
            inner.report_denial(&error);
            tracing::debug!("a consumer cannot list the topics: {error}");
            return None;
        }
    };

    let mut topics = BTreeSet::new();
    for topic in &reply.topics {
        if topic.is_internal || topic.error_code != 0 {
            continue;
        }
        if let Some(Ok(name)) = topic.name.as_deref().map(TopicName::new)
            && matches(&name)
        {
            topics.insert(name);
        }
    }

    Some(topics)
}
