//! Tests of the committer's wait for more tickets.

use std::time::Duration;

use milena_log::journal::JOURNAL;
use milena_world::{DiskEffect, DiskFault, DiskOp, block_on};

use super::{ROOMY, Story, append, header};
use crate::support::DIR;

#[test]
fn most_of_the_writers_share_a_sync_and_a_lone_one_is_not_forgotten() {
    let story = Story::new(ROOMY);
    let mut log = story.busy_log(DIR);
    let committer = &story.process.committer;
    let slow = DiskEffect::Slow(Duration::from_millis(1));
    let slow_sync = DiskFault::once(DiskOp::Sync, slow).under(JOURNAL);
    story.disk.control.inject(slow_sync);

    let mut tickets = Vec::new();
    for _ in 0..14 {
        append(&mut log, "apple");
        tickets.push(log.take_unsynced().unwrap());
    }

    // Eight come at once. After their sync, five come one by one, and then a last one.
    let mut tickets = tickets.into_iter();
    for (count, gap_us) in [(8, 0), (5, 20), (1, 0)] {
        for ticket in tickets.by_ref().take(count - 1) {
            committer.submit(ticket, Box::new(drop));
            if gap_us > 0 {
                story.wait(Duration::from_micros(gap_us));
            }
        }
        block_on(committer.commit(tickets.next().unwrap())).unwrap();
    }

    story.wait_for_upkeep();
    assert_eq!(header(&story.disk).oldest.sequence, 3);
}
