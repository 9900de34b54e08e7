//! Finds the cause of a broken promise in the history of the harmed record, without any I/O.

use milena_types::TopicPartition;

use super::baseline::Baseline;
use super::fault::Fault;
use super::input::Input;
use super::look::{Ending, Look};
use super::results::{Breach, Difference, Item};
use crate::judge::{Cause, Entry, Event, Finding, Log, Sender, content_of};

/// How many of the harmed results are looked into.
const EXAMPLES_MAX: usize = 60;

fn is_lost_write(cause: Cause) -> bool {
    cause.is_silent_loss() || matches!(cause, Cause::FailedWrite | Cause::AbortedWrite)
}

pub(super) struct Inquiry<'i> {
    pub input: &'i Input,
    pub baseline: &'i Baseline,
    pub look: &'i Look,
    pub difference: &'i Difference,
    /// What the requests and the logs show by themselves.
    pub on_the_wire: Vec<Finding>,
    pub fault: Option<Fault>,
}

impl<'i> Inquiry<'i> {
    /// The finding about the harmed result whose history says most.
    pub fn explain(&self, breach: Breach) -> Finding {
        let mut findings = Vec::new();
        for item in self.difference.items(breach).into_iter().take(EXAMPLES_MAX) {
            let found = match breach {
                Breach::Missing => self.why_missing(item),
                Breach::Doubled | Breach::New => self.why_surplus(item),
                Breach::Reordered => self.why_reordered(item),
                Breach::FailedCheck => None,
            };
            findings.extend(found.map(|finding| (finding, Some(item))));
        }

        // One failed write can take other records with it, and one lost record changes later sums.
        let best = findings
            .into_iter()
            .min_by_key(|(finding, _)| match finding.cause {
                Cause::Unknown => 4,
                Cause::DroppedInput => 3,
                Cause::ChangedResult | Cause::ShortCommit => 2,
                cause if is_lost_write(cause) => 0,
                _ => 1,
            });
        let (mut finding, example) = best.unwrap_or_else(|| (self.without_origin(breach), None));
        finding.what = self.difference.describe(breach, example);
        finding
    }

    /// The finding for an input that has no result even in the quiet run.
    pub fn why_unanswered(&self, origin: usize) -> Finding {
        let record = self.input.records.get(origin);
        match record.and_then(|record| self.entry_at(&record.partition, record.offset)) {
            Some((log, entry)) => self.why_unfinished(log, entry, None),
            None => self.finding(Cause::Unknown, &[]),
        }
    }

    fn why_missing(&self, item: &Item) -> Option<Finding> {
        let origins = &self.baseline.origins;
        let origin = origins.of(item);

        // The write that was lost may be that of an earlier stage of the program.
        let is_stage = |other: &&Item| {
            origin.is_some() && self.look.reads(&other.source) && origins.of(other) == origin
        };
        let stages = self
            .look
            .sent
            .iter()
            .map(|sent| &sent.item)
            .filter(is_stage);
        let lost = [item]
            .into_iter()
            .chain(stages)
            .find_map(|item| self.harmed_write(item, is_lost_write));
        if let Some((cause, write)) = lost
            && cause.is_silent_loss()
        {
            return Some(self.finding(cause, &[write]));
        }

        if let Some((log, entry)) = self.entry_of(item) {
            let is_its_successor = |new: &Item| {
                new.source == item.source
                    && match origins.of(new) {
                        None => new.key.is_some() && new.key == item.key,
                        other => other == origin,
                    }
            };
            let is_changed =
                self.difference.new.iter().any(is_its_successor) || self.has_substitute(item);

            // If only a dead process had the record, no later loss of state has changed its result.
            let unfinished = self.why_unfinished(log, entry, lost);
            let has_died = matches!(
                unfinished.cause,
                Cause::EarlyCommit | Cause::CommitAtShutdown
            );
            if lost.is_none() && is_changed && !has_died {
                return Some(self.changed_result());
            }
            return Some(unfinished);
        }

        let has_own_input = self.input.records.is_empty();
        match lost {
            Some((cause, write)) if !self.has_died_with_process(write) => {
                Some(self.finding(cause, &[write]))
            }
            Some((_, write)) if has_own_input => {
                Some(self.finding(Cause::UnconfirmedWrite, &[write]))
            }
            None if has_own_input && self.look.registry_refused_at.is_some() => {
                Some(self.finding(Cause::DroppedAtError, &[]))
            }
            None if self.look.accepted.is_some()
                && !self.look.endings.is_empty()
                && self.difference.new.is_empty() =>
            {
                Some(self.finding(Cause::UnconfirmedWrite, &[]))
            }
            _ => None,
        }
    }

