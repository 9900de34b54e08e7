//! Reads the binary log, a batch at a time.

use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{Error, Record, Result};
use milena_connect_changes::events::now_micros;
use milena_connect_changes::incidents::Incident;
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
use super::snapshot::one_row;
use super::table::Table;
use crate::binlog::{Body, Dump, Query, Reader, RowFormat, TableMap};
use crate::definition::TableName;
use crate::sql::{Change, Name, Statement, Tables};

pub const POLL_TIME: Duration = Duration::from_secs(1);
/// How long a batch that has records waits for more.
const LINGER: Duration = Duration::from_millis(5);
/// How often the offset moves on while the changes are in other tables. Otherwise the server would
/// purge the file of the stored offset.
const QUIET_INTERVAL: Duration = Duration::from_secs(10);
/// A batch ends when this much was read for it.
const BATCH_BYTES: usize = 1 << 20;
/// How often one row is asked for before its whole table is copied. The next statement of a migration, such
/// as a new index, makes the server refuse a transaction that began before it.
const ROW_ATTEMPTS: usize = 3;

pub struct Stream {
    runtime: Runtime,
    settings: Arc<Settings>,
    dump: Dump,
    pub changes: Changes,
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
                || last.ledger != position.ledger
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
                if let Some(table) = self.changes.widened.take() {
                    self.show_columns(&table).await?;
                }

                let count = self.changes.output.records.len();
                let is_full = count >= self.settings.capture.batch_records || bytes >= BATCH_BYTES;
                if std::mem::take(&mut self.changes.has_new_copy) || is_full {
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

    /// Writes one row of `table` again, as a copy would. If there is none to read, it asks for a copy.
    async fn show_columns(&mut self, table: &TableName) -> Result<()> {
        // The same statement may have renamed the table.
        if !self.changes.tables.0.contains_key(table) || self.changes.has_later_copy(table) {
            return Ok(());
        }

        for _ in 0..ROW_ATTEMPTS {
            let own = Server::open(&self.runtime, &self.settings).await?;
            let place = self.changes.snapshot_place(now_micros(&self.runtime));
            let output = &mut self.changes.output;
            match one_row(
                own.connection,
                &self.settings,
                table,
                &output.events,
                &place,
            )
            .await
            {
                Ok(Some(record)) => {
                    output.records.push(record);
                    return Ok(());
                }
                Err(Error::Retriable(reason)) => {
                    tracing::info!("a row of {} could not be read: {reason}", table.id());
                }
                // The copier says what is wrong.
                Ok(None) | Err(_) => break,
            }
        }

        self.changes.copy_here(table);
        Ok(())
    }

    async fn define(&mut self, server: &mut Server, description: &[u8]) -> Result<()> {
        let map = TableMap::parse(description)?;
        let table = server.name_of(&map);
        self.changes.on_rows(&table);
        if self.changes.knows(&map, description) {
            return Ok(());
        }

        let mut captured = None;
        if self.settings.captures(map.database, map.name)?
            && !self.changes.position.ledger.copies.contains(&table)
        {
            captured = match self.describe(server, &map, &table).await {
                Err(Error::Fatal(reason)) if self.settings.copies_tables() => {
                    tracing::warn!("{} will be copied again: {reason}", table.id());
                    None
                }
                other => other?,
            };
            if captured.is_none() {
                self.changes.on_missed(&table, Incident::Skipped);
            }
        }
        self.changes.define(map.id, description, captured);
        Ok(())
    }

    /// How to read the rows of a captured table. `None` if they are to be skipped.
    async fn describe(
        &mut self,
        server: &mut Server,
        map: &TableMap<'_>,
        table: &TableName,
    ) -> Result<Option<(Table, RowFormat)>> {
        let before = self.changes.tables.0.get(table).cloned();
        let resolved = resolve(
            &self.runtime,
            server,
            &self.settings,
            &mut self.lookahead,
            &mut self.changes,
            map,
        );
        let Some((definition, format)) = resolved.await? else {
            return Ok(None);
        };

        // A session has made or altered the table without the log, or the user could not see it.
        let incident = match &before {
            None => Some(Incident::PublishedLate),
            Some(Some(known)) if self.changes.tables.get(table) != Some(known) => {
                Some(Incident::Missed)
            }
            Some(_) => None,
        };
        if let Some(incident) = incident {
            self.changes.on_missed(table, incident);
            if self.settings.copies_tables() {
                return Ok(None);
            }
        }
        Ok(Some((Table::new(definition, &self.settings)?, format)))
    }

    async fn parse(&mut self, server: &mut Server, query: &Query) -> Result<()> {
        let parsed = server.parse(query).await?;

        let copies_tables = self.settings.copies_tables();
        let emptied = match (&parsed.statement, parsed.statement.changes()) {
            (Statement::Truncate(table), _) if !self.settings.capture.skipped.contains('t') => {
                Some(table)
            }
            (_, [Change::Create { table, .. }]) if copies_tables => Some(table),
            _ => None,
        };

        // The event of a TRUNCATE has no row, so today's columns do no harm in its schema.
        if let Some(table) = emptied
            && self.settings.captures(&table.database, &table.name)?
        {
            // This waits until the catalog shows a new table.
            catalog::declaration(&mut server.connection, table).await?;
            let definition = catalog::definition(&mut server.connection, table).await?;
            let is_visible = !definition.columns.is_empty();
            self.changes.truncated = match Table::new(definition, &self.settings) {
                // Without the event, the table is left to the copier, which says what is wrong.
                made if copies_tables => made.ok().filter(|_| is_visible),
                made => Some(made?),
            };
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
        let Some(suspicion) = suspicion.await? else {
            return Ok(());
        };

        let problem = format!(
            "After {}, the binary log lacks the rows of a statement that {}",
            self.changes.point(),
            suspicion.reason
        );
        if self.settings.copies_tables() {
            for table in &suspicion.possible {
                self.changes.on_missed(table, Incident::Skipped);
            }
        } else if !self.settings.skips_statements {
            return Err(Error::Fatal(format!(
                "{problem}. If captured rows have changed, give every session binlog_format = 'ROW' and \
                 reset the offsets of the connector. event.processing.failure.handling.mode=warn skips the statement"
            )));
        }

        for table in &suspicion.reached {
            self.changes.on_missed(table, Incident::Skipped);
        }
        tracing::warn!("{problem}");
        Ok(())
    }
}
