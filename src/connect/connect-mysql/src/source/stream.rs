//! Reads the binary log, a batch at a time.

use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{Error, Record, Result};
use milena_connect_changes::events::now_micros;
use milena_runtime::Runtime;
use milena_types::Instant;

use super::catalog;
use super::changes::Changes;
use super::events::Events;
use super::indirect::Programs;
use super::lookahead::Lookahead;
use super::position::Position;
use super::resolver::resolve;
use super::server::Server;
use super::settings::Settings;
use super::table::Table;
use crate::binlog::{Body, Dump, Query, Reader, TableMap};
use crate::sql::{Name, Statement, Tables};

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
    lookahead: Lookahead,
    /// Read for a write that the log has only as SQL, and kept until a statement may change them.
    programs: Option<Programs>,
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
        tables: Tables,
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
            changes: Changes::new(settings.clone(), events, position, tables),
            lookahead: Lookahead::default(),
            programs: None,
            reported: None,
            next_heartbeat: runtime.clock.now(),
        })
    }

    /// The next records and the position after them, if that is worth storing.
    pub async fn read(&mut self, server: &mut Server) -> Result<Option<(Vec<Record>, Position)>> {
        self.collect(server).await?;

        let now = self.runtime.clock.now();
        let capture = &self.settings.capture;
        let output = &mut self.changes.output;
        if let Some(interval) = capture.heartbeat
            && now >= self.next_heartbeat
        {
            self.next_heartbeat = now.after(interval);
            if let Some(sql) = &capture.heartbeat_query {
                server.connection.execute(sql).await?;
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
            return Ok(None);
        }

        self.reported = Some((position.clone(), now));
        Ok(Some((records, position.clone())))
    }

    /// The tables at the position of the last batch, if they differ from those of the last call.
    pub fn take_new_tables(&mut self) -> Option<&Tables> {
        std::mem::take(&mut self.changes.has_new_tables).then_some(&self.changes.tables)
    }

    /// Whether a table was defined or altered since the last call.
    pub fn take_migration(&mut self) -> bool {
        std::mem::take(&mut self.changes.has_migration)
    }

    /// Handles events until the batch is full or its time is up.
    async fn collect(&mut self, server: &mut Server) -> Result<()> {
        let heartbeat = self.settings.capture.heartbeat.unwrap_or(POLL_TIME);
        let mut end = self.runtime.clock.now().after(heartbeat.min(POLL_TIME));
        let mut bytes = 0;
        loop {
            self.changes.output.place.now = now_micros(&self.runtime);
            while let Some(event) = self.dump.buffered()? {
                match &event.body {
                    Body::Rows(rows) => bytes += rows.data.len(),
                    Body::TableMap(description) => self.define(server, description).await?,
                    Body::Statement(query) => {
                        bytes += query.text.len();
                        self.parse(server, query).await?;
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

    async fn define(&mut self, server: &mut Server, description: &[u8]) -> Result<()> {
        let map = TableMap::parse(description)?;
        if self.changes.knows(&map, description) {
            return Ok(());
        }

        let mut captured = None;
        if self.settings.captures(map.database, map.name)?
            && let Some((definition, format)) = resolve(
                &self.runtime,
                server,
                &self.settings,
                &mut self.lookahead,
                &mut self.changes,
                &map,
            )
            .await?
        {
            captured = Some((Table::new(definition, &self.settings)?, format));
        }
        self.changes.define(map.id, description, captured);
        Ok(())
    }

    async fn parse(&mut self, server: &mut Server, query: &Query) -> Result<()> {
        let parsed = server.parse(query).await?;

        // The event of a TRUNCATE has no row, so today's columns do no harm in its schema.
        if !self.settings.capture.skipped.contains('t')
            && let Statement::Truncate(table) = &parsed.statement
            && self.settings.captures(&table.database, &table.name)?
        {
            let definition = catalog::definition(&mut server.connection, table).await?;
            self.changes.truncated = Some(Table::new(definition, &self.settings)?);
        }

        match &parsed.statement {
            Statement::Write { targets, .. } => {
                self.check_indirect_write(server, query, &parsed.text, targets)
                    .await?
            }
            Statement::Schema { .. } | Statement::Other => self.programs = None,
            _ => {}
        }

        self.changes.parsed = Some(parsed);
        Ok(())
    }

    async fn check_indirect_write(
        &mut self,
        server: &mut Server,
        query: &Query,
        text: &str,
        targets: &[Name],
    ) -> Result<()> {
        let programs = match &mut self.programs {
            Some(programs) => programs,
            unread => unread.insert(Programs::read(server).await?),
        };
        let suspicion = programs.suspicion(
            server,
            &self.settings,
            &self.changes.tables,
            query,
            text,
            targets,
        );
        let Some(reason) = suspicion.await? else {
            return Ok(());
        };

        let problem = format!(
            "After {}, the binary log lacks the rows of a statement that {reason}",
            self.changes.point()
        );
        if !self.settings.skips_statements {
            return Err(Error::Fatal(format!(
                "{problem}. If captured rows have changed, give every session binlog_format = 'ROW' and \
                 reset the offsets of the connector. event.processing.failure.handling.mode=warn skips the statement"
            )));
        }
        tracing::warn!("{problem}");
        Ok(())
    }
}
