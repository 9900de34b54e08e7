//! The metadata that this broker shows its clients and its own tasks. It must never go back to
//! older metadata.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use milena_metadata::Image;
use milena_probe::always;
use milena_runtime::{Runtime, Shared, Signal};
use milena_types::Offset;

use crate::snapshot::Snapshot;

/// The newest published snapshot. Clones share it.
#[derive(Clone)]
pub(crate) struct MetadataView {
    snapshot: Shared<Arc<Snapshot>>,
    published: Arc<Signal>,
    has_quotas: Arc<AtomicBool>,
}

impl MetadataView {
    /// A view without topics and brokers.
    pub(crate) fn new(runtime: &Runtime) -> MetadataView {
        let empty = Snapshot {
            image: Image::new(),
            kraft_version: 0,
            active: Default::default(),
            hosted: Default::default(),
            settings: Default::default(),
        };

        MetadataView {
            snapshot: runtime.shared(Arc::new(empty)),
            published: Arc::new(Signal::new()),
            has_quotas: Arc::default(),
        }
    }

    /// The newest snapshot.
    pub(crate) async fn snapshot(&self) -> Arc<Snapshot> {
        self.snapshot.with(|snapshot| snapshot.clone()).await
    }

    /// As [`MetadataView::snapshot`], for callers that cannot await.
    pub(crate) fn snapshot_now(&self) -> Arc<Snapshot> {
        self.snapshot.with_now(|snapshot| snapshot.clone())
    }

    /// Whether the newest snapshot has any client quota. Every request asks, so this takes no lock.
    #[inline]
    pub(crate) fn has_quotas(&self) -> bool {
        self.has_quotas.load(Ordering::Relaxed)
    }

    /// Replaces the snapshot.
    pub(crate) async fn publish(&self, next: Snapshot) {
        let next = Arc::new(next);
        self.snapshot
            .with(|snapshot| {
                always!(
                    next.image.next_offset() >= snapshot.image.next_offset(),
                    "C8: the metadata that handlers see never goes back"
                );
                self.has_quotas
                    .store(!next.image.client_quotas().is_empty(), Ordering::Relaxed);
                *snapshot = next;
            })
            .await;

        self.published.raise();
    }

    /// Waits until a snapshot is published that meets `condition`.
    pub(crate) async fn until(&self, mut condition: impl FnMut(&Snapshot) -> bool) {
        self.published
            .until(|| self.snapshot.with_now(|snapshot| condition(snapshot)))
            .await;
    }

    /// The offset of the last metadata record in the snapshot; -1 if there is none.
    pub(crate) fn offset(&self) -> Offset {
        self.snapshot
            .with_now(|snapshot| snapshot.image.next_offset().plus(-1))
    }
}
