//! Runs a core over its topic: read to the end, decide, append, read back, reply.
//!
//! Every future here may be dropped. The state follows only what was read, and an abandoned append
//! either lands at the offset for which it was decided or is refused.

use std::time::Duration;

use milena_access::{Caller, Denial};
use milena_client::{Fetched, OffsetSpec, Record};
use milena_probe::{always, audit, reachable};
use milena_runtime::Runtime;
use milena_runtime::sync::Mutex;
use milena_types::{ErrorCode, Offset, TopicId};

use crate::call::{Call, Decision, Entry};
use crate::error::{ApiError, Code};
use crate::machine::Core;
use crate::topic::{Topic, TopicError};

/// How long a request waits for the end of the topic before it is answered from memory, if it can
/// be.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The time limit of a request that needs the brokers.
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);
/// How often permissions are asked for while other writers change what a request needs.
const PERMISSION_ATTEMPTS: u32 = 3;
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

pub(crate) struct Store<C> {
    runtime: Runtime,
    topic: Topic,
    state: Mutex<State<C>>,
    new_core: Box<dyn Fn() -> C + Send + Sync>,
    /// Keeps the requests of this instance from competing for an offset.
    writer: Mutex<()>,
}

struct State<C> {
    core: C,
    /// `None` until the topic is prepared.
    topic_id: Option<TopicId>,
    /// The offset after the last applied record.
    position: Offset,
    health: Health,
    /// The number of records that the core could not apply.
    skipped: u64,
}

/// How reading the topic goes.
pub(crate) struct Progress {
    pub is_caught_up: bool,
    pub skipped: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Health {
    /// The topic has never been read to its end.
    Loading,
    Current,
    /// The last attempt to read to the end failed.
    Behind,
}

impl From<TopicError> for ApiError {
    fn from(error: TopicError) -> ApiError {
        let code = match &error {
            TopicError::Client(error) if error.code() == Some(ErrorCode::MessageTooLarge) => {
                Code::TooLarge
            }
            _ => Code::Store,
        };
        code.with(format!("Error in the registry's store: {error}"))
    }
}

impl From<Denial> for ApiError {
    fn from(denial: Denial) -> ApiError {
        let code = match denial {
            Denial::Unauthenticated => Code::Unauthorized,
            Denial::Forbidden(_) => Code::Forbidden,
            Denial::Unavailable(_) => Code::Unavailable,
        };
        code.with(denial.to_string())
    }
}

impl<C: Core> Store<C> {
    pub fn new(
        runtime: &Runtime,
        topic: Topic,
        new_core: impl Fn() -> C + Send + Sync + 'static,
    ) -> Store<C> {
        let state = State {
            core: new_core(),
            topic_id: None,
            position: Offset::ZERO,
            health: Health::Loading,
            skipped: 0,
        };
        Store {
            runtime: runtime.clone(),
            topic,
            state: Mutex::new(state),
            new_core: Box::new(new_core),
            writer: Mutex::new(()),
        }
    }

    /// What `look` finds in the core as it is now. It asks no broker.
    pub async fn inspect<R>(&self, look: impl FnOnce(&C) -> R) -> (R, Progress) {
        let state = self.state.lock().await;
        let progress = Progress {
            is_caught_up: state.health == Health::Current,
            skipped: state.skipped,
        };
        (look(&state.core), progress)
    }

    /// Answers with the permissions of `caller`, and writes changes and denials to the audit log.
    pub async fn answer_to(&self, caller: &Caller, mut call: Call) -> Result<Decision, ApiError> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            if caller.is_limited() {
                let rule = self.state.lock().await.core.rule(&call);
                call.grants = caller.grants(rule.needs()).await?;
                call.is_last_attempt = attempts == PERMISSION_ATTEMPTS;
            }