    /// Why the record of `entry` has no result. `lost` is the last attempt to write that result.
    fn why_unfinished(&self, log: &Log, entry: Entry, lost: Option<(Cause, &Event)>) -> Finding {
        let look = self.look;
        let commit = entry.commit;
        let mut fetches = entry.fetches.clone();
        fetches.retain(|fetch| commit.is_none_or(|commit| fetch.at <= commit.at));

        // The process that had the last word has committed the record, or is still there.
        let has_last_word = |fetch: &&Event| match commit {
            Some(commit) => fetch.sender.peer == commit.sender.peer,
            None => !look.endings.contains_key(&fetch.sender.peer),
        };
        let Some(fetch) = fetches.iter().copied().rfind(has_last_word) else {
            let has_not_fetched =
                |sender: &Sender| fetches.iter().all(|fetch| fetch.sender.peer != sender.peer);
            let skipped = look
                .evidence()
                .skipped(log, entry.offset(), 1, has_not_fetched);
            return match skipped.steps.is_empty() {
                true => self.finding(Cause::Unknown, &fetches),
                false => skipped,
            };
        };

        let peer = fetch.sender.peer;
        let ending = look.endings.get(&peer).copied();
        let write = lost.map(|(_, write)| write);
        let came_again =
            fetches[0].sender.peer != peer || write.is_some_and(|write| write.at < fetch.at);
        let own_loss =
            lost.filter(|(_, write)| write.at >= fetch.at && !self.has_died_with_process(write));
        let is_rebalanced = self.fault.is_some() && look.transcript.joined_at > fetch.at;

        // Nothing says which of two groups was to give the result, unless both have died with it.
        let groups = look
            .transcript
            .commits
            .keys()
            .filter(|(_, place)| *place == log.place);
        let has_several_groups = groups.count() > 1
            && entry
                .fetches
                .iter()
                .any(|other| !look.endings.contains_key(&other.sender.peer));

        let cause = match (own_loss, commit, ending) {
            (Some((_, write)), Some(commit), Some(_)) if commit.at < write.at => Cause::EarlyCommit,
            (Some((cause, _)), _, _) => cause,
            _ if has_several_groups => Cause::Unknown,
            (_, _, None | Some(Ending::Failed)) if look.registry_refused_at >= Some(fetch.at) => {
                Cause::DroppedAtError
            }
            (_, _, None | Some(Ending::Failed)) if came_again => Cause::IgnoredRedelivery,
            (_, Some(commit), Some(Ending::Terminated(at))) if commit.at >= at => {
                Cause::CommitAtShutdown
            }
            (_, Some(_), Some(_)) => Cause::EarlyCommit,
            (_, Some(_), None) if is_rebalanced => Cause::DroppedAtRebalance,
            (_, Some(_), None) => Cause::DroppedInput,
            (_, None, _) => Cause::Unknown,
        };
        let events = [write, Some(fetches[0]), Some(fetch), commit];
        self.finding(cause, &Vec::from_iter(events.into_iter().flatten()))
    }

    fn why_surplus(&self, item: &Item) -> Option<Finding> {
        let mut events = self.look.writes_of(item);
        let is_retry = |cause| cause == Cause::NoIdempotence;
        if self.harmed_write(item, is_retry).is_some() {
            return Some(self.finding(Cause::NoIdempotence, &events));
        }
        if let Some(aborted) = self.aborted_read() {
            return Some(aborted);
        }

        let is_resent = matches!(events[..], [first, .., last] if first.sender == last.sender);
        let Some((_, entry)) = self.entry_of(item) else {
            let is_its_own_doing =
                is_resent && !self.baseline.reads() && self.look.accepted.is_none();
            return is_its_own_doing.then(|| self.finding(Cause::ResentWrite, &events));
        };

        let cause = match entry.fetches[..] {
            [_, .., again]
                if self.baseline.look.commits_one_short() && again.begins_at(entry.offset()) =>
            {
                Cause::ShortCommit
            }
            [_, _, ..] => Cause::RepeatedWork,
            _ if is_resent => Cause::ResentWrite,
            _ => Cause::Unknown,
        };
        events.extend(entry.fetches);
        Some(self.finding(cause, &events))
    }

    fn why_reordered(&self, item: &Item) -> Option<Finding> {
        let [_, later] = self
            .difference
            .reordered
            .iter()
            .find(|[earlier, _]| earlier == item)?;
        let mut events = self.look.writes_of(item);
        let has_failed = events
            .iter()
            .filter_map(|event| event.write())
            .any(|write| write.acks != 0 && !write.answer.is_accepted());
        events.extend(self.look.writes_of(later));
        if has_failed {
            return Some(self.finding(Cause::ReorderedRetry, &events));
        }

        let (log, entry) = self.entry_of(item)?;
        let (later_log, later_entry) = self.entry_of(later)?;
        let came_in_order = log.place == later_log.place && entry.offset() < later_entry.offset();
        let cause = match entry.fetches.len() {
            1 if came_in_order => Cause::ReorderedWork,
            _ => Cause::Unknown,
        };
        events.extend(entry.fetches.into_iter().chain(later_entry.fetches));
        Some(self.finding(cause, &events))
    }

