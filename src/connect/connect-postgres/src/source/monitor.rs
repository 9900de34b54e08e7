//! Asks Postgres how far the replication slot is behind.
//!
//! It has a connection of its own. The slot falls behind above all when the task's connections
//! cannot ask: during a snapshot, while Kafka takes no records, and after the task has failed.

use std::sync::Arc;

use milena_connect_api::{BoxFuture, Measurement, Monitor, Result};
use milena_runtime::Runtime;
use postgres_protocol::escape::escape_literal;

use super::pgoutput::parse_lsn;
use super::settings::Settings;
use super::{LOG_END, session};
use crate::connection::Connection;

pub struct SlotMonitor {
    runtime: Runtime,
    settings: Arc<Settings>,
    connection: Option<Connection>,
}

impl SlotMonitor {
    pub fn new(runtime: &Runtime, settings: &Arc<Settings>) -> SlotMonitor {
        SlotMonitor {
            runtime: runtime.clone(),
            settings: settings.clone(),
            connection: None,
        }
    }

    async fn ask(&mut self) -> Result<Vec<Measurement>> {
        // The connection is put back only after a whole answer, so a query that fails or is dropped
        // closes it.
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => session::for_queries(&self.runtime, &self.settings).await?,
        };

        let sql = format!(
            "SELECT {LOG_END}, confirmed_flush_lsn, restart_lsn FROM pg_replication_slots \
             WHERE slot_name = {}",
            escape_literal(&self.settings.slot.name)
        );
        let slot = connection.rows(&sql).await?.pop();
        self.connection = Some(connection);

        Ok(slot.as_ref().map_or_else(Vec::new, distances))
    }
}

impl Monitor for SlotMonitor {
    fn measure(&mut self) -> BoxFuture<'_, Result<Vec<Measurement>>> {
        Box::pin(self.ask())
    }
}

/// A slot that is being created or was invalidated lacks a position, and so that measurement.
fn distances([end, confirmed, restart]: &[String; 3]) -> Vec<Measurement> {
    let bytes_since = |position: &str| {
        let bytes = parse_lsn(end)?.saturating_sub(parse_lsn(position)?);
        Some(bytes.max(0) as f64)
    };

    let mut measurements = Vec::new();
    if let Some(bytes) = bytes_since(confirmed) {
        let help = "Bytes of the write-ahead log after the position that the source has confirmed.";
        measurements.push(Measurement::new("postgres_slot_lag_bytes", help, bytes));
    }
    if let Some(bytes) = bytes_since(restart) {
        let help = "Bytes of the write-ahead log that Postgres keeps for the slot.";
        measurements.push(Measurement::new(
            "postgres_slot_retained_bytes",
            help,
            bytes,
        ));
    }
    measurements
}

#[cfg(test)]
mod tests {
    use super::*;

    fn measured(row: [&str; 3]) -> Vec<(&'static str, f64)> {
        let measurements = distances(&row.map(str::to_owned));
        Vec::from_iter(measurements.iter().map(|found| (found.name, found.value)))
    }

    #[test]
    fn a_slot_is_behind_by_the_bytes_after_its_positions() {
        assert_eq!(
            measured(["1/10", "0/FFFFFFF0", "0/FFFFFF10"]),
            [
                ("postgres_slot_lag_bytes", 32.0),
                ("postgres_slot_retained_bytes", 256.0)
            ]
        );

        // An invalidated slot on a standby that has not replayed up to it.
        assert_eq!(
            measured(["0/10", "0/20", ""]),
            [("postgres_slot_lag_bytes", 0.0)]
        );
    }
}
