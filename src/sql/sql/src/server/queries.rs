//! Keeps the persistent queries of the catalogue running on this server. Each is a Streams
//! application, whose tasks all servers of the service share.

use std::sync::Arc;
use std::time::Duration;

use milena_client::{
    CommittedOffset, CommittedOffsets, Offset, PartitionIndex, TopicName, TopicPartition,
};
use milena_machine::exponential_backoff;
use milena_runtime::{EntryKind, Lane, Shared, io, select};
use milena_streams::{Streams, Topology, until_caught_up};
use milena_types::ErrorCode;

use super::Server;
use crate::catalogue::Persistent;
use crate::error::{Error, Result, refuse};
use crate::plan::{Problems, Surroundings};
use crate::prepare::persistent_topology;

const BACKOFF_MIN: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(60);
/// How often the group of a terminated query is deleted in vain, a second apart, while other
/// servers leave it.
const DELETE_ATTEMPTS: usize = 10;

/// A query on this server.
pub struct Running {
    pub problems: Problems,
    pub report: Shared<Report>,
}

#[derive(Clone, Default)]
pub struct Report {
    /// With the sequence number of the command that it runs.
    instance: Option<(i64, Arc<Streams>)>,
    /// Why it does not run, and since when.
    pub error: Option<(String, i64)>,
    /// The records that instances which have ended have read.
    pub processed_earlier: u64,
    pub failures: u64,
}

impl Report {
    /// The instance, also if it runs a command that has just been replaced.
    pub fn any_streams(&self) -> Option<Arc<Streams>> {
        self.instance.as_ref().map(|(_, streams)| streams.clone())
    }

    pub fn streams(&self, sequence: i64) -> Option<Arc<Streams>> {
        let (own_sequence, streams) = self.instance.as_ref()?;
        (*own_sequence == sequence).then(|| streams.clone())
    }
}

impl Server {
    /// The id of its group, as in ksqlDB. An id that the user chose can occur twice, so it gets a
    /// suffix.
    pub(super) fn application_id(&self, query: &Persistent) -> String {
        let is_chosen = query.is_insert && query.id != format!("INSERTQUERY_{}", query.sequence);
        let suffix = if is_chosen && query.command.foreign_query_id.is_none() {
            format!("_{}", query.sequence)
        } else {
            String::new()
        };
        format!(
            "_confluent-ksql-{}query_{}{suffix}",
            self.settings.service_id, query.id
        )
    }

    /// Starts a task for each query that has none.
    pub(super) fn start_queries(self: &Arc<Self>) {
        for query in self.log.catalogue().queries.values() {
            if !self.is_ready() {
                continue;
            }

            let application = self.application_id(query);
            self.running.with_now(|all| {
                if all.contains_key(&application) {
                    return;
                }

                let report = self.runtime.shared(Report::default());
                let running = Arc::new(Running {
                    problems: Problems::new(&self.runtime, Some(&query.id)),
                    report,
                });
                let supervisor =
                    self.clone()
                        .supervise(query.id.clone(), application.clone(), running.clone());
                self.runtime.spawn(Lane::Data, "sql query", supervisor);
                all.insert(application, running);
            });
        }
    }

    /// Runs the query `id` until it is terminated or the server stops. It follows pauses and
    /// replacements, and starts the query again after a failure.
    async fn supervise(self: Arc<Self>, id: String, application: String, running: Arc<Running>) {
        let current = || {
            self.log
                .catalogue()
                .queries
                .get(&id)
                .filter(|query| self.application_id(query) == application)
                .cloned()
        };

        let mut failures = 0;
        while let Some(query) = current()
            && self.is_ready()
        {
            let is_outdated = || {
                !self.is_ready()
                    || current().is_none_or(|latest| {
                        latest.sequence != query.sequence || latest.is_paused != query.is_paused
                    })
            };
            if query.is_paused {
                self.log.changed.until(is_outdated).await;
                continue;
            }

            let started = self.runtime.clock.now();
            let outdated = self.log.changed.until(is_outdated);
            let outcome = self
                .run_while_allowed(&query, &application, &running, outdated)
                .await;
            let Err(error) = outcome else {
                continue;
            };
            milena_probe::reachable!("a persistent query fails");

            // After a long run without a failure, the backoff starts over.
            if self.runtime.clock.now().since(started) > BACKOFF_MAX {
                failures = 0;
            }

            let backoff = exponential_backoff(BACKOFF_MIN, BACKOFF_MAX, failures);
            if !is_outdated() {
                tracing::warn!("query {id} has failed, and starts again in {backoff:?}: {error}");
            }

            running
                .report
                .with(|report| {
                    report.error = Some((error.to_string(), self.runtime.clock.wall().get()));
                    report.failures += 1;
                })
                .await;
            _ = self
                .runtime
                .timeout(backoff, self.log.changed.until(is_outdated))
                .await;
            failures = failures.saturating_add(1);
        }

        // Once no query runs, a server that loads again empties its catalogue.
        let is_terminated = current().is_none();
        self.running
            .with(|running| running.remove(&application))
            .await;
        self.log.changed.raise();

        if is_terminated && let Err(error) = self.clean_up(&application).await {
            tracing::warn!(
                "the group, internal topics or files of the terminated query {id} remain: {error}"
            );
        }
    }

