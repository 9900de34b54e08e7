//! Three voters, each with its own disk, that exchange messages through a port in memory (even
//! seeds) or over Kafka's protocol on the simulated network (odd seeds).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::slice::from_ref;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::support::state::{Reader, Truth, follow, frequent_snapshots, put};
use crate::support::{config, record, replay};
use milena_batch::Batch;
use milena_log::{Committer, RecoveryPoints};
use milena_metalog::wire::fetch::FetchLimits;
use milena_metalog::{
    Endpoint, Leadership, MetaFormat, MetaLog, MetaLogConfig, MetaLogError, Peers, QuorumPort,
    ReplicaKey, Reply, RpcPort, RpcPortConfig, SendError, Voter, format,
};
use milena_quorum::{
    BeginQuorumEpochRequest, FetchRequest, LogEnd, Peer, Request, Timeouts, VoteRequest,
};
use milena_rpc::{Call, Limits, RpcClient, Server, Service};
use milena_runtime::{BoxFuture, Lane, Runtime};
use milena_types::{DirectoryId, ErrorCode, NodeId, Offset, Uuid};
use milena_wire::messages::add_raft_voter_request::{AddRaftVoterRequest, Listener};
use milena_wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse};
use milena_wire::{ApiKey, Str};
use milena_world::{CrashDisk, DiskEffect, DiskFault, DiskOp, World, block_on};

type Nodes = Arc<Mutex<BTreeMap<NodeId, MetaLog>>>;

const CLUSTER: &str = "4L6g3nShT-eMCtK--X86sw";
const LISTENER: &str = "CONTROLLER";
const PORT: u16 = 9093;

/// Delivers requests in memory, unless the link between the two machines is blocked.
#[derive(Clone)]
struct Port {
    from: NodeId,
    world: World,
    nodes: Nodes,
}

impl QuorumPort for Port {
    fn ask(
        &self,
        _: Peer,
        endpoints: Vec<Endpoint>,
        request: Request,
    ) -> BoxFuture<'static, Result<Reply, SendError>> {
        let Port { from, world, nodes } = self.clone();
        let to = (1..=3)
            .map(NodeId)
            .find(|id| host(*id) == endpoints[0].host)
            .expect("a voter");

        let is_cut = move || world.is_blocked(&world.node(&host(from)), &world.node(&host(to)));
        Box::pin(async move {
            if is_cut() {
                return Err(SendError::Lost);
            }

            let node = nodes
                .lock()
                .unwrap()
                .get(&to)
                .cloned()
                .ok_or(SendError::Refused)?;

            let reply = node.ask(request).await.ok_or(SendError::Lost)?;
            if is_cut() {
                Err(SendError::Lost)
            } else {
                Ok(reply)
            }
        })
    }
}

/// The controller listener, with the APIs that replicas use.
struct QuorumService(MetaLog, RpcPort);

impl Service for QuorumService {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        if key == ApiKey::ApiVersions {
            Some(key.versions())
        } else {
            milena_metalog::supports(key)
        }
    }

    fn call<'a>(&'a self, request: milena_rpc::Request) -> BoxFuture<'a, Call> {
        if request.key == ApiKey::ApiVersions {
            let served = ApiKey::ALL
                .iter()
                .filter_map(|key| Some((key, self.supports(*key)?)));
            let version = |(key, versions): (&ApiKey, RangeInclusive<i16>)| ApiVersion {
                api_key: key.code(),
                min_version: *versions.start(),
                max_version: *versions.end(),
                ..Default::default()
            };
            let response = ApiVersionsResponse {
                api_keys: served.map(version).collect(),
                ..Default::default()
            };
            return Box::pin(std::future::ready(Call::ready(milena_rpc::Reply::of(
                &request, &response,
            ))));
        }

        let metalog = self.0.clone();
        let port = self.1.clone();
        let reply = async move { milena_metalog::serve(&metalog, &port, request).await };
        Box::pin(std::future::ready(Call::barrier(Box::pin(reply))))
    }
}

