//! Works off 100,000 jobs with 1,000 keys from one partition, while workers and the partition's
//! leader are killed at random. Each job must be done, and each key in order. It takes minutes, so
//! only `cargo xtask qualify` runs it. For a smaller run:
//!
//! ```text
//! cargo test -p milena --test queue -- JOBS KEYS
//! ```
//!
//! The workers are processes of this program. They append the number of each job that they have
//! done to one file, before they accept it. That file is the order in which the work was done.

#![allow(
    clippy::disallowed_macros,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "tests use real processes and files"
)]

#[path = "../../binary/support/mod.rs"]
mod support;
mod worker;

use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use milena_client::{
    Client, ConfigChange, NewTopic, PartitionIndex, PartitionInfo, Producer, ProducerConfig,
    ProducerRecord, TopicName,
};

use support::cluster::{Cluster, wait_for};
use support::rpc::client;
use support::{PATIENCE, Scratch, Server, Starting};

const TOPIC: &str = "jobs";
const GROUP: &str = "workers";
const NODES: usize = 3;
const WORKER_PROCESSES: usize = 4;

/// On average, a worker process is killed after each of so many parts of the jobs, and the leader
/// after each of so many.
const WORKER_KILLS: u64 = 40;
const LEADER_KILLS: u64 = 6;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let number = |text: &str| text.parse().expect("the arguments are JOBS and KEYS");

    match arguments.as_slice() {
        [mode, bootstrap, log] if mode == "worker" => worker::run(bootstrap, Path::new(log)),
        [jobs, keys] => run(number(jobs), number(keys)),
        _ => run(100_000, 1_000),
    }
}

fn run(jobs: u64, keys: u64) {
    let mut cluster = start_cluster();
    let addresses: Vec<String> = (0..NODES).map(|index| cluster.address(index)).collect();
    let bootstrap = addresses.join(",");

    let host = support::host();
    let runtime = host.runtime();
    let client = client(&host, &bootstrap);
    host.block_on(fill_queue(&client, jobs, keys));

    let scratch = Scratch::new("queue");
    let log = scratch.path().join("done");
    File::create(&log).expect("a file can be created");
    let mut progress = Progress::new(&log, keys);
    let mut workers: Vec<Server> = (0..WORKER_PROCESSES)
        .map(|_| start_worker(&bootstrap, &log))
        .collect();

    let interval = |kills: u64| 1 + runtime.random_below(1 + 2 * jobs / kills);
    let mut next_worker_kill = interval(WORKER_KILLS);
    let mut next_leader_kill = interval(LEADER_KILLS);
    let mut worker_kills = 0;
    let mut leader_kills = 0;
    let began = Instant::now();

    while progress.done < jobs {
        thread::sleep(Duration::from_millis(10));
        progress.read();

        if progress.done >= next_worker_kill {
            let index = runtime.random_below(WORKER_PROCESSES as u64) as usize;
            workers.swap_remove(index).kill();
            workers.push(start_worker(&bootstrap, &log));
            worker_kills += 1;
            next_worker_kill = progress.done + interval(WORKER_KILLS);
        }

        // With a replica out of sync, the loss of the leader would stop the partition.
        if progress.done >= next_leader_kill && progress.done < jobs {
            let leader = wait_for("all replicas are in sync", || {
                let partition = host.block_on(describe(&client))?;
                (partition.isr.len() == NODES).then_some(partition.leader)
            });
            let index = usize::try_from(leader.get() - 1).expect("ids count from 1");
            cluster.kill(index);
            wait_for("another leader", || {
                let partition = host.block_on(describe(&client))?;
                (partition.leader != leader).then_some(())
            });
            cluster.start(&[index]);
            leader_kills += 1;
            next_leader_kill = progress.done + interval(LEADER_KILLS);
        }
    }

    wait_for("the group has finished all records", || {
        let mut groups = host.block_on(client.share_offsets(&[GROUP])).ok()?;
        let (_, offset) = groups.remove(GROUP)?.ok()?.pop_first()?;
        (offset.start?.get() == jobs as i64).then_some(())
    });
    drop(workers);
    progress.read();

    assert_eq!(progress.done, jobs);
    assert!(
        worker_kills > 0 && leader_kills > 0,
        "the run was too short"
    );
    println!(
        "{jobs} jobs with {keys} keys were done in order in {:.1?}, {} of them more than once; \
         {worker_kills} worker processes and {leader_kills} leaders were killed",
        began.elapsed(),
        progress.repeated
    );
}

