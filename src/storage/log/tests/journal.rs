//! Tests of the journal: one story for each of its rules. `model` mixes them at random.

mod model;
mod process;
mod routes;
mod tail;
mod threads;

use std::collections::BTreeSet;
use std::time::Duration;

use milena_log::journal::format::{BLOCK, FIRST_GROUP};
use milena_log::journal::{GUARD, JOURNAL, is_marker, is_marker_file};
use milena_log::names::{DELETED_SUFFIX, segment_of};
use milena_log::{JournalConfig, Log, LogConfig, LogFolder};
use milena_types::{LeaderEpoch, Offset, Uuid};
use milena_world::{CrashDisk, DiskEffect, DiskFault, DiskOp, block_on};

use self::process::{NOW, Process, header, is_in_segments, read, record};
use crate::support::DIR;

const OTHER_DIR: &str = "orders-1";
const SEGMENT: &str = "orders-0/00000000000000000000.log";
/// So large that nothing is freed before a story lets time pass.
const ROOMY: JournalConfig = JournalConfig {
    is_enabled: true,
    bytes: 8 << 20,
    commit_bytes_max: 1 << 20,
    tail_bytes_max: 1 << 20,
};
/// The value of the records that make a log busy.
const FILLER: &str = "filler";

/// A machine, and the process that runs on it.
struct Story {
    disk: CrashDisk,
    process: Process,
    config: JournalConfig,
}

impl Story {
    fn new(config: JournalConfig) -> Story {
        Story::on(CrashDisk::new(1), config)
    }

    fn on(disk: CrashDisk, config: JournalConfig) -> Story {
        let process = block_on(Process::start(&disk, config, LogConfig::DEFAULT)).unwrap();
        Story {
            disk,
            process,
            config,
        }
    }

    /// Cuts the power, loses all that is not synced, and starts a new process.
    fn after_power_loss(self) -> Story {
        self.disk.power_loss_losing_all();
        Story::on(self.disk, self.config)
    }

    /// Creates a log whose next small commit goes to the journal.
    fn busy_log(&self, dir: &str) -> Log {
        let mut log = block_on(self.process.create(dir)).unwrap();
        self.make_busy(&mut log);
        log
    }

    fn make_busy(&self, log: &mut Log) {
        for _ in 0..10 {
            self.commit(log, FILLER);
            self.wait(Duration::from_millis(100));
            if self.marker(log.dir()).is_some() {
                return;
            }
        }
        panic!("{log:?} got no marker");
    }

    fn commit(&self, log: &mut Log, value: &str) {
        append(log, value);
        let ticket = log.take_unsynced().unwrap();
        block_on(self.process.committer.commit(ticket)).unwrap();
    }

    fn wait(&self, time: Duration) {
        block_on(self.disk.world.sleep(time));
    }

    /// Gives the journal the time to sync the segments.
    fn wait_for_upkeep(&self) {
        self.wait(Duration::from_secs(10));
    }

    /// Opens the log in `dir`, and returns its values without the fillers.
    fn values(&self, dir: &str) -> Vec<String> {
        let log = block_on(self.process.open(dir)).unwrap();
        let values = block_on(read(&log)).unwrap().into_values();
        values.filter(|value| value != FILLER).collect()
    }

    /// The path of the marker of the log in `dir`.
    fn marker(&self, dir: &str) -> Option<String> {
        let prefix = format!("{dir}/");
        let mut paths = self.disk.paths().into_iter();
        paths.find(|path| path.starts_with(&prefix) && is_marker(path))
    }

    /// The contents of the files that were set aside.
    fn kept(&self) -> Vec<Vec<u8>> {
        let paths = self.disk.paths();
        let aside = paths.iter().filter(|path| path.ends_with(".aside"));
        aside
            .map(|path| self.disk.contents(path).unwrap())
            .collect()
    }

