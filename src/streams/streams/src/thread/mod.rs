//! A stream thread: one member of the group. It lets its tasks work in turn, and commits all of
//! them together.
//!
//! Tasks come and go only between commits, except that a restored task joins at once. After any
//! error that leaves the outcome of a commit open, all tasks start again from what the brokers
//! have.

mod active;
mod choice;
mod input;
mod merge;
mod outbox;
mod upstream;
mod writer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_batch::Codecs;
use milena_client::{Client, CommittedOffsets, GroupMetadata, StreamsMemberConfig, TaskId, Tasks};
use milena_probe::{always, reachable};
use milena_runtime::sync::{Notify, oneshot};
use milena_streams_core::Counters;
use milena_types::Instant;

use crate::control::ControlFlags;
use crate::error::AttemptError;
use crate::fetcher::Fetcher;
use crate::instance::{Instance, Job};
use crate::membership::Membership;
use crate::metrics::ThreadReport;
use crate::restore::{Prepared, prepare, stand_by};
use crate::{Role, StreamsError, TaskMetrics, topics};
use active::{ActiveTask, ThreadContext};
use choice::earliest;
use outbox::Outbox;
use upstream::Upstream;
use writer::{CommitUnit, Writer};

/// The longest time between commits while a task waits for the commit of the tasks before it.
const AWAITED_COMMIT_INTERVAL: Duration = Duration::from_millis(100);

/// A task whose stores are being restored.
struct StartingTask {
    /// The restore ends when this is dropped.
    _job: Job,
    prepared: oneshot::Receiver<Prepared>,
}

struct Thread {
    /// From 1.
    number: usize,
    client: Client,
    context: ThreadContext,
    membership: Membership,
    is_assigned: bool,
    running: BTreeMap<TaskId, ActiveTask>,
    starting: BTreeMap<TaskId, StartingTask>,
    standby: BTreeMap<TaskId, Job>,
    /// The version of the topics with which the tasks were started.
    topics_version: u64,
    last_commit: Instant,
    /// The index of the turn that was given last.
    last_turn: usize,
    report: ThreadReport,
}

/// Runs thread `number` until the instance stops.
pub(crate) async fn run(instance: Arc<Instance>, number: usize) {
    let client = instance.client.with_own_connections();
    let control = &instance.control;

    // A restart uses the same ids, so it fences the transaction of the earlier process and takes
    // its place.
    let member_id = format!("{}-{number}", instance.state.process_id);
    let transactional_id = format!("{}-{member_id}", instance.topology.application_id());

    // If the writer cannot start, it has failed the instance, and the first branch ends the wait.
    let mut writer = milena_runtime::select! {
        () = control.until_stopping() => return,
        Some(writer) = start_writer(&instance, &client, &transactional_id) => writer,
    };

    let mut thread = Thread::join(&instance, client, number, member_id);
    while !control.flags().is_stopping {
        thread.reassign();
        let limits = instance.limits();

        let Err(mut failure) = thread.cycle(&mut writer).await else {
            continue;
        };

        // A record that a broker has refused can be skipped once the limits of its topic are known.
        if let AttemptError::Fatal(error) = &failure
            && instance.learn_from_refusal(error, &limits).await
        {
            reachable!("streams: a refused record has taught a thread new limits");
            failure = AttemptError::Retriable(error.to_string());
        }

        // An instance that stops will not repeat the work, so its user must learn of the failure.
        let is_last_commit =
            control.flags().is_stopping && thread.running.values().any(|task| task.is_dirty);
        let failure = match failure {
            AttemptError::Retriable(reason) if is_last_commit => {
                StreamsError::LastCommit(reason).into()
            }
            failure => failure,
        };

        thread.report.aborts += 1;
        thread.drop_active_tasks();

        let what = format!("the work of thread {number} since its last commit");
        if instance
            .back_off_or_fail(&what, failure)
            .await
            .is_continue()
        {
            reachable!("streams: a thread starts again from its last commit");
            writer.recover(&thread.client).await;
        }
    }

    thread.keep_only(&Tasks::default());
    thread.publish();
    writer.close(&thread.client).await;
    thread.membership.leave().await;
}

