//! Makes the moves of a plan in batches, each under its own throttle, and then elects the preferred
//! leaders.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat;
use std::time::Duration;

use milena_client::{Client, Cluster, Move};
use milena_healing_rules::placement::PlannedMove;
use milena_types::{ErrorCode, NodeId, TopicPartition};

use super::watcher::{Progress, Watcher};
use crate::brokers;
use crate::error::Error;
use crate::moves::{self, POLL_INTERVAL, partition_in, reassignments};
use crate::throttle::Throttle;

/// The most partitions that move at once. Each has a replica too many until it arrives, and an entry
/// for each replica in a setting of its topic, whose length is limited.
const BATCH: usize = 200;
/// The time between two lines of progress while no partition arrives.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// How long the brokers' metadata may take to show what the controller has done.
const METADATA_MAX: Duration = Duration::from_secs(30);

/// Completes the `earlier` moves, which are in progress, and then makes the `planned` ones.
pub async fn run(
    client: &Client,
    earlier: Vec<PlannedMove>,
    planned: Vec<PlannedMove>,
    rate: Option<u64>,
    watcher: &dyn Watcher,
) -> Result<(), Error> {
    let all = earlier.iter().chain(&planned);
    let mut progress = Progress {
        moved: 0,
        moves: earlier.len() + planned.len(),
        copied_bytes: 0,
        bytes: copied_bytes(all),
    };

    let earlier_batches = earlier.chunks(BATCH).zip(repeat(false));
    let planned_batches = planned.chunks(BATCH).zip(repeat(true));
    for (batch, is_new) in earlier_batches.chain(planned_batches) {
        if is_new {
            check_unchanged(client, batch).await?;
            check_receivers(client, batch).await?;
        }

        let throttle = Throttle::new(batch, rate);
        throttle.set(client).await?;
        begin(client, batch).await?;
        until_arrived(client, batch, progress, watcher).await?;
        throttle.remove(client).await?;

        until_shown(client, batch).await?;
        progress.moved += batch.len();
        progress.copied_bytes += copied_bytes(batch);
        watcher.progress(progress);
    }

    restore_leaders(client).await
}

fn copied_bytes<'a>(moves: impl IntoIterator<Item = &'a PlannedMove>) -> u64 {
    let sizes = moves.into_iter().map(PlannedMove::copied_bytes);
    sizes.fold(0, u64::saturating_add)
}

/// Checks that nobody has moved the partitions of `batch` since the plan. Their planned moves would
/// undo that, and could bring replicas back to a broker that was drained.
async fn check_unchanged(client: &Client, batch: &[PlannedMove]) -> Result<(), Error> {
    until_metadata(client, |cluster| async move {
        for planned in batch {
            let info = partition_in(&cluster, &planned.partition);
            if info.is_some_and(|info| info.replicas != planned.from) {
                let partition = &planned.partition;
                return Err(Error::Overtaken(format!(
                    "{partition} was moved after the plan was made"
                )));
            }
        }
        Ok(())
    })
    .await
}

/// A balance can take hours, in which a broker may fail or be drained.
pub async fn check_receivers(client: &Client, batch: &[PlannedMove]) -> Result<(), Error> {
    let open = open_brokers(client).await?;
    let mut receivers = batch.iter().flat_map(PlannedMove::added);
    match receivers.find(|id| !open.contains(id)) {
        Some(id) => Err(Error::Refused(format!(
            "broker {id} should get replicas, but it is down, cordoned or sidelined"
        ))),
        None => Ok(()),
    }
}

async fn open_brokers(client: &Client) -> Result<BTreeSet<NodeId>, Error> {
    let all = brokers::survey(client).await?.all;
    let open = all.iter().filter(|broker| broker.is_open);
    Ok(open.map(|broker| broker.id).collect())
}

