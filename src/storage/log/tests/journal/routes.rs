//! Tests of what a ticket waits for, while the journal, segments and the upkeep sync side by side.

use std::time::Duration;

use milena_log::journal::JOURNAL;
use milena_log::{JournalConfig, Log};
use milena_world::{DiskEffect, DiskFault, DiskOp, block_on};

use super::{OTHER_DIR, ROOMY, SEGMENT, Story, append, header};
use crate::support::DIR;

/// Longer than the journal keeps a group.
const LONG: Duration = Duration::from_secs(60);

/// Submits a record, and leaves time for a sync that nothing holds up.
fn submit(story: &Story, log: &mut Log, value: &str) {
    append(log, value);
    let ticket = log.take_unsynced().unwrap();
    story.process.committer.submit(ticket, Box::new(drop));
    story.wait(Duration::from_millis(100));
}

/// Like [`submit`], with a ticket that has no entry.
fn submit_to_segment(story: &Story, log: &mut Log, value: &str) {
    append(log, super::FILLER);
    log.bypass_journal();
    submit(story, log, value);
}

fn inject(story: &Story, path: &str, effect: DiskEffect) {
    let fault = DiskFault::once(DiskOp::Sync, effect).under(path);
    story.disk.control.inject(fault);
}

#[test]
fn an_entry_waits_for_the_segment_of_its_own_log_only() {
    let story = Story::new(ROOMY);
    let mut slow = story.busy_log(DIR);
    let mut other = story.busy_log(OTHER_DIR);

    inject(&story, SEGMENT, DiskEffect::Slow(LONG));
    submit_to_segment(&story, &mut slow, "apple");
    submit(&story, &mut slow, "pear");
    submit(&story, &mut other, "plum");
    assert_eq!((slow.pending_syncs(), other.pending_syncs()), (2, 0));

    story.wait(LONG);
    let story = story.after_power_loss();
    assert_eq!(story.values(DIR), ["apple", "pear"]);
    assert_eq!(story.values(OTHER_DIR), ["plum"]);
}

#[test]
fn a_ticket_for_the_segment_does_not_pass_those_on_a_shelf() {
    let story = Story::new(ROOMY);
    let mut log = story.busy_log(DIR);

    // The second ticket opens the shelf, and the third waits there.
    inject(&story, JOURNAL, DiskEffect::Slow(LONG));
    for value in ["apple", "pear", "plum"] {
        submit(&story, &mut log, value);
    }
    submit_to_segment(&story, &mut log, "quince");
    assert_eq!(log.pending_syncs(), 4);

    story.wait(LONG);
    assert_eq!(log.pending_syncs(), 0);
    let values = story.after_power_loss().values(DIR);
    assert_eq!(values, ["apple", "pear", "plum", "quince"]);
}

#[test]
fn a_background_sync_holds_up_only_another_sync_of_the_same_log() {
    let story = Story::new(ROOMY);
    let mut slow = story.busy_log(DIR);
    let mut other = story.busy_log(OTHER_DIR);
    story.commit(&mut slow, "apple");
    inject(&story, SEGMENT, DiskEffect::Slow(LONG));
    story.wait_for_upkeep();

    submit(&story, &mut slow, "pear");
    submit_to_segment(&story, &mut other, "plum");
    assert_eq!((slow.pending_syncs(), other.pending_syncs()), (0, 0));

    submit_to_segment(&story, &mut slow, "quince");
    assert_eq!(slow.pending_syncs(), 1);
    story.wait(LONG);
    assert_eq!(slow.pending_syncs(), 0);
}

#[test]
fn no_group_is_freed_while_a_commit_still_syncs_its_segment() {
    let story = Story::new(ROOMY);
    let mut log = story.busy_log(DIR);
    story.commit(&mut log, "apple");

    inject(&story, SEGMENT, DiskEffect::Slow(LONG));
    submit_to_segment(&story, &mut log, "pear");
    story.wait_for_upkeep();

    assert_eq!(header(&story.disk).oldest.sequence, 0);
    assert_eq!(story.after_power_loss().values(DIR), ["apple"]);
}

#[test]
fn a_failure_on_one_route_fails_the_other() {
    for (failing, bypasses) in [(SEGMENT, [true, false]), (JOURNAL, [false, true])] {
        let story = Story::new(ROOMY);
        let mut log = story.busy_log(DIR);
        inject(&story, failing, DiskEffect::Eio);

        for is_bypassed in bypasses {
            append(&mut log, "apple");
            if is_bypassed {
                log.bypass_journal();
            }
            let ticket = log.take_unsynced().unwrap();
            assert!(block_on(story.process.committer.commit(ticket)).is_err());
        }
    }
}

#[test]
fn after_a_pause_only_a_log_with_a_large_backlog_syncs_its_segment_and_only_once() {
    let story = Story::new(JournalConfig {
        commit_bytes_max: 1000,
        ..ROOMY
    });
    let mut large = story.busy_log(DIR);
    let mut small = story.busy_log(OTHER_DIR);
    let is_synced =
        |log: &Log| story.process.points.get(log.dir()) == log.log_end_offset().offset();

    inject(&story, JOURNAL, DiskEffect::Slow(Duration::from_secs(1)));
    for _ in 0..4 {
        submit(&story, &mut large, &"x".repeat(300));
        submit(&story, &mut small, "apple");
    }
    story.wait(Duration::from_millis(500));
    assert_eq!((large.pending_syncs(), small.pending_syncs()), (0, 0));
    assert!(is_synced(&large) && !is_synced(&small));

    story.commit(&mut large, "pear");
    assert!(!is_synced(&large));
}