    fn has_lost(&self, dir: &str) -> bool {
        self.process.journal.has_lost(dir)
    }

    /// Changes a byte of the journal's group with this number. Each group must have one block.
    fn corrupt_group(&self, number: u64) {
        let position = (FIRST_GROUP + number * BLOCK) as usize + 50;
        self.disk.tamper(JOURNAL, |bytes| bytes[position] ^= 1);
    }
}

fn append(log: &mut Log, value: &str) {
    let batch = record(value, value);
    block_on(log.append(vec![batch], LeaderEpoch(0), NOW)).unwrap();
}

#[test]
fn records_that_are_only_in_the_journal_survive_a_power_loss() {
    let story = Story::new(ROOMY);
    let mut first = story.busy_log(DIR);
    let mut second = story.busy_log(OTHER_DIR);
    story.commit(&mut first, "apple");
    story.commit(&mut second, "pear");
    story.commit(&mut first, "plum");

    story.disk.power_loss_losing_all();
    assert!(!is_in_segments(&story.disk, DIR, "apple"));
    assert!(!is_in_segments(&story.disk, OTHER_DIR, "pear"));

    // the second power loss comes after the replay has emptied the journal
    let story = story.after_power_loss().after_power_loss();
    assert_eq!(story.values(DIR), ["apple", "plum"]);
    assert_eq!(story.values(OTHER_DIR), ["pear"]);
    assert!(!story.has_lost(DIR));
}

#[test]
fn the_recovery_point_rises_only_when_the_segment_is_synced() {
    let story = Story::new(ROOMY);
    let mut log = story.busy_log(DIR);
    let synced = log.log_end_offset().offset();

    story.commit(&mut log, "apple");
    assert_eq!(story.process.points.get(DIR), synced);

    story.wait_for_upkeep();
    assert_eq!(story.process.points.get(DIR), synced.next());
    assert_eq!(header(&story.disk).oldest.sequence, 1);

    story.disk.power_loss_losing_all();
    assert!(is_in_segments(&story.disk, DIR, "apple"));
}

#[test]
fn a_failed_background_sync_frees_nothing_and_fails_later_commits() {
    let story = Story::new(ROOMY);
    let mut log = story.busy_log(DIR);
    let synced = log.log_end_offset().offset();
    story.commit(&mut log, "apple");

    story.disk.fail_in(0);
    story.wait_for_upkeep();
    assert_eq!(story.disk.heal(), 1);
    assert_eq!(story.process.points.get(DIR), synced);
    assert_eq!(header(&story.disk).oldest.sequence, 0);

    append(&mut log, "refused");
    let ticket = log.take_unsynced().unwrap();
    assert!(block_on(story.process.committer.commit(ticket)).is_err());

    // The next process can read the record in the cache, but no sync would write it.
    story.disk.kill();
    assert!(is_in_segments(&story.disk, DIR, "apple"));
    let story = Story::on(story.disk, ROOMY).after_power_loss();
    assert_eq!(story.values(DIR)[0], "apple");
}

#[test]
fn a_replay_neither_brings_back_truncated_records_nor_overwrites_their_successors() {
    let story = Story::new(ROOMY);
    let mut log = story.busy_log(DIR);
    story.commit(&mut log, "apple");
    let common_end = log.log_end_offset().offset();
    story.commit(&mut log, "diverged");
    story.commit(&mut log, "diverged further");

    block_on(log.truncate_to(common_end)).unwrap();

    // this record is not in the journal, so a replay would not repair it
    append(&mut log, "pear");
    log.bypass_journal();
    let ticket = log.take_unsynced().unwrap();
    block_on(story.process.committer.commit(ticket)).unwrap();

    let story = story.after_power_loss();
    assert_eq!(story.values(DIR), ["apple", "pear"]);
    assert!(story.kept().is_empty(), "the truncation had a reason");
}

