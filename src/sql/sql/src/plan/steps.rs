//! What the steps of a plan do with one row. Scans and topologies share it.
//!
//! As in ksqlDB, an expression that fails for a row gives NULL, and a filter that fails drops the
//! row.

use milena_sql_core::{BoundExpr, Env, Value};

use super::{Grouping, Plan, Problems, Row, Selected};

const COMPUTED_BYTES_MAX: usize = 64 << 20;

impl Problems {
    #[inline]
    pub fn eval(&self, expr: &BoundExpr, row: &[Value], env: &Env) -> Value {
        expr.eval(row, env).unwrap_or_else(|error| {
            self.report_row(row, error);
            Value::Null
        })
    }

    pub fn eval_all(&self, exprs: &[BoundExpr], row: &[Value], env: &Env) -> Row {
        exprs.iter().map(|expr| self.eval(expr, row, env)).collect()
    }

    /// Whether the row passes. Without a condition it does.
    #[inline]
    pub fn test(&self, condition: Option<&BoundExpr>, row: &[Value], env: &Env) -> bool {
        condition.is_none_or(|it| {
            it.test(row, env)
                .inspect_err(|error| self.report_row(row, error))
                .unwrap_or(false)
        })
    }
}

impl Plan {
    /// One row for each result of the table functions. Shorter results are padded with NULL.
    pub fn explode(
        &self,
        row: Row,
        env: &Env,
        problems: &Problems,
    ) -> impl Iterator<Item = Row> + use<> {
        let results = Vec::from_iter(self.table_functions.iter().map(|function| {
            function
                .eval(&row, env)
                .inspect_err(|error| problems.report_row(&row, error))
                .unwrap_or_default()
        }));

        (0..results.iter().map(Vec::len).max().unwrap_or(0)).map(move |index| {
            row.iter()
                .cloned()
                .chain(
                    results
                        .iter()
                        .map(|it| it.get(index).cloned().unwrap_or_default()),
                )
                .collect()
        })
    }

    pub fn project(&self, row: &[Value], env: &Env, problems: &Problems) -> Row {
        let mut computed = 0;
        let column = |it: &Selected| {
            if computed > COMPUTED_BYTES_MAX {
                problems.report_row(
                    row,
                    format_args!(
                        "{} is NULL, since its row has more than {COMPUTED_BYTES_MAX} bytes",
                        it.name
                    ),
                );

                return Value::Null;
            }

            let value = problems.eval(&it.expr, row, env);
            computed += if it.expr.as_column().is_some() {
                0
            } else {
                value.size()
            };
            value
        };
        self.select.iter().map(column).collect()
    }
}

/// The state of a group is a row: the keys, then the state of each aggregate.
impl Grouping {
    pub fn start(&self, mut keys: Row) -> Row {
        keys.extend(self.aggregates.iter().map(|aggregate| aggregate.init()));
        keys
    }

    #[inline]
    pub fn add(&self, state: &mut [Value], row: &[Value], env: &Env, problems: &Problems) {
        for (aggregate, state) in self
            .aggregates
            .iter()
            .zip(state.iter_mut().skip(self.keys.len()))
        {
            aggregate
                .add(state, row, env)
                .unwrap_or_else(|error| problems.report_row(row, error));
        }
    }

    pub fn undo(&self, state: &mut [Value], row: &[Value], env: &Env, problems: &Problems) {
        for (aggregate, state) in self
            .aggregates
            .iter()
            .zip(state.iter_mut().skip(self.keys.len()))
        {
            aggregate
                .undo(state, row, env)
                .unwrap_or_else(|error| problems.report_row(row, error));
        }
    }

    pub fn merge(&self, state: &mut [Value], later: &[Value], problems: &Problems) {
        let pairs = state.iter_mut().zip(later).skip(self.keys.len());
        for (aggregate, (state, later)) in self.aggregates.iter().zip(pairs) {
            aggregate
                .merge(state, later)
                .unwrap_or_else(|error| problems.report(error));
        }
    }

    pub fn result(&self, state: &[Value], window: Option<[i64; 2]>) -> Row {
        let mut row = state.to_vec();
        row.resize(self.keys.len() + self.aggregates.len(), Value::Null);
        for (aggregate, value) in self.aggregates.iter().zip(&mut row[self.keys.len()..]) {
            *value = aggregate.result(value);
        }

        row.extend(window.into_iter().flatten().map(Value::BigInt));
        row
    }
}
