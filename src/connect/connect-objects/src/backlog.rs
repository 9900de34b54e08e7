//! The unwritten records of one partition, and where their objects end. Pure.
//!
//! Records are cut into groups. A group has one object for each directory and schema in it, and an
//! object is named after its first offset. So the cuts alone decide which objects exist.
//!
//! Clocks, memory and rebalances move the cuts. Suppose that a task writes the offsets 0 to 99 and
//! dies before it commits. If the next one cut at 50 and 120, the object `0` would be replaced, and
//! all would be well until the first task's request arrived late and brought 50 to 99 back. So the
//! cuts are stored as a plan before any object is written, and the next task repeats them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use milena_connect_api::{Config, Error, Result};
use milena_zone::Zone;

use crate::format::{Row, Shape};
use crate::keys::{is, limit, positive};
use crate::partitioner::Partitioner;
use crate::time::next_rotation;

/// Marks a plan among other metadata of offsets.
const PLAN_PREFIX: &str = "milena-objects:";
/// A cut takes at most 41 bytes, and brokers allow 4,096 for a plan.
const PLAN_CUTS_MAX: usize = 64;
/// What an object takes in memory besides its name, its schema and its records.
const OBJECT_BYTES: usize = 512;

/// When a group ends.
pub struct Rotation {
    records_max: usize,
    objects_max: usize,
    /// The longest span of record times.
    interval_ms: Option<i64>,
    schedule_ms: Option<i64>,
    zone: Zone,
    ends_at_new_directory: bool,
    ends_at_new_schema: bool,
}

/// A record that is known to be writable.
pub struct Entry {
    pub offset: i64,
    pub time: i64,
    /// The key of its object, without the offset.
    pub stem: String,
    pub shape: Arc<Shape>,
    pub row: Row,
}

/// The content of an object.
pub struct Object {
    pub stem: String,
    pub first_offset: i64,
    pub shape: Arc<Shape>,
    pub rows: Vec<Row>,
}

/// All that is needed to make a group again from its records.
#[derive(Clone, Copy)]
struct Cut {
    /// The offset after the last record.
    end: i64,
    /// The time of the first record. With the wall clock, it decides the directory of all.
    time: i64,
}

struct Group {
    cut: Cut,
    /// By their stem.
    objects: BTreeMap<String, Vec<Object>>,
    object_count: usize,
    record_count: usize,
    bytes: usize,
    /// When the schedule ends it, by the wall clock.
    due: Option<i64>,
}

/// The unwritten records of a partition.
#[derive(Default)]
pub struct Backlog {
    /// The cuts of a former task that the records have not reached yet. No other cut is made
    /// before them.
    inherited: VecDeque<Cut>,
    closed: VecDeque<Group>,
    open: Option<Group>,
}

impl Rotation {
    pub fn read(config: &Config, partitioner: &Partitioner, zone: Zone) -> Rotation {
        // As in Confluent's sink, only partitioners by time give records a time.
        let is_by_time = matches!(partitioner, Partitioner::Time(_));
        let interval_ms = positive(config, "rotate.interval.ms").filter(|_| is_by_time);
        let follows_directory =
            interval_ms.is_some() && config.flag("rotate.file.on.partition.change");

        Rotation {
            records_max: limit(config, "flush.size"),
            objects_max: limit(config, "partitioner.max.open.files"),
            interval_ms,
            schedule_ms: positive(config, "rotate.schedule.interval.ms"),
            zone,
            // A plan has only one time for each group.
            ends_at_new_directory: follows_directory || partitioner.uses_wall_clock(),
            ends_at_new_schema: is(config, "schema.compatibility", "NONE"),
        }
    }

    /// Aiven's sink writes whenever the worker commits.
    pub fn of_aiven(config: &Config, uses_wall_clock: bool) -> Rotation {
        Rotation {
            records_max: limit(config, "file.max.records"),
            objects_max: usize::MAX,
            interval_ms: None,
            schedule_ms: positive(config, "offset.flush.interval.ms").or(Some(1)),
            zone: Zone::utc(),
            ends_at_new_directory: uses_wall_clock,
            ends_at_new_schema: true,
        }
    }

    fn ends_before(&self, group: &Group, entry: &Entry) -> bool {
        let span = entry.time - group.cut.time;
        if self.interval_ms.is_some_and(|interval| span >= interval) {
            return true;
        }

        let is_full = group.object_count >= self.objects_max;
        match group.objects.get(&entry.stem) {
            None => self.ends_at_new_directory || is_full,
            Some(objects) if objects.iter().any(|object| object.takes(entry)) => false,
            Some(_) => self.ends_at_new_schema || is_full,
        }
    }
}

impl Object {
    fn takes(&self, entry: &Entry) -> bool {
        Arc::ptr_eq(&self.shape, &entry.shape) || self.shape.schema == entry.shape.schema
    }
}

