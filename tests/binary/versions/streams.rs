//! Every version of the APIs for streams groups.

use std::time::{Duration, Instant};

use milena_rpc::RpcClient;
use milena_runtime::Runtime;
use milena_types::ErrorCode;
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::streams_group_describe_request::StreamsGroupDescribeRequest;
use milena_wire::messages::streams_group_heartbeat_request::{
    StreamsGroupHeartbeatRequest, Subtopology, TopicInfo, Topology,
};
use milena_wire::messages::streams_group_heartbeat_response::StreamsGroupHeartbeatResponse as Response;
use milena_wire::messages::streams_group_topology_description_update_request::StreamsGroupTopologyDescriptionUpdateRequest;
use milena_wire::{ApiKey, Str};

use super::{PATIENCE, TOPIC, connect, create, with_settings};
use crate::support::Ask;

/// The APIs that are tested here.
pub(super) const ASKED: [ApiKey; 3] = [
    ApiKey::StreamsGroupHeartbeat,
    ApiKey::StreamsGroupDescribe,
    ApiKey::StreamsGroupTopologyDescriptionUpdate,
];

/// Joins `group`, whose changelog topic has the same name, until the reply `is_expected`.
async fn join_until(
    (runtime, client, version): (&Runtime, &RpcClient, i16),
    (group, replication_factor): (&Str, i16),
    is_expected: impl Fn(&Response) -> bool,
) {
    let part = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec![TOPIC.into()],
        state_changelog_topics: vec![TopicInfo {
            name: group.clone(),
            replication_factor,
            ..Default::default()
        }],
        ..Default::default()
    };

    let request = StreamsGroupHeartbeatRequest {
        group_id: group.clone(),
        member_id: "member".into(),
        rebalance_timeout_ms: 1000,
        topology: Some(Topology {
            subtopologies: vec![part],
            ..Default::default()
        }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    };

    let begun = Instant::now();
    let find = FindCoordinatorRequest {
        key: group.clone(),
        ..Default::default()
    };

    loop {
        client.answer_at(0, &find).await;
        let reply = client.answer_at(version, &request).await;
        if is_expected(&reply) {
            return;
        }

        assert!(begun.elapsed() < PATIENCE, "version {version}: {reply:?}");
        runtime.sleep(Duration::from_millis(20)).await;
    }
}

#[test]
fn every_version_of_the_apis_for_streams_groups() {
    let at_once = [
        "--set",
        "group.streams.initial.rebalance.delay.ms=0",
        "--set",
        "group.streams.assignment.interval.ms=0",
    ];

    with_settings("versions-streams", &at_once, async |runtime, port| {
        let client = connect(&runtime, port, "member").await;
        create(&client, TOPIC, 7).await;

        let update = StreamsGroupTopologyDescriptionUpdateRequest::default();
        let refused = client.answer(&update).await;
        assert_eq!(refused.error_code, ErrorCode::UnsupportedVersion.code());

        for version in ApiKey::StreamsGroupHeartbeat.versions() {
            let line = (&runtime, &client, version);
            let group = Str::from(format!("app-{version}"));

            let has_task = |reply: &Response| {
                reply
                    .active_tasks
                    .iter()
                    .flatten()
                    .any(|ids| ids.partitions == [0])
            };
            join_until(line, (&group, 0), has_task).await;

            let has_reason = |reply: &Response| {
                reply
                    .status
                    .iter()
                    .flatten()
                    .any(|status| status.status_detail.contains("INVALID_REPLICATION_FACTOR"))
            };
            join_until(line, (&"wide".into(), 3), has_reason).await;
        }

        for version in ApiKey::StreamsGroupDescribe.versions() {
            let group_ids = ["app-0", "wide", "missing", ""].map(Str::from).to_vec();
            let request = StreamsGroupDescribeRequest {
                group_ids,
                ..Default::default()
            };
            let groups = client.answer_at(version, &request).await.groups;
            let answers: Vec<_> = groups
                .iter()
                .map(|group| (group.error_code, &*group.group_state))
                .collect();
            let missing = ErrorCode::GroupIdNotFound.code();
            let invalid = ErrorCode::InvalidGroupId.code();
            assert_eq!(
                answers,
                [(0, "Stable"), (0, "NotReady"), (missing, ""), (invalid, "")]
            );
        }
    });
}
