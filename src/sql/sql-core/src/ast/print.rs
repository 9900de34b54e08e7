//! Prints syntax trees as SQL that parses to the same trees.

use std::borrow::Cow;
use std::fmt::{self, Display, Formatter, from_fn};

use super::{
    Arithmetic, ColumnDefinition, ColumnRole, Comparison, ConnectorKind, CreateAs, CreateSource,
    Emit, Expr, ExprKind, Join, JoinKind, Name, OrderItem, Property, Query, Relation, Row,
    SelectItem, Show, SourceKind, Statement, TimeUnit, Window, WindowKind,
};
use crate::Value;
use crate::quoting::{quote_if_needed, quote_string};

fn joined<T: Display>(items: impl Iterator<Item = T> + Clone, separator: &str) -> impl Display {
    from_fn(move |f| {
        for (index, item) in items.clone().enumerate() {
            write!(f, "{}{item}", when(index > 0, separator))?;
        }
        Ok(())
    })
}

fn list<T: Display>(items: &[T]) -> impl Display {
    joined(items.iter(), ", ")
}

fn when(condition: bool, text: &str) -> &str {
    if condition { text } else { "" }
}

/// `prefix` and the item, if there is one.
fn optional(prefix: &str, item: Option<impl Display>) -> impl Display {
    from_fn(move |f| {
        item.as_ref()
            .map_or(Ok(()), |item| write!(f, "{prefix}{item}"))
    })
}

/// The items between `open` and `close`, if there are any.
fn enclosed<T: Display>(open: &str, items: &[T], close: &str) -> impl Display {
    from_fn(move |f| {
        if items.is_empty() {
            Ok(())
        } else {
            write!(f, "{open}{}{close}", list(items))
        }
    })
}

fn with(properties: &[Property]) -> impl Display {
    enclosed(" WITH (", properties, ")")
}

/// Prints a duration in the largest unit that divides it.
fn duration(millis: i64) -> String {
    let unit = TimeUnit::ALL
        .into_iter()
        .rfind(|unit| millis % unit.millis() == 0)
        .unwrap_or(TimeUnit::Milliseconds);
    format!("{} {}", millis / unit.millis(), unit.name())
}

fn literal(value: &Value) -> String {
    match value {
        Value::Null => "NULL".to_owned(),
        Value::String(text) => quote_string(text),
        Value::Double(number) => format!("{number:E}"),
        Value::Decimal(number) if number.scale() == 0 => format!("{number}."),
        _ => value.to_string(),
    }
}

impl Display for Name {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&quote_if_needed(&self.text))
    }
}

macro_rules! keywords {
    ($($ty:ident { $($variant:ident => $text:literal),* })*) => {$(
        impl Display for $ty {
            fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
                f.write_str(match self { $(Self::$variant => $text),* })
            }
        }
    )*};
}

keywords! {
    Arithmetic { Add => "+", Subtract => "-", Multiply => "*", Divide => "/", Remainder => "%" }
    Comparison {
        Equal => "=", NotEqual => "<>",
        Less => "<", LessOrEqual => "<=",
        Greater => ">", GreaterOrEqual => ">=",
        Distinct => "IS DISTINCT FROM", NotDistinct => "IS NOT DISTINCT FROM"
    }
    JoinKind {
        Inner => "INNER", Left => "LEFT OUTER", Right => "RIGHT OUTER", Full => "FULL OUTER"
    }
    Emit { Changes => "CHANGES", Final => "FINAL" }
    SourceKind { Stream => "STREAM", Table => "TABLE" }
    ConnectorKind { Source => "SOURCE", Sink => "SINK" }
}

