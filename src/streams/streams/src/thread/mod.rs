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
use milena_client::{Client, CommittedOffsets, StreamsMemberConfig, TaskId, Tasks};
use milena_runtime::sync::{Notify, oneshot};
use milena_streams_core::Counters;
use milena_types::Instant;

use crate::control::Orders;
use crate::error::Setback;
use crate::fetcher::Fetcher;
use crate::instance::{Instance, Job};
use crate::membership::Membership;
use crate::metrics::ThreadReport;
use crate::restore::{Prepared, prepare, stand_by};
use crate::{Role, StreamsError, TaskMetrics, topics};
use active::{ActiveTask, Tools};
use outbox::Outbox;
use upstream::Upstream;
use writer::{Unit, Writer};

/// The longest time between commits while a task waits for the commit of the tasks before it.
const AWAITED_COMMIT_INTERVAL: Duration = Duration::from_millis(100);

struct Thread {
    /// From 1.
    number: usize,
    client: Client,
    tools: Tools,
    membership: Membership,
    is_assigned: bool,
    running: BTreeMap<TaskId, ActiveTask>,
    starting: BTreeMap<TaskId, (Job, oneshot::Receiver<Prepared>)>,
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

    // a restart uses the same ids, so it fences the transaction of the earlier process and takes
    // its place
    let member_id = format!("{}-{number}", instance.state.process_id);
    let transactional_id = format!("{}-{member_id}", instance.topology.application_id());
    let mut writer = milena_runtime::select! {
        () = control.until_stopping() => return,
        Some(writer) = start_writer(&instance, &client, &transactional_id) => writer,
    };

