//! Reads the binary log, a batch at a time.

use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{Record, Result};
use milena_connect_changes::events::now_micros;
use milena_runtime::Runtime;
use milena_types::Instant;

use super::catalog;
use super::changes::Changes;
use super::events::Events;
use super::position::Position;
use super::settings::Settings;
use super::table::Table;
use crate::binlog::{Body, Dump, Name, Reader, Statement, TableMap};
use crate::connection::Connection;

pub const POLL_TIME: Duration = Duration::from_secs(1);
/// How long a batch that has records waits for more.
const LINGER: Duration = Duration::from_millis(5);
/// How often the offset moves on while the changes are in other tables. Otherwise the server would
/// purge the file of the stored offset.
const QUIET_INTERVAL: Duration = Duration::from_secs(10);
/// A batch ends when this much was read for it.
const BATCH_BYTES: usize = 1 << 20;

pub struct Stream {
    runtime: Runtime,
    settings: Arc<Settings>,
    dump: Dump,
    changes: Changes,
    /// The position of the last batch that had one, and when it was returned.
    reported: Option<(Position, Instant)>,
    next_heartbeat: Instant,
}

impl Stream {
    pub async fn start(
        runtime: &Runtime,
        settings: &Arc<Settings>,
        events: Events,
        position: Position,
    ) -> Result<Stream> {
        let reader = Reader::Replica(settings.server_id);
        let (dump, file) = Dump::open(
            runtime,
            &settings.login,
            reader,
            &position.file,
            position.pos,
        )
        .await?;

        // The position was confirmed on another connection, perhaps before a long snapshot.
        if let Some(loss) = position.check_file(&file) {
            return Err(loss.error(&position));
        }

        Ok(Stream {
            runtime: runtime.clone(),
            settings: settings.clone(),
            dump,
            changes: Changes::new(settings.clone(), events, position),
            reported: None,
            next_heartbeat: runtime.clock.now(),
        })
    }

    /// The next records, and the position after them if it is worth storing.
    pub async fn read(
        &mut self,
        catalog: &mut Connection,
    ) -> Result<(Vec<Record>, Option<Position>)> {
        self.collect(catalog).await?;

        let now = self.runtime.clock.now();
        let capture = &self.settings.capture;
        let output = &mut self.changes.output;
        if let Some(interval) = capture.heartbeat
            && now >= self.next_heartbeat
        {
            self.next_heartbeat = now.after(interval);
            if let Some(sql) = &capture.heartbeat_query {
                catalog.execute(sql).await?;
            }
            output
                .records
                .push(output.events.common.heartbeat(now_micros(&self.runtime)));
        }

        let records = std::mem::take(&mut output.records);
        let position = &self.changes.position;
        let is_due = self.reported.as_ref().is_none_or(|(last, reported_at)| {
            last.file != position.file
                || (last != position && now.since(*reported_at) >= QUIET_INTERVAL)
        });
        if records.is_empty() && !is_due {
            return Ok((records, None));
        }

        self.reported = Some((position.clone(), now));
        Ok((records, Some(position.clone())))
    }

    /// Handles events until the batch is full or its time is up.
    async fn collect(&mut self, catalog: &mut Connection) -> Result<()> {
        let heartbeat = self.settings.capture.heartbeat.unwrap_or(POLL_TIME);
        let mut end = self.runtime.clock.now().after(heartbeat.min(POLL_TIME));
        let mut bytes = 0;
        loop {
            self.changes.output.place.now = now_micros(&self.runtime);
            while let Some(event) = self.dump.buffered()? {
                match &event.body {
                    Body::Rows(rows) => bytes += rows.data.len(),
                    Body::TableMap(description) => self.define(catalog, description).await?,
                    Body::Statement { database, text, .. } => {
                        bytes += text.len();
                        self.find_truncated(catalog, database, text).await?;
                    }
                    _ => {}
                }
                self.changes.apply(event)?;

                let count = self.changes.output.records.len();
                if count >= self.settings.capture.batch_records || bytes >= BATCH_BYTES {
                    return Ok(());
                }
            }

            let now = self.runtime.clock.now();
            if !self.changes.output.records.is_empty() {
                end = end.min(now.after(LINGER));
            }
            if now >= end || !self.dump.fill(end.since(now)).await? {
                return Ok(());
            }
        }
    }

    async fn define(&mut self, catalog: &mut Connection, description: &[u8]) -> Result<()> {
        let map = TableMap::parse(description)?;
        if self.changes.knows(&map, description) {
            return Ok(());
        }

        let mut captured = None;
        if self.settings.captures(map.database, map.name)? {
            let (mut definition, format) = map.describe()?;
            definition.complete_from(&catalog::definition(catalog, map.database, map.name).await?);
            captured = Some((Table::new(definition, &self.settings)?, format));
        }
        self.changes.define(map.id, description, captured);
        Ok(())
    }

    async fn find_truncated(
        &mut self,
        catalog: &mut Connection,
        database: &str,
        text: &str,
    ) -> Result<()> {
        if !self.settings.capture.skipped.contains('t')
            && let Statement::Truncate(name) = Statement::classify(text, database)
            && let Name {
                database,
                table: Some(table),
            } = name
            && self.settings.captures(&database, &table)?
        {
            let definition = catalog::definition(catalog, &database, &table).await?;
            self.changes.truncated = Some(Table::new(definition, &self.settings)?);
        }
        Ok(())
    }
}
