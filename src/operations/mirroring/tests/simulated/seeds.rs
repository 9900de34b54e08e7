//! A seed draws two clusters, and faults on both and between them. Under those faults it mirrors,
//! promotes or fails over, reverses, and promotes back. Commands are interrupted and repeated.
//!
//! `MIRROR_SEEDS=100..200` chooses the seeds.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{join, join5};
use milena_client::{
    Bytes, OffsetSpec, Producer, ProducerConfig, ProducerRecord, Record, TransactionConfig,
    TransactionError, TransactionalProducer,
};
use milena_mirror::{Login, MirrorReport};
use milena_mirroring::{Outcome, failover, promote, reverse};
use milena_types::Isolation::{ReadCommitted, ReadUncommitted};
use milena_types::{Offset, TopicPartition};
use milena_world::Salt;

use crate::lab::{Lab, NAME, PATIENCE, everything, run, say};
use crate::site::{Site, partition};

const COMPACTED: [(&str, &str); 3] = [
    ("cleanup.policy", "compact"),
    ("segment.ms", "1000"),
    ("min.cleanable.dirty.ratio", "0.01"),
];

#[test]
fn no_seed_loses_changes_or_skips_a_record() {
    let seeds = std::env::var("MIRROR_SEEDS").unwrap_or_else(|_| "0..2".to_owned());
    let (first, end) = seeds.split_once("..").expect("MIRROR_SEEDS is FIRST..END");

    let mut failed = Vec::new();
    for seed in first.parse::<u64>().unwrap()..end.parse().unwrap() {
        let sizes = [[1, 3], [3, 1], [3, 3], [1, 1]][(seed / 2 % 4) as usize];
        let result = run(seed, sizes, seed % 3 == 2, story);
        println!(
            "seed {seed}: {:?} after {:?}",
            result.failure, result.simulated
        );
        if result.failure.is_some() {
            failed.push(seed);
        }
    }
    assert!(failed.is_empty(), "these seeds have failed: {failed:?}");
}

async fn story(lab: Lab) {
    let Lab { east, west, world } = &lab;
    let is_planned = world.seed().is_multiple_of(2);
    let plain = partition("plain", 0);
    east.create("plain", 1, &[]).await;
    east.create("pairs", 2, &[]).await;
    east.create("table", 1, &COMPACTED).await;

    // The source may start inside a batch.
    east.produce(&plain, None, &["a", "b", "c"]).await.unwrap();
    east.delete_records(&plain, draw(&lab, 4) as i64)
        .await
        .unwrap();
    lab.mirror(everything()).await;
    for topic in ["plain", "pairs", "table"] {
        lab.until(topic, |_| true).await;
    }

    let (outcome, seen) = under_faults(&lab, use_and_cut_over(&lab, is_planned)).await;
    let original = east.read(&plain, ReadUncommitted).await;
    assert!(
        seen.iter().all(|read| original.starts_with(read)),
        "a reader saw other records"
    );
    check_cut_over(&lab, &outcome.report, is_planned).await;
    if is_planned {
        assert_eq!(outcome.late, Vec::<String>::new());
        assert_eq!(lab.findings(lab.pair()).await, Vec::<String>::new());
    }

    under_faults(&lab, write_as_producers_of(east, west, "west")).await;
    go_back(&lab, is_planned).await;
}

fn logs() -> [TopicPartition; 3] {
    [
        partition("plain", 0),
        partition("pairs", 0),
        partition("pairs", 1),
    ]
}

fn draw(lab: &Lab, bound: u64) -> u64 {
    lab.world.random(Salt::Workload).below(bound)
}

async fn pause(lab: &Lab, most_ms: u64) {
    lab.world
        .sleep(Duration::from_millis(draw(lab, most_ms)))
        .await;
}

