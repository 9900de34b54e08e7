//! The server: statements, persistent queries, and ksqlDB's REST API.

mod asserts;
mod bodies;
mod connectors;
mod describe;
mod headless;
mod inserts;
mod join_start;
mod metrics;
mod queries;
mod rest;
mod results;
mod statements;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

pub use asserts::{ASSERT_TIMEOUT_MAX, timeout_of};
use milena_access::{ClusterLogin, Creators};
use milena_client::state_topic::{CopyWatch, LoadRetry};
use milena_client::{Producer, ProducerConfig};
use milena_runtime::{BoxFuture, Lane, Runtime, Shared, select};

use crate::catalogue::Catalogue;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::log::Log;
use crate::query::Tables;
use crate::settings::{Properties, Session, Settings};

/// How often the log is checked for the statements of other servers.
const FOLLOW_INTERVAL: Duration = Duration::from_millis(500);
/// How many requests may wait at once for the `TIMEOUT` of an `ASSERT`.
const WAITING_REQUESTS_MAX: usize = 100;

/// One server of a service. It answers requests as a [`milena_http::Service`].
pub struct Server {
    runtime: Runtime,
    this: Weak<Server>,
    settings: Settings,
    cluster: Arc<Cluster>,
    producer: Producer,
    log: Log,
    tables: Arc<Tables>,
    creators: Creators,
    waiting: Shared<asserts::WaitingRequests>,
    /// The persistent queries, by their application ids.
    running: Shared<BTreeMap<String, Arc<queries::Running>>>,
    /// The queries that clients wait for, by their ids.
    transient: Shared<BTreeMap<String, results::Transient>>,
    phase: Shared<Phase>,
    /// Whether the last attempt to read the command topic has failed.
    is_behind: Shared<bool>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Loading,
    Ready,
    Stopping,
}

impl Server {
    /// A server for `cluster`: its addresses, or a login. It refuses statements until
    /// [`Server::load`] has returned.
    pub fn new(
        runtime: &Runtime,
        cluster: impl Into<ClusterLogin>,
        settings: Settings,
    ) -> Result<Arc<Server>, Error> {
        let cluster = Cluster::connect(runtime, &cluster.into(), &settings);
        let topic = settings.command_topic()?;
        Ok(Arc::new_cyclic(|this| Server {
            runtime: runtime.clone(),
            this: this.clone(),
            tables: Arc::new(Tables::new(runtime, settings.table_cache_bytes)),
            creators: Creators::new(&cluster.client, settings.authorizer.as_ref()),
            waiting: runtime.shared(asserts::WaitingRequests::default()),
            settings,
            producer: Producer::new(&cluster.client, ProducerConfig::default()),
            log: Log::new(&cluster.client, topic),
            cluster,
            running: runtime.shared(BTreeMap::new()),
            transient: runtime.shared(BTreeMap::new()),
            phase: runtime.shared(Phase::Loading),
            is_behind: runtime.shared(false),
        }))
    }

    /// Creates or reads the command topic, and starts the queries. It waits for the brokers as long
    /// as it takes, and fails if the topic has wrong settings or has lost entries, or if a
    /// statement of the queries file fails.
    pub fn load(self: &Arc<Self>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.load_and_follow())
    }

    async fn load_and_follow(self: &Arc<Self>) -> Result<(), Error> {
        let mut watch = self.log.watch();
        self.until_loaded(&mut watch).await?;

        let server = self.clone();
        self.runtime.spawn(Lane::Data, "sql follower", async move {
            loop {
                select! {
                    () = server.follow() => return,
                    () = watch.until_taken_over() => {}
                }
                server.load_again(&mut watch).await;
            }
        });
        Ok(())
    }

    async fn until_loaded(&self, watch: &mut CopyWatch) -> Result<(), Error> {
        let mut retry = LoadRetry::new(
            &self.runtime,
            "the SQL server waits to start",
            FOLLOW_INTERVAL,
        );
        while !self.is_stopping() {
            match self.load_catalogue(watch).await {
                Ok(()) => break,
                Err(Error::Unavailable(reason)) => retry.after(reason).await,
                Err(error) => return Err(error),
            }
        }

        // A server that was stopped while it loaded stays so.
        self.phase
            .with(|phase| *phase = Phase::Ready.max(*phase))
            .await;
        Ok(())
    }

    /// Applies the statements of other servers until this one stops. It may be cancelled.
    async fn follow(self: &Arc<Self>) {
        while !self.is_stopping() {
            self.start_queries();
            self.runtime.sleep(FOLLOW_INTERVAL).await;

            let caught_up = self.log.catch_up().await;
            self.is_behind.with(|flag| *flag = caught_up.is_err()).await;
            if let Err(error) = caught_up {
                tracing::debug!("cannot read the command topic: {error}");
            }
        }
    }

    async fn load_again(&self, watch: &mut CopyWatch) {
        tracing::warn!("a mirror has taken the command topic over, so all queries stop");
        self.phase
            .with(|phase| {
                if *phase == Phase::Ready {
                    *phase = Phase::Loading;
                }
            })
            .await;
        self.end_queries().await;

        self.log.start_over().await;
        self.tables.clear();

        let mut retry = LoadRetry::new(
            &self.runtime,
            "the SQL server cannot load again",
            FOLLOW_INTERVAL,
        );
        while let Err(error) = self.until_loaded(watch).await {
            retry.after(error.to_string()).await;
        }
    }

    async fn load_catalogue(&self, watch: &mut CopyWatch) -> Result<(), Error> {
        if let Some(reason) = watch.obstacle().await? {
            return Err(Error::Unavailable(reason));
        }

        self.log.create(self.settings.replicas).await?;
        self.log.catch_up().await?;
        match &self.settings.queries_file {
            Some(file) => self.apply_file(file).await,
            None => Ok(()),
        }
    }

    /// Ends the queries of clients. The persistent queries commit and leave their groups, so that
    /// other servers continue them at once.
    pub async fn stop(&self) {
        self.phase.with(|phase| *phase = Phase::Stopping).await;
        self.end_queries().await;
    }

    async fn end_queries(&self) {
        // Dropping a client's query ends it.
        self.transient.with(BTreeMap::clear).await;
        self.log.changed.raise();
        self.log
            .changed
            .until(|| self.running.with_now(|running| running.is_empty()))
            .await;
    }

    fn is_stopping(&self) -> bool {
        self.phase.with_now(|phase| *phase == Phase::Stopping)
    }

    fn is_ready(&self) -> bool {
        self.phase.with_now(|phase| *phase == Phase::Ready)
    }

    /// What holds for the statements of a session.
    fn properties(&self, catalogue: &Catalogue, session: &Session) -> Properties {
        let layers = [
            &self.settings.properties,
            &catalogue.system,
            &session.properties,
        ];
        layers
            .into_iter()
            .flatten()
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    }
}
