//! Runs a statement of the SQL editor on a server with ksqlDB's REST API.

use std::time::Duration;

use milena_http::{HttpClient, Method, StatusCode};
use milena_sql_core::ast::Statement;
use milena_sql_core::{Context, parse};
use milena_text::json::{Json as Exact, Syntax};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::call::Call;
use crate::companions::{self, Companion, items};
use crate::error::{Error, Result};
use crate::{records, secrets};

const QUERY_TARGET: &str = "/query-stream?warnings=true";
const ROW_DEPTH_MAX: usize = 256;
const ROWS_MAX: usize = 1000;
const RESULT_BYTES_MAX: usize = 8 << 20;
const QUERY_TIME_MAX: Duration = Duration::from_secs(20);
/// How long the rows of a query without an end are collected.
const PUSH_TIME: Duration = Duration::from_secs(3);
/// JavaScript rounds larger integers.
const EXACT_INTEGER_MAX: u64 = 1 << 53;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    statement: String,
    #[serde(default)]
    from_beginning: bool,
    /// Whether `SELECT *` shows the rows inside the records of Connect.
    #[serde(default)]
    rows: bool,
}

#[derive(PartialEq, Eq, Debug)]
enum Kind {
    Query,
    Description,
    /// Everything that is not known to change nothing.
    Change,
}

/// The answer is JSON text, because a [`Json`] would round the numbers in rows.
pub async fn run(call: &Call<'_>) -> Result<String> {
    let body: Body = call.body()?;
    let text = trim(&body.statement);
    if text.is_empty() {
        return Err(Error::invalid("The statement is empty."));
    }

    let kind = kind_of(text);
    if kind == Kind::Change {
        call.require_changes()?;
    }

    // A comment at the end must not swallow the semicolon.
    let end = if text.contains("--") { "\n;" } else { ";" };
    let mut statement = format!("{text}{end}");
    if kind == Kind::Change {
        statement = without_variables(statement)?;
        records::refuse_connect_patterns(call, &statement).await?;
    }
    if kind != Kind::Description {
        records::refuse_connect_topics(call, &statement).await?;
    }

    let properties = match body.from_beginning {
        true => json!({ "auto.offset.reset": "earliest" }),
        false => json!({}),
    };

    let server = Companion::Sql.client(call).await?;
    if kind != Kind::Description {
        records::refuse_connect_sources(call, &server, &statement).await?;
    }

    if kind == Kind::Query {
        let request = json!({ "sql": statement, "properties": properties });
        let time_max = if is_push(text) {
            PUSH_TIME
        } else {
            QUERY_TIME_MAX
        };
        let target = format!("{QUERY_TARGET}&rows={}", body.rows);
        return query(call, &server, &target, &request, time_max).await;
    }

    let request = json!({ "ksql": statement, "streamsProperties": properties });
    let mut results = companions::post(&server, "/ksql", &request).await?;
    withhold_secrets(&mut results);
    Ok(json!({ "results": results }).to_string())
}

/// Replaces the variables that `script` defines. If the server did that, it could put together a
/// name that the console has not checked.
fn without_variables(script: String) -> Result<String> {
    // Each request is a session of its own, so no variable was defined before.
    if !script.contains("${") || !script.to_uppercase().contains("DEFINE") {
        return Ok(script);
    }

    let mut statements = Vec::new();
    for parsed in parse(&script, &Context::default()).map_err(Error::invalid)? {
        if !matches!(
            parsed.statement,
            Statement::Define { .. } | Statement::Undefine { .. }
        ) {
            statements.push(parsed.expanded);
        }
    }
    Ok(statements.join("\n"))
}

/// `CREATE CONNECTOR` answers with the configuration, and `DESCRIBE CONNECTOR` with errors that can
/// quote it.
fn withhold_secrets(json: &mut Json) {
    match json {
        Json::Array(items) => items.iter_mut().for_each(withhold_secrets),
        Json::Object(fields) => {
            for (name, value) in fields {
                if (name == "config" || name == "trace") && !value.is_null() {
                    *value = secrets::WITHHELD.into();
                }
                withhold_secrets(value);
            }
        }
        _ => {}
    }
}

/// The statement without the comments before it and the semicolon after it.
fn trim(mut text: &str) -> &str {
    while let Some(comment) = text.trim_start().strip_prefix("--") {
        text = comment.split_once('\n').map_or("", |(_, rest)| rest);
    }
    text.trim().trim_end_matches(';')
}

