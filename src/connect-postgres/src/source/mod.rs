//! The source connector: a snapshot of the tables, then their changes, as Debezium's events.

mod catalog;
mod changes;
mod events;
mod keys;
mod names;
mod partitions;
mod pgoutput;
mod position;
mod reselect;
mod settings;
mod slot;
mod snapshot;
mod start;
mod stream;
mod table;
#[cfg(test)]
mod tests;
mod types;

use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{
    Batch, BoxFuture, Context, Error, Offsets, Open, Plugin, Result, Source, SourceOffset,
};
use milena_runtime::Runtime;
use serde_json::{Value as Json, json};

use self::events::{Events, Place};
use self::pgoutput::parse_lsn;
use self::position::{Phase, Position, Stored};
use self::settings::Settings;
use self::snapshot::Snapshot;
use self::stream::Stream;
use crate::connection::Connection;

/// A batch ends when this much was read for it.
const BATCH_BYTES: usize = 1 << 20;
const POLL_TIME: Duration = Duration::from_secs(1);

pub fn plugin() -> Plugin {
    let open = Open::Source(|context| {
        Box::pin(async { Ok(Box::new(Task::open(context).await?) as Box<dyn Source>) })
    });
    Plugin {
        check: |config| Settings::read(config).err().unwrap_or_default(),
        exactly_once: true,
        ..Plugin::new("io.debezium.connector.postgresql.PostgresConnector", keys::KEYS.to_vec(), open)
    }
}

fn now_micros(runtime: &Runtime) -> i64 {
    runtime.clock.wall().get().saturating_mul(1000)
}

/// A random UUID.
fn run_id(runtime: &Runtime) -> String {
    let hex = format!("{:016x}{:016x}", runtime.entropy.next_u64(), runtime.entropy.next_u64());
    format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}

async fn replication(runtime: &Runtime, settings: &Settings) -> Result<Connection> {
    let mut login = settings.login.clone();
    login.parameters.push(("replication", "database".to_owned()));
    Ok(Connection::open(runtime, &login).await?)
}

enum Stage {
    Snapshot(Box<Snapshot>, Box<Events>),
    /// The stream starts at the next poll, so that the end of the snapshot is stored even if it cannot.
    BeforeStream,
    Stream(Box<Stream>),
}

struct Task {
    runtime: Runtime,
    settings: Arc<Settings>,
    run: String,
    partition: Json,
    /// For the catalog and the snapshot.
    connection: Connection,
    /// Where the stream starts.
    position: Position,
    stage: Stage,
}

impl Task {
    async fn open(context: Context) -> Result<Task> {
        let mut settings = Settings::read(&context.config).map_err(crate::invalid)?;
        let partition = json!({ "server": settings.naming.prefix });
        let unusable = || {
            Error::Fatal(
                "The stored offset has no `lsn`; correct or reset the offsets of the connector".to_owned(),
            )
        };
        let stored = context.offset(&partition).filter(|offset| !offset.is_null());
        let stored = stored.map(|offset| Stored::from_offset(offset).ok_or_else(unusable)).transpose()?;
        let runtime = context.runtime;
        let mut connection = Connection::open(&runtime, &settings.login).await?;
        if let Some(sql) = &settings.initial_statements {
            connection.query(sql).await?;
        }
        let [places, level] =
            connection.row("SELECT scale(0::money::numeric), current_setting('wal_level')").await?;
        settings.modes.server_money_places = places.parse().unwrap_or(2);
        if settings.snapshot.then_streams && level != "logical" {
            return Err(Error::Fatal(format!(
                "Postgres has wal_level={level}, but reading changes needs wal_level=logical"
            )));
        }
        let (settings, run, position) = (Arc::new(settings), run_id(&runtime), Position::default());
        let mut task =
            Task { runtime, settings, run, partition, connection, position, stage: Stage::BeforeStream };
        task.prepare(stored).await?;
        Ok(task)
    }

