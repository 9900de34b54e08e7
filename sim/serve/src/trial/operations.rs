//! The faults of an ordinary week: crashes at work, deployments, rebalances, scaling, and a registry
//! that is away.

use std::future::pending;
use std::time::Duration;

use milena_runtime::select;
use milena_types::ErrorCode;

use super::baseline::Baseline;
use super::input::WAVES;
use super::round::{Life, MOMENT, Round};
use super::settle::BATCHING;
use super::timing::Moment;
use crate::aim::{Effect, Point};
use crate::judge::Event;

/// How far into its work a program is when it is stopped. Further rounds take multiples.
const INTO_WORK: Duration = Duration::from_millis(35);
/// How long a member has had its records when it hears of a rebalance.
const BEFORE_REBALANCE: Duration = Duration::from_millis(120);
/// The longest wait for a heartbeat. Most clients send one every 3 s.
const HEARTBEAT_WAIT: Duration = Duration::from_secs(12);
/// How long the registry is away at most. Its clients retry for some seconds by themselves.
const REGISTRY_OUTAGE: Duration = Duration::from_secs(8);

impl Round {
    /// Kills the program three times, each at another moment of its work.
    pub async fn kill_in_work(&self, baseline: &Baseline, wave: usize) -> Result<(), String> {
        self.start_all().await?;
        self.feed_until(wave).await?;

        let moments = [
            Moment::FirstResult,
            Moment::Polled(INTO_WORK * (wave as u32 + 1)),
            Moment::Fetched(MOMENT * (wave as u32 + 1)),
        ];
        for moment in moments {
            let pause = self.pause_at(moment, 3, baseline).await?;
            if self.has_work_in_hand(baseline).await? {
                self.mark_struck();
            }

            let fetcher = self
                .latest(Event::is_fetch)
                .map_or(0, |(_, peer)| peer.copy);
            let peer = self.kill(fetcher);
            self.served.note(format!("{peer} is killed at work"));
            drop(pause);

            self.clear_away(peer).await?;
            self.start(peer.copy)?;
            if !self.catch_up(baseline).await? {
                break;
            }
        }
        Ok(())
    }

    /// Replaces the copies in turn, with at least three stops, while input keeps coming.
    pub async fn deploy(&self, baseline: &Baseline, wave: usize) -> Result<(), String> {
        self.start_all().await?;
        self.feed_until(wave).await?;

        let delay = INTO_WORK * (wave as u32 + 1);
        let copies = self.options().copies;
        for turn in 0..copies.max(3) {
            let copy = turn % copies;
            let moment = match turn {
                // A program that flushes by the clock does so after a pause, so this stop has none.
                0 => Moment::Fetched(2 * delay),
                1 => Moment::Polled(delay),
                // Both stops by the clock may fall on the last record of a batch.
                _ => Moment::MidBatch { copy },
            };
            let pause = self.pause_at(moment, 3, baseline).await?;
            let peer = self.terminate(copy, pause).await;
            self.mark_struck();
            self.clear_away(peer).await?;

            // The three stops leave one wave, which arrives while a copy is down.
            if turn == 0 {
                self.feed_at_once(1).await?;
            }
            self.start(peer.copy)?;
            if !self.catch_up(baseline).await? {
                break;
            }
        }
        Ok(())
    }

    /// Tells a member with work in hand to join again, as when another member comes or goes.
    pub async fn rebalance(&self, wave: usize) -> Result<(), String> {
        self.start_all().await?;
        self.feed_until(wave).await?;

        let heartbeat = select! {
            heartbeat = self.catch(Point::BeforeHeartbeat, |_| true) => heartbeat,
            () = self.sleep(HEARTBEAT_WAIT) => return Ok(()),
        };
        self.deliver(3).await?;
        self.sleep(BEFORE_REBALANCE).await;

        let told_at = self.served.elapsed();
        self.is_quiet.set(false);
        self.served
            .note(format!("{} hears of a rebalance", heartbeat.peer));
        heartbeat.release(Effect::Fail(ErrorCode::RebalanceInProgress));

        let has_joined = || self.served.aim.lock().transcript.joined_at > told_at;
        if self.wait(HEARTBEAT_WAIT, has_joined).await {
            self.mark_struck();
        }
        Ok(())
    }

