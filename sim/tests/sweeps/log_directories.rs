//! A node with several log directories, each on its own disk, of which one fails. Its partitions
//! are out of service until the node's next start, and all others are served. If it has the
//! metadata log, the node ends with a clear reason.

use std::collections::BTreeSet;

use milena_sim::run::{How, execute};
use milena_world::{Data, Event};

use crate::{plan_of, with_warnings};

/// When the fault happens, in microseconds.
const FAULT_US: usize = 1_500_000;
/// The number of topics, each with one partition.
const TOPICS: usize = 6;

/// The run of a node with log directories on `disks` disks and these faults.
struct Ran {
    trace: Vec<Event>,
    failure: Option<String>,
}

fn run(disks: u16, knobs: &str, faults: &[&str]) -> Ran {
    let mut text = format!(
        "world seed=11 safety_ms=6000 disks={disks} last=kill\n\
         knobs broker.heartbeat.interval.ms=100 {knobs}\n"
    );

    // a client waits for a partition that is out of service, so each topic has its own clients
    text.push_str(&"topic internal.segment.bytes=1500\n".repeat(TOPICS));
    for topic in 0..TOPICS {
        let mode = if topic % 2 == 0 { "idempotent" } else { "all" };
        text.push_str(&format!(
            "producer topic={topic} mode={mode} records=1000 pause_us=12000 delivery_ms=3000\n\
             reader topic={topic} kind=reread pause_us=20000\n\
             reader topic={topic} kind=offsets pause_us=20000\n"
        ));
    }

    faults
        .iter()
        .for_each(|fault| text.push_str(&format!("fault at_us={FAULT_US} {fault}\n")));
    let result = execute(plan_of(&text), &with_warnings()).result;
    Ran {
        failure: result.failure.map(|failure| failure.to_string()),
        trace: result.trace,
    }
}

impl Ran {
    fn heal_ns(&self) -> u64 {
        self.trace
            .iter()
            .find(|event| event.kind == "heal")
            .expect("all is healed")
            .at_ns
    }

    /// When a log directory failed, and the node's message.
    fn failures(&self) -> Vec<(u64, &str)> {
        let logged = self
            .trace
            .iter()
            .filter(|event| matches!(event.data, Data::Logged(_)));
        let failed = logged.filter(|event| event.detail.starts_with("log directory failed"));
        failed
            .map(|event| (event.at_ns, event.detail.as_str()))
            .collect()
    }

    /// Why the node ended before the repair.
    fn ends(&self) -> Vec<&str> {
        let heal_ns = self.heal_ns();
        let during = self.trace.iter().filter(|event| event.at_ns < heal_ns);
        during
            .filter(|event| event.kind == "ended")
            .map(|event| event.detail.as_str())
            .collect()
    }

    /// The partitions about which clients got results that begin with `word`, from `from_ns` until
    /// the repair, and the number of these results.
    fn reported(&self, word: &str, at: &str, from_ns: u64) -> (BTreeSet<String>, usize) {
        let during_ns = from_ns..self.heal_ns();
        let during = self
            .trace
            .iter()
            .filter(|event| during_ns.contains(&event.at_ns));
        let reported = during.filter(|event| event.kind == "op" && event.detail.starts_with(word));
        let place = |event: &Event| {
            let behind = event.detail.split_once(at)?.1;
            behind.split(['@', ' ', ':']).next().map(str::to_owned)
        };
        let partitions: Vec<String> = reported.filter_map(place).collect();
        (partitions.iter().cloned().collect(), partitions.len())
    }
}

/// How long results may still arrive that were sent before the directory failed.
const ON_ITS_WAY_NS: u64 = 50_000_000;

#[test]
fn other_directories_are_served_and_no_acknowledged_record_is_lost() {
    for (disks, op, left) in [
        (2, "write", 3),
        (2, "sync", 3),
        (2, "sync-dir", 3),
        (3, "write", 4),
    ] {
        let ran = run(
            disks,
            "",
            &[&format!("kind=disk-error disk=1 op={op} times=1")],
        );
        assert_eq!(ran.failure, None, "{op}");
        assert_eq!(ran.ends(), [""; 0], "{op}: the node goes on");

        let failures = ran.failures();
        assert_eq!(failures.len(), 1, "{op}: {failures:?}");
        let (failed_ns, said) = failures[0];
        assert!(said.contains("data2"), "{op}: {said}");

        let before = ran.reported("acknowledged", " at ", 0).0;
        assert_eq!(before.len(), TOPICS, "{op}: all were written to before");
        let from_ns = failed_ns + ON_ITS_WAY_NS;
        let (written, writes) = ran.reported("acknowledged", " at ", from_ns);
        let (read, reads) = ran.reported("fetched", "fetched ", from_ns);
        let (asked, _) = ran.reported("latest", "latest of ", from_ns);
        assert_eq!(written.len(), left, "{op}: {written:?}");
        assert_eq!(
            (&read, &asked),
            (&written, &written),
            "{op}: the same partitions are read"
        );
        assert!(
            writes > 100 && reads > 100,
            "{op}: {writes} writes, {reads} reads"
        );

        // after a restart all partitions are back and can be read
        let healed = ran
            .trace
            .iter()
            .filter(|event| event.detail.starts_with("read all of t"));
        assert_eq!(healed.count(), TOPICS, "{op}");
    }
}

