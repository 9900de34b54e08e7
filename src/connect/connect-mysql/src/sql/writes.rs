//! Which tables a statement writes to, as opposed to those that it only reads.

use super::words::Words;
use crate::definition::TableName;

/// The most pairs of parentheses around the tables of one statement.
const MAX_GROUPS: usize = 256;

const JOINS: &[&str] = &["JOIN", "STRAIGHT_JOIN"];
const ENDS_OF_TABLES: &[&str] = &["WHERE", "ORDER", "LIMIT"];

/// A table after `FROM` or `UPDATE`.
struct Reference {
    table: TableName,
    /// The word after it, which may be an alias.
    alias: Option<String>,
}

/// `None` if the statement does not tell.
pub fn targets(mut words: Words<'_>) -> Option<Vec<TableName>> {
    if words.take(&["WITH"]) {
        words.until(&["UPDATE", "DELETE"]);
    }
    let verb = words.keyword();
    words.skip(&["LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "IGNORE"]);

    match verb.as_str() {
        "UPDATE" => updated(words),
        "DELETE" => deleted(words),
        _ => {
            if verb == "LOAD" {
                words.until(&["INTO"]);
            }
            words.skip(&["INTO", "TABLE"]);
            Some(vec![words.table()?])
        }
    }
}

fn updated(mut words: Words<'_>) -> Option<Vec<TableName>> {
    let references = references(words.until(&["SET"]))?;
    words.keyword();

    let mut qualifiers = Vec::new();
    for mut assignment in words.until(ENDS_OF_TABLES).list() {
        let mut qualifier = None;
        while let Some(name) = assignment.folded_name()
            && assignment.take_sign('.')
        {
            qualifier = Some(name);
        }
        qualifiers.push(qualifier);
    }
    Some(named(references, &qualifiers))
}

fn deleted(mut words: Words<'_>) -> Option<Vec<TableName>> {
    words.skip(&["QUICK", "LOW_PRIORITY", "IGNORE", "FROM"]);
    let mut tables = words.until(ENDS_OF_TABLES);
    let mut targets = tables.until(&["FROM", "USING"]);
    if !tables.take(&["FROM", "USING"]) {
        return Some(vec![targets.table()?]);
    }

    let mut names = Vec::new();
    for mut target in targets.list() {
        names.push(target.table().map(|table| table.name));
    }
    Some(named(references(tables)?, &names))
}

/// The tables that one of `names` may mean. `None` may mean any.
fn named(mut references: Vec<Reference>, names: &[Option<String>]) -> Vec<TableName> {
    references.retain(|Reference { table, alias }| {
        let means = |name: &String| *name == table.name || Some(name) == alias.as_ref();
        names.iter().any(|name| name.as_ref().is_none_or(means))
    });
    references
        .into_iter()
        .map(|reference| reference.table)
        .collect()
}

fn references(list: Words<'_>) -> Option<Vec<Reference>> {
    let mut references = Vec::new();
    let mut groups = 0;
    let mut pending = list.list();
    while let Some(mut joined) = pending.pop() {
        let mut factor = joined.until(JOINS);
        if joined.take(JOINS) {
            pending.push(joined);
        }

        match factor.group() {
            Some(query) if query.is_at(&["SELECT", "WITH", "VALUES", "TABLE"]) => {}
            Some(_) if groups == MAX_GROUPS => return None,
            Some(group) => {
                groups += 1;
                pending.extend(group.list());
            }
            None => {
                let table = factor.table()?;
                if factor.take(&["PARTITION"]) {
                    factor.group();
                }
                factor.take(&["AS"]);
                let alias = factor.folded_name();
                references.push(Reference { table, alias });
            }
        }
    }
    Some(references)
}