fn kind_of(text: &str) -> Kind {
    let first_word = text.split(|c: char| !c.is_ascii_alphabetic()).next();
    match first_word.unwrap_or_default().to_ascii_uppercase().as_str() {
        // `/query-stream` runs one query and nothing else.
        "SELECT" => Kind::Query,
        // `/ksql` runs every statement that it gets. Any semicolon may start another, since servers
        // can differ in what they take for a quote or a comment.
        "SHOW" | "LIST" | "DESCRIBE" | "EXPLAIN" if !text.contains(';') => Kind::Description,
        _ => Kind::Change,
    }
}

fn is_push(text: &str) -> bool {
    let mut words = text.split_whitespace();
    words.any(|word| word.eq_ignore_ascii_case("EMIT"))
}

async fn query(
    call: &Call<'_>,
    server: &HttpClient,
    target: &str,
    request: &Json,
    time_max: Duration,
) -> Result<String> {
    let mut status = None;
    let mut received = Vec::new();
    let mut rows = 0;
    let mut is_full = false;
    let mut receive = |piece_status: StatusCode, piece: &[u8]| {
        status = Some(piece_status);
        let seen = received.len().saturating_sub(1);
        received.extend_from_slice(piece);
        rows += received[seen..]
            .windows(2)
            .filter(|pair| pair == b"]\n")
            .count();

        is_full = rows > ROWS_MAX || received.len() > RESULT_BYTES_MAX;
        !is_full
    };

    // The server ends the query when the connection closes.
    let body = ("application/json", request.to_string().into());
    let stream = server.stream(Method::POST, target, Some(body), &mut receive);
    let ended = call.client().runtime().timeout(time_max, stream).await;
    let is_cut = is_full || ended.is_err();

    let status = match ended {
        Ok(result) => result?,
        Err(_) => status.ok_or_else(|| Error::unavailable("The SQL server does not answer."))?,
    };
    if !status.is_success() {
        return companions::answer(status, &received).map(|json| json.to_string());
    }

    if is_cut {
        let last_newline = received.iter().rposition(|byte| *byte == b'\n');
        received.truncate(last_newline.unwrap_or(0));
    }
    table(&received, is_cut)
}

/// Reads the lines of `/query-stream`: a header, arrays as rows, warnings, and perhaps an error.
fn table(lines: &[u8], is_cut: bool) -> Result<String> {
    let mut columns = Vec::new();
    let mut rows = Vec::new();
    let mut warnings = Vec::new();
    let lines = String::from_utf8_lossy(lines);
    for line in lines.lines().filter(|line| !line.is_empty()) {
        let parsed = Exact::parse(line, Syntax::Standard, ROW_DEPTH_MAX).map_err(|error| {
            Error::unavailable(format!("The SQL server sent a broken row: {error}."))
        })?;

        if let Exact::Array(cells) = parsed {
            rows.push(Exact::Array(cells.into_iter().map(shown).collect()));
        } else if let Some(message) = parsed.text("message") {
            return Err(Error::invalid(message));
        } else if let Some(warning) = parsed.get("warning") {
            warnings.push(shown(warning.clone()));
        } else {
            let header: Json = serde_json::from_str(line).unwrap_or_default();
            let types = items(&header["columnTypes"]);
            for (name, ty) in items(&header["columnNames"]).iter().zip(types) {
                columns.push(json!({ "name": name, "type": ty }));
            }
        }
    }

    let is_cut = is_cut || rows.len() > ROWS_MAX;
    rows.truncate(ROWS_MAX);
    Ok(format!(
        r#"{{"columns":{},"is_cut":{is_cut},"rows":{},"warnings":{}}}"#,
        Json::Array(columns),
        Exact::Array(rows),
        Exact::Array(warnings)
    ))
}

fn shown(cell: Exact) -> Exact {
    // A persistent query may have copied the topic in which Connect stores configurations.
    let has_config = match &cell {
        Exact::String(text) => secrets::has_connector_config(text),
        Exact::Object(_) => secrets::has_connector_config(&cell.to_string()),
        _ => false,
    };
    if has_config {
        return secrets::WITHHELD.into();
    }

    let is_large = |number: i64| number.unsigned_abs() > EXACT_INTEGER_MAX;
    match cell {
        Exact::Number(digits) if digits.parse().is_ok_and(is_large) => Exact::String(digits),
        _ => cell,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_statement_that_reads_is_not_a_change() {
        for (text, expected) in [
            ("-- all of them\n select * from s;", Kind::Query),
            ("SHOW STREAMS;\n", Kind::Description),
            ("SHOW STREAMS; DROP STREAM s;", Kind::Change),
            ("/* SELECT */ DROP STREAM s", Kind::Change),
            ("-- SELECT\nDROP STREAM s", Kind::Change),
            ("INSERT INTO s VALUES (1)", Kind::Change),
        ] {
            assert_eq!(kind_of(trim(text)), expected, "{text}");
        }
    }
}