#[test]
fn a_replay_does_not_write_into_a_cleaned_segment() {
    let story = Story::new(ROOMY);
    let mut log = story.busy_log(DIR);
    for value in ["apple", "apple", "pear"] {
        story.commit(&mut log, value);
    }

    log.set_config(LogConfig {
        compacted: true,
        segment_bytes: 100,
        ..LogConfig::DEFAULT
    });
    story.commit(&mut log, "plum");
    assert_eq!(log.segment_bases().len(), 2);
    let end = log.log_end_offset().offset();
    block_on(story.process.clean(&mut log, end)).unwrap();
    let cleaned = story.disk.contents(SEGMENT);

    let story = story.after_power_loss();
    assert_eq!(story.disk.contents(SEGMENT), cleaned);
    assert_eq!(story.values(DIR), ["apple", "pear", "plum"]);
}

#[test]
fn a_new_log_gets_nothing_of_a_deleted_one_with_the_same_name_and_topic() {
    let story = Story::new(ROOMY);
    let mut deleted = story.busy_log(DIR);
    story.commit(
        &mut deleted,
        "old, and longer than all that the new log has",
    );
    block_on(deleted.delete(Uuid::ONE)).unwrap();
    assert!(!story.disk.paths().iter().any(|path| path.ends_with(GUARD)));

    let mut created = block_on(story.process.create(DIR)).unwrap();
    story.commit(&mut created, "first");
    story.make_busy(&mut created);
    story.commit(&mut created, "last");
    let end = created.log_end_offset();

    let story = story.after_power_loss();
    assert_eq!(story.values(DIR), ["first", "last"]);
    let log = block_on(story.process.open(DIR)).unwrap();
    assert_eq!(log.log_end_offset(), end);
}

#[test]
fn the_records_of_a_folder_that_is_taken_away_are_kept_however_young_it_is() {
    let story = Story::new(ROOMY);

    // The folders of earlier logs with the same name and topic say nothing about this one.
    block_on(story.busy_log(DIR).set_aside(Uuid::ONE)).unwrap();
    let mut deleted = story.busy_log(DIR);
    story.commit(&mut deleted, "deleted");
    block_on(deleted.delete(Uuid::ONE)).unwrap();

    let mut log = story.busy_log(DIR);
    story.commit(&mut log, "acknowledged");
    story.disk.power_loss_losing_all();
    story.disk.control.take_folder(DIR);

    let story = Story::on(story.disk, ROOMY);
    assert!(story.has_lost(DIR));
    let kept = story.kept().concat();
    assert!(String::from_utf8_lossy(&kept).contains("acknowledged"));
}

/// A machine that has started twice without the folder of a log whose last record is only in the
/// journal, and the files of that folder.
fn with_a_folder_away() -> (Story, Vec<(String, Vec<u8>)>) {
    let story = Story::new(ROOMY);
    let mut log = story.busy_log(DIR);
    story.commit(&mut log, "acknowledged");
    story.disk.power_loss_losing_all();
    let folder = story.disk.control.take_folder(DIR);

    let story = Story::on(story.disk, ROOMY);
    block_on(story.process.journal.losses_are_reported(&BTreeSet::new())).unwrap();
    (story.after_power_loss(), folder)
}

fn after_return(story: Story, folder: &[(String, Vec<u8>)]) -> Story {
    story.disk.power_loss_losing_all();
    for (path, bytes) in folder {
        story.disk.control.write_durable(path, bytes);
    }

    let story = Story::on(story.disk, ROOMY);
    let Process {
        journal, mounted, ..
    } = &story.process;
    let own_files = block_on(journal.hand_over_records(mounted, DIR)).unwrap();
    block_on(story.process.open(DIR)).unwrap();
    block_on(journal.forget_returned_records(mounted, DIR, Offset::ZERO, &own_files));
    story
}

