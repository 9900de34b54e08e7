//! Watches the catalog while changes stream, so that each table is either faithful or named in a
//! warning.
//!
//! With `publication.follow.tables` it also acts. It takes a table out of the publication if the
//! table has become unfit for it, and it publishes and copies a table that is new, repaired or
//! altered. A copy keeps these rules:
//!
//! 1. The stored offset says that a snapshot is unfinished before the table is published. Afterwards
//!    nothing in Postgres shows that the table's rows are missing, so a crash would lose them.
//! 2. The copy waits for the transactions that were writing to the table when it was published.
//!    Postgres does not send their earlier changes, and a snapshot would not see them yet.
//! 3. The copy waits until the stream has passed that moment. Otherwise changes from before a
//!    migration would follow the copy, and replace its rows with rows of the old form.
//! 4. The stream pauses during the copy, and goes on from where it was. So every change that the
//!    copy has not seen comes after it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_connect_api::Result;
use milena_runtime::Runtime;

use super::catalog::number;
use super::pgoutput::{Lsn, parse_lsn};
use super::position::{Phase, Position};
use super::settings::Settings;
use super::survey::{Defect, Survey, Surveyed, alteration};
use super::{LOG_END, POLL_TIME, now_micros};
use crate::connection::Connection;
use crate::frame::Failure;

/// The pause after a check is so many times as long as the check, which keeps a large catalog from
/// loading the server.
const PAUSE_FACTOR: i64 = 100;
const WRITERS_PAUSE: Duration = Duration::from_millis(100);
/// A table that is locked for longer is tried again at the next check. Autovacuum gives way after a
/// second.
const LOCK_TIMEOUT: &str = "SELECT set_config('lock_timeout', '2s', true)";
const START_AFRESH: &str = "delete its topic, and reset the connector's offsets";

#[derive(Default)]
pub struct Watch {
    /// When the last check ended, in microseconds since 1970, and the pause after it.
    last_check: (i64, i64),
    /// The tables whose changes were sent at the last check, by oid. `None` before the first.
    sent: Option<BTreeMap<u32, Form>>,
    /// The names of all tables whose changes were sent at some check.
    ever_sent: BTreeSet<String>,
    /// The tables that wait for a copy, by oid. `None` until the table is published.
    copies: BTreeMap<u32, Option<Barrier>>,
    /// `None` unless a table waits for a copy.
    mark: Option<Mark>,
    /// The warnings about what has happened, which the catalog no longer shows, by table.
    incidents: BTreeMap<String, String>,
    pub warnings: Vec<String>,
}

/// Makes the offsets say that a snapshot is unfinished.
#[derive(Clone, Copy)]
struct Mark {
    /// The time in those offsets, which tells them from the offsets of an earlier snapshot.
    micros: i64,
    is_stored: bool,
}

/// What must have passed before a table is copied.
struct Barrier {
    lsn: Lsn,
    writers: BTreeSet<String>,
}

/// What the records of a table look like.
struct Form {
    id: String,
    /// By their numbers, which a migration keeps.
    columns: BTreeMap<u32, Column>,
}

struct Column {
    name: String,
    data_type: String,
    is_key: bool,
    /// Whether adding the column gives the existing rows a value.
    is_filled: bool,
}

impl Watch {
    pub fn is_due(&self, runtime: &Runtime) -> bool {
        let (ended, pause) = self.last_check;
        !(ended..ended + pause).contains(&now_micros(runtime))
    }

    pub fn has_copies(&self) -> bool {
        self.mark.is_some()
    }

    /// The position to store in place of `position`.
    pub fn marked(&self, position: Position) -> Position {
        match self.mark {
            Some(Mark { micros, .. }) => Position {
                phase: Phase::InSnapshot,
                change: None,
                micros,
                ..position
            },
            None => position,
        }
    }

    pub fn on_stored(&mut self, position: &Position) {
        if let Some(mark) = &mut self.mark {
            mark.is_stored |= position.phase == Phase::InSnapshot && position.micros == mark.micros;
        }
    }

