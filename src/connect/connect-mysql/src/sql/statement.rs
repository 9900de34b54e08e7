//! What a statement in the log does.

use super::alter::Alteration;
use super::clauses::index_parts;
use super::declaration::{Declaration, Index};
use super::tokens::{ANSI_QUOTES, Session, tokens};
use super::words::Words;
use super::writes;
use crate::definition::TableName;

const CONDITION: &[&str] = &["IF", "NOT", "EXISTS"];

/// A table, or a whole database.
#[derive(Clone, PartialEq, Debug)]
pub struct Name {
    pub database: String,
    pub table: Option<String>,
}

#[derive(Clone, PartialEq, Debug)]
pub enum Statement {
    Begin,
    Commit,
    /// Undoes rows that the log has before it. `is_end` is false for a savepoint.
    Rollback {
        is_end: bool,
    },
    /// A change of rows that the log has only as SQL. A database stands for any of its tables.
    Write {
        targets: Vec<Name>,
        changes: Vec<Change>,
    },
    Truncate(TableName),
    /// A change of a database, table, view or index. Of several tables, `name` is the first.
    Schema {
        name: Name,
        changes: Vec<Change>,
    },
    /// Anything else, such as a change of users. Its text may hold secrets.
    Other,
}

#[derive(Clone, PartialEq, Debug)]
pub enum Change {
    Create {
        table: TableName,
        content: Content,
        /// The server logs `IF NOT EXISTS` also when it does nothing.
        may_exist: bool,
    },
    /// With `None` if the clauses cannot be followed.
    Alter(TableName, Option<Box<Alteration>>),
    Rename {
        old: TableName,
        new: TableName,
    },
    Drop(TableName),
    DropDatabase(String),
}

#[derive(Clone, PartialEq, Debug)]
pub enum Content {
    Declared(Declaration),
    Like(TableName),
    Unknown,
}

impl From<TableName> for Name {
    fn from(table: TableName) -> Name {
        Name {
            database: table.database,
            table: Some(table.name),
        }
    }
}

impl Name {
    pub fn as_table(&self) -> Option<TableName> {
        Some(TableName::new(&self.database, self.table.as_ref()?))
    }

    fn of_database(database: String) -> Name {
        Name {
            database,
            table: None,
        }
    }
}

impl Statement {
    pub fn parse(text: &str, session: &Session) -> Statement {
        // In every mode, the server writes its strings with single quotes and escapes.
        let sql_mode = if session.is_generated {
            ANSI_QUOTES
        } else {
            session.sql_mode
        };
        let (tokens, is_whole) = tokens(text, sql_mode);
        let words = Words {
            tokens: &tokens,
            session,
        };
        let mut statement = statement(words).unwrap_or(Statement::Other);

        let may_mean_other_table = session.may_use_temporary_table && !session.is_generated;
        if (!is_whole || may_mean_other_table)
            && let Statement::Schema { changes, .. } = &mut statement
        {
            for change in changes {
                match change {
                    Change::Create { content, .. } => *content = Content::Unknown,
                    Change::Alter(_, alteration) => *alteration = None,
                    _ => {}
                }
            }
        }
        statement
    }

    /// What it does to the definitions of tables, in order.
    pub fn changes(&self) -> &[Change] {
        match self {
            Statement::Write { changes, .. } | Statement::Schema { changes, .. } => changes,
            _ => &[],
        }
    }

    /// The table that a `CREATE TABLE` declares.
    pub fn declaration(&self) -> Option<&Declaration> {
        match self.changes() {
            [
                Change::Create {
                    content: Content::Declared(declaration),
                    ..
                },
            ] => Some(declaration),
            _ => None,
        }
    }

    fn schema(name: impl Into<Name>, changes: Vec<Change>) -> Statement {
        Statement::Schema {
            name: name.into(),
            changes,
        }
    }

    fn write(targets: Vec<Name>) -> Statement {
        Statement::Write {
            targets,
            changes: Vec::new(),
        }
    }
}

fn statement(whole: Words<'_>) -> Option<Statement> {
    let mut words = whole;
    Some(match words.keyword().as_str() {
        "BEGIN" => Statement::Begin,
        "COMMIT" => Statement::Commit,
        "ROLLBACK" => Statement::Rollback {
            is_end: words.is_empty(),
        },
        "XA" if words.is_at(&["START"]) => Statement::Begin,
        "XA" if words.is_at(&["ROLLBACK"]) => Statement::Rollback { is_end: true },
        "INSERT" | "REPLACE" | "UPDATE" | "DELETE" | "WITH" | "LOAD" => {
            match writes::targets(whole) {
                Some(tables) if !tables.is_empty() => {
                    Statement::write(tables.into_iter().map(Name::from).collect())
                }
                _ => Statement::write(vec![Name::of_database(words.session.database.clone())]),
            }
        }
        // The server logs the call of a stored function that writes as a SELECT.
        "SELECT" => Statement::write(vec![Name::of_database(words.table()?.database)]),
        "TRUNCATE" => {
            words.take(&["TABLE"]);
            Statement::Truncate(words.table()?)
        }
        "RENAME" if words.take(&["TABLE", "TABLES"]) => rename_tables(words)?,
        verb @ ("CREATE" | "ALTER" | "DROP") => schema_change(verb, words)?,
        _ => Statement::Other,
    })
}