/// Also waits for the global tables, since tasks cannot work without them.
async fn start_writer(
    instance: &Instance,
    client: &Client,
    transactional_id: &str,
) -> Option<Writer> {
    let globals = instance.topology.global_stores().len();
    let has_globals = || {
        instance
            .reports
            .with_now(|reports| reports.loaded_globals == globals)
    };
    instance.control.changed.until(has_globals).await;

    loop {
        match Writer::start(client, &instance.config, transactional_id).await {
            Ok(writer) => return Some(writer),
            Err(failure) => {
                if instance
                    .back_off_or_fail("the producer", failure)
                    .await
                    .is_break()
                {
                    return None;
                }
            }
        }
    }
}

/// The membership with which to commit. Fails if the instance has failed, or the member is no
/// longer in the group.
fn member_for_commit(
    instance: &Instance,
    membership: &Membership,
) -> Result<GroupMetadata, AttemptError> {
    instance.control.outcome()?;
    membership
        .member()
        .ok_or_else(|| AttemptError::Retriable("the group has removed this member".to_owned()))
}

impl Thread {
    fn join(instance: &Arc<Instance>, client: Client, number: usize, member_id: String) -> Thread {
        let Instance {
            topology, config, ..
        } = &**instance;
        let process = instance.state.process_id.to_string();
        let wake = Arc::new(Notify::new());

        let mut member = StreamsMemberConfig::new(
            topology.application_id(),
            &process,
            topics::for_group(topology, config),
        );
        member.member_id = Some(member_id);
        member.endpoint = config.endpoint.clone();
        member.tags = config.tags.clone();
        member.rebalance_timeout = config.max_poll_interval;

        Thread {
            number,
            membership: Membership::join(instance, &client, member, &wake),
            context: ThreadContext {
                instance: instance.clone(),
                fetcher: Fetcher::start(&client, instance.budget.inputs),
                upstream: Upstream::start(instance, &wake),
                wake,
                outbox: Outbox::new(instance),
                codecs: Codecs::default(),
            },
            client,
            is_assigned: false,
            running: BTreeMap::new(),
            starting: BTreeMap::new(),
            standby: BTreeMap::new(),
            topics_version: instance.control.flags().topics_version,
            last_commit: instance.runtime.clock.now(),
            last_turn: 0,
            report: ThreadReport::default(),
        }
    }

    /// Makes the tasks those that the group has assigned. Nothing is uncommitted.
    fn reassign(&mut self) {
        let instance = self.context.instance.clone();
        let version = instance.control.flags().topics_version;
        if self.topics_version != version {
            self.topics_version = version;
            self.drop_active_tasks();
        }

        let assigned = self.membership.accept();
        self.is_assigned = assigned.is_some();
        let mut tasks = assigned.unwrap_or_default();
        // A warm-up task runs like a standby task.
        tasks.standby.append(&mut tasks.warmup);
        self.keep_only(&tasks);

        for id in tasks.active {
            if !self.running.contains_key(&id) && !self.starting.contains_key(&id) {
                let starting = self.begin_restore(id.clone());
                self.starting.insert(id, starting);
            }
        }

        for id in tasks.standby {
            self.standby.entry(id).or_insert_with_key(|id| {
                instance.job("streams-standby", stand_by(instance.clone(), id.clone()))
            });
        }

        self.publish();
    }

    /// Restores the stores of a task in the background, and then wakes the thread.
    fn begin_restore(&self, id: TaskId) -> StartingTask {
        let (sender, prepared) = oneshot::channel();
        let instance = self.context.instance.clone();
        let wake = self.context.wake.clone();
        let client = self.client.clone();

        let job = self.context.instance.job("streams-restore", async move {
            let Some(prepared) = prepare(&instance, &client, &id).await else {
                return;
            };
            if sender.send(prepared).is_ok() {
                wake.notify_one();
            }
        });
        StartingTask {
            _job: job,
            prepared,
        }
    }

    /// Stops every task that is not among `tasks`.
    fn keep_only(&mut self, tasks: &Tasks) {
        for (id, task) in self
            .running
            .extract_if(.., |id, _| !tasks.active.contains(id))
        {
            tracing::info!("task {id} has stopped on thread {}", self.number);
            self.report.retired += task.counters();
        }

        self.starting.retain(|id, _| tasks.active.contains(id));
        self.standby.retain(|id, _| tasks.standby.contains(id));
        self.share_cache();
    }

    /// Drops what is not committed. The stores keep the rest.
    fn drop_active_tasks(&mut self) {
        self.keep_only(&Tasks {
            standby: self.standby.keys().cloned().collect(),
            ..Tasks::default()
        });
        self.context.outbox = Outbox::new(&self.context.instance);
        self.membership.set_busy(None);
        self.is_assigned = false;
        self.publish();
    }

