//! The names that ksqlDB gives to selected expressions without an alias.

use std::collections::{BTreeMap, BTreeSet};

use crate::ast::{Expr, ExprKind};

const GENERATED: &str = "KSQL_COL";

/// Makes the names for one query. They differ from the columns of its sources.
#[derive(Clone, Debug)]
pub struct ColumnNames {
    stems: BTreeMap<String, Numbers>,
}

/// The numbers of the names that share a stem.
#[derive(Clone, Debug, Default)]
struct Numbers {
    used_by_sources: BTreeSet<u64>,
    next_to_try: u64,
}

/// `A_2` has the stem `A` and the number 2; `A` has the number 0.
fn stem_and_number(name: &str) -> (&str, u64) {
    if let Some((stem, digits)) = name.rsplit_once('_')
        && !digits.starts_with('+')
        && let Ok(number) = digits.parse()
    {
        return (stem, number);
    }
    (name, 0)
}

impl ColumnNames {
    /// Takes the names of the columns of all sources.
    pub fn new<'a>(sources: impl IntoIterator<Item = &'a str>) -> Self {
        let mut stems = BTreeMap::<String, Numbers>::new();
        for (stem, number) in sources.into_iter().map(stem_and_number) {
            let numbers = stems.entry(stem.to_owned()).or_default();
            numbers.used_by_sources.insert(number);
        }
        Self { stems }
    }

    /// A column keeps its name, `a->b` becomes `B` or `B_1`, and anything else `KSQL_COL_0` and so
    /// on.
    pub fn name_for(&mut self, expr: &Expr) -> String {
        match &expr.kind {
            ExprKind::Column { name, .. } => name.text.clone(),
            ExprKind::Field { field, .. } => self.next(stem_and_number(&field.text).0),
            _ => self.next_generated(),
        }
    }

    /// The next `KSQL_COL_n`.
    pub fn next_generated(&mut self) -> String {
        self.next(GENERATED)
    }

    /// The name of a join's key that is no column of a source: `ROWKEY`, or `ROWKEY_1` and so on.
    pub fn join_key(&mut self) -> String {
        self.next("ROWKEY")
    }

    fn next(&mut self, stem: &str) -> String {
        let numbers = self.stems.entry(stem.to_owned()).or_default();
        let number = (numbers.next_to_try..)
            .find(|number| !numbers.used_by_sources.contains(number))
            .unwrap_or(0);
        numbers.next_to_try = number + 1;

        if number == 0 && stem != GENERATED {
            stem.to_owned()
        } else {
            format!("{stem}_{number}")
        }
    }
}