impl Display for Expr {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.kind {
            ExprKind::Literal(value) => f.write_str(&literal(value)),
            ExprKind::Column {
                qualifier: Some(qualifier),
                name,
            } => write!(f, "{qualifier}.{name}"),
            ExprKind::Column {
                qualifier: None,
                name,
            } => name.fmt(f),
            ExprKind::Parameter(name) => f.write_str(&quote_if_needed(name)),
            ExprKind::Negate(operand) => {
                // Before a number, the sign would join the literal or start a comment.
                let operand = operand.to_string();
                let is_number =
                    operand.starts_with(|first: char| first.is_ascii_digit() || first == '-');
                write!(f, "(-{}{operand})", when(is_number, "+"))
            }
            ExprKind::Arithmetic { op, left, right } => write!(f, "({left} {op} {right})"),
            ExprKind::Compare { op, left, right } => write!(f, "({left} {op} {right})"),
            ExprKind::And(parts) => write!(f, "({})", joined(parts.iter(), " AND ")),
            ExprKind::Or(parts) => write!(f, "({})", joined(parts.iter(), " OR ")),
            ExprKind::Not(operand) => write!(f, "(NOT {operand})"),
            ExprKind::IsNull(operand) => write!(f, "({operand} IS NULL)"),
            ExprKind::Between { value, low, high } => {
                write!(f, "({value} BETWEEN {low} AND {high})")
            }
            ExprKind::In { value, list: items } => write!(f, "({value} IN ({}))", list(items)),
            ExprKind::Like {
                value,
                pattern,
                escape,
            } => {
                let escape = escape.map(|escape| quote_string(&escape.to_string()));
                write!(
                    f,
                    "({value} LIKE {pattern}{})",
                    optional(" ESCAPE ", escape)
                )
            }
            ExprKind::Case {
                operand,
                branches,
                otherwise,
            } => {
                write!(f, "CASE{}", optional(" ", operand.as_ref()))?;
                for (condition, result) in branches {
                    write!(f, " WHEN {condition} THEN {result}")?;
                }
                write!(f, "{} END", optional(" ELSE ", otherwise.as_ref()))
            }
            ExprKind::Cast { value, ty } => write!(f, "CAST({value} AS {ty:#})"),
            ExprKind::Subscript { base, index } => write!(f, "{base}[{index}]"),
            ExprKind::Field { base, field } => write!(f, "{base}->{field}"),
            ExprKind::Array(elements) => write!(f, "ARRAY[{}]", list(elements)),
            ExprKind::Map(entries) => {
                let entries = entries.iter().map(|(key, value)| format!("{key}:={value}"));
                write!(f, "MAP({})", joined(entries, ", "))
            }
            ExprKind::Struct(fields) => {
                let fields = fields
                    .iter()
                    .map(|(name, value)| format!("{name}:={value}"));
                write!(f, "STRUCT({})", joined(fields, ", "))
            }
            ExprKind::Call { name, arguments } => {
                let star = when(name == "COUNT" && arguments.is_empty(), "*");
                write!(f, "{}({star}{})", quote_if_needed(name), list(arguments))
            }
            ExprKind::Lambda { parameters, body } => {
                let parameters = parameters.iter().map(|name| quote_if_needed(name));
                write!(f, "({}) => {body}", joined(parameters, ", "))
            }
            ExprKind::Unit(unit) => f.write_str(unit.name()),
            ExprKind::Interval { amount, unit } => write!(f, "INTERVAL {amount} {}", unit.name()),
            ExprKind::AtTimeZone { value, zone } => {
                write!(f, "({value} AT TIME ZONE {})", quote_string(zone))
            }
        }
    }
}

impl Display for SelectItem {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Expr { expr, alias } => write!(f, "{expr}{}", optional(" AS ", alias.as_ref())),
            Self::All {
                qualifier: Some(qualifier),
                ..
            } => write!(f, "{qualifier}.*"),
            Self::All {
                qualifier: None, ..
            } => f.write_str("*"),
            Self::Fields(expr) => write!(f, "{expr}->*"),
        }
    }
}

impl Display for Relation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.name, optional(" AS ", self.alias.as_ref()))
    }
}

impl Display for Join {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} JOIN {}", self.kind, self.right)?;
        if let Some(within) = self.within {
            match (duration(within.before_ms), duration(within.after_ms)) {
                (before, after) if before == after => write!(f, " WITHIN {before}")?,
                (before, after) => write!(f, " WITHIN ({before}, {after})")?,
            }
            optional(" GRACE PERIOD ", within.grace_ms.map(duration)).fmt(f)?;
        }

        write!(f, " ON {}", self.on)
    }
}

impl Display for Window {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.kind {
            WindowKind::Tumbling { size_ms } => write!(f, "TUMBLING (SIZE {}", duration(size_ms))?,
            WindowKind::Hopping {
                size_ms,
                advance_ms,
            } => {
                write!(
                    f,
                    "HOPPING (SIZE {}, ADVANCE BY {}",
                    duration(size_ms),
                    duration(advance_ms)
                )?;
            }
            WindowKind::Session { gap_ms } => write!(f, "SESSION ({}", duration(gap_ms))?,
        }

        let retention = optional(", RETENTION ", self.retention_ms.map(duration));
        write!(
            f,
            "{retention}{})",
            optional(", GRACE PERIOD ", self.grace_ms.map(duration))
        )
    }
}