    /// The cause of a failed check, or of a result such as a sum that no single record accounts for.
    /// It is named only if the histories of all records leave one explanation.
    fn without_origin(&self, breach: Breach) -> Finding {
        let transcript = &self.look.transcript;
        let redelivery = transcript.redeliveries().first().copied();
        let repeated = redelivery.map(|fetches| self.finding(Cause::RepeatedWork, &fetches));

        // If nothing came twice and nothing was skipped, a dead process had committed what is lost.
        let is_of_the_dead = |event: &&Event| {
            event.is_commit() && self.look.endings.contains_key(&event.sender.peer)
        };
        let last_commit = transcript.events.iter().rfind(is_of_the_dead);
        let early = last_commit
            .filter(|_| redelivery.is_none())
            .map(|commit| self.finding(Cause::EarlyCommit, &[commit]));

        let found = match breach {
            Breach::Missing if self.difference.new.is_empty() => self.misread_input().or(early),
            Breach::Missing => Some(self.changed_result()),
            Breach::Doubled | Breach::New => repeated,
            Breach::Reordered => None,
            Breach::FailedCheck if self.look.endings.is_empty() => {
                self.misread_input().or(self.on_the_wire.first().cloned())
            }
            // The work was complete when the kill came, so the check has not failed for a loss.
            Breach::FailedCheck if self.fault == Some(Fault::KillBeforeCommit) => {
                self.misread_input().or(repeated)
            }
            Breach::FailedCheck => self.misread_input(),
        };
        found.unwrap_or_else(|| self.finding(Cause::Unknown, &[]))
    }

    /// The finding for a result that has another in its place.
    fn changed_result(&self) -> Finding {
        let transcript = &self.look.transcript;
        let redelivery = transcript.redeliveries().first().copied();
        let mut fetches = transcript.events.iter().filter(|event| event.is_fetch());
        let was_interrupted =
            !self.look.endings.is_empty() || fetches.any(|fetch| fetch.at < transcript.joined_at);

        self.misread_input().unwrap_or_else(|| match redelivery {
            Some(fetches) => self.finding(Cause::ChangedResult, &fetches),
            None if was_interrupted => self.finding(Cause::ChangedResult, &[]),
            None => self.finding(Cause::Unknown, &[]),
        })
    }

    /// The finding for input that was read though it was aborted, or was never read.
    fn misread_input(&self) -> Option<Finding> {
        let is_input = |log: &&Log| {
            self.input
                .records
                .iter()
                .any(|record| record.partition == log.place.partition)
        };
        let mut inputs = self.look.logs.iter().filter(is_input);
        self.aborted_read()
            .or_else(|| inputs.find_map(|log| self.look.evidence().never_fetched(log)))
    }

    /// Whether the key of `item` has an earlier result once more, whose input came only once. A
    /// count that begins again looks like that.
    fn has_substitute(&self, item: &Item) -> bool {
        let mut doubled = self.difference.doubled.iter().take(EXAMPLES_MAX);
        doubled.any(|other| {
            other.key.is_some()
                && (&other.source, &other.key) == (&item.source, &item.key)
                && self
                    .entry_of(other)
                    .is_some_and(|(_, entry)| entry.fetches.len() == 1)
        })
    }

    /// The history of the record that `result` is to come from.
    fn entry_of(&self, result: &Item) -> Option<(&'i Log, Entry<'i>)> {
        let (partition, offset) = self.baseline.carrier(result, self.look, self.input)?;
        self.entry_at(&partition, offset)
    }

    fn entry_at(&self, partition: &TopicPartition, offset: i64) -> Option<(&'i Log, Entry<'i>)> {
        let log = self
            .look
            .logs
            .iter()
            .find(|log| log.place.partition == *partition)?;
        let mut ledger = self.look.evidence().ledger(log, |_| true).into_iter();
        Some((log, ledger.find(|entry| entry.offset() == offset)?))
    }

    /// The last write of `item` for which the wire shows a cause that `is_meant`.
    fn harmed_write(&self, item: &Item, is_meant: fn(Cause) -> bool) -> Option<(Cause, &'i Event)> {
        let mut attempts = self
            .look
            .sent
            .iter()
            .rev()
            .filter(|sent| sent.item == *item);
        attempts.find_map(|sent| {
            let finding = self.on_the_wire.iter().find(|finding| {
                is_meant(finding.cause)
                    && finding.topic == item.source
                    && finding
                        .records
                        .iter()
                        .any(|record| content_of(record) == sent.content)
            })?;
            Some((finding.cause, &self.look.transcript.events[sent.event]))
        })
    }

    /// Whether the program was stopped before it could hear that the write had failed.
    fn has_died_with_process(&self, event: &Event) -> bool {
        let ending = self.look.endings.get(&event.sender.peer);
        let is_refused = event.write().is_some_and(|write| write.answer.is_refused());
        !is_refused && ending.is_some_and(|ending| *ending != Ending::Failed)
    }

    fn aborted_read(&self) -> Option<Finding> {
        self.on_the_wire
            .iter()
            .find(|finding| finding.cause == Cause::AbortedRead)
            .cloned()
    }

    fn finding(&self, cause: Cause, events: &[&Event]) -> Finding {
        Finding::new(cause, String::new(), events, &self.look.transcript)
    }
}