    pub fn on_copied(&mut self, tables: &BTreeSet<u32>) {
        self.copies.retain(|oid, _| !tables.contains(oid));
        if self.copies.is_empty() {
            self.mark = None;
        }
    }

    /// Notes a table that was published without a snapshot.
    pub fn on_published_late(&mut self, id: &str) {
        let warning = format!(
            "{id} was published or renamed after the snapshot, so its topic lacks the rows that have \
             not changed since. To copy them, reset the connector's offsets"
        );
        self.incidents.insert(id.to_owned(), warning);
    }

    /// Reads the catalog, acts on it, and renews the warnings. Returns the tables to copy now, given
    /// that the stream has delivered everything before `streamed`.
    pub async fn check(
        &mut self,
        runtime: &Runtime,
        connection: &mut Connection,
        settings: &Settings,
        streamed: Lsn,
    ) -> Result<BTreeSet<u32>> {
        let began = now_micros(runtime);
        let survey = Survey::read(connection, settings).await?;
        let forms = forms(connection, &survey, settings).await?;
        self.compare(forms, &survey, settings);

        let mut warnings = Vec::new();
        let mut ready = BTreeSet::new();
        if settings.slot.follows_tables {
            self.follow(connection, settings, &survey, &mut warnings)
                .await?;
            ready = self.ready(connection, &survey, streamed).await?;
        }
        if self.copies.is_empty() {
            self.mark = None;
        } else if self.mark.is_none() {
            self.mark = Some(Mark {
                micros: began,
                is_stored: false,
            });
        }

        warnings.extend(troubles(&survey, settings));
        warnings.extend(self.incidents.values().cloned());
        self.warnings = warnings;

        let ended = now_micros(runtime);
        let micros = |time: Duration| i64::try_from(time.as_micros()).unwrap_or(i64::MAX);
        let pause = ((ended - began) * PAUSE_FACTOR)
            .min(micros(settings.slot.quiet_interval))
            .max(micros(POLL_TIME));
        self.last_check = (ended, pause);
        Ok(ready)
    }

    /// Finds the tables whose topics no longer have what a snapshot would give.
    fn compare(&mut self, forms: BTreeMap<u32, Form>, survey: &Survey, settings: &Settings) {
        let copies_tables = settings.copies_tables();
        if let Some(before) = self.sent.take() {
            for (&oid, form) in &forms {
                let id = &form.id;
                let earlier = before.get(&oid);
                let mut incident = None;
                let mut needs_copy = false;

                if let Some(earlier) = earlier.filter(|earlier| earlier.id == *id) {
                    let altered = form.altered_since(earlier).join(", ");
                    if form.key() != earlier.key() {
                        incident = Some(format!(
                            "The primary key of {id} has changed, so later events do not replace or \
                             delete the earlier rows. To copy the table afresh, {START_AFRESH}"
                        ));
                    } else if copies_tables {
                        needs_copy = !altered.is_empty();
                    } else if !altered.is_empty() {
                        incident = Some(format!(
                            "A migration has changed these columns of {id} without events: \
                             {altered}. To copy the rows again, reset the connector's offsets"
                        ));
                    }
                } else {
                    // A publication of all tables, or of a schema, has a new table from its start.
                    let lacks_rows = earlier.is_some() || survey.tables[&oid].is_listed;
                    needs_copy = lacks_rows && copies_tables;
                    if self.ever_sent.contains(id) {
                        incident = Some(format!(
                            "{id} was replaced, or was not published for a while, so its topic may \
                             differ from it, as by rows that no longer exist. To copy the table \
                             afresh, {START_AFRESH}"
                        ));
                    } else if lacks_rows && !copies_tables {
                        self.on_published_late(id);
                    }
                }

                if let Some(incident) = incident {
                    self.incidents.insert(id.clone(), incident);
                }
                if needs_copy {
                    self.copies.insert(oid, None);
                }
            }
        }

        let published = survey.senders().filter(|(_, table)| table.is_published);
        self.ever_sent
            .extend(published.map(|(_, table)| table.id.clone()));
        self.sent = Some(forms);
    }

