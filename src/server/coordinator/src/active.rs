//! The state while requests are served: the core, which is ahead of the committed log, and the
//! replies that wait for the commit. It must never be used after an error.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use milena_machine::{Decide, Now};
use milena_probe::{always, expensive, sometimes, verify};
use milena_runtime::sync::oneshot;
use milena_types::{ErrorCode, Instant, Offset};

use crate::audit::{CoordinatorStep, Occasion, Shadow};
use crate::batches::{Batches, DECISION_BYTES_MAX, SHARED_BYTES_MAX, check_size, entry_size};
use crate::inbox::Call;
use crate::load::Loaded;
use crate::log::{Log, LogError};
use crate::rules::{Entry, Job, Outcome, Record, Reply, Request, Rules, Token};
use crate::{Answer, Coordinator, Settings};

/// After so many requests, the waiting ones whose clients have left are forgotten.
const SWEEP_INTERVAL: Token = 100_000;

/// The most replies that wait for a commit. Further requests must wait.
const REPLIES_WAITING_MAX: usize = 10_000;

type Sender<R> = oneshot::Sender<Answer<R>>;

/// A reply that waits for a commit.
struct PendingReply<R: Rules> {
    /// The reply is sent when everything below this offset is committed.
    position: Offset,
    /// When the request is refused instead.
    deadline: Instant,
    reply: Reply<R>,
    answer: Sender<R>,
}

/// A coordinator with a loaded state.
pub(crate) struct Active<R: Rules> {
    rules: Arc<R>,
    /// For the jobs.
    coordinator: Coordinator<R>,
    settings: Settings,
    core: R::Core,
    /// Only in the simulator.
    shadow: Option<Shadow<R>>,
    /// The offset after the last record that the core contains.
    position: Offset,
    /// The high watermark when replies were last released.
    committed: Offset,
    /// The records that are applied and not appended yet.
    batches: Batches,
    /// The offset of the first of them.
    unappended: Offset,
    next_token: Token,
    /// The requests that the core has not answered yet. The limit on each connection's requests in
    /// flight bounds them. A shared limit would let one user's waiting joins lock all others out.
    waiting: BTreeMap<Token, Sender<R>>,
    replies: VecDeque<PendingReply<R>>,
    /// The jobs that wait for a commit, each with the offset below which everything must be
    /// committed.
    jobs: VecDeque<(Offset, Job<R>)>,
    /// Requests that must not get lost, until their records are committed.
    kept: VecDeque<(Offset, Request<R>)>,
}

impl<R: Rules> Active<R> {
    /// Starts with a loaded state. Call [`Active::activate`] next.
    pub(crate) fn new(
        rules: Arc<R>,
        coordinator: Coordinator<R>,
        settings: Settings,
        loaded: Loaded<R>,
        shadow: Option<Shadow<R>>,
    ) -> Active<R> {
        Active {
            rules,
            coordinator,
            settings,
            core: loaded.core,
            shadow,
            position: loaded.end,
            committed: Offset::ZERO,
            batches: Batches::new(settings.compression),
            unappended: loaded.end,
            next_token: 0,
            waiting: BTreeMap::new(),
            replies: VecDeque::new(),
            jobs: VecDeque::new(),
            kept: VecDeque::new(),
        }
    }

    /// Lets the core begin to serve.
    pub(crate) fn activate(&mut self, now: Now) -> Result<(), LogError> {
        let outcome = self.rules.activate(&mut self.core, now);
        self.apply_own(Occasion::Activation, outcome, now)
    }

    /// The state, with all decisions so far.
    pub(crate) fn core(&self) -> &R::Core {
        &self.core
    }

    /// Compares the state with its records, in the simulator.
    pub(crate) fn audit(&mut self) {
        if let Some(shadow) = &mut self.shadow {
            shadow.compare(&self.core);
        }
    }

    /// Whether another request can be decided now.
    pub(crate) fn has_room(&self) -> bool {
        self.replies.len() < REPLIES_WAITING_MAX && self.batches.bytes() < SHARED_BYTES_MAX
    }