fn rpc() -> RpcPortConfig {
    RpcPortConfig {
        cluster_id: CLUSTER.to_owned(),
        listener: LISTENER.to_owned(),
        client_id: "raft-client".to_owned(),
        request_timeout: Duration::from_secs(2),
        fetch_limits: FetchLimits {
            max_wait_ms: 500,
            max_bytes: 8 << 20,
        },
        security: milena_rpc::ClientSecurity::default(),
    }
}

fn host(id: NodeId) -> String {
    format!("node{id}")
}

fn directory(id: i32) -> DirectoryId {
    Uuid::from_entropy(id as u64, 7)
}

fn voter(id: i32) -> Voter {
    Voter {
        key: ReplicaKey {
            id: NodeId(id),
            directory: directory(id),
        },
        endpoints: vec![Endpoint {
            name: LISTENER.into(),
            host: host(NodeId(id)),
            port: PORT,
        }],
        kraft_versions: (0, 1),
    }
}

struct Cluster {
    world: World,
    nodes: Nodes,
    servers: Mutex<BTreeMap<NodeId, Server>>,
    /// Whether the nodes use Kafka's protocol.
    uses_kafka: bool,
    /// Whether their fetches ask for fewer bytes than any batch has.
    has_small_fetches: bool,
    config: MetaLogConfig,
    disks: BTreeMap<NodeId, CrashDisk>,
}

impl Cluster {
    fn new(seed: u64, count: i32) -> Cluster {
        Cluster::with(seed, count, config())
    }

    fn with(seed: u64, count: i32, config: MetaLogConfig) -> Cluster {
        let cluster = Cluster::formatted(seed, count, config, |_| 1..=count);
        for id in 1..=count {
            cluster.start(NodeId(id));
        }

        cluster
    }

    /// Nodes that have not started. `voters_of` gives the voters that a node is formatted with.
    fn formatted(
        seed: u64,
        count: i32,
        config: MetaLogConfig,
        voters_of: impl Fn(i32) -> RangeInclusive<i32>,
    ) -> Cluster {
        let mut cluster = Cluster {
            world: World::shuffled(seed),
            nodes: Nodes::default(),
            servers: Mutex::default(),
            uses_kafka: seed % 2 == 1,
            has_small_fetches: seed % 4 == 3,
            config,
            disks: BTreeMap::new(),
        };

        for id in 1..=count {
            let disk = CrashDisk::of(&cluster.world, &host(NodeId(id)));
            let form = MetaFormat {
                node_id: NodeId(id),
                cluster_id: CLUSTER.into(),
                directory_id: directory(id),
                voters: voters_of(id).map(voter).collect(),
                bootstrap_records: Vec::new(),
            };
            block_on(format(&disk.runtime(), &disk.mount(), form)).unwrap();
            cluster.disks.insert(NodeId(id), disk);
        }

        cluster
    }

    /// Starts a new process on the machine `id`.
    fn start(&self, id: NodeId) {
        self.disks[&id].kill();
        let rt = self.disks[&id].runtime();
        let disk = self.disks[&id].mount();
        let config = MetaLogConfig {
            local: voter(id.get()).key,
            ..self.config.clone()
        };

        let mut port_config = rpc();
        if self.has_small_fetches {
            port_config.fetch_limits.max_bytes = 60;
        }
        let own_port = RpcPort::new(&rt, port_config);
        let peers = Peers {
            port: if self.uses_kafka {
                Arc::new(own_port.clone())
            } else {
                Arc::new(Port {
                    from: id,
                    world: self.world.clone(),
                    nodes: self.nodes.clone(),
                })
            },
            endpoints: voter(id.get()).endpoints,
            configured: Vec::new(),
            bootstrap: (1..=3).flat_map(|id| voter(id).endpoints).collect(),
            names_only_itself: false,
            timeouts: Timeouts::default(),
            auto_join: false,
        };

        let node = block_on(async {
            let points = RecoveryPoints::load(&rt, &disk).await.unwrap();
            let committer = Committer::start(&rt, Lane::Control, disk.clone());
            let checked = MetaLog::check(&rt, &disk, &points, config, Some(peers)).await;
            checked.unwrap().start(&rt, committer).await.unwrap()
        });

        if self.uses_kafka {
            let listener = block_on(rt.network.listen(&host(id), PORT)).unwrap();
            let service = Arc::new(QuorumService(node.clone(), own_port));
            let server = milena_rpc::serve(&rt, LISTENER, listener, service, Limits::default());
            self.servers.lock().unwrap().insert(id, server);
        }

        self.nodes.lock().unwrap().insert(id, node);
    }

