//! Loads the state from the log. It reads a consistent view, so compaction may go on meanwhile.

use std::collections::BTreeMap;

use milena_batch::{EndMarker, StoredBatch};
use milena_machine::Decide;
use milena_probe::{always, buggify};
use milena_runtime::Runtime;
use milena_types::{LeaderEpoch, Offset, ProducerId};

use crate::batches;
use crate::log::{Log, LogError, contained};
use crate::rules::{Entry, Producer, Rules};

/// The task yields after so many bytes, so that it does not delay other tasks of its thread.
const YIELD_BYTES: usize = 64 * 1024;

/// A loaded state.
pub(crate) struct Loaded<R: Rules> {
    pub core: R::Core,
    /// The offset after the last record.
    pub end: Offset,
    /// The leader epoch of the last record, unless compaction has removed that.
    pub last_epoch: Option<LeaderEpoch>,
    /// The number of records.
    pub records: u64,
    /// The producers whose transactions are open at this point of the log.
    open: BTreeMap<ProducerId, Producer>,
}

/// Replays the whole log.
pub(crate) async fn load<R: Rules>(
    runtime: &Runtime,
    rules: &R,
    log: &dyn Log,
) -> Result<Loaded<R>, LogError> {
    let history = log.history().await?;
    let start = history.start();
    let end = history.end();
    always!(start <= end, "a log from {start:?} to {end:?}");

    let mut loaded = Loaded {
        core: rules.new_core(),
        end,
        last_epoch: None,
        records: 0,
        open: BTreeMap::new(),
    };
    R::set_high_watermark(&mut loaded.core, log.committed()?);

    let mut next = start;
    let mut since_yield = 0;
    while next < end {
        if let Some(sound) = history.skip_damage(next) {
            let forgotten = || {
                loaded
                    .abort_open(rules, next)
                    .map_err(LogError::Unavailable)
            };
            contained(forgotten)?;
            R::note_gap(&mut loaded.core);
            next = sound;
            continue;
        }

        let mut bytes = history.read(next).await.map_err(LogError::Unavailable)?;
        if bytes.is_empty() {
            // compaction removed the last records
            break;
        }

        while !bytes.is_empty() {
            let before = bytes.len();
            let (batch, entries) = match take_first(&mut bytes) {
                Ok(first) => first,
                Err(damage) => {
                    history.report_damage(next).await;
                    return Err(LogError::Unavailable(damage));
                }
            };
            next = contained(|| {
                loaded
                    .replay(rules, &batch, entries, start)
                    .map_err(LogError::Unavailable)
            })?;
            since_yield += before - bytes.len();

            if since_yield >= YIELD_BYTES || buggify!("coordinator: a load yields after each batch")
            {
                since_yield = 0;
                runtime.tasks.yield_now().await;
            }
        }
    }

    // this node may have stopped leading, and read what another leader truncates
    log.committed()?;
    Ok(loaded)
}

/// Removes the first batch of `bytes`, and returns it with its entries.
fn take_first(bytes: &mut bytes::Bytes) -> Result<(StoredBatch, Vec<(Offset, Entry)>), String> {
    let batch = StoredBatch::split_first(bytes).map_err(|error| error.to_string())?;
    let batch = batch.ok_or("a batch is incomplete")?;
    let last = batch.last_offset();
    let entries =
        batches::read(&batch).map_err(|error| format!("the batch up to offset {last}: {error}"))?;
    Ok((batch, entries))
}

impl<R: Rules> Loaded<R> {
    /// Applies the `entries` of `batch`. Returns the offset after it.
    fn replay(
        &mut self,
        rules: &R,
        batch: &StoredBatch,
        entries: Vec<(Offset, Entry)>,
        start: Offset,
    ) -> Result<Offset, String> {
        let last = batch.last_offset();
        for (offset, entry) in entries {
            if offset >= start {
                self.apply(rules, offset, entry)?;
            }
        }

        if let StoredBatch::V2(batch) = batch
            && last.next() == self.end
        {
            self.last_epoch = Some(batch.header.partition_leader_epoch);
        }
        Ok(last.next())
    }

    /// Drops what the open transactions have written before the damage at `offset`. The damage may
    /// hide an abort, and the producer's next commit would then cover the aborted records too.
    fn abort_open(&mut self, rules: &R, offset: Offset) -> Result<(), String> {
        let abort = EndMarker {
            committed: false,
            coordinator_epoch: -1,
        };
        for producer in std::mem::take(&mut self.open).into_values() {
            self.apply(rules, offset, Entry::End(producer, abort))?;
        }
        Ok(())
    }

    fn apply(&mut self, rules: &R, offset: Offset, entry: Entry) -> Result<(), String> {
        match &entry {
            Entry::Plain(_) => {}
            Entry::Transactional(producer, _) => _ = self.open.insert(producer.id, *producer),
            Entry::End(producer, _) => _ = self.open.remove(&producer.id),
        }

        let record = rules
            .decode(entry)
            .map_err(|error| format!("the record at offset {offset}: {error}"))?;
        if let Some(record) = record {
            self.core.apply(&record, offset);
            self.records += 1;
        }
        Ok(())
    }
}