/// Also returns what a reader of the copy has seen, each time from the start.
async fn use_and_cut_over(lab: &Lab, is_planned: bool) -> (Outcome, Vec<Vec<Record>>) {
    let is_in_use = &Cell::new(true);
    let operator = async {
        pause(lab, 20_000).await;
        let mut outcome = None;
        if !is_planned {
            outcome =
                Some(interrupted(lab, async || failover(&lab.west.client, NAME, &say).await).await);
        }
        is_in_use.set(false);
        outcome
    };
    let reader = async {
        let mut seen = Vec::new();
        while is_in_use.get() {
            seen.push(lab.west.read(&partition("plain", 0), ReadUncommitted).await);
            pause(lab, 2_000).await;
        }
        seen
    };

    let (outcome, seen, ..) = join5(
        operator,
        reader,
        write(lab, is_in_use),
        transact(lab, is_in_use),
        consume(lab, is_in_use),
    )
    .await;
    match outcome {
        Some(outcome) => (outcome, seen),
        None => (
            interrupted(lab, async || promote(lab.pair(), PATIENCE, &say).await).await,
            seen,
        ),
    }
}

/// Kills `command` at some moment, and then repeats it until it succeeds.
async fn interrupted<T>(
    lab: &Lab,
    command: impl AsyncFn() -> milena_mirror_client::Result<T>,
) -> T {
    let lifetime = Duration::from_millis(draw(lab, 2_000));
    if let Ok(Ok(done)) = lab.west.client.runtime().timeout(lifetime, command()).await {
        return done;
    }
    lab.west.eventually("a command", command).await
}

async fn write(lab: &Lab, is_in_use: &Cell<bool>) {
    let producer = Producer::new(&lab.east.client, ProducerConfig::default());
    while is_in_use.get() {
        for topic in ["plain", "table"] {
            let mut record =
                ProducerRecord::new(partition(topic, 0).topic, lab.world.serial().to_string())
                    .key(draw(lab, 5).to_string());
            if draw(lab, 5) == 0 {
                record.value = None;
            }
            // The source itself is the measure, whatever it has acknowledged.
            drop(producer.send(record).await);
        }
        pause(lab, 400).await;
    }
    producer.close().await;
}

async fn transact(lab: &Lab, is_in_use: &Cell<bool>) {
    lab.east
        .eventually("transactions", async || {
            let mut producer =
                TransactionalProducer::init(&lab.east.client, TransactionConfig::new("pairs"))
                    .await?;
            while is_in_use.get() {
                let mut transaction = producer.begin().await?;
                for at in &logs()[1..] {
                    let record =
                        ProducerRecord::new(at.topic.clone(), lab.world.serial().to_string());
                    drop(transaction.send(record.partition(at.partition)).await?);
                    pause(lab, 500).await;
                }
                match draw(lab, 3) {
                    0 => transaction.abort().await?,
                    _ => transaction.commit().await?,
                }
            }
            Ok::<(), TransactionError>(())
        })
        .await;
}

async fn consume(lab: &Lab, is_in_use: &Cell<bool>) {
    let plain = partition("plain", 0);
    let mut position = Offset::ZERO;
    while is_in_use.get() {
        position = position.max(
            lab.east
                .offset(&plain, OffsetSpec::Latest, ReadUncommitted)
                .await,
        );
        lab.east.commit(&plain, position).await;
        pause(lab, 1_000).await;
    }
}

/// Runs `work` while one fault follows the other. Afterwards all nodes know their leaders.
async fn under_faults<T>(lab: &Lab, work: impl Future<Output = T>) -> T {
    let is_done = Cell::new(false);
    let end = lab.world.now() + Duration::from_secs(30);
    let faults = async {
        while !is_done.get() && lab.world.now() < end {
            pause(lab, 500).await;
            fault(lab).await;
            pause(lab, 3_000).await;
        }
        lab.world.sleep(Duration::from_secs(5)).await;
    };
    let work = async {
        let result = Box::pin(work).await;
        is_done.set(true);
        result
    };
    join(work, faults).await.0
}

async fn fault(lab: &Lab) {
    let Lab { world, east, west } = lab;
    let site = if draw(lab, 2) == 0 { east } else { west };
    let mut others = site.nodes.clone();
    let node = others.remove(draw(lab, site.nodes.len() as u64) as usize);

    let kind = draw(lab, 6);
    say(&format!(
        "fault {kind} of {} at {:?}",
        node.name(),
        world.now()
    ));
    match kind {
        0 => node.kill(),
        1 => node.power_loss(),
        2 => node.pause(),
        3 => world.partition(std::slice::from_ref(&node), &others),
        4 => world.partition(&east.nodes, &west.nodes),
        _ => site.nodes.iter().for_each(|node| node.power_loss()),
    }
    pause(lab, 4_000).await;

    world.heal_all();
    for node in &site.nodes {
        if node.is_up() {
            node.resume();
        } else {
            node.restart();
        }
    }
}

