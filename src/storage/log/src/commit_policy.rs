//! What a sync and a byte cost on one disk, and what follows from that. Pure.
//!
//! The journal saves a log the sync of its segment, and costs it a second write of its bytes. So a
//! log uses the journal while that write is the cheaper one. Background work comes in steps that
//! cost about one sync, because a commit may find the disk busy with a step.
//!
//! The costs only affect speed. Both routes are equally durable.

use std::time::Duration;

/// The least that a disk writes.
const BLOCK: u64 = 4096;
const MIB: u64 = 1 << 20;
/// A journal group up to this size measures the cost of a sync. A larger one measures its bytes.
const SMALL_GROUP_BYTES: u64 = 64 << 10;
/// Even in memory, a sync costs a system call and the wake-up of a thread.
const SYNC_TIME_MIN: Duration = Duration::from_micros(25);
/// The plausible times to write one MiB. A measurement outside them is noise, or a pause.
const MIB_TIME_MIN: Duration = Duration::from_micros(100);
const MIB_TIME_MAX: Duration = Duration::from_millis(20);
/// After syncs of segments for about this long, the cost of a byte is halved.
const DOUBT_AFTER: Duration = Duration::from_secs(1);
/// Timers cannot spread shorter steps.
const STEP_TIME_MIN: Duration = Duration::from_millis(1);
const STEP_LOGS_MIN: u64 = 8;
const STEP_LOGS_MAX: u64 = 256;
/// An urgent step may take this many times as long, so that the fixed cost of its sync is small.
const URGENT_STEP_FACTOR: u32 = 4;
/// If no commit comes in the time of this many, the upkeep syncs the journal itself.
const PATIENCE_IN_COMMITS: u32 = 4;
/// A large group that takes longer has met a pause of the disk.
const GROUP_TIME_MAX: Duration = Duration::from_millis(100);

/// How tickets become durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Route {
    /// Their bytes are copied to the journal, and one sync covers them all.
    Journal,
    /// Their own files are synced.
    Segments,
}

/// The measured costs of a disk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Policy {
    /// No log sends more bytes to the journal in one round, whatever the costs are.
    log_bytes_max: u64,
    /// A sync of the journal, without its bytes.
    sync_time: Duration,
    /// Writing one MiB.
    mib_time: Duration,
    /// One log's part of a sync of segments, without its bytes.
    log_time: Duration,
    /// The last journal group with its bytes, if it was large. A busy follower has only such groups,
    /// which cannot show that `sync_time` is too short.
    large_group_time: Duration,
}

/// The limits for one step of background work.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Step {
    pub bytes: u64,
    pub logs: usize,
    /// How long the disk is left to commits afterwards.
    pub pause: Duration,
}

impl Policy {
    /// Starts with the costs of a cloud volume, where the wrong route would hurt most.
    pub fn new(log_bytes_max: u64) -> Policy {
        Policy {
            log_bytes_max,
            sync_time: Duration::from_millis(2),
            mib_time: Duration::from_millis(2),
            log_time: Duration::from_millis(2),
            large_group_time: Duration::ZERO,
        }
    }

    /// The route for a log with `bytes` to commit, which is one of `logs` that have tickets.
    pub fn route(&self, bytes: u64, logs: usize) -> Route {
        // The log saves at least its share of one sync, and at most a whole one.
        let share = self.sync_time.div_f64(logs as f64);
        let saved = self.log_time.max(share).min(self.sync_time);

        // A sync of the segment would write a whole block too.
        let limit = self.bytes_in(saved).max(BLOCK);
        if bytes <= limit.min(self.log_bytes_max) {
            Route::Journal
        } else {
            Route::Segments
        }
    }

    /// The next step of background work. It is urgent if the journal would otherwise fill up.
    pub fn step(&self, is_urgent: bool) -> Step {
        let time = self.sync_time.max(STEP_TIME_MIN);
        if is_urgent {
            return Step {
                bytes: self.bytes_in(time * URGENT_STEP_FACTOR),
                logs: STEP_LOGS_MAX as usize,
                pause: Duration::ZERO,
            };
        }

        let logs = time.div_duration_f64(self.log_time) as u64;
        Step {
            bytes: self.bytes_in(time),
            logs: logs.clamp(STEP_LOGS_MIN, STEP_LOGS_MAX) as usize,
            pause: time,
        }
    }

    /// How long the upkeep waits for a commit to sync its writes to the journal.
    pub fn patience(&self) -> Duration {
        PATIENCE_IN_COMMITS * self.sync_time.max(self.large_group_time)
    }

