//! `milena cluster aside`: finds and prints the records that a node has set aside. It only reads
//! files, so the node may run.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the command line reads the operator's files"
)]

use std::fs::{self, File};
use std::io::{self, IsTerminal};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use milena_batch::{Batch, BatchHeader, HEADER_LEN, Limits, StoredBatch, parse_stored_header};
use milena_log::names::{is_aside, is_stray_dir};
use milena_records::{Origin, to_line};
use milena_terminal::{Problem, output};
use milena_types::{PartitionIndex, TopicName};
use serde_json::json;

use super::sizes::size;

/// A batch that claims to be longer counts as damage.
const BATCH_BYTES_MAX: usize = 256 << 20;
/// After damage, the next batch is searched in pieces of this size.
const SEARCH_BYTES: usize = 1 << 20;
/// The search gives up after so many headers whose batches are not valid.
const CANDIDATES_MAX: usize = 1_000;

/// The commands.
#[derive(Subcommand)]
pub enum Aside {
    /// List the logs (*-stray) and the files (*.aside) that are set aside
    List {
        /// The node's log directories
        #[arg(value_name = "LOG_DIR", required = true)]
        directories: Vec<PathBuf>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print their records as milena consume --json does
    #[command(after_help = "Example:
  milena cluster aside read data/orders-0.*-stray > rescued.jsonl")]
    Read {
        /// Stray logs, files, or logs in use whose *.aside files are wanted
        #[arg(value_name = "PATH", required = true)]
        paths: Vec<PathBuf>,
    },
}

/// Runs the command.
pub fn run(command: Aside) -> Result<(), Problem> {
    match command {
        Aside::List { directories, json } => list(&directories, json),
        Aside::Read { paths } => read(&paths),
    }
}

fn list(directories: &[PathBuf], as_json: bool) -> Result<(), Problem> {
    let mut paths = Vec::new();
    for directory in directories {
        if !directory.join("meta.properties").exists() {
            return Err(format!(
                "{} is not a log directory: it has no meta.properties",
                directory.display()
            ));
        }

        for log in entries(directory, |name| name.contains('-'))? {
            if is_stray_dir(name_of(&log)) {
                paths.push(log);
            } else if log.is_dir() {
                paths.extend(entries(&log, is_aside)?);
            }
        }
    }

    let mut found = Vec::new();
    for path in paths {
        let mut bytes = 0;
        for file in segments(&path)? {
            bytes += file.metadata().map_err(about(&file))?.len();
        }
        found.push((path.display().to_string(), bytes));
    }

    if as_json {
        output::json_array(
            found
                .iter()
                .map(|(path, bytes)| json!({"path": path, "bytes": bytes})),
        );
    } else if found.is_empty() {
        output::line("nothing is set aside");
    } else {
        let rows = found
            .into_iter()
            .map(|(path, bytes)| vec![path, size(bytes)]);
        output::table(&["PATH", "SIZE"], &Vec::from_iter(rows));
    }
    Ok(())
}

fn read(paths: &[PathBuf]) -> Result<(), Problem> {
    let mut printer = Printer::default();
    for path in paths {
        let files = segments(path)?;
        // A pattern may match an emptied stray directory beside those with records.
        let may_be_empty = paths.len() > 1 && is_stray_dir(name_of(path));
        if files.is_empty() && !may_be_empty {
            return Err(format!("{} has nothing that is set aside", path.display()));
        }
        for file in files {
            printer.print_file(&file)?;
        }
    }
    output::flush_data()?;

    if printer.has_transactions {
        output::problem(
            "warning: some records belong to transactions, which may have been aborted",
        );
    }
    match printer.damaged_bytes {
        0 => Ok(()),
        bytes => Err(format!("{bytes} damaged bytes were skipped")),
    }
}

#[derive(Default)]
struct Printer {
    is_output_closed: bool,
    has_transactions: bool,
    damaged_bytes: u64,
}

impl Printer {
    fn print_file(&mut self, path: &Path) -> Result<(), Problem> {
        let segment = Segment::open(path).map_err(about(path))?;
        let (topic, partition) = partition_of(path).unzip();
        if topic.is_none() {
            output::problem(format_args!(
                "warning: {} is in no log's directory, so its lines say partition 0",
                path.display()
            ));
        }
        let origin = Origin {
            topic: topic.as_ref(),
            partition: partition.unwrap_or_default(),
            delivery_count: None,
        };

        let mut position = 0;
        while position < segment.len && !self.is_output_closed {
            if let Some((batch, len)) = segment.batch_at(position).map_err(about(path))? {
                self.print_batch(&origin, &batch)?;
                position += len;
                continue;
            }

            // Damage is often why a file was set aside, and intact batches may follow it.
            let Some(end) = segment.end_of_damage(position).map_err(about(path))? else {
                break;
            };
            output::problem(format_args!(
                "{}: the bytes from {position} to {end} are damaged",
                path.display()
            ));
            self.damaged_bytes += end - position;
            position = end;
        }
        Ok(())
    }