#[test]
fn a_folder_that_comes_back_gets_the_records_that_were_kept_for_it() {
    let (story, folder) = with_a_folder_away();

    let story = after_return(story, &folder).after_power_loss();
    assert_eq!(story.values(DIR), ["acknowledged"]);
    let paths = story.disk.paths();
    assert!(
        !paths.iter().any(|path| path.contains("-stray")),
        "{paths:?}"
    );
}

#[test]
fn the_kept_records_stay_aside_if_an_older_copy_of_the_folder_comes_back() {
    let (story, mut folder) = with_a_folder_away();
    let (_, segment) = folder.iter_mut().find(|(path, _)| path == SEGMENT).unwrap();
    segment.clear();

    let story = after_return(story, &folder);
    let paths = story.disk.paths();
    assert!(
        paths.iter().any(|path| path.contains("-stray/")),
        "{paths:?}"
    );
}

#[test]
fn a_log_that_is_away_stays_listed_as_lost_until_it_was_opened() {
    let story = Story::new(ROOMY);
    story.commit(&mut story.busy_log(DIR), "acknowledged");
    story.disk.power_loss_losing_all();
    story.disk.control.take_folder(DIR);

    let story = Story::on(story.disk, ROOMY);
    let unopened = BTreeSet::from([DIR.to_owned()]);
    block_on(story.process.journal.losses_are_reported(&unopened)).unwrap();
    assert!(story.after_power_loss().has_lost(DIR));
}

#[test]
fn the_kept_records_stay_aside_wherever_a_later_log_of_that_name_starts() {
    let (story, _) = with_a_folder_away();
    block_on(story.process.create(DIR)).unwrap();

    let Process {
        journal, mounted, ..
    } = &story.process;
    block_on(journal.forget_returned_records(mounted, DIR, Offset(1_000), &[]));
    assert!(String::from_utf8_lossy(&story.kept().concat()).contains("acknowledged"));
    assert!(!story.has_lost(DIR));
}

#[test]
fn the_kept_records_outlast_a_disk_that_refuses_them() {
    let (story, folder) = with_a_folder_away();
    for (path, bytes) in &folder {
        story.disk.control.write_durable(path, bytes);
    }
    let Process {
        journal, mounted, ..
    } = &story.process;

    let no_space = DiskFault::once(DiskOp::Write, DiskEffect::Enospc).under(SEGMENT);
    story.disk.control.inject(no_space);
    assert!(block_on(journal.hand_over_records(mounted, DIR)).is_err());

    block_on(journal.hand_over_records(mounted, DIR)).unwrap();
    assert_eq!(story.after_power_loss().values(DIR), ["acknowledged"]);
}

#[test]
fn the_kept_records_stay_aside_if_the_folder_was_opened_elsewhere() {
    let (story, mut folder) = with_a_folder_away();
    folder.retain(|(path, _)| !is_marker_file(&path[DIR.len() + 1..]));

    let story = after_return(story, &folder);
    assert_eq!(story.values(DIR), [""; 0]);
    assert!(String::from_utf8_lossy(&story.kept().concat()).contains("acknowledged"));
}

#[test]
fn the_kept_records_stay_aside_if_their_entries_are_damaged() {
    let (story, folder) = with_a_folder_away();
    let mut paths = story.disk.paths().into_iter();
    let entries = paths.find(|path| path.ends_with(".entries")).unwrap();
    story.disk.tamper(&entries, |bytes| bytes[100] ^= 1);

    let story = after_return(story, &folder);
    assert!(story.has_lost(DIR));
    assert_eq!(story.values(DIR), [""; 0]);
    assert!(String::from_utf8_lossy(&story.kept().concat()).contains("acknowledged"));
}

