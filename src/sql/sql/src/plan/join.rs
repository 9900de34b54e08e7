//! Plans `FROM` and `JOIN`: which joins are valid, which side gets new keys, and what the key of
//! the result is.

use std::sync::Arc;

use milena_sql_core::ast::{
    ColumnRole, Comparison, Expr, ExprKind, Join, JoinKind, Query, Relation, SourceKind,
};
use milena_sql_core::{BoundExpr, Column, ColumnNames, Scope};

use super::keys::{KeyCodec, KeyComparison};
use super::{Input, JoinStep, Plan, Rekey};
use crate::error::{Result, refuse};
use crate::source::{KeyWindow, Source};

const JOINS_MAX: usize = 32;

fn alias(relation: &Relation) -> String {
    relation
        .alias
        .as_ref()
        .unwrap_or(&relation.name)
        .text
        .clone()
}

fn key_exprs(input: &Input) -> Vec<Expr> {
    input
        .source
        .with_role(ColumnRole::Key)
        .map(|(_, column)| Expr::column(Some(&input.alias), &column.name))
        .collect()
}

/// A plan that has only its inputs and joins, and the columns of its rows.
pub fn join(
    query: &Query,
    sources: Vec<Arc<Source>>,
    comparison: KeyComparison,
) -> Result<(Plan, Scope)> {
    if query.joins.len() > JOINS_MAX {
        refuse!(query.at; "A query can have at most {JOINS_MAX} joins.");
    }

    let source = sources[0].clone();
    let first = Input {
        source: source.clone(),
        alias: alias(&query.from),
        offset: 0,
        rekey: None,
    };
    let mut columns = source.scope_columns(&first.alias);

    let mut plan = Plan {
        keys: key_exprs(&first).into_iter().map(|key| vec![key]).collect(),
        inputs: vec![first],
        joins: Vec::new(),
        width: source.width(),
        filter: None,
        table_functions: Vec::new(),
        grouping: None,
        partition_by: None,
        select: Vec::new(),
        order_by: Vec::new(),
        limit: query.limit,
        kind: source.kind,
        window: source.window,
        codec: KeyCodec::Topic(source.key_part()),
        comparison,
        state: source.name.clone(),
        steps: vec![format!("SOURCE {} (topic {})", source.name, source.topic)],
    };

    // No join step gives a table on the left new keys, so it gets usable ones when it is read.
    if !query.joins.is_empty()
        && source.kind == SourceKind::Table
        && !plan.codec.is_joinable(comparison)
        && source.window.is_none()
    {
        let scope = Scope::new(columns.clone());
        let exprs = plan
            .keys
            .iter()
            .map(|key| scope.bind(&key[0]))
            .collect::<Result<_, _>>()?;
        plan.inputs[0].rekey = Some(Rekey {
            exprs,
            codec: KeyCodec::Internal,
        });
        plan.codec = KeyCodec::Internal;
    }

    let names = sources
        .iter()
        .flat_map(|source| &source.columns)
        .map(|column| column.name.as_str());
    let key_name = ColumnNames::new(names).join_key();

    for (join, source) in query.joins.iter().zip(&sources[1..]) {
        let right = Input {
            source: source.clone(),
            alias: alias(&join.right),
            offset: plan.width,
            rekey: None,
        };
        add(&mut plan, &mut columns, join, right, &key_name)?;
    }

    let mut scope = Scope::new(columns);
    if source.is_topic {
        scope = scope.ignoring_case();
    }
    Ok((plan, scope))
}

