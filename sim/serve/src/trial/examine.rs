//! The round `kill-after-commit`: holds each commit, and looks for the results of all that it covers.
//!
//! A result that is absent proves nothing yet, since the program may have the record in a store of
//! its own. So the commit goes through, the program is killed, and the end of the round decides.

use std::cell::Cell;
use std::time::Duration;

use milena_runtime::select;
use milena_wire::ApiKey;

use super::baseline::Baseline;
use super::copies::Pause;
use super::input::WAVES;
use super::results::Item;
use super::round::{POLL_INTERVAL, Round};
use super::settle::{BATCHING, SHORT_SILENCE};
use super::timing::{Moment, POLL_TIMEOUT, STEP, STEPS_MAX};
use crate::aim::{Caught, Point};
use crate::judge::{Dialect, Event};

/// The waves of each of the three bursts.
const BURST: usize = 3;
/// How long before a timer's commit the work on a burst begins.
const LEAD: Duration = Duration::from_millis(60);
/// The default interval of automatic commits.
const AUTO_COMMIT_INTERVAL: Duration = Duration::from_secs(5);
/// The time in which a request that has left the program takes effect.
const IN_FLIGHT: Duration = Duration::from_millis(60);
/// The most commits that a round examines, since each runs the user's query.
const COMMITS_MAX: usize = 200;

impl Round {
    pub async fn examine_commits(&self, baseline: &Baseline, wave: usize) -> Result<(), String> {
        self.start_all().await?;
        self.feed_until(wave).await?;

        // A suspect may turn out harmless, and a later commit may not.
        loop {
            self.examine_until_kill(baseline).await?;
            if self.fed_waves.get() == WAVES || !self.catch_up(baseline).await? {
                return Ok(());
            }
        }
    }

    async fn examine_until_kill(&self, baseline: &Baseline) -> Result<(), String> {
        let first_commit = Cell::new(None);
        let suspect = select! {
            suspect = self.find_suspect(baseline, &first_commit) => Some(suspect?),
            fed = self.feed_bursts(baseline, &first_commit) => fed.map(|()| None)?,
        };

        // Without a suspect, the kill still shows where the program goes on after a commit.
        let peer = match (suspect, self.latest(Event::is_commit)) {
            (Some((commit, _pause)), _) => {
                let copy = commit.peer.copy;
                drop(commit);
                self.sleep(IN_FLIGHT).await;
                self.kill(copy)
            }
            (None, Some((_, peer))) => self.kill(peer.copy),
            (None, None) => return Ok(()),
        };
        self.mark_struck();
        self.served.note(format!("{peer} is killed after a commit"));

        self.clear_away(peer).await?;
        self.feed_at_once(1).await?;
        self.start(peer.copy)
    }

    /// Returns at the first commit that is worth a kill. `first_commit` gets the time of a commit
    /// whenever it is empty.
    async fn find_suspect(
        &self,
        baseline: &Baseline,
        first_commit: &Cell<Option<Duration>>,
    ) -> Result<(Caught, Pause<'_>), String> {
        let mut commits = self.set_trap(Point::BeforeCommit);
        loop {
            let commit = commits.recv().await.expect("the trap stays set");
            let pause = self.pause();
            first_commit.update(|time| time.or(Some(self.served.elapsed())));

            // Where results cannot be traced, a commit in the middle of a burst is the best guess.
            let is_blind = !baseline.is_traced || self.options().check.is_some();
            if is_blind && self.fed_waves.get() > BURST {
                return Ok((commit, pause));
            }
            if self.tally.borrow().examined_commits == COMMITS_MAX {
                self.remark(format!(
                    "only the first {COMMITS_MAX} commits were examined"
                ));
                return Ok((commit, pause));
            }

            self.tally.borrow_mut().examined_commits += 1;
            if self.absent_result(baseline, &commit).await?.is_some() {
                self.sleep(IN_FLIGHT).await;
                if let Some(item) = self.absent_result(baseline, &commit).await? {
                    self.served.note(format!(
                        "a commit of {} is held: {} does not show {item}",
                        commit.peer, item.source
                    ));
                    return Ok((commit, pause));
                }
            }
            self.mark_progress();
        }
    }