    /// Adds the last copy while the others are at work, and takes it away again. Its partitions
    /// return to members that may remember them.
    pub async fn scale(&self, baseline: &Baseline, wave: usize) -> Result<(), String> {
        let extra = self.options().copies - 1;
        let scale_away = || self.copies.borrow_mut()[usize::from(extra)] = Life::ScaledAway;
        scale_away();
        self.start_all().await?;
        self.feed_until(wave + 1).await?;

        self.is_quiet.set(false);
        self.start(extra)?;
        self.served
            .note(format!("{} is added", self.served.peer(extra)));
        let notice = select! {
            notice = self.catch(Point::AfterRebalanceNotice, |caught| caught.peer.copy != extra) => Some(notice),
            ready = self.until_ready() => ready.map(|()| None)?,
        };
        self.deliver(3).await?;
        self.sleep(BEFORE_REBALANCE).await;
        drop(notice);

        // In a cooperative group, the new member gets its partitions only in a second rebalance.
        self.until_ready().await?;
        self.feed_at_once(1).await?;
        let has_partitions = || {
            let positions = &self.served.aim.lock().transcript.positions;
            positions
                .keys()
                .any(|(_, sender)| sender.peer.copy == extra)
        };
        if self.wait(HEARTBEAT_WAIT, has_partitions).await {
            self.mark_struck();
        }
        if !self.catch_up(baseline).await? {
            return Ok(());
        }

        let pause = self
            .pause_at(Moment::Fetched(2 * INTO_WORK), 3, baseline)
            .await?;
        let peer = self.terminate(extra, pause).await;
        self.clear_away(peer).await?;
        scale_away();
        Ok(())
    }

    /// Clients keep the schemas that they know, so the registry is away at the first records. If the
    /// program asks only when it starts, it is started again during the outage.
    pub async fn take_registry_away(&self, baseline: &Baseline) -> Result<(), String> {
        let is_started_first = self.is_fed() || self.options().drive.is_some();
        if is_started_first {
            self.start_all().await?;
        }
        self.is_quiet.set(false);
        self.served.lock().registry_port.is_away = true;
        self.served.note("the Schema Registry is away");

        let was_asked = || self.served.lock().registry_port.refused_at.is_some();
        let is_back = || !self.served.lock().registry_port.is_away;
        let bring_back = || {
            self.served.lock().registry_port.is_away = false;
            self.served.note("the Schema Registry is back");
            self.mark_progress();
        };

        let outage = async {
            if self.wait(self.time_limit(), was_asked).await {
                self.mark_struck();

                // The program has made up its mind once it commits or ends.
                let state = || (self.latest(Event::is_commit), self.endings.borrow().len());
                let before = state();
                self.wait(REGISTRY_OUTAGE, || state() != before).await;
                bring_back();
            }
            pending().await
        };
        let work = async {
            self.drive().await?;
            self.feed_until(WAVES / 3).await?;
            if is_started_first
                && !self
                    .wait(BATCHING + baseline.timer.unwrap_or_default(), was_asked)
                    .await
            {
                let peer = self.terminate(0, self.pause()).await;
                self.clear_away(peer).await?;
            }
            if !was_asked() {
                self.start_all().await?;
                self.feed_until(WAVES - 1).await?;
            }

            if self.wait(REGISTRY_OUTAGE, was_asked).await {
                self.wait(self.time_limit(), is_back).await;
            } else {
                bring_back();
            }
            Ok(())
        };
        select! {
            never = outage => never,
            done = work => done,
        }
    }

    /// Whether some of the input so far lacks its commit or its results.
    async fn has_work_in_hand(&self, baseline: &Baseline) -> Result<bool, String> {
        if !self.has_committed_all_fed() {
            return Ok(true);
        }

        let missing = baseline
            .compare(&self.glance(baseline, false).await?)
            .missing;
        let mut origins = missing.iter().filter_map(|item| baseline.origins.of(item));
        Ok(origins.any(|origin| origin < self.fed.get()))
    }
}
