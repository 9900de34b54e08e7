//! Passes changes of the metadata on to a partition: immediately if its log is not in use,
//! otherwise in a task of its own. Metadata updates must never wait for a disk, because one disk
//! that hangs would delay the news for all partitions.
//!
//! Of the changes that wait for a partition only the newest is applied.

use std::sync::Arc;
use std::time::Duration;

use milena_probe::sometimes;
use milena_replica::Event;
use milena_runtime::{Lane, Runtime};
use milena_types::NodeId;

use crate::partition::Partition;
use crate::partition::copying::CopyRules;
use crate::partition::settings::PartitionSettings;

/// How long a metadata update waits for busy partitions, all together. Usually they have applied it
/// by then, and behave as the published metadata says.
const BUSY_WAIT: Duration = Duration::from_millis(200);

/// A change for one partition.
pub(crate) struct MetadataChange {
    /// The settings in effect.
    pub settings: PartitionSettings,
    /// What mirrors ask of the partition.
    pub copy: CopyRules,
    /// The eligible leader replicas.
    pub elr: Vec<NodeId>,
    /// The leader.
    pub event: Event,
}

/// The change that waits for a partition.
#[derive(Default)]
pub(crate) struct PendingChange {
    waiting: Option<MetadataChange>,
    /// A task is about to apply it.
    has_task: bool,
}

impl Partition {
    /// Applies `change`. Returns true if the partition was busy and a new task will apply it.
    pub(crate) async fn apply_or_defer(self: &Arc<Partition>, change: MetadataChange) -> bool {
        // A change must not overtake an earlier one that still waits for its task.
        let has_task = self.pending_change.with(|pending| pending.has_task).await;
        if !has_task
            && self.tail_to_cut(&change.copy, &change.event).is_none()
            && let Some(mut writer) = self.for_new_role_now()
        {
            // a closed or deleted log needs no changes
            if let Ok(log) = &mut writer {
                self.apply(log, change).await;
            }
            return false;
        }

        sometimes!("a partition was told of metadata later, as it was busy");
        let had_task = self
            .pending_change
            .with(|pending| {
                pending.waiting = Some(change);
                std::mem::replace(&mut pending.has_task, true)
            })
            .await;
        if had_task {
            sometimes!("a partition that is busy was told again");
            return false;
        }

        let partition = self.clone();
        self.runtime
            .spawn(Lane::Data, "partition-metadata", async move {
                partition.apply_pending().await
            });
        true
    }

    async fn apply_pending(self: &Arc<Partition>) {
        loop {
            let mut writer = self.for_new_role().await;
            let newest = self
                .pending_change
                .with(|pending| {
                    // The task ends in the same step in which it finds nothing, so that the next
                    // change starts a new one.
                    pending.has_task = pending.waiting.is_some();
                    pending.waiting.take()
                })
                .await;
            let Some(newest) = newest else { break };

            if let Ok(log) = &mut writer {
                if let Some(from) = self.tail_to_cut(&newest.copy, &newest.event) {
                    self.cut_tail(log, from).await;
                }
                self.apply(log, newest).await;
            }
        }

        self.changes_applied.raise();
    }

    async fn until_changes_applied(&self) {
        self.changes_applied
            .until(|| self.pending_change.with_now(|pending| !pending.has_task))
            .await;
    }
}

/// Waits until the `busy` partitions have applied their changes, but not for long.
pub(crate) async fn until_applied(runtime: &Runtime, busy: &[Arc<Partition>]) {
    let all = async {
        for partition in busy {
            partition.until_changes_applied().await;
        }
    };
    let is_late = !busy.is_empty() && runtime.timeout(BUSY_WAIT, all).await.is_err();
    sometimes!(
        "metadata went on without a partition whose disk is slow",
        is_late
    );
}
