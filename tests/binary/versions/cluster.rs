//! Tests of the APIs that describe and change the cluster, at every version, with a single node. A
//! newly advertised API without a test fails here.

use milena_rpc::RpcClient;
use milena_types::{ErrorCode, Uuid};
use milena_wire::messages::add_raft_voter_request::{AddRaftVoterRequest, Listener};
use milena_wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use milena_wire::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::create_partitions_request::{
    CreatePartitionsRequest, CreatePartitionsTopic,
};
use milena_wire::messages::describe_cluster_request::DescribeClusterRequest;
use milena_wire::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use milena_wire::messages::describe_topic_partitions_request::{
    Cursor, DescribeTopicPartitionsRequest, TopicRequest,
};
use milena_wire::messages::elect_leaders_request::{ElectLeadersRequest, TopicPartitions};
use milena_wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use milena_wire::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use milena_wire::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use milena_wire::messages::unregister_broker_request::UnregisterBrokerRequest;
use milena_wire::messages::unregister_controller_request::UnregisterControllerRequest;
use milena_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use milena_wire::{ApiKey, Str};

use super::{TIMEOUT_MS, TOPIC, admin, create, groups, produce, transactions, with_connection};
use crate::support::{Ask, cluster};

/// These APIs are tested at every version in other files.
const ELSEWHERE: [ApiKey; 11] = [
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::ListOffsets,
    ApiKey::Metadata,
    ApiKey::ApiVersions,
    ApiKey::CreateTopics,
    ApiKey::DeleteTopics,
    ApiKey::DeleteRecords,
    ApiKey::InitProducerId,
    ApiKey::DescribeConfigs,
    ApiKey::IncrementalAlterConfigs,
];

#[test]
fn every_version_of_all_other_advertised_apis() {
    with_connection("versions-cluster", async |client| {
        let id = create(&client, TOPIC, 7).await;
        assert_eq!(produce(&client, id, 9, -1).await, 0);
        let advertised = client.answer_at(0, &ApiVersionsRequest::default()).await;

        let advertised: Vec<ApiKey> = ApiKey::ALL
            .iter()
            .copied()
            .filter(|key| {
                advertised
                    .api_keys
                    .iter()
                    .any(|api| api.api_key == key.code())
            })
            .collect();

        let elsewhere = [
            &ELSEWHERE[..],
            &groups::ASKED,
            &super::share::ASKED,
            &super::share_state::ASKED,
            &super::streams::ASKED,
            &transactions::ASKED,
        ]
        .concat();

        assert!(
            elsewhere
                .iter()
                .chain(&admin::ASKED)
                .all(|key| advertised.contains(key))
        );

        for key in advertised
            .into_iter()
            .filter(|key| !elsewhere.contains(key))
        {
            for version in key.versions() {
                #[allow(
                    clippy::disallowed_macros,
                    reason = "the output shows which version failed"
                )]
                {
                    println!("{} version {version}", key.name());
                }

                ask(&client, key, version).await;
            }
        }
    });
}

async fn ask(client: &RpcClient, key: ApiKey, version: i16) {
    match key {
        ApiKey::OffsetForLeaderEpoch => offset_for_leader_epoch(client, version).await,
        ApiKey::CreatePartitions => create_partitions(client, version).await,
        ApiKey::ElectLeaders => elect_leaders(client, version).await,
        ApiKey::UnregisterBroker => unregister_broker(client, version).await,
        ApiKey::UnregisterController => unregister_controller(client, version).await,
        ApiKey::UpdateFeatures => update_features(client, version).await,
        ApiKey::AlterPartitionReassignments => alter_reassignments(client, version).await,
        ApiKey::ListPartitionReassignments => list_reassignments(client, version).await,
        ApiKey::DescribeCluster => describe_cluster(client, version).await,
        ApiKey::DescribeQuorum => describe_quorum(client, version).await,
        ApiKey::DescribeTopicPartitions => describe_topic_partitions(client, version).await,
        ApiKey::DescribeLogDirs => describe_log_dirs(client, version).await,
        ApiKey::AlterReplicaLogDirs => alter_replica_log_dirs(client, version).await,
        ApiKey::AddRaftVoter => add_raft_voter(client, version).await,
        ApiKey::RemoveRaftVoter => remove_raft_voter(client, version).await,
        other => admin::ask(client, other, version).await,
    }
}

