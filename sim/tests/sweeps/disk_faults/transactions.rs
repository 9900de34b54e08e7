//! A node with aborted transactions in its logs. Simulated clients do not write them, so they are
//! put into the directory between two starts, as closed segments and a tail above the recovery
//! point. Each start then uses existing transaction indexes and creates missing ones.

use std::time::Duration;

use bytes::Bytes;
use milena_batch::{BatchBuilder, Compression, EndMarker};
use milena_client::{Client, FetchOptions, Isolation};
use milena_log::names::{SegmentFile, segment_file};
use milena_sim::plan::Fault;
use milena_sim::run::execute_script;
use milena_types::{
    LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, Timestamp, TopicName,
};
use milena_world::{DiskControl, RunResult};

use crate::{plan_of, with_warnings};

/// Time for a start and for writing recovery points.
const SETTLED: Duration = Duration::from_secs(2);
/// How many segments are added at a time, each with an aborted transaction.
const SEGMENTS: i64 = 4;
/// The records of a transaction, including its marker.
const OFFSETS: i64 = 3;

/// The directory of the topic's log.
pub const DIR: &str = "t0-0";

/// Starts a node, adds transactions, starts it again, adds more, and starts it with `fault`, as a plan
/// writes it. Then repairs the disk, starts the node a last time, and reads everything.
pub fn run(fault: String) -> RunResult {
    let plan = plan_of("world seed=7\nknobs log.flush.offset.checkpoint.interval.ms=100\ntopic");

    execute_script(plan, with_warnings(), async move |run| {
        // No leader has appended these transactions, and the table says whether the node may end.
        run.judge().suspend(&["log-state", "liveness"]);
        let node = run.cluster();
        let world = &node.world;
        let disk = node.disk();

        for round in 0..2 {
            world.sleep(SETTLED).await;
            node.kill(Duration::ZERO);
            write_segments(&disk, round * SEGMENTS * OFFSETS);
        }

        world.note("fault", "");
        let (kind, args) = fault.split_once(' ').expect("a kind and its arguments");
        Fault::new(0, kind, args.split(' ').collect())
            .act(node)
            .await;

        world.sleep(SETTLED).await;
        world.note("heal", "");
        disk.clear_faults();
        node.kill(Duration::ZERO);
        world.sleep(SETTLED).await;

        for (isolation, records) in [
            (Isolation::ReadUncommitted, 2 * SEGMENTS * (OFFSETS - 1)),
            (Isolation::ReadCommitted, 0),
        ] {
            let read = read_all(&run.client(), isolation).await;
            if read != (2 * SEGMENTS * OFFSETS, records) {
                let (end, records) = read;
                world.fail(
                    "transactions",
                    format!("{isolation:?} read {records} records, up to {end}"),
                );
            }
        }
    })
}

/// Writes segments from `base` on, each with an aborted transaction. Indexes are missing, so that
/// opening the log creates them.
fn write_segments(disk: &DiskControl, base: i64) {
    let known = disk
        .contents(&format!("{DIR}/leader-epoch-checkpoint"))
        .unwrap_or_default();
    let text = String::from_utf8_lossy(&known).into_owned();
    let epoch = text
        .lines()
        .skip(2)
        .last()
        .and_then(|line| line.split(' ').next()?.parse().ok());
    let epoch = LeaderEpoch(epoch.unwrap_or(0));

    for number in 0..SEGMENTS {
        let base = base + number * OFFSETS;
        let producer = ProducerId(1_000 + base);
        let mut records = BatchBuilder::new(Compression::None)
            .producer(producer, ProducerEpoch(0), Sequence(0))
            .transactional(true)
            .leader_epoch(epoch);
        for _ in 1..OFFSETS {
            records.append(Timestamp(1), None, Some(b"never to be read"), &[]);
        }

        let marker = EndMarker {
            committed: false,
            coordinator_epoch: 0,
        };
        let mut end = BatchBuilder::new(Compression::None)
            .producer(producer, ProducerEpoch(0), Sequence(-1))
            .transactional(true)
            .leader_epoch(epoch);
        end.append_control(Timestamp(1), marker.kind(), &marker.value());

        let mut bytes: Vec<u8> = records.build(Offset(base)).to_vec();
        let end: Bytes = end.build(Offset(base + OFFSETS - 1));
        bytes.extend_from_slice(&end);
        disk.write_durable(
            &format!("{DIR}/{}", segment_file(Offset(base), SegmentFile::Log)),
            &bytes,
        );
    }
}

/// Reads to the end of the log. Returns its offset and the number of records.
async fn read_all(client: &Client, isolation: Isolation) -> (i64, i64) {
    let topic = TopicName::new("t0").expect("legal");
    let options = FetchOptions {
        isolation,
        ..FetchOptions::default()
    };

    let mut position = Offset::ZERO;
    let mut records = 0;
    loop {
        match client
            .fetch(&topic, PartitionIndex(0), position, &options)
            .await
        {
            Ok(fetched) if fetched.next_offset > position => {
                position = fetched.next_offset;
                records += fetched.records.len() as i64;
            }
            _ => return (position.get(), records),
        }
    }
}