    /// Cuts the power of all nodes, which may lose unsynced data, and restarts them on a network
    /// that works.
    fn power_loss(&self) {
        for disk in self.disks.values() {
            disk.power_loss();
        }

        self.nodes.lock().unwrap().clear();
        self.world.heal_all();
        for id in self.disks.keys() {
            self.start(*id);
        }
    }

    /// Breaks the connections of `id`, and lets nothing pass to it or from it. All other links
    /// work.
    fn isolate(&self, id: NodeId) {
        self.world.heal_all();
        let Some(isolated) = self.disks.get(&id) else {
            return;
        };

        for (other_id, other) in &self.disks {
            if *other_id != id {
                self.world.reset_connections(&isolated.node, &other.node);
                self.world
                    .partition(from_ref(&isolated.node), from_ref(&other.node));
            }
        }
    }

    /// The runtime of a machine outside the quorum.
    fn outsider(&self, name: &str) -> Runtime {
        CrashDisk::of(&self.world, name).runtime()
    }

    fn node(&self, id: NodeId) -> MetaLog {
        self.nodes.lock().unwrap()[&id].clone()
    }

    fn sleep(&self, millis: u64) {
        block_on(self.world.sleep(Duration::from_millis(millis)));
    }

    /// Waits until one of `ids` reports that it leads.
    fn leader(&self, ids: &[i32]) -> (NodeId, Leadership) {
        for _ in 0..400 {
            for id in ids.iter().map(|id| NodeId(*id)) {
                let leadership = self.node(id).leadership();
                if leadership.is_self {
                    return (id, leadership);
                }
            }
            self.sleep(50);
        }

        panic!("no node leads after twenty seconds");
    }

    /// Appends records at `leader` and waits until they are committed.
    fn append(&self, leader: NodeId, leadership: Leadership, names: &[&str]) -> Offset {
        let node = self.node(leader);
        block_on(async {
            let last = node
                .append(
                    leadership.epoch,
                    names.iter().map(|name| record(name)).collect(),
                )
                .await
                .unwrap();
            node.committed_to(last).await.unwrap();
            last
        })
    }

    /// The committed records that `id` returns up to `last`.
    fn committed(&self, id: NodeId, last: Offset) -> Vec<String> {
        let node = self.node(id);
        let all = block_on(async { replay(&mut node.subscribe(Offset(0)), last).await });
        all.into_iter().map(|(_, name)| name).collect()
    }
}

impl Drop for Cluster {
    /// Otherwise its nodes would go on while the next cluster of the test runs.
    fn drop(&mut self) {
        for node in self.world.nodes() {
            node.kill();
        }
    }
}

#[test]
fn three_voters_elect_a_leader_and_return_the_same_records() {
    for seed in 0..10 {
        let cluster = Cluster::new(seed, 3);
        let (leader, leadership) = cluster.leader(&[1, 2, 3]);
        cluster.append(leader, leadership, &["a", "b"]);
        let last = cluster.append(leader, leadership, &["c"]);

        for id in 1..=3 {
            assert_eq!(
                cluster.committed(NodeId(id), last),
                ["a", "b", "c"],
                "seed {seed}, node {id}"
            );
        }
    }
}