    /// Divides the memory for caches among the tasks that have stores.
    fn share_cache(&mut self) {
        let stateful = self
            .running
            .values()
            .filter(|task| task.store_count() > 0)
            .count();
        let bytes = self.context.instance.budget.caches / stateful.max(1);
        for task in self.running.values_mut() {
            task.set_cache_limit(bytes);
        }
    }

    fn start_restored_tasks(&mut self) -> Result<(), AttemptError> {
        let mut restored = Vec::new();
        for (id, starting) in &mut self.starting {
            if let Ok(prepared) = starting.prepared.try_recv() {
                restored.push((id.clone(), prepared));
            }
        }

        for (id, prepared) in restored {
            tracing::info!("task {id} runs on thread {}", self.number);
            self.starting.remove(&id);
            let task = ActiveTask::start(&self.context, id.clone(), prepared)?;
            let replaced = self.running.insert(id, task);
            always!(
                replaced.is_none(),
                "a task is restored only while it does not run"
            );

            self.share_cache();
            self.publish();
        }

        Ok(())
    }

    /// Works until a commit is due or the tasks change, and commits.
    async fn cycle(&mut self, writer: &mut Writer) -> Result<(), AttemptError> {
        let instance = self.context.instance.clone();
        let runtime = &instance.runtime;

        let mut unit = writer.begin().await?;
        loop {
            let flags = instance.control.flags();
            if flags.is_stopping
                || flags.topics_version != self.topics_version
                || self.membership.has_news()
            {
                break;
            }

            self.start_restored_tasks()?;
            let more_at = if flags.is_paused {
                None
            } else {
                self.work(&mut unit).await?
            };

            let is_dirty = self.running.values().any(|task| task.is_dirty);
            let commit_at = is_dirty.then(|| self.next_commit());
            let now = runtime.clock.now();
            if commit_at.is_some_and(|due| due <= now) || self.has_too_many_changes() {
                break;
            }

            // Go on at once if there is more work. Otherwise send the output, and wait.
            if more_at.is_some_and(|due| due <= now) {
                runtime.tasks.yield_now().await;
            } else {
                self.context.outbox.send(&mut unit).await?;
                self.publish();
                self.wait(flags, earliest(more_at, commit_at)).await;
            }
        }

        self.commit(unit).await?;
        instance.state.until_room().await;
        Ok(())
    }

    fn next_commit(&self) -> Instant {
        let mut interval = self.context.instance.config.commit_after();
        if self.context.upstream.is_awaited() {
            interval = interval.min(AWAITED_COMMIT_INTERVAL);
        }
        self.last_commit.after(interval)
    }

    /// Gives each task a turn, unless a commit has to come first. Returns when there is more to do.
    async fn work(&mut self, unit: &mut CommitUnit<'_>) -> Result<Option<Instant>, AttemptError> {
        let instance = self.context.instance.clone();
        let commit_at = self.next_commit();
        let mut room = instance
            .budget
            .uncommitted
            .saturating_sub(self.uncommitted_bytes());

        // To keep the order of time, tasks that write the same repartition topics share one turn.
        // They wait for those of them that are still being restored.
        let is_ordered = instance.keeps_time_order();
        let subtopologies = instance.topology.subtopologies();
        let shares_turn = |subtopology: usize| {
            is_ordered && !subtopologies[subtopology].repartition_sinks.is_empty()
        };

        let mut tasks = Vec::new();
        for (id, task) in &mut self.running {
            let waits_for_restore = shares_turn(task.subtopology)
                && self
                    .starting
                    .keys()
                    .any(|other| other.subtopology == id.subtopology);
            if !waits_for_restore {
                tasks.push(task);
            }
        }
        let mut turns = Vec::from_iter(tasks.chunk_by_mut(|task, next| {
            task.subtopology == next.subtopology && shares_turn(task.subtopology)
        }));

        let uncommitted = |turn: &[&mut ActiveTask]| {
            turn.iter()
                .map(|task| task.uncommitted_bytes())
                .sum::<usize>()
        };

        // The round continues where the last one ended, so that commits starve no task.
        let mut more_at = None;
        for _ in 0..turns.len() {
            self.last_turn = (self.last_turn + 1) % turns.len();
            let turn = &mut *turns[self.last_turn];
            let before = uncommitted(turn);

            self.membership.set_busy(Some(instance.runtime.clock.now()));
            let turn_more_at = if is_ordered {
                merge::work_in_order(turn, &mut self.context, unit, room).await?
            } else {
                turn[0].work(&mut self.context, unit, room).await?
            };
            self.membership.set_busy(None);

            more_at = earliest(turn_more_at, more_at);
            room = room.saturating_sub(uncommitted(turn).saturating_sub(before));

            // The round ends early only if more work is ready: then the caller does not go to
            // sleep, and the remaining tasks get their turns next.
            let now = instance.runtime.clock.now();
            let is_dirty = turn.iter().any(|task| task.is_dirty);
            let is_commit_due = is_dirty && (now >= commit_at || room == 0);
            let has_more_now = more_at.is_some_and(|due| due <= now);
            if is_commit_due && has_more_now {
                break;
            }
        }
        Ok(more_at)
    }

