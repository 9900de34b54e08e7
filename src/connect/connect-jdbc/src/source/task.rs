//! A task of the source. It queries its tables in turn, and streams the rows of each query.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_connect_api::{Batch, BoxFuture, Context, Error, Json, Result, Source, SourceOffset};
use milena_connect_postgres::calendar::SECOND;
use milena_types::Instant;

use super::column::{Column, Kind};
use super::cursor::{Cursor, subject};
use super::position::{IN_FORCED_ZONE, Position, partitions};
use super::query::Query;
use super::scan::{Part, Scan};
use super::session::Session;
use super::settings::Settings;
use super::tables::Table;
use crate::time::Moment;

/// The longest that a poll waits for the next query to be due.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// A table, or the query.
struct Input {
    table: Option<Table>,
    partition: Json,
    /// `None` until the first query, unless an offset is stored.
    position: Option<Position>,
    /// With the columns that it has last returned.
    query: Option<(Query, Vec<Column>)>,
    /// When the next query starts. `None` while the table is missing.
    due: Option<Instant>,
}

pub struct Task {
    context: Context,
    settings: Settings,
    session: Box<dyn Session>,
    /// A table that is dropped stays here, since the context has only the offsets from the start.
    inputs: Vec<Input>,
    next_listing: Instant,
    /// The query whose rows are arriving, with the index of its input.
    running: Option<(usize, Scan)>,
}

impl Task {
    pub async fn open(
        context: Context,
        settings: Settings,
        session: Box<dyn Session>,
    ) -> Result<Task> {
        let mut task = Task {
            next_listing: context.runtime.clock.now(),
            context,
            settings,
            session,
            inputs: Vec::new(),
            running: None,
        };
        task.list().await?;
        Ok(task)
    }

    /// Brings `inputs` up to date.
    async fn list(&mut self) -> Result<()> {
        let tables = self.own_tables().await?;
        let now = self.context.runtime.clock.now();
        self.next_listing = now.after(self.settings.listing_interval);

        let mut listed: BTreeMap<String, Option<Table>> = tables
            .into_iter()
            .map(|table| (subject(table.as_ref()), table))
            .collect();
        for input in &mut self.inputs {
            let exists = listed.remove(&subject(input.table.as_ref())).is_some();
            input.due = exists.then_some(input.due.unwrap_or(now));
        }

        for table in listed.into_values() {
            let mut partitions = partitions(table.as_ref());
            let stored = partitions
                .iter()
                .find_map(|partition| self.context.offset(partition));
            let position = match stored.filter(|offset| !offset.is_null()).cloned() {
                Some(offset) => Some(self.resume(table.as_ref(), &offset).await?),
                None => None,
            };

            self.inputs.push(Input {
                table,
                partition: partitions.remove(0),
                position,
                query: None,
                due: Some(now),
            });
        }
        Ok(())
    }

    /// The position of a stored offset.
    ///
    /// An earlier release ignored a forced zone, so its times are in the server's zone. Confluent's
    /// are in the forced one, and its offsets look the same. The earlier reading skips no row.
    async fn resume(&mut self, table: Option<&Table>, offset: &Json) -> Result<Position> {
        let settings = &self.settings;
        let zone = &settings.mapping.zone;
        let position = Position::from_offset(offset, zone)?;

        let has_two_readings = settings.forced_zone.is_some() && offset[IN_FORCED_ZONE] != true;
        let Some(stored) = position.time.filter(|_| has_two_readings) else {
            return Ok(position);
        };
        let converted = self.session.convert_server_time(stored, zone).await?;
        if converted == stored {
            return Ok(position);
        }

        let problem = format!(
            "The offset of {} means {}, or {} if it is from a release that ignored \
             forceConnectionTimeZoneToSession",
            subject(table),
            stored.wall_clock(' '),
            converted.wall_clock(' ')
        );
        if settings.requires_exactly_once {
            return Err(Error::Fatal(format!(
                "{problem}. Store the right one with \"{IN_FORCED_ZONE}\": true"
            )));
        }

        tracing::warn!("{problem}. Reading starts at the earlier time, so rows may repeat.");
        let earlier = std::cmp::min_by_key(stored, converted, |time| time.micros);
        Ok(Position {
            time: Some(earlier),
            ..position
        })
    }

    /// The tables of this task. `None` stands for the query, which the first task runs.
    async fn own_tables(&mut self) -> Result<Vec<Option<Table>>> {
        let Context {
            task,
            tasks,
            connector,
            ..
        } = &self.context;
        if self.settings.query.is_some() {
            return Ok(if *task == 0 { vec![None] } else { Vec::new() });
        }

        let filter = &self.settings.filter;
        let mut tables = filter.select(self.session.tables().await?)?;
        if tables.is_empty() {
            return Err(Error::Retriable(
                "The database has no table that the configuration selects".to_owned(),
            ));
        }
        for name in filter.missing(&tables) {
            tracing::warn!("The source {connector} finds no table {name}");
        }

        tables.retain(|table| filter.task_of(table, *tasks) == *task);
        Ok(tables.into_iter().map(Some).collect())
    }