#[test]
fn several_directories_may_fail_as_long_as_one_is_left() {
    let first = "kind=disk-error disk=1 op=write times=1";
    let second = "kind=disk-error disk=2 op=sync times=1";
    let ran = run(3, "", &[first, second]);
    assert_eq!(
        (
            ran.failure.as_deref(),
            ran.ends().len(),
            ran.failures().len()
        ),
        (None, 0, 2)
    );
    let last_ns = ran.failures()[1].0 + ON_ITS_WAY_NS;
    assert_eq!(
        ran.reported("acknowledged", " at ", last_ns).0.len(),
        TOPICS / 3
    );

    // if the metadata log has its own directory, nothing is left to serve
    let ran = run(
        2,
        "metadata.log.dir=meta",
        &["kind=disk-error disk=0 op=write times=1", first],
    );
    assert_eq!(
        (ran.failure.as_deref(), ran.ends().len()),
        (None, 1),
        "{:?}",
        ran.ends()
    );
    let said = ran.ends()[0];
    assert!(
        said.starts_with("failed: no log directory works any more; of data this is why: "),
        "{said}"
    );
}

#[test]
fn a_failed_metadata_log_directory_ends_the_node_with_a_message() {
    for fault in [
        "disk-error disk=0 op=write",
        "disk-error disk=0 op=sync",
        "file-fault file=segment op=write harm=eio",
    ] {
        let ran = run(2, "", &[&format!("kind={fault} times=1")]);
        assert_eq!(ran.failure, None, "{fault}");
        let ends = ran.ends();
        assert_eq!(ends.len(), 1, "{fault}: {ends:?}");

        let said = ends[0]
            .strip_prefix("failed: ")
            .expect("it ended by itself");
        let directory =
            said.starts_with("the log directory data, which holds the metadata log too, failed: ");
        let log = said.contains("the metadata log");
        assert!(directory || log, "{fault}: {said}");
        assert_eq!(said.lines().count(), 1, "{fault}: {said}");
    }
}

#[test]
fn partitions_of_a_missing_directory_are_not_created_again() {
    let kill = "kind=kill down_us=200000";
    let ran = run(2, "", &["kind=disk-error disk=1 op=mount times=1", kill]);
    assert_eq!(ran.failure, None);
    let logged = |what: &str| ran.trace.iter().find(|event| event.detail.contains(what));
    let left_out = logged("log directory left out")
        .expect("the missing directory is logged")
        .at_ns;
    assert!(
        logged("one is offline and may have it").is_some(),
        "the log says where the partitions may be"
    );

    let (written, writes) = ran.reported("acknowledged", " at ", left_out);
    assert_eq!(written.len(), TOPICS / 2, "{written:?}");
    assert!(writes > 100, "{writes}");
}

/// The power fails at every stage of a move, from its first copy until the old log is removed.
#[test]
fn a_replica_move_survives_a_power_loss_at_any_stage() {
    let mut seen = BTreeSet::new();
    for after_us in (0..500_000).step_by(25_000) {
        let mut text = "world seed=11 safety_ms=4000 disks=2 last=kill\n\
             knobs broker.heartbeat.interval.ms=100\n"
            .to_owned();
        text.push_str(&"topic internal.segment.bytes=1500\n".repeat(2));

        for topic in 0..2 {
            text.push_str(&format!(
                "producer topic={topic} mode=idempotent records=400 pause_us=5000 delivery_ms=3000\n\
                 reader topic={topic} kind=reread pause_us=20000\n"
            ));
        }

        // each step takes long enough for a fault during it
        for disk in 0..2 {
            text.push_str(&format!(
                "fault at_us={} kind=slow-disk disk={disk} us=9000000 sync_us=15000 write_us=10\n",
                FAULT_US - 1_000
            ));
        }

        for (number, disk) in [1, 0, 1].into_iter().enumerate() {
            let at_us = FAULT_US + 800_000 * number;
            for which in 0..2 {
                text.push_str(&format!(
                    "act at_us={at_us} client=0 kind=move-directory disk={disk} node=0 which={which}\n"
                ));
            }

            text.push_str(&format!(
                "fault at_us={} kind=power down_us=1000\n",
                at_us + after_us
            ));
        }

        let result = execute(plan_of(&text), &How::default()).result;
        assert_eq!(result.failure, None, "{after_us} µs after it began");

        seen.extend(result.marks.into_keys());
    }

    for mark in [
        "a replica went to another log directory",
        "a start removed the partial copy of a log that was not moved",
        "a start finished a move to another log directory",
    ] {
        assert!(seen.contains(mark), "{mark}: {seen:?}");
    }
}
