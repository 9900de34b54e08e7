//! Reads every object that a checkpoint needs, and checks it.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::StreamExt;
use milena_runtime::BoxFuture;

use crate::archive::Archive;
use crate::error::{Error, Result};
use crate::format::{CheckpointId, Run, pack_keys};
use crate::packs;

/// The result of [`verify`].
#[derive(Default, Debug)]
pub struct Verification {
    /// The number of sound checkpoints.
    pub checkpoints: u64,
    /// The number of sound packs.
    pub packs: u64,
    /// The size of their batches.
    pub bytes: u64,
    /// The objects that are missing, cut or changed.
    pub damage: Vec<Error>,
    /// The records that the backup has missed, and what its last checkpoint could not read.
    pub left_out: Vec<String>,
    /// The last checkpoint.
    pub last: Option<CheckpointId>,
    /// Whether that one covers less than it should.
    pub is_incomplete: bool,
}

/// Checks a backup, which may be running. `progress` gets the result so far, after each object.
pub fn verify<'a>(
    archive: &'a Archive,
    progress: &'a (dyn Fn(&Verification) + Sync),
) -> BoxFuture<'a, Result<Verification>> {
    Box::pin(async move {
        let (head, damage) = archive.head_or_damage().await?;
        let mut found = Verification {
            damage,
            ..Verification::default()
        };

        let mut unread = BTreeSet::from_iter(archive.checkpoints().await?);
        unread.extend(head.last);
        found.last = unread.last().copied();
        let mut known = unread.clone();
        let mut packs_of_runs = BTreeMap::<(u32, String), u64>::new();
        while !unread.is_empty() {
            let mut checkpoints = archive.read_checkpoints(std::mem::take(&mut unread));
            while let Some(read) = checkpoints.next().await {
                let Some((id, checkpoint)) = found.sound(read)? else {
                    continue;
                };
                found.left_out.extend(checkpoint.contents.gaps());
                if found.last == Some(id) {
                    found.is_incomplete = checkpoint.state.problem().is_some();
                    found.left_out.extend(checkpoint.state.stale.into_values());
                    found.left_out.extend(checkpoint.state.stuck.into_values());
                }
                for run in checkpoint.contents.runs {
                    let packs = packs_of_runs.entry((id.series, run.id)).or_default();
                    *packs = run.packs.max(*packs);
                }

                // A predecessor that the listing lacks is missing, unless it was written meanwhile.
                let previous = checkpoint
                    .previous
                    .filter(|it| it.series >= head.first_series);
                unread.extend(previous.filter(|previous| known.insert(*previous)));
                found.checkpoints += 1;
                progress(&found);
            }
        }

        for ((series, id), packs) in packs_of_runs {
            let mut packs =
                packs::read(archive, pack_keys(series, &[Run { id, packs }]), &|_| true);
            while let Some(pack) = packs.next().await.transpose()? {
                found.packs += u64::from(pack.damage.is_none());
                found.damage.extend(pack.damage);
                for (extent, _) in pack.extents {
                    found.bytes += u64::from(extent.bytes);
                }
                progress(&found);
            }
        }

        // Objects that have expired meanwhile are not missing.
        let (head_now, _) = archive.head_or_damage().await?;
        if head_now.first_series > head.first_series && !found.damage.is_empty() {
            return verify(archive, progress).await;
        }
        Ok(found)
    })
}

impl Verification {
    /// Notes damage, and passes other errors on.
    fn sound<T>(&mut self, read: Result<T>) -> Result<Option<T>> {
        match read {
            Err(error) if error.is_damage() => {
                self.damage.push(error);
                Ok(None)
            }
            other => other.map(Some),
        }
    }
}