impl Display for OrderItem {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}{}{}",
            self.expr,
            when(self.descending, " DESC"),
            when(self.nulls_first, " NULLS FIRST")
        )
    }
}

impl Display for Query {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "SELECT {} FROM {}", list(&self.select), self.from)?;
        for join in &self.joins {
            write!(f, " {join}")?;
        }
        optional(" WINDOW ", self.window).fmt(f)?;
        optional(" WHERE ", self.filter.as_ref()).fmt(f)?;
        enclosed(" GROUP BY ", &self.group_by, "").fmt(f)?;
        enclosed(" PARTITION BY ", &self.partition_by, "").fmt(f)?;
        optional(" HAVING ", self.having.as_ref()).fmt(f)?;
        optional(" EMIT ", self.emit).fmt(f)?;
        enclosed(" ORDER BY ", &self.order_by, "").fmt(f)?;
        optional(" LIMIT ", self.limit).fmt(f)
    }
}

impl Display for Property {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match quote_if_needed(&self.name) {
            Cow::Borrowed(plain) => write!(f, "{plain}={}", literal(&self.value)),
            Cow::Owned(_) => write!(f, "{}={}", quote_string(&self.name), literal(&self.value)),
        }
    }
}

impl Display for ColumnDefinition {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:#}", self.name, self.ty)?;
        match &self.role {
            ColumnRole::Value => Ok(()),
            ColumnRole::Key => f.write_str(" KEY"),
            ColumnRole::PrimaryKey => f.write_str(" PRIMARY KEY"),
            ColumnRole::Headers => f.write_str(" HEADERS"),
            ColumnRole::Header(key) => write!(f, " HEADER({})", quote_string(key)),
        }
    }
}

/// What follows `CREATE` or `ASSERT`.
impl Display for CreateSource {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}{}{} ",
            when(self.or_replace, "OR REPLACE "),
            when(self.read_only, "SOURCE "),
            self.kind
        )?;

        let columns = enclosed(" (", &self.columns, ")");
        write!(
            f,
            "{}{}{columns}{}",
            when(self.if_not_exists, "IF NOT EXISTS "),
            self.name,
            with(&self.properties)
        )
    }
}

/// What follows `CREATE`.
impl Display for CreateAs {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let replace = when(self.or_replace, "OR REPLACE ");
        let condition = when(self.if_not_exists, "IF NOT EXISTS ");
        write!(
            f,
            "{replace}{} {condition}{}{} AS {}",
            self.kind,
            self.name,
            with(&self.properties),
            self.query
        )
    }
}

/// What follows `SHOW`.
impl Display for Show {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Sources { kind, extended } => write!(f, "{kind}S{}", when(extended, " EXTENDED")),
            Self::Topics { all, extended } => {
                write!(
                    f,
                    "{}TOPICS{}",
                    when(all, "ALL "),
                    when(extended, " EXTENDED")
                )
            }
            Self::Queries { extended } => write!(f, "QUERIES{}", when(extended, " EXTENDED")),
            Self::Connectors(Some(kind)) => write!(f, "{kind} CONNECTORS"),
            Self::Connectors(None) => f.write_str("CONNECTORS"),
            Self::ConnectorPlugins => f.write_str("CONNECTOR PLUGINS"),
            Self::Functions => f.write_str("FUNCTIONS"),
            Self::Types => f.write_str("TYPES"),
            Self::Variables => f.write_str("VARIABLES"),
            Self::Properties => f.write_str("PROPERTIES"),
        }
    }
}

fn row(row: &Row, keyword: &str) -> String {
    format!(
        "{}{} {keyword} ({})",
        row.target,
        enclosed(" (", &row.columns, ")"),
        list(&row.values)
    )
}

fn timeout(millis: &Option<i64>) -> impl Display {
    optional(" TIMEOUT ", millis.map(duration))
}

fn query_id(id: Option<&Name>) -> String {
    id.map_or_else(|| "ALL".to_owned(), Name::to_string)
}