    /// As [`Server::run_query`], but it fails when the query's creator lacks a permission. The
    /// server's own login does the work, so the brokers would not stop it.
    async fn run_while_allowed(
        &self,
        query: &Persistent,
        application: &str,
        running: &Running,
        outdated: impl Future,
    ) -> Result<()> {
        let Some(creator) = &query.command.creator else {
            return self.run_query(query, application, running, outdated).await;
        };
        let needs = crate::permissions::of_persistent(query);
        self.creators.require(creator, &needs).await?;

        let mut denial = None;
        let ended = async {
            select! {
                _ = outdated => {}
                revoked = self.creators.until_revoked(creator, &needs) => denial = Some(revoked),
            }
        };
        let result = self.run_query(query, application, running, ended).await;
        match denial {
            Some(denial) => Err(denial.into()),
            None => result,
        }
    }

    /// Runs it until it fails, or until `outdated`.
    async fn run_query(
        &self,
        query: &Persistent,
        application: &str,
        running: &Running,
        outdated: impl Future,
    ) -> Result<()> {
        if query.command.foreign_query_id.is_some() && query.plan.has_state() {
            refuse!(
                "ksqlDB started this query, and its state cannot be taken over. Drop its sink and \
                 create it again."
            );
        }

        let surroundings = Surroundings {
            services: self.cluster.clone(),
            problems: running.problems.clone(),
        };
        let topology = persistent_topology(application, query, &surroundings).await?;
        self.commit_start(query, application).await?;

        let settings = self.settings.streams_config(&query.command.properties)?;
        let mut outdated = std::pin::pin!(outdated);
        select! {
            _ = &mut outdated => return Ok(()),
            turn = self.until_turn(query, &topology, &settings) => turn?,
        }

        if self
            .starts_with_one_thread(query, &topology, &settings)
            .await?
        {
            // One thread works through the backlog. Then the query starts again with all its
            // threads.
            let mut single = query.clone();
            single
                .command
                .properties
                .insert("num.stream.threads".to_owned(), "1".to_owned());

            let mut caught_up = None;
            let until = async {
                select! {
                    _ = &mut outdated => {}
                    outcome = until_caught_up(&self.cluster.client, &topology) => {
                        caught_up = Some(outcome);
                    }
                }
            };
            self.run_instance(&single, topology.clone(), running, until)
                .await?;

            // Without an outcome, the instance has ended before it caught up.
            let Some(outcome) = caught_up else {
                return Ok(());
            };
            outcome?;
        }
        self.run_instance(query, topology, running, outdated).await
    }

    /// Runs an instance of Streams until it fails, or until `outdated`.
    async fn run_instance(
        &self,
        query: &Persistent,
        topology: Topology,
        running: &Running,
        outdated: impl Future,
    ) -> Result<()> {
        let failed = |error: milena_streams::StreamsError| Error::Unavailable(error.to_string());
        let config = self.settings.streams_config(&query.command.properties)?;
        let starting = Streams::start_off_lane(
            &self.cluster.client,
            topology,
            config,
            &self.cluster.persistent_queries,
        );
        let streams = Arc::new(starting.await.map_err(failed)?);
        running
            .report
            .with(|report| {
                report.instance = Some((query.sequence, streams.clone()));
                report.error = None;
            })
            .await;
        select! {
            _ = outdated => {}
            _ = streams.until_stopped() => {}
        }

        let closed = streams.close().await;
        let processed = streams.metrics().records.processed;
        running
            .report
            .with(|report| {
                report.instance = None;
                report.processed_earlier += processed;
            })
            .await;
        closed.map_err(failed)
    }