    async fn next_batch(&mut self) -> Result<Batch> {
        if let Some((index, scan)) = self.running.take() {
            return self.read(index, scan).await;
        }

        let runtime = self.context.runtime.clone();
        if runtime.clock.now() >= self.next_listing {
            self.list().await?;
        }

        let now = runtime.clock.now();
        let inputs = self.inputs.iter().enumerate();
        let next = inputs
            .filter_map(|(index, input)| Some((input.due?, index)))
            .min();
        match next {
            Some((due, index)) if due <= now => self.query(index).await,
            _ => {
                let wait = next.map_or(MAX_WAIT, |(due, _)| due.since(now));
                runtime.sleep(wait.min(MAX_WAIT)).await;
                Ok(Batch::default())
            }
        }
    }

    /// Starts the query of an input, and returns its first batch.
    async fn query(&mut self, index: usize) -> Result<Batch> {
        let settings = &self.settings;
        let input = &mut self.inputs[index];
        let table = input.table.as_ref();
        let zone = &settings.mapping.zone;

        let mut now = None;
        if settings.mode.follows_time() {
            now = Some(self.session.now(zone).await?);
        }

        let Some(position) = input.position else {
            let time = match settings.initial_time {
                // A column without fractions gives later rows of this second an earlier time.
                Some(-1) => now.map(|now| Moment {
                    micros: now.micros - now.micros % SECOND - 1,
                    ..now
                }),
                Some(millis) => now.and(Some(zone.at(millis.saturating_mul(1000)))),
                None => None,
            };
            let number = settings
                .initial_number
                .filter(|_| settings.mode.follows_number());
            input.position = Some(Position { time, number });

            // A start at the present is stored at once. After a restart the present would be later,
            // and the rows in between would be skipped.
            let starts_now = settings.initial_time == Some(-1) && time.is_some();
            let position = input.position.filter(|_| starts_now);
            return Ok(self.batch(
                index,
                Part {
                    records: Vec::new(),
                    position,
                },
            ));
        };

        let (query, known) = match input.query.take() {
            Some(found) => found,
            None => {
                let (query, columns) = Query::find(&mut self.session, table, settings).await?;
                warn_of_unsupported(table, &columns, &[]);
                (query, columns)
            }
        };
        let known_cursor = Cursor::new(table, &known, settings)?;
        let sql = query.sql(&known_cursor, position, now, settings);

        // The table may have been altered since its columns were known.
        let columns = self.session.start(&sql).await?;
        warn_of_unsupported(table, &columns, &known);
        let cursor = Cursor::new(table, &columns, settings)?;
        input.query = Some((query, columns.clone()));

        let scan = Scan::new(table, columns, cursor, settings)?;
        self.read(index, scan).await
    }

    /// Reads rows until a batch is full or the query ends.
    async fn read(&mut self, index: usize, mut scan: Scan) -> Result<Batch> {
        while let Some(row) = self.session.next_row().await? {
            if let Some(part) = scan.push(&row, &self.settings)? {
                self.running = Some((index, scan));
                return Ok(self.batch(index, part));
            }
        }

        let now = self.context.runtime.clock.now();
        self.inputs[index].due = Some(now.after(self.settings.poll_interval));
        Ok(self.batch(index, scan.finish()))
    }

    fn batch(&mut self, index: usize, part: Part) -> Batch {
        let input = &mut self.inputs[index];
        let mut offsets = Vec::new();
        if let Some(position) = part.position {
            input.position = Some(position);

            let mut offset = position.to_offset(&self.settings.mapping.zone);
            if self.settings.forced_zone.is_some() && position.time.is_some() {
                offset[IN_FORCED_ZONE] = true.into();
            }
            offsets.push(SourceOffset {
                partition: input.partition.clone(),
                offset,
            });
        }
        Batch {
            records: part.records,
            offsets,
        }
    }
}

/// Names the columns that are left out, unless they were `known` before.
fn warn_of_unsupported(table: Option<&Table>, columns: &[Column], known: &[Column]) {
    for column in columns {
        if column.kind == Kind::Unsupported && !known.contains(column) {
            tracing::warn!(
                "The column {} of {} is left out, since Connect has no type for it; cast it to \
                 text in a query",
                column.name,
                subject(table)
            );
        }
    }
}

impl Source for Task {
    fn poll(&mut self) -> BoxFuture<'_, Result<Batch>> {
        Box::pin(self.next_batch())
    }
}
