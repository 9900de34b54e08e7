//! The transactional ids of one partition of `__transaction_state`.

use std::time::Duration;

use milena_machine::{Decide, EventKind, Note, Now, Outcome, Subject};
use milena_probe::{Digest, always, reachable, sometimes};
use milena_types::{ErrorCode, Instant, LeaderEpoch, Offset, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::transaction_log_key::TransactionLogKey;
use milena_wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use milena_wire::transaction_record::TransactionRecord;

use crate::answer::{answer, may_wait, refused, transactional_id};
use crate::entries::Entries;
use crate::listing;
use crate::messages::fits_in_record;
use crate::producer_ids::ProducerIds;
use crate::record::Record;
use crate::request::{Job, Reply, Request};
use crate::rules::{self, Context};
use crate::settings::Settings;
use crate::status::Status;
use crate::transaction::Transaction;
use crate::waiting::Waiting;

/// The most transactional ids that one call of `expire` handles. The rest stays due.
const EXPIRED_MAX: usize = 1_000;

/// When a transaction is looked at again that cannot be aborted without a new producer id.
const PRODUCER_ID_WAIT: Duration = Duration::from_millis(500);

type Changes = Outcome<Record, u64, Reply, Job>;

/// The transactional ids of one partition of `__transaction_state`.
#[derive(Clone, Debug)]
pub struct Transactions {
    settings: Settings,
    coordinator_epoch: LeaderEpoch,
    transaction_version: i16,
    pub(crate) entries: Entries,
    producer_ids: ProducerIds,
    waiting: Waiting,
}

impl Transactions {
    /// A coordinator without transactional ids, in the leader epoch `coordinator_epoch` of its
    /// partition. Call `apply` for each record of the log next, and then
    /// [`Transactions::activate`].
    pub fn new(settings: Settings, coordinator_epoch: LeaderEpoch) -> Transactions {
        Transactions {
            settings,
            coordinator_epoch,
            transaction_version: settings.transaction_version,
            entries: Entries::new(settings),
            producer_ids: ProducerIds::default(),
            waiting: Waiting::default(),
        }
    }

    /// Checks that these ids have the hard state of `replayed`, which has only applied records.
    /// Returns the first difference. It is for tests and the simulator.
    pub fn compare(&self, replayed: &Transactions) -> Result<(), String> {
        for (id, _) in self.entries.iter().chain(replayed.entries.iter()) {
            let own = self.entries.get(id).map(|entry| &entry.state);
            let recorded = replayed.entries.get(id).map(|entry| &entry.state);
            if own != recorded {
                return Err(format!(
                    "transactional id {id}: {own:?}, but the records say {recorded:?}"
                ));
            }
        }
        Ok(())
    }

    /// The hard state of each transactional id, for the simulator.
    pub fn digest(&self) -> Digest {
        let entries = self.entries.iter();
        entries
            .map(|(id, entry)| (id, entry.state.to_record(1)))
            .collect()
    }

    /// Begins to serve. Completes the transactions that an earlier coordinator has decided: their
    /// markers are written again.
    pub fn activate(&mut self, now: Now) -> Changes {
        self.entries.set_time(now);
        let mut outcome = Outcome::nothing();
        for (id, entry) in self.entries.iter() {
            if entry.state.status.prepared().is_none() {
                continue;
            }

            sometimes!("a coordinator completed the transaction of an earlier one");
            if entry.state.partitions.is_empty() {
                let completed = entry.state.completed(now.wall);
                outcome.records.push(self.record(id, &completed));
            } else {
                let job = self.markers(id, &entry.state, entry.decision);
                outcome.jobs.push(job);
            }
        }

        outcome
    }

    /// Whether deciding `request` changes nothing but the records in its outcome, so that the
    /// outcome can be dropped.
    pub fn only_writes(request: &Request) -> bool {
        !matches!(request, Request::MarkersWritten { .. })
    }

    /// Decides the requests of producers about `id`, one after the other. `changed` is its state if
    /// `outcome` changes it already.
    fn serve(
        &mut self,
        id: &Str,
        mut changed: Option<Transaction>,
        requests: Vec<(u64, Request)>,
        now: Now,
        outcome: &mut Changes,
    ) {
        for (token, request) in requests {
            let answer = self.serve_one(id, &mut changed, &request, now, outcome);
            let existing = changed
                .as_ref()
                .or_else(|| self.entries.get(id).map(|entry| &entry.state));
            let is_prepared = existing.is_some_and(|state| state.status.prepared().is_some());

            if matches!(answer, Err(ErrorCode::ProducerFenced)) {
                outcome.jobs.push(Job::Log(fenced(id)));
            }

            let reply = match answer {
                Ok(reply) => reply,
                Err(ErrorCode::ConcurrentTransactions) if is_prepared && may_wait(&request) => {
                    match self.waiting.add(id, token, request, now.monotonic) {
                        Ok(()) => continue,
                        Err(request) => refused(&request, ErrorCode::ConcurrentTransactions),
                    }
                }
                Err(error) => refused(&request, error),
            };
            outcome.replies.push((token, reply));
        }

        if self.producer_ids.has_lacked() {
            outcome.jobs.push(Job::AllocateProducerIds);
        }
    }

    /// Decides one request, and adds its records and its job to `outcome`. The new state goes to
    /// `changed`, because the records are not applied yet.
    fn serve_one(
        &mut self,
        id: &Str,
        changed: &mut Option<Transaction>,
        request: &Request,
        now: Now,
        outcome: &mut Changes,
    ) -> Result<Reply, ErrorCode> {
        loop {
            let entry = self.entries.get(id);
            let mut context = Context {
                now: now.wall,
                transaction_version: self.transaction_version,
                producer_ids: &mut self.producer_ids,
            };
            let existing = changed.as_ref().or(entry.map(|entry| &entry.state));
            let decision = answer(existing, request, &self.settings, &mut context);
            let Some(next) = decision.next else {
                return decision.answer;
            };

            if let Some(before) = existing {
                before.check_successor(&next);
            }

            if next.status.prepared().is_some() {
                if !outcome.records.is_empty() {
                    // the decision would follow a record whose offset is unknown
                    return Err(ErrorCode::ConcurrentTransactions);
                }
                let decision = entry.map_or(Offset::ZERO, |entry| entry.next_decision());
                outcome.jobs.push(self.markers(id, &next, decision));
            }

            outcome.records.push(self.record(id, &next));
            let is_complete = next.status == Status::CompleteAbort;
            *changed = Some(next);

            match decision.answer {
                // a transaction without partitions is aborted at once, so the producer need not ask
                // again
                Err(ErrorCode::ConcurrentTransactions) if is_complete => {}
                answer => return answer,
            }
        }
    }

    /// Notes the partitions that have the marker. Once all have it, completes the transaction and
    /// decides the requests that waited for that.
    fn markers_written(
        &mut self,
        id: &Str,
        decision: Offset,
        partitions: &[TopicPartition],
        now: Now,
        outcome: &mut Changes,
    ) {
        let Some(entry) = self.entries.get_mut(id) else {
            return;
        };
        if entry.state.status.prepared().is_none() || entry.decision != decision {
            sometimes!("markers of an earlier transaction were reported late");
            return;
        }

        let has_all_markers = entry.mark(partitions);
        if !has_all_markers {
            return;
        }

        let completed = entry.state.completed(now.wall);
        entry.state.check_successor(&completed);
        outcome.records.push(self.record(id, &completed));

        let waiting = self.waiting.take(id);
        sometimes!(
            "a request waited for the end of a transaction",
            !waiting.is_empty()
        );
        self.serve(id, Some(completed), waiting, now, outcome);
    }

    /// Aborts a transaction that timed out, or removes an id that expired.
    fn expire_one(&mut self, id: &Str, now: Now, outcome: &mut Changes) {
        let Some(entry) = self.entries.get(id) else {
            return;
        };
        always!(
            entry.state.status.prepared().is_none(),
            "a decided transaction has no deadline: its id must stay until the markers are written"
        );

        if entry.state.status != Status::Ongoing {
            sometimes!("a transactional id expired");
            outcome.records.push(tombstone(id));
            return;
        }

        let mut context = Context {
            now: now.wall,
            transaction_version: self.transaction_version,
            producer_ids: &mut self.producer_ids,
        };
        let Ok(aborted) = rules::abort(&entry.state, &mut context) else {
            self.entries
                .postpone(id, now.monotonic.after(PRODUCER_ID_WAIT));
            return;
        };

        entry.state.check_successor(&aborted);

        sometimes!("a transaction timed out");
        outcome.jobs.push(Job::Log(timed_out(id, &entry.state)));

        if aborted.status.prepared().is_some() {
            let job = self.markers(id, &aborted, entry.next_decision());
            outcome.jobs.push(job);
        }

        outcome.records.push(self.record(id, &aborted));
    }

    fn record(&self, id: &Str, state: &Transaction) -> Record {
        match state.status {
            Status::Empty => reachable!("transactions: a producer got its epoch"),
            Status::Ongoing => reachable!("transactions: partitions were added"),
            Status::PrepareCommit | Status::PrepareAbort => {
                reachable!("transactions: an end was decided");
            }
            Status::CompleteCommit | Status::CompleteAbort => {
                reachable!("transactions: an end was completed");
            }
        }

        let value_version = if self.transaction_version >= 1 { 1 } else { 0 };
        let key = TransactionLogKey {
            transactional_id: id.clone(),
        };
        let record = TransactionRecord::TransactionLog(key, Some(state.to_record(value_version)));
        Record {
            record,
            value_version,
        }
    }

    fn markers(&self, id: &Str, state: &Transaction, decision: Offset) -> Job {
        always!(
            state.status.prepared().is_some(),
            "markers are written only for a decided transaction"
        );

        let mut topics = Vec::new();
        for (name, partition_indexes) in state.partitions.topics() {
            topics.push(WritableTxnMarkerTopic {
                name,
                partition_indexes,
                ..WritableTxnMarkerTopic::default()
            });
        }

        let marker = WritableTxnMarker {
            producer_id: state.producer_id.0,
            producer_epoch: state.producer_epoch.0,
            transaction_result: state.status == Status::PrepareCommit,
            topics,
            coordinator_epoch: self.coordinator_epoch.0,
            transaction_version: i8::try_from(state.client_version).unwrap_or_default(),
            ..WritableTxnMarker::default()
        };

        Job::WriteMarkers {
            transactional_id: id.clone(),
            decision,
            marker,
        }
    }
}

fn tombstone(id: &Str) -> Record {
    let key = TransactionLogKey {
        transactional_id: id.clone(),
    };
    Record {
        record: TransactionRecord::TransactionLog(key, None),
        value_version: 0,
    }
}

fn timed_out(id: &Str, state: &Transaction) -> Note {
    let Transaction {
        producer_id,
        producer_epoch,
        timeout_ms,
        ..
    } = state;
    let line = format!(
        "the transaction of {id:?} is aborted because it took more than {timeout_ms} ms \
         (producer id {producer_id}, epoch {producer_epoch})"
    );
    note(id, EventKind::TimedOut, line)
}

fn fenced(id: &Str) -> Note {
    let line = format!("a producer of {id:?} is refused because its epoch is not the current one");
    note(id, EventKind::ProducerFenced, line)
}

fn note(id: &Str, kind: EventKind, line: String) -> Note {
    Note {
        line,
        is_warning: false,
        event: Some((Subject::Transaction(id.to_string()), kind)),
        event_text: None,
    }
}

impl Decide for Transactions {
    type Request = Request;
    type Reply = Reply;
    type Record = Record;
    type Token = u64;
    type Job = Job;

    fn decide(&mut self, token: u64, request: Request, now: Now) -> Changes {
        self.entries.set_time(now);
        if let Request::InitProducerId {
            new_producer_id, ..
        } = &request
        {
            self.producer_ids.add(*new_producer_id);
        }

        let mut outcome = Outcome::nothing();
        let reply = match request {
            Request::DescribeTransaction(id) => {
                let state = self
                    .entries
                    .get(&id)
                    .map(|entry| (&entry.state, &entry.marked));
                Reply::DescribeTransaction(listing::describe(id, state))
            }
            Request::ListTransactions(request) => {
                let states = self.entries.iter().map(|(id, entry)| (id, &entry.state));
                Reply::ListTransactions(listing::list(states, &request, now.wall))
            }
            Request::MarkersWritten {
                transactional_id,
                decision,
                partitions,
            } => {
                self.markers_written(&transactional_id, decision, &partitions, now, &mut outcome);
                Reply::Done
            }
            Request::ProducerIds(ids) => {
                for id in ids {
                    self.producer_ids.add(id);
                }
                Reply::Done
            }
            Request::TransactionVersion(level) => {
                self.transaction_version = level;
                Reply::Done
            }
            request => match transactional_id(&request) {
                Some(id) if !id.is_empty() && fits_in_record(&id) => {
                    self.serve(&id, None, vec![(token, request)], now, &mut outcome);
                    return outcome;
                }
                _ => refused(&request, ErrorCode::InvalidRequest),
            },
        };

        outcome.replies.push((token, reply));
        outcome
    }

    /// Aborts the transactions that timed out, removes the ids that expired, and refuses requests
    /// that have waited too long.
    fn expire(&mut self, now: Now) -> Changes {
        self.entries.set_time(now);

        let mut outcome = Outcome::nothing();
        for (token, request) in self.waiting.expired(now.monotonic) {
            reachable!("a request waited too long for the end of a transaction");
            let reply = refused(&request, ErrorCode::ConcurrentTransactions);
            outcome.replies.push((token, reply));
        }

        // An id that lacks a new producer id is postponed without a record. If that happens to all
        // of them, further ids may be due.
        while outcome.records.is_empty() {
            let due = self.entries.due(now.monotonic, EXPIRED_MAX);
            if due.is_empty() {
                break;
            }

            for id in due {
                self.expire_one(&id, now, &mut outcome);
            }
        }

        if self.producer_ids.has_lacked() {
            outcome.jobs.push(Job::AllocateProducerIds);
        }

        outcome
    }

    fn apply(&mut self, record: &Record, offset: Offset) {
        let TransactionRecord::TransactionLog(key, value) = &record.record;
        let Some(value) = value else {
            self.entries.remove(&key.transactional_id);
            return;
        };

        // A record with a status that no version of Kafka writes is ignored.
        if let Some(state) = Transaction::from_record(value) {
            self.entries.set(&key.transactional_id, state, offset);
        }
    }

    fn next_deadline(&self) -> Option<Instant> {
        let deadlines = [self.entries.next_deadline(), self.waiting.next_deadline()];
        deadlines.into_iter().flatten().min()
    }
}
