//! The share session with one broker. It has one request in flight at a time, because each request
//! carries the next epoch.
//!
//! The session has a connection of its own. A broker releases the records of a session when its
//! connection closes, so after an error of the session the connection is closed too. Then both
//! sides agree that the consumer holds nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_probe::reachable;
use milena_rpc::{RpcClient, RpcConfig, RpcError};
use milena_runtime::select;
use milena_types::{ErrorCode, Instant, NodeId, PartitionIndex, TopicIdPartition};
use milena_wire::Str;
use milena_wire::messages::share_acknowledge_request::ShareAcknowledgeRequest;
use milena_wire::messages::share_fetch_request::ShareFetchRequest;
use milena_wire::messages::share_fetch_response::ShareFetchableTopicResponse;

use super::ledger::{Class, Kind, LockTime, Outgoing};
use super::{Failures, Inner, Route, State, acquired, requests};
use crate::groups::check;
use crate::{ClientError, HostPort};

/// The epochs of requests that open and close a session.
const OPEN: i32 = 0;
const CLOSE: i32 = -1;

/// How long a fetch waits for records while the consumer holds others. Their acknowledgements wait
/// behind the fetch, and with order per key the next records wait for those acknowledgements.
const WAIT_WHILE_HOLDING: Duration = Duration::from_millis(20);

/// The result of the acknowledgements of each partition in a response.
type Results = BTreeMap<TopicIdPartition, Result<(), ClientError>>;

/// What a session does next.
enum Step {
    Connect(HostPort),
    Fetch(Fetch),
    Acknowledge(Outgoing),
    /// Closes the session with its last acknowledgements.
    Close(Outgoing),
    /// Ends the task.
    Stop,
}

struct Fetch {
    route: Arc<Route>,
    max_records: usize,
    max_wait: Duration,
    outgoing: Outgoing,
}

struct Session {
    inner: Arc<Inner>,
    broker: NodeId,
    connection: Option<RpcClient>,
    /// The epoch of the next request.
    epoch: i32,
    /// The partitions that the broker has in the session.
    partitions: BTreeSet<TopicIdPartition>,
    failures: Failures,
    /// Fetches pause until then after an error or while throttled. Acknowledgements do not.
    paused_until: Instant,
}

/// Fetches from `broker` and acknowledges to it until the consumer is closed.
pub(super) async fn run(inner: Arc<Inner>, broker: NodeId) {
    let mut session = Session {
        inner,
        broker,
        connection: None,
        epoch: OPEN,
        partitions: BTreeSet::new(),
        failures: Failures::default(),
        paused_until: Instant::default(),
    };

    loop {
        let result = match session.next_step().await {
            Ok(Step::Connect(address)) => session.connect(&address).await,
            Ok(Step::Fetch(fetch)) => session.fetch(fetch).await,
            Ok(Step::Acknowledge(outgoing)) => session.acknowledge(session.epoch, outgoing).await,
            Ok(Step::Close(outgoing)) => {
                let closed = session.acknowledge(CLOSE, outgoing).await;
                session.reset();
                closed
            }
            Ok(Step::Stop) => break,
            Err(error) => Err(error),
        };

        if let Err(error) = result {
            if session.epoch != OPEN {
                reachable!("a share consumer loses a session");
            }
            session.reset();
            session.pause_after(error);
        }
    }

    let inner = &session.inner;
    inner
        .state
        .with(|state| state.sessions.remove(&broker))
        .await;
    inner.changed.raise();
}

impl Session {
    /// Waits until there is something to do. Fails if the connection breaks meanwhile.
    async fn next_step(&self) -> Result<Step, ClientError> {
        let inner = &self.inner;
        let runtime = &inner.client.runtime;

        loop {
            let is_paused = runtime.clock.now() < self.paused_until;
            let mut step = None;
            let has_step = || {
                let now = runtime.clock.now();
                step = inner
                    .state
                    .with_now(|state| self.decide(state, is_paused, now));
                step.is_some()
            };

            select! {
                error = self.until_broken() => return Err(error.into()),
                () = inner.work.until(has_step) => {}
                () = runtime.sleep_until(self.paused_until), if is_paused => {}
            }
            if let Some(step) = step {
                return Ok(step);
            }
        }
    }

    async fn until_broken(&self) -> RpcError {
        let Some(connection) = &self.connection else {
            return std::future::pending().await;
        };

        connection.until_broken().await;
        connection
            .broken()
            .unwrap_or_else(|| RpcError::Disconnected {
                reason: "the connection was closed".to_owned(),
            })
    }

