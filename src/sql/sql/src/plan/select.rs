//! The select list: what `*` stands for, the names of the columns, and which of them form the key.

use milena_sql_core::ast::{ColumnRole, Expr, ExprKind, Name, Query, SelectItem};
use milena_sql_core::{ColumnNames, Position, Scope, SqlError, SqlType, Value};

use super::{Input, Plan, Purpose, Selected};
use crate::error::{Result, refuse};
use crate::source::PSEUDO_COLUMNS;

const COLUMNS_MAX: usize = 5000;
/// For the text of all entries of the select list that other clauses repeat by their name or
/// position.
const REPEATED_BYTES_MAX: usize = 1 << 20;
const CONSTANT_BYTES_MAX: usize = 16 << 20;

/// The names and expressions of the select list.
pub fn expand(
    query: &Query,
    plan: &Plan,
    scope: &Scope,
    purpose: Purpose,
) -> Result<Vec<(String, Expr)>> {
    let mut names = ColumnNames::new(scope.columns().iter().map(|column| column.name.as_str()));
    let mut items = Vec::new();
    for item in &query.select {
        match item {
            SelectItem::Expr {
                expr,
                alias: Some(alias),
            } => {
                let name = if plan.inputs[0].source.is_topic {
                    &alias.written
                } else {
                    &alias.text
                };
                items.push((name.clone(), expr.clone()));
            }
            SelectItem::Expr { expr, alias: None } => {
                items.push((name_of(expr, plan, scope, &mut names)?, expr.clone()))
            }
            SelectItem::All {
                qualifier: Some(name),
                at,
            } => {
                let Some(input) = plan.inputs.iter().find(|input| input.alias == name.text) else {
                    let error =
                        SqlError::new(*at, format!("{} is not a source of this query.", name.text));
                    return Err(error
                        .suggest(&name.text, plan.inputs.iter().map(|it| it.alias.as_str()))
                        .into());
                };
                items.extend(all(input, query, purpose, *at));
            }
            SelectItem::All {
                qualifier: None,
                at,
            } => {
                // keys that are no column of a source

                for expr in &query.partition_by {
                    match &expr.kind {
                        ExprKind::Column { name, .. }
                            if PSEUDO_COLUMNS[..3].contains(&name.text.as_str()) =>
                        {
                            items.push((names.next_generated(), expr.clone()))
                        }
                        ExprKind::Column { .. } | ExprKind::Literal(Value::Null) => {}
                        _ => items.push((names.name_for(expr), expr.clone())),
                    }
                }

                let is_key = |name: &str| {
                    plan.keys
                        .iter()
                        .any(|key| key.contains(&Expr::column(None, name)))
                };
                let synthetic = scope
                    .columns()
                    .iter()
                    .filter(|it| it.qualifier.is_none() && is_key(&it.name));
                items.extend(synthetic.map(|it| (it.name.clone(), Expr::column(None, &it.name))));
                items.extend(
                    plan.inputs
                        .iter()
                        .flat_map(|input| all(input, query, purpose, *at)),
                );
            }
            SelectItem::Fields(base) => {
                let SqlType::Struct(fields) = scope.bind(base)?.ty().clone() else {
                    refuse!(base.at; "Only the fields of a STRUCT can be selected with ->*.");
                };

                for field in fields.iter() {
                    let kind = ExprKind::Field {
                        base: Box::new(base.clone()),
                        field: Name::exact(&field.name),
                    };
                    let expr = Expr { kind, at: base.at };
                    items.push((names.name_for(&expr), expr));
                }
            }
        }

        if items.len() > COLUMNS_MAX {
            refuse!(query.at; "A query can select at most {COLUMNS_MAX} columns.");
        }
    }

    Ok(items)
}

fn name_of(expr: &Expr, plan: &Plan, scope: &Scope, names: &mut ColumnNames) -> Result<String> {
    let is_topic = plan.inputs[0].source.is_topic;
    Ok(match &expr.kind {
        ExprKind::Column { qualifier, name } => match scope.resolve(qualifier.as_ref(), name) {
            Ok(index) => {
                let column = &scope.columns()[index];
                let is_shared = scope
                    .columns()
                    .iter()
                    .filter(|other| other.name == column.name)
                    .count()
                    > 1;

                match &column.qualifier {
                    Some(alias) if is_shared => format!("{alias}_{}", column.name),
                    _ => column.name.clone(),
                }
            }
            // the bounds of the query's own window, or a mistake that binding reports
            Err(_) => name.text.clone(),
        },
        ExprKind::Field { field, .. } if is_topic => field.written.clone(),
        _ if is_topic => expr.to_string(),
        _ => names.name_for(expr),
    })
}

