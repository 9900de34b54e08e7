//! The processors at both ends of a topology: records become rows, and rows become records.
//!
//! A record that cannot be read or written is reported and skipped. Only an unreachable registry
//! fails the task, so that the record is read again.

use std::sync::Arc;

use bytes::Bytes;
use milena_sql_core::ast::ColumnRole;
use milena_sql_core::{BoundExpr, SqlType, Value, cast};
use milena_streams::{BoxError, Processor, ProcessorContext, StreamRecord};

use super::keys::{self, KeyCodec, KeyReader, KeyWriter};
use super::{Plan, Problems, Raw, Row, RowReader, RowWriter};
use crate::error::Result;
use crate::format::{KnownSchemas, Unread};
use crate::services::{Services, learn_schema};
use crate::source::Source;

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

#[derive(Clone)]
pub(super) struct Parse {
    pub reader: RowReader,
    pub rekey: Option<(Vec<BoundExpr>, KeyWriter)>,
    pub known: KnownSchemas,
    pub around: Surroundings,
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

        let key = record.key.as_deref();
        let value = record.value.as_deref();
        let headers = &record.headers;
        let partition = origin.partition;
        let offset = origin.offset;
        let mut row = Row::new();

        let raw = Raw {
            partition,
            offset,
            timestamp: record.timestamp,
            key,
            value,
            headers,
        };

        let has_value = loop {
            match self.reader.read(raw, &self.known, &mut row) {
                Ok(has_value) => break has_value,
                Err(Unread::NeedsSchema(id)) => {
                    learn_schema(&*self.around.services, id, &mut self.known).await?
                }
                Err(Unread::Invalid(why)) => {
                    self.around
                        .problems
                        .report(format_args!("{origin} is skipped: {why}"));
                    return Ok(());
                }
            }
        };

        let key = match &self.rekey {
            Some((exprs, writer)) => {
                let problems = self.around.problems.of_record(origin);
                writer.write(&problems.eval_all(exprs, &row, &self.around.services.env()))
            }
            None => record.key,
        };

        let timestamp = row[0].as_i64().unwrap_or(record.timestamp);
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
    around: Surroundings,
}

