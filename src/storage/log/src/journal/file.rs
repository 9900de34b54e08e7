//! The journal's file, and the two copies of its header.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::join_all;
use milena_runtime::sync::Mutex;
use milena_runtime::{File, io};

use super::format::{BLOCK, BadHeader, FIRST_GROUP, Header};
use super::tail::{Tail, Writing};
use crate::RecoveryPoints;

/// The name of the file. Kafka ignores unknown files at the root of a log directory.
pub const JOURNAL: &str = ".milena-journal";

pub(super) struct Storage {
    pub file: JournalFile,
    /// Held during each piece of upkeep.
    pub header: Mutex<StoredHeader>,
}

/// Writes the tails among `files`, and syncs all. The caller has their turn (rule 5). A failure fences
/// the directory, and after that nothing is synced.
pub(super) async fn sync_or_fence(
    points: &RecoveryPoints,
    files: &[Arc<dyn File>],
) -> io::Result<()> {
    if let Some(cause) = points.fenced() {
        return Err(io::Error::other(cause));
    }
    if files.is_empty() {
        return Ok(());
    }
    let fence = |error: &io::Error| points.fence(&error.to_string());

    let tails = Vec::from_iter(files.iter().filter_map(Tail::of));
    let writes = join_all(tails.into_iter().map(Tail::write_with_next_sync)).await;
    let writes = io::Result::<Vec<_>>::from_iter(writes).inspect_err(fence)?;

    let files = if writes.is_empty() {
        Cow::Borrowed(files)
    } else {
        Cow::from_iter(files.iter().map(Tail::file_behind).cloned())
    };
    for result in points.disk().sync_many(&files).await {
        result.inspect_err(fence)?;
    }
    writes.into_iter().for_each(Writing::finish);
    Ok(())
}

/// The open file.
pub(super) struct JournalFile {
    pub file: Arc<dyn File>,
    points: RecoveryPoints,
    turn: Mutex<()>,
}

/// The header that counts.
#[derive(Clone, Copy, Debug)]
pub(super) struct StoredHeader {
    pub header: Header,
    /// The position of a copy that is known to be intact.
    intact_copy: u64,
    /// Whether the other copy was the same at the start.
    pub had_equal_copies: bool,
}

impl JournalFile {
    pub fn new(file: Arc<dyn File>, points: &RecoveryPoints) -> JournalFile {
        JournalFile {
            file,
            points: points.clone(),
            turn: Mutex::new(()),
        }
    }

    pub async fn sync(&self) -> io::Result<()> {
        let _turn = self.turn.lock().await;
        sync_or_fence(&self.points, std::slice::from_ref(&self.file)).await
    }

    /// The newer one of the intact copies; `None` if there is none.
    pub async fn read_header(&self) -> io::Result<Option<StoredHeader>> {
        let mut intact = Vec::new();
        for position in [BLOCK, 0] {
            let mut block = vec![0; BLOCK as usize];
            let len = self.file.read_up_to_at(position, &mut block).await?;

            match Header::decode(&block[..len]) {
                Ok(header) => intact.push((position, header)),
                Err(BadHeader::Damaged) => {}
                Err(BadHeader::Version(version)) => {
                    return Err(io::Error::other(format!(
                        "`{JOURNAL}` has version {version}, which only a later release can read"
                    )));
                }
            }
        }

        let newest = intact.iter().max_by_key(|(_, header)| header.generation);
        Ok(newest.map(|&(intact_copy, header)| StoredHeader {
            header,
            intact_copy,
            had_equal_copies: intact.len() == 2 && intact[0].1 == intact[1].1,
        }))
    }

    /// Makes the file an empty journal. A crash may tear that: while no log has a marker, a journal
    /// that cannot be read is as good as an empty one.
    pub async fn reset(&self) -> io::Result<StoredHeader> {
        let block = Header::EMPTY.encode();
        self.file.write_at(0, &[block.clone(), block]).await?;
        self.file.set_len(FIRST_GROUP).await?;

        Ok(StoredHeader {
            header: Header::EMPTY,
            intact_copy: 0,
            had_equal_copies: true,
        })
    }

    /// Replaces the `stored` header by `new`, durably. The copies are written one after the other,
    /// so that a crash leaves one intact. Afterwards both are the same, so that damage to one of
    /// them cannot bring back an older state. `sync` must make all earlier writes to the file durable.
    pub async fn write_header<F: Future<Output = io::Result<()>>>(
        &self,
        stored: &mut StoredHeader,
        new: Header,
        sync: impl Fn() -> F,
    ) -> io::Result<()> {
        stored.header = Header {
            generation: stored.header.generation + 1,
            ..new
        };
        let block: [Bytes; 1] = [stored.header.encode()];

        for _ in 0..2 {
            let other_copy = BLOCK - stored.intact_copy;
            self.file.write_at(other_copy, &block).await?;
            sync().await?;
            stored.intact_copy = other_copy;
        }
        Ok(())
    }
}