fn schema_change(verb: &str, mut words: Words<'_>) -> Option<Statement> {
    let is_unique = words.take(&["UNIQUE"]);
    words.skip(&["OR", "REPLACE", "FULLTEXT", "SPATIAL"]);
    let object = words.keyword();
    let has_condition = words.is_at(&["IF"]);
    words.skip(CONDITION);

    match (verb, object.as_str()) {
        ("CREATE", "TABLE") => create_table(words, has_condition),
        ("ALTER", "TABLE") => alter_table(words),
        ("DROP", "TABLE" | "TABLES") => {
            let tables: Vec<TableName> = words.list().iter_mut().filter_map(Words::table).collect();
            let first = tables.first()?.clone();
            Some(Statement::schema(
                first,
                tables.into_iter().map(Change::Drop).collect(),
            ))
        }
        (_, "INDEX") => index(words, is_unique),
        (_, "VIEW") => Some(Statement::schema(words.table()?, Vec::new())),
        // The server logs a view with its algorithm and its definer first.
        (_, "ALGORITHM") => {
            words.until(&["VIEW"]);
            words.keyword();
            Some(Statement::schema(words.table()?, Vec::new()))
        }
        (_, "DATABASE" | "SCHEMA") => {
            let options = ["DEFAULT", "CHARACTER", "CHARSET", "COLLATE", "READ"];
            let database = if verb == "ALTER" && words.is_at(&options) {
                words.session.database.clone()
            } else {
                words.folded_name()?
            };
            let change = (verb == "DROP").then(|| Change::DropDatabase(database.clone()));
            Some(Statement::schema(
                Name::of_database(database),
                Vec::from_iter(change),
            ))
        }
        _ => None,
    }
}

fn create_table(mut words: Words<'_>, may_exist: bool) -> Option<Statement> {
    let table = words.table()?;
    let name = Name::from(table.clone());
    let changes = |content| {
        vec![Change::Create {
            table,
            content,
            may_exist,
        }]
    };

    // A session that logs rows has a CREATE TABLE ... SELECT logged without its query.
    if has_query(words) {
        return Some(Statement::Write {
            targets: vec![name],
            changes: changes(Content::Unknown),
        });
    }

    let content = content(words.group().unwrap_or(words));
    Some(Statement::schema(
        name,
        changes(content.unwrap_or(Content::Unknown)),
    ))
}

fn has_query(mut words: Words<'_>) -> bool {
    while !words.is_empty() {
        // A query may stand in any number of parentheses.
        let mut inside = words;
        while inside.take_sign('(') {}
        if inside.is_at(&["SELECT", "WITH", "TABLE", "VALUES"]) {
            return true;
        }
        words.keyword();
    }
    false
}

fn content(mut words: Words<'_>) -> Option<Content> {
    if words.take(&["LIKE"]) {
        return words.table().map(Content::Like);
    }

    let mut alteration = Alteration::default();
    alteration.read_elements(words)?;
    alteration
        .apply(&Declaration::default())
        .map(Content::Declared)
}

fn alter_table(mut words: Words<'_>) -> Option<Statement> {
    let table = words.table()?;

    let mut alteration = Box::<Alteration>::default();
    let mut is_understood = true;
    let mut new_name = None;
    for clause in words.list() {
        let mut rest = clause;
        if rest.take(&["RENAME"]) && !rest.is_at(&["COLUMN", "INDEX", "KEY"]) {
            rest.take(&["TO", "AS"]);
            rest.take_sign('=');
            new_name = rest.table();
        } else {
            is_understood &= alteration.read_clause(clause).is_some();
        }
    }

    let mut changes = vec![Change::Alter(
        table.clone(),
        is_understood.then_some(alteration),
    )];
    if let Some(new) = new_name {
        changes.push(Change::Rename {
            old: table.clone(),
            new,
        });
    }
    Some(Statement::schema(table, changes))
}

fn rename_tables(words: Words<'_>) -> Option<Statement> {
    let mut first = None;
    let mut changes = Vec::new();
    for mut pair in words.list() {
        let old = pair.table()?;
        pair.take(&["TO"]);
        let new = pair.table()?;

        first.get_or_insert_with(|| new.clone());
        changes.push(Change::Rename { old, new });
    }
    Some(Statement::schema(first?, changes))
}

/// `CREATE INDEX` has a list of columns after its table, and `DROP INDEX` has none.
fn index(mut words: Words<'_>, is_unique: bool) -> Option<Statement> {
    let name = words.name()?;
    words.until(&["ON"]);
    words.keyword();
    let table = words.table()?;

    let mut alteration = Box::<Alteration>::default();
    match words.group().map(index_parts) {
        Some(parts) => alteration.indexes.push(Index {
            name,
            is_unique,
            parts,
        }),
        None => alteration.dropped_indexes.push(name),
    }
    Some(Statement::schema(
        table.clone(),
        vec![Change::Alter(table, Some(alteration))],
    ))
}
