//! The heartbeats of one stream thread, in a task of their own so that slow records do not end its
//! session.

use std::sync::Arc;
use std::time::Duration;

use milena_client::{
    Client, ClientError, GroupMetadata, StreamsAssignment, StreamsMember, StreamsMemberConfig,
    StreamsStatus, Tasks,
};
use milena_probe::reachable;
use milena_runtime::sync::Notify;
use milena_runtime::{Lane, Shared, Task};
use milena_types::{ErrorCode, Instant};

use crate::StreamsError;
use crate::instance::Instance;

/// The time between heartbeats while the member waits for tasks that are about to come.
const EAGER_INTERVAL: Duration = Duration::from_millis(500);
/// How long after a change further changes are likely.
const EAGER_SPAN: Duration = Duration::from_secs(6);
/// How long topics may be missing.
const MISSING_TOPICS_MAX: Duration = Duration::from_secs(60);
/// The client pauses for longer than this before it repeats a request, unless `retry.backoff.ms`
/// was lowered.
const REPEATED_AFTER: Duration = Duration::from_millis(50);
/// How long the check of an assignment may delay the next heartbeat.
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a thread that stops tries to tell the group.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(10);

/// What the thread and its heartbeats know of each other.
#[derive(Default)]
struct MemberState {
    /// `None` until the group has settled what this member does.
    assigned: Option<Tasks>,
    /// The thread has not seen the assignment yet.
    is_new: bool,
    /// The tasks that the thread may be running.
    running: Tasks,
    member: Option<GroupMetadata>,
    /// The group has removed the member. It joins again when the thread has dropped its tasks;
    /// otherwise those could be committed with the new epoch.
    is_lost: bool,
    /// When the thread last started to process records, unless it has finished that.
    busy_since: Option<Instant>,
    is_leaving: bool,
}

/// The thread's side.
pub(crate) struct Membership {
    state: Shared<MemberState>,
    changed: Arc<Notify>,
    task: Task,
}

impl Membership {
    /// Joins the group. `client` also commits, so that both reach the same coordinator. `thread` is
    /// notified of each new assignment.
    pub(crate) fn join(
        instance: &Arc<Instance>,
        client: &Client,
        config: StreamsMemberConfig,
        thread: &Arc<Notify>,
    ) -> Membership {
        let state = instance.runtime.shared(MemberState::default());
        let changed = Arc::new(Notify::new());
        let heartbeats = Heartbeats {
            instance: instance.clone(),
            client: client.clone(),
            member: StreamsMember::new(client, config.clone()),
            config,
            may_have_missed: false,
            state: state.clone(),
            changed: changed.clone(),
            thread: thread.clone(),
            last_change: instance.runtime.clock.now(),
            missing_since: None,
            lacks_tags: false,
        };
        let task = instance
            .runtime
            .spawn(Lane::Control, "streams-heartbeat", heartbeats.run());
        Membership {
            state,
            changed,
            task,
        }
    }

    pub(crate) fn has_news(&self) -> bool {
        self.state.with_now(|state| state.is_new || state.is_lost)
    }

    /// The membership with which to commit.
    pub(crate) fn member(&self) -> Option<GroupMetadata> {
        self.state.with_now(|state| state.member.clone())
    }

    pub(crate) fn set_busy(&self, since: Option<Instant>) {
        self.state.with_now(|state| state.busy_since = since);
    }

    /// The tasks to run from now on; `None` means none, until the group has settled. The thread has
    /// committed its work and must not continue any other task, because the group may give it away
    /// at once.
    pub(crate) fn accept(&self) -> Option<Tasks> {
        let (assigned, has_changed) = self.state.with_now(|state| {
            let running = state.assigned.clone().unwrap_or_default();
            let has_changed = state.is_lost || running != state.running;
            state.running = running;
            state.is_new = false;
            state.is_lost = false;
            (state.assigned.clone(), has_changed)
        });
        if has_changed {
            self.changed.notify_one();
        }

        assigned
    }

    pub(crate) async fn leave(self) {
        self.state.with(|state| state.is_leaving = true).await;
        self.changed.notify_one();
        self.task.join().await;
    }
}

struct Heartbeats {
    instance: Arc<Instance>,
    client: Client,
    config: StreamsMemberConfig,
    member: StreamsMember,
    /// An answer may have been lost. Apache Kafka sends each assignment only once.
    may_have_missed: bool,
    state: Shared<MemberState>,
    changed: Arc<Notify>,
    thread: Arc<Notify>,
    last_change: Instant,
    missing_since: Option<Instant>,
    lacks_tags: bool,
}

impl Heartbeats {
    async fn run(mut self) {
        let runtime = self.instance.runtime.clone();
        while !self.state.with(|state| state.is_leaving).await {
            let pause = self.send_heartbeat().await;
            // A change is reported before the pause is over.
            _ = runtime.timeout(pause, self.changed.notified()).await;
        }

        if self.instance.control.flags().stays_in_group {
            return;
        }

        // If the request is lost, the session ends later.
        if let Ok(Err(error)) = runtime.timeout(LEAVE_TIMEOUT, self.member.leave()).await {
            tracing::warn!("the group was not told that this member leaves: {error}");
        }
    }