/// Without the `;`. The settings of a connector are included, and may hold secrets.
impl Display for Statement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let if_exists_clause = |is_set: &bool| when(*is_set, "IF EXISTS ");
        let if_not_exists_clause = |is_set: &bool| when(*is_set, "IF NOT EXISTS ");
        let absent = |exists: &bool| when(!exists, "NOT EXISTS ");
        let quote = quote_string;

        match self {
            Self::Query(query) => query.fmt(f),
            Self::CreateSource(source) => write!(f, "CREATE {source}"),
            Self::CreateAs(source) => write!(f, "CREATE {source}"),
            Self::InsertInto {
                target,
                properties,
                query,
            } => {
                write!(f, "INSERT INTO {target}{} {query}", with(properties))
            }
            Self::InsertValues(values) => write!(f, "INSERT INTO {}", row(values, "VALUES")),
            Self::DropSource {
                kind,
                name,
                if_exists,
                delete_topic,
            } => {
                write!(
                    f,
                    "DROP {kind} {}{name}{}",
                    if_exists_clause(if_exists),
                    when(*delete_topic, " DELETE TOPIC")
                )
            }
            Self::AlterSource {
                kind,
                name,
                columns,
            } => {
                write!(
                    f,
                    "ALTER {kind} {name} ADD COLUMN {}",
                    joined(columns.iter(), ", ADD COLUMN ")
                )
            }
            Self::CreateConnector {
                kind,
                name,
                if_not_exists,
                properties,
            } => {
                write!(
                    f,
                    "CREATE {kind} CONNECTOR {}{name}{}",
                    if_not_exists_clause(if_not_exists),
                    with(properties)
                )
            }
            Self::DropConnector { name, if_exists } => {
                write!(f, "DROP CONNECTOR {}{name}", if_exists_clause(if_exists))
            }
            Self::CreateType {
                name,
                ty,
                if_not_exists,
            } => {
                let condition = if_not_exists_clause(if_not_exists);
                write!(f, "CREATE TYPE {condition}{name} AS {ty:#}")
            }
            Self::DropType { name, if_exists } => {
                write!(f, "DROP TYPE {}{name}", if_exists_clause(if_exists))
            }
            Self::Show(show) => write!(f, "SHOW {show}"),
            Self::Describe { name, extended } => {
                write!(f, "DESCRIBE {name}{}", when(*extended, " EXTENDED"))
            }
            Self::DescribeAll { kind, extended } => {
                write!(f, "DESCRIBE {kind}S{}", when(*extended, " EXTENDED"))
            }
            Self::DescribeFunction(name) => write!(f, "DESCRIBE FUNCTION {name}"),
            Self::DescribeConnector(name) => write!(f, "DESCRIBE CONNECTOR {name}"),
            Self::Explain { statement, .. } => write!(f, "EXPLAIN {statement}"),
            Self::ExplainQuery(id) => write!(f, "EXPLAIN {id}"),
            Self::Print {
                topic,
                from_beginning,
                interval,
                limit,
            } => {
                write!(
                    f,
                    "PRINT {}{}",
                    quote(topic),
                    when(*from_beginning, " FROM BEGINNING")
                )?;
                write!(
                    f,
                    "{}{}",
                    optional(" INTERVAL ", *interval),
                    optional(" LIMIT ", *limit)
                )
            }
            Self::Terminate(id) => write!(f, "TERMINATE {}", query_id(id.as_ref())),
            Self::Pause(id) => write!(f, "PAUSE {}", query_id(id.as_ref())),
            Self::Resume(id) => write!(f, "RESUME {}", query_id(id.as_ref())),
            Self::Set { name, value } => write!(f, "SET {}={}", quote(name), quote(value)),
            Self::Unset { name } => write!(f, "UNSET {}", quote(name)),
            Self::AlterSystem { name, value } => {
                write!(f, "ALTER SYSTEM {}={}", quote(name), quote(value))
            }
            Self::Define { name, value } => write!(f, "DEFINE {name}={}", quote(value)),
            Self::Undefine { name } => write!(f, "UNDEFINE {name}"),
            Self::AssertTopic {
                exists,
                topic,
                properties,
                timeout_ms: millis,
            } => {
                write!(
                    f,
                    "ASSERT {}TOPIC {}{}{}",
                    absent(exists),
                    quote(topic),
                    with(properties),
                    timeout(millis)
                )
            }
            Self::AssertSchema {
                exists,
                subject,
                id,
                timeout_ms,
            } => {
                let subject = optional(" SUBJECT ", subject.as_deref().map(quote));
                let id = optional(" ID ", *id);
                write!(
                    f,
                    "ASSERT {}SCHEMA{subject}{id}{}",
                    absent(exists),
                    timeout(timeout_ms)
                )
            }
            Self::AssertValues(values) => write!(f, "ASSERT VALUES {}", row(values, "VALUES")),
            Self::AssertTombstone(key) => write!(f, "ASSERT NULL VALUES {}", row(key, "KEY")),
            Self::AssertSource(source) => write!(f, "ASSERT {source}"),
            Self::RunScript(path) => write!(f, "RUN SCRIPT {}", quote(path)),
        }
    }
}
