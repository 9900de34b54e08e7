//! Runs a query on other threads, and watches its time limit from here.
//!
//! An expression does not wait, so a task that evaluates one sees neither a timer nor a request to
//! end, and holds up the other tasks of its thread. Here the caller's task only passes events on.
//! When it gives up, it tells the expressions to fail, and nothing that the query makes after that
//! reaches the client.

use futures_util::future::join;
use milena_runtime::sync::mpsc;
use milena_sql_core::Stop;
use milena_sql_core::ast::Statement;

use super::Run;
use crate::error::Result;

struct StopOnDrop(Stop);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.request();
    }
}

impl Run<'_> {
    /// Returns when the result is complete. The first event is
    /// [`Event::Columns`](super::Event::Columns).
    pub async fn execute(&self, statement: &Statement) -> Result<()> {
        if !matches!(statement, Statement::Query(query) if query.emit.is_none()) {
            return self.supervise(statement).await;
        }

        let ended = self
            .cluster
            .client
            .runtime()
            .timeout(self.limits.time, self.supervise(statement))
            .await;
        ended.map_err(|_| self.limits.too_slow())?
    }

    async fn supervise(&self, statement: &Statement) -> Result<()> {
        let stop = StopOnDrop(Stop::default());
        let (events, mut received) = mpsc::channel(1);

        let cluster = self.cluster.stopped_by(stop.0.clone());
        let catalogue = self.catalogue.clone();
        let properties = self.properties.clone();
        let limits = self.limits;
        let star = self.star;
        let tables = self.tables.cloned();
        let statement = statement.clone();
        let query = async move {
            let run = Run {
                star,
                cluster: &cluster,
                catalogue: &catalogue,
                properties: &properties,
                limits,
                tables: tables.as_ref(),
                events: &events,
            };
            run.compute(&statement).await
        };

        let pass_on = async {
            while let Some(event) = received.recv().await {
                self.send(event).await;
            }
        };
        let (outcome, ()) = join(self.cluster.client_queries.drive(query), pass_on).await;
        outcome
    }
}