#[test]
fn an_isolated_leader_is_replaced_and_truncates_its_uncommitted_records() {
    for seed in 0..10 {
        let cluster = Cluster::new(100 + seed, 3);
        let (old, leadership) = cluster.leader(&[1, 2, 3]);
        cluster.append(old, leadership, &["committed"]);
        cluster.isolate(old);

        // durable on this node only
        let isolated = cluster.node(old);
        block_on(isolated.append(leadership.epoch, vec![record("lost")])).unwrap();
        let others: Vec<i32> = (1..=3).filter(|id| NodeId(*id) != old).collect();
        let (new, next) = cluster.leader(&others);
        assert!(next.epoch > leadership.epoch);
        let last = cluster.append(new, next, &["after"]);
        cluster.world.heal_all();

        for id in 1..=3 {
            assert_eq!(
                cluster.committed(NodeId(id), last),
                ["committed", "after"],
                "seed {seed}, node {id}"
            );
        }
    }
}

#[test]
fn a_stopped_leader_is_replaced_and_can_rejoin() {
    for seed in 0..10 {
        let cluster = Cluster::new(200 + seed, 3);
        let (old, leadership) = cluster.leader(&[1, 2, 3]);
        let before = cluster.append(old, leadership, &["a"]);
        let node = cluster.node(old);
        block_on(node.shutdown()).unwrap();

        let others: Vec<i32> = (1..=3).filter(|id| NodeId(*id) != old).collect();
        let (new, next) = cluster.leader(&others);
        let last = cluster.append(new, next, &["b"]);
        assert!(last > before);
        cluster.start(old);
        assert_eq!(cluster.committed(old, last), ["a", "b"], "seed {seed}");
        assert_eq!(
            cluster.node(new).leadership(),
            next,
            "seed {seed}: the restarted node deposed the leader"
        );
    }
}

#[test]
fn acknowledged_records_survive_a_power_loss_of_all_nodes() {
    let mut kept = 0;
    let mut rounds = 0;
    for seed in 0..12 {
        let cluster = Cluster::new(300 + seed, 3);
        let acknowledged: Arc<Mutex<BTreeMap<Offset, String>>> = Arc::default();

        for round in 0..4u64 {
            let (leader, leadership) = cluster.leader(&[1, 2, 3]);
            let node = cluster.node(leader);
            let shared = acknowledged.clone();
            let busy = async move {
                for i in 0..200 {
                    let name = format!("{round}.{i}");
                    let Ok(last) = node.append(leadership.epoch, vec![record(&name)]).await else {
                        return;
                    };

                    if node.committed_to(last).await.is_ok() {
                        shared.lock().unwrap().insert(last, name);
                    }
                }
            };
            cluster
                .world
                .kill_within(200 + 977 * ((seed + round) % 7), busy);
            cluster.power_loss();
            let (leader, leadership) = cluster.leader(&[1, 2, 3]);
            let end = cluster.append(leader, leadership, &["end"]);

            for id in 1..=3 {
                let node = cluster.node(NodeId(id));
                let all = block_on(async { replay(&mut node.subscribe(Offset(0)), end).await });
                let seen: BTreeMap<Offset, String> = all.into_iter().collect();

                for (offset, name) in acknowledged.lock().unwrap().iter() {
                    assert_eq!(
                        seen.get(offset),
                        Some(name),
                        "seed {seed}, node {id}: acknowledged at {offset}"
                    );
                }
            }

            rounds += 1;
        }

        kept += acknowledged.lock().unwrap().len();
    }

    assert!(
        kept > 500 && rounds == 48,
        "the test is too weak: {kept} records in {rounds} rounds"
    );
}

