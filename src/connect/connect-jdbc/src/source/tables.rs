//! Which tables a connector reads, and which of its tasks reads each. Pure.

use std::collections::BTreeMap;
use std::fmt;

use milena_connect_api::{Error, Result};
use milena_text::pattern::Pattern;

/// The kinds of tables, as JDBC names them.
pub const TABLE_TYPES: [&str; 5] = [
    "TABLE",
    "VIEW",
    "PARTITIONED TABLE",
    "MATERIALIZED VIEW",
    "FOREIGN TABLE",
];

#[derive(Clone, PartialEq, Debug)]
pub struct Table {
    /// The database of the connection; empty if the URL of MySQL names none.
    pub database: String,
    /// The schema in Postgres, or the database in MySQL.
    pub schema: String,
    pub name: String,
    /// One of `TABLE_TYPES`.
    pub kind: String,
    /// Whether it is in another database of MySQL than the one in the URL.
    pub is_elsewhere: bool,
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.schema, self.name)
    }
}

impl Table {
    /// `schema.table` and `database.schema.table`.
    pub fn full_names(&self) -> [String; 2] {
        [self.to_string(), format!("{}.{self}", self.database)]
    }

    pub fn matches(&self, pattern: &Pattern) -> Result<bool> {
        let [short, long] = self.full_names();
        Ok(matches(pattern, &short)? || matches(pattern, &long)?)
    }
}

fn matches(pattern: &Pattern, text: &str) -> Result<bool> {
    pattern
        .matches(text)
        .map_err(|error| Error::Fatal(error.to_string()))
}

pub struct Filter {
    pub types: Vec<&'static str>,
    pub schemas: Option<Pattern>,
    pub names: Vec<String>,
    pub excluded_names: Vec<String>,
    pub patterns: Vec<Pattern>,
    pub excluded_patterns: Vec<Pattern>,
}

impl Filter {
    /// The tables to read. Fails if two of them would share a topic.
    pub fn select(&self, all: Vec<Table>) -> Result<Vec<Table>> {
        let mut selected: BTreeMap<String, Table> = BTreeMap::new();
        for table in all {
            if !self.includes(&table)? {
                continue;
            }
            if let Some(other) = selected.get(&table.name) {
                return Err(Error::Fatal(format!(
                    "The tables {other} and {table} would share a topic; name one of them with its \
                     schema in table.whitelist"
                )));
            }
            selected.insert(table.name.clone(), table);
        }
        Ok(selected.into_values().collect())
    }

    /// The names in `table.whitelist` that none of `selected` has.
    pub fn missing(&self, selected: &[Table]) -> Vec<&str> {
        let is_found = |name: &str| selected.iter().any(|table| self.is_named(table, name));
        self.names
            .iter()
            .map(String::as_str)
            .filter(|name| !is_found(name))
            .collect()
    }

    /// The task that reads a table. Tasks list the tables at different times, so the answer must not
    /// depend on which other tables exist.
    pub fn task_of(&self, table: &Table, tasks: usize) -> usize {
        let listed = self
            .names
            .iter()
            .position(|name| self.is_named(table, name));
        let byte_sum = table.name.bytes().map(usize::from).sum();
        listed.unwrap_or(byte_sum) % tasks
    }

    fn includes(&self, table: &Table) -> Result<bool> {
        let is_listed = |names: &[String]| names.iter().any(|name| self.is_named(table, name));
        if !self.types.contains(&table.kind.as_str()) || is_listed(&self.excluded_names) {
            return Ok(false);
        }
        if let Some(schemas) = &self.schemas
            && !matches(schemas, &table.schema)?
        {
            return Ok(false);
        }

        for pattern in &self.excluded_patterns {
            if table.matches(pattern)? {
                return Ok(false);
            }
        }
        for pattern in &self.patterns {
            if table.matches(pattern)? {
                return Ok(true);
            }
        }

        if self.names.is_empty() && self.patterns.is_empty() {
            Ok(self.is_in_scope(table))
        } else {
            Ok(is_listed(&self.names))
        }
    }

    fn is_named(&self, table: &Table, name: &str) -> bool {
        if name == table.name {
            return self.is_in_scope(table);
        }
        name.ends_with(&table.name) && table.full_names().iter().any(|full| full == name)
    }

    /// Another database of MySQL is read only if the configuration names it.
    fn is_in_scope(&self, table: &Table) -> bool {
        !table.is_elsewhere || self.schemas.is_some()
    }
}