/// The columns of one source: its key, the bounds of its window, and the others.
fn all(input: &Input, query: &Query, purpose: Purpose, at: Position) -> Vec<(String, Expr)> {
    let source = &input.source;
    let is_join = !query.joins.is_empty();

    let named = |is_key| {
        source
            .columns
            .iter()
            .filter(move |it| (it.role == ColumnRole::Key) == is_key)
            .map(|it| &*it.name)
    };

    let has_bounds = source.window.is_some() && (is_join || purpose != Purpose::Persistent);
    let bounds = ["WINDOWSTART", "WINDOWEND"]
        .into_iter()
        .filter(|_| has_bounds);
    let names = if query.partition_by.is_empty() {
        Vec::from_iter(named(true).chain(bounds).chain(named(false)))
    } else {
        Vec::from_iter(named(false).chain(named(true)).chain(bounds))
    };

    let item = |name: &str| {
        let shown = if is_join {
            format!("{}_{name}", input.alias)
        } else {
            name.to_owned()
        };

        (
            shown,
            Expr {
                at,
                ..Expr::column(Some(&input.alias), name)
            },
        )
    };
    names.into_iter().map(item).collect()
}

/// In a scan, `GROUP BY`, `HAVING` and `ORDER BY` may name an entry of the select list, and the
/// first and last may give its position.
pub fn resolve_aliases(
    query: &Query,
    items: &[(String, Expr)],
    scope: &Scope,
    purpose: Purpose,
) -> Result<Query> {
    let mut query = query.clone();
    if purpose != Purpose::Scan {
        return Ok(query);
    }

    let mut repeated = 0;
    let mut repeat = |item: &Expr| {
        repeated += item.to_string().len();
        if repeated > REPEATED_BYTES_MAX {
            refuse!(item.at; "The query repeats more than {REPEATED_BYTES_MAX} bytes of its select list.");
        }
        Ok::<_, crate::Error>(item.clone())
    };

    let aliased = |expr: &Expr, prefers_alias: bool| {
        let ExprKind::Column {
            qualifier: None,
            name,
        } = &expr.kind
        else {
            return None;
        };

        let item = items
            .iter()
            .find(|(alias, _)| alias.eq_ignore_ascii_case(&name.text));
        item.filter(|_| prefers_alias || scope.resolve(None, name).is_err())
            .map(|(_, expr)| expr)
    };

    let sorts = query.order_by.iter_mut().map(|it| (&mut it.expr, true));
    for (expr, prefers_alias) in query.group_by.iter_mut().map(|it| (it, false)).chain(sorts) {
        if let ExprKind::Literal(Value::Int(position)) = expr.kind {
            let Some((_, item)) = usize::try_from(position)
                .ok()
                .and_then(|it| items.get(it.checked_sub(1)?))
            else {
                refuse!(expr.at; "The select list has no column {position}.");
            };
            *expr = repeat(item)?;
        } else if let Some(item) = aliased(expr, prefers_alias) {
            *expr = repeat(item)?;
        }
    }

    let mut open = Vec::from_iter(
        query
            .having
            .iter_mut()
            .chain(query.order_by.iter_mut().map(|it| &mut it.expr)),
    );

    while let Some(expr) = open.pop() {
        match aliased(expr, false) {
            Some(item) => *expr = repeat(item)?,
            None => open.extend(expr.children_mut()),
        }
    }

    Ok(query)
}

/// The bounds of the query's own window belong to no source, but may be written with the name of
/// one.
pub fn unqualify_bounds(query: &Query) -> Query {
    let mut query = query.clone();
    let selected = query.select.iter_mut().filter_map(|item| {
        if let SelectItem::Expr { expr, .. } = item {
            Some(expr)
        } else {
            None
        }
    });

    let mut open = Vec::from_iter(
        selected
            .chain(&mut query.having)
            .filter(|_| query.window.is_some()),
    );

    while let Some(expr) = open.pop() {
        if let ExprKind::Column { qualifier, name } = &mut expr.kind {
            qualifier.take_if(|_| PSEUDO_COLUMNS[3..].contains(&name.text.as_str()));
        }
        open.extend(expr.children_mut());
    }

    query
}

/// Binds the select list. Of the expressions that have the value of a key column, the first that is
/// selected is the key.
pub fn bind(items: &[(String, Expr)], keys: &[Vec<Expr>], scope: &Scope) -> Result<Vec<Selected>> {
    let is_selected = |key: &&Expr| items.iter().any(|(_, expr)| scope.same(expr, key));
    let chosen = Vec::from_iter(keys.iter().map(|key| key.iter().find(is_selected)));
    let mut constants = 0;
    let bind = |(name, expr): &(String, Expr)| {
        let bound = scope.bind(expr)?;
        constants += bound.as_constant().map_or(0, Value::size);
        if constants > CONSTANT_BYTES_MAX {
            refuse!(expr.at; "The constants of the select list have more than {CONSTANT_BYTES_MAX} bytes.");
        }

        let key = chosen
            .iter()
            .position(|key| key.is_some_and(|key| scope.same(expr, key)));
        Ok(Selected {
            name: name.clone(),
            expr: bound,
            key,
        })
    };
    items.iter().map(bind).collect()
}