    fn uncommitted_bytes(&self) -> usize {
        self.running
            .values()
            .map(ActiveTask::uncommitted_bytes)
            .sum()
    }

    fn has_too_many_changes(&self) -> bool {
        self.uncommitted_bytes() >= self.context.instance.budget.uncommitted
    }

    /// Waits until the thread is woken, `flags` are replaced, or the time is `until`.
    async fn wait(&mut self, flags: ControlFlags, until: Option<Instant>) {
        let Instance {
            runtime, control, ..
        } = &*self.context.instance;
        let timer = match until {
            Some(deadline) => runtime.sleep_until(deadline),
            None => Box::pin(std::future::pending()),
        };
        milena_runtime::select! {
            () = self.context.wake.notified() => {}
            () = control.changed.until(|| control.flags() != flags) => {}
            () = timer => {}
        }
    }

    async fn commit(&mut self, mut unit: CommitUnit<'_>) -> Result<(), AttemptError> {
        let instance = self.context.instance.clone();
        let mut dirty: Vec<&mut ActiveTask> = self
            .running
            .values_mut()
            .filter(|task| task.is_dirty)
            .collect();
        if dirty.is_empty() {
            return Ok(());
        }

        // The check is repeated when the offsets are sent. This one saves sending in vain.
        member_for_commit(&instance, &self.membership)?;

        for task in &mut dirty {
            self.membership.set_busy(Some(instance.runtime.clock.now()));
            task.flush(&mut self.context, &mut unit).await?;
            self.membership.set_busy(None);
        }

        self.context.outbox.send(&mut unit).await?;

        // A store forgets what it has passed on, so that must be written first: the output, and
        // then the stores from the last to the first.
        let store_counts = dirty.iter().map(|task| task.store_count());
        let most_stores = store_counts.max().unwrap_or(0);
        for index in (0..most_stores).rev() {
            unit.barrier().await?;
            for task in &mut dirty {
                task.send_changes(index, &mut self.context, &mut unit)
                    .await?;
            }
        }

        unit.flush().await?;
        let mut offsets = CommittedOffsets::new();
        for task in &mut dirty {
            task.add_offsets(&mut offsets).await?;
        }

        let assumed: Vec<_> = dirty
            .iter()
            .flat_map(|task| task.assumed_offsets())
            .collect();
        let member = member_for_commit(&instance, &self.membership)?;
        unit.commit(&self.client, &member, &offsets, &assumed)
            .await?;

        for task in &mut dirty {
            task.committed(&instance);
        }
        self.report.commits += 1;
        self.last_commit = instance.runtime.clock.now();
        Ok(())
    }

    /// Reports the tasks and counters of the thread to the instance.
    fn publish(&self) {
        let metrics = |role, records, lag| TaskMetrics {
            thread: self.number,
            role,
            records,
            lag,
        };

        let mut tasks = BTreeMap::new();
        for id in self.starting.keys() {
            tasks.insert(
                id.clone(),
                metrics(Role::Restoring, Counters::default(), None),
            );
        }
        for id in self.standby.keys() {
            tasks.insert(
                id.clone(),
                metrics(Role::Standby, Counters::default(), None),
            );
        }
        for (id, task) in &self.running {
            tasks.insert(
                id.clone(),
                metrics(Role::Active, task.counters(), task.lag()),
            );
        }

        let is_running = self.is_assigned && self.starting.is_empty();
        let report = ThreadReport {
            is_running,
            tasks,
            ..self.report.clone()
        };

        let instance = &self.context.instance;
        let old = instance
            .reports
            .with_now(|reports| std::mem::replace(&mut reports.threads[self.number - 1], report));
        if old.is_running != is_running {
            instance.control.changed.raise();
        }
    }
}