#[test]
fn a_deleted_log_keeps_its_folder_until_the_journal_has_freed_its_records() {
    let delete = || {
        let story = Story::new(ROOMY);
        let mut log = story.busy_log(DIR);
        story.commit(&mut log, "deleted");
        log.set_config(LogConfig {
            file_delete_delay_ms: 0,
            ..LogConfig::DEFAULT
        });
        block_on(log.delete(Uuid::ONE)).unwrap();
        block_on(story.process.points.deletion_queue().remove_due());
        story
    };
    let files_of_log = |story: &Story| {
        let paths = story.disk.paths();
        paths.iter().filter(|path| path.starts_with(DIR)).count()
    };

    // Its space is free at once, and a replay still knows that it was deleted.
    let story = delete();
    assert_eq!(files_of_log(&story), 1);
    let story = story.after_power_loss();
    assert!(!story.has_lost(DIR) && story.kept().is_empty());

    let story = delete();
    story.wait_for_upkeep();
    block_on(story.process.points.deletion_queue().remove_due());
    assert_eq!(files_of_log(&story), 0);
}

#[test]
fn a_folder_leads_nowhere_once_its_log_has_ended() {
    let story = Story::new(ROOMY);
    let closed_at_one = || {
        let mut log = block_on(story.process.create(DIR)).unwrap();
        story.commit(&mut log, "first");
        block_on(log.close()).unwrap();
        block_on(story.process.open(DIR)).unwrap()
    };
    let has_snapshot = |folder: &LogFolder| {
        block_on(folder.stored_snapshot(Offset(1)))
            .unwrap()
            .is_some()
    };

    let old = closed_at_one();
    let folder = old.folder();
    assert!(has_snapshot(&folder));
    block_on(old.delete(Uuid::ONE)).unwrap();

    let new = closed_at_one();
    assert!(has_snapshot(&new.folder()));
    assert!(!has_snapshot(&folder));
}

#[test]
fn a_replay_leaves_a_log_alone_that_another_program_has_loaded() {
    let story = Story::new(ROOMY);
    let mut log = story.busy_log(DIR);
    story.commit(&mut log, "apple");
    story.disk.kill();

    // Apache Kafka removes every file with this suffix, and earlier releases those of segments.
    let marker = story.marker(DIR).unwrap();
    let (_, name) = marker.split_once('/').unwrap();
    assert!(name.ends_with(DELETED_SUFFIX) && segment_of(name).is_some());
    story.disk.vanish(&marker);
    story.disk.plant(SEGMENT, b"theirs");

    let story = Story::on(story.disk, ROOMY);
    assert_eq!(story.disk.contents(SEGMENT).unwrap(), b"theirs");
}

/// A log that has lost its marker, and its last two records. Returns the bytes of these too.
fn without_marker() -> (Story, Vec<u8>) {
    let story = Story::new(ROOMY);
    let mut log = story.busy_log(DIR);
    story.commit(&mut log, "apple");
    let survived = story.disk.contents(SEGMENT).unwrap();
    story.commit(&mut log, "pear");
    story.commit(&mut log, "plum");
    let written = story.disk.contents(SEGMENT).unwrap();

    story.disk.power_loss_losing_all();
    story.disk.plant(SEGMENT, &survived);
    story.disk.vanish(&story.marker(DIR).unwrap());
    (story, written[survived.len()..].to_vec())
}

#[test]
fn removing_all_deleted_files_after_a_crash_costs_no_record() {
    let (story, _) = without_marker();

    let story = story.after_power_loss().after_power_loss();
    assert_eq!(story.values(DIR), ["apple", "pear", "plum"]);
    assert!(story.kept().is_empty() && !story.has_lost(DIR));
}

#[test]
fn records_that_a_changed_log_lacks_are_kept() {
    for has_kafka_run in [false, true] {
        let (story, missing) = without_marker();
        if has_kafka_run {
            story.disk.vanish(&format!("{DIR}/{GUARD}"));
            story
                .disk
                .plant("recovery-point-offset-checkpoint", b"0\n1\norders 0 100\n");
        } else {
            // A release without a journal ignores the guard.
            story.disk.tamper(SEGMENT, |bytes| bytes.extend(b"theirs"));
        }
        let changed = story.disk.contents(SEGMENT).unwrap();

        let story = story.after_power_loss().after_power_loss();
        assert_eq!(story.kept(), [missing]);
        assert_eq!(story.disk.contents(SEGMENT).unwrap(), changed);
        assert_eq!(story.has_lost(DIR), !has_kafka_run);
    }
}

