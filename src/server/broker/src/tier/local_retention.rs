//! Deletes the local segments that the store has.
//!
//! The record of a copy is not enough for that. If brokers were given different stores by mistake,
//! such as a directory that they do not share, all replicas would delete what only one can read. So
//! a broker first looks for each segment in its own store.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_config::TopicConfig;
use milena_log::{LocalRetention, LogView};
use milena_tier::read_manifest;
use milena_tiering::Catalogue;
use milena_types::{Offset, TopicIdPartition, Uuid};

use super::changes::Changes;
use super::failures::StoreCall;
use super::service::key_of;
use crate::partition::Partition;
use crate::partition::tiering::history_of;

/// The remote segments with local records of a partition that this broker has seen in its store.
#[derive(Default)]
pub(super) struct SeenCopies(BTreeSet<Uuid>);

/// Without a `catalogue`, only segments below the log start offset go.
pub(super) async fn retain_locally(
    changes: &Changes,
    partition: &Arc<Partition>,
    settings: &TopicConfig,
    catalogue: Option<&Catalogue>,
    seen: &mut SeenCopies,
) {
    // With the wrong store, the local segments are all that this broker can serve.
    let catalogue = catalogue.filter(|_| !changes.identity.is_refused());
    if let Some(catalogue) = catalogue {
        let view = partition.view().await;
        seen.look_for_new(changes, partition.id, catalogue, &view)
            .await;
    }

    let limit = |limit| if settings.deletes_nothing { -1 } else { limit };
    let retention_of = |view: &LogView| LocalRetention {
        ms: limit(settings.tiering.local_retention_ms),
        bytes: limit(settings.tiering.local_retention_bytes),
        copied_to: match catalogue {
            Some(catalogue) => seen.copied_to(catalogue, view),
            None => view.local_start(),
        },
    };
    partition.retain_locally(retention_of).await;
}

impl SeenCopies {
    /// Stops at the first segment that the store does not show, and reports it.
    async fn look_for_new(
        &mut self,
        changes: &Changes,
        partition: TopicIdPartition,
        catalogue: &Catalogue,
        view: &LogView,
    ) {
        let call = StoreCall::FindCopy(partition);
        let seen_before = std::mem::take(&mut self.0);
        let history = history_of(view);

        for part in catalogue.parts(&history, view.local_start()) {
            let segment = &part.segment;
            if !seen_before.contains(&segment.id.id)
                && let Err(error) = read_manifest(&**changes.tier.store(), &key_of(segment)).await
            {
                let sentence = format!(
                    "it does not show the segment {} that broker {} has copied: {error}",
                    segment.id, segment.broker
                );
                changes.tier.store_failed(call, &sentence);
                return;
            }

            self.0.insert(segment.id.id);
        }
        changes.tier.end_failure(call);
    }

    /// The first local offset that this broker has not seen in the store.
    fn copied_to(&self, catalogue: &Catalogue, view: &LogView) -> Offset {
        let history = history_of(view);
        let parts = catalogue.parts(&history, view.local_start());
        let seen = parts.take_while(|part| self.0.contains(&part.segment.id.id));
        seen.last().map_or(view.local_start(), |part| part.end)
    }
}
