//! Load for the coordinators of groups, with a connection for each member, as real consumers have.
//! It fetches no records. Run it with `cargo bench -p milena --bench group_load -- ARGUMENTS`:
//!
//! - `commits HOST:PORT TOPIC CLIENTS SECONDS`: each client commits offsets, one after the other,
//!   in its own group. Prints the number of acknowledged commits.
//! - `members HOST:PORT TOPIC GROUPS MEMBERS`: prints the seconds until all members have joined.
//!   Then sends heartbeats until standard input ends, and prints how many were sent and how many
//!   failed.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::disallowed_macros,
    clippy::print_stdout,
    reason = "benchmarks use real time and real connections, and print results"
)]

use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use milena_host::{Host, HostOptions};
use milena_rpc::{RpcClient, RpcConfig};
use milena_runtime::sync::{Semaphore, mpsc};
use milena_runtime::{Lane, Runtime};
use milena_types::ErrorCode;
use milena_wire::messages::consumer_protocol_subscription::ConsumerProtocolSubscription;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
use milena_wire::{Request, Str, encode};

/// The defaults of Kafka's consumers.
const HEARTBEAT: Duration = Duration::from_secs(3);
const SESSION_TIMEOUT_MS: i32 = 45_000;
const REBALANCE_TIMEOUT_MS: i32 = 300_000;
/// Groups that join at the same time; more would only measure how long the connections wait.
const JOINING_MAX: usize = 100;
/// The newest version with topic names instead of ids.
const OFFSET_COMMIT_VERSION: i16 = 9;
const RETRY: Duration = Duration::from_millis(100);

/// One connection to the server, which must coordinate all groups.
struct Member {
    runtime: Runtime,
    connection: RpcClient,
    group: Str,
    topic: Str,
}

impl Member {
    async fn connect(runtime: &Runtime, address: &str, group: String, topic: &str) -> Member {
        let (host, port) = address.rsplit_once(':').expect("an address is HOST:PORT");
        let port = port.parse().expect("a port is a number");

        // a JoinGroup request is answered when all members have joined
        let config = RpcConfig {
            request_timeout: Duration::from_secs(600),
            connect_timeout: Duration::from_secs(60),
            ..RpcConfig::new("group-load")
        };
        let connection = RpcClient::connect_with(runtime, host, port, &config).await;
        let connection = connection.expect("the server accepts connections");
        Member {
            runtime: runtime.clone(),
            connection,
            group: group.into(),
            topic: topic.to_owned().into(),
        }
    }

    async fn call<R: Request>(&self, request: &R) -> R::Response {
        self.connection
            .call(request)
            .await
            .expect("the server answers")
    }

    /// Joins the group until its members are complete. Returns the member id and the generation.
    async fn join(&self, members: usize) -> (Str, i32) {
        let mut id = Str::default();
        loop {
            let protocol = JoinGroupRequestProtocol {
                name: "range".into(),
                metadata: subscription(&self.topic),
                ..JoinGroupRequestProtocol::default()
            };

            let request = JoinGroupRequest {
                group_id: self.group.clone(),
                session_timeout_ms: SESSION_TIMEOUT_MS,
                rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
                member_id: id.clone(),
                protocol_type: "consumer".into(),
                protocols: vec![protocol],
                ..JoinGroupRequest::default()
            };
            let joined = self.call(&request).await;
            id = joined.member_id.clone();

            if joined.error_code != ErrorCode::None.code() {
                if joined.error_code != ErrorCode::MemberIdRequired.code() {
                    // the coordinator may still be loading, or have forgotten this member
                    id = Str::default();
                    self.runtime.sleep(RETRY).await;
                }
                continue;
            }

            let leads = joined.leader == joined.member_id;
            let assignments = joined
                .members
                .iter()
                .map(|member| SyncGroupRequestAssignment {
                    member_id: member.member_id.clone(),
                    // the size of the group, so that all members know it
                    assignment: Bytes::from(joined.members.len().to_string()),
                    ..SyncGroupRequestAssignment::default()
                });

            let request = SyncGroupRequest {
                group_id: self.group.clone(),
                generation_id: joined.generation_id,
                member_id: id.clone(),
                protocol_type: Some("consumer".into()),
                protocol_name: Some("range".into()),
                assignments: if leads {
                    assignments.collect()
                } else {
                    Vec::new()
                },
                ..SyncGroupRequest::default()
            };
            let synced = self.call(&request).await;
            let complete = synced.assignment == members.to_string().as_bytes();
            if synced.error_code == ErrorCode::None.code() && complete {
                return (id, joined.generation_id);
            }

            if synced.error_code == ErrorCode::None.code() {
                self.until_rebalance(&id, joined.generation_id).await;
            }
        }
    }

    async fn heartbeat(&self, id: &Str, generation: i32) -> i16 {
        let heartbeat = HeartbeatRequest {
            group_id: self.group.clone(),
            generation_id: generation,
            member_id: id.clone(),
            ..HeartbeatRequest::default()
        };
        self.call(&heartbeat).await.error_code
    }

    async fn until_rebalance(&self, id: &Str, generation: i32) {
        while self.heartbeat(id, generation).await == ErrorCode::None.code() {
            self.runtime.sleep(RETRY).await;
        }
    }

