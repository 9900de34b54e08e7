//! Runs the membership of a consumer: sends its requests, shows changes to the application, and
//! commits. Every request has a task of its own, so heartbeats never wait for a rebalance or the
//! application.

use std::sync::Arc;
use std::time::Duration;

use milena_probe::{always, reachable};
use milena_rpc::RpcClient;
use milena_runtime::sync::mpsc;
use milena_types::{ErrorCode, Instant, TopicName};

use super::answer::Answer;
use super::commits::{self, What};
use super::inbox::{Selection, UpTo};
use super::membership::{Action, Event, Membership, Protocol, Settings, Standing};
use super::partition::Start;
use super::reconciler::Reconciler;
use super::{Close, GroupProtocol, Inner, Subscription, requests};
use crate::{ClientError, ConsumerError};

/// The capacity of the queue of answers. The driver takes them at once.
const ANSWERS_MAX: usize = 16;
/// How often the leader looks for subscribed topics that do not exist yet.
const MISSING_TOPICS_INTERVAL: Duration = Duration::from_secs(1);
/// The longest time without a look at the clock, for a consumer that has nothing to do.
const IDLE_MAX: Duration = Duration::from_secs(3600);

/// How far the consumer has left its group.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Leaving {
    No,
    /// The last commit is in progress. The consumer waits for it until this time.
    Committing(Instant),
    /// The coordinator was asked to remove the member. The consumer waits for the answer until this
    /// time.
    Requested(Instant),
}

/// The part of `Control` that the driver acts on.
struct Commands {
    changes: u64,
    subscription: Subscription,
    close: Option<Close>,
    refused: Option<(i32, ErrorCode)>,
}

struct Driver {
    inner: Arc<Inner>,
    membership: Box<dyn Protocol>,
    answers: mpsc::Sender<Answer>,
    /// The connection on which the member joins. The coordinator answers JoinGroup after minutes,
    /// so no other request may wait behind it.
    join_connection: Option<RpcClient>,
    subscription: Subscription,
    /// The number of changes of the subscription that the driver has seen.
    changes: u64,
    leaving: Leaving,
    /// The requests to leave that have no answer.
    leave_requests: usize,
    /// When the next automatic commit is due.
    commit_at: Instant,
    /// When the leader next counts the partitions of the group's topics.
    count_at: Instant,
    /// When the topics that the subscription matches are next listed.
    list_at: Instant,
    /// The number of subscribed topics that do not exist.
    missing_topics: usize,
    /// Whether the consumer has tried to reach the cluster.
    has_looked_for_brokers: bool,
    // Each of these is set while the task for that work is running.
    is_committing: bool,
    is_committing_revoked: bool,
    is_refreshing: bool,
    is_listing: bool,
}

/// Runs until the consumer is closed.
pub(super) async fn run(inner: Arc<Inner>) {
    let (sender, mut answers) = mpsc::channel(ANSWERS_MAX);
    let mut driver = Driver::new(inner.clone(), sender);
    loop {
        let now = inner.client.runtime.clock.now();
        driver.follow_application(now).await;
        driver.on_time(now).await;
        if driver.finish_leaving(now).await || inner.control.with(|control| control.is_closed).await
        {
            break;
        }

        let deadline = driver.deadline(now).await;
        milena_runtime::select! {
            Some(answer) = answers.recv() => driver.on_answer(answer).await,
            () = inner.changed.notified() => {}
            () = inner.client.runtime.sleep_until(deadline) => {}
        }
    }

    inner.end().await;
}