    /// Alters the publication, one table at a time so that none holds up another.
    async fn follow(
        &mut self,
        connection: &mut Connection,
        settings: &Settings,
        survey: &Survey,
        warnings: &mut Vec<String>,
    ) -> Result<()> {
        self.copies.retain(|oid, _| {
            let table = survey.tables.get(oid);
            table.is_some_and(|table| survey.is_wanted(table))
        });

        let is_marked = self.mark.is_some_and(|mark| mark.is_stored);
        for (&oid, table) in &survey.tables {
            let action = match (survey.is_wanted(table), table.is_listed) {
                (true, false) if table.may_publish => "ADD",
                (false, true) => "DROP",
                _ => continue,
            };
            if action == "ADD" && settings.copies_tables() {
                self.copies.insert(oid, None);
                if !is_marked {
                    continue;
                }
            }

            let statement = alteration(settings, action, table);
            let sql = format!("{LOCK_TIMEOUT}; {statement}");
            match connection.query(&sql).await {
                Err(Failure::Refused { message, .. }) => warnings.push(format!(
                    "The connector keeps trying to run `{statement}`, but Postgres answers: {message}"
                )),
                other => drop(other?),
            }
        }
        Ok(())
    }

    /// The tables whose barriers have passed.
    async fn ready(
        &mut self,
        connection: &mut Connection,
        survey: &Survey,
        streamed: Lsn,
    ) -> Result<BTreeSet<u32>> {
        let mut ready = BTreeSet::new();
        for (&oid, barrier) in &mut self.copies {
            let table = &survey.tables[&oid];
            if !table.is_published {
                continue;
            }

            let members = [&[oid][..], &table.partitions[..]].concat();
            let writing = writers(connection, &members).await?;
            if let Some(barrier) = barrier {
                if streamed >= barrier.lsn && barrier.writers.is_disjoint(&writing) {
                    ready.insert(oid);
                }
            } else {
                let [end] = connection.row(&format!("SELECT {LOG_END}")).await?;
                *barrier = Some(Barrier {
                    lsn: parse_lsn(&end).ok_or_else(Failure::malformed)?,
                    writers: writing,
                });
            }
        }
        Ok(ready)
    }
}

impl Form {
    fn key(&self) -> Vec<(&str, &str)> {
        let key = self.columns.values().filter(|column| column.is_key);
        key.map(|column| (column.name.as_str(), column.data_type.as_str()))
            .collect()
    }

    /// The columns for which the records that were written with `earlier` have no right value.
    fn altered_since(&self, earlier: &Form) -> Vec<&str> {
        let mut altered = Vec::new();
        for (number, column) in &self.columns {
            let is_altered = match earlier.columns.get(number) {
                Some(old) => old.name != column.name || old.data_type != column.data_type,
                None => column.is_filled,
            };
            if is_altered {
                altered.push(column.name.as_str());
            }
        }
        altered
    }
}

/// The forms of the tables whose changes are sent.
async fn forms(
    connection: &mut Connection,
    survey: &Survey,
    settings: &Settings,
) -> Result<BTreeMap<u32, Form>> {
    let mut forms = BTreeMap::new();
    for (oid, table) in survey.senders() {
        if table.is_published && (!settings.slot.follows_tables || survey.is_wanted(table)) {
            let form = Form {
                id: table.id.clone(),
                columns: BTreeMap::new(),
            };
            forms.insert(oid, form);
        }
    }

    // The default of an added column may have been dropped again. The length of a varchar changes
    // no value.
    let had_default = if connection.version >= 11 {
        "atthasmissing"
    } else {
        "attnotnull"
    };
    let sql = format!(
        "SELECT attrelid, attnum, attname, \
           concat(atttypid, ' ', CASE WHEN atttypid <> 'varchar'::regtype THEN atttypmod END), \
           attnum = ANY (indkey), atthasdef OR attidentity <> '' OR {had_default} \
         FROM pg_attribute LEFT JOIN pg_index ON indrelid = attrelid AND indisprimary \
         WHERE attrelid = ANY ({}) AND attnum > 0 AND NOT attisdropped",
        oid_array(forms.keys())
    );
    for [oid, attnum, name, data_type, is_key, is_filled] in connection.rows(&sql).await? {
        let column = Column {
            name,
            data_type,
            is_key: is_key == "t",
            is_filled: is_filled == "t",
        };
        if let Some(form) = forms.get_mut(&number::<u32>(&oid)?) {
            form.columns.insert(number(&attnum)?, column);
        }
    }

    // These were dropped after the survey, or have nothing to copy.
    forms.retain(|_, form| !form.columns.is_empty());
    Ok(forms)
}

