//! The file that lists the requested moves between log directories, so that they outlast a restart.
//! It is in the directory of the metadata log, and exists only while there are moves. After a line
//! with the version, each line has a topic id, a partition index and the id of the destination.
//!
//! No record depends on it. So an error is only logged, and the moves go on: they may be what makes
//! room on a full disk.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_log::checkpoint;
use milena_log::names::REPLICA_MOVES;
use milena_runtime::{Disk, io};
use milena_types::{DirectoryId, PartitionIndex, TopicIdPartition};

const VERSION: &str = "0";

/// The directory that each replica moves to.
type Destinations = BTreeMap<TopicIdPartition, DirectoryId>;

/// The file.
pub(super) struct MovesFile {
    disk: Arc<dyn Disk>,
    /// Its content; `None` if that is unknown.
    stored: Option<Destinations>,
}

impl MovesFile {
    pub(super) fn new(disk: &Arc<dyn Disk>) -> MovesFile {
        MovesFile {
            disk: disk.clone(),
            stored: None,
        }
    }

    /// The stored moves.
    pub(super) async fn read(&mut self) -> Destinations {
        let read = match checkpoint::read_text(&self.disk, REPLICA_MOVES).await {
            Ok(None) => Ok(Destinations::new()),
            Ok(Some(text)) => parse(&text).ok_or_else(|| "it is damaged".to_owned()),
            Err(error) => Err(error.to_string()),
        };

        if let Err(reason) = &read {
            tracing::warn!(
                directory = self.disk.path(),
                reason,
                "`{REPLICA_MOVES}` cannot be read: request the moves between log directories again"
            );
        }

        self.stored = read.ok();
        self.stored.clone().unwrap_or_default()
    }

    /// Replaces the stored moves, durably.
    pub(super) async fn write(&mut self, moves: Destinations) {
        if self.stored.as_ref() == Some(&moves) {
            return;
        }

        let written = if moves.is_empty() {
            self.remove().await
        } else {
            checkpoint::replace(&self.disk, REPLICA_MOVES, format(&moves).into_bytes()).await
        };

        if let Err(error) = &written {
            tracing::warn!(
                directory = self.disk.path(),
                %error,
                "`{REPLICA_MOVES}` cannot be written: after a restart, check the moves between log \
                 directories"
            );
        }
        self.stored = written.is_ok().then_some(moves);
    }

    async fn remove(&self) -> io::Result<()> {
        match self.disk.remove(REPLICA_MOVES).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => self.disk.sync_dir("").await,
        }
    }
}

fn format(moves: &Destinations) -> String {
    let mut text = format!("{VERSION}\n");
    for (id, to) in moves {
        text.push_str(&format!("{} {} {to}\n", id.topic_id, id.partition));
    }
    text
}

fn parse(text: &str) -> Option<Destinations> {
    let mut lines = text.lines();
    if lines.next()? != VERSION {
        return None;
    }

    let mut moves = Destinations::new();
    for line in lines {
        let (topic_id, rest) = line.split_once(' ')?;
        let (index, to) = rest.split_once(' ')?;
        let id = TopicIdPartition {
            topic_id: topic_id.parse().ok()?,
            partition: PartitionIndex(index.parse().ok()?),
        };
        moves.insert(id, to.parse().ok()?);
    }
    Some(moves)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_file_of_this_version_is_read() {
        let text = "0\nAAAAAAAAAAAAAAAAAAAAAQ 3 BwcHBwcHBwcHBwcHBwcHBw\n";
        assert_eq!(format(&parse(text).unwrap()), text);

        assert_eq!(parse(""), None);
        assert_eq!(parse(&text[..text.len() - 4]), None);
        assert_eq!(parse(&text.replace("0\n", "1\n")), None);
    }
}
