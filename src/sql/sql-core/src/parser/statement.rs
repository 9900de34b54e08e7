//! The grammar of statements.

use super::cursor::{Parser, Result, check_unique};
use super::lexer::Kind;
use super::types::simple_type;
use crate::SqlError;
use crate::ast::{
    ColumnDefinition, ColumnRole, ConnectorKind, CreateAs, CreateSource, Name, Properties,
    Property, Row, Show, SourceKind, Statement,
};

const SOURCE_KINDS: [(&str, SourceKind); 2] =
    [("STREAM", SourceKind::Stream), ("TABLE", SourceKind::Table)];
const SOURCE_LISTS: [(&str, SourceKind); 2] = [
    ("STREAMS", SourceKind::Stream),
    ("TABLES", SourceKind::Table),
];
const DIRECTIONS: [(&str, ConnectorKind); 2] = [
    ("SOURCE", ConnectorKind::Source),
    ("SINK", ConnectorKind::Sink),
];

type Rule<'a> = fn(&mut Parser<'a>) -> Result<Statement>;

impl<'a> Parser<'a> {
    pub fn statement(&mut self) -> Result<Statement> {
        if self.sees("SELECT") {
            return self.query().map(Statement::Query);
        }

        let rules: [(&str, Rule<'a>); 18] = [
            ("CREATE", Self::create),
            ("INSERT", Self::insert),
            ("DROP", Self::drop),
            ("ALTER", Self::alter),
            ("SHOW", |parser| parser.show().map(Statement::Show)),
            ("LIST", |parser| parser.show().map(Statement::Show)),
            ("DESCRIBE", Self::describe),
            ("EXPLAIN", Self::explain),
            ("PRINT", Self::print),
            ("TERMINATE", |parser| {
                parser.query_id().map(Statement::Terminate)
            }),
            ("PAUSE", |parser| parser.query_id().map(Statement::Pause)),
            ("RESUME", |parser| parser.query_id().map(Statement::Resume)),
            ("SET", |parser| {
                Ok(Statement::Set {
                    name: parser.string()?,
                    value: parser.assigned()?,
                })
            }),
            ("UNSET", |parser| {
                Ok(Statement::Unset {
                    name: parser.string()?,
                })
            }),
            ("DEFINE", |parser| {
                Ok(Statement::Define {
                    name: parser.variable()?,
                    value: parser.assigned()?,
                })
            }),
            ("UNDEFINE", |parser| {
                Ok(Statement::Undefine {
                    name: parser.variable()?,
                })
            }),
            ("ASSERT", Self::assert),
            ("RUN", |parser| {
                parser.expect("SCRIPT")?;
                parser.string().map(Statement::RunScript)
            }),
        ];
        let rule = self.choice(&rules).ok_or_else(|| self.unexpected())?;
        rule(self)
    }

    fn assigned(&mut self) -> Result<String> {
        self.expect("=")?;
        self.string()
    }

    fn variable(&mut self) -> Result<String> {
        if self.peek().kind == Kind::Word {
            Ok(self.any_name()?.written)
        } else {
            Err(self.missing("a name"))
        }
    }

    fn query_id(&mut self) -> Result<Option<Name>> {
        if self.eat("ALL") {
            Ok(None)
        } else {
            self.resource_name().map(Some)
        }
    }

    fn source_kind(&mut self) -> Result<SourceKind> {
        self.choice(&SOURCE_KINDS).ok_or_else(|| self.unexpected())
    }

    /// `IF EXISTS` or `IF NOT EXISTS`; alone, IF is a name.
    fn condition(&mut self, phrase: &'static str) -> Result<bool> {
        Ok((self.ahead(1).is("NOT") || self.ahead(1).is("EXISTS")) && self.phrase(phrase)?)
    }

    fn create(&mut self) -> Result<Statement> {
        let or_replace = self.phrase("OR REPLACE")?;
        if !or_replace && self.eat("TYPE") {
            return self.create_type();
        }

        // `SOURCE` starts a connector, or a read-only stream or table. `OR REPLACE` is not for
        // connectors.
        let directions = if or_replace {
            &DIRECTIONS[..1]
        } else {
            &DIRECTIONS
        };
        let direction = self.choice(directions);
        if let Some(kind) = direction
            && (kind == ConnectorKind::Sink || (!or_replace && self.sees("CONNECTOR")))
        {
            return self.create_connector(kind);
        }

        let kind = self.source_kind()?;
        let if_not_exists = self.condition("IF NOT EXISTS")?;
        let name = self.name()?;
        let read_only = direction.is_some();
        let columns = self.columns()?;
        let properties = self.properties()?;

        if !read_only && columns.is_empty() && self.eat("AS") {
            let query = self.query()?;
            return Ok(Statement::CreateAs(CreateAs {
                kind,
                name,
                or_replace,
                if_not_exists,
                properties,
                query,
            }));
        }

        let source = CreateSource {
            kind,
            name,
            or_replace,
            if_not_exists,
            read_only,
            columns,
            properties,
        };
        Ok(Statement::CreateSource(source))
    }

    fn create_connector(&mut self, kind: ConnectorKind) -> Result<Statement> {
        self.expect("CONNECTOR")?;
        let if_not_exists = self.condition("IF NOT EXISTS")?;
        let name = self.resource_name()?;
        if !self.sees("WITH") {
            return Err(self.unexpected());
        }

        Ok(Statement::CreateConnector {
            kind,
            name,
            if_not_exists,
            properties: self.properties()?,
        })
    }

    fn create_type(&mut self) -> Result<Statement> {
        let if_not_exists = self.condition("IF NOT EXISTS")?;
        let name = self.name()?;
        if simple_type(&name.text).is_some()
            || ["ARRAY", "MAP", "STRUCT", "DECIMAL"].contains(&name.text.as_str())
        {
            return Err(SqlError::new(
                name.at,
                format!("{} is a built-in type.", name.text),
            ));
        }

        self.expect("AS")?;
        Ok(Statement::CreateType {
            name,
            ty: self.sql_type()?,
            if_not_exists,
        })
    }

    fn columns(&mut self) -> Result<Vec<ColumnDefinition>> {
        if !self.eat("(") {
            return Ok(Vec::new());
        }

        let columns = self.list(|parser| {
            Ok(ColumnDefinition {
                name: parser.name()?,
                ty: parser.sql_type()?,
                role: parser.column_role()?,
            })
        })?;

        self.expect(")")?;
        check_unique(
            "column",
            columns
                .iter()
                .map(|column| (column.name.text.as_str(), column.name.at)),
        )?;
        Ok(columns)
    }

    fn column_role(&mut self) -> Result<ColumnRole> {
        Ok(if self.eat("KEY") {
            ColumnRole::Key
        } else if self.phrase("PRIMARY KEY")? {
            ColumnRole::PrimaryKey
        } else if self.eat("HEADERS") {
            ColumnRole::Headers
        } else if self.eat("HEADER") {
            self.expect("(")?;
            let key = self.string()?;
            self.expect(")")?;
            ColumnRole::Header(key)
        } else {
            ColumnRole::Value
        })
    }

    fn properties(&mut self) -> Result<Properties> {
        if !self.eat("WITH") {
            return Ok(Vec::new());
        }

        self.expect("(")?;
        let properties = self.list(|parser| {
            let at = parser.at();
            let name = if parser.peek().kind == Kind::String {
                parser.string()?
            } else {
                parser.any_name()?.text
            };
            parser.expect("=")?;

            // The word is not repeated, since it may be a password in the wrong quotes.
            let wrong = SqlError::new(
                parser.at(),
                "A property is a string in single quotes, a number or a boolean.",
            );
            Ok(Property {
                name,
                value: parser.literal()?.ok_or(wrong)?,
                at,
            })
        })?;

        self.expect(")")?;
        check_unique(
            "property",
            properties
                .iter()
                .map(|property| (property.name.as_str(), property.at)),
        )?;
        Ok(properties)
    }

    fn insert(&mut self) -> Result<Statement> {
        self.expect("INTO")?;
        let target = self.name()?;
        if self.sees("(") || self.sees("VALUES") {
            return self.row(target, "VALUES").map(Statement::InsertValues);
        }

        Ok(Statement::InsertInto {
            target,
            properties: self.properties()?,
            query: self.query()?,
        })
    }

    fn row(&mut self, target: Name, keyword: &'static str) -> Result<Row> {
        let columns = if self.eat("(") {
            self.list_until(")", Self::name)?
        } else {
            Vec::new()
        };
        check_unique(
            "column",
            columns.iter().map(|name| (name.text.as_str(), name.at)),
        )?;
        self.expect(keyword)?;
        let at = self.at();
        self.expect("(")?;

        let values = self.list_until(")", Self::expression)?;
        if !columns.is_empty() && columns.len() != values.len() {
            let named = columns.len();
            let given = values.len();
            return Err(SqlError::new(
                at,
                format!("The numbers of columns ({named}) and values ({given}) differ."),
            ));
        }

        Ok(Row {
            target,
            columns,
            values,
        })
    }

    fn drop(&mut self) -> Result<Statement> {
        if let Some(kind) = self.choice(&SOURCE_KINDS) {
            let if_exists = self.condition("IF EXISTS")?;
            let name = self.name()?;
            Ok(Statement::DropSource {
                kind,
                name,
                if_exists,
                delete_topic: self.phrase("DELETE TOPIC")?,
            })
        } else if self.eat("CONNECTOR") {
            Ok(Statement::DropConnector {
                if_exists: self.condition("IF EXISTS")?,
                name: self.resource_name()?,
            })
        } else {
            self.expect("TYPE")?;
            Ok(Statement::DropType {
                if_exists: self.condition("IF EXISTS")?,
                name: self.name()?,
            })
        }
    }

    fn alter(&mut self) -> Result<Statement> {
        if self.eat("SYSTEM") {
            return Ok(Statement::AlterSystem {
                name: self.string()?,
                value: self.assigned()?,
            });
        }

        let kind = self.source_kind()?;
        let name = self.name()?;
        let columns = self.list(|parser| {
            parser.expect("ADD")?;
            parser.eat("COLUMN");
            Ok(ColumnDefinition {
                name: parser.name()?,
                ty: parser.sql_type()?,
                role: ColumnRole::Value,
            })
        })?;

        check_unique(
            "column",
            columns
                .iter()
                .map(|column| (column.name.text.as_str(), column.name.at)),
        )?;
        Ok(Statement::AlterSource {
            kind,
            name,
            columns,
        })
    }

    fn show(&mut self) -> Result<Show> {
        let simple = [
            ("FUNCTIONS", Show::Functions),
            ("TYPES", Show::Types),
            ("VARIABLES", Show::Variables),
            ("PROPERTIES", Show::Properties),
            ("CONNECTORS", Show::Connectors(None)),
        ];

        if let Some(kind) = self.choice(&SOURCE_LISTS) {
            Ok(Show::Sources {
                kind,
                extended: self.eat("EXTENDED"),
            })
        } else if self.eat("TOPICS") {
            Ok(Show::Topics {
                all: false,
                extended: self.eat("EXTENDED"),
            })
        } else if self.phrase("ALL TOPICS")? {
            Ok(Show::Topics {
                all: true,
                extended: self.eat("EXTENDED"),
            })
        } else if self.eat("QUERIES") {
            Ok(Show::Queries {
                extended: self.eat("EXTENDED"),
            })
        } else if let Some(show) = self.choice(&simple) {
            Ok(show)
        } else if self.phrase("CONNECTOR PLUGINS")? {
            Ok(Show::ConnectorPlugins)
        } else {
            let kind = self.choice(&DIRECTIONS).ok_or_else(|| self.unexpected())?;
            self.expect("CONNECTORS")?;
            Ok(Show::Connectors(Some(kind)))
        }
    }

    fn describe(&mut self) -> Result<Statement> {
        // Without a name after them, `FUNCTION`, `CONNECTOR` and `EXTENDED` are names themselves.
        let has_name = !self.is_at_end(1) && !self.ahead(1).is("EXTENDED");
        if let Some(kind) = self.choice(&SOURCE_LISTS) {
            Ok(Statement::DescribeAll {
                kind,
                extended: self.eat("EXTENDED"),
            })
        } else if has_name && self.eat("FUNCTION") {
            self.any_name().map(Statement::DescribeFunction)
        } else if has_name && self.eat("CONNECTOR") {
            self.resource_name().map(Statement::DescribeConnector)
        } else {
            // Older scripts have EXTENDED before the name.
            let is_extended_first = has_name && self.eat("EXTENDED");
            let name = self.resource_name()?;
            Ok(Statement::Describe {
                name,
                extended: is_extended_first || self.eat("EXTENDED"),
            })
        }
    }

    fn explain(&mut self) -> Result<Statement> {
        // The id of a query is a single token, or a name with a dash.
        if self.is_at_end(1) || (self.is_name(0) && self.ahead(1).is("-")) {
            return self.resource_name().map(Statement::ExplainQuery);
        }
        if self.peek().is("EXPLAIN") {
            return Err(SqlError::new(self.at(), "EXPLAIN cannot be explained."));
        }

        let text = self.source[self.peek().span.start..].to_owned();
        Ok(Statement::Explain {
            statement: self.statement()?.into(),
            text,
        })
    }

    fn print(&mut self) -> Result<Statement> {
        let topic = self.resource_name()?.written;
        let from_beginning = self.phrase("FROM BEGINNING")?;
        let at = self.at();
        let interval = if self.eat("INTERVAL") || self.eat("SAMPLE") {
            Some(self.count()?)
        } else {
            None
        };
        if interval == Some(0) {
            return Err(SqlError::new(at, "The interval must be positive."));
        }

        Ok(Statement::Print {
            topic,
            from_beginning,
            interval,
            limit: self.clause("LIMIT", Self::count)?,
        })
    }

    fn assert(&mut self) -> Result<Statement> {
        let exists = !self.phrase("NOT EXISTS")?;
        if self.eat("TOPIC") {
            let topic = self.resource_name()?.written;
            let properties = self.properties()?;
            let timeout_ms = self.clause("TIMEOUT", Self::duration)?;
            Ok(Statement::AssertTopic {
                exists,
                topic,
                properties,
                timeout_ms,
            })
        } else if self.eat("SCHEMA") {
            let subject = self
                .clause("SUBJECT", Self::resource_name)?
                .map(|name| name.written);
            let id = self.clause("ID", Self::count)?;
            if subject.is_none() && id.is_none() {
                return Err(self.unexpected());
            }

            Ok(Statement::AssertSchema {
                exists,
                subject,
                id,
                timeout_ms: self.clause("TIMEOUT", Self::duration)?,
            })
        } else if !exists {
            Err(self.unexpected())
        } else if self.eat("VALUES") {
            let target = self.name()?;
            self.row(target, "VALUES").map(Statement::AssertValues)
        } else if self.phrase("NULL VALUES")? {
            let target = self.name()?;
            self.row(target, "KEY").map(Statement::AssertTombstone)
        } else {
            Ok(Statement::AssertSource(CreateSource {
                kind: self.source_kind()?,
                name: self.name()?,
                columns: self.columns()?,
                properties: self.properties()?,
                or_replace: false,
                if_not_exists: false,
                read_only: false,
            }))
        }
    }
}
