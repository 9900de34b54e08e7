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
//! 5. A copy that fails, or is in the way of a migration, is given up and made again later.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_connect_api::Result;
use milena_runtime::Runtime;
use milena_types::Instant;

use super::form::{Form, digest, forms, oid_array};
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
/// The pause after a copy that was given up.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// A wait for open transactions is reported after this time.
pub const WRITERS_PATIENCE: Duration = Duration::from_secs(30);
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
    /// The tables that are being copied.
    copying: BTreeSet<u32>,
    /// Why the last copy was given up, and when the next one may begin.
    setback: Option<(String, Instant)>,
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
    set_at: Instant,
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

    pub fn on_copied(&mut self) {
        self.copying.clear();
        self.setback = None;
        if self.copies.is_empty() {
            self.mark = None;
        }
    }

    pub fn on_given_up(&mut self, reason: &str, now: Instant) {
        let mut names = Vec::new();
        for oid in std::mem::take(&mut self.copying) {
            self.copies.insert(oid, None);
            let form = self.sent.as_ref().and_then(|sent| sent.get(&oid));
            names.extend(form.map(|form| form.id.as_str()));
        }

        let warning = format!(
            "The copy of {} will be made again: {reason}",
            names.join(", ")
        );
        self.setback = Some((warning, now.after(RETRY_PAUSE)));
    }

    /// Stands for the forms of all tables at the last check.
    pub fn digest(&self) -> Option<u32> {
        self.sent.as_ref().map(digest)
    }

    /// Notes a migration while the task was not running. Nothing shows what it has changed.
    pub fn on_missed_migration(&mut self) {
        let warning = "A captured table was altered, renamed or dropped while the connector was not \
                       running, so its topic may differ from it. To copy all rows again, reset the \
                       connector's offsets";
        self.incidents.insert(String::new(), warning.to_owned());
        self.warnings.push(warning.to_owned());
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
            let now = runtime.clock.now();
            ready = self
                .ready(connection, &survey, streamed, now, &mut warnings)
                .await?;
        }
        if self.copies.is_empty() && self.copying.is_empty() {
            self.mark = None;
            self.setback = None;
        } else if self.mark.is_none() {
            self.mark = Some(Mark {
                micros: began,
                is_stored: false,
            });
        }

        warnings.extend(self.setback.iter().map(|(warning, _)| warning.clone()));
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
                // Without a key, the rows of a copy replace no others.
                let has_key = !form.key().is_empty();

                if let Some(earlier) = earlier.filter(|earlier| earlier.id == *id) {
                    let altered = form.altered_since(earlier).join(", ");
                    if form.key() != earlier.key() {
                        incident = Some(format!(
                            "The primary key of {id} has changed, so later events do not replace or \
                             delete the earlier rows. To copy the table afresh, {START_AFRESH}"
                        ));
                    } else if copies_tables && has_key {
                        needs_copy = !altered.is_empty();
                    } else if !altered.is_empty() {
                        incident = Some(format!(
                            "A migration has changed {id} without events: {altered}. To copy the \
                             table afresh, {START_AFRESH}"
                        ));
                    }

                    if form.lacks_partition_of(earlier) {
                        incident = Some(format!(
                            "A partition has left {id}, and its rows stay in the topic. To copy the \
                             table afresh, {START_AFRESH}"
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
                    } else if needs_copy && !has_key {
                        incident = Some(format!(
                            "{id} has no primary key, so its topic may have the rows twice that were \
                             written while it was first copied. Give it a primary key"
                        ));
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
            let Some(table) = survey.tables.get(oid).filter(|table| survey.is_wanted(table)) else {
                return false;
            };
            if !table.may_read {
                let warning = format!(
                    "{} needs a new copy, but the connector's user may not read all its rows. Allow \
                     that, and reset the connector's offsets",
                    table.id
                );
                self.incidents.insert(table.id.clone(), warning);
            }
            table.may_read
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

    /// The tables whose barriers have passed. They count as being copied from now on.
    async fn ready(
        &mut self,
        connection: &mut Connection,
        survey: &Survey,
        streamed: Lsn,
        now: Instant,
        warnings: &mut Vec<String>,
    ) -> Result<BTreeSet<u32>> {
        let mut ready = BTreeSet::new();
        let is_too_soon = self
            .setback
            .as_ref()
            .is_some_and(|(_, retry_at)| now < *retry_at);
        if is_too_soon || !self.copying.is_empty() {
            return Ok(ready);
        }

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
                } else if now.since(barrier.set_at) > WRITERS_PATIENCE {
                    warnings.push(format!(
                        "{} is not copied yet, because that waits for earlier changes. End the \
                         transactions that have been writing to it for long",
                        table.id
                    ));
                }
            } else {
                let [end] = connection.row(&format!("SELECT {LOG_END}")).await?;
                *barrier = Some(Barrier {
                    lsn: parse_lsn(&end).ok_or_else(Failure::malformed)?,
                    writers: writing,
                    set_at: now,
                });
            }
        }

        self.copies.retain(|oid, _| !ready.contains(oid));
        self.copying.clone_from(&ready);
        Ok(ready)
    }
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
/// Returns whether they have ended.
pub async fn wait_for_writers(
    runtime: &Runtime,
    connection: &mut Connection,
    settings: &Settings,
    limit: Duration,
) -> Result<bool> {
    let mut tables = Survey::read(connection, settings).await?.tables;
    tables.retain(|_, table| table.is_published);
    let tables = Vec::from_iter(tables.into_keys());

    let began = runtime.clock.now();
    let first = writers(connection, &tables).await?;
    while !first.is_disjoint(&writers(connection, &tables).await?) {
        if runtime.clock.now().since(began) >= limit {
            return Ok(false);
        }
        runtime.sleep(WRITERS_PAUSE).await;
    }
    Ok(true)
}