/// The warnings that follow from the catalog as it is.
fn troubles(survey: &Survey, settings: &Settings) -> Vec<String> {
    let mut warnings = Vec::new();
    for (_, table) in survey.senders() {
        let id = &table.id;
        if table.is_published {
            if let Some((defect, member)) = survey.defect(table)
                && (survey.demands_identity || defect == Defect::Unlogged)
            {
                warnings.push(format!("{id} needs a change: {}", defect.explain(member)));
            }
        } else if let Some(obstacle) = survey.obstacle(table) {
            warnings.push(format!("{id} is not captured: {obstacle}"));
        } else if !settings.slot.follows_tables && !has_published_partition(survey, table) {
            warnings.push(format!(
                "{id} is not captured: the publication lacks it. Run `{}`, and reset the \
                 connector's offsets to copy its rows",
                alteration(settings, "ADD", table)
            ));
        }
    }
    if settings.slot.follows_tables {
        return warnings;
    }

    for table in survey.tables.values() {
        if !table.is_published {
            continue;
        }

        let id = &table.id;
        if table.is_captured && table.is_partitioned && !survey.is_via_root {
            warnings.push(format!(
                "The topic of {id} gets only snapshots, because its changes go to the topics of its \
                 partitions. Put it into table.exclude.list, or set publish_via_partition_root in \
                 the publication"
            ));
        }

        // A publication may have more tables than the connector captures.
        let is_alone = table.ancestors.is_empty() && !table.is_partitioned;
        let is_harmed = survey.demands_identity && table.defect == Some(Defect::NoIdentity);
        if !table.is_captured && is_alone && is_harmed {
            let explanation = Defect::NoIdentity.explain(table);
            warnings.push(format!("{id} needs a change: {explanation}"));
        }
    }
    warnings
}

fn has_published_partition(survey: &Survey, table: &Surveyed) -> bool {
    let mut partitions = table.partitions.iter();
    partitions.any(|oid| survey.tables[oid].is_published)
}

/// The open transactions that may have changed one of `tables`.
async fn writers(connection: &mut Connection, tables: &[u32]) -> Result<BTreeSet<String>> {
    let sql = format!(
        "SELECT virtualtransaction FROM pg_locks JOIN pg_database d ON d.oid = database \
         WHERE datname = current_database() AND relation = ANY ({}) AND granted \
         AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock')",
        oid_array(tables.iter())
    );
    Ok(connection
        .query(&sql)
        .await?
        .into_iter()
        .flatten()
        .collect())
}

/// Waits for the transactions that are now writing to a published table, for at most `limit`.
pub async fn wait_for_writers(
    runtime: &Runtime,
    connection: &mut Connection,
    settings: &Settings,
    limit: Duration,
) -> Result<()> {
    let mut tables = Survey::read(connection, settings).await?.tables;
    tables.retain(|_, table| table.is_published);
    let tables = Vec::from_iter(tables.into_keys());

    let began = runtime.clock.now();
    let first = writers(connection, &tables).await?;
    while runtime.clock.now().since(began) < limit
        && !first.is_disjoint(&writers(connection, &tables).await?)
    {
        runtime.sleep(WRITERS_PAUSE).await;
    }
    Ok(())
}

fn oid_array<'a>(oids: impl Iterator<Item = &'a u32>) -> String {
    let oids: Vec<String> = oids.map(u32::to_string).collect();
    format!("'{{{}}}'::oid[]", oids.join(","))
}
