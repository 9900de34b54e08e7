//! Waits for the program, by its progress on the wire.
//!
//! Time alone never makes a result count as lost, since the machine may be slow. The program must
//! have committed past the input, or have skipped it, or have exited. If it never commits, the wire
//! must show where the result went. A program that only falls silent is not judged.

use std::collections::BTreeSet;
use std::io::Write;
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use milena_client::GroupState;

use super::Promise;
use super::baseline::Baseline;
use super::look::Look;
use super::results::{Breach, Difference};
use super::round::{Life, POLL_INTERVAL, Round};
use crate::judge::{Action, Cause, Event, Finding, Transcript, stall_hint};

/// The silence before each look at the results.
pub(super) const SHORT_SILENCE: Duration = Duration::from_millis(250);
/// The longest time between two looks.
const LOOK_INTERVAL: Duration = Duration::from_millis(800);
/// How long a program may hold records back besides its timer, as in a poll that waits for more.
pub(super) const BATCHING: Duration = Duration::from_millis(1_500);
/// How long a service gets to start if its port is unknown.
const SERVICE_START: Duration = Duration::from_secs(3);
/// How often the user is told what a round waits for.
const TELL_INTERVAL: Duration = Duration::from_secs(15);

impl Round {
    pub fn mark_progress(&self) {
        self.progress_at.set(self.served.elapsed());
    }

    /// For how long the program has made no progress.
    pub fn silence(&self) -> Duration {
        // A topic that the user does not care about may get heartbeats for ever.
        let outputs = &self.options().outputs;
        let is_progress = |event: &&Event| match event.action {
            Action::Wrote(_) => {
                outputs.is_empty() || outputs.iter().any(|name| name == event.place.topic())
            }
            Action::LookedUp { .. } => false,
            _ => true,
        };

        let transcript = &self.served.aim.lock().transcript;
        let event_at = transcript
            .events
            .iter()
            .rfind(is_progress)
            .map(|event| event.at);
        let latest = event_at
            .unwrap_or_default()
            .max(transcript.joined_at)
            .max(self.progress_at.get());
        self.served.elapsed() - latest
    }

    /// Tells the user now and then what the round waits for, and fails when patience is over.
    pub fn keep_waiting(&self, silence: Duration, what: &str) -> Result<(), String> {
        let patience = self.options().patience;
        if silence > patience {
            let mut problem =
                self.about(0, &format!("after {patience:?} without progress, {what}"));
            if let Some(hint) = stall_hint(&self.served.aim.lock().transcript) {
                problem += &format!("\nhint:  {hint}");
            }
            return Err(problem);
        }

        let now = self.served.elapsed();
        if now > self.told_at.get() + TELL_INTERVAL {
            self.told_at.set(now);
            let first_line = what.lines().next().unwrap_or_default();
            let _ = writeln!(std::io::stderr(), "  waiting: {first_line}");
        }
        Ok(())
    }

    /// Waits until the copies fetch all input partitions. One that begins at the end of the log
    /// would miss earlier input, and a late rebalance would be a fault.
    pub async fn until_ready(&self) -> Result<(), String> {
        loop {
            let transcript = self.served.aim.lock().transcript.clone();
            let Some(what) = self.unready(&transcript).await else {
                return Ok(());
            };
            self.keep_waiting(self.silence(), &what)?;
            self.sleep(2 * POLL_INTERVAL).await;
        }
    }

