//! Reads the local log: batches, and the history of voter sets in the bootstrap checkpoint and the
//! log. The newest voter set is in force, committed or not. When its record is truncated, the
//! previous one is in force again (KIP-853).

use std::fmt::Display;
use std::sync::Arc;

use bytes::Bytes;
use milena_batch::Batch;
use milena_log::LogView;
use milena_probe::always;
use milena_quorum::{ControlRecord, VoterSet, Voters, VotersOrigin};
use milena_runtime::{Disk, Open, io};
use milena_types::Offset;

use crate::{MetaLogError, batches, names, snapshot};

/// The maximum size of a bootstrap checkpoint; enough for thousands of voters.
const CHECKPOINT_BYTES_MAX: u64 = 1 << 20;

/// Returns all voter sets, oldest first, and how many bytes were read. `before` is the set in force
/// before the log. The log is read from `from`; `view` is `None` if there is no log yet.
pub(crate) async fn voters(
    disk: &Arc<dyn Disk>,
    view: Option<&LogView>,
    from: Offset,
    read_bytes_max: usize,
    before: Option<Voters>,
) -> Result<(Vec<Voters>, u64), MetaLogError> {
    let mut voters: Vec<Voters> = before.into_iter().collect();
    let mut bytes_read: u64 = 0;
    let mut kraft_version = voters.last().map_or(0, |voters| voters.kraft_version);

    let Some(view) = view else {
        return Ok((voters, 0));
    };

    let end = view.log_end_offset.offset();
    let mut next = from.max(view.log_start_offset.offset());
    while next < end {
        let start = next;
        let damaged =
            |reason: &dyn Display| MetaLogError::damaged(disk.path(), start.get(), reason);
        let mut bytes = read_batches(view, start, end, read_bytes_max)
            .await
            .map_err(|error| MetaLogError::read(disk.path(), start, &error))?;

        while let Some(batch) = Batch::split_first(&mut bytes).map_err(|error| damaged(&error))? {
            next = batch.header.next_offset();
            bytes_read += batch.header.total_len() as u64;
            if !batch.header.attributes.is_control() {
                continue;
            }

            let records = batches::read_control_batch(&batch).map_err(|error| damaged(&error))?;
            for (offset, record) in records {
                match record {
                    ControlRecord::KRaftVersion(record) => kraft_version = record.k_raft_version,
                    ControlRecord::Voters(record) => {
                        let set = VoterSet::from_wire(&record).map_err(|error| damaged(&error))?;
                        voters.push(Voters {
                            set,
                            kraft_version,
                            origin: VotersOrigin::Log(offset),
                        });
                    }
                    ControlRecord::LeaderChange(_) => {}
                }
            }
        }

        if next == start {
            return Err(damaged(&"a batch is shorter than its header says"));
        }
    }
    always!(next >= end, "part of the log was not read");

    if let Some(newest) = voters.last_mut() {
        newest.kraft_version = kraft_version;
    }

    Ok((voters, bytes_read))
}

/// Reads whole batches below `below`, starting with the one that contains `from`.
pub(crate) async fn read_batches(
    view: &LogView,
    from: Offset,
    below: Offset,
    bytes_max: usize,
) -> Result<Bytes, milena_log::ReadError> {
    let slice = view.read(from, bytes_max, below, true).await?;
    Ok(slice.bytes().await?)
}

/// The voters in the bootstrap checkpoint; `None` if formatting named none.
pub(crate) async fn bootstrap_voters(disk: &Arc<dyn Disk>) -> Result<Option<Voters>, MetaLogError> {
    let path = names::bootstrap_checkpoint();
    let failed =
        |error: io::Error| MetaLogError::io(disk.path(), format!("reading `{path}`"), &error);
    let file = match disk.open(&path, Open::Read).await {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(failed(error)),
    };

    let len = file.len().await.map_err(failed)?;
    if len > CHECKPOINT_BYTES_MAX {
        let reason = format!("`{path}` has {len} bytes");
        return Err(MetaLogError::damaged(disk.path(), 0, reason));
    }

    let mut bytes = vec![0; len as usize];
    file.read_exact_at(0, &mut bytes).await.map_err(failed)?;
    snapshot::read_bootstrap(bytes.into())
        .map_err(|reason| MetaLogError::damaged(disk.path(), 0, format!("`{path}`: {reason}")))
}
