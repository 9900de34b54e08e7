//! Starts a join of a stream so that it gives the same rows for a backlog every time.
//!
//! What such a join gives depends on the order of its records. Streams keeps the order of time
//! within one thread. This file deals with the two things that are left: other queries that have
//! yet to fill the inputs, and several threads or servers, whose records would overtake each other
//! in a repartition topic.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::select;
use milena_sql_core::ast::SourceKind;
use milena_sql_formats::KnownSchemas;
use milena_streams::{StreamsConfig, Topology, until_caught_up};

use super::Server;
use crate::catalogue::{Catalogue, Persistent};
use crate::error::Result;
use crate::plan::{Target, topology};

/// How often a wait checks that what it waits for still runs.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// How long the server that has accepted a statement may take to join the group of its query.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
/// After this time, the log says for which query a join waits.
const LONG_WAIT: Duration = Duration::from_secs(10);

fn depends_on_order(query: &Persistent, config: &StreamsConfig) -> bool {
    let joins_stream =
        query.plan.inputs.len() > 1 && query.plan.inputs[0].source.kind == SourceKind::Stream;
    // With max.task.idle.ms=-1, the user has asked not to wait.
    joins_stream && config.max_task_idle.is_some()
}

/// Whether one thread should process the backlog of `query` alone.
fn needs_single_thread(query: &Persistent, topology: &Topology, config: &StreamsConfig) -> bool {
    let is_repartitioned = topology.subtopologies().len() > 1;
    is_repartitioned && depends_on_order(query, config)
}

/// The queries whose results reach `query`, upstream first. Only older ones count, so none can wait
/// for itself.
fn feeding(query: &Persistent, catalogue: &Catalogue) -> Vec<Arc<Persistent>> {
    let mut found = BTreeMap::new();
    let mut readers = vec![query];
    while let Some(reader) = readers.pop() {
        for writer in catalogue
            .queries
            .values()
            .filter(|writer| writer.sequence < reader.sequence)
        {
            let is_read = reader
                .plan
                .inputs
                .iter()
                .any(|input| input.source.topic == writer.sink.topic);
            if is_read && found.insert(writer.sequence, writer.clone()).is_none() {
                readers.push(writer);
            }
        }
    }

    found.into_values().collect()
}

impl Server {
    /// Returns when this server may start `query`. The wait can be cancelled.
    pub(super) async fn until_turn(
        &self,
        query: &Persistent,
        query_topology: &Topology,
        config: &StreamsConfig,
    ) -> Result<()> {
        if !depends_on_order(query, config) {
            return Ok(());
        }
        let client = &self.cluster.client;

        for writer in feeding(query, &self.log.catalogue()) {
            let application = self.application_id(&writer);
            let surroundings = self.cluster.surroundings();
            let writer_topology = topology(
                &application,
                &writer.plan,
                &Target::Client,
                &KnownSchemas::new(),
                &surroundings,
            )?;

            select! {
                () = self.until_halted(&writer, &application, &query.id) => {
                    tracing::warn!(
                        "query {} starts without waiting for {}, which does not run",
                        query.id,
                        writer.id
                    );
                }
                caught_up = until_caught_up(client, &writer_topology) => {
                    if let Err(error) = caught_up {
                        tracing::warn!(
                            "query {} starts without waiting for {}: {error}",
                            query.id,
                            writer.id
                        );
                    }
                }
            }
        }

        // The server that has accepted the statement goes through the backlog, and the others join
        // it afterwards.
        if needs_single_thread(query, query_topology, config) {
            let group = query_topology.application_id();
            select! {
                unattended = self.until_unattended(query, group) => unattended?,
                caught_up = until_caught_up(client, query_topology) => caught_up?,
            }
        }
        Ok(())
    }

    /// Whether `query` should have one thread, and not all that `config` gives it, until it has
    /// caught up.
    pub(super) async fn starts_with_one_thread(
        &self,
        query: &Persistent,
        topology: &Topology,
        config: &StreamsConfig,
    ) -> Result<bool> {
        if config.threads == 1 || !needs_single_thread(query, topology, config) {
            return Ok(false);
        }

        // After a crash, the group still has a member for each thread, and only the thread with the
        // same number takes its place. With one thread, the tasks of the others would lie idle
        // until their sessions time out.
        Ok(self.member_count(topology.application_id()).await? <= 1)
    }

    async fn member_count(&self, group: &str) -> Result<usize> {
        let client = &self.cluster.client;
        match client
            .describe_streams_groups(&[group])
            .await?
            .remove(group)
        {
            Some(Ok(described)) => Ok(described.members.len()),
            _ => Ok(0),
        }
    }

    /// Returns when `query` is paused, terminated or has failed. `waiter` is the id of the join
    /// that waits for it.
    async fn until_halted(&self, query: &Persistent, application: &str, waiter: &str) {
        let mut warn_at = Some(self.runtime.clock.now().after(LONG_WAIT));
        loop {
            let is_active = self
                .log
                .catalogue()
                .queries
                .get(&query.id)
                .is_some_and(|latest| !latest.is_paused);
            let running = self
                .running
                .with(|running| running.get(application).cloned())
                .await;
            let has_failed = running
                .is_some_and(|running| running.report.with_now(|report| report.error.is_some()));
            if !is_active || has_failed {
                return;
            }

            if warn_at.is_some_and(|time| self.runtime.clock.now() >= time) {
                tracing::warn!(
                    "query {waiter} does not start until {} has caught up, or is paused",
                    query.id
                );
                warn_at = None;
            }
            self.runtime.sleep(CHECK_INTERVAL).await;
        }
    }

    /// Returns when no other server can be expected to process the backlog of `query`.
    async fn until_unattended(&self, query: &Persistent, group: &str) -> Result<()> {
        let join_deadline = self.runtime.clock.now().after(JOIN_TIMEOUT);
        while self.log.is_news_from_another_server(query.sequence) {
            if self.runtime.clock.now() >= join_deadline && self.member_count(group).await? == 0 {
                milena_probe::reachable!("the server that accepted a join never starts it");
                break;
            }
            self.runtime.sleep(CHECK_INTERVAL).await;
        }
        Ok(())
    }
}