impl Group {
    fn new(first: &Entry, due: Option<i64>) -> Group {
        Group {
            cut: Cut {
                end: first.offset,
                time: first.time,
            },
            objects: BTreeMap::new(),
            object_count: 0,
            record_count: 0,
            bytes: 0,
            due,
        }
    }

    fn push(&mut self, entry: Entry) {
        self.cut.end = entry.offset + 1;
        self.record_count += 1;
        self.bytes += entry.row.weight();

        let objects = self.objects.get_mut(&entry.stem).into_iter().flatten();
        if let Some(object) = objects.rev().find(|object| object.takes(&entry)) {
            object.rows.push(entry.row);
            return;
        }

        self.object_count += 1;
        self.bytes += OBJECT_BYTES + 2 * entry.stem.len() + entry.shape.weight;
        let objects = self.objects.entry(entry.stem.clone()).or_default();
        objects.push(Object {
            stem: entry.stem,
            first_offset: entry.offset,
            shape: entry.shape,
            rows: vec![entry.row],
        });
    }
}

impl Backlog {
    /// A backlog that first repeats `plan`, if that is one of this sink.
    pub fn new(plan: &str) -> Result<Backlog> {
        let Some(cuts) = plan.strip_prefix(PLAN_PREFIX) else {
            return Ok(Backlog::default());
        };

        let parse = |cut: &str| {
            let (end, time) = cut.split_once('@')?;
            Some(Cut {
                end: end.parse().ok()?,
                time: time.parse().ok()?,
            })
        };
        match cuts
            .split(',')
            .map(parse)
            .collect::<Option<VecDeque<Cut>>>()
        {
            Some(inherited) if inherited.len() <= PLAN_CUTS_MAX => Ok(Backlog {
                inherited,
                ..Backlog::default()
            }),
            _ => Err(Error::Fatal(
                "the plan in the metadata of the committed offset is damaged".to_owned(),
            )),
        }
    }

    /// The time that a former task gave to the group of `offset`.
    pub fn inherited_time(&self, offset: i64) -> Option<i64> {
        let cut = self.inherited.iter().find(|cut| offset < cut.end)?;
        Some(cut.time)
    }

    /// Adds the next record, when the wall clock shows `now`.
    pub fn push(&mut self, entry: Entry, rotation: &Rotation, now: i64) {
        self.advance(entry.offset);
        let is_misfit = |group: &Group| rotation.ends_before(group, &entry);
        if self.open.as_ref().is_some_and(is_misfit) {
            self.close();
        }

        let group = self.open.get_or_insert_with(|| {
            let next = |interval| next_rotation(&rotation.zone, now, interval);
            Group::new(&entry, rotation.schedule_ms.map(next))
        });
        group.push(entry);

        if group.record_count >= rotation.records_max {
            self.close();
        }
    }

    /// Makes the inherited cuts up to `position`, before which no more records come.
    pub fn advance(&mut self, position: i64) {
        while let Some(cut) = self.inherited.pop_front_if(|cut| cut.end <= position) {
            if let Some(group) = self.open.take() {
                self.closed.push_back(Group { cut, ..group });
            }
        }
    }

    /// Ends the open group, unless a former task has decided where it ends.
    pub fn close(&mut self) {
        if self.inherited.is_empty() {
            self.closed.extend(self.open.take());
        }
    }

    /// Ends the open group if the schedule says so.
    pub fn close_if_due(&mut self, now: i64) {
        let due = self.open.as_ref().and_then(|group| group.due);
        if due.is_some_and(|due| due <= now) {
            self.close();
        }
    }

    /// The memory of the open group.
    pub fn open_bytes(&self) -> usize {
        self.open.as_ref().map_or(0, |group| group.bytes)
    }

    /// Whether `close` would end a group.
    pub fn can_close(&self) -> bool {
        self.inherited.is_empty() && self.open.is_some()
    }

    pub fn is_empty(&self) -> bool {
        self.inherited.is_empty() && self.closed.is_empty() && self.open.is_none()
    }

    /// The plan for the next groups, and the offset after them.
    pub fn plan(&self) -> Option<(String, i64)> {
        // The new plan replaces the inherited one, so it must have all of its cuts.
        if !self.inherited.is_empty() {
            return None;
        }

        let mut cuts = Vec::new();
        let mut end = None;
        for group in self.closed.iter().take(PLAN_CUTS_MAX) {
            cuts.push(format!("{}@{}", group.cut.end, group.cut.time));
            end = Some(group.cut.end);
        }
        end.map(|end| (format!("{PLAN_PREFIX}{}", cuts.join(",")), end))
    }

    /// Removes the groups before `end`, and returns their objects.
    pub fn take(&mut self, end: i64) -> Vec<Object> {
        let mut objects = Vec::new();
        while let Some(group) = self.closed.pop_front_if(|group| group.cut.end <= end) {
            objects.extend(group.objects.into_values().flatten());
        }
        objects
    }
}
