//! Makes a fault fall into the program's work, of which the wire shows nothing.
//!
//! A program under steady traffic is at work most of the time. With a few dozen records it is
//! nearly always idle, so the test must know when the work happens.

use std::time::Duration;

use super::baseline::Baseline;
use super::copies::Pause;
use super::round::Round;
use super::settle::BATCHING;
use crate::judge::Event;

/// Most polls that collect a batch give up after a second.
pub(super) const POLL_TIMEOUT: Duration = Duration::from_millis(1_100);
/// The time in which a client reads a reply, and the time that a program runs between two glances.
pub(super) const STEP: Duration = Duration::from_millis(12);
/// How many steps a program gets for what it should do at once.
pub(super) const STEPS_MAX: usize = 8;
/// How long a client may take to fetch new records.
const FETCH_WAIT: Duration = Duration::from_millis(700);

/// A moment in the work on a burst of input.
#[derive(Clone, Copy)]
pub(super) enum Moment {
    /// This long after the fetch.
    Fetched(Duration),
    /// This long after even a patient poll has returned.
    Polled(Duration),
    /// Right after the first result.
    FirstResult,
}

impl Round {
    /// Feeds `waves` together, and pauses the program at `moment`.
    pub async fn pause_at(
        &self,
        moment: Moment,
        waves: usize,
        baseline: &Baseline,
    ) -> Result<Pause<'_>, String> {
        match moment {
            Moment::Fetched(delay) => {
                let pause = self.pause();
                self.deliver(waves).await?;
                pause.run_for(delay);
                Ok(pause)
            }
            Moment::Polled(delay) => {
                let pause = self
                    .pause_before_work(self.served.elapsed() + POLL_TIMEOUT, waves)
                    .await?;
                pause.run_for(delay);
                Ok(pause)
            }
            Moment::FirstResult => self.pause_at_first_result(waves, baseline).await,
        }
    }

    /// Feeds `waves`, and returns at `time`. The program works on them as soon as the pause ends.
    ///
    /// A poll may return at its first record, or wait for a full batch until its timeout. So the
    /// program gets some records, and is paused. When it wakes, a poll that was waiting has timed out
    /// and returns them. A program that has finished them already finds the last wave in its socket.
    pub async fn pause_before_work(
        &self,
        time: Duration,
        waves: usize,
    ) -> Result<Pause<'_>, String> {
        let pause = self.pause();
        self.deliver(waves - 1).await?;
        pause.run_for(STEP);

        self.feed_at_once(1).await?;
        self.sleep(time.saturating_sub(self.served.elapsed())).await;
        self.mark_progress();
        Ok(pause)
    }

    /// Feeds `waves` together, and waits until the first of their records are fetched.
    pub async fn deliver(&self, waves: usize) -> Result<(), String> {
        let before = self.latest(Event::is_fetch);
        self.feed_at_once(waves).await?;
        self.wait(FETCH_WAIT, || self.latest(Event::is_fetch) != before)
            .await;

        // The replies of the other nodes follow.
        self.sleep(STEP).await;
        Ok(())
    }

    async fn pause_at_first_result(
        &self,
        waves: usize,
        baseline: &Baseline,
    ) -> Result<Pause<'_>, String> {
        let pause = self.pause();
        let before = self.glance(baseline, true).await?.results.items;
        self.deliver(waves).await?;

        let deadline = self.served.elapsed() + BATCHING;
        for step in 1.. {
            pause.run_for(STEP);
            self.sleep(STEP).await;
            let now = self.glance(baseline, true).await?.results.items;
            if now != before || (step >= STEPS_MAX && self.served.elapsed() > deadline) {
                break;
            }
        }
        Ok(pause)
    }
}
