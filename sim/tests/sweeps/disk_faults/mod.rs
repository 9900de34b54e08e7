//! Runs one plan for each row of the table in `docs/simulate/disk-faults.md`, and compares the effect with
//! the table.

mod transactions;

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use milena_sim::plan::Plan;
use milena_sim::run::execute;
use milena_world::{Data, DiskStats, Event, RunResult};

use crate::{plan_of, with_warnings};

/// When the fault happens, in microseconds. By then there are closed segments, and clients are
/// active.
const FAULT_US: u64 = 1_500_000;
/// When a node is killed that is to have the fault at its next start.
const KILL_US: u64 = FAULT_US - 1_000;

/// How often recovery points are written, in milliseconds.
const POINTS_MS: u64 = 200;

/// A topic that is compacted during the whole run.
const COMPACTION: &str = "act at_us=100000 client=0 kind=compact delivery_ms=20000 dirty=0 keys=3 pause_us=20000 records=400 retention_ms=0 segment_bytes=400 \
    tombstones=10";

/// A row of the table.
struct Row {
    at_start: bool,
    fault: String,
    expected: String,
}

fn rows() -> Vec<Row> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/simulate/disk-faults.md");
    let text = fs::read_to_string(path).expect("the table is a text");
    let cells = |line: &str| -> Vec<String> {
        line.split('|').map(|cell| cell.trim().to_owned()).collect()
    };
    let is_row =
        |cells: &Vec<String>| cells.len() == 6 && ["running", "start"].contains(&cells[1].as_str());
    let rows = text.lines().map(cells).filter(is_row);
    rows.map(|cells| Row {
        at_start: cells[1] == "start",
        fault: cells[2].clone(),
        expected: cells[4].clone(),
    })
    .collect()
}

/// `SWEEP_PART=3/16` chooses every 16th row, after the first 3. `cargo xtask check` sets it.
fn chosen_part(rows: Vec<Row>) -> Vec<Row> {
    let Ok(choice) = std::env::var("SWEEP_PART") else {
        return rows;
    };

    let (part, parts) = choice.split_once('/').expect("SWEEP_PART is like 3/16");
    let part: usize = part.parse().expect("a number");
    let parts: usize = parts.parse().expect("a number");
    assert!(part < parts.min(rows.len()), "there is no part {choice}");
    rows.into_iter().skip(part).step_by(parts).collect()
}

fn plan(row: &Row) -> Plan {
    let is_about_cleaning = row.fault.contains("file=clean");
    let backoff = if is_about_cleaning {
        "log.cleaner.backoff.ms=100"
    } else {
        ""
    };
    let has_journal = row.fault.contains("file=journal");

    let mut text = format!(
        "world seed=7 safety_ms=5000\n\
         knobs log.flush.offset.checkpoint.interval.ms={POINTS_MS} milena.log.scrub.interval.ms=500 \
         log.index.interval.bytes=200 milena.log.journal.enable={has_journal} {backoff}\n\
         topic partitions=2 internal.segment.bytes=1500\n\
         producer records=1500 pause_us=5000\n\
         reader kind=reread pause_us=20000\n"
    );
    let mut line = |line: String| writeln!(text, "{line}").expect("a text grows");

    // Writes to the metadata log and creates a directory immediately; but if the fault affects
    // recovery points, only after these were written, since a new log also has checkpoints and a
    // directory.
    let is_for_points = !row.at_start
        && (row.fault.contains("file=checkpoint")
            || row.fault.contains("file=directory op=sync-dir"));
    let made_us = FAULT_US
        + if is_for_points {
            2 * POINTS_MS * 1_000
        } else {
            1_000
        };
    line(format!(
        "act at_us={made_us} client=0 kind=create-topic number=3 partitions=1"
    ));
    if is_about_cleaning {
        line(COMPACTION.to_owned());
    }

    if row.at_start {
        line(format!("fault at_us={KILL_US} kind=kill down_us=300000"));
    }

    let is_misdirected = row.fault.starts_with("misdirect");

    // misdirect an append in the middle of a segment: without the last one, the file would only be
    // shorter
    let at_us = FAULT_US + if is_misdirected { 20_000 } else { 0 };
    line(format!("fault at_us={at_us} kind={}", row.fault));

    if is_misdirected {
        // before the cache is evicted, reads return what was written
        line(format!("fault at_us={} kind=evict", at_us + 400_000));
    }

    plan_of(&text)
}

