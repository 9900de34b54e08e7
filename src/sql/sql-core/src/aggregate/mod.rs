//! Aggregate functions: a state that rows are added to, and its result.

mod collect;
mod distinct;
mod moments;

use std::fmt::Display;

pub(crate) use collect::Collect;
use moments::Moments;

use crate::ast::Arithmetic;
use crate::eval::arithmetic;
use crate::value::order_of;
use crate::{BoundExpr, Decimal, Env, EvalError, MAX_PRECISION, Rounding, SqlType, Value};

/// No query reads more rows than have this many digits.
const ROW_COUNT_DIGITS: u32 = 19;

/// How an aggregate function combines values.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fold {
    Count,
    CountDistinct,
    /// As `CountDistinct`, with the values themselves and never an estimate.
    CountExactly,
    Sum,
    Min,
    Max,
    Average,
    Variance,
    Deviation,
    Correlation,
    Collect(Collect),
}

/// A bound call of an aggregate function. Its state is a [`Value`], which [`Value::encode`] can
/// store.
///
/// A method that fails leaves the state as it was.
#[derive(Clone, Debug)]
pub struct Aggregate {
    fold: Fold,
    input: BoundExpr,
    ty: SqlType,
}

/// The fields of a state that is a struct.
fn fields(state: &Value) -> &[Value] {
    if let Value::Struct(fields) = state {
        fields
    } else {
        &[]
    }
}

fn fields_mut(state: &mut Value) -> &mut [Value] {
    if let Value::Struct(fields) = state {
        std::sync::Arc::make_mut(fields)
    } else {
        &mut []
    }
}

impl Aggregate {
    pub(crate) fn new(fold: Fold, input: BoundExpr, ty: SqlType) -> Self {
        Self { fold, input, ty }
    }

    /// The same function for a query that ends. No stored state or schema fixes its type, so a sum
    /// gets a wider one, distinct values are counted exactly, and `STDDEV_SAMP` is what SQL defines.
    #[must_use]
    pub fn for_one_answer(self) -> Self {
        let (fold, ty) = match (self.fold, self.ty) {
            (Fold::Sum, SqlType::Int) => (Fold::Sum, SqlType::BigInt),
            (Fold::Sum, SqlType::Decimal { precision, scale }) => {
                let precision = MAX_PRECISION.min(precision + ROW_COUNT_DIGITS);
                (Fold::Sum, SqlType::Decimal { precision, scale })
            }
            (Fold::CountDistinct, ty) => (Fold::CountExactly, ty),
            (Fold::Variance, ty) => (Fold::Deviation, ty),
            other => other,
        };
        Self { fold, ty, ..self }
    }

    /// The type of its result.
    pub fn ty(&self) -> &SqlType {
        &self.ty
    }

    /// The places in the row that it reads, in order.
    pub fn columns(&self) -> &[usize] {
        self.input.columns()
    }

    /// The state of a group without rows.
    pub fn init(&self) -> Value {
        match (self.fold, &self.ty) {
            (Fold::Sum, SqlType::Int) => Value::Int(0),
            (Fold::Sum, SqlType::Double) => Value::Double(0.0),
            (Fold::Sum, SqlType::Decimal { scale, .. }) => {
                Decimal::from_i64(0).rescale(*scale, Rounding::Down).into()
            }
            (Fold::Count | Fold::Sum, _) => Value::BigInt(0),
            (Fold::Min | Fold::Max, _) => Value::Null,
            (Fold::CountDistinct | Fold::CountExactly, _) => Value::map([]),
            (Fold::Average, _) => Value::structure([Value::Double(0.0), Value::BigInt(0)]),
            (Fold::Variance | Fold::Deviation | Fold::Correlation, _) => {
                Moments::default().to_state()
            }
            (Fold::Collect(collect), _) => collect.init(),
        }
    }