    /// When [`Active::expire`] or [`Active::release`] must be called, at the latest.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let reply = self.replies.front().map(|first| first.deadline);
        self.core.next_deadline().into_iter().chain(reply).min()
    }

    /// Decides a request and applies its records. Call [`Active::append`] afterwards.
    pub(crate) fn decide(&mut self, call: Call<R>, now: Now) -> Result<(), LogError> {
        let Call { request, answer } = call;
        let token = self.next_token;
        self.next_token += 1;
        let is_atomic = answer.is_some();

        if token.is_multiple_of(SWEEP_INTERVAL) {
            self.waiting.retain(|_, answer| !answer.is_closed());
        }

        match answer {
            Some(answer) => {
                self.waiting.insert(token, answer);
            }
            // Its position is set below, once its records are applied. After an error before that,
            // it stays and is decided again.
            None => self.kept.push_back((Offset(i64::MAX), request.clone())),
        }

        let only_writes = self.rules.only_writes(&request);
        let answers_at_once = R::answers_at_once(&self.core, &request);
        let is_audited = self.shadow.is_some();
        let occasion = is_audited.then(|| Occasion::Request(token, request.clone()));
        let outcome = self.core.decide(token, request, now);

        match self.encode(&outcome.records, is_atomic) {
            Ok(entries) => {
                let mut outcome = self.apply(occasion, outcome, &entries, is_atomic, now);
                if answers_at_once {
                    self.answer_at_once(&mut outcome, now);
                } else if outcome.records.is_empty() {
                    self.prove_leadership(&outcome, now)?;
                }
                self.keep_until_commit(outcome, now);
            }
            Err(reason) => {
                sometimes!("a request was refused because its records cannot be written");
                tracing::warn!(
                    %reason,
                    "a request to a coordinator is refused: its records cannot be written"
                );
                if let Some(answer) = self.waiting.remove(&token) {
                    let _ = answer.send(Err(ErrorCode::UnknownServerError));
                }

                // The core has changed in ways that only a new load can undo.
                if !only_writes {
                    return Err(LogError::Unavailable(reason));
                }
                self.show(occasion, Outcome::<R>::nothing(), now);
            }
        }

        if !is_atomic && let Some((position, _)) = self.kept.back_mut() {
            *position = self.position;
        }

        Ok(())
    }

    /// Lets the core do what is due at `now`.
    pub(crate) fn expire(&mut self, now: Now) -> Result<(), LogError> {
        while let Some(deadline) = self.core.next_deadline()
            && deadline <= now.monotonic
        {
            let outcome = self.core.expire(now);
            let made_progress =
                !outcome.records.is_empty() || self.core.next_deadline() != Some(deadline);
            if !verify!(made_progress, "nothing was due at a deadline") {
                // The state is not at rest. The caller drops it, and loads it again.
                return Ok(());
            }
            self.apply_own(Occasion::Deadline, outcome, now)?;
        }

        self.show(Some(Occasion::Rest), Outcome::<R>::nothing(), now);
        Ok(())
    }

    /// Appends the records of all decisions since the last call.
    pub(crate) async fn append(&mut self, log: &dyn Log) -> Result<(), LogError> {
        if self.position == self.unappended {
            return Ok(());
        }

        always!(
            self.unappended < self.position,
            "the core is never behind the log"
        );

        let batches = std::mem::replace(&mut self.batches, Batches::new(self.settings.compression));
        let base = log.append(batches.finish()).await?;
        if base != self.unappended {
            sometimes!("something else wrote to the log of a coordinator");
            if let Some(shadow) = &self.shadow {
                shadow.show(CoordinatorStep::Displaced);
            }
            return Err(LogError::Unavailable(format!(
                "other records were written to the partition before offset {base}"
            )));
        }

        self.unappended = self.position;
        if let Some(shadow) = &self.shadow {
            shadow.show(CoordinatorStep::Appended(self.position));
        }
        Ok(())
    }

    /// Sends the replies and starts the jobs whose records are committed.
    pub(crate) fn release(&mut self, log: &dyn Log, now: Instant) -> Result<(), LogError> {
        always!(
            self.unappended == self.position,
            "all records are appended, so the high watermark counts these and no others"
        );

        let committed = log.committed()?;
        expensive!(
            committed >= self.committed,
            "L6: the high watermark fell from {} within one leader epoch",
            self.committed
        );
        self.committed = committed;
        R::set_high_watermark(&mut self.core, committed);
        while let Some(first) = self
            .replies
            .pop_front_if(|first| first.position <= committed)
        {
            // the caller may have stopped waiting
            let _ = first.answer.send(Ok(first.reply));
        }

        while let Some(late) = self.replies.pop_front_if(|first| first.deadline <= now) {
            sometimes!("a reply of a coordinator waited too long for the commit");
            let _ = late.answer.send(Err(ErrorCode::CoordinatorNotAvailable));
        }

        while let Some((_, job)) = self
            .jobs
            .pop_front_if(|(position, _)| *position <= committed)
        {
            self.rules.start(job, &self.coordinator);
        }

        while self
            .kept
            .pop_front_if(|(position, _)| *position <= committed)
            .is_some()
        {}

        Ok(())
    }

    /// Drops the state and refuses all waiting requests with `NOT_COORDINATOR`: it is unknown
    /// whether they take effect. Returns those that must not get lost.
    pub(crate) fn resign(self) -> impl DoubleEndedIterator<Item = Request<R>> {
        let replies = self.replies.into_iter().map(|pending| pending.answer);
        let waiting: Vec<Sender<R>> = replies.chain(self.waiting.into_values()).collect();
        sometimes!(
            "a coordinator dropped its state with requests waiting",
            !waiting.is_empty()
        );
        for answer in waiting {
            let _ = answer.send(Err(ErrorCode::NotCoordinator));
        }
        self.kept.into_iter().map(|(_, request)| request)
    }

    fn encode(&self, records: &[Record<R>], is_atomic: bool) -> Result<Vec<Entry>, String> {
        let too_large = || "its records are too large for a batch".to_owned();
        let mut entries = Vec::new();
        let mut bytes = 0;
        for record in records {
            let entry = self.rules.encode(record)?;
            bytes += entry_size(&entry);
            entries.push(entry);

            // each record repeats its key, so the records can be thousands of times larger than the
            // request
            if is_atomic && bytes > DECISION_BYTES_MAX {
                return Err(too_large());
            }
        }

        check_size(&entries, is_atomic).map_err(|_| too_large())?;
        Ok(entries)
    }

    /// Applies a decision that no request asked for.
    fn apply_own(
        &mut self,
        occasion: Occasion<Request<R>>,
        outcome: Outcome<R>,
        now: Now,
    ) -> Result<(), LogError> {
        let entries = self
            .encode(&outcome.records, false)
            .map_err(LogError::Unavailable)?;
        let outcome = self.apply(Some(occasion), outcome, &entries, false, now);
        self.keep_until_commit(outcome, now);
        Ok(())
    }

    /// Applies the records of `outcome`, and gives it back. Only the simulator needs the `occasion`.
    fn apply(
        &mut self,
        occasion: Option<Occasion<Request<R>>>,
        outcome: Outcome<R>,
        entries: &[Entry],
        is_atomic: bool,
        now: Now,
    ) -> Outcome<R> {
        always!(
            entries.len() == outcome.records.len(),
            "each record takes one offset of the log"
        );

        if let Some(shadow) = &mut self.shadow {
            shadow.follow(self.position, entries);
        }
        for record in &outcome.records {
            self.core.apply(record, self.position);
            self.position = self.position.next();
        }
        self.batches.add(entries, is_atomic, now.wall);

        self.show(occasion, outcome, now)
    }

    /// Shows the simulator a decision whose records are applied, and gives its outcome back.
    fn show(
        &self,
        occasion: Option<Occasion<Request<R>>>,
        outcome: Outcome<R>,
        now: Now,
    ) -> Outcome<R> {
        let Some((shadow, occasion)) = self.shadow.as_ref().zip(occasion) else {
            return outcome;
        };
        let is_committed = self.position <= self.committed;
        shadow.show_decision(&self.core, occasion, now, is_committed, outcome)
    }

    /// Gives the replies of `outcome` a record to wait for, if one of them is final.
    fn prove_leadership(&mut self, outcome: &Outcome<R>, now: Now) -> Result<(), LogError> {
        let mut replies = outcome.replies.iter();
        let Some(record) = replies.find_map(|(_, reply)| R::proof_of_leadership(reply)) else {
            return Ok(());
        };

        sometimes!("a coordinator proved that it leads before a final error");
        let mut proof = Outcome::<R>::nothing();
        proof.records.push(record);
        let entries = self
            .encode(&proof.records, false)
            .map_err(LogError::Unavailable)?;
        _ = self.apply(None, proof, &entries, false, now);
        Ok(())
    }

    /// Takes the replies out of `outcome`. They still wait for `release`, which checks that this node
    /// leads.
    fn answer_at_once(&mut self, outcome: &mut Outcome<R>, now: Now) {
        always!(outcome.records.is_empty(), "a read writes nothing");
        for (token, reply) in outcome.replies.drain(..) {
            if let Some(answer) = self.waiting.remove(&token) {
                self.replies.push_front(PendingReply {
                    position: Offset::ZERO,
                    deadline: now.monotonic,
                    reply,
                    answer,
                });
            }
        }
    }

    /// Keeps the replies and the jobs of a decision until its records are committed.
    fn keep_until_commit(&mut self, outcome: Outcome<R>, now: Now) {
        let deadline = now.monotonic.after(self.settings.commit_timeout);
        for (token, reply) in outcome.replies {
            // requests that need no reply have no sender
            if let Some(answer) = self.waiting.remove(&token) {
                self.replies.push_back(PendingReply {
                    position: self.position,
                    deadline,
                    reply,
                    answer,
                });
            }
        }

        for job in outcome.jobs {
            self.jobs.push_back((self.position, job));
        }
    }
}