/// Starts the moves. That changes nothing for one in progress, and skips one of a deleted topic.
async fn begin(client: &Client, batch: &[PlannedMove]) -> Result<(), Error> {
    let requests = batch.iter().map(|planned| Move {
        partition: planned.partition.clone(),
        to: Some(planned.to.clone()),
    });
    let refused = moves::reassign(client, &Vec::from_iter(requests)).await?;

    let deleted = Some(ErrorCode::UnknownTopicOrPartition);
    match refused.iter().find(|error| error.code() != deleted) {
        Some(error) => Err(Error::Client(error.clone())),
        None => Ok(()),
    }
}

/// Waits until no move of `batch` is in progress. `before` is the progress without this batch.
async fn until_arrived(
    client: &Client,
    batch: &[PlannedMove],
    before: Progress,
    watcher: &dyn Watcher,
) -> Result<(), Error> {
    let runtime = client.runtime();
    let mut last_report = None;
    loop {
        let under_way = reassignments(client).await?;
        let moving: BTreeSet<_> = under_way.iter().map(|begun| &begun.partition).collect();
        let (left, arrived): (Vec<&PlannedMove>, Vec<&PlannedMove>) = batch
            .iter()
            .partition(|planned| moving.contains(&planned.partition));
        if left.is_empty() {
            return Ok(());
        }

        let now = runtime.clock.now();
        let is_due = last_report.is_none_or(|(reported_at, were_left)| {
            were_left != left.len() || now.since(reported_at) >= PROGRESS_INTERVAL
        });
        if is_due {
            last_report = Some((now, left.len()));
            let moved = before.moved + arrived.len();
            let in_batch = copied_bytes(arrived) + copied_so_far(client, &left).await;
            watcher.progress(Progress {
                moved,
                copied_bytes: before.bytes.min(before.copied_bytes + in_batch),
                ..before
            });
        }

        runtime.sleep(POLL_INTERVAL).await;
    }
}

/// The bytes that the new replicas have. They are only shown, so a broker may fail to answer.
async fn copied_so_far(client: &Client, moves: &[&PlannedMove]) -> u64 {
    let mut receivers: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
    for planned in moves {
        for id in planned.added() {
            receivers
                .entry(id)
                .or_default()
                .push(planned.partition.clone());
        }
    }

    let mut bytes = 0;
    for (id, partitions) in receivers {
        for directory in client
            .log_dirs(id, Some(&partitions))
            .await
            .unwrap_or_default()
        {
            bytes += directory.replicas.values().sum::<u64>();
        }
    }
    bytes
}

/// Waits until the partitions of `batch` are where they should be. A move also ends when it is
/// cancelled, and then this run must not go on.
async fn until_shown(client: &Client, batch: &[PlannedMove]) -> Result<(), Error> {
    until_metadata(client, |cluster| async move {
        for planned in batch {
            let info = partition_in(&cluster, &planned.partition);
            if info.is_some_and(|info| info.replicas != planned.to) {
                let partition = &planned.partition;
                return Err(Error::Overtaken(format!(
                    "the move of {partition} was cancelled or changed"
                )));
            }
        }
        Ok(())
    })
    .await
}

async fn restore_leaders(client: &Client) -> Result<(), Error> {
    let open = &open_brokers(client).await?;
    until_metadata(client, |cluster| async move {
        let partitions = moves::led_by_others(&cluster, |id| open.contains(&id));
        let Some(first) = partitions.first() else {
            return Ok(());
        };

        moves::elect_preferred(client, &partitions).await?;
        Err(Error::NotReady(format!(
            "the preferred replica of {first} does not lead it"
        )))
    })
    .await
}

/// Repeats `check` with fresh metadata until it passes, or fails with its last objection.
async fn until_metadata<Checked: Future<Output = Result<(), Error>>>(
    client: &Client,
    check: impl Fn(Cluster) -> Checked,
) -> Result<(), Error> {
    let runtime = client.runtime();
    let deadline = runtime.clock.now().after(METADATA_MAX);
    loop {
        let cluster = client.list_topics().await?;
        let checked = check(cluster).await;
        if checked.is_ok() || runtime.clock.now() >= deadline {
            return checked;
        }

        runtime.sleep(POLL_INTERVAL).await;
    }
}
