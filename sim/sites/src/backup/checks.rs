//! What a backup and a restore promise.

use std::collections::BTreeMap;

use milena_backup::format::{Checkpoint, CheckpointId};
use milena_backup::verify;
use milena_client::{Bytes, OffsetSpec, Record};
use milena_types::Isolation::{ReadCommitted, ReadUncommitted};

use super::lab::Lab;
use super::users::{CHAIN, Users};
use crate::Check;
use crate::site::{GROUP, Site, partition, table};

pub const EQUAL: Check = Check {
    id: "backup-equal",
    promise: "A restored cluster has the records, offsets, groups and settings of its checkpoint, and takes writes",
};
pub const WHOLE: Check = Check {
    id: "backup-whole",
    promise: "A checkpoint has all of a transaction, with its group offsets, or nothing; no group is \
              ahead of its data, and no record ahead of its schema",
};
pub const MOMENT: Check = Check {
    id: "backup-moment",
    promise: "A checkpoint has what was acknowledged before it began, and nothing later than its time",
};
pub const SOUND: Check = Check {
    id: "backup-sound",
    promise: "No fault, second writer, second cluster or expiry damages a checkpoint",
};

pub async fn is_sound(lab: &Lab) {
    let found = verify(&lab.archive, &|_| {}).await.unwrap();
    lab.context
        .require_equal(SOUND, "verify", &found.damage, &[]);
}

/// Compares the ends of every checkpoint with what the east has.
pub async fn checkpoints(lab: &Lab, users: &Users<'_>, all: &[CheckpointId]) {
    let Lab {
        context,
        east,
        archive,
    } = lab;
    let plain = east.read(&partition("plain", 0), ReadUncommitted).await;
    let mut pairs = Vec::new();
    for index in 0..2 {
        pairs.push(east.read(&partition("pairs", index), ReadCommitted).await);
    }

    let mut times_ms = BTreeMap::new();
    for id in all {
        let checkpoint = archive.checkpoint(*id).await.unwrap();
        let end = |topic: &str, index: usize| checkpoint.contents.topics[topic].logs[index].end;
        let position = position_in(&checkpoint);

        let labels = Vec::from_iter(position.iter().map(|(_, label)| Bytes::from(label.clone())));
        for (index, records) in pairs.iter().enumerate() {
            let last = committed_below(records, end("pairs", index))
                .pop()
                .and_then(|record| record.value);
            context.require_equal(
                WHOLE,
                format!("{id:?}: the last commit of pairs-{index}"),
                last.as_slice(),
                &labels,
            );
        }
        let [schemas, records, noted] = CHAIN.map(|topic| end(topic, 0));
        let read = position.map_or(0, |(offset, _)| offset);
        let message =
            format!("{id:?}: {schemas} schemas, {records} records, {noted} noted, {read} read");
        context.require(
            WHOLE,
            schemas >= records && records >= noted.max(read),
            message,
        );

        let is_late = plain
            .iter()
            .take(records as usize)
            .any(|record| record.timestamp.get() > id.time_ms);
        context.require(MOMENT, !is_late, format!("{id:?} has a later record"));
        context.require(
            MOMENT,
            id.time_ms <= context.users.clock.wall().get(),
            format!("{id:?} is dated in the future"),
        );

        // The first checkpoint of a series shares its cut with the last one of the series before.
        if let Some(before_ms) = times_ms
            .insert(id.series, id.time_ms)
            .filter(|ms| checkpoint.previous.is_some_and(|it| it.time_ms == *ms))
        {
            let changes = users.changes.borrow();
            let lacks = changes.iter().any(|change| {
                change.acknowledged_ms < before_ms && change.offset >= end("table", 0)
            });
            context.require(MOMENT, !lacks, format!("{id:?} lacks an earlier record"));
        }
    }
}