    async fn unready(&self, transcript: &Transcript) -> Option<String> {
        let options = self.options();
        if options.drive.is_some() {
            return self.unready_service();
        }

        let copies = self.deployed().len();
        if transcript.peers.len() < copies {
            let what = "the program has not connected: it must take its brokers from \
                        $KAFKA_BOOTSTRAP_SERVERS or an argument {bootstrap}, or else use --port";
            return Some(what.to_owned());
        }
        if self.finished().len() == copies {
            return None;
        }

        let mut begun: BTreeSet<_> = transcript
            .positions
            .keys()
            .map(|(place, _)| place.partition.clone())
            .collect();
        for (group, _) in &transcript.shares {
            begun.extend(
                self.offsets_of(group, true)
                    .await
                    .unwrap_or_default()
                    .into_keys(),
            );
        }
        for input in &options.inputs {
            let fetched = begun
                .iter()
                .filter(|partition| partition.topic.as_str() == input.topic)
                .count();
            let partitions = options.partitions_of(&input.topic);
            if fetched < partitions.into() {
                return Some(format!(
                    "the program reads {} of the {partitions} partitions of {}",
                    fetched, input.topic
                ));
            }
        }
        if copies == 1 || transcript.members.is_empty() {
            return None;
        }

        let joined: BTreeSet<_> = transcript.members.values().collect();
        let groups: BTreeSet<_> = transcript.members.keys().map(|(group, _)| group).collect();
        let described = self.client.describe_groups(&Vec::from_iter(groups)).await;
        let mut groups = described.unwrap_or_default().into_values().flatten();
        let is_stable = groups.all(|group| group.state == GroupState::Stable);
        let is_ready = joined.len() >= copies && is_stable && self.silence() >= LOOK_INTERVAL;
        (!is_ready).then(|| "not all copies have joined their group".to_owned())
    }

    /// A service may connect to Kafka only at its first call, so its port tells whether it is up.
    fn unready_service(&self) -> Option<String> {
        let options = self.options();
        let is_closed = |port: &&u16| TcpStream::connect((Ipv4Addr::LOCALHOST, **port)).is_err();
        let closed = self.ports.iter().find(is_closed)?;

        let mut words = options.command.iter().chain(&options.drive);
        let uses_port =
            words.any(|word| word.contains("{port}") || word.contains("MILENA_APP_PORT"));
        (uses_port || self.silence() < SERVICE_START).then(|| {
            format!("the program does not listen at {{port}}, which is 127.0.0.1:{closed}")
        })
    }

    /// Waits until it is certain whether the results keep `promises`.
    pub async fn settle(&self, baseline: &Baseline, promises: &[Promise]) -> Result<Look, String> {
        let options = self.options();
        let settle = options
            .settle
            .max(2 * baseline.longest_pause)
            .min(options.patience);

        // Once each input has its results, only a double or a check can still break a promise.
        let needs_no_commit = baseline.is_traced
            && options.check.is_none()
            && !promises.contains(&Promise::ExactlyOnce);

        let mut look = self.look(Some(baseline), None).await?;
        loop {
            let difference = baseline.compare(&look);
            let breach = difference.breach(promises);

            // A commit may have failed, or never come. Doubled results still get their time.
            let needed = match breach {
                None if needs_no_commit => Some(Duration::ZERO),
                None if look.is_done => Some(baseline.longest_pause),
                None if baseline.shows_its_end() => Some((2 * settle).min(options.patience)),
                None if baseline.is_traced => Some(settle.min(BATCHING)),
                None | Some(Breach::Doubled | Breach::New) => Some(settle),
                Some(_) if look.is_done || self.skipped_input(&look).is_some() => Some(settle),
                // A program that never commits has no other way to say that it is done.
                Some(breach) if !baseline.shows_its_end() => {
                    self.wait_without_commit(baseline, &look, &difference, breach, settle)
                }
                // Other partitions may lack their commits, but the program is past this record.
                Some(breach) => {
                    let cause = self
                        .inquiry(baseline, &look, &difference)
                        .explain(breach)
                        .cause;
                    matches!(
                        cause,
                        Cause::SkippedInput
                            | Cause::ResetToLatest
                            | Cause::EarlyCommit
                            | Cause::CommitAtShutdown
                            | Cause::DroppedAtRebalance
                            | Cause::DroppedInput
                    )
                    .then_some(2 * settle)
                }
            };
            if look.pending.is_none() && needed.is_some_and(|needed| look.silence >= needed) {
                return Ok(look);
            }

            let what = match (&look.pending, breach) {
                (Some(pending), _) => pending.clone(),
                (None, _) if look.is_done => "late results may still come".to_owned(),
                (None, Some(breach)) => {
                    format!(
                        "the program may not be done, and {}",
                        difference.describe(breach, None)
                    )
                }
                (None, None) => "the program has not committed all its input".to_owned(),
            };
            self.keep_waiting(look.silence, &what)?;
            look = self.look(Some(baseline), Some(&look)).await?;
        }
    }

