//! Reads changes from a replication slot, and tells the server what is committed.

use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{Error, Record, Result};
use milena_runtime::Runtime;
use postgres_protocol::escape::escape_identifier;

use super::changes::Changes;
use super::events::Events;
use super::pgoutput::{self, Cell, Lsn, Message, format_lsn};
use super::position::Position;
use super::settings::Settings;
use super::table::Table;
use super::{BATCH_BYTES, POLL_TIME, catalog, now_micros, partitions, reselect};
use crate::connection::{Connection, READ_BYTES};
use crate::frame::Failure;

/// The server sends each change on its own. Waiting lets one read take many.
const PAUSE: Duration = Duration::from_millis(3);
/// The longest that a record waits for further ones.
const LINGER: Duration = Duration::from_millis(100);
/// The server is asked for an answer every second.
const MAX_SILENCE: Duration = Duration::from_secs(120);

/// Times are on the monotonic clock, from the start of the stream.
pub struct Stream {
    runtime: Runtime,
    settings: Arc<Settings>,
    connection: Connection,
    changes: Changes,
    elapsed: Box<dyn Fn() -> Duration + Send + Sync>,
    received: Lsn,
    confirmed: Lsn,
    /// The position in the last batch, and its time.
    reported: Option<(Position, Duration)>,
    /// The server waits for a confirmation, for example to shut down.
    is_awaited: bool,
    /// The bytes of the last read.
    last_read: usize,
    silence: Duration,
    next_status: Duration,
    next_heartbeat: Duration,
}

impl Stream {
    pub async fn start(
        runtime: &Runtime,
        mut connection: Connection,
        settings: &Arc<Settings>,
        events: Events,
        position: Position,
    ) -> Result<Stream> {
        let (slot, lsn) = (escape_identifier(&settings.slot.name), format_lsn(position.commit));
        // replication commands have no escapes with backslashes
        let publication = escape_identifier(&settings.slot.publication).replace('\'', "''");
        let messages = if connection.version >= 14 { ", messages 'true'" } else { "" };
        let options = format!("proto_version '1', publication_names '{publication}'{messages}");
        connection.start(&format!("START_REPLICATION SLOT {slot} LOGICAL {lsn} ({options})")).await?;
        if connection.next().await?.tag != b'W' {
            return Err(Failure::malformed().into());
        }
        let (clock, started) = (runtime.clock.clone(), runtime.clock.now());
        Ok(Stream {
            runtime: runtime.clone(),
            settings: settings.clone(),
            connection,
            changes: Changes::new(settings.clone(), events, position),
            elapsed: Box::new(move || clock.now().since(started)),
            received: 0,
            confirmed: 0,
            reported: None,
            is_awaited: false,
            last_read: 0,
            silence: Duration::ZERO,
            next_status: Duration::ZERO,
            next_heartbeat: Duration::ZERO,
        })
    }

    /// The next records, and the position after them if it is worth storing.
    pub async fn read(&mut self, catalog: &mut Connection) -> Result<(Vec<Record>, Option<Position>)> {
        let start = (self.elapsed)();
        if start >= self.next_status {
            self.send_status(true).await?;
            self.next_status = start + POLL_TIME;
        }
        self.collect(catalog, start).await?;
        let now = (self.elapsed)();
        if let Some(interval) = self.settings.heartbeat.filter(|_| now >= self.next_heartbeat) {
            self.next_heartbeat = now.saturating_add(interval);
            if let Some(sql) = &self.settings.heartbeat_query {
                catalog.query(sql).await?;
            }
            let output = &mut self.changes.output;
            output.records.push(output.events.heartbeat(now_micros(&self.runtime)));
        }
        let (records, position) = (std::mem::take(&mut self.changes.output.records), self.changes.position);
        let is_due = self.reported.is_none_or(|(last, at)| {
            last != position && (self.is_awaited || now - at >= self.settings.slot.quiet_interval)
        });
        if records.is_empty() && !is_due {
            return Ok((records, None));
        }
        (self.reported, self.is_awaited) = (Some((position, now)), false);
        Ok((records, Some(position)))
    }

    async fn collect(&mut self, catalog: &mut Connection, start: Duration) -> Result<()> {
        let heartbeat = self.settings.heartbeat.map_or(Duration::MAX, |_| self.next_heartbeat);
        let (mut end, mut bytes) = (heartbeat.clamp(start + PAUSE, start + POLL_TIME), 0);
        loop {
            self.changes.output.place.now = now_micros(&self.runtime);
            while let Some(frame) = self.connection.buffered()? {
                if frame.tag != b'd' {
                    return Err(Error::Retriable(
                        "Postgres has ended the replication, probably to shut down".to_owned(),
                    ));
                }
                bytes += frame.body.len();
                self.handle(catalog, &frame.body).await?;
                if self.changes.output.records.len() >= self.settings.batch_records || bytes >= BATCH_BYTES {
                    return Ok(());
                }
            }
            let (now, has_records) = ((self.elapsed)(), !self.changes.output.records.is_empty());
            end = if has_records { end.min(now + LINGER) } else { end };
            if now >= end {
                return Ok(());
            }
            if self.last_read < READ_BYTES / 4 && has_records {
                self.runtime.sleep(PAUSE).await;
            }
            let wait = if has_records { PAUSE } else { end - now };
            self.last_read = self.connection.fill(wait).await?;
            self.silence = if self.last_read == 0 { self.silence + wait } else { Duration::ZERO };
            if self.last_read == 0 {
                return if self.silence > MAX_SILENCE {
                    Err(self.connection.silence().into())
                } else {
                    Ok(())
                };
            }
        }
    }

    async fn handle(&mut self, catalog: &mut Connection, body: &[u8]) -> Result<()> {
        let (lsn, message) = pgoutput::parse(body)?;
        self.received = self.received.max(lsn);
        match message {
            Message::Relation(relation)
                if self.settings.selection.captures(&relation.schema, &relation.name)? =>
            {
                let oid = relation.oid;
                let definition = catalog::definition(catalog, relation, &self.settings.modes).await?;
                self.changes.define(oid, Some(Table::new(definition, &self.settings)?));
            }
            Message::Relation(relation) => {
                partitions::check_uncaptured(catalog, &self.settings, relation.oid).await?;
                self.changes.define(relation.oid, None);
            }
            message => {
                let found = match (self.changes.incomplete_create(&message), self.changes.output.place.xid) {
                    (Some((table, new)), Some(xid)) => {
                        reselect::missing_values(&self.runtime, catalog, table, xid, &new).await?
                    }
                    _ => Vec::new(),
                };
                let mut message = message;
                if let Message::Row { new: Some(new), .. } = &mut message {
                    found.iter().for_each(|(column, text)| new.cells[*column] = Cell::Text(text));
                }
                self.is_awaited |= message == Message::Keepalive { wants_reply: true };
                self.changes.apply(lsn, message)?;
            }
        }
        Ok(())
    }

    /// Lets the server forget the transactions before `commit`.
    pub async fn confirm(&mut self, commit: Lsn) -> Result<()> {
        if !self.settings.slot.is_confirmed || commit <= self.confirmed {
            return Ok(());
        }
        self.confirmed = commit;
        self.send_status(false).await
    }

    async fn send_status(&mut self, wants_reply: bool) -> Result<()> {
        let status =
            pgoutput::status_update(self.received, self.confirmed, now_micros(&self.runtime), wants_reply);
        self.connection.output.extend_from_slice(&status);
        Ok(self.connection.send().await?)
    }
}
