//! The packs that the last rehearsal has found damaged. The next sample would probably miss them, and
//! the writer never reads a pack, so both look at these on purpose.

use futures_util::StreamExt;
use milena_client::Client;
use milena_mirror_requests::backups::{self, BackupStatus};

use crate::archive::Archive;
use crate::error::{Error, Result};
use crate::packs;

/// The damage in one of the packs `keys` that the cluster was told of, if it is still there.
pub(crate) async fn confirm(
    cluster: &Client,
    archive: &Archive,
    keys: &[String],
) -> Result<Option<Error>> {
    let Ok(Some(known)) = backups::find(cluster, archive.url()).await else {
        return Ok(None);
    };
    let mut suspects = named_in(&known);
    suspects.retain(|key| keys.contains(key));

    let mut packs = packs::read(archive, suspects, &|_| true);
    while let Some(pack) = packs.next().await.transpose()? {
        if pack.damage.is_some() {
            return Ok(pack.damage);
        }
    }
    Ok(None)
}

/// The keys of the packs that the last rehearsal has reported.
pub(crate) fn named_in(status: &BackupStatus) -> Vec<String> {
    let Some(last) = &status.rehearsal else {
        return Vec::new();
    };
    if let Some(keys) = &last.damaged_packs {
        return keys.clone();
    }

    // An earlier release has stored the keys only inside its message.
    let message = last.problem.as_deref().unwrap_or_default();
    packs_among(message.split_whitespace().map(str::to_owned))
}

/// The keys of packs among `keys`. A few are enough, since one damaged pack causes a full copy.
pub(crate) fn packs_among(keys: impl IntoIterator<Item = String>) -> Vec<String> {
    const SUSPECTS_MAX: usize = 20;

    let packs = keys.into_iter().filter(|key| key.contains("/packs/"));
    packs.take(SUSPECTS_MAX).collect()
}
