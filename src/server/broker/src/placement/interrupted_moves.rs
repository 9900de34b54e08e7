//! Finds the moves between log directories that were under way when the broker stopped, and resumes
//! them. Milena lists its moves in a file (`moves_file.rs`). Of Apache Kafka's moves, only the
//! copies tell: directories whose names end with `-future`.
//!
//! A partial copy of Milena's is left to its move. The clean-up that follows removes any other
//! (`stray_logs.rs`). If a replica of this node has lost its original, the copy is kept: it may have
//! the last of the records.

use milena_log::{LogError, LogFiles, copied, names, partition_metadata};
use milena_metadata::Image;
use milena_probe::sometimes;
use milena_runtime::{Entry, EntryKind, io};
use milena_types::{NodeId, TopicIdPartition};

use crate::log_directories::LogDirectories;
use crate::placement::deferred_logs::{Listing, replica_named};
use crate::placement::replica_moves::ReplicaMoves;

/// A copy of a log that a move was filling.
struct FutureLog {
    id: TopicIdPartition,
    /// The name of its directory.
    name: String,
    /// The name of the log that it was to replace.
    original: String,
    /// Whether Apache Kafka made it for this topic. A copy of Milena's does not show that its move
    /// is still wanted: the move may have been cancelled just before the stop.
    is_from_kafka: bool,
}

/// Adds the interrupted moves of `node` to `moves`, and stores them before any copy is removed.
pub(crate) async fn resume(
    moves: &ReplicaMoves,
    directories: &LogDirectories,
    listings: &mut [Listing],
    image: &Image,
    node: NodeId,
) {
    moves.load().await;

    for number in 0..listings.len() {
        let destination = listings[number].directory.id();
        for future in future_logs(&listings[number], image, node).await {
            if has_log(listings, &future.original).await {
                if future.is_from_kafka {
                    moves.add(future.id, destination).await;
                } else if moves.keep_copy(future.id, destination, &future.name) {
                    listings[number]
                        .entries
                        .retain(|entry| entry.name != future.name);
                }
                continue;
            }

            // Kafka tells the controller of the new directory once the copy has caught up.
            let registered = image.partition(future.id.topic_id, future.id.partition);
            let assigned = registered.and_then(|registered| registered.directory_of(node));
            let has_caught_up = future.is_from_kafka && assigned == Some(destination);
            let is_name_free = !listings.iter().any(|listing| listing.has(&future.original));
            let may_replace = has_caught_up && is_name_free;

            let listing = &mut listings[number];
            if let Err(error) = keep(directories, listing, &future, may_replace).await {
                let reason = format!("renaming `{}` failed: {error}", future.name);
                listing.directory.fail(&reason);
            }
        }
    }

    moves.store().await;

    let replicas = moves.under_way().await.len();
    if replicas > 0 {
        sometimes!("a start resumed a move to another log directory");
        tracing::info!(replicas, "interrupted moves between log directories go on");
    }
}

/// Whether one of the `listings` has the log `dir`. A directory without a topic id does not count:
/// replicas are often moved because their disk is failing, and it may have lost the files.
async fn has_log(listings: &[Listing], dir: &str) -> bool {
    for listing in listings {
        if !listing.has(dir) {
            continue;
        }

        let topic_id = partition_metadata::read(listing.directory.disk(), dir).await;
        if !matches!(topic_id, Ok(None) | Err(LogError::BadFile { .. })) {
            return true;
        }
    }
    false
}

/// The copies in `listing` that belong to replicas on `node`.
async fn future_logs(listing: &Listing, image: &Image, node: NodeId) -> Vec<FutureLog> {
    let mut found = Vec::new();
    for entry in &listing.entries {
        if entry.kind != EntryKind::Directory || !names::is_future_dir(&entry.name) {
            continue;
        }

        let (original, _) = entry
            .name
            .rsplit_once('.')
            .expect("its name has a unique part");
        let Some((_, id)) = replica_named(image, node, original) else {
            continue;
        };

        let is_from_kafka = match LogFiles::read(listing.directory.disk(), &entry.name).await {
            Ok(files) => files.topic_id == Some(id.topic_id) && !copied::is_marked(&files.entries),
            Err(error) => {
                tracing::warn!(%error, "the copy of a moving replica cannot be read");
                false
            }
        };
        found.push(FutureLog {
            id,
            name: entry.name.clone(),
            original: original.to_owned(),
            is_from_kafka,
        });
    }
    found
}

/// Keeps `future`, whose original no working directory has, from the clean-up of `listing`.
async fn keep(
    directories: &LogDirectories,
    listing: &mut Listing,
    future: &FutureLog,
    may_replace: bool,
) -> io::Result<()> {
    let FutureLog { name, original, .. } = future;
    let disk = listing.directory.disk();
    let directory = disk.path();
    listing.entries.retain(|entry| entry.name != *name);

    // Kafka appends to the original until it renames the copy. So an original that may return is
    // the better log, even if the copy had caught up.
    if directories.is_any_offline() {
        tracing::warn!(
            directory,
            "`{original}` may be in an offline log directory, so its copy `{name}` is left alone"
        );
        return Ok(());
    }

    if may_replace {
        // Kafka's checkpoints already have the copy under this name.
        disk.rename(name, original).await?;
        tracing::warn!(
            directory,
            "no log directory has `{original}`, so its copy `{name}` replaces it"
        );

        let position = listing
            .entries
            .partition_point(|entry| entry.name < *original);
        let entry = Entry {
            name: original.clone(),
            kind: EntryKind::Directory,
        };
        listing.entries.insert(position, entry);
    } else {
        let stem = name.trim_end_matches(names::FUTURE_DIR_SUFFIX);
        let aside = format!("{stem}{}", names::STRAY_DIR_SUFFIX);
        disk.rename(name, &aside).await?;
        tracing::warn!(
            directory,
            "`{original}` is missing or damaged: its partial copy is kept as `{aside}` and not \
             served; delete it if you do not need it"
        );
    }

    disk.sync_dir("").await
}