/// How often the fault had an effect.
fn struck(fault: &str, disk: &DiskStats) -> u64 {
    let is = |what| fault.contains(what);
    match () {
        () if is("harm=eio") => disk.eio_reads + disk.eio_writes + disk.eio_syncs + disk.eio_names,
        () if is("harm=enospc") => disk.enospc,
        () if is("rot") => disk.rotten_bits,
        () if is("misdirect") => disk.misdirected,
        () => 1,
    }
}

/// The effect before the disk was repaired, in the words of the table.
fn followed(trace: &[Event]) -> &'static str {
    let first = |kind| {
        trace
            .iter()
            .find(|event| event.kind == kind)
            .expect("it came")
            .at_ns
    };
    let during_ns = first("fault")..first("heal");
    let during = || {
        trace
            .iter()
            .filter(|event| during_ns.contains(&event.at_ns))
    };

    // every start warns of the open listeners
    let is_warning = |event: &&Event| matches!(&event.data, Data::Logged(module) if module != "milena_node::security");
    let logged = || during().filter(is_warning);
    let says = |what: &str| logged().any(|event| event.detail.contains(what));

    match during()
        .find(|event| event.kind == "ended")
        .map(|event| &*event.detail)
    {
        Some(end) if end.contains("is damaged at offset") => return "needs-copy",
        Some(end) if end.starts_with("start: ") => return "start-fails",
        Some(end) if end.contains("the log directory ") => return "directory-fails",
        Some(end) if end.contains("the metadata log") => return "ends",
        Some(end) => panic!("unknown reason for the end of the node: {end}"),
        None => {}
    }

    match () {
        () if says("the log has damaged records, which are not served") => "refused",
        () if says("no space left: an append was rejected") => "read-only",
        () if says("partition out of service") => "partition-out",
        () if says("is kept as") && says("-stray") => "set-aside",
        () if [
            "replaced in memory",
            "cannot be read and is kept",
            "cannot be read and was renamed",
            "are read from the log instead",
            "so more of the log is read",
            "the log is read from there on",
        ]
        .into_iter()
        .any(says) =>
        {
            "replaced"
        }
        // whether a write is pending when a machine dies depends on chance, so its remains do not
        // count
        () if logged().any(|event| {
            !event
                .detail
                .contains("truncated the incomplete end of the log")
        }) =>
        {
            "retried"
        }
        () => "unnoticed",
    }
}

/// Runs the plan of a row. Transaction files have their own run, in which a start finds
/// segments with and without an index.
fn run(row: &Row) -> RunResult {
    if row.fault.contains("file=txn-index") {
        assert!(
            row.at_start,
            "{}: these files are read when a log is opened",
            row.fault
        );
        return transactions::run(row.fault.clone());
    }

    execute(plan(row), &with_warnings()).result
}

#[test]
fn each_fault_has_the_effect_in_the_table() {
    let mut wrong = String::new();
    let rows = rows();
    assert!(rows.len() > 20, "the table has its rows");

    for row in chosen_part(rows) {
        let result = run(&row);
        let found = followed(&result.trace);
        let struck = struck(&row.fault, &result.disk);
        if result.failure.is_some() || struck == 0 || found != row.expected {
            let time = if row.at_start { "start" } else { "running" };
            let failure = &result.failure;
            let Row {
                fault, expected, ..
            } = &row;
            writeln!(
                wrong,
                "{time} | {fault}: {found}, not {expected}; struck {struck} times; {failure:?}"
            )
            .expect("a text grows");
        }
    }

    assert!(wrong.is_empty(), "\n{wrong}");
}