async fn offset_for_leader_epoch(client: &RpcClient, version: i16) {
    let partition = |leader_epoch| OffsetForLeaderPartition {
        partition: 0,
        current_leader_epoch: -1,
        leader_epoch,
        ..Default::default()
    };
    let topic = OffsetForLeaderTopic {
        topic: Str::from(TOPIC),
        partitions: vec![partition(0)],
        ..Default::default()
    };
    let request = OffsetForLeaderEpochRequest {
        replica_id: -1,
        topics: vec![topic],
        ..Default::default()
    };
    let reply = client.answer_at(version, &request).await;
    let answer = &reply.topics[0].partitions[0];
    assert_eq!(
        (answer.error_code, answer.leader_epoch, answer.end_offset),
        (0, 0, 1)
    );
}

async fn create_partitions(client: &RpcClient, version: i16) {
    let ask = async |count, validate_only| {
        let topic = CreatePartitionsTopic {
            name: Str::from(TOPIC),
            count,
            assignments: None,
            ..Default::default()
        };
        let request = CreatePartitionsRequest {
            topics: vec![topic],
            timeout_ms: TIMEOUT_MS,
            validate_only,
            ..Default::default()
        };
        client.answer_at(version, &request).await.results[0].error_code
    };

    let count = i32::from(version) + 2;
    assert_eq!(ask(count, true).await, 0);
    assert_eq!(
        ask(count, false).await,
        0,
        "validation does not create partitions"
    );
    assert_eq!(
        ask(count, false).await,
        ErrorCode::InvalidPartitions.code(),
        "the topic already has that many"
    );
}

async fn elect_leaders(client: &RpcClient, version: i16) {
    let topic = TopicPartitions {
        topic: Str::from(TOPIC),
        partitions: vec![0],
        ..Default::default()
    };
    let request = ElectLeadersRequest {
        election_type: 0,
        topic_partitions: Some(vec![topic]),
        timeout_ms: TIMEOUT_MS,
        ..Default::default()
    };
    let reply = client.answer_at(version, &request).await;
    let answer = &reply.replica_election_results[0].partition_result[0];
    assert_eq!(
        (reply.error_code, answer.error_code),
        (0, ErrorCode::ElectionNotNeeded.code())
    );
}

async fn unregister_broker(client: &RpcClient, version: i16) {
    let request = UnregisterBrokerRequest {
        broker_id: 7,
        ..Default::default()
    };
    let reply = client.answer_at(version, &request).await;
    assert_eq!(reply.error_code, ErrorCode::BrokerIdNotRegistered.code());
}

async fn unregister_controller(client: &RpcClient, version: i16) {
    let ask = async |controller_id| {
        let request = UnregisterControllerRequest {
            controller_id,
            ..Default::default()
        };
        client.answer_at(version, &request).await.error_code
    };
    assert_eq!(ask(7).await, ErrorCode::ControllerIdNotRegistered.code());
    assert_eq!(
        ask(1).await,
        ErrorCode::InvalidRequest.code(),
        "this controller is the active one"
    );
}

async fn update_features(client: &RpcClient, version: i16) {
    let ask = async |level| {
        // version 0 has another field for downgrades
        let allow_downgrade = version == 0 && level == 0;
        let upgrade_type = if version > 0 && level == 0 { 2 } else { 1 };
        let feature = Str::from("group.version");
        let update = FeatureUpdateKey {
            feature,
            max_version_level: level,
            allow_downgrade,
            upgrade_type,
            ..Default::default()
        };

        let request = UpdateFeaturesRequest {
            feature_updates: vec![update],
            timeout_ms: TIMEOUT_MS,
            ..Default::default()
        };
        let reply = client.answer_at(version, &request).await;
        assert_eq!(
            reply.results.len(),
            usize::from(version < 2),
            "from version 2 on there is one result for all"
        );
        assert!(
            reply
                .results
                .iter()
                .all(|result| result.error_code == reply.error_code)
        );
        reply.error_code
    };
    assert_eq!([ask(0).await, ask(1).await], [0, 0]);
    assert_eq!(ask(7).await, ErrorCode::InvalidUpdateVersion.code());
}