    fn print_batch(&mut self, origin: &Origin, batch: &Batch) -> Result<(), Problem> {
        if batch.header.attributes.is_control() {
            return Ok(());
        }
        self.has_transactions |= batch.header.attributes.is_transactional();

        let is_terminal = io::stdout().is_terminal();
        let invalid = |error| format!("the batch at offset {}: {error}", batch.header.base_offset);
        for record in batch.records(&Limits::default()).map_err(invalid)? {
            let mut line = to_line(origin, &record.map_err(invalid)?, None, None);
            if is_terminal {
                line = output::printable_json(&line);
            }
            line.push('\n');
            self.is_output_closed |= !output::data(line.as_bytes())?;
        }
        Ok(())
    }
}

/// A file of batches.
struct Segment {
    file: File,
    len: u64,
}

impl Segment {
    fn open(path: &Path) -> io::Result<Segment> {
        let file = File::open(path)?;
        let len = file.metadata()?.len();
        Ok(Segment { file, len })
    }

    /// `len` bytes, or those up to the end.
    fn bytes_at(&self, position: u64, len: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; (self.len - position).min(len as u64) as usize];
        self.file.read_exact_at(&mut bytes, position)?;
        Ok(bytes)
    }

    /// The length of the batch at `position`, if `start` is the header of one that fits.
    fn claimed_len(&self, position: u64, start: &[u8]) -> Option<usize> {
        let len = parse_stored_header(start).ok()?.total_len();
        (len <= BATCH_BYTES_MAX && position + len as u64 <= self.len).then_some(len)
    }

    /// The batch at `position` and its length in the file, if its checksum is right.
    fn batch_at(&self, position: u64) -> io::Result<Option<(Batch, u64)>> {
        let Some(len) = self.claimed_len(position, &self.bytes_at(position, HEADER_LEN)?) else {
            return Ok(None);
        };
        let Ok(Some(stored)) = StoredBatch::split_first(&mut self.bytes_at(position, len)?.into())
        else {
            return Ok(None);
        };

        let batch = stored.into_checked_v2(&Limits::default()).ok();
        Ok(batch.map(|batch| (batch, len as u64)))
    }

    /// The position of the next valid batch of format v2, or else the end of the file. `None` if
    /// only zeros follow, with which a broker pads its segments.
    fn end_of_damage(&self, start: u64) -> io::Result<Option<u64>> {
        let mut is_padding = true;
        let mut candidates = 0;
        for base in (start..self.len).step_by(SEARCH_BYTES) {
            let piece = self.bytes_at(base, SEARCH_BYTES + HEADER_LEN - 1)?;
            is_padding &= piece.iter().all(|byte| *byte == 0);

            for (position, header) in (base..).zip(piece.windows(HEADER_LEN)) {
                if BatchHeader::parse(header).is_err()
                    || self.claimed_len(position, header).is_none()
                {
                    continue;
                }
                if self.batch_at(position)?.is_some() {
                    return Ok(Some(position));
                }

                candidates += 1;
                if candidates == CANDIDATES_MAX {
                    return Ok(Some(self.len));
                }
            }
        }
        Ok((!is_padding).then_some(self.len))
    }
}

/// The partition in the name of the directory of `file`.
fn partition_of(file: &Path) -> Option<(TopicName, PartitionIndex)> {
    let file = file.canonicalize().ok()?;
    let mut log = file.parent().map_or("", name_of);
    if is_stray_dir(log)
        && let Some((name, _)) = log.rsplit_once('.')
    {
        log = name;
    }

    let (topic, index) = log.rsplit_once('-')?;
    Some((
        TopicName::new(topic).ok()?,
        PartitionIndex(index.parse().ok()?),
    ))
}

/// The files that are set aside in the log at `path`, or that file itself.
fn segments(path: &Path) -> Result<Vec<PathBuf>, Problem> {
    if !path.is_dir() {
        Ok(vec![path.to_owned()])
    } else if is_stray_dir(name_of(path)) {
        entries(path, |name| name.ends_with(".log") || is_aside(name))
    } else {
        entries(path, is_aside)
    }
}

/// The entries of `directory` whose names are wanted, in order.
fn entries(directory: &Path, is_wanted: fn(&str) -> bool) -> Result<Vec<PathBuf>, Problem> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(directory).map_err(about(directory))? {
        paths.push(entry.map_err(about(directory))?.path());
    }
    paths.retain(|path| is_wanted(name_of(path)));
    paths.sort();
    Ok(paths)
}

fn name_of(path: &Path) -> &str {
    path.file_name()
        .and_then(|name| name.to_str())
        .unwrap_or_default()
}

fn about(path: &Path) -> impl Fn(io::Error) -> Problem {
    move |error| format!("{}: {error}", path.display())
}