    fn decide(&self, state: &mut State, is_paused: bool, now: Instant) -> Option<Step> {
        let route = state.routes.get(&self.broker).cloned();
        let is_open = self.epoch != OPEN;

        // Records are fetched only for an application that waits. Locks on records that were
        // fetched ahead would run out in the consumer, while other members have nothing to do.
        let wanted = state
            .wanted
            .filter(|_| !is_paused && !state.is_closing && !state.ledger.has_records());

        if self.connection.is_none() && !state.is_closing {
            let route = route.filter(|_| wanted.is_some())?;
            return Some(Step::Connect(route.address.clone()));
        }

        let outgoing = state.ledger.outgoing(self.broker, now);
        if outgoing.class != Class::default() {
            return Some(Step::Acknowledge(outgoing));
        }

        let holds_records = state.ledger.holds(self.broker);
        if is_open && (state.is_closing || (route.is_none() && !holds_records)) {
            return Some(Step::Close(outgoing));
        }
        if state.is_closing {
            return Some(Step::Stop);
        }

        // A fetch adds each partition that it names to the session, so it cannot carry
        // acknowledgements for a partition that is not assigned any more.
        let has_acknowledgements = !outgoing.entries.is_empty();
        if let Some(route) = route
            && let Some(max_records) = wanted
            && (outgoing.entries.iter()).all(|entry| route.names.contains_key(&entry.partition))
        {
            let mut max_wait = self.inner.config.max_wait;
            if holds_records || has_acknowledgements {
                max_wait = max_wait.min(WAIT_WHILE_HOLDING);
            }
            return Some(Step::Fetch(Fetch {
                route,
                max_records,
                max_wait,
                outgoing,
            }));
        }

        has_acknowledgements.then_some(Step::Acknowledge(outgoing))
    }

    async fn connect(&mut self, address: &HostPort) -> Result<(), ClientError> {
        let inner = &self.inner;
        let settings = &inner.client.config;
        let config = RpcConfig {
            connect_timeout: settings.connect_timeout,
            request_timeout: (settings.request_timeout).saturating_add(inner.config.max_wait),
            lane: settings.lane,
            ..RpcConfig::new(&settings.client_id)
        };

        let connecting = inner.client.connect(address, config);
        select! {
            () = inner.until_closing() => {}
            connection = connecting => self.connection = Some(connection?),
        }
        Ok(())
    }

