//! The statement of a poll.
//!
//! Confluent's source appends its condition and the suffix to the user's query, and users rely on
//! that. This source also allows a query with its own `WHERE`, which must be nested. Only the server
//! can tell which of the forms is valid SQL, so a task asks it before the first poll.

use milena_connect_api::{Error, Result};

use super::column::Column;
use super::cursor::{Cursor, arguments};
use super::marks;
use super::position::Position;
use super::session::{Parsed, Session};
use super::settings::{Mode, Settings};
use super::tables::Table;
use crate::time::Moment;

pub enum Query {
    /// The clauses of the cursor go between the two parts.
    Open { select: String, suffix: String },
    /// The text around the user's own parameters. In Confluent's source, a comment at its end hides
    /// the appended condition, so that these parameters get the position.
    Parameterized(Vec<String>),
}

impl Query {
    /// The statement for a table or for the user's query, and its columns. It reads no row.
    pub async fn find(
        session: &mut Box<dyn Session>,
        table: Option<&Table>,
        settings: &Settings,
    ) -> Result<(Query, Vec<Column>)> {
        let vendor = settings.vendor;
        if let Some(table) = table {
            let select = format!(
                "SELECT * FROM {}.{}",
                vendor.quote(&table.schema),
                vendor.quote(&table.name)
            );
            let columns = session.describe(&select).await?;
            return Ok((Query::open(&select, settings), columns));
        }

        let mut refusals = Vec::new();
        for form in Query::forms(settings) {
            match form.try_out(session.as_mut(), settings).await? {
                Ok(columns) => return Ok((form, columns)),
                Err(refusal) => refusals.push(refusal),
            }
        }

        // A missing table may appear later, whatever is wrong with the other forms.
        let retriable = refusals
            .iter()
            .position(|error| matches!(error, Error::Retriable(_)));
        Err(refusals.swap_remove(retriable.unwrap_or(0)))
    }

    /// The statement for the rows after `position`. `now` is given if the mode follows time.
    pub fn sql(
        &self,
        cursor: &Cursor,
        position: Position,
        now: Option<Moment>,
        settings: &Settings,
    ) -> String {
        match self {
            Query::Open { select, suffix } => {
                // The line break ends a comment.
                let clauses = cursor.clauses(position, now, settings);
                format!("{select}\n{clauses} {suffix}")
            }
            Query::Parameterized(parts) => {
                let mut sql = parts[0].clone();
                for (argument, part) in arguments(position, now, settings).iter().zip(&parts[1..]) {
                    sql += argument;
                    sql += part;
                }
                sql
            }
        }
    }

    /// A single question mark stays: in Postgres it is an operator.
    fn open(select: &str, settings: &Settings) -> Query {
        let unescaped = |sql| marks::split(sql, settings.vendor).join("?");
        Query::Open {
            select: unescaped(select),
            suffix: unescaped(&settings.suffix),
        }
    }

    /// The forms of the user's query, the best one first.
    fn forms(settings: &Settings) -> Vec<Query> {
        let text = settings.query.as_deref().unwrap_or("");
        let appended = Query::open(text, settings);
        let nested = Query::open(&format!("SELECT * FROM ({text}\n) AS query"), settings);

        let parameter_count = match settings.mode {
            Mode::Bulk => return vec![appended, nested],
            Mode::Incrementing => 1,
            Mode::Timestamp => 2,
            Mode::Both => 4,
        };
        let parts = marks::split(&format!("{text} {}", settings.suffix), settings.vendor);
        if parts.len() == parameter_count + 1 {
            vec![Query::Parameterized(parts), nested, appended]
        } else {
            vec![nested, appended]
        }
    }

    async fn try_out(&self, session: &mut dyn Session, settings: &Settings) -> Result<Parsed> {
        // The clauses depend on the columns. The suffix may need the clauses before it, or it may
        // close a parenthesis of the query.
        let mut cursor = Cursor::default();
        if let Query::Open { select, suffix } = self {
            let mut parsed = session.parse(select).await?;
            if parsed.is_err() && !suffix.is_empty() {
                parsed = session.parse(&format!("{select}\n{suffix}")).await?;
            }
            match parsed.and_then(|columns| Cursor::new(None, &columns, settings)) {
                Ok(found) => cursor = found,
                Err(refusal) => return Ok(Err(refusal)),
            }
        }

        let now = settings
            .mode
            .follows_time()
            .then(|| settings.mapping.zone.at(0));
        let sql = self.sql(&cursor, Position::default(), now, settings);
        match session.parse(&sql).await? {
            Ok(columns) if columns.is_empty() => {
                Err(Error::Fatal("The query returns no columns".to_owned()))
            }
            parsed => Ok(parsed),
        }
    }
}
