//! The select list: what `*` stands for, the names of the columns, and which of them form the key.

use milena_sql_core::ast::{ColumnRole, Expr, ExprKind, Name, Query, SelectItem};
use milena_sql_core::{ColumnNames, Position, Scope, SqlError, SqlType, Value};

use super::{Input, Plan, Purpose, Selected};
use crate::error::{Result, refuse};
use crate::source::{PSEUDO_COLUMNS, slot};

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
                    let aliases = plan.inputs.iter().map(|input| input.alias.as_str());
                    return Err(error.suggest(&name.text, aliases).into());
                };
                items.extend(source_columns(input, query, purpose, *at));
            }
            SelectItem::All {
                qualifier: None,
                at,
            } => {
                items.extend(computed_keys(query, plan, scope, &mut names));
                for input in &plan.inputs {
                    items.extend(source_columns(input, query, purpose, *at));
                }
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

/// The keys that are no column of a source, with which `*` starts: expressions of `PARTITION BY`,
/// and the column that a join has added for its key.
fn computed_keys(
    query: &Query,
    plan: &Plan,
    scope: &Scope,
    names: &mut ColumnNames,
) -> Vec<(String, Expr)> {
    let mut items = Vec::new();
    for expr in &query.partition_by {
        match &expr.kind {
            ExprKind::Column { name, .. }
                if PSEUDO_COLUMNS[..slot::OF_EVERY_ROW].contains(&name.text.as_str()) =>
            {
                items.push((names.next_generated(), expr.clone()))
            }
            ExprKind::Column { .. } | ExprKind::Literal(Value::Null) => {}
            _ => items.push((names.name_for(expr), expr.clone())),
        }
    }

    for column in scope.columns() {
        if column.qualifier.is_some() {
            continue;
        }
        let expr = Expr::column(None, &column.name);
        if plan.keys.iter().any(|key| key.contains(&expr)) {
            items.push((column.name.clone(), expr));
        }
    }
    items
}

/// The name of a selected expression without an alias.
fn name_of(expr: &Expr, plan: &Plan, scope: &Scope, names: &mut ColumnNames) -> Result<String> {
    let is_topic = plan.inputs[0].source.is_topic;
    Ok(match &expr.kind {
        ExprKind::Column { qualifier, name } => match scope.resolve(qualifier.as_ref(), name) {
            Ok(index) => {
                let column = &scope.columns()[index];
                let namesakes = scope
                    .columns()
                    .iter()
                    .filter(|other| other.name == column.name);
                let is_shared = namesakes.count() > 1;

                match &column.qualifier {
                    Some(alias) if is_shared => format!("{alias}_{}", column.name),
                    _ => column.name.clone(),
                }
            }
            // The bounds of the query's own window, or a mistake that binding reports.
            Err(_) => name.text.clone(),
        },
        ExprKind::Field { field, .. } if is_topic => field.written.clone(),
        _ if is_topic => expr.to_string(),
        _ => names.name_for(expr),
    })
}

/// The columns of one source: its key, the bounds of its window, and the others.
fn source_columns(
    input: &Input,
    query: &Query,
    purpose: Purpose,
    at: Position,
) -> Vec<(String, Expr)> {
    let source = &input.source;
    let is_join = !query.joins.is_empty();

    let mut keys = Vec::new();
    let mut values = Vec::new();
    for column in &source.columns {
        if column.role == ColumnRole::Key {
            keys.push(column.name.as_str());
        } else {
            values.push(column.name.as_str());
        }
    }
    if source.window.is_some() && (is_join || purpose != Purpose::Persistent) {
        keys.extend(["WINDOWSTART", "WINDOWEND"]);
    }

    // After `PARTITION BY`, the old key follows the values.
    let names = if query.partition_by.is_empty() {
        [keys, values]
    } else {
        [values, keys]
    };

    let mut items = Vec::new();
    for name in names.concat() {
        let shown = if is_join {
            format!("{}_{name}", input.alias)
        } else {
            name.to_owned()
        };
        let expr = Expr {
            at,
            ..Expr::column(Some(&input.alias), name)
        };
        items.push((shown, expr));
    }
    items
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

    let mut repeated_bytes = 0;
    let mut repeat = |item: &Expr| {
        repeated_bytes += item.to_string().len();
        if repeated_bytes > REPEATED_BYTES_MAX {
            refuse!(
                item.at;
                "The query repeats more than {REPEATED_BYTES_MAX} bytes of its select list."
            );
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

        let (_, item) = items
            .iter()
            .find(|(alias, _)| alias.eq_ignore_ascii_case(&name.text))?;
        let is_meant = prefers_alias || scope.resolve(None, name).is_err();
        is_meant.then_some(item)
    };

    // Where a column and an alias have one name, `GROUP BY` means the column and `ORDER BY` the
    // alias.
    let groups = query.group_by.iter_mut().map(|expr| (expr, false));
    let sorts = query.order_by.iter_mut().map(|sort| (&mut sort.expr, true));
    for (expr, prefers_alias) in groups.chain(sorts) {
        if let ExprKind::Literal(Value::Int(position)) = expr.kind {
            let index = usize::try_from(position)
                .ok()
                .and_then(|position| position.checked_sub(1));
            let Some((_, item)) = index.and_then(|index| items.get(index)) else {
                refuse!(expr.at; "The select list has no column {position}.");
            };
            *expr = repeat(item)?;
        } else if let Some(item) = aliased(expr, prefers_alias) {
            *expr = repeat(item)?;
        }
    }

    // Inside an expression, a name means an alias only if no column has it.
    let mut pending = Vec::from_iter(&mut query.having);
    pending.extend(query.order_by.iter_mut().map(|sort| &mut sort.expr));
    while let Some(expr) = pending.pop() {
        match aliased(expr, false) {
            Some(item) => *expr = repeat(item)?,
            None => pending.extend(expr.children_mut()),
        }
    }

    Ok(query)
}

/// The bounds of the query's own window belong to no source, but may be written with the name of
/// one.
pub fn unqualify_bounds(query: &Query) -> Query {
    let mut query = query.clone();
    if query.window.is_none() {
        return query;
    }

    let mut pending = Vec::new();
    for item in &mut query.select {
        if let SelectItem::Expr { expr, .. } = item {
            pending.push(expr);
        }
    }
    pending.extend(&mut query.having);

    while let Some(expr) = pending.pop() {
        if let ExprKind::Column { qualifier, name } = &mut expr.kind
            && PSEUDO_COLUMNS[slot::OF_EVERY_ROW..].contains(&name.text.as_str())
        {
            *qualifier = None;
        }
        pending.extend(expr.children_mut());
    }

    query
}

/// Binds the select list. Of the expressions that have the value of a key column, the first that is
/// selected is the key.
pub fn bind(items: &[(String, Expr)], keys: &[Vec<Expr>], scope: &Scope) -> Result<Vec<Selected>> {
    let is_selected = |key: &&Expr| items.iter().any(|(_, expr)| scope.same(expr, key));
    let chosen = Vec::from_iter(keys.iter().map(|key| key.iter().find(is_selected)));

    let mut constants = 0;
    let mut selected = Vec::new();
    for (name, expr) in items {
        let bound = scope.bind(expr)?;
        constants += bound.as_constant().map_or(0, Value::size);
        if constants > CONSTANT_BYTES_MAX {
            refuse!(
                expr.at;
                "The constants of the select list have more than {CONSTANT_BYTES_MAX} bytes."
            );
        }

        let key = chosen
            .iter()
            .position(|key| key.is_some_and(|key| scope.same(expr, key)));
        selected.push(Selected {
            name: name.clone(),
            expr: bound,
            key,
        });
    }
    Ok(selected)
}