#[test]
fn the_records_of_a_missing_segment_are_kept_unless_they_are_below_the_log_start() {
    for (is_below_start, has_marker) in [(false, true), (true, true), (false, false), (true, false)]
    {
        let story = Story::new(ROOMY);
        let mut log = story.busy_log(DIR);
        let before = story.disk.contents(SEGMENT).unwrap().len();
        story.commit(&mut log, "apple");
        let apple = story.disk.contents(SEGMENT).unwrap().split_off(before);

        let next_segment = log.log_end_offset().offset();
        log.set_config(LogConfig {
            segment_bytes: (before + apple.len()) as u32,
            ..LogConfig::DEFAULT
        });
        story.commit(&mut log, "pear");
        if is_below_start {
            block_on(log.raise_start(next_segment, next_segment)).unwrap();
        }

        story.disk.power_loss_losing_all();
        story.disk.vanish(SEGMENT);
        if !has_marker {
            story.disk.vanish(&story.marker(DIR).unwrap());
        }

        let story = story.after_power_loss();
        let is_kept = story
            .kept()
            .concat()
            .windows(apple.len())
            .any(|kept| kept == apple);
        assert_eq!(is_kept, !is_below_start);
    }
}

#[test]
fn the_guard_against_kafka_stays_until_the_log_is_synced() {
    let has_guard = |story: &Story| story.disk.contents(&format!("{DIR}/{GUARD}")).is_some();
    let story = Story::new(ROOMY);
    let mut log = story.busy_log(DIR);
    story.commit(&mut log, "apple");

    let story = story.after_power_loss();
    assert!(has_guard(&story));
    let mut log = block_on(story.process.open(DIR)).unwrap();
    assert!(!has_guard(&story));

    story.make_busy(&mut log);
    block_on(log.close()).unwrap();
    assert!(!has_guard(&story.after_power_loss()));
}

#[test]
fn a_missing_journal_is_a_loss_for_the_logs_that_used_it_until_that_is_reported() {
    let story = Story::new(ROOMY);
    let mut busy = story.busy_log(DIR);
    let mut quiet = block_on(story.process.create(OTHER_DIR)).unwrap();
    story.commit(&mut busy, "apple");
    story.commit(&mut quiet, "pear");

    story.disk.power_loss_losing_all();
    story.disk.vanish(JOURNAL);
    let story = story.after_power_loss();
    assert!(story.has_lost(DIR));
    assert!(!story.has_lost(OTHER_DIR));

    // A log that was not opened cannot have been reported.
    block_on(story.process.journal.losses_are_reported(&BTreeSet::new())).unwrap();
    let story = story.after_power_loss();
    assert!(story.has_lost(DIR));

    assert!(story.values(DIR).is_empty());
    let story = story.after_power_loss();
    assert!(story.has_lost(DIR));

    block_on(story.process.journal.losses_are_reported(&BTreeSet::new())).unwrap();
    assert!(!story.after_power_loss().has_lost(DIR));
}

#[test]
fn a_missing_log_stays_listed_until_it_was_opened_and_reported() {
    let both = BTreeSet::from([DIR.to_owned(), OTHER_DIR.to_owned()]);
    let story = Story::new(ROOMY);
    block_on(story.process.journal.note_missing(&both)).unwrap();

    let story = story.after_power_loss();
    let journal = &story.process.journal;
    assert!(journal.was_missing(DIR) && journal.was_missing(OTHER_DIR));
    assert!(!story.has_lost(DIR), "a log that is put back is complete");

    let unopened = BTreeSet::from([DIR.to_owned()]);
    block_on(journal.losses_are_reported(&unopened)).unwrap();
    let story = story.after_power_loss();
    let journal = &story.process.journal;
    assert!(journal.was_missing(DIR) && !journal.was_missing(OTHER_DIR));
}