pub async fn restored(lab: &Lab, users: &Users<'_>, west: &Site, id: CheckpointId) {
    let Lab {
        context,
        east,
        archive,
    } = lab;
    let checkpoint = archive.checkpoint(id).await.unwrap();

    let saved = checkpoint
        .contents
        .topics
        .iter()
        .filter(|(name, _)| *name != "late");
    let partitions: usize = saved.map(|(_, topic)| topic.logs.len()).sum();
    context.require(
        EQUAL,
        partitions == 7,
        format!("{id:?} has {partitions} of 7 partitions"),
    );

    for (name, topic) in &checkpoint.contents.topics {
        context.require_equal(
            EQUAL,
            name,
            &own_settings(west, name).await,
            &own_settings(east, name).await,
        );

        for (index, log) in (0..).zip(&topic.logs) {
            let at = &partition(name, index);
            let found = west.read(at, ReadCommitted).await;
            let mut original = east.read(at, ReadCommitted).await;
            original.retain(|record| record.offset.get() < log.end);
            match name.as_str() {
                "pairs" => {
                    context.require_equal(EQUAL, at, &found, &committed_below(&original, log.end))
                }
                "trimmed" => {
                    let offsets = Vec::from_iter(found.iter().map(|record| record.offset.get()));
                    context.require_equal(EQUAL, at, &offsets, &Vec::from_iter(log.start..log.end));
                }
                "table" => {
                    let changes = users.changes.borrow();
                    let saved = changes.iter().filter(|change| change.offset < log.end);
                    let expected =
                        table(saved.map(|change| (change.key.clone(), change.value.clone())));
                    let found = table(found.into_iter().map(|record| (record.key, record.value)));
                    context.require_equal(EQUAL, at, &found, &expected);
                }
                _ => context.require_equal(EQUAL, at, &found, &original),
            }

            // Neither an old producer nor its open transaction may swallow a new record.
            let producer = east.producers(at).await.pop();
            let offset = west.produce(at, producer.as_ref(), &["new"]).await;
            let stable = west.offset(at, OffsetSpec::Latest, ReadCommitted).await;
            let is_read =
                offset.is_ok_and(|offset| (log.end..stable.get()).contains(&offset.get()));
            context.require(
                EQUAL,
                is_read,
                format!("{at}: a write gives {offset:?}, and readers end at {stable}"),
            );
        }
    }

    context.require_equal(
        EQUAL,
        "settings and users",
        &surroundings(west).await,
        &surroundings(east).await,
    );

    let ask = async || west.offsets_of(GROUP).await;
    let offsets = west.eventually("fetching offsets", ask).await;
    let found = Vec::from_iter(
        offsets
            .into_values()
            .map(|it| (it.offset.get(), it.metadata)),
    );
    context.require_equal(
        EQUAL,
        "the group",
        &found,
        position_in(&checkpoint).as_slice(),
    );
}

/// The offset of the group, and the label of its transaction.
fn position_in(checkpoint: &Checkpoint) -> Option<(i64, String)> {
    let saved = &checkpoint.state.groups.get(GROUP)?["plain"][&0];
    Some((saved.offset, saved.metadata.clone()))
}

/// A transaction has one record in a partition, so its marker has the next offset.
fn committed_below(records: &[Record], end: i64) -> Vec<Record> {
    records
        .iter()
        .filter(|record| record.offset.get() + 1 < end)
        .cloned()
        .collect()
}

async fn own_settings(site: &Site, topic: &str) -> Vec<(String, Option<String>)> {
    let all = site.settings(topic).await;
    all.into_iter()
        .filter(|setting| setting.is_own)
        .map(|setting| (setting.name, setting.value))
        .collect()
}

/// The settings of the group, and the users.
async fn surroundings(site: &Site) -> Vec<String> {
    let settings = site
        .eventually("describing a group", async || {
            site.client.group_settings(GROUP).await
        })
        .await;
    let users = site
        .eventually("describing users", async || site.client.scram_users().await)
        .await;
    let own = settings.iter().filter(|setting| setting.is_own);
    own.map(|setting| format!("{setting:?}"))
        .chain(users.into_keys())
        .collect()
}