async fn alter_reassignments(client: &RpcClient, version: i16) {
    let ask = async |replicas: Option<Vec<i32>>| {
        let partition = ReassignablePartition {
            partition_index: 0,
            replicas,
            ..Default::default()
        };
        let topic = ReassignableTopic {
            name: Str::from(TOPIC),
            partitions: vec![partition],
            ..Default::default()
        };
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: TIMEOUT_MS,
            topics: vec![topic],
            ..Default::default()
        };
        let reply = client.answer_at(version, &request).await;
        assert_eq!(reply.error_code, 0);
        reply.responses[0].partitions[0].error_code
    };
    assert_eq!(ask(Some(vec![1])).await, 0, "the replica is already there");
    assert_eq!(
        ask(Some(vec![7])).await,
        ErrorCode::InvalidReplicaAssignment.code()
    );
    assert_eq!(ask(None).await, ErrorCode::NoReassignmentInProgress.code());
}

async fn list_reassignments(client: &RpcClient, version: i16) {
    let request = ListPartitionReassignmentsRequest {
        timeout_ms: TIMEOUT_MS,
        topics: None,
        ..Default::default()
    };
    let reply = client.answer_at(version, &request).await;
    assert_eq!((reply.error_code, reply.topics.len()), (0, 0));
}

async fn describe_cluster(client: &RpcClient, version: i16) {
    let reply = client
        .answer_at(version, &DescribeClusterRequest::default())
        .await;
    let brokers: Vec<i32> = reply
        .brokers
        .iter()
        .map(|broker| broker.broker_id)
        .collect();
    assert_eq!(
        (reply.error_code, reply.controller_id, brokers),
        (0, 1, vec![1])
    );
    assert_eq!(reply.cluster_id.len(), 22, "the id has Kafka's format");
}

async fn describe_quorum(client: &RpcClient, version: i16) {
    let reply = client.answer_at(version, &cluster::describe_quorum()).await;
    let quorum = &reply.topics[0].partitions[0];
    let voters: Vec<i32> = quorum
        .current_voters
        .iter()
        .map(|voter| voter.replica_id)
        .collect();
    assert_eq!(
        (quorum.error_code, quorum.leader_id, voters),
        (0, 1, vec![1])
    );
    assert!(quorum.high_watermark > 0);
    assert_eq!(reply.nodes.len(), usize::from(version >= 2));
}

async fn describe_topic_partitions(client: &RpcClient, version: i16) {
    let topics = |names: &[&str]| -> Vec<TopicRequest> {
        names
            .iter()
            .map(|name| TopicRequest {
                name: Str::copy_from(name),
                ..Default::default()
            })
            .collect()
    };

    let ask = async |topics, cursor: Option<(&str, i32)>| {
        let cursor = cursor.map(|(topic, partition_index)| Cursor {
            topic_name: Str::copy_from(topic),
            partition_index,
            ..Default::default()
        });
        let request = DescribeTopicPartitionsRequest {
            topics,
            response_partition_limit: 2,
            cursor,
            ..Default::default()
        };
        client.answer_at(version, &request).await
    };

    let mut met = Vec::new();
    let mut next = Some(0);
    while let Some(begin) = next {
        // the first page has no cursor; each other page starts at the cursor of the previous one
        let page = ask(topics(&[TOPIC]), (begin > 0).then_some((TOPIC, begin))).await;
        let partitions = &page.topics[0].partitions;
        assert!(
            (1..=2).contains(&partitions.len()),
            "a page respects its limit"
        );

        for partition in partitions {
            assert_eq!(
                (partition.leader_id, partition.isr_nodes.as_slice()),
                (1, &[1][..])
            );
            assert_eq!(partition.eligible_leader_replicas.as_deref(), Some(&[][..]));
            met.push(partition.partition_index);
        }

        next = page.next_cursor.map(|cursor| cursor.partition_index);
    }

    assert!(
        met.len() > 2 && met.iter().copied().eq(0..met.len() as i32),
        "each partition is returned once: {met:?}"
    );

    let of_all = ask(Vec::new(), Some(("a", 7))).await;
    assert_eq!(
        of_all.topics[0].partitions[0].partition_index, 0,
        "the cursor may name a deleted topic"
    );

    let unknown = ask(topics(&["no-such", "n/a"]), None).await;
    let codes: Vec<i16> = unknown
        .topics
        .iter()
        .map(|topic| topic.error_code)
        .collect();
    let due = [
        ErrorCode::InvalidTopicException,
        ErrorCode::UnknownTopicOrPartition,
    ];
    assert_eq!(codes, due.map(ErrorCode::code));

    for wrong in [("another", 0), (TOPIC, -1)] {
        let refused = ask(topics(&[TOPIC]), Some(wrong)).await;
        assert_eq!(
            refused.topics[0].error_code,
            ErrorCode::InvalidRequest.code()
        );
    }
}

