//! What the tests of the journal share: a process that uses it as a broker does, and its records.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use milena_batch::{Batch, BatchBuilder, Compression, Limits};
use milena_log::clean::{CleanRules, KeyMemory, KeySecret, TaskContext, Throttle};
use milena_log::journal::JOURNAL;
use milena_log::journal::format::Header;
use milena_log::{
    Committer, Journal, JournalConfig, Log, LogConfig, LogError, LogFiles, RecoveryPoints,
};
use milena_runtime::{Disk, Lane, Runtime, Task};
use milena_types::{Offset, Timestamp, Uuid};
use milena_world::CrashDisk;

/// The time of all records and operations.
pub const NOW: Timestamp = Timestamp(1000);
/// Every rolled segment may be cleaned.
pub const RULES: CleanRules = CleanRules {
    min_dirty_ratio: 0.0,
    min_lag_ms: 0,
    max_lag_ms: i64::MAX,
    delete_retention_ms: 100,
};

/// The result of an operation that a planned failure may hit.
pub type Fallible<T> = Result<T, Box<dyn Error>>;

/// The parts of a log directory in a running process.
pub struct Process {
    pub runtime: Runtime,
    pub mounted: Arc<dyn Disk>,
    pub points: RecoveryPoints,
    pub journal: Journal,
    pub committer: Committer,
    pub upkeep: Task,
    log_config: LogConfig,
}

impl Process {
    /// Replays the journal on `disk`, and starts its upkeep and its committer.
    pub async fn start(
        disk: &CrashDisk,
        config: JournalConfig,
        log_config: LogConfig,
    ) -> Result<Process, LogError> {
        Process::start_with(disk.runtime(), disk, config, log_config).await
    }

    /// Like [`Process::start`], with another `runtime` than the one of the disk's machine.
    pub async fn start_with(
        runtime: Runtime,
        disk: &CrashDisk,
        config: JournalConfig,
        log_config: LogConfig,
    ) -> Result<Process, LogError> {
        let mounted = disk.mount();
        let points = RecoveryPoints::load(&runtime, &mounted).await?;
        let journal = Journal::recover(&runtime, &mounted, &points, config, Vec::new()).await?;

        let kept_up = journal.clone();
        let upkeep = runtime.spawn(Lane::Data, "journal", async move {
            // an error fences the directory, so the next commit reports it
            let _ = kept_up.keep_up().await;
        });

        Ok(Process {
            committer: Committer::with_journal(&runtime, mounted.clone(), &journal),
            runtime,
            mounted,
            points,
            journal,
            upkeep,
            log_config,
        })
    }

    /// Creates a log. All have the same topic id, so only markers tell them apart.
    pub async fn create(&self, dir: &str) -> Result<Log, LogError> {
        let config = self.log_config;
        let mut log = Log::create_with(&self.mounted, &self.points, dir, Uuid::ONE, config).await?;
        log.use_journal(&self.journal);
        log.allow_tail(true);
        Ok(log)
    }

    pub async fn open(&self, dir: &str) -> Result<Log, LogError> {
        let config = self.log_config;
        let files = LogFiles::read(&self.mounted, dir).await?;
        let opened = Log::open_lazily(&self.mounted, &self.points, dir, files, config, NOW);
        let (mut log, _) = opened.await?;
        log.use_journal(&self.journal);
        log.allow_tail(true);
        Ok(log)
    }

    /// Compacts the rolled segments of `log` that end at or below `stable`.
    pub async fn clean(&self, log: &mut Log, stable: Offset) -> Fallible<()> {
        let context = TaskContext {
            runtime: &self.runtime,
            throttle: &Throttle::new(&self.runtime, f64::MAX),
            is_stopped: &|| false,
        };
        let memory = KeyMemory {
            bytes: 1 << 16,
            load_factor: 0.9,
            secret: KeySecret([1, 2]),
        };

        let dirt = log.dirty_section(None, stable, &RULES, NOW);
        let mut cleaning = log.begin_cleaning(dirt, stable, RULES, NOW);
        cleaning.prepare(&context, memory).await?;
        while let Some(new) = cleaning.next_group(&context).await? {
            log.swap_in(new).await?;
        }
        Ok(())
    }
}

/// A batch with one record.
pub fn record(key: &str, value: &str) -> Batch {
    let mut builder = BatchBuilder::new(Compression::None);
    builder.append(NOW, Some(key.as_bytes()), Some(value.as_bytes()), &[]);
    Batch::parse(builder.build(Offset::ZERO)).unwrap()
}

/// The values of all records of `log`.
pub async fn read(log: &Log) -> Fallible<BTreeMap<Offset, String>> {
    let view = log.view();
    let end = view.log_end_offset.offset();
    let mut from = view.log_start_offset.offset();
    let mut values = BTreeMap::new();
    while from < end {
        let slice = view.read(from, usize::MAX, end, true).await?;
        if slice.is_empty() {
            break;
        }

        let mut bytes = slice.bytes().await?;
        while let Some(batch) = Batch::split_first(&mut bytes).unwrap() {
            batch.check_crc().unwrap();
            from = batch.header.next_offset();
            for record in batch.records(&Limits::default()).unwrap() {
                let record = record.unwrap();
                let value = String::from_utf8(record.value.unwrap().to_vec()).unwrap();
                values.insert(record.offset, value);
            }
        }
    }

    Ok(values)
}

/// Whether a segment of the log in `dir` contains `text`.
pub fn is_in_segments(disk: &CrashDisk, dir: &str, text: &str) -> bool {
    let prefix = format!("{dir}/");
    let paths = disk.paths();
    let mut segments = paths
        .iter()
        .filter(|path| path.starts_with(&prefix) && path.ends_with(".log"));
    segments.any(|path| String::from_utf8_lossy(&disk.contents(path).unwrap()).contains(text))
}

/// The first copy of the journal's header; that of an empty journal if it cannot be read.
pub fn header(disk: &CrashDisk) -> Header {
    let journal = disk.contents(JOURNAL).unwrap_or_default();
    Header::decode(&journal).unwrap_or(Header::EMPTY)
}