    /// Learns from the write and the sync of a journal group.
    pub fn note_journal(&mut self, bytes: u64, took: Duration) {
        if bytes <= SMALL_GROUP_BYTES || took < self.sync_time {
            let for_bytes = self.time_for(bytes).min(took / 2);
            self.sync_time = blend(self.sync_time, took - for_bytes).max(SYNC_TIME_MIN);
            self.large_group_time = Duration::ZERO;
            return;
        }

        let measured = (took - self.sync_time).mul_f64(MIB as f64 / bytes as f64);
        self.mib_time = blend(self.mib_time, measured).clamp(MIB_TIME_MIN, MIB_TIME_MAX);
        self.large_group_time = took.min(GROUP_TIME_MAX);
    }

    /// Learns from a sync of the segments of `logs` logs, which had at least `bytes` new bytes.
    pub fn note_segments(&mut self, logs: usize, bytes: u64, took: Duration) {
        // This cost may rise at once. That errs towards the journal, which at worst doubles the bytes.
        let for_logs = took.saturating_sub(self.time_for(bytes));
        self.log_time = (self.log_time + for_logs.div_f64(logs as f64)) / 2;

        // Only the journal measures bytes. If a slow spell has made them look so expensive that no
        // log uses it, nothing would correct that. So the cost sinks until the journal is tried again.
        if self.route(bytes / logs as u64, logs) == Route::Segments {
            let doubt = took.div_duration_f64(DOUBT_AFTER).min(1.0) / 2.0;
            self.mib_time = self.mib_time.mul_f64(1.0 - doubt).max(MIB_TIME_MIN);
        }
    }

    fn time_for(&self, bytes: u64) -> Duration {
        self.mib_time.mul_f64(bytes as f64 / MIB as f64)
    }

    fn bytes_in(&self, time: Duration) -> u64 {
        (time.div_duration_f64(self.mib_time) * MIB as f64) as u64
    }
}

/// Adds a measurement to a moving average. One pause of the disk raises it by an eighth at most.
fn blend(average: Duration, measured: Duration) -> Duration {
    let limit = average * 3 / 2;
    (average * 3 + measured.min(limit)) / 4
}

#[cfg(test)]
mod tests {
    use super::*;

    const KIB: u64 = 1 << 10;

    /// The policy after some rounds on a disk with these costs.
    fn measured(sync_us: u64, mib_us: u64, log_us: u64) -> Policy {
        let took = |fixed_us, bytes| Duration::from_micros(fixed_us + mib_us * bytes / MIB);
        let mut policy = Policy::new(MIB);
        for _ in 0..50 {
            policy.note_segments(20, MIB, took(20 * log_us, MIB));
            policy.note_journal(BLOCK, took(sync_us, BLOCK));
            policy.note_journal(MIB, took(sync_us, MIB));
        }
        policy
    }

    #[test]
    fn the_same_load_takes_the_route_that_is_cheaper_on_each_disk() {
        let local = measured(100, 1000, 10);
        let cloud = measured(1500, 4000, 600);

        assert_eq!(local.route(64 * KIB, 1), Route::Journal);
        assert_eq!(local.route(64 * KIB, 200), Route::Segments);
        assert_eq!(local.route(KIB, 10_000), Route::Journal);
        assert_eq!(cloud.route(64 * KIB, 200), Route::Journal);
        assert_eq!(cloud.route(256 * KIB, 200), Route::Segments);
    }

    #[test]
    fn the_setting_limits_what_the_costs_allow() {
        let spinning = measured(20_000, 6000, 20_000);
        assert_eq!(spinning.route(MIB, 1), Route::Journal);
        assert_eq!(spinning.route(MIB + 1, 1), Route::Segments);
    }

    #[test]
    fn neither_a_pause_nor_a_slow_spell_keeps_logs_from_the_journal() {
        let mut policy = measured(1500, 4000, 600);
        policy.note_journal(MIB, Duration::from_secs(10));
        assert_eq!(policy.route(100 * KIB, 200), Route::Journal);

        for _ in 0..100 {
            policy.note_journal(MIB, Duration::from_secs(10));
        }
        assert_eq!(policy.route(100 * KIB, 200), Route::Segments);

        for _ in 0..20 {
            policy.note_segments(200, 20 * MIB, Duration::from_millis(200));
        }
        assert_eq!(policy.route(100 * KIB, 200), Route::Journal);
    }

    #[test]
    fn the_upkeep_waits_for_slow_commits_even_if_no_group_is_small() {
        let took = Duration::from_millis(15);
        let mut policy = Policy::new(MIB);
        policy.note_journal(160 * KIB, took);
        // The commit that is under way began too early, so it takes two.
        assert!(policy.patience() > 2 * took);

        policy.note_journal(160 * KIB, Duration::from_secs(3600));
        assert!(policy.patience() < Duration::from_secs(1));
    }

    #[test]
    fn a_step_has_the_bytes_that_cost_one_sync() {
        let step = measured(2000, 4000, 600).step(false);
        assert!((480 * KIB..550 * KIB).contains(&step.bytes), "{step:?}");
    }
}