async fn check_cut_over(lab: &Lab, report: &MirrorReport, is_planned: bool) {
    let Lab { east, west, .. } = lab;
    for at in &logs() {
        let led = &report.topics[at.topic.as_str()].partitions[at.partition.get() as usize];
        let cut = led.clone().unwrap().state.cut.unwrap();

        let mut original = east.read(at, ReadUncommitted).await;
        original.retain(|record| is_planned || record.offset.get() < cut.end);
        assert_eq!(west.read(at, ReadUncommitted).await, original, "{at}");

        // There is one transactional producer, so all from an aborted transaction on is aborted.
        let kept_end = cut
            .aborted
            .first()
            .map_or(cut.end, |open| open.first_offset);
        let mut committed = east.read(at, ReadCommitted).await;
        committed.retain(|record| is_planned || record.offset.get() < kept_end);
        assert_eq!(
            west.read(at, ReadCommitted).await,
            committed,
            "committed in {at}"
        );

        let there = east.committed(at).await;
        let here = west.committed(at).await;
        assert!(
            here <= there && here <= Some(Offset(cut.end)),
            "the group skips to {here:?}"
        );
        assert!(
            !is_planned || here == there,
            "the group goes back from {there:?} to {here:?}"
        );
    }

    if is_planned {
        assert_eq!(table(west).await, table(east).await);
    }
}

async fn table(site: &Site) -> BTreeMap<Option<Bytes>, Option<Bytes>> {
    let mut latest = BTreeMap::new();
    for record in site.read(&partition("table", 0), ReadCommitted).await {
        latest.insert(record.key, record.value);
    }
    latest.retain(|_, value| value.is_some());
    latest
}

/// Writes to `new` with the ids, epochs and last sequences of the producers of `old`.
async fn write_as_producers_of(old: &Site, new: &Site, label: &str) {
    for at in &logs() {
        // Nodes restart meanwhile, and must not remember the producers again.
        new.world.sleep(Duration::from_secs(1)).await;
        for producer in old.producers(at).await {
            let value = format!("{label} {}", producer.id);
            new.produce(at, Some(&producer), &[&value]).await.unwrap();
            let is_readable = async || {
                new.values(at)
                    .await
                    .contains(&value)
                    .then_some(())
                    .ok_or(at.to_string())
            };
            new.eventually("an acknowledged write is lost", is_readable)
                .await;
        }
    }
}

async fn go_back(lab: &Lab, is_planned: bool) {
    let Lab { east, west, .. } = lab;
    let mut before = Vec::new();
    for at in &logs() {
        before.push(east.values(at).await);
    }

    under_faults(lab, async {
        interrupted(lab, async || {
            reverse(lab.reversed(), west.servers.clone(), Login::default(), &say).await
        })
        .await;
        interrupted(lab, async || promote(lab.reversed(), PATIENCE, &say).await).await;
    })
    .await;

    let topics = east
        .eventually("listing topics", async || east.client.list_topics().await)
        .await
        .topics;
    for (at, before) in logs().iter().zip(before) {
        for isolation in [ReadCommitted, ReadUncommitted] {
            assert_eq!(
                east.read(at, isolation).await,
                west.read(at, isolation).await,
                "back in {at}"
            );
        }

        let mut kept = east.values(at).await;
        let prefix = format!("{}.tail-", at.topic);
        if let Some(tail) = topics
            .keys()
            .find(|name| name.as_str().starts_with(&prefix))
        {
            assert!(!is_planned, "a promotion has left a tail");
            kept.extend(
                east.values(&partition(tail.as_str(), at.partition.get()))
                    .await,
            );
        }
        assert!(
            before.iter().all(|value| kept.contains(value)),
            "the tail of {at} is lost"
        );
    }
    assert_eq!(table(east).await, table(west).await);
    write_as_producers_of(west, east, "east").await;
}
