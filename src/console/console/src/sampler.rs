//! Measures rates, sizes and lags, with requests that any Kafka answers. It works only while
//! someone uses the console.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_client::{Client, ClientError, Cluster, GroupFilter, OffsetSpec};
use milena_runtime::{Lane, Runtime, Shared, Signal, Task};
use milena_types::{Instant, Isolation, NodeId, Offset, TopicName, TopicPartition};

use crate::history::{Plots, Scope, Series};

const INTERVAL: Duration = Duration::from_secs(5);
/// On a large cluster, the pause after a sample is this many times as long as the sample took.
const PAUSE_FACTOR: u32 = 3;
/// While a page is open, samples come this often, if that keeps to [`WATCHED_PAUSE_FACTOR`].
const WATCHED_INTERVAL: Duration = Duration::from_secs(1);
const WATCHED_PAUSE_FACTOR: u32 = 10;
/// An open page asks more often than this.
const WATCHED_FOR: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// How long after the last request it goes on.
const IDLE_MAX: Duration = Duration::from_secs(15 * 60);
/// How long a request waits for the first sample.
const FIRST_WAIT: Duration = Duration::from_secs(1);

/// What was measured at one time. A value that could not be measured is missing.
#[derive(Default)]
pub struct Sample {
    /// The offsets between the start and the end of each topic.
    pub records: BTreeMap<TopicName, i64>,
    /// Records per second since the sample before. Only its own scope counts an internal topic.
    pub rates: BTreeMap<Scope, f64>,
    /// The bytes of all replicas.
    pub sizes: BTreeMap<Scope, u64>,
    /// The bytes of the largest replica.
    pub partition_sizes: BTreeMap<TopicPartition, u64>,
    pub groups: BTreeMap<String, GroupSample>,
    ends: BTreeMap<TopicPartition, Offset>,
    /// When `ends` were read.
    time: Instant,
}

pub struct GroupSample {
    pub members: usize,
    /// For each topic that it reads.
    pub lags: BTreeMap<TopicName, Option<u64>>,
}

impl GroupSample {
    /// Its lag in `topics`.
    pub fn lag(&self, topics: &BTreeSet<TopicName>) -> Option<u64> {
        let lags = self
            .lags
            .iter()
            .filter(|(topic, _)| topics.contains(*topic));
        lags.filter_map(|(_, lag)| *lag).reduce(u64::saturating_add)
    }
}

#[derive(Default)]
struct State {
    /// `None` while the sampler rests.
    last_use: Option<Instant>,
    latest: Option<Arc<Sample>>,
    history: Plots,
}

pub struct Sampler {
    runtime: Runtime,
    state: Shared<State>,
    changed: Arc<Signal>,
    task: Task,
}

impl Sampler {
    pub fn start(client: Client) -> Sampler {
        let runtime = client.runtime().clone();
        let state = runtime.shared(State::default());
        let changed = Arc::new(Signal::new());

        let sampling = run(client, state.clone(), changed.clone());
        let task = runtime.spawn(Lane::Data, "console sampler", sampling);
        Sampler {
            runtime,
            state,
            changed,
            task,
        }
    }

    /// Starts sampling, or keeps it going.
    pub fn wake(&self) {
        let now = self.runtime.clock.now();
        self.state.with_now(|state| state.last_use = Some(now));
        self.changed.raise();
    }

    /// The latest sample. It is empty if the first one takes long.
    pub async fn latest(&self) -> Arc<Sample> {
        let has_sample = || self.state.with_now(|state| state.latest.is_some());
        let first = self.changed.until(has_sample);
        let _ = self.runtime.timeout(FIRST_WAIT, first).await;
        self.current()
    }

    /// The latest sample, without a wait. It is empty if there is none yet.
    pub fn current(&self) -> Arc<Sample> {
        self.state
            .with_now(|state| state.latest.clone())
            .unwrap_or_default()
    }

    /// The sum of several series at each time.
    pub fn summed_points(&self, all: impl Iterator<Item = Series>) -> Vec<(i64, f64)> {
        let mut sums = BTreeMap::<i64, f64>::new();
        for (time, value) in all.flat_map(|series| self.points(series)) {
            *sums.entry(time).or_default() += value;
        }
        Vec::from_iter(sums)
    }

    pub fn points(&self, series: Series) -> Vec<(i64, f64)> {
        self.state.with_now(|state| state.history.points(&series))
    }
}

impl Drop for Sampler {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn run(client: Client, state: Shared<State>, changed: Arc<Signal>) {
    let runtime = client.runtime();
    loop {
        let is_used = || state.with_now(|state| state.last_use.is_some());
        changed.until(is_used).await;

        let started = runtime.clock.now();
        let previous = state.with(|state| state.latest.clone()).await;
        let sample = Sample::take(&client, &previous.unwrap_or_default()).await;

        let time = runtime.clock.wall();
        let values = sample.values();
        state
            .with(|state| {
                state.history.add(time, values);
                state.latest = Some(Arc::new(sample));
            })
            .await;
        changed.raise();

        let duration = runtime.clock.now().since(started);
        let rest_of_interval = INTERVAL.saturating_sub(duration);
        let pause = (duration * PAUSE_FACTOR).clamp(rest_of_interval, PAUSE_MAX);
        let watched_pause = (duration * WATCHED_PAUSE_FACTOR)
            .clamp(WATCHED_INTERVAL.saturating_sub(duration), pause);
        runtime.sleep(watched_pause).await;

        let is_watched = || {
            let last_use = state.with_now(|state| state.last_use);
            last_use.is_some_and(|at| runtime.clock.now().since(at) < WATCHED_FOR)
        };
        let _ = runtime
            .timeout(pause - watched_pause, changed.until(is_watched))
            .await;

        let now = runtime.clock.now();
        state
            .with(|state| {
                if state.last_use.is_some_and(|at| now.since(at) > IDLE_MAX) {
                    *state = State::default();
                }
            })
            .await;
    }
}

impl Sample {
    /// A part that fails stays empty. The page that needs the same from the brokers shows the
    /// error.
    async fn take(client: &Client, previous: &Sample) -> Sample {
        let mut sample = Sample::default();
        let cluster = match client.list_topics().await {
            Ok(cluster) => cluster,
            Err(error) => {
                tracing::debug!("cannot sample the cluster: {error}");
                return sample;
            }
        };

        match sample.read_offsets(client, &cluster).await {
            Ok(()) => sample.compute_rates(&cluster, previous),
            Err(error) => tracing::debug!("cannot sample offsets: {error}"),
        }
        for broker in cluster.brokers.keys() {
            if let Err(error) = sample.read_sizes(client, *broker).await {
                tracing::debug!("cannot sample sizes: {error}");
            }
        }
        if let Err(error) = sample.read_groups(client).await {
            tracing::debug!("cannot sample groups: {error}");
        }
        sample
    }