impl Driver {
    fn new(inner: Arc<Inner>, answers: mpsc::Sender<Answer>) -> Driver {
        let config = &inner.config;
        let client = &inner.client;
        let settings = Settings {
            group: config.group.clone().unwrap_or_default(),
            instance: config.instance.clone(),
            rack: client.config.rack.clone(),
            session_timeout: config.session_timeout,
            rebalance_timeout: config.max_poll_interval,
            heartbeat_interval: config.heartbeat_interval,
            retry_backoff: client.config.retry_backoff,
            retry_backoff_max: client.config.retry_backoff_max,
            assignors: config.assignors.clone(),
            is_cooperative: config.is_cooperative(),
        };

        let now = client.runtime.clock.now();
        let random = client.runtime.entropy.next_u64();
        let membership: Box<dyn Protocol> = match inner.protocol.clone() {
            GroupProtocol::Classic => Box::new(Membership::new(settings, random)),
            GroupProtocol::Consumer { assignor } => {
                Box::new(Reconciler::new(settings, assignor, random))
            }
        };

        Driver {
            membership,
            answers,
            join_connection: None,
            subscription: Subscription::Nothing,
            changes: 0,
            leaving: Leaving::No,
            leave_requests: 0,
            commit_at: now.after(config.auto_commit.unwrap_or_default()),
            count_at: now,
            list_at: now,
            missing_topics: 0,
            has_looked_for_brokers: false,
            is_committing: false,
            is_committing_revoked: false,
            is_refreshing: false,
            is_listing: false,
            inner,
        }
    }

    fn is_member(&self) -> bool {
        self.subscription.is_shared()
    }

    /// Does what the application has told the consumer since the last time.
    async fn follow_application(&mut self, now: Instant) {
        if self.leaving != Leaving::No {
            return;
        }

        let Commands {
            changes,
            subscription,
            close,
            refused,
        } = self
            .inner
            .control
            .with(|control| Commands {
                changes: control.changes,
                subscription: control.subscription.clone(),
                close: control.close,
                refused: control.refused.take(),
            })
            .await;

        if let Some((generation, code)) = refused {
            self.feed(Event::CommitRefused(generation, code)).await;
        }

        let is_new = changes != self.changes;
        self.changes = changes;
        let has_unsubscribed = is_new && matches!(subscription, Subscription::Nothing);
        if close.is_some() || has_unsubscribed {
            return self.begin_to_leave(close, now);
        }

        if !is_new {
            return;
        }

        if !self.has_looked_for_brokers {
            self.has_looked_for_brokers = true;
            self.look_for_brokers();
        }

        self.subscription = subscription;
        match &self.subscription {
            Subscription::Topics(topics) => self.feed(Event::Subscribed(topics.clone())).await,
            Subscription::Pattern(pattern) => {
                self.feed(Event::SubscribedToPattern(pattern.clone())).await
            }
            Subscription::Matching(_) => self.list_at = now,
            Subscription::Partitions | Subscription::Nothing => self.publish_standing().await,
        }

        self.inner
            .control
            .with(|control| control.done = changes)
            .await;
    }

    /// Commits, then leaves.
    fn begin_to_leave(&mut self, close: Option<Close>, now: Instant) {
        self.leaving = Leaving::Committing(now.after(self.inner.config.close_timeout));

        // The application may have dropped the consumer in the middle of its last record.
        let what = if close == Some(Close::Dropped) {
            What::Processed
        } else {
            What::Received
        };

        let commits = self.auto_commit_interval().is_some();
        let inner = self.inner.clone();
        self.start(async move {
            if !commits {
                return Answer::LastCommit(Ok(()));
            }
            Answer::LastCommit(commits::commit(&inner, what).await)
        });
    }

    /// `None` if the consumer does not commit automatically, or has no group to commit to.
    fn auto_commit_interval(&self) -> Option<Duration> {
        let config = &self.inner.config;
        config.group.as_ref().and(config.auto_commit)
    }

    /// Takes the steps of leaving the group that are due. Returns true if the consumer has left and
    /// is being closed, so that the driver ends.
    async fn finish_leaving(&mut self, now: Instant) -> bool {
        if let Leaving::Committing(until) = self.leaving
            && until <= now
        {
            let what = "committing before the consumer leaves".to_owned();
            let last = format!("no answer within {:?}", self.inner.config.close_timeout);
            reachable!("a consumer leaves without an answer to its last commit");
            self.leave(Err(ClientError::TimedOut { what, last }.into()))
                .await;
        }

        let Leaving::Requested(until) = self.leaving else {
            return false;
        };
        let awaits_coordinator = self.leave_requests > 0 && until > now;
        if awaits_coordinator {
            return false;
        }

        self.leaving = Leaving::No;
        self.subscription = Subscription::Nothing;
        let changes = self.changes;
        let is_closed = self
            .inner
            .control
            .with(|control| {
                control.done = changes;
                control.close.is_some()
            })
            .await;

        self.publish_standing().await;
        self.inner.progress.raise();
        self.inner.changed.notify_one();
        is_closed
    }

