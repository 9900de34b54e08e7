//! Measures disks and replicas when the active controller asks, for healing. A heartbeat takes the
//! report if it is ready, and never waits for it: a disk may hang.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use milena_log::names::is_stray_dir;
use milena_metadata::{DiskUsage, Usage};
use milena_runtime::{Lane, Runtime, Shared};
use milena_types::{DirectoryId, TopicIdPartition};

use crate::log_directories::LogDirectories;
use crate::metadata_view::MetadataView;
use crate::snapshot::Hosted;

/// The reports of this broker. Clones share them.
#[derive(Clone)]
pub(crate) struct UsageReports {
    runtime: Runtime,
    directories: LogDirectories,
    metadata: MetadataView,
    state: Shared<State>,
}

#[derive(Default)]
struct State {
    is_measuring: bool,
    ready: Option<Usage>,
}

struct Replica {
    id: TopicIdPartition,
    directory: DirectoryId,
    bytes: u64,
}

impl UsageReports {
    pub(crate) fn new(
        runtime: &Runtime,
        directories: &LogDirectories,
        metadata: &MetadataView,
    ) -> UsageReports {
        UsageReports {
            runtime: runtime.clone(),
            directories: directories.clone(),
            metadata: metadata.clone(),
            state: runtime.shared(State::default()),
        }
    }

    /// Starts a measurement, unless one is running.
    pub(crate) fn prepare(&self) {
        let was_measuring = self
            .state
            .with_now(|state| std::mem::replace(&mut state.is_measuring, true));
        if was_measuring {
            return;
        }

        let reports = self.clone();
        self.runtime.spawn(Lane::Data, "disk usage", async move {
            let usage = reports.measure().await;
            reports
                .state
                .with(|state| {
                    state.is_measuring = false;
                    state.ready = usage;
                })
                .await;
        });
    }

    /// The report that no heartbeat has taken yet.
    pub(crate) fn take(&self) -> Option<Usage> {
        self.state.with_now(|state| state.ready.take())
    }

    /// Measures in the order in which space is freed: replicas, deleted logs, the volume. In another
    /// order, a log that goes meanwhile would look like foreign files, and healing would move more.
    async fn measure(&self) -> Option<Usage> {
        let replicas = self.largest_replicas().await;
        let cordoned = self.directories.cordoned_ids();

        let mut disks = Vec::new();
        for directory in Vec::from_iter(self.directories.online()) {
            let mut topics: BTreeMap<u128, Vec<(i32, u64)>> = BTreeMap::new();
            for replica in &replicas {
                if replica.directory == directory.id() {
                    let topic = u128::from_be_bytes(replica.id.topic_id.0);
                    let sizes = topics.entry(topic).or_default();
                    sizes.push((replica.id.partition.get(), replica.bytes));
                }
            }

            let deleted = directory.points().deletion_queue().bytes().await;
            let space = directory.disk().space().await.ok()?;
            let mut strays = 0;
            if space.free < space.total / 2 {
                let entries = directory.disk().list("").await.unwrap_or_default();
                strays = entries
                    .iter()
                    .filter(|entry| is_stray_dir(&entry.name))
                    .count();
            }

            disks.push(DiskUsage {
                strays,
                total: space.total,
                free: space.free,
                deleted,
                is_cordoned: cordoned.contains(&directory.id()),
                topics: topics.into_iter().collect(),
            });
        }
        Some(Usage::new(&disks))
    }

    async fn largest_replicas(&self) -> Vec<Replica> {
        let snapshot = self.metadata.snapshot_now();

        let mut replicas = Vec::new();
        for hosted in snapshot.hosted.values() {
            let Hosted::Online(partition) = hosted else {
                continue;
            };

            let bytes = partition.view().await.bytes();
            if bytes > 0 {
                replicas.push(Replica {
                    id: partition.id,
                    directory: partition.directory().id(),
                    bytes,
                });
            }
        }

        replicas.sort_by_key(|replica| Reverse(replica.bytes));
        replicas.truncate(Usage::REPLICAS_MAX);
        replicas
    }
}
