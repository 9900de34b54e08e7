//! Finds the records that producers have lost, doubled or reordered. A record is known by its key,
//! value and headers, since a retry has nothing else in common with the first attempt.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use milena_batch::Record;

use super::finding::shown;
use super::logs::record_at;
use super::{Action, Answer, Cause, Event, Evidence, Finding, Judgement, Log, Write};

/// One attempt to write a record.
#[derive(Clone, Copy)]
struct Attempt<'e> {
    event: &'e Event,
    write: &'e Write,
    /// The record's place in the write.
    index: usize,
}

/// All that is known of the records with one content.
#[derive(Default)]
struct Life<'e> {
    attempts: Vec<Attempt<'e>>,
    committed_copies: usize,
    has_uncommitted_copy: bool,
}

enum Fate {
    Written,
    Lost(Cause, String),
    Undecided(&'static str),
}

/// A hash of the key, value and headers.
pub(crate) fn content_of(record: &Record) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&record.key, &record.value).hash(&mut hasher);
    for header in &record.headers {
        (&header.key, &header.value).hash(&mut hasher);
    }
    hasher.finish()
}

/// Judges the writes to the partitions of one topic.
pub(super) fn judge(evidence: &Evidence, logs: &[Log], judgement: &mut Judgement) {
    let lives = lives(evidence, logs);
    let redeliveries = evidence.transcript.redeliveries();

    let mut in_order: Vec<&Life> = lives.values().collect();
    in_order.sort_by_key(|life| (life.attempts[0].event.at, life.attempts[0].index));
    for life in in_order {
        let last = life.attempts[life.attempts.len() - 1];
        let Some(log) = logs.iter().find(|log| log.place == last.event.place) else {
            continue;
        };

        if let Some(other) = mistaken_for(last, log, &lives) {
            let what = format!(
                "was acknowledged, and {} has {} in its place",
                log.place.partition,
                shown(other.record())
            );
            let events = [last.event, other.event];
            judgement.add(last.finding(evidence, Cause::ReusedSequence, &what, &events));
            continue;
        }

        match fate(evidence, life, last, log) {
            Fate::Written => {}
            Fate::Lost(cause, what) => {
                judgement.add(last.finding(evidence, cause, &what, &[last.event]));
            }
            Fate::Undecided(why) => judgement.leave_open(format!(
                "some writes of {} to {} are not judged: {why}",
                last.event.sender, log.place.partition
            )),
        }

        if let Some((cause, events)) = cause_of_copies(life, &redeliveries) {
            let what = format!(
                "is in {} {} times",
                log.place.topic(),
                life.committed_copies
            );
            judgement.add(last.finding(evidence, cause, &what, &events));
        }
    }

    for log in logs {
        find_overtaken(evidence, log, &lives, judgement);
    }
}

/// The life of each content that a client has sent.
fn lives<'e>(evidence: &Evidence<'e>, logs: &[Log]) -> HashMap<u64, Life<'e>> {
    let mut lives: HashMap<u64, Life> = HashMap::new();
    for event in &evidence.transcript.events {
        if let Action::Wrote(write) = &event.action
            && event.place.topic_id == logs[0].place.topic_id
        {
            for (index, record) in write.records.iter().enumerate() {
                let life = lives.entry(content_of(record)).or_default();
                life.attempts.push(Attempt {
                    event,
                    write,
                    index,
                });
            }
        }
    }

    for log in logs {
        for record in &log.committed {
            let life = lives.entry(content_of(record));
            life.and_modify(|life| life.committed_copies += 1);
        }
        for record in &log.uncommitted {
            let life = lives.entry(content_of(record));
            life.and_modify(|life| life.has_uncommitted_copy = true);
        }
    }
    lives
}

/// The write of another record with the same sequence number, if that record is stored at the offset
/// with which `attempt` was acknowledged.
fn mistaken_for<'e>(
    attempt: Attempt,
    log: &Log,
    lives: &HashMap<u64, Life<'e>>,
) -> Option<Attempt<'e>> {
    let sequence = attempt.write.sequence?;
    let Answer::Accepted(base @ 0..) = attempt.write.answer else {
        return None;
    };

    let offset = base + attempt.index as i64;
    let stored = record_at(&log.committed, offset).or(record_at(&log.uncommitted, offset))?;
    if content_of(stored) == content_of(attempt.record()) {
        return None;
    }

    let mut others = lives.get(&content_of(stored))?.attempts.iter().copied();
    others.rfind(|other| other.event.place == log.place && other.write.sequence == Some(sequence))
}

/// What became of the `last` attempt. It makes up for any earlier one that was lost.
fn fate(evidence: &Evidence, life: &Life, last: Attempt, log: &Log) -> Fate {
    let error = match last.write.answer {
        // A broker may no longer know the offset of a retry that it has recognised.
        Answer::Accepted(..0) => return Fate::Written,
        Answer::Accepted(base) => return fate_at(base + last.index as i64, life, last, log),
        Answer::Refused(error) => Some(error),
        Answer::Missing => None,
    };
    if life.committed_copies > 0 {
        return Fate::Written;
    }

    let is_final = error.is_some_and(|error| !error.is_retriable());
    if !is_final && last.event.at > evidence.settled_until {
        return Fate::Undecided("they may still be on their way");
    }
    if log.leader.is_none() || (life.has_uncommitted_copy && log.stable_end < log.end) {
        return Fate::Undecided("the end of the log cannot be read yet");
    }
    if !is_final && (log.is_compacted || log.start > 0) {
        return Fate::Undecided("they may have been stored and deleted since");
    }

    let cause = match last.write {
        Write { acks: 0, .. } => Cause::WeakAcks,
        Write {
            is_transactional: true,
            ..
        } => Cause::AbortedWrite,
        _ => Cause::FailedWrite,
    };
    Fate::Lost(
        cause,
        format!("was sent to {}, and is not there", log.place.partition),
    )
}