    /// The silence after which `breach` counts against a program that never commits.
    fn wait_without_commit(
        &self,
        baseline: &Baseline,
        look: &Look,
        difference: &Difference,
        breach: Breach,
        settle: Duration,
    ) -> Option<Duration> {
        let patience = self.options().patience;
        let last_result = look
            .results
            .items
            .iter()
            .filter_map(|item| baseline.origins.of(item))
            .max();
        let first_gap = difference
            .missing
            .iter()
            .filter_map(|item| baseline.origins.of(item))
            .min();
        let has_gone_on = first_gap.is_some() && first_gap < last_result;
        let is_complete = look.results.items.len() >= baseline.look.results.items.len();
        let is_explained = self
            .inquiry(baseline, look, difference)
            .explain(breach)
            .cause
            != Cause::Unknown;

        if is_explained && (has_gone_on || is_complete || !self.is_fed()) {
            return Some((3 * settle).min(patience));
        }
        (is_explained || is_complete || look.accepted.is_some()).then_some(patience)
    }

    /// Waits until the input so far is committed, or no commit is to come.
    pub async fn until_committed(&self, baseline: &Baseline) -> Result<Look, String> {
        let limit = baseline.timer.unwrap_or_default() + self.options().settle;
        let mut look = self.look(Some(baseline), None).await?;
        while !look.is_done && look.silence < limit {
            look = self.look(Some(baseline), Some(&look)).await?;
        }
        Ok(look)
    }

    /// Waits until the program has worked off the input so far. Returns false if results seem lost:
    /// a further fault would then blur their history.
    pub async fn catch_up(&self, baseline: &Baseline) -> Result<bool, String> {
        let mut look = self.look(Some(baseline), None).await?;
        loop {
            let missing = baseline.compare(&look).missing;
            let mut origins = missing.iter().filter_map(|item| baseline.origins.of(item));
            let lacks_results = origins.any(|origin| origin < self.fed.get());
            let limit = match look.is_done {
                true => BATCHING + baseline.longest_pause,
                false => BATCHING + baseline.timer.unwrap_or_default(),
            };

            match self.unfetched(&look) {
                Some(what) => self.keep_waiting(look.silence, &what)?,
                None if !lacks_results && (baseline.is_traced || look.is_done) => return Ok(true),
                None if look.silence >= limit => return Ok(!lacks_results),
                None => {}
            }
            look = self.look(Some(baseline), Some(&look)).await?;
        }
    }

    /// The input that nobody has fetched. It is skipped if nothing is pending.
    pub fn skipped_input(&self, look: &Look) -> Option<Finding> {
        let mut inputs = look
            .logs
            .iter()
            .filter(|log| self.options().is_input(log.place.topic()));
        inputs.find_map(|log| look.evidence().never_fetched(log))
    }

    /// Waits for a silence, and looks. A copy that has exited with work left is started again.
    pub async fn look(
        &self,
        baseline: Option<&Baseline>,
        before: Option<&Look>,
    ) -> Result<Look, String> {
        if let Some(before) = before {
            self.sleep((before.silence / 2).clamp(SHORT_SILENCE, LOOK_INTERVAL))
                .await;
        }

        loop {
            while self.is_busy() || self.silence() < SHORT_SILENCE {
                self.keep_waiting(Duration::ZERO, "the program is still at work")?;
                self.sleep(POLL_INTERVAL).await;
            }

            // Commits, logs and results fit together only if the program has done nothing between.
            let began = self.served.elapsed();
            let mut look = self.look_now(baseline).await?;
            if self.is_busy() || self.silence() < self.served.elapsed() - began {
                continue;
            }

            // Results outside Kafka do not show on the wire.
            let has_changed = |before: &Look| {
                let change = look.results.compare(&before.results);
                !(change.missing.is_empty() && change.doubled.is_empty() && change.new.is_empty())
            };
            if before.is_some_and(has_changed) {
                self.mark_progress();
                look.silence = Duration::ZERO;
            }

            let lacks_commit = baseline.is_some_and(|quiet| quiet.reads() && quiet.shows_its_end())
                && !look.is_done;
            let finished = self.finished();
            if finished.is_empty() || (self.unfetched(&look).is_none() && !lacks_commit) {
                return Ok(look);
            }

            for copy in finished {
                self.start(copy)?;
            }
        }
    }

    fn is_busy(&self) -> bool {
        self.is_striking.get()
            || self
                .copies
                .borrow()
                .iter()
                .any(|life| matches!(life, Life::Down))
    }
}
