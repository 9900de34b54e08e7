//! A backup reads the groups before its cut, while commits go on. Afterwards it gets from here what
//! has changed in between.

use std::collections::BTreeMap;

use milena_log::LogView;
use milena_mirror_rules::backup::{Bookmark, OffsetChange};
use milena_mirror_rules::hold::OffsetReplay;
use milena_types::internal_topics::CONSUMER_OFFSETS;
use milena_types::{ErrorCode, LeaderEpoch, Offset};

use super::cut::{POLL_INTERVAL, in_time};
use crate::broker::Broker;
use crate::fetch::topic_reader::{Failure, batches_of};

const READ_BYTES: usize = 64 << 10;

/// A coordinator answers from its committed records. So this waits until the log is committed up to
/// each bookmark, and all later answers then cover that part.
pub(super) async fn bookmarks(broker: &Broker) -> Result<BTreeMap<i32, Bookmark>, ErrorCode> {
    // A coordinator that has not started would hide its groups.
    let snapshot = broker.snapshot().await;
    if !broker.coordinators.groups.follows(&snapshot) {
        return Err(ErrorCode::CoordinatorLoadInProgress);
    }

    let mut bookmarks = BTreeMap::new();
    let Some(topic) = snapshot.image.topic(CONSUMER_OFFSETS) else {
        return Ok(bookmarks);
    };
    for (index, registered) in &topic.partitions {
        if registered.leader == Some(broker.config.server.node_id) {
            let (partition, _) = snapshot.partition_of(topic, index.get())?;
            let view = partition.readable(registered.leader_epoch).await?.view;
            let open = view.open_transactions().into_iter();
            let bookmark = Bookmark {
                leader_epoch: registered.leader_epoch.get(),
                end: view.log_end_offset.offset().get(),
                open: open.map(Offset::get).collect(),
            };
            bookmarks.insert(index.get(), bookmark);
        }
    }

    for (&index, bookmark) in &bookmarks {
        let (partition, _) = snapshot.partition_of(topic, index)?;
        let epoch = LeaderEpoch(bookmark.leader_epoch);
        let committing = async {
            while partition.committed_in_epoch(epoch)?.offset() < Offset(bookmark.end) {
                broker.runtime.sleep(POLL_INTERVAL).await;
            }
            Ok(())
        };
        in_time(broker, committing).await?;
    }
    Ok(bookmarks)
}

pub(super) async fn changes(
    broker: &Broker,
    stretches: BTreeMap<i32, (Bookmark, i64)>,
) -> Result<Vec<OffsetChange>, ErrorCode> {
    let snapshot = broker.snapshot().await;
    let mut changes = Vec::new();
    for (index, (bookmark, end)) in stretches {
        let (partition, _) = snapshot.by_name(CONSUMER_OFFSETS, index)?;
        let readable = partition
            .readable(LeaderEpoch(bookmark.leader_epoch))
            .await?;
        let view = &readable.view;

        // A transaction that is still open has changed nothing, however long ago it began.
        let open = view.open_transactions();
        let has_ended = |first: &i64| open.binary_search(&Offset(*first)).is_err();
        let start = Offset(
            bookmark
                .open
                .into_iter()
                .filter(has_ended)
                .fold(bookmark.end, i64::min),
        );
        if Offset(end) > readable.high_watermark.offset() {
            return Err(ErrorCode::OffsetNotAvailable);
        }

        match replay(broker, view, start.max(view.local_start()), Offset(end)).await {
            Ok(replayed) => changes.extend(replayed.into_changes()),
            Err(error) => {
                tracing::warn!(partition = %partition.name, %error, "a backup must repeat its cut");
                return Err(ErrorCode::OffsetNotAvailable);
            }
        }
    }
    Ok(changes)
}

async fn replay(
    broker: &Broker,
    view: &LogView,
    mut next: Offset,
    end: Offset,
) -> Result<OffsetReplay, Failure> {
    let mut replayed = OffsetReplay::default();
    while next < end {
        let slice = view.read(next, READ_BYTES, end, true).await?;
        for batch in batches_of(slice.bytes().await?)? {
            // A commit after the cut may have replaced one before it.
            if batch.header.next_offset().since(next) != i64::from(batch.header.records_count) {
                return Err("the log was compacted meanwhile".into());
            }
            replayed.add(&batch)?;
            next = batch.header.next_offset();
        }
        broker.runtime.tasks.yield_now().await;
    }
    Ok(replayed)
}