    /// A result that is not visible, though `commit` covers its record.
    async fn absent_result(
        &self,
        baseline: &Baseline,
        commit: &Caught,
    ) -> Result<Option<Item>, String> {
        let look = self.glance(baseline, commit.api == ApiKey::EndTxn).await?;
        let is_covered = |item: &Item| {
            baseline
                .carrier(item, &look, &self.trial.input)
                .is_some_and(|(partition, offset)| {
                    let mut covered = commit.covered.iter();
                    covered.any(|(place, offsets)| {
                        place.partition == partition && offsets.contains(&offset)
                    })
                })
        };

        // Of several equal results, only the first is traced.
        let mut missing = baseline.compare(&look).missing.into_iter();
        Ok(missing.find(|item| is_covered(item) && !look.results.items.contains(item)))
    }

    /// Feeds the input in three bursts, so that the program has work in hand when it commits.
    async fn feed_bursts(
        &self,
        baseline: &Baseline,
        first_commit: &Cell<Option<Duration>>,
    ) -> Result<(), String> {
        let limit = baseline.timer.unwrap_or_default() + BATCHING;
        let next_commit = async || {
            self.wait(limit, || first_commit.get().is_some()).await;
            while self.pauses.get() > 0 || self.silence() < SHORT_SILENCE {
                self.sleep(POLL_INTERVAL).await;
            }
            first_commit.take()
        };

        // After a pause of its interval, a timer fires at once.
        let stall_at = async |moment, interval: Option<Duration>| {
            let Some(interval) = interval else {
                return self.feed_at_once(BURST).await;
            };

            let pause = self.pause_at(moment, BURST, baseline).await?;
            self.sleep(interval).await;
            first_commit.set(None);
            for _ in 0..STEPS_MAX {
                pause.run_for(STEP);
                if self.wait(IN_FLIGHT, || first_commit.get().is_some()).await {
                    break;
                }
            }
            self.mark_progress();
            Ok(())
        };
        stall_at(Moment::Polled(LEAD / 2), stall_for(baseline)).await?;

        // Work that is one long wait is over after such a pause. So the second burst begins just
        // before the timer is due by itself.
        let has_input = || self.fed_waves.get() < WAVES;
        match (next_commit().await, baseline.timer) {
            (Some(fired), Some(interval)) if has_input() => {
                let run_up = POLL_TIMEOUT.min(interval / 2);
                let mut due = fired + interval;
                while due < self.served.elapsed() + run_up + LEAD {
                    due += interval;
                }
                self.sleep(due - LEAD - run_up - self.served.elapsed())
                    .await;
                drop(self.pause_before_work(due - LEAD, BURST).await?);
                first_commit.set(None);
            }
            _ => self.feed_at_once(BURST).await?,
        }

        // The third burst goes by the results, and so needs no luck on a busy machine.
        if has_input() {
            next_commit().await;
            let interval = baseline
                .timer
                .filter(|interval| *interval <= AUTO_COMMIT_INTERVAL);
            stall_at(Moment::FirstResult, interval).await?;
        }

        // A program may commit only at the end of its input.
        if next_commit().await.is_none() && self.latest(Event::is_commit).is_none() {
            self.feed_until(WAVES).await?;
            next_commit().await;
        }
        Ok(())
    }
}

/// The interval of a timer that may commit from another thread while the work stands still.
fn stall_for(baseline: &Baseline) -> Option<Duration> {
    // librdkafka's timer is on by default, and never shows if the program commits sooner by hand.
    // For a program that writes to topics, `kill-before-produce` waits for that timer.
    let transcript = &baseline.look.transcript;
    let may_hide_timer = transcript
        .dialects
        .values()
        .any(|dialect| *dialect == Dialect::Librdkafka)
        && transcript.writes().next().is_none()
        && transcript.shares.is_empty();
    if may_hide_timer {
        return Some(AUTO_COMMIT_INTERVAL);
    }
    baseline
        .timer
        .filter(|interval| *interval <= AUTO_COMMIT_INTERVAL)
}