    /// Adds a row.
    ///
    /// # Errors
    /// If an argument fails, or the state outgrows [`MAX_VALUE_BYTES`](crate::MAX_VALUE_BYTES).
    #[inline]
    pub fn add(&self, state: &mut Value, row: &[Value], env: &Env) -> Result<(), EvalError> {
        self.add_input(state, &*self.input.borrow(row, env)?, env.offset)
    }

    /// The first half of [`Aggregate::add`], which needs no state: what `row` contributes.
    ///
    /// # Errors
    /// If an argument fails.
    #[inline]
    pub fn input(&self, row: &[Value], env: &Env) -> Result<Value, EvalError> {
        self.input.eval(row, env)
    }

    /// The second half of [`Aggregate::add`]. `offset` is [`Env::offset`] of the row.
    ///
    /// # Errors
    /// If the state gets too large.
    #[inline]
    pub fn add_input(
        &self,
        state: &mut Value,
        input: &Value,
        offset: i64,
    ) -> Result<(), EvalError> {
        // The two most frequent cases change their number in place, which only saves time.
        if let Value::BigInt(total) = state {
            let amount = match (self.fold, input) {
                (Fold::Count, _) => Some(i64::from(!input.is_null())),
                (Fold::Sum, Value::BigInt(amount)) => Some(*amount),
                _ => None,
            };
            if let Some(sum) = amount.and_then(|amount| total.checked_add(amount)) {
                *total = sum;
                return Ok(());
            }
        }

        self.change(state, input, 1, offset)
    }

    /// Whether its state keeps values of rows. Otherwise it is a few numbers, whatever the rows are.
    pub fn keeps_values(&self) -> bool {
        matches!(
            self.fold,
            Fold::Min | Fold::Max | Fold::CountDistinct | Fold::CountExactly | Fold::Collect(_)
        )
    }

    /// Whether [`Aggregate::undo`] works. Only such functions can aggregate a table.
    pub fn can_undo(&self) -> bool {
        match self.fold {
            Fold::Min | Fold::Max | Fold::CountDistinct | Fold::CountExactly => false,
            Fold::Collect(collect) => matches!(collect, Collect::List | Collect::Histogram),
            _ => true,
        }
    }

    /// Takes out a row that was added.
    ///
    /// # Errors
    /// As [`Aggregate::add`]; also unless [`Aggregate::can_undo`].
    pub fn undo(&self, state: &mut Value, row: &[Value], env: &Env) -> Result<(), EvalError> {
        if !self.can_undo() {
            return Err(EvalError::new(
                "This aggregate function cannot take a row out.",
            ));
        }
        self.change(state, &*self.input.borrow(row, env)?, -1, env.offset)
    }

    /// Adds the value if `weight` is 1, and takes it out if it is -1.
    fn change(
        &self,
        state: &mut Value,
        value: &Value,
        weight: i64,
        offset: i64,
    ) -> Result<(), EvalError> {
        match self.fold {
            Fold::Collect(collect) if weight > 0 => collect.add(state, value, offset)?,
            Fold::Collect(_) => collect::undo(state, value),
            _ if value.is_null() => {}
            Fold::Count => *state = Value::BigInt(state.as_i64().unwrap_or(0).wrapping_add(weight)),
            Fold::CountDistinct => distinct::add(state, value),
            Fold::CountExactly => distinct::add_exactly(state, value),
            Fold::Sum => *state = sum(state, value, weight)?,
            // NULL sorts last, so the first value is less than the initial state.
            Fold::Min if order_of(&self.ty)(value, state).is_lt() => *state = value.clone(),
            Fold::Max if state.is_null() || order_of(&self.ty)(value, state).is_gt() => {
                *state = value.clone()
            }
            Fold::Min | Fold::Max => {}
            Fold::Average => {
                add_to_average(state, value.as_f64().unwrap_or(0.0) * weight as f64, weight)
            }
            Fold::Variance | Fold::Deviation | Fold::Correlation => {
                // A variance has one argument, which stands for both sides of the pair.
                let (x, y) = if let [x, y] = fields(value) {
                    (x, y)
                } else {
                    (value, value)
                };

                if let Some((x, y)) = x.as_f64().zip(y.as_f64()) {
                    *state = Moments::of(state)
                        .merged(Moments::single(x, y, weight))
                        .to_state();
                }
            }
        }

        Ok(())
    }

