//! The processors at both ends of a topology: records become rows, and rows become records.
//!
//! A record that cannot be read or written is reported and skipped. Only an unreachable registry
//! fails the task, so that the record is read again.

use std::sync::Arc;

use bytes::Bytes;
use milena_sql_core::ast::ColumnRole;
use milena_sql_core::{BoundExpr, Env, SqlType, Value, cast};
use milena_sql_formats::{KnownSchemas, Unread};
use milena_streams::{BoxError, Processor, ProcessorContext, StreamRecord};

use super::keys::{self, KeyCodec, KeyReader, KeyWriter};
use super::{Plan, Problems, Raw, Row, RowReader, RowWriter};
use crate::error::Result;
use crate::services::{Services, learn_schema};
use crate::source::{Source, slot};

/// What the functions of a running query use.
#[derive(Clone)]
pub struct Surroundings {
    pub services: Arc<dyn Services>,
    pub problems: Problems,
}

/// Where the results of a topology go.
#[derive(Clone)]
pub enum Target {
    Source(Arc<Source>, Box<RowWriter>),
    /// To [`Target::CLIENT_TOPIC`], as [`Target::client_row`] reads them.
    Client,
}

impl Target {
    pub const CLIENT_TOPIC: &str = "__results";

    /// The selected columns, and whether the row is deleted.
    pub fn client_row(key: Option<&[u8]>, value: Option<&[u8]>) -> Option<(Row, bool)> {
        Some((keys::decode(value?)?, key.is_some()))
    }
}

/// Reads a record as a row, and gives it a new key if `rekey` says so.
#[derive(Clone)]
pub(super) struct Parse {
    pub reader: RowReader,
    pub rekey: Option<(Vec<BoundExpr>, KeyWriter)>,
    pub known: KnownSchemas,
    pub surroundings: Surroundings,
}

impl Processor<Bytes, Bytes> for Parse {
    type Key = Bytes;
    type Value = Row;

    async fn process(
        &mut self,
        record: StreamRecord<Bytes, Bytes>,
        context: &mut ProcessorContext<'_, Bytes, Row>,
    ) -> Result<(), BoxError> {
        let Some(origin) = context.origin() else {
            return Ok(());
        };

        let raw = Raw {
            partition: origin.partition,
            offset: origin.offset,
            timestamp: record.timestamp,
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            headers: &record.headers,
        };

        let mut row = Row::new();
        let has_value = loop {
            match self.reader.read(raw, &self.known, &mut row) {
                Ok(has_value) => break has_value,
                Err(Unread::NeedsSchema(id)) => {
                    learn_schema(&*self.surroundings.services, id, &mut self.known).await?
                }
                Err(Unread::Invalid(why)) => {
                    let problems = &self.surroundings.problems;
                    problems.report(format_args!("{origin} is skipped: {why}"));
                    problems.count_skipped();
                    return Ok(());
                }
            }
        };

        let key = match &self.rekey {
            Some((exprs, writer)) => {
                let problems = self.surroundings.problems.of_record(origin);
                writer.write(&problems.eval_all(exprs, &row, &self.surroundings.services.env()))
            }
            None => record.key,
        };

        let timestamp = row[slot::ROWTIME].as_i64().unwrap_or(record.timestamp);
        context.forward(StreamRecord {
            key,
            value: has_value.then_some(row),
            timestamp,
            headers: record.headers,
        });
        Ok(())
    }
}

/// Selects, and writes the result. The keys that it gets and forwards end in their window, if they
/// have one.
#[derive(Clone)]
pub(super) struct Finish {
    plan: Arc<Plan>,
    keys: KeyReader,
    target: Target,
    /// For each column of the target: its position in the select list, and its type if that
    /// differs.
    columns: Vec<(usize, Option<SqlType>)>,
    /// The bytes of the key are those that the target needs.
    keeps_key: bool,
    known: KnownSchemas,
    surroundings: Surroundings,
}

impl Finish {
    pub fn new(plan: &Arc<Plan>, target: &Target, surroundings: &Surroundings) -> Result<Finish> {
        let mut columns = Vec::new();
        let mut keeps_key = false;
        if let Target::Source(sink, _) = target {
            for (_, column) in sink
                .with_role(ColumnRole::Key)
                .chain(sink.with_role(ColumnRole::Value))
            {
                let position = plan
                    .select
                    .iter()
                    .position(|selected| selected.name == column.name)
                    .unwrap_or(0);
                let needs_cast = column.ty != *plan.select[position].expr.ty();
                columns.push((position, needs_cast.then(|| column.ty.clone())));
            }

            let is_same = plan.codec.is_same(&KeyCodec::Topic(sink.key_part()));
            keeps_key = is_same
                && plan.codec.is_canonical()
                && plan.partition_by.is_none()
                && !plan.keys.is_empty();
        }

        Ok(Finish {
            plan: plan.clone(),
            keys: plan.codec.reader()?,
            target: target.clone(),
            columns,
            keeps_key,
            known: KnownSchemas::new(),
            surroundings: Surroundings {
                problems: surroundings.problems.of_results(plan),
                ..surroundings.clone()
            },
        })
    }