    async fn read_offsets(
        &mut self,
        client: &Client,
        cluster: &Cluster,
    ) -> Result<(), ClientError> {
        let mut online = BTreeSet::new();
        for (topic, info) in &cluster.topics {
            for (&partition, state) in &info.partitions {
                if state.leader != NodeId::NONE {
                    let topic = topic.clone();
                    online.insert(TopicPartition { topic, partition });
                }
            }
        }

        let isolation = Isolation::ReadUncommitted;
        let starts = client
            .partition_offsets(&online, OffsetSpec::Earliest, isolation)
            .await?;
        self.time = client.runtime().clock.now();
        let ends = client
            .partition_offsets(&online, OffsetSpec::Latest, isolation)
            .await?;

        for (partition, end) in ends {
            if let (Some(Ok(start)), Ok(end)) = (starts.get(&partition), end) {
                let records = self.records.entry(partition.topic.clone()).or_default();
                *records = records.saturating_add(end.offset.since(start.offset));
                self.ends.insert(partition, end.offset);
            }
        }
        Ok(())
    }

    fn compute_rates(&mut self, cluster: &Cluster, previous: &Sample) {
        // Without partitions the rate is known to be zero. With some, it has to be measured.
        let brokers = cluster.brokers.keys().copied().map(Scope::Broker);
        self.rates = brokers
            .chain([Scope::Cluster])
            .map(|scope| (scope, 0.0))
            .collect();
        for topic in cluster.topics.values().filter(|topic| !topic.is_internal) {
            for partition in topic
                .partitions
                .values()
                .filter(|it| it.leader != NodeId::NONE)
            {
                self.rates.remove(&Scope::Cluster);
                self.rates.remove(&Scope::Broker(partition.leader));
            }
        }

        let seconds = self.time.since(previous.time).as_secs_f64();
        for (partition, end) in &self.ends {
            let Some(earlier) = previous.ends.get(partition) else {
                continue;
            };
            // The end falls if the topic was created again.
            let rate = end.since(*earlier).max(0) as f64 / seconds;

            let topic = &cluster.topics[&partition.topic];
            let mut scopes = vec![Scope::Topic(partition.topic.clone())];
            if !topic.is_internal {
                let leader = topic.partitions[&partition.partition].leader;
                scopes.extend([Scope::Cluster, Scope::Broker(leader)]);
            }
            for scope in scopes {
                *self.rates.entry(scope).or_default() += rate;
            }
        }
    }

    async fn read_sizes(&mut self, client: &Client, broker: NodeId) -> Result<(), ClientError> {
        let mut total: u64 = 0;
        for directory in client.log_dirs(broker, None).await? {
            for (partition, bytes) in directory.replicas {
                total = total.saturating_add(bytes);
                self.add_size(Scope::Topic(partition.topic.clone()), bytes);

                let largest = self.partition_sizes.entry(partition).or_default();
                *largest = bytes.max(*largest);
            }
        }

        self.add_size(Scope::Broker(broker), total);
        self.add_size(Scope::Cluster, total);
        Ok(())
    }

    fn add_size(&mut self, scope: Scope, bytes: u64) {
        let size = self.sizes.entry(scope).or_default();
        *size = size.saturating_add(bytes);
    }

    pub async fn read_groups(&mut self, client: &Client) -> Result<(), ClientError> {
        let listed = client.list_groups(&GroupFilter::default()).await?;
        let names = Vec::from_iter(listed.into_iter().map(|group| group.id));

        for (name, found) in client.group_lag(&names, Isolation::ReadUncommitted).await? {
            let Ok(found) = found else { continue };

            let mut lags = BTreeMap::<TopicName, Option<u64>>::new();
            for (partition, state) in found.partitions {
                let sum = lags.entry(partition.topic).or_default();
                if let Some(lag) = state.records() {
                    *sum = Some(sum.unwrap_or(0).saturating_add(lag));
                }
            }

            let members = found.group.members.len();
            self.groups.insert(name, GroupSample { members, lags });
        }
        Ok(())
    }

    fn values(&self) -> BTreeMap<Series, f64> {
        let mut values = BTreeMap::new();
        for (scope, rate) in &self.rates {
            values.insert(Series::Rate(scope.clone()), *rate);
        }
        for (scope, bytes) in &self.sizes {
            values.insert(Series::Size(scope.clone()), *bytes as f64);
        }
        for (name, group) in &self.groups {
            for (topic, lag) in &group.lags {
                if let Some(lag) = lag {
                    values.insert(Series::Lag(name.clone(), topic.clone()), *lag as f64);
                }
            }
        }
        values
    }
}