#[test]
fn all_nodes_return_the_same_records_after_partitions() {
    for seed in 0..8u64 {
        let cluster = Cluster::new(400 + seed, 3);
        let mut expected = Vec::new();
        for round in 0..12u64 {
            let cut = NodeId(1 + ((seed * 7 + round * 3 + round / 4) % 4) as i32);

            // node 4 does not exist, so in some rounds all links work
            cluster.isolate(cut);
            cluster.sleep(300 * (round % 5));

            let (leader, leadership) = cluster.leader(&[1, 2, 3]);
            let name = format!("{round}");
            let node = cluster.node(leader);
            let rt = cluster.disks[&leader].runtime();
            let committed = block_on(async {
                let Ok(last) = node.append(leadership.epoch, vec![record(&name)]).await else {
                    return None;
                };

                rt.timeout(Duration::from_millis(800), node.committed_to(last))
                    .await
                    .ok()?
                    .ok()?;
                Some(last)
            });

            // a record without an acknowledgement may survive or not
            expected.extend(committed.map(|_| name));
        }

        cluster.world.heal_all();
        cluster.sleep(12_000);
        let (leader, leadership) = cluster.leader(&[1, 2, 3]);
        let end = cluster.append(leader, leadership, &["end"]);
        let records: Vec<Vec<String>> = (1..=3)
            .map(|id| cluster.committed(NodeId(id), end))
            .collect();
        assert!(
            records[0] == records[1] && records[1] == records[2],
            "seed {seed}: {records:?}"
        );

        let mut rest = records[0].iter();
        let all = expected
            .iter()
            .all(|name| rest.any(|record| record == name));
        assert!(
            all && expected.len() > 3,
            "seed {seed}: {expected:?} acknowledged, {:?} committed",
            records[0]
        );
    }
}

#[test]
fn adding_an_unknown_voter_makes_the_leader_open_no_connection() {
    let cluster = Cluster::new(501, 3);
    assert!(cluster.uses_kafka);
    let (leader, _) = cluster.leader(&[1, 2, 3]);
    let unknown = cluster.outsider("elsewhere");
    cluster
        .world
        .alias("nowhere", &cluster.world.node("elsewhere"));
    let mut listener = block_on(unknown.network.listen("elsewhere", PORT)).unwrap();

    let rt = cluster.outsider("tool");
    let codes: Vec<i16> = block_on(async {
        let client = RpcClient::connect(&rt, &host(leader), PORT, "tool")
            .await
            .unwrap();

        let mut codes = Vec::new();
        for (voter_id, name) in [(77, "elsewhere"), (1, "elsewhere"), (78, "nowhere")] {
            let request = AddRaftVoterRequest {
                voter_id,
                voter_directory_id: directory(voter_id),
                listeners: vec![Listener {
                    name: Str::from(LISTENER),
                    host: Str::copy_from(name),
                    port: PORT,
                    ..Default::default()
                }],
                cluster_id: Some(Str::from(CLUSTER)),
                timeout_ms: 1000,
                ..Default::default()
            };
            codes.push(client.call(&request).await.unwrap().error_code);
        }

        codes
    });

    let timeout = ErrorCode::RequestTimedOut.code();
    let duplicate = ErrorCode::DuplicateVoter.code();
    assert_eq!(codes, [timeout, duplicate, timeout]);
    let accepted = block_on(unknown.timeout(Duration::from_secs(1), listener.accept()));
    assert!(
        accepted.is_err(),
        "the leader connected to the unknown voter"
    );
}

