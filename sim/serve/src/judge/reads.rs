//! Finds the records that consumers have missed, or have read though they were aborted.

use super::finding::shown;
use super::logs::{record_at, records_in};
use super::{Action, Cause, Event, Evidence, Finding, Judgement, Log, Sender};

pub(super) fn judge(evidence: &Evidence, log: &Log, judgement: &mut Judgement) {
    let transcript = evidence.transcript;
    let partition = &log.place.partition;

    let mut refusals: Vec<&Event> = Vec::new();
    for event in transcript.events_in(&log.place) {
        match &event.action {
            Action::Fetched {
                offsets,
                is_read_committed: false,
            } => {
                let decided = offsets.start..offsets.end.min(log.stable_end);
                for record in records_in(&log.uncommitted, &decided) {
                    let what = format!(
                        "{} was read at {partition}@{}, though its transaction was aborted",
                        shown(record),
                        record.offset
                    );
                    judgement.add(Finding::new(Cause::AbortedRead, what, &[event], transcript));
                }
            }
            Action::OutOfRange { .. } => refusals.push(event),
            Action::Jumped { over } if over.start < log.start => {
                let refusal = refusals.iter().rfind(|other| other.sender == event.sender);
                let events: Vec<&Event> = refusal.copied().into_iter().chain([event]).collect();
                let what = format!("{partition}@{} was deleted before it was read", over.start);

                let mut finding = Finding::new(Cause::BehindRetention, what, &events, transcript);
                finding.count = (over.end.min(log.start) - over.start) as usize;
                judgement.add(finding);
            }
            _ => {}
        }
    }
}

impl Evidence<'_> {
    /// The finding for `count` records from offset `first` on, which a consumer has passed over.
    /// `is_member` says which clients belong to that consumer.
    pub fn skipped(
        &self,
        log: &Log,
        first: i64,
        count: usize,
        is_member: impl Fn(&Sender) -> bool,
    ) -> Finding {
        let mut cause = Cause::SkippedInput;
        let mut events = Vec::new();
        let mut reset: Option<&Event> = None;

        let in_log = self.transcript.events_in(&log.place);
        for event in in_log.filter(|event| is_member(&event.sender)) {
            let position = match &event.action {
                Action::LookedUp { is_end: true } | Action::OutOfRange { .. } => {
                    reset = Some(event);
                    continue;
                }
                Action::Committed { offset, .. } if *offset > first => {
                    events.push(event);
                    break;
                }
                Action::Began { offset } => *offset,
                Action::Jumped { over } => over.end,
                Action::Fetched { offsets, .. } => offsets.start,
                _ => continue,
            };

            let own_reset = reset.take_if(|reset| reset.sender == event.sender);
            if position > first {
                if own_reset.is_some_and(|reset| !self.had_valid_commit(reset)) {
                    cause = Cause::ResetToLatest;
                }
                events.extend(own_reset);
                events.push(event);
                break;
            }
        }

        let record = record_at(&log.committed, first).expect("only records are skipped");
        let what = format!(
            "{} at {}@{first} was never read",
            shown(record),
            log.place.partition
        );
        let mut finding = Finding::new(cause, what, &events, self.transcript);
        finding.topic = log.place.topic().to_owned();
        finding.count = count;
        finding
    }

    /// The finding for the records of `log` that no client has fetched, if there are any.
    pub fn never_fetched(&self, log: &Log) -> Option<Finding> {
        let mut unread = self.ledger(log, |_| true);
        unread.retain(|entry| entry.fetches.is_empty());
        Some(self.skipped(log, unread.first()?.offset(), unread.len(), |_| true))
    }

    /// Whether the client's group had an offset to go on from. Then no policy for resets applied:
    /// some clients ask for the end of the log at each start.
    fn had_valid_commit(&self, reset: &Event) -> bool {
        let is_of_its_group = |event: &Event| match &event.action {
            Action::Committed { group, .. } => self.transcript.is_in(&reset.sender, group),
            _ => false,
        };
        let mut events = self.transcript.events_in(&reset.place);
        !matches!(reset.action, Action::OutOfRange { .. })
            && events
                .any(|event| event.at < reset.at && event.is_commit() && is_of_its_group(event))
    }
}
