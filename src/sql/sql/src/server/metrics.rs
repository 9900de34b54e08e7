//! The metrics of a server. Those of a persistent query cover its tasks on this server.

use milena_metrics::{Metric, Report};

use super::Server;
use crate::catalogue::Persistent;

const READY: Metric = Metric::gauge(
    "milena_sql_ready",
    "1 while the server has loaded the command topic and can follow it.",
);
const STATE: Metric = Metric::gauge(
    "milena_sql_query_state",
    "Always 1; a label says whether the persistent query is running, paused or in error.",
);
const PROCESSED: Metric = Metric::counter(
    "milena_sql_query_processed_records_total",
    "Records that the query has read from its sources and repartition topics.",
);
const SKIPPED: Metric = Metric::counter(
    "milena_sql_query_skipped_records_total",
    "Records and results that the query has left out, such as unreadable or late ones.",
);
const PROBLEMS: Metric = Metric::counter(
    "milena_sql_query_problems_total",
    "Skipped records, and expressions that have failed.",
);
const FAILURES: Metric = Metric::counter(
    "milena_sql_query_failures_total",
    "Failures that have stopped the query until its next attempt.",
);
const LAG: Metric = Metric::gauge(
    "milena_sql_query_lag",
    "Offsets that the query's tasks have yet to read, as of their last fetches.",
);

impl Server {
    pub(super) fn report_metrics(&self, report: &mut Report) {
        let is_behind = self.is_behind.with_now(|flag| *flag);
        report.add(&READY, &[], self.is_ready() && !is_behind);

        let catalogue = self.log.catalogue();
        for query in catalogue.queries.values() {
            self.report_query(query, report);
        }

        let settings = &self.settings;
        report.add_limit(
            "ksql.query.persistent.active.limit",
            catalogue.queries.len(),
            settings.max_persistent_queries,
        );
        report.add_limit(
            "ksql.max.concurrent.push.queries",
            self.transient.with_now(|queries| queries.len()),
            settings.max_client_queries,
        );
        report.add_limit(
            "milena.sql.table.cache.bytes",
            self.tables.bytes(),
            settings.table_cache_bytes,
        );
    }

    fn report_query(&self, query: &Persistent, report: &mut Report) {
        let (state, _) = self.state(query);
        let state = state.to_ascii_lowercase();
        report.add(&STATE, &[("query", &query.id), ("state", &state)], 1);

        let Some(running) = self.running(query) else {
            return;
        };
        let labels = [("query", query.id.as_str())];
        report.add(&SKIPPED, &labels, running.problems.skipped());
        report.add(&PROBLEMS, &labels, running.problems.count());

        let progress = running.report.with_now(|progress| progress.clone());
        report.add(&FAILURES, &labels, progress.failures);

        // A query that is paused or has failed fetches nothing, so it does not know its lag.
        let mut processed = progress.processed_earlier;
        if let Some(streams) = progress.any_streams() {
            let metrics = streams.metrics();
            processed += metrics.records.processed;

            let lag: u64 = metrics.tasks.values().filter_map(|task| task.lag).sum();
            report.add(&LAG, &labels, lag);
        }
        report.add(&PROCESSED, &labels, processed);
    }
}
