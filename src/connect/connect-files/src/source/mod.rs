//! The source of both connectors. In each pass it reads the files in the order of their names, each
//! up to the length that it had when its turn came.

mod reader;
mod table;
mod text;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{
    Batch, BoxFuture, Config, Context, Data, Error, Record, Result, Schema, Source, SourceOffset,
    Type,
};
use milena_runtime::io::ErrorKind;
use milena_runtime::{Disk, EntryKind, ForbiddenPath, Open, Runtime};
use milena_types::Instant;
use reader::{Options, Progress, Reader};
use serde_json::json;

use crate::keys::{self, Format};
use crate::{attach_parent, hash, task_error};

/// The most files of one task.
const FILES_MAX: usize = 100_000;
/// `Source::poll` returns after about this long.
const POLL_TIME: Duration = Duration::from_secs(1);

enum Selection {
    One(String),
    Matching {
        patterns: Vec<Vec<char>>,
        task: u64,
        tasks: u64,
    },
}

#[derive(Default)]
struct Tracked {
    progress: Progress,
    /// The last length, and when it was first seen.
    seen: Option<(u64, Instant)>,
    /// The length at which a problem was logged.
    reported: Option<u64>,
    /// Whether it was logged that the worker forbids the file.
    was_forbidden: bool,
}

struct FileSource {
    runtime: Runtime,
    disk: Arc<dyn Disk>,
    /// What stands before a file's name in offsets and messages.
    prefix: String,
    selection: Selection,
    topic: Arc<str>,
    options: Options,
    interval: Duration,
    settle: Duration,
    files: BTreeMap<String, Tracked>,
    /// The rest of this pass.
    queue: VecDeque<String>,
    /// The length that the first file in the queue had when its turn began.
    turn_end: Option<u64>,
    next_pass: Instant,
}

pub async fn open_stream(context: Context) -> Result<Box<dyn Source>> {
    let (disk, name) = attach_parent(&context).await?;
    let path = context.config.get("file").unwrap_or("");
    let prefix = path.strip_suffix(&name).unwrap_or("").to_owned();

    let options = Options {
        format: Format::Lines,
        is_stream: true,
        requires_line_break: true,
        skips_bad_lines: false,
        ..options(&context.config)?
    };
    FileSource::open(&context, disk, prefix, Selection::One(name), options)
}

pub async fn open_directory(context: Context) -> Result<Box<dyn Source>> {
    let directory = context.config.get("directory").unwrap_or("");
    let storage = &context.runtime.storage;
    let disk = storage.attach(directory, false).await.map_err(task_error)?;

    let patterns = context.config.list("file.pattern");
    let selection = Selection::Matching {
        patterns: patterns.into_iter().map(folded).collect(),
        task: context.task as u64,
        tasks: context.tasks.max(1) as u64,
    };
    let prefix = format!("{}/", directory.trim_end_matches('/'));
    FileSource::open(&context, disk, prefix, selection, options(&context.config)?)
}

fn options(config: &Config) -> Result<Options> {
    Ok(Options {
        format: keys::format(config),
        is_stream: false,
        encoding: keys::encoding(config)?,
        batch_size: config.parse("batch.size")?,
        line_bytes_max: config.parse("line.max.bytes")?,
        requires_line_break: config.flag("line.break.required"),
        skips_bad_lines: config
            .get("errors.tolerance")
            .is_some_and(|value| value.eq_ignore_ascii_case("all")),
        csv: table::Options {
            separator: keys::separator(config)?,
            header_line: config.parse("csv.header.line").ok(),
            columns: config
                .list("csv.columns")
                .into_iter()
                .map(str::to_owned)
                .collect(),
            trims: config.flag("csv.trim"),
        },
        line_schema: Arc::new(Schema::new(Type::String)),
    })
}

impl FileSource {
    fn open(
        context: &Context,
        disk: Arc<dyn Disk>,
        prefix: String,
        selection: Selection,
        options: Options,
    ) -> Result<Box<dyn Source>> {
        let mut files = BTreeMap::new();
        for SourceOffset { partition, offset } in &context.offsets {
            if offset.is_null() {
                continue;
            }
            let path = partition["filename"].as_str();
            let Some(name) = path.and_then(|path| path.strip_prefix(&prefix)) else {
                continue;
            };

            let progress = Progress::from_offset(offset).ok_or_else(|| {
                Error::Fatal(format!(
                    "the offset of {prefix}{name} needs a `position` that is a number from 0"
                ))
            })?;
            let tracked = Tracked {
                progress,
                ..Tracked::default()
            };
            files.insert(name.to_owned(), tracked);
        }

        let duration = |key| {
            context
                .config
                .parse(key)
                .map_or(POLL_TIME, Duration::from_millis)
        };

        Ok(Box::new(FileSource {
            runtime: context.runtime.clone(),
            disk,
            prefix,
            selection,
            topic: context.config.get("topic").unwrap_or("").into(),
            options,
            interval: duration("poll.interval.ms"),
            settle: duration("settle.ms"),
            files,
            queue: VecDeque::new(),
            turn_end: None,
            next_pass: context.runtime.clock.now(),
        }))
    }

