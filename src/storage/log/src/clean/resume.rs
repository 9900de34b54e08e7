//! Handles the files that a crash left from a cleaning, when a log is opened. `.cleaned` files are
//! removed. The swap of a `.swap` file with batches is finished, because the old segments may be
//! partly deleted (Kafka's rule), after `check_swap` has checked it. This must run before the
//! segments are listed, and it changes nothing when it fails.

use std::sync::Arc;

use milena_probe::reachable;
use milena_runtime::{Disk, Entry, EntryKind};
use milena_types::Offset;

use super::check_swap::SwapDirectory;
use super::swap::{CLEANED, KINDS, SWAP, finish};
use crate::LogError;
use crate::error::failed;
use crate::names::{SegmentFile, base_of, join, segment_file};

/// What to do with the files of a cleaning.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Plan {
    /// Files to remove.
    remove: Vec<String>,
    /// The base offsets of the swaps to finish, ascending.
    finish: Vec<Offset>,
}

/// Plans by the file names in a log's directory. Other files are ignored.
fn plan(names: &[String]) -> Plan {
    let mut plan = Plan::default();
    for name in names {
        if let Some((SegmentFile::Log, base)) = parse_name(name, SWAP) {
            plan.finish.push(base);
        }
    }
    plan.finish.sort_unstable();

    for name in names {
        // The batches are renamed last. Without their `.swap` file, the swap does not count yet.
        let is_orphan = parse_name(name, SWAP)
            .is_some_and(|(_, base)| plan.finish.binary_search(&base).is_err());
        if is_orphan || parse_name(name, CLEANED).is_some() {
            plan.remove.push(name.clone());
        }
    }

    plan
}

/// The kind and base offset of a segment's file whose name ends with `suffix`.
fn parse_name(name: &str, suffix: &str) -> Option<(SegmentFile, Offset)> {
    let name = name.strip_suffix(suffix)?;
    KINDS
        .into_iter()
        .find_map(|kind| Some((kind, base_of(name, kind)?)))
}

/// Removes the files of an unfinished cleaning, or finishes its swap. Returns whether there was
/// anything to do. `entries`: those of `dir`. `compacted`: whether the topic is compacted, or was
/// before.
pub(crate) async fn resume(
    disk: &Arc<dyn Disk>,
    dir: &str,
    entries: &[Entry],
    compacted: bool,
) -> Result<bool, LogError> {
    let io = |what| failed(dir, what);
    let files = entries.iter().filter(|entry| entry.kind == EntryKind::File);
    let names: Vec<String> = files.map(|entry| entry.name.clone()).collect();

    let plan = plan(&names);
    if plan == Plan::default() {
        return Ok(false);
    }

    reachable!("log: the files of a cleaning were found at the start");

    // check all files before removing any
    let directory = SwapDirectory {
        disk,
        dir,
        names: &names,
        swaps: &plan.finish,
        compacted,
    };

    let mut ends = Vec::with_capacity(plan.finish.len());
    for base in &plan.finish {
        let checked = directory
            .check(*base)
            .await
            .map_err(io("reading a cleaned segment failed"))?;
        match checked {
            Ok(end) => ends.push(end),
            Err(reason) => {
                let path = join(dir, &segment_file(*base, SegmentFile::Log));
                return Err(LogError::BadFile {
                    path: format!("{path}{SWAP}"),
                    reason: format!(
                        "{reason}. Nothing was changed. To open the log without this file, move it \
                         away"
                    ),
                });
            }
        }
    }

    for name in &plan.remove {
        disk.remove(&join(dir, name))
            .await
            .map_err(io("removing the files of an unfinished cleaning failed"))?;
    }

    for (base, end) in plan.finish.iter().zip(ends) {
        let bases = names
            .iter()
            .filter_map(|name| base_of(name, SegmentFile::Log));
        let others: Vec<Offset> = bases.filter(|other| other > base && *other < end).collect();
        tracing::warn!(log = dir, %base, %end, "finishing a cleaning that a crash interrupted");
        finish(disk, dir, *base, &others)
            .await
            .map_err(io("finishing a cleaning failed"))?;
    }

    disk.sync_dir(dir)
        .await
        .map_err(io("syncing its directory failed"))?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn planned(names: &[&str]) -> (Vec<String>, Vec<i64>) {
        let plan = plan(
            &names
                .iter()
                .map(|name| (*name).to_owned())
                .collect::<Vec<_>>(),
        );
        (
            plan.remove,
            plan.finish.into_iter().map(Offset::get).collect(),
        )
    }

    const BASE: &str = "00000000000000000010";

    #[test]
    fn cleaned_files_are_removed_and_a_swap_with_batches_is_finished() {
        let name = |end: &str| format!("{BASE}{end}");
        let cleaned = [
            name(".log.cleaned"),
            name(".index.cleaned"),
            name(".timeindex.swap"),
        ];
        let names: Vec<&str> = cleaned.iter().map(String::as_str).collect();
        assert_eq!(
            planned(&names),
            (cleaned.to_vec(), vec![]),
            "without a `.swap` file with batches, the cleaning does not count"
        );

        let swap = [name(".log.swap"), name(".timeindex.swap"), name(".log")];
        let names: Vec<&str> = swap.iter().map(String::as_str).collect();
        assert_eq!(planned(&names), (vec![], vec![10]));
    }

    #[test]
    fn other_files_are_ignored() {
        assert_eq!(
            planned(&[
                "x.cleaned",
                "5.log.swap",
                "00000000000000000010.log",
                ".swap"
            ]),
            (vec![], vec![])
        );
    }
}
