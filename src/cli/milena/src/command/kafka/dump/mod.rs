//! `kafka-dump-log`. It only reads, so it can run beside the broker.

mod batches;
mod content;
mod file;
mod indexes;

use std::path::Path;

use clap::Args;
use milena_terminal::output;

use self::file::print;
use super::failure::{Failure, Outcome};

/// Prints the content of segments, indexes and snapshots.
#[derive(Args)]
pub struct DumpLog {
    /// The files, separated by commas
    #[arg(long, required = true, value_delimiter = ',')]
    files: Vec<String>,
    #[command(flatten)]
    batches: batches::BatchOptions,
    #[command(flatten)]
    indexes: indexes::IndexOptions,
}

pub fn run(options: &DumpLog) -> Outcome {
    for path in options.files.iter().filter(|path| !path.is_empty()) {
        print(format_args!("Dumping {path}"))?;
        dump(path, options).map_err(|failure| Failure {
            message: format!("{path}: {failure}"),
            ..failure
        })?;
    }
    Ok(())
}

fn dump(path: &str, options: &DumpLog) -> Outcome {
    let name = Path::new(path)
        .file_name()
        .unwrap_or_default()
        .to_string_lossy();
    let (stem, _) = name.split_once('.').unwrap_or_default();
    let (_, suffix) = name.rsplit_once('.').unwrap_or_default();

    let heading = match (stem, suffix) {
        (_, "index") => return indexes::offsets(path, number_in(stem)?, &options.indexes),
        (_, "timeindex") => return indexes::times(path, number_in(stem)?, &options.indexes),
        (_, "txnindex") => return indexes::aborted_transactions(path),
        (_, "snapshot") => return indexes::producers(path),
        (_, "log") => format!("Log starting offset: {}", number_in(stem)?),
        ("bootstrap", "checkpoint") => "KRaft bootstrap snapshot".to_owned(),
        (_, "checkpoint") => {
            let (end, epoch) = stem.split_once('-').unwrap_or_default();
            format!(
                "Snapshot end offset: {}, epoch: {}",
                number_in(end)?,
                number_in(epoch)?
            )
        }
        _ => {
            output::progress(format_args!("Ignoring unknown file {path}"));
            return Ok(());
        }
    };

    print(heading)?;
    batches::dump(Path::new(path), &options.batches)
}

fn number_in(name: &str) -> Outcome<i64> {
    Ok(name
        .parse()
        .map_err(|_| "the name of the file must tell its offset, as it does on a broker")?)
}
