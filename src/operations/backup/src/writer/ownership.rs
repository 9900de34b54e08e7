//! Makes sure that a prefix and a cluster belong together.

use milena_client::{Bytes, Client, Offset};
use milena_mirror_requests::backups::BackupStatus;
use milena_tiering::quorums::{are_recovered_apart, recoveries};

use super::layout::Layout;
use crate::archive::Archive;
use crate::error::{Error, Result, refuse, unavailable};
use crate::format::{HEAD, Head, IDENTITY, Identity, seal};
use crate::metadata_log;

/// Makes an empty prefix the backup of a cluster.
pub(super) async fn create_backup(archive: &Archive, layout: &Layout) -> Result<Identity> {
    if !archive.series_from(0).await?.is_empty() {
        return Err(Error::Missing(IDENTITY.to_owned()));
    }
    let identity = Identity {
        backup_id: archive.new_id(),
        cluster_id: layout.cluster_id.clone(),
        offsets_topic_id: layout.offsets_topic_id(),
        since_ms: Some(archive.runtime.clock.wall().get()),
    };
    archive
        .put_new(HEAD, seal(HEAD, &Head::default()).into())
        .await?;
    archive
        .put_new(IDENTITY, seal(IDENTITY, &identity).into())
        .await?;
    tracing::warn!("a new backup begins at {}", archive.url);
    Ok(identity)
}

/// Fails unless the backup belongs to the cluster. An empty cluster in the place of a lost one must
/// not add its checkpoints: a restore would choose them, and the retention would delete the others.
pub(super) fn check_owner(archive: &Archive, identity: &Identity, layout: &Layout) -> Result<()> {
    let owner = match (&identity.offsets_topic_id, &layout.offsets_topic_id()) {
        _ if identity.cluster_id != layout.cluster_id => "another cluster",
        (Some(saved), Some(shown)) if saved != shown => "an earlier cluster with the same id",
        // A broker with ZooKeeper answers before it knows its topics.
        (Some(_), None) => return unavailable("the cluster does not show __consumer_offsets"),
        _ => return Ok(()),
    };
    refuse(format!(
        "{} is the backup of {owner}, {}: choose another prefix",
        archive.url, identity.cluster_id
    ))
}

/// Fails if the cluster remembers another backup at this URL than the store has. A new one on a bare
/// mount point would be hidden once the volume is back.
pub(super) fn check_remembered(known: &BackupStatus, identity: Option<&Identity>) -> Result<()> {
    let found = match (identity, &known.backup_id) {
        _ if known.checkpoint_ms.is_none() => return Ok(()),
        (None, _) => "none",
        (Some(identity), Some(id)) if identity.backup_id != *id => "another one",
        _ => return Ok(()),
    };
    refuse(format!(
        "the cluster remembers a backup at {}, but {found} is there: is its volume mounted? If it \
         is gone for good, run `milena backup run --once --start-anew`",
        known.url
    ))
}

/// How far a broker has read the metadata log.
pub(super) async fn metadata_offset(client: &Client) -> Result<i64> {
    let broker = client.any_connection().await?;
    Ok(metadata_log::last_read(&broker).await?.max(0))
}

/// Shuts out the quorums that the cluster has replaced. They have its ids, and one may hold the claim.
pub(super) async fn fence_earlier_quorums(client: &Client, archive: &Archive) -> Result<()> {
    let offset = metadata_offset(client).await?;
    check_quorum(archive, offset, offset).await?;
    for replaced in 0..recoveries(Offset(offset)) {
        if !archive.has(&fence_key(replaced)).await? {
            archive
                .put_new(&fence_key(replaced), Bytes::from_static(b"\n"))
                .await?;
        }
    }
    Ok(())
}

/// Fails unless the quorum at the metadata offset `shown` continues the one at `saved`.
pub(super) async fn check_quorum(archive: &Archive, saved: i64, shown: i64) -> Result<()> {
    let own = recoveries(Offset(shown));
    let owner = if are_recovered_apart(Offset(saved), Offset(shown)) {
        "another part of this cluster, which was recovered apart"
    } else if own < recoveries(Offset(saved)) || archive.has(&fence_key(own)).await? {
        "the quorum with which `milena cluster recover` has replaced this one"
    } else {
        return Ok(());
    };
    refuse(format!(
        "{} is the backup of {owner}: choose another prefix",
        archive.url
    ))
}

fn fence_key(recoveries: i64) -> String {
    format!("fences/{recoveries:03}")
}