#[test]
fn a_starting_sole_voter_does_not_depose_the_leader_of_another_log() {
    let stray = NodeId(1);
    let voters_of = |id| if id == stray.get() { 1..=1 } else { 1..=3 };
    let cluster = Cluster::formatted(0, 3, config(), voters_of);
    cluster.isolate(stray);
    for id in 1..=3 {
        cluster.start(NodeId(id));
    }

    let (leader, leadership) = cluster.leader(&[2, 3]);
    cluster.append(leader, leadership, &["wanted"]);

    // Each start raises the sole voter's epoch.
    for _ in 0..=leadership.epoch.0 {
        let (_, own) = cluster.leader(&[1]);
        cluster.append(stray, own, &["unwanted"]);
        cluster.start(stray);
    }

    cluster.world.heal_all();
    let starting = cluster.node(stray);
    assert!(!starting.leadership().is_self);
    let announcement = Request::BeginQuorumEpoch(BeginQuorumEpochRequest {
        voter: None,
        epoch: leadership.epoch,
        leader,
        endpoints: voter(leader.get()).endpoints,
    });

    let answer = block_on(starting.ask(announcement));
    assert!(answer.is_none(), "the leader would learn a higher epoch");
    let error = block_on(starting.failed());
    assert!(matches!(error, MetaLogError::Foreign { .. }), "{error}");

    cluster.sleep(5000);
    cluster.append(leader, leadership, &["unharmed"]);
}

#[test]
fn a_replica_gets_one_batch_at_a_time_if_none_fits_into_its_fetch() {
    let cluster = Cluster::new(503, 3);
    assert!(cluster.uses_kafka);
    let (leader, leadership) = cluster.leader(&[1, 2, 3]);
    let offsets = ["a", "b", "c"].map(|name| cluster.append(leader, leadership, &[name]));

    let mut config = rpc();
    config.fetch_limits.max_bytes = 1;
    let port = RpcPort::new(&cluster.outsider("observer"), config);
    let epoch = leadership.epoch;
    for end in offsets {
        let fetch = Request::Fetch(FetchRequest {
            replica: voter(9).key,
            epoch,
            log: LogEnd { epoch, end },
            high_watermark: None,
            may_wait: false,
        });
        let reply = port.ask(Peer::Node(leader), voter(leader.get()).endpoints, fetch);

        let mut records = block_on(reply).unwrap().records;
        let first = Batch::split_first(&mut records).unwrap();
        assert_eq!(first.map(|batch| batch.header.base_offset), Some(end));
        assert!(records.is_empty());
    }
}

#[test]
fn a_vote_request_does_not_wait_behind_a_fetch() {
    let cluster = Cluster::new(503, 3);
    assert!(cluster.uses_kafka);
    let (leader, leadership) = cluster.leader(&[1, 2, 3]);
    let end = cluster.append(leader, leadership, &["last"]).next();
    let rt = cluster.outsider("observer");
    let port = RpcPort::new(&rt, rpc());
    let observer = voter(9).key;
    let ask = |request| port.ask(Peer::Node(leader), voter(leader.get()).endpoints, request);

    let epoch = leadership.epoch;
    let log = LogEnd { epoch, end };
    let fetch = FetchRequest {
        replica: observer,
        epoch,
        log,
        high_watermark: Some(end),
        may_wait: true,
    };

    let vote = VoteRequest {
        voter: None,
        candidate: observer,
        epoch,
        log,
        pre_vote: true,
    };

    block_on(async {
        let mut fetched = ask(Request::Fetch(fetch));
        milena_runtime::select! {
            _ = &mut fetched => panic!("there is nothing to fetch"),
            () = rt.sleep(Duration::from_millis(100)) => {}
        }

        let start = rt.now().monotonic;
        assert!(ask(Request::Vote(vote)).await.is_ok());
        let waited = rt.now().monotonic.since(start);
        assert!(
            waited < Duration::from_millis(100),
            "{waited:?}: the fetch waits for 400 ms more"
        );
        assert!(
            fetched.await.is_ok(),
            "the fetch is answered after its wait"
        );
    });
}