    /// Leaves the group after the last commit, whose result is `committed`.
    async fn leave(&mut self, committed: Result<(), ConsumerError>) {
        let Leaving::Committing(until) = self.leaving else {
            return;
        };

        if let Err(error) = committed {
            tracing::warn!("the last commit of a consumer failed: {error}");
            self.inner
                .control
                .with(|control| control.result = Some(error))
                .await;
        }

        self.leaving = Leaving::Requested(until);
        self.inner.inbox.with(|inbox| inbox.clear()).await;

        if self.is_member() {
            self.feed(Event::Leave("the consumer is being closed"))
                .await;
        }
    }

    /// Does everything that is due.
    async fn on_time(&mut self, now: Instant) {
        if self.leaving == Leaving::No && self.is_member() {
            let max = self.inner.config.max_poll_interval;
            let (overdue_at, is_released) = self
                .inner
                .inbox
                .with(|inbox| (inbox.overdue_at(max), inbox.is_released()))
                .await;

            let is_overdue = overdue_at.is_some_and(|deadline| deadline <= now);
            if is_overdue && !self.membership.has_left() {
                tracing::warn!(
                    "the application did not ask for records within max.poll.interval.ms \
                     ({max:?}), so the consumer leaves its group"
                );
                self.feed(Event::Overdue).await;
            } else if is_released && self.membership.is_releasing() && !self.is_committing_revoked {
                self.release().await;
            }

            self.list_matching_topics(now);
            self.count_watched_partitions(now).await;
        }

        self.commit_on_time(now).await;
        self.feed(Event::Timer).await;
    }

    /// The application has finished with the revoked partitions. Commits them before they go to
    /// other members.
    async fn release(&mut self) {
        self.is_committing_revoked = true;
        let has_revoked = self.inner.inbox.with(|inbox| inbox.has_revoked()).await;
        let commits = self.inner.config.auto_commit.is_some() && has_revoked;
        let inner = self.inner.clone();

        // The other members wait for this one, so the commit gets only half of the time.
        let api_timeout = inner.client.config.api_timeout;
        let max = inner.config.max_poll_interval.min(api_timeout) / 2;

        self.start(async move {
            if commits {
                let committing = commits::commit(&inner, What::Processed);
                match inner.client.runtime.timeout(max, committing).await {
                    Ok(Ok(())) => {}
                    Ok(Err(error)) => {
                        tracing::warn!("revoked partitions were not committed: {error}")
                    }
                    Err(_) => {
                        tracing::warn!("revoked partitions were not committed within {max:?}")
                    }
                }
            }

            Answer::Released
        });
    }

    async fn commit_on_time(&mut self, now: Instant) {
        let Some(interval) = self.auto_commit_interval() else {
            return;
        };

        if self.is_committing || self.leaving != Leaving::No || self.commit_at > now {
            return;
        }

        self.commit_at = now.after(interval);

        // The offsets of a consumer that is not a member expire. So it commits unchanged offsets
        // too, as Kafka's consumer does.
        let selection = if self.is_member() {
            Selection::Changed
        } else {
            Selection::All
        };
        let is_up_to_date = self
            .inner
            .inbox
            .with(|inbox| {
                inbox
                    .positions_to_commit(UpTo::Processed, selection)
                    .is_empty()
            })
            .await;
        if is_up_to_date {
            return;
        }

        self.is_committing = true;
        let inner = self.inner.clone();
        self.start(async move {
            if let Err(error) = commits::commit(&inner, What::Processed).await {
                tracing::warn!("an automatic commit failed: {error}");
            }
            Answer::Committed
        });
    }