    /// Gives the group the offsets that the topics had at the time of the statement, unless it has
    /// some.
    async fn commit_start(&self, query: &Persistent, application: &str) -> Result<()> {
        let client = &self.cluster.client;
        let mut offsets = CommittedOffsets::new();
        for (topic, partition, offset) in &query.command.start_offsets {
            let partition = TopicPartition {
                topic: crate::source::topic_name(topic)?,
                partition: PartitionIndex(*partition),
            };
            offsets.insert(partition, CommittedOffset::new(Offset(*offset)));
        }

        if offsets.is_empty() {
            return Ok(());
        }

        let mut by_group = client.committed_offsets(&[application]).await?;
        match by_group.remove(application) {
            Some(Ok(committed)) if !committed.is_empty() => return Ok(()),
            Some(Err(error)) if error.code() != Some(ErrorCode::GroupIdNotFound) => {
                return Err(error.into());
            }
            _ => {}
        }

        // This fails if another server has joined, which has then committed them.
        let mut failures = client.alter_offsets(application, &offsets).await?;
        match failures.pop() {
            Some((_, error)) => Err(error.into()),
            None => Ok(()),
        }
    }

    /// Deletes the files, the group and the internal topics of a terminated query.
    pub(super) async fn clean_up(&self, application: &str) -> Result<()> {
        let client = &self.cluster.client;
        self.remove_state(application)
            .await
            .map_err(|error| Error::Unavailable(error.to_string()))?;

        for attempt in 1..=DELETE_ATTEMPTS {
            match client
                .delete_groups(&[application])
                .await?
                .remove(application)
            {
                Some(Err(error))
                    if error.code() == Some(ErrorCode::NonEmptyGroup)
                        && attempt < DELETE_ATTEMPTS =>
                {
                    milena_probe::reachable!("the group of a terminated query still has members");
                    self.runtime.sleep(Duration::from_secs(1)).await;
                }
                Some(Err(error)) if error.code() != Some(ErrorCode::GroupIdNotFound) => {
                    return Err(error.into());
                }
                _ => break,
            }
        }

        let topics = self.internal_topics(&[application.to_owned()]).await?;
        if topics.is_empty() {
            return Ok(());
        }

        // Another server may have deleted a topic first.
        let mut refusals = Vec::new();
        for deleted in client.delete_topics(&topics).await? {
            if let Err(error) = deleted.result
                && error.code() != Some(ErrorCode::UnknownTopicOrPartition)
            {
                refusals.push(format!("{} was not deleted: {error}", deleted.name));
            }
        }
        if refusals.is_empty() {
            Ok(())
        } else {
            Err(Error::Unavailable(refusals.join("; ")))
        }
    }

    pub(super) async fn internal_topics(&self, applications: &[String]) -> Result<Vec<TopicName>> {
        let prefixes = Vec::from_iter(applications.iter().map(|id| format!("{id}-")));
        let mut topics =
            Vec::from_iter(self.cluster.client.list_topics().await?.topics.into_keys());
        topics.retain(|topic| {
            prefixes
                .iter()
                .any(|prefix| topic.as_str().starts_with(prefix))
        });
        Ok(topics)
    }

    async fn remove_state(&self, application: &str) -> io::Result<()> {
        let disk = self
            .runtime
            .storage
            .attach(&self.settings.streams.state_dir, true)
            .await?;

        // Files go first. Each directory is listed after its parent, so the reverse order removes
        // it before that.
        let mut directories = vec![application.to_owned()];
        let mut next = 0;
        while let Some(directory) = directories.get(next).cloned() {
            let entries = match disk.list(&directory).await {
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
                entries => entries?,
            };

            for entry in entries {
                let path = format!("{directory}/{}", entry.name);
                if matches!(entry.kind, EntryKind::Directory) {
                    directories.push(path);
                } else {
                    disk.remove(&path).await?;
                }
            }
            next += 1;
        }

        for directory in directories.iter().rev() {
            disk.remove_dir(directory).await?;
        }

        Ok(())
    }
}
