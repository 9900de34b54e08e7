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
const STEP: Duration = Duration::from_millis(12);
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
                self.deliver(waves).await?;
                self.sleep(delay).await;
            }
            Moment::Polled(delay) => {
                self.begin_work_at(self.served.elapsed() + POLL_TIMEOUT, waves)
                    .await?;
                self.sleep(delay).await;
            }
            Moment::FirstResult => return self.pause_at_first_result(waves, baseline).await,
        }
        Ok(self.pause())
    }

    /// Feeds `waves` so that the program works on them from `time` on.
    ///
    /// A poll may return at its first record, or wait for a full batch until its timeout. So the
    /// program gets some records, and is paused. When it wakes, a poll that was waiting has timed out
    /// and returns them. A program that has finished them already finds the last wave in its socket.
    pub async fn begin_work_at(&self, time: Duration, waves: usize) -> Result<(), String> {
        self.deliver(waves - 1).await?;
        self.sleep(STEP).await;

        let _pause = self.pause();
        self.feed_at_once(1).await?;
        self.sleep(time.saturating_sub(self.served.elapsed())).await;
        self.mark_progress();
        Ok(())
    }

    /// Feeds `waves` together, and waits until the first of their records are fetched.
    pub async fn deliver(&self, waves: usize) -> Result<(), String> {
        let before = self.latest(Event::is_fetch);
        self.feed_at_once(waves).await?;
        self.wait(FETCH_WAIT, || self.latest(Event::is_fetch) != before)
            .await;
        Ok(())
    }

    async fn pause_at_first_result(
        &self,
        waves: usize,
        baseline: &Baseline,
    ) -> Result<Pause<'_>, String> {
        let pause = self.pause();
        let before = self.glance(baseline, true).await?.results.items;
        drop(pause);

        self.deliver(waves).await?;
        let deadline = self.served.elapsed() + BATCHING;
        loop {
            self.sleep(STEP).await;
            let pause = self.pause();
            let now = self.glance(baseline, true).await?.results.items;
            if now != before || self.served.elapsed() > deadline {
                return Ok(pause);
            }
        }
    }
}