/// Appends `count` values at the leader among `ids` and waits until each is committed.
fn put_more(cluster: &Cluster, truth: &Truth, ids: &[i32], from: u64, count: u64) -> Offset {
    let (leader, leadership) = cluster.leader(ids);
    let node = cluster.node(leader);
    block_on(async {
        let mut last = Offset(0);
        for value in from..from + count {
            let key = format!("key{}", value % 5);
            last = node
                .append(leadership.epoch, vec![put(&key, value)])
                .await
                .unwrap();
            node.committed_to(last).await.unwrap();
            truth.acknowledge(&key, value);
        }

        last
    })
}

/// Waits until `reader` has read past `end`.
fn wait_until_read(cluster: &Cluster, reader: &Reader, end: Offset) {
    for _ in 0..2_000 {
        if reader.known().0 > end {
            return;
        }
        cluster.sleep(20);
    }

    panic!(
        "the reader is at {:?} of {end} after forty seconds",
        reader.known().0
    );
}

fn follow_all(cluster: &Cluster, truth: &Truth) -> Vec<Reader> {
    (1..=3)
        .map(|id| {
            follow(
                &cluster.disks[&NodeId(id)],
                &cluster.node(NodeId(id)),
                truth,
            )
        })
        .collect()
}

/// Isolates the `nth` follower of three nodes. Returns it and the other two.
fn isolate_follower(cluster: &Cluster, nth: usize) -> (NodeId, Vec<i32>) {
    let (leader, _) = cluster.leader(&[1, 2, 3]);
    let isolated = (1..=3)
        .map(NodeId)
        .filter(|id| *id != leader)
        .nth(nth)
        .unwrap();
    cluster.isolate(isolated);
    (
        isolated,
        (1..=3).filter(|id| NodeId(*id) != isolated).collect(),
    )
}

#[test]
fn a_follower_that_is_far_behind_gets_a_snapshot() {
    let mut compared = 0;
    for seed in 0..10u64 {
        let cluster = Cluster::with(600 + seed, 3, frequent_snapshots());
        let truth = Truth::default();
        let readers = follow_all(&cluster, &truth);
        put_more(&cluster, &truth, &[1, 2, 3], 0, 5);

        let (isolated, others) = isolate_follower(&cluster, 0);
        put_more(&cluster, &truth, &others, 5, 100);
        cluster.sleep(500);
        let (leader, _) = cluster.leader(&others);
        let start = cluster.node(leader).log_start_offset();
        assert!(
            start > cluster.node(isolated).high_watermark().unwrap().offset(),
            "seed {seed}: {start}"
        );
        cluster.world.heal_all();
        let end = put_more(&cluster, &truth, &[1, 2, 3], 105, 20);

        for reader in &readers {
            wait_until_read(&cluster, reader, end);
            assert_eq!(
                reader.known().1,
                truth.state_at(reader.known().0),
                "seed {seed}"
            );
        }

        assert!(
            cluster.node(isolated).log_start_offset() >= start,
            "the log must start after the snapshot"
        );
        compared += truth.compared();
    }

    assert!(compared >= 10, "{compared} snapshots were read");
}

/// A failed sync drops the earlier chunks, although they stay readable. If the follower tried again,
/// it would replace its log with a snapshot that is not on its disk.
#[test]
fn a_follower_stops_if_its_disk_fails_during_a_snapshot_transfer() {
    for op in [DiskOp::Open, DiskOp::SetLen, DiskOp::Write, DiskOp::Sync] {
        let cluster = Cluster::with(650, 3, frequent_snapshots());
        let truth = Truth::default();
        let _readers = follow_all(&cluster, &truth);
        let (isolated, others) = isolate_follower(&cluster, 0);
        put_more(&cluster, &truth, &others, 0, 100);
        cluster.sleep(500);

        let (leader, _) = cluster.leader(&others);
        let snapshot = cluster.node(leader).newest_snapshot().unwrap();
        let file = format!("__cluster_metadata-0/{:020}-", snapshot.end.get());
        let disk = &cluster.disks[&isolated];
        disk.control
            .inject(DiskFault::once(op, DiskEffect::Eio).under(&file));
        cluster.world.heal_all();

        let follower = cluster.node(isolated);
        let runtime = disk.runtime();
        let Ok(error) = block_on(runtime.timeout(Duration::from_secs(30), follower.failed()))
        else {
            panic!("the follower goes on after a failed {op:?}");
        };
        assert!(error.to_string().contains("storing a snapshot"), "{error}");
        assert_ne!(follower.newest_snapshot(), Some(snapshot));
    }
}