#[test]
fn damage_is_a_loss_unless_it_looks_like_a_torn_end_or_hits_one_copy_of_the_header() {
    let after = |damage: fn(&Story)| {
        let story = Story::new(ROOMY);
        let mut log = story.busy_log(DIR);
        for value in ["apple", "pear", "plum"] {
            story.commit(&mut log, value);
        }

        story.disk.power_loss_losing_all();
        damage(&story);
        let story = story.after_power_loss();
        (story.has_lost(DIR), story.values(DIR).len())
    };

    assert_eq!(after(|story| story.corrupt_group(1)), (true, 1));
    assert_eq!(after(|story| story.corrupt_group(2)), (false, 2));

    const HEADERS: usize = FIRST_GROUP as usize;
    let one_header = after(|story| story.disk.tamper(JOURNAL, |bytes| bytes[20] ^= 1));
    assert_eq!(one_header, (false, 3));
    let both_headers = after(|story| story.disk.tamper(JOURNAL, |bytes| bytes[..HEADERS].fill(0)));
    assert_eq!(both_headers, (true, 0));
    let cut_short = after(|story| story.disk.tamper(JOURNAL, |bytes| bytes.truncate(HEADERS)));
    assert_eq!(cut_short, (true, 0));
}

/// The failed write may leave a complete group. It must not hide a later one that is elsewhere.
#[test]
fn a_group_without_space_hides_no_later_group() {
    let tiny = JournalConfig {
        bytes: FIRST_GROUP + 6 * BLOCK,
        ..ROOMY
    };
    let two_blocks = "x".repeat(BLOCK as usize * 3 / 4);

    // the failure comes at each place of the file
    for groups_before in 0..8 {
        let story = Story::new(tiny);
        let mut log = story.busy_log(DIR);
        for _ in 0..groups_before {
            story.commit(&mut log, FILLER);
            story.wait_for_upkeep();
        }

        let no_space = DiskFault::once(DiskOp::Write, DiskEffect::Enospc).under(JOURNAL);
        story.disk.control.inject(no_space);
        story.commit(&mut log, "apple");
        assert_eq!(story.disk.control.stats().enospc, 1);
        story.commit(&mut log, &two_blocks);

        let values = story.after_power_loss().values(DIR);
        assert_eq!(values.len(), 2, "after {groups_before} groups");
    }
}

#[test]
fn a_journal_that_is_switched_off_is_replayed_and_gives_its_space_back() {
    let mut story = Story::new(ROOMY);
    let mut log = story.busy_log(DIR);
    story.commit(&mut log, "apple");

    story.config.is_enabled = false;
    let story = story.after_power_loss();
    assert_eq!(story.values(DIR), ["apple"]);
    assert_eq!(
        story.disk.contents(JOURNAL).unwrap().len() as u64,
        FIRST_GROUP
    );

    let mut log = block_on(story.process.create(OTHER_DIR)).unwrap();
    for end in 1..10 {
        story.commit(&mut log, FILLER);
        assert_eq!(story.process.points.get(OTHER_DIR), Offset(end));
    }
}

#[test]
fn a_journal_that_was_cut_inside_a_block_is_used_again() {
    let story = Story::new(ROOMY);
    let _log = story.busy_log(DIR);
    story.disk.power_loss_losing_all();
    story.disk.tamper(JOURNAL, |bytes| bytes.truncate(20_000));

    let story = Story::on(story.disk, ROOMY);
    let mut log = story.busy_log(OTHER_DIR);
    story.commit(&mut log, "apple");
    assert_eq!(story.after_power_loss().values(OTHER_DIR), ["apple"]);
}
