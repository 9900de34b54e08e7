//! Disk faults during replication: reads that fail or are short, no space, slow and hanging
//! operations, failed writes and syncs. Meanwhile a broker crashes, so that logs are truncated.

use milena_sim::run::{How, execute};
use milena_world::{Salt, Stream};

use super::{SEEDS, plan, seeds};

const FAULTS: [&str; 7] = [
    "file-fault file=segment op=read harm=eio times=3",
    "short-reads percent=33 us=2000000",
    "file-fault file=segment op=write harm=enospc times=9",
    "hiccups percent=33 by_us=300000 us=2000000",
    "file-fault file=segment op=sync harm=eio times=1",
    "file-fault file=segment op=write harm=eio times=1",
    "stall us=2000000",
];

#[test]
fn no_acknowledged_record_is_lost_with_disk_faults() {
    let marks = [
        "a leader became a follower",
        "a follower cut its log",
        "what a leader sent could not be appended",
    ];

    seeds(SEEDS, &marks, |seed| {
        let mut random = Stream::new(seed, Salt::Faults, "sweep");
        let mut lines = "\ntopic partitions=3 internal.segment.bytes=4000\n\
             producer records=900 pause_us=60000\n\
             producer records=900 pause_us=60000 mode=leader\n"
            .to_owned();

        for (second, fault) in (3..).step_by(3).zip(FAULTS) {
            let sick = random.below(3);
            lines += &format!("fault at_us={second}000000 node={sick} kind={fault}\n");

            let crashed = random.below(3);
            let how = if random.below(2) == 0 {
                "kill"
            } else {
                "power"
            };
            lines +=
                &format!("fault at_us={second}800000 node={crashed} kind={how} down_us=900000\n");
        }
        execute(plan(seed, &lines), &How::default()).result
    });
}