    /// The files that this task reads in one pass.
    async fn names(&self) -> Result<VecDeque<String>> {
        let (patterns, task, tasks) = match &self.selection {
            Selection::One(name) => return Ok([name.clone()].into()),
            Selection::Matching {
                patterns,
                task,
                tasks,
            } => (patterns, *task, *tasks),
        };

        let mut names = VecDeque::new();
        for entry in self.disk.list("").await.map_err(task_error)? {
            let name = entry.name;
            // `~$` starts the lock files of Excel.
            let is_hidden = name.starts_with('.') || name.starts_with("~$");
            let is_own = hash([name.as_bytes()]) % tasks == task;
            if entry.kind != EntryKind::File || is_hidden || !is_own {
                continue;
            }

            let folded_name = folded(&name);
            if patterns
                .iter()
                .any(|pattern| matches(pattern, &folded_name))
            {
                names.push_back(name);
            }
        }

        if names.len() > FILES_MAX {
            let directory = &self.prefix;
            return Err(Error::Fatal(format!(
                "a task has more than {FILES_MAX} files in {directory}; remove those that were read"
            )));
        }

        Ok(names)
    }

    /// The next records of a file, and whether its turn continues.
    async fn read(&mut self, name: &str) -> Result<(Batch, bool)> {
        let file = match self.disk.open(name, Open::Read).await {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Ok((Batch::default(), false));
            }
            Err(error) if self.options.skips_bad_lines && ForbiddenPath::of(&error).is_some() => {
                let tracked = self.files.entry(name.to_owned()).or_default();
                if !tracked.was_forbidden {
                    tracked.was_forbidden = true;
                    tracing::warn!("skipped a file: {error}");
                }
                return Ok((Batch::default(), false));
            }
            opened => opened.map_err(task_error)?,
        };

        let length = file.len().await.map_err(task_error)?;
        let now = self.runtime.now();
        let tracked = self.files.entry(name.to_owned()).or_default();
        let since = match tracked.seen {
            Some((seen_length, since)) if seen_length == length => since,
            _ => now.monotonic,
        };
        tracked.seen = Some((length, since));
        let is_settled = since.after(self.settle) <= now.monotonic;

        let path = format!("{}{name}", self.prefix);
        let earlier = tracked.progress.clone();
        let reader = Reader {
            options: &self.options,
            path: &path,
            file,
            length,
            is_settled,
        };

        let values = match reader.read(&mut tracked.progress).await {
            Err(Error::Data(reason)) if self.options.skips_bad_lines => {
                // A file is reported again only when its length has changed.
                if tracked.reported != Some(length) {
                    tracked.reported = Some(length);
                    tracing::warn!("skipped the rest of {reason}");
                }
                Vec::new()
            }
            Err(Error::Data(reason)) => return Err(Error::Fatal(reason)),
            values => values?,
        };

        if tracked.progress == earlier {
            return Ok((Batch::default(), false));
        }

        let mut records = Vec::with_capacity(values.len());
        for value in values {
            records.push(Record {
                timestamp: Some(now.wall.0),
                ..Record::new(self.topic.clone(), Data::default(), value)
            });
        }
        let offset = SourceOffset {
            partition: json!({ "filename": path }),
            offset: tracked.progress.to_offset(&self.options),
        };
        let batch = Batch {
            records,
            offsets: vec![offset],
        };

        let turn_end = *self.turn_end.get_or_insert(length);
        Ok((batch, tracked.progress.position < turn_end))
    }

    async fn next_batch(&mut self) -> Result<Batch> {
        let deadline = self.runtime.clock.now().after(POLL_TIME);
        if self.queue.is_empty() {
            if self.next_pass > self.runtime.clock.now() {
                self.runtime.sleep_until(self.next_pass.min(deadline)).await;
                return Ok(Batch::default());
            }
            self.queue = self.names().await?;
            self.next_pass = self.runtime.clock.now().after(self.interval);
        }

        while let Some(name) = self.queue.pop_front() {
            let (batch, continues) = self.read(&name).await?;
            if continues {
                self.queue.push_front(name);
            } else {
                self.turn_end = None;
            }

            if !batch.offsets.is_empty() || self.runtime.clock.now() >= deadline {
                return Ok(batch);
            }
        }

        Ok(Batch::default())
    }
}

impl Source for FileSource {
    fn poll(&mut self) -> BoxFuture<'_, Result<Batch>> {
        Box::pin(self.next_batch())
    }
}

fn folded(text: &str) -> Vec<char> {
    text.to_lowercase().chars().collect()
}

/// Whether `name` fits a pattern with `*` and `?`. Only the last `*` is ever widened, which is
/// enough and keeps the time quadratic.
fn matches(pattern: &[char], name: &[char]) -> bool {
    let mut in_pattern = 0;
    let mut in_name = 0;
    // The place in the pattern after the last `*`, and the end of what that `*` covers in the name.
    let mut last_star = None;
    while let Some(next) = name.get(in_name) {
        match pattern.get(in_pattern) {
            Some('*') => {
                in_pattern += 1;
                last_star = Some((in_pattern, in_name));
            }
            Some(wanted) if wanted == next || *wanted == '?' => {
                in_pattern += 1;
                in_name += 1;
            }
            _ => {
                let Some((after_star, covered)) = last_star else {
                    return false;
                };
                in_pattern = after_star;
                in_name = covered + 1;
                last_star = Some((in_pattern, in_name));
            }
        }
    }

    pattern[in_pattern..].iter().all(|rest| *rest == '*')
}
