//! A task of the source: where it starts, and how it goes from the snapshot to the stream.

use std::sync::Arc;

use milena_connect_api::{Batch, BoxFuture, Context, Result, Source, SourceOffset};
use milena_connect_changes::events::{now_micros, run_id};
use milena_connect_tables::keys::invalid;
use milena_runtime::Runtime;
use serde_json::{Value as Json, json};

use super::catalog;
use super::events::{Events, Place};
use super::position::{Loss, Position};
use super::server::Server;
use super::settings::Settings;
use super::snapshot::Snapshot;
use super::stream::{POLL_TIME, Stream};

enum Stage {
    Snapshot(Box<Snapshot>, Box<Events>, Place),
    /// The stream starts at the next poll, so that the end of the snapshot is stored even if it
    /// cannot.
    BeforeStream,
    Stream(Box<Stream>),
}

pub struct Task {
    runtime: Runtime,
    settings: Arc<Settings>,
    run: String,
    partition: Json,
    /// For the catalog and the snapshot.
    server: Server,
    /// Where the stream starts.
    position: Position,
    stage: Stage,
}

impl Task {
    pub async fn open(context: Context) -> Result<Task> {
        let settings = Arc::new(Settings::read(&context.config).map_err(invalid)?);
        let runtime = &context.runtime;
        let partition = json!({ "server": settings.capture.naming.prefix });

        let mut server = Server::open(runtime, &settings).await?;
        for sql in &settings.initial_statements {
            server.connection.execute(sql).await?;
        }

        // It is no error, since the tables may be created later.
        if catalog::tables(&mut server.connection, &settings)
            .await?
            .is_empty()
        {
            tracing::warn!("MySQL has no table that the lists of databases and tables capture");
        }

        let stored = match context.offset(&partition) {
            Some(offset) if !offset.is_null() => {
                resume(runtime, &mut server, &settings, offset).await?
            }
            _ => Resume::Nothing,
        };

        let mode = &settings.capture.snapshot;
        let takes_snapshot = match &stored {
            Resume::Nothing => mode.at_first,
            Resume::Lost => true,
            Resume::At(position) => mode.always || (mode.at_first && position.is_in_snapshot),
        };

        let mut snapshot = None;
        let mut seen_at = None;
        if takes_snapshot {
            tracing::info!("Taking a snapshot of MySQL at {}", settings.login.host);
            let (begun, position) = Snapshot::begin(runtime, &mut server, &settings).await?;
            snapshot = Some(begun);
            seen_at = Some(position);
        }

        // A repeated snapshot keeps the position of the first. A row that was delivered then and
        // has been deleted since is not in this snapshot, so the stream must bring its delete.
        let mut position = match (stored, seen_at) {
            (Resume::At(position), _) | (_, Some(position)) => position,
            _ if settings.starts_at_oldest => server.oldest_position().await?,
            _ => server.end_position().await?,
        };
        position.is_in_snapshot = takes_snapshot;
        if position.file_created.is_none()
            && let Some(loss) = server.confirm(runtime, &settings, &mut position).await?
        {
            return Err(loss.error(&position));
        }

        let run = run_id(runtime);
        let stage = match snapshot {
            Some(snapshot) => {
                let place = Place {
                    is_snapshot: true,
                    file: position.file.clone(),
                    position: position.pos,
                    micros: now_micros(runtime),
                    ..Place::default()
                };
                let events = Events::new(&settings, &run);
                Stage::Snapshot(Box::new(snapshot), Box::new(events), place)
            }
            None => Stage::BeforeStream,
        };

        Ok(Task {
            runtime: runtime.clone(),
            settings,
            run,
            partition,
            server,
            position,
            stage,
        })
    }

    async fn next(&mut self) -> Result<Batch> {
        let connection = &mut self.server.connection;
        let (records, position) = match &mut self.stage {
            Stage::Snapshot(snapshot, events, place) => {
                place.now = now_micros(&self.runtime);
                let records = snapshot.read(connection, events, place).await?;

                if snapshot.is_complete {
                    tracing::info!(
                        "The snapshot of MySQL at {} is complete",
                        self.settings.login.host
                    );
                    self.position.is_in_snapshot = false;
                    self.stage = Stage::BeforeStream;
                }
                (records, Some(self.position.clone()))
            }
            Stage::BeforeStream if self.settings.capture.snapshot.then_streams => {
                let events = Events::new(&self.settings, &self.run);
                let stream =
                    Stream::start(&self.runtime, &self.settings, events, self.position.clone())
                        .await?;
                self.stage = Stage::Stream(Box::new(stream));
                (Vec::new(), Some(self.position.clone()))
            }
            Stage::BeforeStream => {
                self.runtime.sleep(POLL_TIME).await;
                (Vec::new(), None)
            }
            Stage::Stream(stream) => stream.read(connection).await?,
        };

        let offset = position.map(|position| SourceOffset {
            partition: self.partition.clone(),
            offset: position.to_offset(),
        });
        Ok(Batch {
            records,
            offsets: Vec::from_iter(offset),
        })
    }
}

impl Source for Task {
    fn poll(&mut self) -> BoxFuture<'_, Result<Batch>> {
        Box::pin(self.next())
    }
}

/// What the stored offset is good for.
enum Resume {
    Nothing,
    /// The server cannot continue from it, and the snapshot mode allows a new snapshot.
    Lost,
    At(Position),
}

async fn resume(
    runtime: &Runtime,
    server: &mut Server,
    settings: &Settings,
    offset: &Json,
) -> Result<Resume> {
    let mode = &settings.capture.snapshot;
    let mut position = Position::from_offset(offset)?;
    if !mode.then_streams {
        return Ok(Resume::At(position));
    }

    // An offset from Debezium names its server only through its GTIDs.
    let loss = match offset["gtids"].as_str() {
        Some(gtids) if !server.has_gtids(gtids).await? => Some(Loss::OtherServer),
        _ => server.confirm(runtime, settings, &mut position).await?,
    };

    match loss {
        None => Ok(Resume::At(position)),
        Some(loss) if mode.after_loss => {
            tracing::warn!(
                "{}. A new snapshot follows; rows deleted since then get no event.",
                loss.reason(&position)
            );
            Ok(Resume::Lost)
        }
        Some(loss) => Err(loss.error(&position)),
    }
}
