//! What must hold after a cut-over, and after the way back.

use std::time::Duration;

use milena_client::FetchOptions;
use milena_mirror_rules::MirrorReport;
use milena_types::Isolation::{ReadCommitted, ReadUncommitted};
use milena_types::{Offset, TopicPartition};

use super::lab::{Lab, logs};
use crate::Check;
use crate::site::{Site, partition};

pub const EQUAL: Check = Check {
    id: "mirror-equal",
    promise: "Below its high watermark a copy equals its source, and a promoted one lacks nothing",
};
pub const GROUPS: Check = Check {
    id: "mirror-groups",
    promise: "After a cut-over no group skips a record, and after a promotion none repeats one",
};
pub const WRITES: Check = Check {
    id: "mirror-writes",
    promise: "Every write that is acknowledged after a cut-over can be read, even if it has the \
              producer id and the sequence of a copied one",
};
pub const TAIL: Check = Check {
    id: "mirror-tail",
    promise: "A reversal keeps the committed records that it cuts off",
};

pub async fn after_cut_over(lab: &Lab, report: &MirrorReport, is_planned: bool) {
    let Lab {
        context,
        east,
        west,
    } = lab;
    for at in &logs() {
        let reported = &report.topics[at.topic.as_str()].partitions[at.partition.get() as usize];
        let cut = reported
            .clone()
            .and_then(|reported| reported.state.cut)
            .expect("a cut-over reports every cut");

        let mut original = east.read(at, ReadUncommitted).await;
        original.retain(|record| is_planned || record.offset.get() < cut.end);
        let copied = west.read(at, ReadUncommitted).await;
        context.require_equal(EQUAL, at, &copied, &original);

        // There is one transactional producer, so all from an aborted transaction on is aborted.
        let mut kept_end = cut.end;
        if let Some(open) = cut.aborted.first() {
            context.did("mirror: aborted a transaction");
            kept_end = open.first_offset;
        }
        let mut committed = east.read(at, ReadCommitted).await;
        committed.retain(|record| is_planned || record.offset.get() < kept_end);
        let copied = west.read(at, ReadCommitted).await;
        context.require_equal(EQUAL, format!("committed in {at}"), &copied, &committed);

        let there = east.committed(at).await;
        let here = west.committed(at).await;
        let skips = here > there || here > Some(Offset(cut.end));
        let repeats = is_planned && here < there;
        let message = format!("in {at} the group goes from {there:?} to {here:?}");
        context.require(GROUPS, !skips && !repeats, message);
    }
}

/// Both sides have the same latest values in the compacted topic.
pub async fn tables_are_equal(lab: &Lab) {
    let east = lab.east.table(&partition("table", 0)).await;
    let west = lab.west.table(&partition("table", 0)).await;
    lab.context.require_equal(EQUAL, "table-0", &west, &east);
}

/// Writes to `new` with the ids, epochs and last sequences of the producers of `old`.
pub async fn write_as_producers_of(lab: &Lab, old: &Site, new: &Site) {
    for at in &logs() {
        // Nodes restart meanwhile, and must not remember the producers again.
        new.cluster.world.sleep(Duration::from_secs(1)).await;

        for producer in old.producers(at).await {
            let value = format!(
                "write {} of producer {}",
                new.cluster.world.serial(),
                producer.id
            );
            let answer = new.produce(at, Some(&producer), &[&value]).await;
            let is_readable = match answer {
                Ok(offset) => has_value(new, at, offset, &value).await,
                Err(_) => false,
            };

            let message = format!("{value} to {at} got {answer:?}, and cannot be read");
            lab.context.require(WRITES, is_readable, message);
            lab.context.did("mirror: used a producer id again");
        }
    }
}

async fn has_value(site: &Site, at: &TopicPartition, offset: Offset, value: &str) -> bool {
    // A deposed leader may still answer, with a log that ends earlier.
    site.eventually("reading a write", async || {
        let options = FetchOptions {
            isolation: ReadCommitted,
            ..FetchOptions::default()
        };
        match site
            .client
            .fetch(&at.topic, at.partition, offset, &options)
            .await
        {
            Ok(fetched) if !fetched.records.is_empty() => {
                Ok(fetched.records[0].value.as_deref() == Some(value.as_bytes()))
            }
            _ => Err(format!("{at} ends before {offset}")),
        }
    })
    .await
}

/// `before` has the values of `at` in the east before the reversal.
pub async fn after_way_back(lab: &Lab, at: &TopicPartition, before: &[String], is_planned: bool) {
    let Lab {
        context,
        east,
        west,
    } = lab;
    for isolation in [ReadCommitted, ReadUncommitted] {
        let copied = east.read(at, isolation).await;
        let original = west.read(at, isolation).await;
        context.require_equal(EQUAL, format!("back in {at}"), &copied, &original);
    }

    let list = async || east.client.list_topics().await;
    let topics = east.eventually("listing topics", list).await.topics;
    let prefix = format!("{}.tail-", at.topic);

    let mut kept = east.values(at).await;
    if let Some(tail) = topics
        .keys()
        .find(|name| name.as_str().starts_with(&prefix))
    {
        context.require(
            EQUAL,
            !is_planned,
            format!("a promotion has left a tail of {at}"),
        );
        context.did("mirror: kept a tail");
        kept.extend(
            east.values(&partition(tail.as_str(), at.partition.get()))
                .await,
        );
    }

    let lost = before.iter().find(|value| !kept.contains(value));
    context.require(TAIL, lost.is_none(), format!("{at} has lost {lost:?}"));
}