    let mut thread = Thread::join(&instance, client, number, member_id);
    while !control.orders().is_stopping {
        thread.reassign();
        let limits = instance.limits();

        if let Err(mut setback) = thread.cycle(&mut writer).await {
            if let Setback::Fatal(error) = &setback
                && instance.learn_from_refusal(error, &limits).await
            {
                setback = Setback::Retry(error.to_string());
            }

            let is_last =
                control.orders().is_stopping && thread.running.values().any(|task| task.is_dirty);
            let setback = match setback {
                Setback::Retry(reason) if is_last => StreamsError::LastCommit(reason).into(),
                setback => setback,
            };
            thread.report.aborts += 1;
            thread.drop_active_tasks();

            if instance
                .may_retry(
                    &format!("the work of thread {number} since its last commit"),
                    setback,
                )
                .await
            {
                writer.recover(&thread.client).await;
            }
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
    instance
        .control
        .changed
        .until(|| {
            instance
                .reports
                .with_now(|reports| reports.loaded_globals == globals)
        })
        .await;

    loop {
        match Writer::start(client, &instance.config, transactional_id).await {
            Ok(writer) => return Some(writer),
            Err(setback) => instance
                .may_retry("the producer", setback)
                .await
                .then_some(())?,
        }
    }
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
        member.rebalance_timeout = config.max_poll_interval;

        Thread {
            number,
            membership: Membership::join(instance, &client, member, &wake),
            tools: Tools {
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
            topics_version: instance.control.orders().topics_version,
            last_commit: instance.runtime.clock.now(),
            last_turn: 0,
            report: ThreadReport::default(),
        }
    }

    /// Makes the tasks those that the group has assigned. Nothing is uncommitted.
    fn reassign(&mut self) {
        let instance = self.tools.instance.clone();
        let version = instance.control.orders().topics_version;
        if std::mem::replace(&mut self.topics_version, version) != version {
            self.drop_active_tasks();
        }

        let assigned = self.membership.accept();
        self.is_assigned = assigned.is_some();
        let mut tasks = assigned.unwrap_or_default();
        tasks.standby.append(&mut tasks.warmup);
        self.keep_only(&tasks);

        for id in tasks.active {
            if !self.running.contains_key(&id) && !self.starting.contains_key(&id) {
                let (sender, receiver) = oneshot::channel();
                let owner = instance.clone();
                let task = id.clone();
                let wake = self.tools.wake.clone();
                let client = self.client.clone();
                let job = instance.job("streams-restore", async move {
                    if prepare(&owner, &client, &task)
                        .await
                        .is_some_and(|prepared| sender.send(prepared).is_ok())
                    {
                        wake.notify_one();
                    }
                });
                self.starting.insert(id, (job, receiver));
            }
        }

        for id in tasks.standby {
            self.standby.entry(id).or_insert_with_key(|id| {
                instance.job("streams-standby", stand_by(instance.clone(), id.clone()))
            });
        }

        self.publish();
    }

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
        self.tools.outbox = Outbox::new(&self.tools.instance);
        self.membership.set_busy(None);
        self.is_assigned = false;
        self.publish();
    }

    fn share_cache(&mut self) {
        let stateful = self
            .running
            .values()
            .filter(|task| task.store_count() > 0)
            .count();
        let bytes = self.tools.instance.budget.caches / stateful.max(1);
        self.running
            .values_mut()
            .for_each(|task| task.set_cache_limit(bytes));
    }

    fn start_restored_tasks(&mut self) -> Result<(), Setback> {
        let done = |(id, (_, receiver)): (&TaskId, &mut (Job, oneshot::Receiver<Prepared>))| {
            Some((id.clone(), receiver.try_recv().ok()?))
        };
        for (id, prepared) in Vec::from_iter(self.starting.iter_mut().filter_map(done)) {
            tracing::info!("task {id} runs on thread {}", self.number);
            self.starting.remove(&id);
            self.running
                .insert(id.clone(), ActiveTask::start(&self.tools, id, prepared)?);
            self.share_cache();
            self.publish();
        }

        Ok(())
    }

    /// Works until a commit is due or the tasks change, and commits.
    async fn cycle(&mut self, writer: &mut Writer) -> Result<(), Setback> {
        let instance = self.tools.instance.clone();
        let runtime = &instance.runtime;

        let mut unit = writer.begin().await?;
        loop {
            let orders = instance.control.orders();
            if orders.is_stopping
                || orders.topics_version != self.topics_version
                || self.membership.has_news()
            {
                break;
            }

            self.start_restored_tasks()?;
            let more_at = if orders.is_paused {
                None
            } else {
                self.work(&mut unit).await?
            };
            let commit_at = self
                .running
                .values()
                .any(|task| task.is_dirty)
                .then(|| self.next_commit());
            let now = runtime.clock.now();
            if commit_at.is_some_and(|at| at <= now) || self.has_too_many_changes() {
                break;
            }

            if more_at.is_some_and(|at| at <= now) {
                runtime.tasks.yield_now().await;
            } else {
                self.tools.outbox.send(&mut unit).await?;
                self.publish();
                self.wait(orders, more_at.into_iter().chain(commit_at).min())
                    .await;
            }
        }

        self.commit(unit).await?;
        instance.state.until_room().await;
        Ok(())
    }

    fn next_commit(&self) -> Instant {
        let interval = self.tools.instance.config.commit_after();
        if self.tools.upstream.is_awaited() {
            return self
                .last_commit
                .after(interval.min(AWAITED_COMMIT_INTERVAL));
        }
        self.last_commit.after(interval)
    }

    /// Gives each task a turn, unless a commit has to come first. Returns when there is more to do.
    async fn work(&mut self, unit: &mut Unit<'_>) -> Result<Option<Instant>, Setback> {
        let instance = self.tools.instance.clone();
        let commit_at = self.next_commit();
        let mut room = instance
            .budget
            .uncommitted
            .saturating_sub(self.uncommitted_bytes());

        // To keep the order of time, tasks that write the same repartition topics share one turn.
        // They wait for those of them that are still being restored.
        let is_ordered = instance.keeps_time_order();
        let shares_turn = |subtopology: usize| {
            is_ordered
                && !instance.topology.subtopologies()[subtopology]
                    .repartition_sinks
                    .is_empty()
        };
        let mut tasks = Vec::new();
        for (id, task) in &mut self.running {
            let is_incomplete = || {
                self.starting
                    .keys()
                    .any(|other| other.subtopology == id.subtopology)
            };
            if !(shares_turn(task.subtopology) && is_incomplete()) {
                tasks.push(task);
            }
        }
        let mut turns = Vec::from_iter(tasks.chunk_by_mut(|one, other| {
            one.subtopology == other.subtopology && shares_turn(one.subtopology)
        }));

        let uncommitted = |turn: &[&mut ActiveTask]| {
            turn.iter()
                .map(|task| task.uncommitted_bytes())
                .sum::<usize>()
        };
        let mut more_at = None;
        for _ in 0..turns.len() {
            self.last_turn = (self.last_turn + 1) % turns.len();
            let turn = &mut *turns[self.last_turn];
            let before = uncommitted(turn);

            self.membership.set_busy(Some(instance.runtime.clock.now()));
            let turn_more_at = if is_ordered {
                merge::work_in_order(turn, &mut self.tools, unit, room).await?
            } else {
                turn[0].work(&mut self.tools, unit, room).await?
            };
            self.membership.set_busy(None);

            more_at = turn_more_at.into_iter().chain(more_at).min();
            room = room.saturating_sub(uncommitted(turn).saturating_sub(before));
            let now = instance.runtime.clock.now();
            let is_dirty = turn.iter().any(|task| task.is_dirty);
            if is_dirty && (now >= commit_at || room == 0) && more_at.is_some_and(|at| at <= now) {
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
        self.uncommitted_bytes() >= self.tools.instance.budget.uncommitted
    }

    async fn wait(&mut self, orders: Orders, until: Option<Instant>) {
        let Instance {
            runtime, control, ..
        } = &*self.tools.instance;
        let timer = until.map_or_else(
            || Box::pin(std::future::pending()) as _,
            |at| runtime.sleep_until(at),
        );
        milena_runtime::select! {
            () = self.tools.wake.notified() => {}
            () = control.changed.until(|| control.orders() != orders) => {}
            () = timer => {}
        }
    }

    async fn commit(&mut self, mut unit: Unit<'_>) -> Result<(), Setback> {
        let instance = self.tools.instance.clone();
        let mut dirty: Vec<&mut ActiveTask> = self
            .running
            .values_mut()
            .filter(|task| task.is_dirty)
            .collect();
        if dirty.is_empty() {
            return Ok(());
        }

        let member = || {
            instance.control.outcome()?;
            self.membership
                .member()
                .ok_or_else(|| Setback::Retry("the group has removed this member".to_owned()))
        };
        member()?;

        for task in &mut dirty {
            self.membership.set_busy(Some(instance.runtime.clock.now()));
            task.flush(&mut self.tools, &mut unit).await?;
            self.membership.set_busy(None);
        }

        self.tools.outbox.send(&mut unit).await?;

        // a store forgets what it has passed on, so that comes first: the output, then the stores
        // further down
        for index in (0..dirty
            .iter()
            .map(|task| task.store_count())
            .max()
            .unwrap_or(0))
            .rev()
        {
            unit.barrier().await?;
            for task in &mut dirty {
                task.send_changes(index, &mut self.tools, &mut unit).await?;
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
        unit.commit(&self.client, &member()?, &offsets, &assumed)
            .await?;
        dirty.iter_mut().for_each(|task| task.committed(&instance));
        self.report.commits += 1;
        self.last_commit = instance.runtime.clock.now();
        Ok(())
    }

    fn publish(&self) {
        let metrics = |role, records, lag| TaskMetrics {
            thread: self.number,
            role,
            records,
            lag,
        };
        let waiting = self
            .starting
            .keys()
            .map(|id| (id, Role::Restoring))
            .chain(self.standby.keys().map(|id| (id, Role::Standby)));
        let waiting =
            waiting.map(|(id, role)| (id.clone(), metrics(role, Counters::default(), None)));
        let running = self.running.iter().map(|(id, task)| {
            (
                id.clone(),
                metrics(Role::Active, task.counters(), task.lag()),
            )
        });
        let is_running = self.is_assigned && self.starting.is_empty();
        let report = ThreadReport {
            is_running,
            tasks: waiting.chain(running).collect(),
            ..self.report.clone()
        };
        let instance = &self.tools.instance;
        let old = instance
            .reports
            .with_now(|reports| std::mem::replace(&mut reports.threads[self.number - 1], report));
        if old.is_running != is_running {
            instance.control.changed.raise();
        }
    }
}
