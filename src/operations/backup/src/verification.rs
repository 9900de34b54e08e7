//! Reads every object that a checkpoint needs, and checks it.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::stream::{self, BoxStream, StreamExt};
use milena_runtime::BoxFuture;

use crate::archive::Archive;
use crate::error::{Error, Result};
use crate::format::{Checkpoint, CheckpointId, Run};
use crate::packs;

const CHECKPOINTS_AT_ONCE: usize = 8;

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
    /// The records that the backup has missed, and the topics that are stuck, as phrases.
    pub left_out: Vec<String>,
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
        let mut known = unread.clone();
        let mut packs_of_runs = BTreeMap::<(u32, String), u64>::new();
        while !unread.is_empty() {
            let mut checkpoints = read_all(archive, std::mem::take(&mut unread));
            while let Some(read) = checkpoints.next().await {
                let Some((id, checkpoint)) = found.sound(read)? else {
                    continue;
                };
                found.left_out.extend(checkpoint.contents.gaps());
                if head.last == Some(id) {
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
            let mut packs = packs::read(archive, series, vec![Run { id, packs }], &|_| true);
            while let Some(read) = packs.next().await {
                if let Some(pack) = found.sound(read)? {
                    found.packs += 1;
                    found.bytes += pack
                        .iter()
                        .map(|(extent, _)| u64::from(extent.bytes))
                        .sum::<u64>();
                    progress(&found);
                }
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

fn read_all(
    archive: &Archive,
    ids: BTreeSet<CheckpointId>,
) -> BoxStream<'_, Result<(CheckpointId, Checkpoint)>> {
    stream::iter(ids)
        .map(move |id| async move { Ok((id, archive.checkpoint(id).await?)) })
        .buffered(CHECKPOINTS_AT_ONCE)
        .boxed()
}