async fn describe_log_dirs(client: &RpcClient, version: i16) {
    let request = DescribeLogDirsRequest {
        topics: None,
        ..Default::default()
    };
    let reply = client.answer_at(version, &request).await;
    let directory = &reply.results[0];
    let topic = directory
        .topics
        .iter()
        .find(|topic| topic.name.as_str() == TOPIC)
        .expect("the topic is in this directory");
    let first = topic
        .partitions
        .iter()
        .find(|partition| partition.partition_index == 0)
        .expect("the partition is in this directory");
    assert!(first.partition_size > 0 && !first.is_future_key);
    assert_eq!(
        directory.usable_bytes > 0,
        version >= 4,
        "available since KIP-827"
    );
}

async fn alter_replica_log_dirs(client: &RpcClient, version: i16) {
    let known = DescribeLogDirsRequest {
        topics: None,
        ..Default::default()
    };
    let here = client.answer(&known).await.results[0].log_dir.clone();

    let ask = async |path: &str, topic: &str, partition| {
        let topic = AlterReplicaLogDirTopic {
            name: Str::copy_from(topic),
            partitions: vec![partition],
            ..Default::default()
        };
        let dir = AlterReplicaLogDir {
            path: Str::copy_from(path),
            topics: vec![topic],
            ..Default::default()
        };
        let request = AlterReplicaLogDirsRequest {
            dirs: vec![dir],
            ..Default::default()
        };
        let reply = client.answer_at(version, &request).await;
        reply.results[0].partitions[0].error_code
    };

    assert_eq!(
        ask(&here, TOPIC, 0).await,
        0,
        "the replica is already there"
    );
    assert_eq!(
        ask("/nowhere", TOPIC, 0).await,
        ErrorCode::LogDirNotFound.code()
    );
    assert_eq!(
        ask(&here, "nobody", 0).await,
        ErrorCode::UnknownTopicOrPartition.code()
    );
    assert_eq!(
        ask(&here, TOPIC, 99).await,
        ErrorCode::UnknownTopicOrPartition.code()
    );
}

async fn add_raft_voter(client: &RpcClient, version: i16) {
    let listener = Listener {
        name: Str::from("CONTROLLER"),
        host: Str::from("localhost"),
        port: 9,
        ..Default::default()
    };

    let request = AddRaftVoterRequest {
        cluster_id: None,
        timeout_ms: TIMEOUT_MS,
        voter_id: 1,
        voter_directory_id: Uuid::ONE,
        listeners: vec![listener],
        ..Default::default()
    };

    let reply = client.answer_at(version, &request).await;
    assert_eq!(
        reply.error_code,
        ErrorCode::DuplicateVoter.code(),
        "{reply:?}"
    );
}

async fn remove_raft_voter(client: &RpcClient, version: i16) {
    let told = client.answer(&cluster::describe_quorum()).await;
    let only = &told.topics[0].partitions[0].current_voters[0];
    let request = RemoveRaftVoterRequest {
        cluster_id: None,
        voter_id: only.replica_id,
        voter_directory_id: only.replica_directory_id,
        ..Default::default()
    };
    let reply = client.answer_at(version, &request).await;
    assert_eq!(
        reply.error_code,
        ErrorCode::VoterNotFound.code(),
        "the only voter cannot be removed: {reply:?}"
    );
}
