//! Waits for the program, by its progress on the wire.
//!
//! Time alone never makes a result count as lost, since the machine may be slow. The program must
//! have committed past the input, or have skipped it, or have exited. A program that only falls
//! silent is not judged.

use std::collections::BTreeSet;
use std::io::Write;
use std::time::Duration;

use milena_client::GroupState;

use super::look::{Look, lost_write};
use super::results::{Breach, Item, Results};
use super::round::{Life, POLL_INTERVAL, Round};
use super::{Baseline, Promise};
use crate::judge::{self, Action, Event, Finding, Transcript, read_logs};

/// The silence before each look at the results, and the time between two looks.
const LOOK_INTERVAL: Duration = Duration::from_millis(800);
/// How long the first run waits for a member's commit. Kafka Streams commits every 30 s.
const COMMIT_INTERVAL_MAX: Duration = Duration::from_secs(35);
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
            return Err(self.about(0, &format!("after {patience:?} without progress, {what}")));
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
            if transcript.has_share_fetches {
                return Err("the members of share groups cannot be judged".to_owned());
            }

            let Some(what) = self.unready(&transcript).await else {
                return Ok(());
            };
            self.keep_waiting(self.silence(), &what)?;
            self.sleep(4 * POLL_INTERVAL).await;
        }
    }

    async fn unready(&self, transcript: &Transcript) -> Option<String> {
        let options = self.options();
        let copies = usize::from(options.copies);
        if transcript.peers.len() < copies {
            let what = "the program has not connected: it must take its brokers from \
                        $KAFKA_BOOTSTRAP_SERVERS or an argument {bootstrap}, or else use --port";
            return Some(what.to_owned());
        }
        if self.finished().len() == copies {
            return None;
        }

        for input in &options.inputs {
            let places = transcript.positions.keys().map(|(place, _)| place);
            let fetched: BTreeSet<_> = places
                .filter(|place| place.topic() == input.topic)
                .collect();
            let partitions = options.partitions_of(&input.topic);
            if fetched.len() < partitions.into() {
                return Some(format!(
                    "the program reads {} of the {partitions} partitions of {}",
                    fetched.len(),
                    input.topic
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

    /// Waits for the end of the first run, whose results nobody knows.
    pub async fn learn(&self) -> Result<Baseline, String> {
        let options = self.options();
        let mut longest_pause = Duration::ZERO;
        let mut look = self.look(None, None).await?;

        loop {
            let settle = options.settle.max(2 * longest_pause);
            let needed = match look.is_done {
                true => settle,
                false if look.transcript.members.is_empty() => 2 * settle,
                false => COMMIT_INTERVAL_MAX.max(2 * settle),
            };
            let is_at_rest = look.silence >= needed.min(options.patience);

            let is_empty = look.results.items.is_empty() && options.check.is_none();
            let lack = is_empty.then(|| {
                "the program has no results: it may need an --input, or a --query or --check for \
                 results outside Kafka"
                    .to_owned()
            });
            match look
                .pending
                .clone()
                .or(look.results.failed_check.clone())
                .or(lack)
            {
                Some(what) => self.keep_waiting(look.silence, &what)?,
                None if is_at_rest => break,
                None => self.keep_waiting(look.silence, "more results or a commit may come")?,
            }

            let next = self.look(None, Some(&look)).await?;
            let has_mended_check =
                look.results.failed_check.is_some() && next.results.failed_check.is_none();
            if look.is_done && (has_mended_check || next.results.items != look.results.items) {
                longest_pause = longest_pause.max(look.silence);
            }
            look = next;
        }

        let outputs = self.outputs(&look.transcript);
        let used = look.logs.iter().filter(|log| !log.committed.is_empty());
        let used_topics: BTreeSet<String> = used.map(|log| log.place.topic().to_owned()).collect();
        let mut warnings = judge::warnings(&look.transcript);
        if !look.is_done && !look.transcript.commits.is_empty() {
            let sentence = "the program has not committed the end of its input, so a restart \
                            repeats work. Commit the offset of the last record plus one.";
            warnings.push(sentence.to_owned());
        }
        for topic in outputs.iter().filter(|topic| !used_topics.contains(*topic)) {
            warnings.push(format!(
                "{topic} has no results, so none can be missed there"
            ));
        }
        for topic in self.written_topics(&look.transcript) {
            if !outputs.contains(&topic) {
                warnings.push(format!(
                    "{topic} is not compared, since no --output names it"
                ));
            }
        }

        Ok(Baseline {
            outputs,
            used_topics,
            subscriptions: look.subscriptions(),
            reads: look.has(|action| matches!(action, Action::Fetched { .. })),
            writes: look.has(|action| matches!(action, Action::Wrote(_))),
            shows_its_end: look.is_done,
            longest_pause,
            risks: judge::risks(&look.transcript)
                .into_iter()
                .map(|(risk, _)| risk)
                .collect(),
            warnings,
            results: look.results,
        })
    }

    /// Waits until it is certain whether the results keep `promises`.
    pub async fn settle(&self, baseline: &Baseline, promises: &[Promise]) -> Result<Look, String> {
        let options = self.options();
        let settle = options
            .settle
            .max(2 * baseline.longest_pause)
            .min(options.patience);
        let mut look = self.look(Some(baseline), None).await?;

        loop {
            let difference = look.results.compare(&baseline.results);
            let breach = difference.breach(promises);

            // A commit may have failed, or never come. Doubled results still get their time.
            let needed = match breach {
                None if look.is_done => Some(baseline.longest_pause),
                None if baseline.shows_its_end => Some((2 * settle).min(options.patience)),
                None | Some(Breach::Doubled | Breach::New) => Some(settle),
                Some(_) if look.is_done || self.skipped_input(&look).is_some() => Some(settle),
                // A program that never commits has no other way to say that it is done.
                Some(_) if !baseline.shows_its_end => {
                    let is_explained = lost_write(&look, &difference, options).is_some();
                    let is_complete = look.results.items.len() >= baseline.results.items.len();
                    (is_explained || is_complete).then_some(options.patience)
                }
                Some(_) => None,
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

    /// Waits until the input so far is committed, or no commit is to come.
    pub async fn until_committed(&self, baseline: &Baseline) -> Result<Look, String> {
        loop {
            let look = self.look(Some(baseline), None).await?;
            if look.is_done || look.silence >= COMMIT_INTERVAL_MAX {
                return Ok(look);
            }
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
        loop {
            self.sleep(LOOK_INTERVAL).await;
            while self.is_busy() || self.silence() < LOOK_INTERVAL {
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

            let lacks_commit =
                baseline.is_some_and(|quiet| quiet.reads && quiet.shows_its_end) && !look.is_done;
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

    /// Looks, whatever the program is doing.
    pub async fn look_now(&self, baseline: Option<&Baseline>) -> Result<Look, String> {
        let silence = self.silence();
        let has_exited = self.finished().len() == usize::from(self.options().copies);
        let transcript = self.served.aim.lock().transcript.clone();
        if transcript.is_full() {
            return Err(
                "the program has sent more than a test remembers; give it less input".to_owned(),
            );
        }

        let (logs, mut left_out) = read_logs(&self.served, &self.client, None).await;
        let mut look = Look {
            transcript,
            logs,
            results: Results::default(),
            silence,
            pending: None,
            is_done: false,
        };

        // A group of the quiet run that has not committed yet has all its work before it. Groups are
        // only counted, since a program may take a new group id in each run.
        let subscriptions = look.subscriptions();
        let has_all_groups =
            baseline.is_none_or(|quiet| quiet.subscriptions.len() <= subscriptions.len());
        look.is_done = match subscriptions.is_empty() {
            true => has_all_groups && has_exited,
            false => has_all_groups && self.has_committed(&look, &subscriptions).await,
        };

        let open = look.logs.iter().find(|log| log.stable_end < log.end);
        let open = open.map(|log| format!("a transaction is open in {}", log.place.partition));
        look.pending = left_out.pop().or(self.unfetched(&look)).or(open);

        self.collect_results(&mut look, baseline).await?;
        Ok(look)
    }

    /// Asks the coordinators, since a commit on the wire may belong to an aborted transaction.
    async fn has_committed(&self, look: &Look, subscriptions: &BTreeSet<(String, String)>) -> bool {
        for (group, topic) in subscriptions {
            let mut groups = self
                .client
                .committed_offsets(&[group])
                .await
                .unwrap_or_default();
            let Some(Ok(offsets)) = groups.remove(group) else {
                return false;
            };

            for log in look.logs.iter().filter(|log| log.place.topic() == topic) {
                if offsets.get(&log.place.partition).map(|at| at.offset.get()) < log.records_end() {
                    return false;
                }
            }
        }
        true
    }

    /// Names a partition that the present processes have not fetched to its end.
    fn unfetched(&self, look: &Look) -> Option<String> {
        let subscriptions = look.subscriptions();
        for log in &look.logs {
            let topic = log.place.topic();
            if !self.options().is_input(topic)
                && subscriptions.iter().all(|(_, name)| name != topic)
            {
                continue;
            }

            let mut furthest = None;
            for ((place, sender), position) in &look.transcript.positions {
                if *place == log.place && sender.peer == self.served.peer(sender.peer.copy) {
                    furthest = furthest.max(Some(position.offset));
                }
            }

            let aborted_end = log.uncommitted.last().map(|record| record.offset.get() + 1);
            if furthest < log.records_end().max(aborted_end) {
                return Some(format!(
                    "the program has not read {} to its end",
                    log.place.partition
                ));
            }
        }
        None
    }

    async fn collect_results(
        &self,
        look: &mut Look,
        baseline: Option<&Baseline>,
    ) -> Result<(), String> {
        let options = self.options();
        let items = &mut look.results.items;
        let outputs = baseline.map_or_else(
            || self.outputs(&look.transcript),
            |quiet| quiet.outputs.clone(),
        );
        for log in &look.logs {
            let topic = log.place.topic();
            if outputs.iter().any(|output| output == topic) {
                items.extend(
                    log.committed
                        .iter()
                        .map(|record| Item::of_record(topic, record, &options.ignored)),
                );
            }
        }

        if let Some(query) = &options.query {
            match self.run_script("query", query).await? {
                Ok(text) => items.extend(
                    text.lines()
                        .map(|line| Item::of_line(line, &options.ignored)),
                ),
                // Its table may be locked, or not exist yet.
                Err(failure) => look.pending = Some(failure),
            }
        }
        if let Some(check) = &options.check {
            look.results.failed_check = self.run_script("check", check).await?.err();
        }
        Ok(())
    }

    /// The topics that the user has named. Without those and without a script, all that are written.
    fn outputs(&self, transcript: &Transcript) -> Vec<String> {
        let options = self.options();
        if !options.outputs.is_empty() || options.query.is_some() || options.check.is_some() {
            return options.outputs.clone();
        }
        self.written_topics(transcript)
    }

    /// The topics that the program has written to, except its inputs and a framework's own.
    fn written_topics(&self, transcript: &Transcript) -> Vec<String> {
        let mut topics = BTreeSet::new();
        for event in transcript
            .events
            .iter()
            .filter(|event| matches!(event.action, Action::Wrote(_)))
        {
            let topic = event.place.topic();
            let is_internal = topic.starts_with('_')
                || topic.ends_with("-changelog")
                || topic.ends_with("-repartition");
            if !is_internal && !self.options().is_input(topic) {
                topics.insert(topic.to_owned());
            }
        }
        Vec::from_iter(topics)
    }
}