    /// Looks for new topics that the subscription matches, if that is due.
    fn list_matching_topics(&mut self, now: Instant) {
        if let Subscription::Matching(matches) = &self.subscription
            && self.list_at <= now
            && !self.is_listing
        {
            self.is_listing = true;
            let inner = self.inner.clone();
            let matches = matches.clone();
            self.start(async move {
                Answer::Listed(requests::matching_topics(&inner, &*matches).await)
            });
        }
    }

    /// Lets the leader look for new partitions of the group's topics, if that is due.
    async fn count_watched_partitions(&mut self, now: Instant) {
        if self.count_at > now {
            return;
        }

        self.count_at = now.after(self.inner.config.heartbeat_interval);
        let Some(topics) = self.membership.watched().cloned() else {
            return;
        };

        let (counts, stale) = self.inner.client.partition_counts(&topics).await;
        let missing: Vec<&TopicName> = topics
            .iter()
            .filter(|topic| !counts.contains_key(*topic))
            .collect();
        if !missing.is_empty() {
            self.count_at = self.count_at.min(now.after(MISSING_TOPICS_INTERVAL));
        }

        if missing.len() != self.missing_topics {
            self.missing_topics = missing.len();
            tracing::warn!("topics of a subscription that do not exist: {missing:?}");
        }

        if stale.is_empty() {
            self.feed(Event::Counted(topics, counts)).await;
        } else if !self.is_refreshing {
            self.is_refreshing = true;
            let inner = self.inner.clone();
            self.start(async move {
                requests::refresh(&inner, &stale).await;
                Answer::Refreshed
            });
        }
    }

    async fn deadline(&self, now: Instant) -> Instant {
        let max = self.inner.config.max_poll_interval;
        let mut deadlines = vec![now.after(IDLE_MAX)];
        deadlines.extend(self.membership.next_deadline());

        if self.is_member() {
            deadlines.extend(self.inner.inbox.with(|inbox| inbox.overdue_at(max)).await);
            deadlines.push(self.count_at);
            if matches!(self.subscription, Subscription::Matching(_)) {
                deadlines.push(self.list_at);
            }
        }

        if self.inner.config.auto_commit.is_some()
            && !self.is_committing
            && !matches!(self.subscription, Subscription::Nothing)
        {
            deadlines.push(self.commit_at);
        }

        if let Leaving::Committing(until) | Leaving::Requested(until) = self.leaving {
            deadlines.push(until);
        }

        // Work that is overdue already waits for an answer, which wakes the driver.
        deadlines
            .into_iter()
            .filter(|deadline| *deadline > now)
            .min()
            .expect("one is in the future")
    }

    async fn on_answer(&mut self, answer: Answer) {
        match answer {
            Answer::Event(event) => self.feed(event).await,
            Answer::Joined(event, connection) => {
                self.join_connection = connection;
                self.feed(event).await;
            }
            Answer::Listed(topics) => {
                self.is_listing = false;
                let now = self.inner.client.runtime.clock.now();
                let config = &self.inner.client.config;
                self.list_at = now.after(match topics {
                    Some(_) => config.metadata_max_age,
                    None => config.retry_backoff_max,
                });

                let is_wanted = matches!(self.subscription, Subscription::Matching(_));
                if let Some(topics) = topics
                    && is_wanted
                    && self.leaving == Leaving::No
                {
                    self.feed(Event::Subscribed(topics)).await;
                }
            }
            Answer::Refreshed => {
                self.is_refreshing = false;
                let Some(topics) = self.membership.watched().cloned() else {
                    return;
                };
                let (counts, _) = self.inner.client.partition_counts(&topics).await;
                self.feed(Event::Counted(topics, counts)).await;
            }
            Answer::Released => {
                self.is_committing_revoked = false;
                self.inner.inbox.with(|inbox| inbox.remove_revoked()).await;

                // More may have happened in the meantime that the application must see first.
                if self.inner.inbox.with(|inbox| inbox.is_released()).await {
                    self.feed(Event::Released).await;
                }
            }
            Answer::Committed => self.is_committing = false,
            Answer::Unreachable(error) => {
                let now = self.inner.client.runtime.clock.now();
                self.inner
                    .inbox
                    .with(|inbox| inbox.warn(error.into(), now))
                    .await;
                self.inner.wake();
                self.look_for_brokers();
            }
            Answer::LastCommit(result) => self.leave(result).await,
            Answer::Left => {
                always!(
                    self.leave_requests > 0,
                    "each request to leave is answered once"
                );
                self.leave_requests -= 1;
            }
        }
    }