    /// Adds the rows of another state, as when two sessions become one.
    ///
    /// # Errors
    /// As [`Aggregate::add`].
    pub fn merge(&self, state: &mut Value, later: &Value) -> Result<(), EvalError> {
        match self.fold {
            Fold::Count => *state = sum(state, later, 1)?,
            Fold::Sum | Fold::Min | Fold::Max => self.change(state, later, 1, 0)?,
            Fold::CountDistinct => distinct::merge(state, later),
            Fold::CountExactly => distinct::merge_exactly(state, later),
            Fold::Average => {
                if let [Value::Double(sum), Value::BigInt(count)] = fields(later) {
                    add_to_average(state, *sum, *count);
                }
            }
            Fold::Variance | Fold::Deviation | Fold::Correlation => {
                *state = Moments::of(state).merged(Moments::of(later)).to_state();
            }
            Fold::Collect(collect) => *state = collect.merged(state, later)?,
        }

        Ok(())
    }

    /// The value of the function.
    ///
    /// # Errors
    /// If a sum does not fit into its type. The state has the true sum, so it may fit again later.
    pub fn result(&self, state: &Value) -> Result<Value, EvalError> {
        Ok(match self.fold {
            Fold::Sum => fit_sum(state, &self.ty)?,
            Fold::Count | Fold::Min | Fold::Max => state.clone(),
            Fold::CountDistinct | Fold::CountExactly => distinct::count(state).into(),
            Fold::Average => match fields(state) {
                [Value::Double(sum), Value::BigInt(count @ 1..)] => (sum / *count as f64).into(),
                _ => 0.0.into(),
            },
            Fold::Variance => Moments::of(state).variance().into(),
            Fold::Deviation => Moments::of(state).variance().sqrt().into(),
            Fold::Correlation => Moments::of(state).correlation().into(),
            Fold::Collect(collect) => collect.result(state),
        })
    }
}

/// Adds or subtracts, by the sign of `weight`, a number or all numbers of an array. Integers and
/// decimals stay exact, whatever the type of the result is.
fn sum(total: &Value, value: &Value, weight: i64) -> Result<Value, EvalError> {
    match value {
        Value::Null => Ok(total.clone()),
        Value::Array(elements) => elements
            .iter()
            .try_fold(total.clone(), |total, element| sum(&total, element, weight)),
        _ if weight > 0 => arithmetic::dynamic(Arithmetic::Add, total, value),
        _ => arithmetic::dynamic(Arithmetic::Subtract, total, value),
    }
}

/// The exact sum `total` as a value of `ty`.
fn fit_sum(total: &Value, ty: &SqlType) -> Result<Value, EvalError> {
    let too_large =
        |total: &dyn Display| EvalError::new(format!("The sum {total} does not fit into {ty}."));

    match (ty, total) {
        (SqlType::BigInt, Value::BigInt(_)) | (SqlType::Double | SqlType::Any, _) => {
            Ok(total.clone())
        }
        (SqlType::Decimal { precision, scale }, _) => {
            let exact = total.as_exact().ok_or_else(|| too_large(&"of decimals"))?;
            Ok(exact.fit(*precision, *scale)?.into())
        }
        _ => {
            let exact = total.as_exact().ok_or_else(|| too_large(&"of integers"))?;
            let fitted = match ty {
                SqlType::Int => i32::try_from(exact.unscaled()).ok().map(Value::Int),
                _ => i64::try_from(exact.unscaled()).ok().map(Value::BigInt),
            };
            fitted.ok_or_else(|| too_large(&exact))
        }
    }
}

fn add_to_average(state: &mut Value, amount: f64, rows: i64) {
    if let [Value::Double(sum), Value::BigInt(count)] = fields_mut(state) {
        *sum += amount;
        *count = count.wrapping_add(rows);
    }
}