    async fn fetch(&mut self, fetch: Fetch) -> Result<(), ClientError> {
        let config = &self.inner.config;
        let partitions: BTreeSet<TopicIdPartition> = fetch.route.names.keys().copied().collect();
        let forgotten: Vec<_> = self.partitions.difference(&partitions).copied().collect();
        let max_records = i32::try_from(fetch.max_records).unwrap_or(i32::MAX);
        let request = ShareFetchRequest {
            group_id: Some(Str::copy_from(&config.group)),
            member_id: Some(Str::copy_from(&self.inner.member_id)),
            share_session_epoch: self.epoch,
            max_wait_ms: i32::try_from(fetch.max_wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: 1,
            max_bytes: config.max_bytes,
            max_records,
            batch_size: max_records,
            share_acquire_mode: config.acquire_mode.to_wire(),
            topics: requests::fetch_topics(&partitions, &fetch.outgoing.entries),
            forgotten_topics_data: requests::forgotten_topics(&forgotten),
            ..Default::default()
        };

        let sent = self.now();
        let answer = self.call(&request).await.and_then(|reply| {
            self.check(reply.error_code, reply.error_message.as_ref())?;
            Ok(reply)
        });
        let reply = match answer {
            Ok(reply) => reply,
            Err(error) => return Err(self.fail(fetch.outgoing, error)),
        };
        self.advance_epoch();
        self.partitions = partitions;

        let mut results = Results::new();
        for topic in &reply.responses {
            for data in &topic.partitions {
                let id = TopicIdPartition {
                    topic_id: topic.topic_id,
                    partition: PartitionIndex(data.partition_index),
                };
                let message = data.acknowledge_error_message.as_ref();
                results.insert(id, self.check(data.acknowledge_error_code, message));
            }
        }

        let time = self.lock_time(sent, reply.acquisition_lock_timeout_ms);
        self.answer(fetch.outgoing, &results, time);
        self.receive(&fetch.route, reply.responses, time);

        let throttle = Duration::from_millis(u64::try_from(reply.throttle_time_ms).unwrap_or(0));
        self.paused_until = self.paused_until.max(time.received.after(throttle));
        Ok(())
    }

    /// Hands the acquired records to the application, and reacts to the errors of partitions.
    fn receive(&mut self, route: &Route, topics: Vec<ShareFetchableTopicResponse>, time: LockTime) {
        let mut fetched = Vec::new();
        let mut errors = Vec::new();
        for topic in topics {
            for data in topic.partitions {
                let id = TopicIdPartition {
                    topic_id: topic.topic_id,
                    partition: PartitionIndex(data.partition_index),
                };
                let Some(name) = route.names.get(&id) else {
                    continue;
                };

                let what = || format!("fetching {name} for group {:?}", self.inner.config.group);
                errors.extend(check(what, data.error_code, data.error_message.as_ref()).err());

                let batches = data.records.into_bytes().unwrap_or_default();
                let mut acquired = acquired::read(batches, data.acquired_records);
                if let Some(damage) = acquired.damage.take() {
                    errors.push(ClientError::Batch(format!("{name}: {damage}")));
                }
                fetched.push((id, name, acquired));
            }
        }

        let has_records = fetched
            .iter()
            .any(|(_, _, acquired)| !acquired.records.is_empty());
        self.inner.state.with_now(|state| {
            for (id, name, acquired) in fetched {
                state.ledger.add(self.broker, (id, name), acquired, time);
            }
        });
        if has_records {
            self.inner.available.raise();
        }

        if has_records || errors.is_empty() {
            self.failures = Failures::default();
        }
        for error in errors {
            self.pause_after(error);
        }
        // One partition that fails must not slow down the others.
        if has_records {
            self.paused_until = Instant::default();
        }
    }

    async fn acknowledge(&mut self, epoch: i32, outgoing: Outgoing) -> Result<(), ClientError> {
        let request = ShareAcknowledgeRequest {
            group_id: Some(Str::copy_from(&self.inner.config.group)),
            member_id: Some(Str::copy_from(&self.inner.member_id)),
            share_session_epoch: epoch,
            is_renew_ack: outgoing.class.is_renewal,
            topics: requests::acknowledge_topics(&outgoing.entries),
            ..Default::default()
        };

        let sent = self.now();
        let answer = self.call(&request).await.and_then(|reply| {
            self.check(reply.error_code, reply.error_message.as_ref())?;
            Ok(reply)
        });
        let reply = match answer {
            Ok(reply) => reply,
            // The broker is too old for renewals. Nothing was sent, so the session goes on.
            Err(error @ ClientError::Rpc(RpcError::Encode(_))) => {
                self.fail(outgoing, error);
                return Ok(());
            }
            Err(error) => return Err(self.fail(outgoing, error)),
        };
        self.advance_epoch();

        let mut results = Results::new();
        for topic in &reply.responses {
            for data in &topic.partitions {
                let id = TopicIdPartition {
                    topic_id: topic.topic_id,
                    partition: PartitionIndex(data.partition_index),
                };
                results.insert(id, self.check(data.error_code, data.error_message.as_ref()));
            }
        }

        let time = self.lock_time(sent, reply.acquisition_lock_timeout_ms);
        self.answer(outgoing, &results, time);
        Ok(())
    }

    async fn call<R: milena_wire::Request>(&self, request: &R) -> Result<R::Response, ClientError> {
        let connection = self.connection.as_ref();
        let connection = connection.expect("a session connects before its first request");
        Ok(connection.call(request).await?)
    }

    /// Gives each acknowledgement the result of its partition.
    fn answer(&self, outgoing: Outgoing, results: &Results, time: LockTime) {
        self.inner.state.with_now(|state| {
            for entry in outgoing.entries {
                let result = match results.get(&entry.partition) {
                    Some(result) => result.clone(),
                    None => Err(ClientError::Incomplete("an acknowledgement".to_owned())),
                };

                match &result {
                    Ok(()) if entry.kind == Kind::Renew => state.ledger.renewed(&entry, time),
                    Err(error) if error.code() == Some(ErrorCode::InvalidRecordState) => {
                        reachable!("a share consumer acknowledges too late");
                    }
                    _ => {}
                }
                state
                    .ledger
                    .answer(entry, result.map_err(requests::failure));
            }
        });
    }

    /// Gives each acknowledgement the `error` of the whole request, and returns that error.
    fn fail(&self, outgoing: Outgoing, error: ClientError) -> ClientError {
        let failure = requests::failure(error.clone());
        self.inner.state.with_now(|state| {
            for entry in outgoing.entries {
                state.ledger.answer(entry, Err(failure.clone()));
            }
        });
        error
    }

    /// Closes the connection and forgets the session with its records.
    fn reset(&mut self) {
        self.connection = None;
        self.epoch = OPEN;
        self.partitions.clear();

        let inner = &self.inner;
        inner.state.with_now(|state| state.ledger.lose(self.broker));
        // Other sessions may have waited for the application to take those records.
        inner.work.raise();
    }

    fn pause_after(&mut self, error: ClientError) {
        if error.is_stale_metadata() {
            self.inner
                .state
                .with_now(|state| state.are_routes_stale = true);
            self.inner.changed.raise();
        }
        self.paused_until = self.failures.add(&self.inner, error);
    }

    fn advance_epoch(&mut self) {
        self.epoch = self.epoch.checked_add(1).unwrap_or(1);
    }

    fn check(&self, code: i16, message: Option<&Str>) -> Result<(), ClientError> {
        let group = &self.inner.config.group;
        let what = || {
            format!(
                "a request of share group {group:?} to broker {}",
                self.broker
            )
        };
        check(what, code, message)
    }

    fn lock_time(&self, sent: Instant, timeout_ms: i32) -> LockTime {
        LockTime {
            sent,
            received: self.now(),
            duration: Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0)),
        }
    }

    fn now(&self) -> Instant {
        self.inner.client.runtime.clock.now()
    }
}