fn start_cluster() -> Cluster {
    let mut cluster = Cluster::new("queue", &["broker,controller"; NODES], |id, ports| {
        let bootstrap = Cluster::bootstrap(ports);
        let controller = ports[id as usize - 1];
        let broker = controller + 1;
        format!(
            "{bootstrap}\n\
             listeners=PLAINTEXT://127.0.0.1:{broker},CONTROLLER://127.0.0.1:{controller}\n\
             auto.leader.rebalance.enable=false\n\
             group.share.max.size=1000\n\
             offsets.topic.num.partitions=3\n\
             share.coordinator.state.topic.num.partitions=3\n\
             min.insync.replicas=2"
        )
    });

    cluster.start_as_voters();
    cluster
}

/// Job number `n` has the offset `n` and the key `n % keys`.
async fn fill_queue(client: &Client, jobs: u64, keys: u64) {
    let began = Instant::now();
    let topics = [NewTopic::new(TOPIC, 1, NODES as i16)];
    while client
        .describe_cluster()
        .await
        .expect("it answers")
        .brokers
        .len()
        < NODES
    {
        assert!(began.elapsed() < PATIENCE, "a broker has not registered");
        client.runtime().sleep(Duration::from_millis(100)).await;
    }
    client.create_topics(&topics).await.expect("it is created");

    let settings = [
        ("share.auto.offset.reset", "earliest"),
        ("share.key.ordering.enable", "true"),
        ("share.delivery.count.limit", "10"),
    ];
    let changes = settings.map(|(key, value)| ConfigChange::Set(key.into(), value.into()));
    client
        .alter_group(GROUP, &changes)
        .await
        .expect("the group is altered");

    let producer = Producer::new(client, ProducerConfig::default());
    let mut deliveries = Vec::new();
    for job in 0..jobs {
        let record = ProducerRecord::new(topic(), job.to_string()).key((job % keys).to_string());
        deliveries.push(producer.send(record).await.expect("it is queued"));
    }
    for delivery in deliveries {
        delivery.await.expect("it is stored");
    }
}

fn topic() -> TopicName {
    TopicName::new(TOPIC).expect("it is a name")
}

async fn describe(client: &Client) -> Option<PartitionInfo> {
    let mut cluster = client.describe_topics(&[topic()]).await.ok()?;
    let mut topic = cluster.topics.remove(&topic())?;
    topic.partitions.remove(&PartitionIndex(0))
}

fn start_worker(bootstrap: &str, log: &Path) -> Server {
    let mut command = Command::new(std::env::current_exe().expect("the program has a path"));
    command
        .args(["worker", bootstrap])
        .arg(log)
        .stdin(Stdio::null());
    Starting::of(&mut command).started()
}

/// Follows the file of the workers, and checks the order of each key.
struct Progress {
    log: File,
    /// The beginning of a line that is still being written.
    unread: String,
    /// The last job that was done for each key.
    last: Vec<Option<u64>>,
    done: u64,
    repeated: u64,
    last_done_at: Instant,
}

impl Progress {
    fn new(log: &Path, keys: u64) -> Progress {
        Progress {
            log: File::open(log).expect("the file exists"),
            unread: String::new(),
            last: vec![None; keys as usize],
            done: 0,
            repeated: 0,
            last_done_at: Instant::now(),
        }
    }

    fn read(&mut self) {
        self.log
            .read_to_string(&mut self.unread)
            .expect("the file can be read");
        let complete = self.unread.rfind('\n').map_or(0, |end| end + 1);
        let lines: String = self.unread.drain(..complete).collect();
        for line in lines.lines() {
            self.add(line.parse().expect("a line has the number of a job"));
        }

        let is_stuck = self.last_done_at.elapsed() > 2 * PATIENCE;
        assert!(!is_stuck, "the queue is stuck after {} jobs", self.done);
    }

    /// A job may be repeated after a failure, but only until the next one of its key is done.
    fn add(&mut self, job: u64) {
        let keys = self.last.len() as u64;
        let key = job % keys;
        let last = self.last[key as usize].replace(job);
        if last == Some(job) {
            self.repeated += 1;
            return;
        }

        let expected = last.map_or(key, |last| last + keys);
        assert_eq!(
            job, expected,
            "key {key} is out of order after job {last:?}"
        );
        self.done += 1;
        self.last_done_at = Instant::now();
    }
}