/// What became of a record that was acknowledged with `offset`.
fn fate_at(offset: i64, life: &Life, last: Attempt, log: &Log) -> Fate {
    let place = format!("{}@{offset}", log.place.partition);
    let is_same = |stored: &Record| content_of(stored) == content_of(last.record());
    let committed = record_at(&log.committed, offset);
    if offset < log.start || committed.is_some_and(is_same) {
        return Fate::Written;
    }

    if record_at(&log.uncommitted, offset).is_some_and(is_same) {
        if offset < log.stable_end && life.committed_copies == 0 {
            return Fate::Lost(Cause::AbortedWrite, format!("was aborted at {place}"));
        }
        return Fate::Written;
    }

    // Only a change of leaders takes back what a leader has appended.
    let has_same_leader = log.leader == Some((last.event.node, last.write.leader_epoch));
    if committed.is_none() && offset < log.end && log.is_compacted {
        if has_same_leader || last.write.acks == -1 {
            return Fate::Written;
        }
        return Fate::Undecided("they may have been compacted");
    }
    if committed.is_none() && (has_same_leader || log.leader.is_none()) {
        return Fate::Undecided("they are acknowledged, and cannot be read yet");
    }

    let cause = match last.write.acks {
        _ if has_same_leader => Cause::Unknown,
        -1 => Cause::LostByCluster,
        _ => Cause::WeakAcks,
    };
    Fate::Lost(
        cause,
        format!("was acknowledged as {place}, and is not there"),
    )
}

/// Why a content is stored more than once. `None` if the program may have meant that.
fn cause_of_copies<'e>(
    life: &Life<'e>,
    redeliveries: &[[&'e Event; 2]],
) -> Option<(Cause, Vec<&'e Event>)> {
    // Deleting a key twice does no harm.
    if life.committed_copies < 2 || life.attempts[0].record().value.is_none() {
        return None;
    }

    let successes = life.attempts.iter().filter(|attempt| !attempt.has_failed());
    let has_unknown_copy = life.committed_copies > successes.count();
    let mut repeated = None;
    for pair in life.attempts.windows(2) {
        let first = pair[0].event;
        let second = pair[1].event;

        // A retry may be answered before the attempt that its client has given up.
        let is_retry = first.sender == second.sender && pair.iter().any(Attempt::has_failed);
        if has_unknown_copy && is_retry && pair[0].write.sequence.is_none() {
            return Some((Cause::NoIdempotence, vec![first, second]));
        }

        let later = &redeliveries[redeliveries.partition_point(|[_, again]| again.at < first.at)..];
        let mut between = later.iter().take_while(|[_, again]| again.at <= second.at);
        // Whoever reads the output twice has not caused its copies.
        let of_input = between.find(|[fetch, _]| {
            fetch.at <= first.at && fetch.place.topic_id != first.place.topic_id
        });
        if let Some([fetch, again]) = of_input {
            repeated = Some((Cause::RepeatedWork, vec![first, *fetch, *again, second]));
        }
    }
    repeated
}

/// Finds the retries that were stored behind a later record of their key and producer.
fn find_overtaken(
    evidence: &Evidence,
    log: &Log,
    lives: &HashMap<u64, Life>,
    judgement: &mut Judgement,
) {
    let mut newest_by_key = HashMap::new();
    for record in log.committed.iter().filter(|record| record.key.is_some()) {
        // With several copies, it is unknown which attempt has stored this one.
        let life = lives.get(&content_of(record));
        let Some(life) = life.filter(|life| life.committed_copies == 1) else {
            continue;
        };

        let first = life.attempts[0];
        let newest: &mut Attempt = newest_by_key.entry(&record.key).or_insert(first);
        if first.event.at >= newest.event.at {
            *newest = first;
        } else if first.has_failed() && first.event.sender == newest.event.sender {
            let retry = life.attempts[life.attempts.len() - 1];
            let what = format!(
                "is at {}@{}, behind the later {}",
                log.place.partition,
                record.offset,
                shown(newest.record())
            );
            let events = [first.event, newest.event, retry.event];
            judgement.add(first.finding(evidence, Cause::ReorderedRetry, &what, &events));
        }
    }
}

impl Attempt<'_> {
    fn record(&self) -> &Record {
        &self.write.records[self.index]
    }

    /// Whether the client has a reason to retry.
    fn has_failed(&self) -> bool {
        self.write.acks != 0 && !self.write.answer.is_accepted()
    }

    fn finding(&self, evidence: &Evidence, cause: Cause, what: &str, events: &[&Event]) -> Finding {
        let what = format!("{} {what}", shown(self.record()));
        let mut finding = Finding::new(cause, what, events, evidence.transcript);
        finding.records.push(self.record().clone());
        finding
    }
}
