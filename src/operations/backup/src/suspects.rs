//! The packs that the last rehearsal has found damaged. The next sample would probably miss them, and
//! the writer never reads a pack, so both look at these on purpose.

use futures_util::StreamExt;
use milena_client::Client;
use milena_mirror_client::backups::{self, BackupStatus};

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

/// The keys in the message of the last rehearsal.
pub(crate) fn named_in(status: &BackupStatus) -> Vec<String> {
    let problem = status
        .rehearsal
        .as_ref()
        .and_then(|last| last.problem.as_deref());
    let words = problem.unwrap_or_default().split_whitespace();
    words
        .filter(|word| word.contains("/packs/"))
        .map(str::to_owned)
        .collect()
}