    /// Commits offsets until `end`, and returns how many were acknowledged.
    async fn commit(&self, end: Instant) -> u64 {
        let mut acknowledged = 0;
        while Instant::now() < end {
            let partition = OffsetCommitRequestPartition {
                committed_offset: i64::try_from(acknowledged).expect("fewer than 2^63 commits"),
                committed_leader_epoch: -1,
                ..OffsetCommitRequestPartition::default()
            };
            let topic = OffsetCommitRequestTopic {
                name: self.topic.clone(),
                partitions: vec![partition],
                ..OffsetCommitRequestTopic::default()
            };
            let request = OffsetCommitRequest {
                group_id: self.group.clone(),
                generation_id_or_member_epoch: -1,
                topics: vec![topic],
                ..OffsetCommitRequest::default()
            };
            let answer = self
                .connection
                .call_at(OFFSET_COMMIT_VERSION, &request)
                .await;

            let answer = answer.expect("the server answers");
            if answer.topics[0].partitions[0].error_code == ErrorCode::None.code() {
                acknowledged += 1;
            } else {
                self.runtime.sleep(RETRY).await;
            }
        }

        acknowledged
    }
}

/// The subscription of a consumer to one topic.
fn subscription(topic: &Str) -> Bytes {
    const VERSION: i16 = 0;

    let value = ConsumerProtocolSubscription {
        topics: vec![topic.clone()],
        ..ConsumerProtocolSubscription::default()
    };
    let value = encode(&value, VERSION).expect("version 0 has all fields that are set");
    Bytes::from([&VERSION.to_be_bytes()[..], &value].concat())
}

/// Runs `clients` that commit. The first commit of each is not counted: it waits for the
/// coordinator.
async fn commits(runtime: &Runtime, address: &str, topic: &str, clients: usize, span: Duration) {
    let mut members = Vec::new();
    for number in 0..clients {
        let member = Member::connect(runtime, address, format!("commits-{number}"), topic).await;
        while member
            .commit(Instant::now() + Duration::from_millis(1))
            .await
            == 0
        {}
        members.push(member);
    }

    let total = Arc::new(AtomicU64::new(0));
    let end = Instant::now() + span;

    let (done, mut running) = mpsc::channel::<()>(1);
    for member in members {
        let total = Arc::clone(&total);
        let done = done.clone();
        runtime.spawn(Lane::Data, "commits", async move {
            total.fetch_add(member.commit(end).await, Ordering::Relaxed);
            drop(done);
        });
    }

    drop(done);
    running.recv().await;
    println!("{}", total.load(Ordering::Relaxed));
}

/// Runs `groups` whose members only send heartbeats.
async fn members(runtime: &Runtime, address: &str, topic: &str, groups: usize, each: usize) {
    let began = Instant::now();
    let joining = Arc::new(Semaphore::new(JOINING_MAX * each));
    let joined = Arc::new(AtomicUsize::new(0));
    let beats = Arc::new(AtomicU64::new(0));
    let failed = Arc::new(AtomicU64::new(0));

    for number in 0..groups * each {
        // in order, so that the members of a group join together
        let slot = Arc::clone(&joining)
            .acquire_owned()
            .await
            .expect("the semaphore stays open");

        let member =
            Member::connect(runtime, address, format!("group-{}", number / each), topic).await;
        let runtime = runtime.clone();
        let joined = Arc::clone(&joined);
        let beats = Arc::clone(&beats);
        let failed = Arc::clone(&failed);
        member
            .runtime
            .clone()
            .spawn(Lane::Data, "member", async move {
                let (mut id, mut generation) = member.join(each).await;
                drop(slot);
                joined.fetch_add(1, Ordering::Relaxed);

                loop {
                    runtime.sleep(HEARTBEAT).await;
                    beats.fetch_add(1, Ordering::Relaxed);
                    if member.heartbeat(&id, generation).await != ErrorCode::None.code() {
                        failed.fetch_add(1, Ordering::Relaxed);
                        (id, generation) = member.join(each).await;
                    }
                }
            });
    }

    while joined.load(Ordering::Relaxed) < groups * each {
        runtime.sleep(RETRY).await;
    }

    println!("{:.1}", began.elapsed().as_secs_f64());
    runtime
        .blocking(|| std::io::stdin().read_to_end(&mut Vec::new()))
        .await
        .expect("standard input can be read");
    println!(
        "{} {}",
        beats.load(Ordering::Relaxed),
        failed.load(Ordering::Relaxed)
    );
}

fn main() {
    // cargo adds `--bench`
    let arguments: Vec<String> = std::env::args()
        .skip(1)
        .filter(|argument| argument != "--bench")
        .collect();
    let [what, address, topic, first, second] = &arguments[..] else {
        println!(
            "usage: group_load commits|members HOST:PORT TOPIC CLIENTS SECONDS|GROUPS MEMBERS"
        );
        return;
    };

    let number = |text: &String| text.parse::<usize>().expect("a number");
    let first = number(first);
    let second = number(second);
    let host = Host::new(HostOptions::default()).expect("the system has threads");
    let runtime = host.runtime();

    match &what[..] {
        "commits" => {
            let span = Duration::from_secs(second as u64);
            host.block_on(commits(&runtime, address, topic, first, span));
        }
        _ => host.block_on(members(&runtime, address, topic, first, second)),
    }
}