            match self.answer(&call).await {
                Err(error) if error.code == Code::Undecided => {
                    reachable!("registry: a request needs other permissions than were asked for");
                }
                Err(error) if error.code == Code::Forbidden => {
                    return Err(caller.forbid(error.message).into());
                }
                Ok(decision) if !decision.records.is_empty() => {
                    caller.audit(format_args!("stored in topic {}", self.topic.name()));
                    return Ok(decision);
                }
                answer => return answer,
            }
        }
    }

    async fn answer(&self, call: &Call) -> Result<Decision, ApiError> {
        let health = self.try_catch_up().await;

        // Answer from memory if nothing must be written.
        let mut decided = None;
        if health != Health::Loading {
            let state = self.state.lock().await;
            match state.core.decide_if_allowed(call) {
                Ok(decision) if decision.records.is_empty() => return Ok(decision),
                Ok(decision) if health == Health::Current => {
                    decided = Some((state.position, decision))
                }
                Err(error) if health == Health::Current => return Err(error),
                // Serialisers probe paths that are not served, and must not stall on that in an
                // outage.
                Err(error) if error.code == Code::NotFound => return Err(error),
                // The state may be old, and clients take "not found" as final. So the request is
                // decided again at the end of the topic.
                _ => {}
            }
        }

        match self
            .runtime
            .timeout(WRITE_TIMEOUT, self.commit(call, decided))
            .await
        {
            Ok(result) => result,
            Err(_) => Err(Code::TimedOut.with(format!(
                "Topic {} is not available; a change may still take effect",
                self.topic.name()
            ))),
        }
    }

    /// Catches up for a request, and returns the health after that. It does not wait for brokers
    /// that were already unavailable.
    async fn try_catch_up(&self) -> Health {
        let health = self.state.lock().await.health;
        if health != Health::Current {
            return health;
        }

        let in_time = self.runtime.timeout(READ_TIMEOUT, self.catch_up()).await;
        if in_time.is_ok_and(|caught_up| caught_up.is_ok()) {
            return Health::Current;
        }

        reachable!("registry: a request cannot read the topic to its end");
        self.state.lock().await.health = Health::Behind;
        Health::Behind
    }

    /// Decides again until a decision is stored. `decided` was made when the topic ended at that
    /// offset.
    async fn commit(
        &self,
        call: &Call,
        mut decided: Option<(Offset, Decision)>,
    ) -> Result<Decision, ApiError> {
        let _turn = self.writer.lock().await;
        loop {
            if decided.is_none() {
                self.catch_up().await?;
            }

            let (end, decision) = {
                let state = self.state.lock().await;
                match decided.take() {
                    Some((end, decision)) if end == state.position => (end, decision),
                    _ => (state.position, state.core.decide_if_allowed(call)?),
                }
            };
            if decision.records.is_empty() {
                return Ok(decision);
            }

            let is_stored = self.append(end, &decision.records, call).await?;
            if is_stored {
                return Ok(decision);
            }
            reachable!("registry: another writer has taken the offset");
        }
    }

    /// Appends `records`, and returns whether they are committed at `end`. If not, another writer's
    /// are.
    async fn append(
        &self,
        end: Offset,
        records: &[Entry],
        call: &Call,
    ) -> Result<bool, TopicError> {
        always!(!records.is_empty());

        loop {
            // An offer that fails may still have landed, and one that succeeds may have lost. Only
            // the read tells.
            if let Err(error) = self.topic.offer(end, records, call.now).await
                && !error.is_retriable()
            {
                return Err(error.into());
            }

            let fetched = self.read(end).await?;
            if fetched.next_offset > end {
                let stored = fetched.records.iter().take(records.len()).map(entry);
                return Ok(stored.eq(records.iter().cloned()));
            }

            reachable!("registry: an offered batch is not in the topic yet");
            self.runtime.sleep(RETRY_BACKOFF).await;
        }
    }

    /// Applies everything that was committed before this call.
    pub async fn catch_up(&self) -> Result<(), TopicError> {
        if self.state.lock().await.topic_id.is_none() {
            let (id, start) = self.topic.prepare().await?;
            let mut state = self.state.lock().await;
            // Another request may have prepared the topic meanwhile.
            if state.topic_id.is_none() {
                state.topic_id = Some(id);
                state.position = start;
            }
        }

        while !self.read_to_end().await? {
            self.start_over().await?;
        }

        self.state.lock().await.health = Health::Current;
        Ok(())
    }

    /// Returns false if the topic is not the one that was applied so far.
    async fn read_to_end(&self) -> Result<bool, TopicError> {
        let mut position = self.state.lock().await.position;
        let end = self.topic.offset(OffsetSpec::Latest).await?;
        if end < position {
            return Ok(false);
        }

        loop {
            let id = self.topic.info().await?.id;
            if self.state.lock().await.topic_id != Some(id) {
                return Ok(false);
            }
            if position >= end {
                return Ok(true);
            }
            self.read(position).await?;
            position = self.state.lock().await.position;
        }
    }

    /// Forgets the state if a mirror has replaced the topic. With any other new topic, the registry
    /// would give the ids of its schemas away again.
    async fn start_over(&self) -> Result<(), TopicError> {
        let known = self.state.lock().await.topic_id;
        let copy = self.topic.as_copy().await?;
        let Some((id, start)) = copy.filter(|(id, _)| Some(*id) != known) else {
            return Err(self.topic.unusable(
                "was replaced or lost records: restore it and restart the registry".into(),
            ));
        };

        let mut state = self.state.lock().await;
        if state.topic_id == known {
            tracing::warn!(
                "a mirror has replaced topic {}, which is loaded again",
                self.topic.name()
            );
            *state = State {
                core: (self.new_core)(),
                topic_id: Some(id),
                position: start,
                health: Health::Loading,
                skipped: 0,
            };
        }
        Ok(())
    }

    /// Catches up without a request, so that no tombstone expires unseen and the end of an outage
    /// is noticed.
    pub async fn follow(&self) {
        let health = self.state.lock().await.health;
        if health != Health::Loading
            && let Err(error) = self.catch_up().await
        {
            if health == Health::Current {
                tracing::warn!("the registry answers from memory and refuses changes: {error}");
            }
            self.state.lock().await.health = Health::Behind;
        }
    }

    /// Reads from `offset`, and applies what is new.
    async fn read(&self, offset: Offset) -> Result<Fetched, TopicError> {
        let id_before = self.topic.info().await?.id;
        let fetched = self.topic.read(offset).await?;
        let id = self.topic.info().await?.id;

        let mut state = self.state.lock().await;
        let position = state.position;

        // The topic was replaced during this read, or since its offset was chosen.
        if id != id_before || state.topic_id != Some(id) || offset > position {
            return Ok(fetched);
        }

        for record in &fetched.records {
            if record.offset < position {
                continue;
            }
            if let Err(reason) = state.core.apply(&entry(record), record.timestamp) {
                state.skipped += 1;
                tracing::warn!(
                    "skipped offset {} of topic {}: {reason}",
                    record.offset,
                    self.topic.name()
                );
            }
        }

        state.position = position.max(fetched.next_offset);
        audit!(&state.core.digest(), (state.topic_id, state.position));
        Ok(fetched)
    }
}

fn entry(record: &Record) -> Entry {
    Entry {
        key: record.key.clone().unwrap_or_default(),
        value: record.value.clone(),
    }
}