    /// Passes an event to the membership and does what it asks for.
    async fn feed(&mut self, event: Event) {
        let mut actions = Vec::new();
        self.membership
            .on_event(event, self.inner.client.runtime.now(), &mut actions);
        for action in actions {
            self.act(action).await;
        }
        self.publish_standing().await;
    }

    async fn act(&mut self, action: Action) {
        let inner = self.inner.clone();
        let now = inner.client.runtime.clock.now();

        match action {
            Action::Join(attempt, request) => {
                self.join_connection = None;
                // List the topics now, so that a new topic causes one rebalance, and not one for
                // each member that finds it.
                self.list_at = now;
                self.start(async move { requests::join(&inner, attempt, request).await });
            }
            Action::Count(topics) => {
                self.start(async move { Answer::Event(requests::count(&inner, topics).await) });
            }
            Action::Sync(attempt, request) => {
                let connection = self.join_connection.take();
                self.start(async move {
                    Answer::Event(requests::sync(&inner, connection, attempt, request).await)
                });
            }
            Action::Describe(attempt, group) => {
                self.start(async move {
                    Answer::Event(requests::describe(&inner, attempt, &group).await)
                });
            }
            Action::Heartbeat(request) => {
                self.start(
                    async move { Answer::Event(requests::heartbeat(&inner, request).await) },
                );
            }
            Action::Leave(request) => {
                self.leave_requests += 1;
                self.start(async move {
                    requests::leave(&inner, request).await;
                    Answer::Left
                });
            }
            Action::ConsumerHeartbeat(attempt, request) => self.start(async move {
                let answer = requests::consumer_heartbeat(&inner, &request).await;
                Answer::Event(Event::ConsumerHeartbeat(attempt, answer))
            }),
            Action::ConsumerLeave(request) => {
                self.leave_requests += 1;
                self.start(async move {
                    requests::consumer_leave(&inner, request).await;
                    Answer::Left
                });
            }
            Action::Resolve(topics) => {
                self.start(async move { Answer::Event(requests::resolve(&inner, topics).await) });
            }
            Action::Assign(added) => {
                inner
                    .inbox
                    .with(|inbox| inbox.assign(added, Start::Committed, now))
                    .await
            }
            Action::Revoke(revoked) => inner.inbox.with(|inbox| inbox.revoke(revoked, now)).await,
            Action::Lose(lost) => inner.inbox.with(|inbox| inbox.lose(lost, now)).await,
            Action::Fail(error) => inner.inbox.with(|inbox| inbox.fail(error, now)).await,
        }

        self.inner.wake();
    }

    async fn publish_standing(&self) {
        let standing = match self.subscription {
            Subscription::Partitions => Standing::Alone,
            _ => self.membership.standing(),
        };

        let has_changed = self
            .inner
            .standing
            .with(|published| {
                let has_changed = *published != standing;
                *published = standing;
                has_changed
            })
            .await;
        if has_changed {
            self.inner.progress.raise();
        }
    }

    /// Until a broker was reached for the first time, the application gets an error from time to
    /// time, because the address may be wrong. Later, the consumer waits until the brokers are
    /// back.
    fn look_for_brokers(&self) {
        let inner = self.inner.clone();
        let answers = self.answers.clone();
        self.inner.spawn("consumer-call", async move {
            if let Err(error) = requests::reach(&inner).await {
                // This fails only if the driver has ended.
                let _ = answers.send(Answer::Unreachable(error)).await;
            }
        });
    }

    /// Starts a task that reports its answer.
    fn start(&self, work: impl Future<Output = Answer> + Send + 'static) {
        let answers = self.answers.clone();
        self.inner.spawn("consumer-call", async move {
            // This fails only if the driver has ended.
            let _ = answers.send(work.await).await;
        });
    }
}
