//! A cleaning ends with its log, and leaves a later log of the same name alone.

use std::pin::{Pin, pin};
use std::time::Duration;

use futures_util::future::{maybe_done, poll_immediate};
use milena_log::Removal;

use super::*;

const STEP: Duration = Duration::from_millis(1);
/// More steps than a replacement takes if it does not wait for the cleaning.
const REPLACEMENT_STEPS: usize = 200;

/// Lets `work` go on until it next waits. Returns whether it has ended.
fn step(disk: &CrashDisk, work: Pin<&mut impl Future<Output = ()>>) -> bool {
    let has_ended = block_on(poll_immediate(work)).is_some();
    block_on(disk.world.sleep(STEP));
    has_ended
}

/// Cleans a log, and replaces it after so many `steps` of the cleaning. The new log gets files
/// with the names that the cleaning uses, as its own cleaning would write them. Returns how the
/// cleaning has ended, or `None` if it ended before the replacement.
fn replace_during_cleaning(removal: Removal, steps: usize) -> Option<Result<(), CleanError>> {
    let mut test = Test::new(1);
    for _ in 0..30 {
        test.append(&[(1, true)], None, 0);
    }
    sync(&mut test);

    let runtime = runtime();
    let throttle = Throttle::new(&runtime, f64::MAX);
    let context = TaskContext {
        runtime: &runtime,
        throttle: &throttle,
        is_stopped: &|| false,
    };
    let memory = KeyMemory {
        bytes: ROOMY,
        load_factor: 0.9,
        secret: KeySecret([1, 2]),
    };

    let stable = test.stable();
    let dirt = test.log.dirty_section(None, stable, &RULES, Timestamp(0));
    let mut cleaning = test.log.begin_cleaning(dirt, stable, RULES, Timestamp(0));
    let mut clean = pin!(maybe_done(async {
        cleaning.prepare(&context, memory).await?;
        while let Some(new) = cleaning.next_group(&context).await? {
            runtime.sleep(STEP).await;
            new.discard().await;
            runtime.sleep(STEP).await;
        }
        Ok(())
    }));

    let mut paths = Vec::new();
    for base in test.log.segment_bases() {
        for kind in ["log", "index", "timeindex"] {
            paths.push(format!("{DIR}/{:020}.{kind}.cleaned", base.get()));
        }
    }

    if (0..steps).any(|_| step(&test.disk, clean.as_mut())) {
        return None;
    }

    // The cleaning goes on only while the replacement waits for it.
    let mut replace = pin!(async {
        test.log.replace(Uuid::ONE, removal).await.unwrap();
    });
    while !(0..REPLACEMENT_STEPS).any(|_| step(&test.disk, replace.as_mut())) {
        step(&test.disk, clean.as_mut());
    }

    for path in &paths {
        test.disk.plant(path, b"of the new log");
    }
    block_on(clean.as_mut());

    for path in &paths {
        let content = test.disk.contents(path);
        assert_eq!(
            content.as_deref(),
            Some(&b"of the new log"[..]),
            "{path} after {steps} steps"
        );
    }
    clean.take_output()
}

#[test]
fn a_cleaning_leaves_the_next_log_of_its_name_alone() {
    for removal in [Removal::Delete, Removal::SetAside] {
        let ends = (0..).map_while(|steps| replace_during_cleaning(removal, steps));
        let mut stopped = 0;
        for end in ends {
            match end {
                Err(CleanError::LogGone) => stopped += 1,
                other => other.unwrap(),
            }
        }
        assert!(stopped >= 6, "{stopped}");
    }
}