    /// Sends a heartbeat, unless the thread is stuck or has yet to drop its lost tasks. Returns the
    /// time until the next.
    async fn send_heartbeat(&mut self) -> Duration {
        let now = self.instance.runtime.clock.now();
        let limit = self.instance.config.max_poll_interval;
        let (running, is_silent) = self
            .state
            .with(|state| {
                let is_stuck = state
                    .busy_since
                    .is_some_and(|since| now.since(since) > limit);
                (state.running.clone(), state.is_lost || is_stuck)
            })
            .await;
        if is_silent {
            return EAGER_INTERVAL;
        }

        let response = self.member.heartbeat(&running).await;

        // The client repeats a request silently, so a slow response may stand for a lost one.
        let may_have_retried = || self.instance.runtime.clock.now().since(now) > REPEATED_AFTER;
        self.may_have_missed |= response.is_err() || may_have_retried();

        match response {
            Ok(assignment) => {
                let tasks = assignment.tasks.clone();
                let pause = self.on_assignment(assignment);
                if self.may_have_missed {
                    self.check_assignment(&tasks).await;
                }
                pause
            }
            Err(error) => {
                self.on_error(error);
                EAGER_INTERVAL
            }
        }
    }

    /// Joins again if the coordinator has assigned other tasks than `known`.
    async fn check_assignment(&mut self, known: &Tasks) {
        let groups = [self.config.group.clone()];
        let describe = self.client.describe_streams_groups(&groups);

        // After any failure, `may_have_missed` stays set, so the next heartbeat checks again.
        let Ok(response) = self.instance.runtime.timeout(CHECK_TIMEOUT, describe).await else {
            return;
        };
        let Ok(mut described) = response else {
            return;
        };
        let Some(member) = self.member.group_metadata() else {
            return;
        };
        let Some(Ok(group)) = described.remove(&member.group) else {
            return;
        };

        self.may_have_missed = false;
        if let Some(described) = group.members.get(&member.member_id)
            && described.tasks != *known
        {
            reachable!("streams: a member has missed an assignment");
            tracing::warn!("an assignment was lost on its way, so the member joins again");
            self.member = StreamsMember::new(&self.client, self.config.clone());
            self.lose_tasks();
        }
    }

    fn lose_tasks(&self) {
        self.state.with_now(|state| {
            state.assigned = None;
            state.member = None;
            state.is_lost = true;
        });
        self.thread.notify_one();
    }

    /// Hands the assignment to the thread. Returns the time until the next heartbeat.
    fn on_assignment(&mut self, mut answer: StreamsAssignment) -> Duration {
        let now = self.instance.runtime.clock.now();
        if let Err(error) = self.check_statuses(&answer, now) {
            self.instance.control.fail(error);
        }

        // Missing tags delay nothing, and every answer repeats them.
        let missing_tags = answer.statuses.remove(&StreamsStatus::MissingClientTags);
        if let Some(detail) = &missing_tags
            && !self.lacks_tags
        {
            tracing::warn!("{detail}");
        }
        self.lacks_tags = missing_tags.is_some();

        // No tasks together with a status mean that the group is not ready to assign any.
        let is_settled = answer.statuses.is_empty() || answer.tasks != Tasks::default();
        let assigned = is_settled.then_some(answer.tasks);
        let member = self.member.group_metadata();
        self.state.with_now(|state| {
            if state.member != member || !is_settled {
                self.last_change = now;
            }

            state.member = member;
            if state.assigned != assigned {
                state.assigned = assigned;
                state.is_new = true;
                self.last_change = now;
                self.thread.notify_one();
            }
        });

        if now.since(self.last_change) < EAGER_SPAN {
            answer.heartbeat_interval.min(EAGER_INTERVAL)
        } else {
            answer.heartbeat_interval
        }
    }

    /// Fails if a status cannot pass by itself, or if topics have been missing for too long.
    fn check_statuses(
        &mut self,
        answer: &StreamsAssignment,
        now: Instant,
    ) -> Result<(), StreamsError> {
        // The time is put back only if topics are still missing.
        let missing_since = self.missing_since.take();
        for (status, detail) in &answer.statuses {
            match status {
                StreamsStatus::IncorrectlyPartitionedTopics => {
                    return Err(StreamsError::Topics(detail.clone()));
                }
                StreamsStatus::ShutdownApplication | StreamsStatus::StaleTopology => {
                    return Err(StreamsError::Group(detail.clone()));
                }
                StreamsStatus::MissingSourceTopics | StreamsStatus::MissingInternalTopics => {
                    if missing_since.is_none() {
                        tracing::info!("the group waits for topics: {detail}");
                    }

                    let since = missing_since.unwrap_or(now);
                    self.missing_since = Some(since);
                    if now.since(since) > MISSING_TOPICS_MAX {
                        return Err(StreamsError::Topics(detail.clone()));
                    }
                }
                _ => {}
            }
        }

        Ok(())
    }

    fn on_error(&mut self, error: ClientError) {
        let was_member = self.state.with_now(|state| state.member.is_some());
        let is_removed = was_member && self.member.group_metadata().is_none();
        if is_removed {
            reachable!("streams: the group has removed a member");
            self.lose_tasks();
        }

        let may_rejoin = is_removed && error.code() != Some(ErrorCode::FencedInstanceId);
        if may_rejoin || crate::error::is_temporary(&error) {
            tracing::warn!("{error}");
            return;
        }

        let advice = match error.code() {
            Some(ErrorCode::UnsupportedVersion) | None => {
                "; streams groups need Milena, or Apache Kafka 4.2 or newer"
            }
            Some(ErrorCode::GroupIdNotFound) => {
                "; a group of another type has this id and still has members"
            }
            Some(ErrorCode::InvalidRequest) => {
                "; after a change of the topology, reset the application or give it a new id"
            }
            _ => "",
        };
        self.instance
            .control
            .fail(StreamsError::Group(format!("{error}{advice}")));
    }
}