    /// Creates what is missing on the server, and begins the snapshot if one is needed.
    async fn prepare(&mut self, stored: Option<Stored>) -> Result<()> {
        let (runtime, settings, connection) = (&self.runtime, &self.settings, &mut self.connection);
        let streams = settings.snapshot.then_streams;
        let slot = if streams { slot::find(connection, settings).await? } else { None };
        let start = start::decide(settings, stored, slot)?;
        if streams {
            slot::set_identities(connection, settings).await?;
            slot::publish(connection, settings).await?;
            partitions::check(connection, settings).await?;
        }
        if start.drops_slot {
            slot::remove(connection, settings).await?;
        }
        let slot = slot.filter(|_| !start.drops_slot);
        // the exporting connection must live until the snapshot is imported
        let (mut exporter, mut exported, micros) = (None, None, now_micros(runtime));
        let commit = match (start.position, slot) {
            (Some(position), _) => position.commit,
            (None, _) if !streams => {
                let sql = "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END";
                parse_lsn(&connection.row::<1>(sql).await?[0]).unwrap_or(0)
            }
            (None, slot) => {
                let exporter = exporter.insert(replication(runtime, settings).await?);
                let (lsn, name) = match slot {
                    Some(_) => slot::create_temporary(exporter, runtime.entropy.next_u64()).await?,
                    None => slot::create(exporter, settings).await?,
                };
                exported = Some(name);
                lsn
            }
        };
        if start.position.is_some() && stored.is_some_and(|stored| stored.position.commit < commit) {
            tracing::warn!(
                "The slot {} is beyond the stored offset; the changes continue from the slot",
                settings.slot.name
            );
        }
        if streams && stored.is_some() && start.position.is_none() {
            tracing::warn!(
                "The slot {} does not continue from the stored offset; rows deleted since then get no event",
                settings.slot.name
            );
        }
        self.position =
            start.position.unwrap_or(Position { commit, change: None, phase: Phase::AfterSnapshot, micros });
        if start.takes_snapshot {
            tracing::info!("Taking a snapshot of the database {}", settings.login.database);
            let place = Place { lsn: commit, micros, ..Place::default() };
            let snapshot = Snapshot::begin(connection, settings, exported.as_deref(), place).await?;
            self.position = Position { commit, change: None, phase: Phase::InSnapshot, micros };
            self.stage = Stage::Snapshot(Box::new(snapshot), Box::new(Events::new(settings, &self.run)));
        }
        Ok(())
    }

    /// Until the stream holds the slot, as during a long snapshot, another client can advance it.
    async fn check_slot(&mut self) -> Result<()> {
        let (slot, settings) = (slot::find(&mut self.connection, &self.settings).await?, &self.settings.slot);
        if settings.checks_offset && slot.is_some_and(|slot| slot.confirmed > self.position.commit) {
            let name = &settings.name;
            return Err(Error::Retriable(format!("Another client has advanced the replication slot {name}")));
        }
        Ok(())
    }

    async fn next(&mut self) -> Result<Batch> {
        let (records, position) = match &mut self.stage {
            Stage::Snapshot(snapshot, events) => {
                snapshot.place.now = now_micros(&self.runtime);
                let records = snapshot.read(&mut self.connection, events, POLL_TIME).await?;
                if snapshot.is_complete {
                    tracing::info!(
                        "The snapshot of the database {} is complete",
                        self.settings.login.database
                    );
                    (self.position.phase, self.stage) = (Phase::AfterSnapshot, Stage::BeforeStream);
                }
                (records, Some(self.position))
            }
            Stage::BeforeStream if self.settings.snapshot.then_streams => {
                let (connection, events) = (
                    replication(&self.runtime, &self.settings).await?,
                    Events::new(&self.settings, &self.run),
                );
                let stream =
                    Stream::start(&self.runtime, connection, &self.settings, events, self.position).await?;
                self.check_slot().await?;
                self.stage = Stage::Stream(Box::new(stream));
                (Vec::new(), None)
            }
            Stage::BeforeStream => {
                self.runtime.sleep(POLL_TIME).await;
                (Vec::new(), None)
            }
            Stage::Stream(stream) => stream.read(&mut self.connection).await?,
        };
        let offset = |position: Position| SourceOffset {
            partition: self.partition.clone(),
            offset: position.to_offset(),
        };
        Ok(Batch { records, offsets: position.map(offset).into_iter().collect() })
    }
}

impl Source for Task {
    fn poll(&mut self) -> BoxFuture<'_, Result<Batch>> {
        Box::pin(self.next())
    }

    fn committed<'a>(&'a mut self, offsets: &'a Offsets) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let stored = offsets.iter().rfind(|stored| stored.partition == self.partition);
            match (&mut self.stage, stored.and_then(|stored| Position::from_offset(&stored.offset))) {
                (Stage::Stream(stream), Some(position)) => stream.confirm(position.commit).await,
                _ => Ok(()),
            }
        })
    }
}