/// The sides of the condition: that of the earlier inputs, then that of the new one, which starts
/// at `offset`.
fn sides<'a>(join: &'a Join, scope: &Scope, offset: usize) -> Result<[(&'a Expr, BoundExpr); 2]> {
    let ExprKind::Compare {
        op: Comparison::Equal,
        left,
        right,
    } = &join.on.kind
    else {
        refuse!(join.on.at; "Unsupported join expression: only a single equality is supported.");
    };

    let mut sides = [(&**left, scope.bind(left)?), (&**right, scope.bind(right)?)];
    sides.sort_by_key(|(_, bound)| bound.columns().first().copied());

    let [(_, left), (_, right)] = &sides;
    let left_is_earlier = left.columns().last().is_some_and(|&last| last < offset);
    let right_is_new = right
        .columns()
        .first()
        .is_some_and(|&first| first >= offset);
    if !left_is_earlier || !right_is_new {
        refuse!(
            join.on.at;
            "One side of the join condition must use only {}, and the other only earlier sources.",
            alias(&join.right)
        );
    } else if left.ty() != right.ty() {
        refuse!(
            join.on.at;
            "Invalid join condition: types don't match: {} and {}. Use CAST.",
            left.ty(),
            right.ty()
        );
    }

    Ok(sides)
}

/// Refuses the joins that are not supported. The flags say which sides of the condition are keys.
fn check(
    plan: &Plan,
    join: &Join,
    right: &Input,
    [left_is_key, right_is_key]: [bool; 2],
) -> Result<()> {
    use SourceKind::{Stream, Table};

    let source = &right.source;
    let keeps_right = matches!(join.kind, JoinKind::Right | JoinKind::Full);
    let is_session = |window: Option<KeyWindow>| window.map(|kind| kind == KeyWindow::Session);
    let is_self_join = plan
        .inputs
        .iter()
        .any(|input| input.alias == right.alias || input.source.topic == source.topic);

    let problem = match (plan.kind, source.kind) {
        _ if is_self_join => {
            "A query cannot join two sources with the same topic or alias: self-joins are not \
             supported"
        }
        (Table, Stream) => {
            "Invalid join order: table-stream joins are not supported; only stream-table joins"
        }
        (Stream, Stream) if join.within.is_none() => {
            "Stream-stream joins must have a WITHIN clause specified"
        }
        (_, Table) if join.within.is_some() => {
            "A WITHIN clause is only valid in stream-stream joins"
        }
        (_, Table) if !right_is_key => {
            "A join with a table must be on its primary key, which must have one column"
        }
        (Stream, Table) if keeps_right => "Stream-table joins must be INNER or LEFT joins",
        (Table, Table) if keeps_right && !left_is_key => {
            "Foreign-key joins must be INNER or LEFT joins"
        }
        _ if is_session(plan.window) != is_session(source.window) => {
            "Sources can only be joined if neither has a window, or both have the same kind of \
             window"
        }
        _ if plan.window.is_some() && !(left_is_key && right_is_key) => {
            "Windowed sources must be joined on their keys"
        }
        _ => return Ok(()),
    };
    refuse!(join.at; "{problem}.")
}

/// Joins `right` to the plan, and appends its columns to `columns`.
fn add(
    plan: &mut Plan,
    columns: &mut Vec<Column>,
    join: &Join,
    mut right: Input,
    key_name: &str,
) -> Result<()> {
    let source = right.source.clone();
    let own_columns = source.scope_columns(&right.alias);
    columns.extend(own_columns.clone());
    let scope = Scope::new(columns.clone());
    let [(left_expr, left), (right_expr, joined_right)] = sides(join, &scope, right.offset)?;

    let left_is_key = match &plan.keys[..] {
        [spellings] => spellings.iter().any(|key| scope.same(key, left_expr)),
        _ => false,
    };
    let right_is_key = matches!(&key_exprs(&right)[..], [key] if scope.same(key, right_expr));
    check(plan, join, &right, [left_is_key, right_is_key])?;

    // Both sides need the same key bytes. A side that has usable ones is not repartitioned. If both
    // have, the left side keeps its keys, except that a stream adapts to a table.
    let right_codec = KeyCodec::Topic(source.key_part());
    let is_foreign = plan.kind == SourceKind::Table && !left_is_key;
    let is_usable = |codec: &KeyCodec| codec.is_joinable(plan.comparison) || plan.window.is_some();
    let left_is_usable = left_is_key && is_usable(&plan.codec);
    let right_is_usable = right_is_key && is_usable(&right_codec);
    let codec = if left_is_usable && (plan.kind == source.kind || !right_is_usable) {
        plan.codec.clone()
    } else if right_is_usable {
        right_codec.clone()
    } else {
        KeyCodec::Internal
    };

    let rekey = |expr: BoundExpr| Rekey {
        exprs: vec![expr],
        codec: codec.clone(),
    };

    let left_stays = left_is_key && plan.codec.is_same(&codec);
    let right_stays = right_is_key && right_codec.is_same(&codec);
    if plan.window.is_some() && !(left_stays && right_stays) {
        refuse!(
            join.at;
            "Windowed sources can only be joined if their keys have the same format, without a \
             registry."
        );
    } else if !right_stays {
        right.rekey = Some(rekey(Scope::new(own_columns).bind(right_expr)?));
    }

    let mut step = JoinStep {
        kind: join.kind,
        within: join.within,
        rekey: (!left_stays && !is_foreign).then(|| rekey(left.clone())),
        foreign_key: is_foreign.then(|| rekey(left.clone())),
        widths: [right.offset, source.width()],
        synthetic_key: None,
    };

    // After a foreign-key join, the key is still that of the left table. Otherwise it is the joined
    // value, which either side of the condition can name; columns are the preferred names.
    if !is_foreign {
        let mut keys = if left_is_key {
            plan.keys.concat()
        } else {
            vec![left_expr.clone()]
        };
        keys.push(right_expr.clone());
        let is_column = |key: &Expr| matches!(key.kind, ExprKind::Column { .. });
        keys.sort_by_key(|key| !is_column(key));

        // If no column of a source always has that value, the row gets a column for it.
        if !is_column(&keys[0]) || join.kind == JoinKind::Full {
            // The key of an earlier join can no longer be named: no identifier ends in NUL.
            for column in columns.iter_mut() {
                if column.qualifier.is_none() {
                    column.name.push('\0');
                }
            }
            columns.push(Column::new(key_name, left.ty().clone()));
            keys = vec![Expr::column(None, key_name)];
            step.synthetic_key = Some([left, joined_right]);
        }

        plan.keys = vec![keys];
        plan.codec = codec;
    }

    let text = format!(
        "JOIN {:?} {} (topic {}) ON {}",
        join.kind, source.name, source.topic, join.on
    );
    plan.state
        .push_str(&format!("{text} {:?} {}", join.within, right.offset));
    plan.steps.push(text);
    plan.width = columns.len();
    plan.joins.push(step);
    plan.inputs.push(right);

    milena_probe::always!(plan.inputs.len() == plan.joins.len() + 1);
    Ok(())
}
