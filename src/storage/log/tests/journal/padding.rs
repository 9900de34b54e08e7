//! Tests of the zeroes behind the batches of a log that is written fast.

use std::time::Duration;

use milena_log::{Log, LogConfig};
use milena_types::LeaderEpoch;
use milena_world::{DiskEffect, DiskFault, DiskOp, block_on};

use super::process::{NOW, record};
use super::{ROOMY, SEGMENT, Story};
use crate::support::DIR;

fn padded_log(story: &Story) -> Log {
    let mut log = story.busy_log(DIR);
    for _ in 0..100 {
        story.commit(&mut log, &"x".repeat(3000));
        if file_len(story) > log.size() + 1000 {
            return log;
        }
        story.wait(Duration::from_millis(10));
    }
    panic!("{log:?} got no padding");
}

fn file_len(story: &Story) -> u64 {
    story.disk.contents(SEGMENT).unwrap().len() as u64
}

#[test]
fn a_recovery_keeps_the_records_that_were_written_over_synced_padding() {
    let story = Story::new(ROOMY);
    let mut log = padded_log(&story);
    story.wait_for_upkeep();
    story.commit(&mut log, "apple");

    let story = story.after_power_loss();
    assert_eq!(story.values(DIR).last().unwrap(), "apple");
    assert_eq!(file_len(&story), log.size());
}

#[test]
fn a_roll_a_close_and_a_removal_cut_the_padding_off_durably() {
    for ending in ["roll", "close", "removal"] {
        let story = Story::new(ROOMY);
        let mut log = padded_log(&story);
        let size = log.size();
        story.wait_for_upkeep();

        match ending {
            "roll" => {
                log.set_config(LogConfig {
                    segment_bytes: size as u32,
                    ..LogConfig::DEFAULT
                });
                story.commit(&mut log, "apple");
            }
            "close" => {
                block_on(log.close()).unwrap();
            }
            _ => block_on(log.remove_padding()).unwrap(),
        }

        story.disk.power_loss_losing_all();
        assert_eq!(file_len(&story), size, "after a {ending}");
    }
}

#[test]
fn a_full_disk_during_a_padded_write_leaves_neither_a_gap_nor_zeroes() {
    let story = Story::new(ROOMY);
    let mut log = padded_log(&story);
    let into_next_unit = "y".repeat((file_len(&story) - log.size()) as usize);

    let no_space = DiskFault::once(DiskOp::Write, DiskEffect::Enospc).under(SEGMENT);
    story.disk.control.inject(no_space);
    let batch = record("key", &into_next_unit);
    let appended = block_on(log.append(vec![batch], LeaderEpoch(0), NOW));
    assert_eq!(story.disk.control.stats().enospc, 1);
    assert_eq!(file_len(&story), log.size());

    story.commit(&mut log, "apple");
    let values = story.after_power_loss().values(DIR);
    assert_eq!(values.contains(&into_next_unit), appended.is_ok());
    assert_eq!(values.last().unwrap(), "apple");
}