impl Finish {
    pub fn new(plan: &Arc<Plan>, target: &Target, around: &Surroundings) -> Result<Finish> {
        let mut columns = Vec::new();
        let mut keeps_key = false;
        if let Target::Source(sink, _) = target {
            for (_, column) in sink
                .with_role(ColumnRole::Key)
                .chain(sink.with_role(ColumnRole::Value))
            {
                let at = plan
                    .select
                    .iter()
                    .position(|it| it.name == column.name)
                    .unwrap_or(0);
                columns.push((
                    at,
                    Some(column.ty.clone()).filter(|ty| ty != plan.select[at].expr.ty()),
                ));
            }

            let is_same = plan.codec.is_same(&KeyCodec::Topic(sink.key_part()));
            keeps_key = is_same
                && plan.codec.is_canonical()
                && plan.partition_by.is_none()
                && !plan.keys.is_empty();
        }

        let keys = plan.codec.reader()?;
        let known = KnownSchemas::new();
        Ok(Finish {
            plan: plan.clone(),
            keys,
            target: target.clone(),
            columns,
            keeps_key,
            known,
            around: Surroundings {
                problems: around.problems.of_results(plan),
                ..around.clone()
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
        let env = self.around.services.env();
        let mut selected = row.map_or_else(
            || vec![Value::Null; plan.select.len()],
            |it| plan.project(it, &env, problems),
        );
        let is_complete = plan.joins.is_empty()
            || plan.partition_by.is_some()
            || matches!(self.target, Target::Client);
        if row.is_some() && is_complete {
            return Ok(selected);
        }

        let mut keys = key
            .map(|key| self.keys.read(key, &self.known))
            .transpose()?
            .unwrap_or_default();

        if let Some(exprs) = &plan.partition_by {
            let mut blank = vec![Value::Null; plan.width + plan.table_functions.len()];
            let slots = plan.inputs[0].source.slots(ColumnRole::Key);
            slots
                .iter()
                .zip(keys)
                .for_each(|(slot, value)| blank[*slot] = value);

            // each part of the new key that needs only the old key is known
            keys = Row::new();
            for expr in exprs {
                let is_known = expr.columns().iter().all(|slot| slots.contains(slot));
                keys.push(if is_known {
                    problems.eval(expr, &blank, &env)
                } else {
                    Value::Null
                });
            }
        }

        for (value, column) in selected.iter_mut().zip(&plan.select) {
            let bound = ["WINDOWSTART", "WINDOWEND"]
                .iter()
                .position(|name| *name == column.name);
            if let Some(at) = column.key {
                *value = keys.get(at).cloned().unwrap_or_default();
            } else if let Some((at, bounds)) = bound.zip(bounds) {
                *value = Value::BigInt(bounds[at]);
            }
        }

        Ok(selected)
    }

    fn finish(
        &self,
        record: &StreamRecord<Bytes, Row>,
        problems: &Problems,
    ) -> Result<StreamRecord<Bytes, Bytes>, Unread> {
        let split = self
            .plan
            .window
            .zip(record.key.as_ref())
            .and_then(|(window, key)| window.split(key));

        let (key, bounds) = split.map_or((record.key.as_deref(), None), |(key, bounds)| {
            (Some(key), Some(bounds))
        });
        let selected = self.select(key, bounds, record.value.as_ref(), problems)?;
        let mut timestamp = record.timestamp;
        let headers = record.headers.clone();
        let Target::Source(_, writer) = &self.target else {
            let mut value = Vec::new();
            keys::encode(&selected, &mut value);
            let key = record.value.is_none().then(Bytes::new);
            return Ok(StreamRecord {
                key,
                value: Some(value.into()),
                timestamp,
                headers,
            });
        };

        let column = |(at, ty): &(usize, Option<SqlType>)| match ty {
            Some(ty) => {
                cast(&selected[*at], self.plan.select[*at].expr.ty(), ty).map_err(|error| error.0)
            }
            None => Ok(selected[*at].clone()),
        };
        let columns = self
            .columns
            .iter()
            .map(column)
            .collect::<Result<Row, _>>()?;

        let (key_columns, value_columns) = columns.split_at(writer.key_width);
        let key = match (self.keeps_key, self.plan.window.zip(bounds)) {
            (true, _) => record.key.clone(),
            _ if record.key.is_none() && self.plan.partition_by.is_none() => None,
            _ if record.value.is_none()
                && self.plan.partition_by.is_some()
                && key_columns.iter().all(Value::is_null) =>
            {
                None
            }
            (false, None) => writer.key.write(key_columns)?,
            (false, Some((window, bounds))) => writer
                .key
                .write(key_columns)?
                .map(|key| window.join(&key, bounds).into()),
        };

        let mut value = None;
        if record.value.is_some() {
            (value, timestamp) = (
                writer.value.write(value_columns)?,
                writer.time(&columns)?.unwrap_or(timestamp),
            );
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
        // neither a group nor a record without a value has the columns that name a record
        let is_unnamed = self.plan.grouping.is_some() || record.value.is_none();
        let of_record = if is_unnamed { context.origin() } else { None };
        let of_record = of_record.map(|origin| self.around.problems.of_record(origin));
        let problems = of_record.as_ref().unwrap_or(&self.around.problems);

        loop {
            match self.finish(&record, problems) {
                Ok(finished) => context.forward(finished),
                Err(Unread::Invalid(why)) => {
                    let row = record.value.as_deref().unwrap_or_default();
                    problems.report_row(row, format_args!("the result is skipped: {why}"));
                }
                Err(Unread::NeedsSchema(id)) => {
                    learn_schema(&*self.around.services, id, &mut self.known).await?;
                    continue;
                }
            }

            return Ok(());
        }
    }
}