    /// The values of the select list. Without a row, only those of the key and the window are
    /// known.
    fn select(
        &self,
        key: Option<&[u8]>,
        bounds: Option<[i64; 2]>,
        row: Option<&Row>,
        problems: &Problems,
    ) -> Result<Row, Unread> {
        let plan = &self.plan;
        let env = self.surroundings.services.env();
        let mut selected = match row {
            Some(row) => plan.project(row, &env, problems),
            None => vec![Value::Null; plan.select.len()],
        };

        // The key of a join is read from the record, also where there is a row.
        let needs_record_key = !plan.joins.is_empty()
            && plan.partition_by.is_none()
            && !matches!(self.target, Target::Client);
        if row.is_some() && !needs_record_key {
            return Ok(selected);
        }

        let mut keys = match key {
            Some(key) => self.keys.read(key, &self.known)?,
            None => Row::new(),
        };

        if let Some(exprs) = &plan.partition_by {
            keys = self.new_key_from_old(exprs, keys, &env, problems);
        }

        for (value, column) in selected.iter_mut().zip(&plan.select) {
            if let Some(position) = column.key {
                *value = keys.get(position).cloned().unwrap_or_default();
            } else if let Some([start, end]) = bounds {
                match column.name.as_str() {
                    "WINDOWSTART" => *value = Value::BigInt(start),
                    "WINDOWEND" => *value = Value::BigInt(end),
                    _ => {}
                }
            }
        }

        Ok(selected)
    }

    /// The key after `PARTITION BY exprs` for a record without a row. Each part that needs more
    /// than the old key is NULL.
    fn new_key_from_old(
        &self,
        exprs: &[BoundExpr],
        old_key: Row,
        env: &Env,
        problems: &Problems,
    ) -> Row {
        let plan = &self.plan;
        let mut row = vec![Value::Null; plan.width + plan.table_functions.len()];
        let slots = plan.inputs[0].source.slots(ColumnRole::Key);
        for (&slot, value) in slots.iter().zip(old_key) {
            row[slot] = value;
        }

        let mut new_key = Row::new();
        for expr in exprs {
            let is_known = expr.columns().iter().all(|slot| slots.contains(slot));
            new_key.push(if is_known {
                problems.eval(expr, &row, env)
            } else {
                Value::Null
            });
        }
        new_key
    }

    /// The record for the target.
    fn finish(
        &self,
        record: &StreamRecord<Bytes, Row>,
        problems: &Problems,
    ) -> Result<StreamRecord<Bytes, Bytes>, Unread> {
        let mut key = record.key.as_deref();
        let mut bounds = None;
        if let Some(window) = self.plan.window
            && let Some(whole) = &record.key
            && let Some((inner, own_bounds)) = window.split(whole)
        {
            key = Some(inner);
            bounds = Some(own_bounds);
        }

        let selected = self.select(key, bounds, record.value.as_ref(), problems)?;
        let mut timestamp = record.timestamp;
        let headers = record.headers.clone();

        let Target::Source(_, writer) = &self.target else {
            let mut value = Vec::new();
            keys::encode(&selected, &mut value);
            // An empty key marks a deleted row.
            let key = record.value.is_none().then(Bytes::new);
            return Ok(StreamRecord {
                key,
                value: Some(value.into()),
                timestamp,
                headers,
            });
        };

        let mut columns = Row::with_capacity(self.columns.len());
        for (position, cast_to) in &self.columns {
            let value = &selected[*position];
            let from = self.plan.select[*position].expr.ty();
            columns.push(match cast_to {
                Some(to) => cast(value, from, to).map_err(|error| error.0)?,
                None => value.clone(),
            });
        }
        let (key_columns, value_columns) = columns.split_at(writer.key_width);

        let has_no_key = if self.plan.partition_by.is_some() {
            record.value.is_none() && key_columns.iter().all(Value::is_null)
        } else {
            record.key.is_none()
        };
        let key = if self.keeps_key {
            record.key.clone()
        } else if has_no_key {
            None
        } else if let Some((window, bounds)) = self.plan.window.zip(bounds) {
            let key = writer.key.write(key_columns)?;
            key.map(|key| window.join(&key, bounds).into())
        } else {
            writer.key.write(key_columns)?
        };

        let mut value = None;
        if record.value.is_some() {
            value = writer.value.write(value_columns)?;
            timestamp = writer.time(&columns)?.unwrap_or(timestamp);
        }

        Ok(StreamRecord {
            key,
            value,
            timestamp,
            headers,
        })
    }
}

impl Processor<Bytes, Row> for Finish {
    type Key = Bytes;
    type Value = Bytes;

    async fn process(
        &mut self,
        record: StreamRecord<Bytes, Row>,
        context: &mut ProcessorContext<'_, Bytes, Bytes>,
    ) -> Result<(), BoxError> {
        // Neither a group nor a record without a value has the columns that name a record.
        let is_unnamed = self.plan.grouping.is_some() || record.value.is_none();
        let origin = if is_unnamed { context.origin() } else { None };
        let record_problems = origin.map(|origin| self.surroundings.problems.of_record(origin));
        let problems = record_problems
            .as_ref()
            .unwrap_or(&self.surroundings.problems);

        loop {
            match self.finish(&record, problems) {
                Ok(finished) => context.forward(finished),
                Err(Unread::Invalid(why)) => {
                    let row = record.value.as_deref().unwrap_or_default();
                    problems.report_row(row, format_args!("the result is skipped: {why}"));
                    problems.count_skipped();
                }
                Err(Unread::NeedsSchema(id)) => {
                    learn_schema(&*self.surroundings.services, id, &mut self.known).await?;
                    continue;
                }
            }

            return Ok(());
        }
    }
}
