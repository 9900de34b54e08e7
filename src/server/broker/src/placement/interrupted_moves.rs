//! Finds the moves between log directories that were under way when the broker stopped, and begins
//! them again. Milena lists its moves in a file (`moves_file.rs`). Of Apache Kafka's moves, only the
//! copies tell: directories whose names end with `-future`.
//!
//! A partial copy is not continued, because the original may have been compacted or truncated
//! since. The clean-up that follows removes it (`stray_logs.rs`).

use milena_log::{LogFiles, copied, names};
use milena_metadata::Image;
use milena_probe::sometimes;
use milena_types::{NodeId, TopicIdPartition};

use crate::log_directories::LogDirectories;
use crate::placement::deferred_logs::{Listing, replica_named};
use crate::placement::replica_moves::ReplicaMoves;

/// A copy of a log that Apache Kafka was filling.
struct FutureLog {
    id: TopicIdPartition,
    /// The name of its directory.
    name: String,
    /// The name of the log that it was to replace.
    original: String,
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
            if listings.iter().any(|listing| listing.has(&future.original)) {
                moves.add(future.id, destination).await;
                continue;
            }

            // Kafka tells the controller of the new directory once the copy has caught up, and then
            // renames the copy. It appends to the original in between, so an original that may
            // return with an offline directory is the better log.
            let registered = image.partition(future.id.topic_id, future.id.partition);
            let assigned = registered.and_then(|registered| registered.directory_of(node));
            if assigned == Some(destination) && !directories.is_any_offline() {
                promote(&mut listings[number], future).await;
            }
        }
    }

    moves.store().await;

    let replicas = moves.under_way().await.len();
    if replicas > 0 {
        sometimes!("a start resumed a move to another log directory");
        tracing::info!(
            replicas,
            "interrupted moves between log directories begin again"
        );
    }
}

/// Apache Kafka's copies in `listing` that belong to replicas on `node`.
async fn future_logs(listing: &Listing, image: &Image, node: NodeId) -> Vec<FutureLog> {
    let mut found = Vec::new();
    for entry in &listing.entries {
        if !names::is_future_dir(&entry.name) {
            continue;
        }

        let (original, _) = entry
            .name
            .rsplit_once('.')
            .expect("its name has a unique part");
        let Some((_, id)) = replica_named(image, node, original) else {
            continue;
        };

        // A copy with the marker is Milena's. If the file does not list it, its move was cancelled.
        match LogFiles::read(listing.directory.disk(), &entry.name).await {
            Ok(files)
                if files.topic_id == Some(id.topic_id) && !copied::is_marked(&files.entries) =>
            {
                found.push(FutureLog {
                    id,
                    name: entry.name.clone(),
                    original: original.to_owned(),
                });
            }
            Ok(_) => {}
            Err(error) => tracing::warn!(%error, "the copy of a moving replica cannot be read"),
        }
    }
    found
}

/// Makes `future` the log of its partition. Kafka's checkpoints already have it under that name.
async fn promote(listing: &mut Listing, future: FutureLog) {
    let FutureLog { name, original, .. } = future;
    let directory = &listing.directory;
    let disk = directory.disk();

    let renamed = match disk.rename(&name, &original).await {
        Ok(()) => disk.sync_dir("").await,
        error => error,
    };
    if let Err(error) = renamed {
        directory.fail(&format!("renaming `{name}` failed: {error}"));
        listing.entries.retain(|entry| entry.name != name);
        return;
    }

    tracing::warn!(
        directory = disk.path(),
        "no log directory has `{original}`, so its copy `{name}`, which had caught up, replaces it"
    );
    let entry = listing.entries.iter_mut().find(|entry| entry.name == name);
    entry.expect("the copy was listed").name = original;
    listing
        .entries
        .sort_by(|left, right| left.name.cmp(&right.name));
}
