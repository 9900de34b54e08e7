//! The handle of a running instance.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_client::Client;
use milena_runtime::{BoxFuture, Lane, OffLane, Shared};
use milena_streams_core::Topology;

use crate::control::Control;
use crate::fetcher::Fetcher;
use crate::instance::{Instance, KnownLimits};
use crate::metrics::{Reports, ThreadReport};
use crate::state::{State, StateOptions};
use crate::{Handler, Metrics, Status, StreamsConfig, StreamsError, restore, thread, topics};

/// One instance of an application. All instances with the same application id share its tasks.
///
/// It works in the background until it is closed or fails. If it is dropped, it closes without
/// being waited for.
#[must_use = "an instance that is dropped closes"]
pub struct Streams {
    pub(crate) instance: Arc<Instance>,
    has_ended: Shared<bool>,
}

impl Streams {
    /// Checks the settings and the topics, opens the state directory, and starts the threads. The
    /// instance has its own connections, with the settings of `client`. Source, sink and
    /// dead-letter topics must exist.
    pub async fn start(
        client: &Client,
        topology: Topology,
        config: StreamsConfig,
    ) -> Result<Streams, StreamsError> {
        Streams::start_on(client, topology, config, None).await
    }

    /// Like [`Streams::start`], for processors that may compute for long. They run as jobs of
    /// `off_lane`, so the other tasks of the process go on meanwhile.
    pub async fn start_off_lane(
        client: &Client,
        topology: Topology,
        config: StreamsConfig,
        off_lane: &OffLane,
    ) -> Result<Streams, StreamsError> {
        Streams::start_on(client, topology, config, Some(off_lane.clone())).await
    }

