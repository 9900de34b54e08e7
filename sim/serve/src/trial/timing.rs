//! Makes a fault fall into the program's work, of which the wire shows nothing.
//!
//! A program under steady traffic is at work most of the time. With a few dozen records it is
//! nearly always idle, so the test must know when the work happens.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_types::TopicPartition;

use super::baseline::Baseline;
use super::copies::Pause;
use super::look::Look;
use super::round::Round;
use super::settle::BATCHING;
use crate::judge::Event;

/// Most polls that collect a batch give up after a second.
pub(super) const POLL_TIMEOUT: Duration = Duration::from_millis(1_100);
/// The time in which a client reads a reply, and the time that a program runs between two glances.
pub(super) const STEP: Duration = Duration::from_millis(12);
/// How many steps a program gets for what it should do at once.
pub(super) const STEPS_MAX: usize = 8;
/// How many changes of the results are passed over in search of a moment. Each runs the user's query.
const CHANGES_MAX: usize = 12;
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
    /// Right after a result of this copy, with two more records of that partition to go. The copy
    /// may finish the record that it has begun, so only the second can be left undone.
    MidBatch { copy: u16 },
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
            Moment::MidBatch { copy } if baseline.is_traced => {
                let is_mid_batch = |before: &Look, now: &Look| {
                    let before = self.unfinished_input(baseline, before);
                    let now = self.unfinished_input(baseline, now);
                    now.iter().any(|(partition, left)| {
                        let has_advanced = before.get(partition).is_some_and(|was| was > left);
                        has_advanced && *left >= 2 && self.last_fetcher(partition) == Some(copy)
                    })
                };
                self.pause_at_result(waves, baseline, is_mid_batch).await
            }
            Moment::FirstResult | Moment::MidBatch { .. } => {
                self.pause_at_result(waves, baseline, |_, _| true).await
            }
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

    /// Feeds `waves`, and runs the program in steps until its results change in a way that is meant,
    /// or stop changing.
    async fn pause_at_result(
        &self,
        waves: usize,
        baseline: &Baseline,
        is_meant: impl Fn(&Look, &Look) -> bool,
    ) -> Result<Pause<'_>, String> {
        let pause = self.pause();
        let mut before = self.glance(baseline, true).await?;
        self.deliver(waves).await?;

        for _ in 0..CHANGES_MAX {
            match self.step_to_result(&pause, baseline, &before).await? {
                Some(now) if !is_meant(&before, &now) => before = now,
                _ => break,
            }
        }
        Ok(pause)
    }

    /// The first look whose results differ from `before`, unless the program takes too long.
    async fn step_to_result(
        &self,
        pause: &Pause<'_>,
        baseline: &Baseline,
        before: &Look,
    ) -> Result<Option<Look>, String> {
        let deadline = self.served.elapsed() + BATCHING;
        let mut steps = 0;
        while steps < STEPS_MAX || self.served.elapsed() <= deadline {
            pause.run_for(STEP);
            self.sleep(STEP).await;
            let now = self.glance(baseline, true).await?;
            if now.results.items != before.results.items {
                return Ok(Some(now));
            }
            steps += 1;
        }
        Ok(None)
    }

    /// For each partition, how many of the records that were fed so far lack a result in `look`.
    fn unfinished_input(
        &self,
        baseline: &Baseline,
        look: &Look,
    ) -> BTreeMap<&TopicPartition, usize> {
        let missing = baseline.compare(look).missing;
        let origins: BTreeSet<usize> = missing
            .iter()
            .filter_map(|item| baseline.origins.of(item))
            .collect();

        let mut counts = BTreeMap::new();
        for origin in origins.range(..self.fed.get()) {
            let partition = &self.trial.input.records[*origin].partition;
            *counts.entry(partition).or_default() += 1;
        }
        counts
    }

    /// The copy that has last fetched records of `partition`.
    fn last_fetcher(&self, partition: &TopicPartition) -> Option<u16> {
        let events = &self.served.aim.lock().transcript.events;
        let fetch = events
            .iter()
            .rfind(|event| event.is_fetch() && event.place.partition == *partition)?;
        Some(fetch.sender.peer.copy)
    }
}