#[test]
fn all_nodes_agree_after_power_losses_during_snapshot_transfers() {
    let mut interrupted = 0;
    let mut compared = 0;
    for seed in 0..16u64 {
        let truth = Truth::default();
        let cluster = Cluster::with(700 + seed, 3, frequent_snapshots());

        let mut value = 0;
        for round in 0..5u64 {
            let readers = follow_all(&cluster, &truth);
            let (isolated, others) = isolate_follower(&cluster, (seed % 2) as usize);
            put_more(&cluster, &truth, &others, value, 40);
            value += 40;
            cluster.world.heal_all();

            let disk = &cluster.disks[&isolated];
            let mut polls = 300 + 61 * ((seed * 5 + round * 11) % 50);
            if round % 2 == 0 {
                // a transfer is short, so count from the follower's next write
                let written = disk.control.operated(DiskOp::Write, 1);
                let _ = block_on(disk.runtime().timeout(Duration::from_secs(30), written));
                polls = seed * 5 + round;
            }

            cluster
                .world
                .kill_within(polls, cluster.world.sleep(Duration::from_secs(3600)));
            interrupted += u32::from(disk.paths().iter().any(|path| path.ends_with(".part")));
            drop(readers);
            cluster.power_loss();
        }

        let readers = follow_all(&cluster, &truth);
        let end = put_more(&cluster, &truth, &[1, 2, 3], value, 5);

        for (index, reader) in readers.iter().enumerate() {
            wait_until_read(&cluster, reader, end);
            let (at, state) = reader.known();
            assert_eq!(state, truth.state_at(at), "seed {seed}, node {}", index + 1);

            for (key, value) in &truth.0.lock().unwrap().acknowledged {
                assert!(
                    state.get(key).is_some_and(|now| now >= value),
                    "seed {seed}: {key}={value}"
                );
            }
        }

        compared += truth.compared();
    }

    assert!(
        interrupted > 0,
        "the test is too weak: no transfer was interrupted"
    );
    assert!(
        compared > 50,
        "the test is too weak: {compared} snapshots were read"
    );
}

#[test]
fn a_log_that_ends_before_its_snapshot_restarts_at_the_snapshots_end() {
    let cluster = Cluster::with(801, 3, frequent_snapshots());
    let truth = Truth::default();
    let _readers = follow_all(&cluster, &truth);
    put_more(&cluster, &truth, &[1, 2, 3], 0, 5);

    let (isolated, others) = isolate_follower(&cluster, 0);
    put_more(&cluster, &truth, &others, 5, 60);
    cluster.sleep(500);
    let (leader, _) = cluster.leader(&others);
    let newest = cluster
        .node(leader)
        .newest_snapshot()
        .expect("a snapshot was taken");
    let path = format!(
        "__cluster_metadata-0/{:020}-{:010}.checkpoint",
        newest.end.get(),
        newest.epoch.get()
    );
    let bytes = cluster.disks[&leader].contents(&path).unwrap();

    // as if the power failed after the snapshot was renamed and before the log was changed
    cluster.disks[&isolated].plant(&path, &bytes);
    cluster.power_loss();
    assert_eq!(cluster.node(isolated).log_start_offset(), newest.end);
    let reader = follow(&cluster.disks[&isolated], &cluster.node(isolated), &truth);
    let end = put_more(&cluster, &truth, &[1, 2, 3], 65, 5);
    wait_until_read(&cluster, &reader, end);
    assert_eq!(reader.known().1.values().max(), Some(&69));
}