    /// The body of an `async fn` is compiled again in each crate that awaits it. Behind a box it is
    /// compiled only here.
    fn start_on(
        client: &Client,
        topology: Topology,
        config: StreamsConfig,
        off_lane: Option<OffLane>,
    ) -> BoxFuture<'_, Result<Streams, StreamsError>> {
        Box::pin(Streams::start_parts(client, topology, config, off_lane))
    }

    async fn start_parts(
        client: &Client,
        topology: Topology,
        config: StreamsConfig,
        off_lane: Option<OffLane>,
    ) -> Result<Streams, StreamsError> {
        config.check()?;
        let runtime = client.runtime();
        let budget = config.budget();

        let client = if config.security.is_empty() {
            client.with_own_connections()
        } else {
            let security = config.security.load(runtime).await;
            let security = security.map_err(|error| StreamsError::Config(error.to_string()))?;
            client.with_other_security(security)
        };
        topics::check(&client, &topology, &config).await?;
        if let Some(count) = config.standby_replicas {
            topics::set_standby_replicas(&client, topology.application_id(), count).await?;
        }

        let state_dir = config.state_dir.trim_end_matches('/');
        let options = StateOptions {
            path: format!("{state_dir}/{}", topology.application_id()),
            table_bytes: budget.tables,
            index_bytes: budget.indexes,
            save_interval: config.save_interval,
            cleanup_delay: config.cleanup_delay,
        };

        // A topology with only global tables has no tasks.
        let threads = if topology.subtopologies().is_empty() {
            0
        } else {
            config.threads
        };

        let control = Arc::new(Control::new(runtime));
        let instance = Arc::new(Instance {
            runtime: runtime.clone(),
            state: State::open(runtime, &control, options).await?,
            changelogs: Fetcher::start(&client, budget.changelogs),
            reports: runtime.shared(Reports {
                threads: vec![ThreadReport::default(); threads],
                ..Reports::default()
            }),
            partitions: runtime.shared(BTreeMap::new()),
            limits: runtime.shared(KnownLimits::default()),
            purgeable: runtime.shared(BTreeMap::new()),
            client,
            topology,
            config,
            budget,
            control,
        });

        let has_ended = runtime.shared(false);
        let work = run(instance.clone(), threads, off_lane, has_ended.clone());
        runtime.spawn(Lane::Data, "streams", work);
        Ok(Streams {
            instance,
            has_ended,
        })
    }

    /// The topology that it runs.
    pub fn topology(&self) -> &Topology {
        &self.instance.topology
    }

    /// What it is doing.
    pub fn status(&self) -> Status {
        let flags = self.instance.control.flags();
        let globals = self.topology().global_stores().len();
        let is_running = self
            .instance
            .reports
            .with_now(|reports| reports.is_running() && reports.loaded_globals == globals);

        if flags.is_stopping {
            Status::Stopped
        } else if !is_running {
            Status::Rebalancing
        } else if flags.is_paused {
            Status::Paused
        } else {
            Status::Running
        }
    }

    /// Its tasks, stores and counters.
    pub fn metrics(&self) -> Metrics {
        let totals = self.instance.reports.with_now(|reports| reports.totals());
        let state = &self.instance.state;
        Metrics {
            status: self.status(),
            stores: state.metrics(),
            state_memory_bytes: state.memory(),
            ..totals
        }
    }

    /// Waits until the tasks that it has for now are restored, or until it fails.
    pub async fn until_running(&self) -> Result<(), StreamsError> {
        let control = &self.instance.control;
        control
            .changed
            .until(|| self.status() != Status::Rebalancing)
            .await;
        control.outcome()
    }

    /// Waits until the instance has stopped, and returns its failure if it had one. The wait can be
    /// cancelled.
    pub async fn until_stopped(&self) -> Result<(), StreamsError> {
        let control = &self.instance.control;
        let has_ended = || self.has_ended.with_now(|has_ended| *has_ended);
        control.changed.until(has_ended).await;
        control.outcome()
    }

    /// Stops processing and punctuation, within a few milliseconds of work. What was processed is
    /// committed. The instance keeps its tasks, restores stores and answers queries.
    pub fn pause(&self) {
        self.instance.control.update(|flags| flags.is_paused = true);
    }

    /// Ends a pause.
    pub fn resume(&self) {
        self.instance
            .control
            .update(|flags| flags.is_paused = false);
    }

    /// Commits, leaves the group, saves the stores and releases the state directory. Fails if the
    /// instance has failed, or its last commit does. Without a reachable broker, this takes a few
    /// times the client's `api_timeout`.
    pub async fn close(&self) -> Result<(), StreamsError> {
        self.instance
            .control
            .update(|flags| flags.is_stopping = true);
        self.until_stopped().await
    }

    /// Like [`Streams::close`], but its tasks wait for an instance with the same state directory
    /// until the group's session timeout. So a restart moves no task and restores nothing.
    pub async fn close_for_restart(&self) -> Result<(), StreamsError> {
        // An instance that is already stopping keeps its decision.
        self.instance.control.update(|flags| {
            if !flags.is_stopping {
                flags.stays_in_group = true;
            }
        });
        self.close().await
    }
}

impl Drop for Streams {
    fn drop(&mut self) {
        self.instance
            .control
            .update(|flags| flags.is_stopping = true);
    }
}

async fn run(
    instance: Arc<Instance>,
    thread_count: usize,
    off_lane: Option<OffLane>,
    has_ended: Shared<bool>,
) {
    let mut jobs = vec![
        instance.job("streams-purge", instance.clone().purge()),
        instance.job("streams-topics", instance.clone().watch_topics()),
    ];
    if instance.config.on_production_error == Handler::Continue {
        jobs.push(instance.job("streams-limits", instance.clone().watch_limits()));
    }

    for spec in instance.topology.global_stores() {
        let follow = restore::follow_global(instance.clone(), spec.clone());
        jobs.push(instance.job("streams-global", follow));
    }

    let mut threads = Vec::new();
    for number in 1..=thread_count {
        let thread = thread::run(instance.clone(), number);
        let off_lane = off_lane.clone();
        let work = async move {
            match off_lane {
                Some(off_lane) => off_lane.drive(thread).await,
                None => thread.await,
            }
        };
        threads.push(instance.runtime.spawn(Lane::Data, "streams-thread", work));
    }

    instance.control.until_stopping().await;
    for thread in threads {
        thread.join().await;
    }

    drop(jobs);
    instance.state.close().await;
    has_ended.with(|has_ended| *has_ended = true).await;
    instance.control.changed.raise();
}
