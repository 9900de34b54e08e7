//! Answers that need a cluster: those of followers, about followers, and for followers of the quorum.

use milena_batch::Batch;
use milena_wire::Request;
use milena_wire::messages::create_topics_request::CreatableReplicaAssignment;

use super::*;
use crate::support::cluster::{Cluster, random_id, wait_for};
use crate::support::{Ask, rpc, wait_until};

/// The indexes of the nodes. Their ids are higher by one.
const LEADER: usize = 0;
const FOLLOWER: usize = 1;

fn start(name: &str, indexes: &[usize]) -> Cluster {
    // The long session keeps a busy machine from changing the leader.
    let mut cluster = Cluster::new(name, &["broker,controller", "broker"], |_, ports| {
        let port = ports[LEADER];
        format!("controller.quorum.voters=1@127.0.0.1:{port}\nbroker.session.timeout.ms=30000")
    });
    cluster.format_all(&[&format!("--cluster-id={}", random_id())]);
    cluster.start(indexes);
    cluster
}

fn with_replicated_topic(name: &str) -> Cluster {
    let cluster = start(name, &[LEADER, FOLLOWER]);
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: TOPIC.into(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![CreatableReplicaAssignment {
                broker_ids: vec![1, 2],
                ..Default::default()
            }],
            ..Default::default()
        }],
        timeout_ms: TIMEOUT_MS,
        ..Default::default()
    };
    assert_eq!(call(&cluster, LEADER, 7, &request).topics[0].error_code, 0);
    cluster
}

fn call<R: Request>(cluster: &Cluster, index: usize, version: i16, request: &R) -> R::Response {
    let host = crate::support::host();
    let client = rpc::connect(&host, &cluster.address(index), "replicas");
    host.block_on(client.answer_at(version, request))
}

#[test]
fn a_follower_lists_offsets_only_for_the_debugging_replica() {
    let cluster = with_replicated_topic("versions-follower");
    let latest = |replica_id| {
        let mut request = rpc::list_offsets(TOPIC, -1);
        request.replica_id = replica_id;
        let reply = call(&cluster, FOLLOWER, 7, &request);
        let answer = &reply.topics[0].partitions[0];
        (answer.error_code, answer.offset)
    };

    wait_until("the follower answers", || latest(-2) == (0, 0));
    assert_eq!(latest(-1), (ErrorCode::NotLeaderOrFollower.code(), -1));
}

#[test]
fn only_version_0_of_metadata_leaves_out_a_stopped_replica() {
    let mut cluster = with_replicated_topic("versions-stopped-replica");
    cluster.stop(FOLLOWER);

    let request = rpc::metadata(&[TOPIC]);
    let replicas = |version| {
        let mut reply = wait_for("the follower is fenced", || {
            let reply = call(&cluster, LEADER, version, &request);
            (reply.brokers.len() == 1).then_some(reply)
        });
        let partition = reply.topics[0].partitions.remove(0);
        (partition.error_code, partition.replica_nodes)
    };
    assert_eq!(
        replicas(0),
        (ErrorCode::ReplicaNotAvailable.code(), vec![1])
    );
    assert_eq!(replicas(1), (0, vec![1, 2]));
}

#[test]
fn a_fetch_of_the_metadata_log_gets_the_batches_that_fit_and_at_least_one() {
    let cluster = start("versions-quorum-fetch", &[LEADER]);
    let (_, quorum) = cluster.quorum();

    let batch_sizes = |max_bytes: usize| {
        let request = FetchRequest {
            max_bytes: max_bytes.try_into().unwrap(),
            topics: vec![FetchTopic {
                topic_id: TopicId::ONE,
                partitions: vec![FetchPartition {
                    current_leader_epoch: quorum.topics[0].partitions[0].leader_epoch,
                    last_fetched_epoch: 0,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        let mut reply = cluster.ask(LEADER, &request).unwrap();
        let answer = reply.responses[0].partitions.remove(0);
        assert_eq!(answer.error_code, 0);

        let mut bytes = answer.records.and_then(Records::into_bytes).unwrap();
        let mut sizes = Vec::new();
        while !bytes.is_empty() {
            let batch = Batch::split_first(&mut bytes)
                .unwrap()
                .expect("it is whole");
            sizes.push(batch.header.total_len());
        }
        sizes
    };

    let all = batch_sizes(1 << 20);
    assert!(all.len() > 2, "{all:?}");
    assert_eq!(batch_sizes(all[0] + all[1]), all[..2]);
    assert_eq!(batch_sizes(1), all[..1]);
}
