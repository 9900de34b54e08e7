//! Sends statements to a server, and turns its answers into events.

use bytes::Bytes;
use milena_http::{HttpClient, HttpError, Method, StatusCode};
use milena_runtime::sync::mpsc;
use milena_sql_core::SqlType;
use milena_sql_formats::json_read::{Parsed, Parser};
use serde_json::{Value as Json, json};

use super::entities;
use crate::error::{Error, Result};
use crate::query::{Event, ResultColumn};
use crate::settings::Session;

const MEDIA_TYPE: &str = "application/vnd.ksql.v1+json";
const QUERY_TARGET: &str = "/query?warnings=true";
const LINE_BYTES_MAX: usize = 256 << 20;

fn body(text: &str, session: &Session) -> Option<(&'static str, Bytes)> {
    let request = json!({
        "ksql": text,
        "streamsProperties": session.properties,
        "sessionVariables": session.variables,
    });
    Some((MEDIA_TYPE, request.to_string().into()))
}

fn unreachable(error: HttpError) -> Error {
    Error::Unavailable(match error {
        HttpError::Unsent(..) => format!(
            "{error}. This statement needs a server: start `milena sql-server`, or name one with \
             --server."
        ),
        _ => error.to_string(),
    })
}

fn refusal(status: StatusCode, body: &[u8]) -> Error {
    let json: Json = serde_json::from_slice(body).unwrap_or_default();
    let message = json["message"]
        .as_str()
        .map_or_else(|| format!("The server answers {status}."), str::to_owned);
    if status.is_server_error() {
        Error::Unavailable(message)
    } else {
        Error::new(message)
    }
}

pub async fn send_all(all: Vec<Event>, events: &mpsc::Sender<Event>) {
    for event in all {
        _ = events.send(event).await;
    }
}

pub async fn execute(
    server: &HttpClient,
    text: &str,
    session: &Session,
    events: &mpsc::Sender<Event>,
) -> Result<()> {
    let response = server
        .send(Method::POST, "/ksql", body(text, session))
        .await
        .map_err(unreachable)?;
    let all = match serde_json::from_slice::<Vec<Json>>(response.body()) {
        Ok(all) if response.status().is_success() => all,
        _ => return Err(refusal(response.status(), response.body())),
    };

    for entity in all {
        send_all(entities::events(&entity), events).await;
    }
    Ok(())
}

/// Numbers keep their digits, which `serde_json` would round.
fn row(line: &[u8]) -> Parsed<Event> {
    let mut cells = Vec::new();
    let mut is_deleted = false;
    Parser::new(line).object(|parser, _| {
        parser.object(|parser, name| {
            if name == b"columns" {
                return parser.array(|parser| {
                    cells.push(String::from_utf8_lossy(parser.raw()?).into_owned());
                    Ok(())
                });
            }

            let value = parser.raw()?;
            is_deleted |= name == b"tombstone" && value == b"true";
            Ok(())
        })
    })?;

    Ok(if is_deleted {
        Event::Deleted(vec![cells])
    } else {
        Event::Rows(vec![cells])
    })
}

/// What one line of the response of `/query` says.
fn line_events(line: &[u8]) -> Result<Vec<Event>> {
    let entity = line.strip_prefix(b"[").unwrap_or(line);
    if entity.starts_with(br#"{"row""#) {
        return match row(entity) {
            Ok(event) => Ok(vec![event]),
            Err(why) => Err(Error::Unavailable(format!(
                "The server sent a broken row: {why}."
            ))),
        };
    }

    // Any other line is text of `PRINT`, unless it is empty or a lone bracket.
    if !entity.starts_with(b"{") {
        if line.len() <= 1 {
            return Ok(Vec::new());
        }
        let text = String::from_utf8_lossy(line).into_owned();
        return Ok(vec![Event::Text(text)]);
    }

    // A comma or the bracket that closes the response follows the object.
    let last_brace = entity.iter().rposition(|&byte| byte == b'}');
    let object = &entity[..last_brace.map_or(0, |index| index + 1)];
    let json: Json = serde_json::from_slice(object).unwrap_or_default();

    if let Some(message) = json["errorMessage"]["message"]
        .as_str()
        .or(json["message"].as_str())
    {
        return Err(Error::new(message));
    }

    let column = |name: &Json| ResultColumn {
        name: name.as_str().unwrap_or_default().to_owned(),
        ty: SqlType::Any,
        is_key: false,
    };
    let mut events = Vec::new();
    if let Some(names) = json["header"]["columnNames"].as_array() {
        events.push(Event::Columns(names.iter().map(column).collect()));
    }

    if let Some(warning) = json["warning"].as_str() {
        events.push(Event::Warning(warning.to_owned()));
    }

    // An older server has its warnings in the lines after the first of the final message.
    let final_message = json["finalMessage"].as_str().unwrap_or_default();
    for warning in final_message.lines().skip(1) {
        events.push(Event::Warning(warning.to_owned()));
    }
    Ok(events)
}

pub async fn query(
    server: &HttpClient,
    text: &str,
    session: &Session,
    events: &mpsc::Sender<Event>,
) -> Result<()> {
    // The channel needs no bound: the server limits the rows of a query that ends, and a push query
    // comes at the pace of its topics.
    let (sender, mut lines) = mpsc::unbounded_channel();
    let request = async move {
        // Whole lines are passed on. What remains is an unfinished line, or the body of an error.
        let mut rest = Vec::new();
        let mut receive = |status: StatusCode, piece: &[u8]| {
            rest.extend_from_slice(piece);
            if status.is_success()
                && let Some(end) = piece.iter().rposition(|byte| *byte == b'\n')
            {
                let tail = rest.split_off(rest.len() - piece.len() + end + 1);
                _ = sender.send(std::mem::replace(&mut rest, tail));
            }

            rest.len() < LINE_BYTES_MAX
        };

        let status = server
            .stream(
                Method::POST,
                QUERY_TARGET,
                body(text, session),
                &mut receive,
            )
            .await
            .map_err(unreachable)?;

        if status.is_success() && rest.len() < LINE_BYTES_MAX {
            Ok(())
        } else {
            Err(refusal(status, &rest))
        }
    };

    let forward = async {
        while let Some(block) = lines.recv().await {
            for line in block.split(|byte| *byte == b'\n') {
                send_all(line_events(line)?, events).await;
            }
        }
        Ok(())
    };
    futures_util::future::try_join(request, forward)
        .await
        .map(drop)
}
