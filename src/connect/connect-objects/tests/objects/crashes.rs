//! Tasks that die at any step, and whose writes arrive late.

use std::time::Duration;

use milena_world::SteppedWorld;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::harness::{Objects, Task, json, partition, record};

const RECORDS: i64 = 200;
const CONFIGURATIONS: [&str; 4] = [
    "flush.size=1",
    "flush.size=17 rotate.schedule.interval.ms=2000",
    "partitioner.class=*FieldPartitioner partition.field.name=kind buffer.max.bytes=2500",
    "partitioner.class=*TimeBasedPartitioner partition.duration.ms=1000 path.format=mm/ss",
];

/// One batch of records, and what becomes of the writes after it.
#[derive(Clone, Debug)]
struct Step {
    records: i64,
    pause_ms: u64,
    /// The task dies after it has stored a plan. Each bit says whether an object still arrives,
    /// after all other writes.
    crash: Option<u64>,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let parts = (1..90_i64, 0..3000_u64, prop::option::of(any::<u64>()));
    let step = parts.prop_map(|(records, pause_ms, crash)| Step {
        records,
        pause_ms,
        crash,
    });
    prop::collection::vec(step, 0..30)
}

/// Every seventh offset has no record, as after a filter.
fn has_record(offset: &i64) -> bool {
    offset % 7 != 6
}

/// The bucket after `steps` and a last, quiet one.
fn run(configuration: &str, steps: Vec<Step>) -> Objects {
    let world = SteppedWorld::new();
    let mut bucket = Objects::new();
    let mut late = Objects::new();
    let mut committed = 0;
    let mut position = 0;
    let mut task = Task::open(&world, configuration);

    let last = Step {
        records: RECORDS,
        pause_ms: 0,
        crash: None,
    };
    for step in steps.into_iter().chain([last]) {
        world.advance(Duration::from_millis(step.pause_ms));

        let end = RECORDS.min(position + step.records);
        for offset in (position..end).filter(has_record) {
            let value = json(&format!(r#"{{"id":{offset},"kind":{}}}"#, offset % 3));
            task.put(&[record(offset, value)]).unwrap();
        }
        position = end;
        task.staged().advance(&partition(), position);

        while let Some(planned) = task.staged().next_write() {
            let objects = task.write(&planned);
            let Some(arrivals) = step.crash else {
                bucket.extend(objects);
                committed = planned.end;
                continue;
            };

            for (index, (key, content)) in objects.into_iter().enumerate() {
                if arrivals >> (index % 64) & 1 == 1 {
                    late.entry(key).or_insert(content);
                }
            }
            task = Task::open(&world, configuration);
            task.staged().begin(&partition(), &planned.plan).unwrap();
            position = committed;
        }
    }

    bucket.extend(task.drain());
    bucket.extend(late);
    bucket
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        rng_seed: RngSeed::Fixed(51),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn each_record_is_in_exactly_one_object(
        configuration in prop::sample::select(&CONFIGURATIONS[..]),
        steps in steps(),
    ) {
        let mut ids = Vec::new();
        for content in run(configuration, steps).values() {
            for line in str::from_utf8(content).unwrap().lines() {
                let id = line.split([':', ',']).nth(1).unwrap();
                ids.push(id.parse::<i64>().unwrap());
            }
        }

        ids.sort_unstable();
        prop_assert_eq!(ids, (0..RECORDS).filter(has_record).collect::<Vec<_>>());
    }

    #[test]
    fn any_stored_plan_is_followed_or_refused(cuts in "([-0-9]{0,19}@[-0-9]{0,20},?){0,3}|.*") {
        let world = SteppedWorld::new();
        let mut task = Task::open(&world, CONFIGURATIONS[3]);

        let begun = task.staged().begin(&partition(), &format!("milena-objects:{cuts}"));
        if begun.is_ok() && task.put(&[record(0, json("1"))]).is_ok() {
            task.staged().advance(&partition(), i64::MAX);
            prop_assert_eq!(task.drain().len(), 1);
        }
    }
}
