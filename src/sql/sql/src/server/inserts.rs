//! `/inserts-stream`: a line that names a stream, then a row on each line. The first bad row ends
//! the insert.

use std::sync::Arc;

use bytes::Bytes;
use milena_access::{Caller, Need, Operation};
use milena_http::{MoreLines, Request, Response, StatusCode, response, streamed};
use milena_runtime::sync::mpsc;
use milena_runtime::{Lane, select};
use milena_sql_core::ast::Name;
use serde_json::json;

use super::Server;
use super::bodies::{error_entity, json_of};
use crate::error::{Error, Result, refuse};
use crate::insert;
use crate::plan::RowWriter;
use crate::prepare::row_writer;
use crate::source::Source;

const MEDIA_TYPE: &str = "application/vnd.ksqlapi.delimited.v1";

/// The rows of one request.
struct Inserts {
    server: Arc<Server>,
    caller: Caller,
    source: Arc<Source>,
    writer: RowWriter,
    /// The number of the next row.
    sequence: u64,
    has_failed: bool,
    /// Whether the acknowledgements form one JSON array, and not lines.
    is_array: bool,
}

impl Server {
    /// With HTTP/2, rows are acknowledged while further ones arrive.
    pub(super) async fn inserts(
        &self,
        request: &Request,
        caller: Caller,
        is_array: bool,
    ) -> Result<Response> {
        let body = request.body().trim_ascii_start();
        let line_end = body.iter().position(|&byte| byte == b'\n');
        let (first, rows) = body.split_at(line_end.unwrap_or(body.len()));
        let arguments = json_of(first)?;
        let (Some(target), Some(server)) = (arguments["target"].as_str(), self.this.upgrade())
        else {
            refuse!("The first line must have the \"target\".")
        };

        let quoted = ['`', '"']
            .iter()
            .find_map(|quote| target.strip_prefix(*quote)?.strip_suffix(*quote));
        let name = Name::exact(quoted.unwrap_or(&target.to_uppercase()));
        let source = self.log.catch_up().await?.writable(&name)?;
        caller
            .require(&[Need::topic(Operation::Write, &source.topic)])
            .await?;

        let writer = row_writer(&*self.cluster, &source).await?;
        let mut inserts = Inserts {
            server,
            caller,
            source,
            writer,
            sequence: 0,
            has_failed: false,
            is_array,
        };

        let (media_type, opening, closing) = if is_array {
            ("application/json", "[", "]")
        } else {
            (MEDIA_TYPE, "", "")
        };
        let acks = opening.to_owned() + &inserts.write(rows).await;
        let Some(more) = MoreLines::take(request) else {
            return Ok(response(StatusCode::OK, media_type, acks + closing));
        };

        let (response, body) = streamed(&self.runtime, media_type);
        self.runtime.spawn(Lane::Data, "sql inserts", async move {
            inserts.follow(acks, more, &body).await;
            if is_array {
                _ = body.send(closing.into()).await;
            }
        });
        Ok(response)
    }
}

impl Inserts {
    /// Sends `acks`, then writes and acknowledges further rows until the request ends or a row
    /// fails.
    async fn follow(mut self, mut acks: String, mut more: MoreLines, body: &mpsc::Sender<Bytes>) {
        loop {
            if !acks.is_empty() && body.send(acks.into()).await.is_err() {
                return;
            }
            if self.has_failed {
                return;
            }

            let rows = select! { () = body.closed() => return, rows = more.read() => rows };

            // A permission can be revoked while the request lasts.
            let allowed = self
                .caller
                .require(&[Need::topic(Operation::Write, &self.source.topic)])
                .await;
            acks = match (rows, allowed) {
                (Ok(rows), _) if rows.is_empty() => return,
                (Ok(rows), Ok(())) => self.write(&rows).await,
                (Ok(_), Err(denial)) => self.ack(Err(denial.into())),
                (Err((_, message)), _) => self.ack(Err(Error::new(message))),
            };
        }
    }

    /// Writes whole lines, and returns their acknowledgements.
    async fn write(&mut self, rows: &[u8]) -> String {
        let mut sent = Vec::new();
        let Inserts {
            server,
            source,
            writer,
            ..
        } = &*self;

        for line in rows.split(|byte| *byte == b'\n') {
            if line.trim_ascii().is_empty() {
                continue;
            }

            let delivery = match insert::from_json(source, line) {
                Ok(values) => server.insert(source, writer, values).await,
                Err(error) => Err(error),
            };
            let has_failed = delivery.is_err();
            sent.push(delivery);
            if has_failed {
                break;
            }
        }

        let mut acks = String::new();
        for delivery in sent {
            let outcome = match delivery {
                Ok(delivery) => delivery.await.map(drop).map_err(Error::from),
                Err(error) => Err(error),
            };
            acks += &self.ack(outcome);
        }

        acks
    }

    /// The text that acknowledges the next row. A failure also ends the insert.
    fn ack(&mut self, outcome: Result<()>) -> String {
        let sequence = self.sequence;
        self.sequence += 1;
        self.has_failed |= outcome.is_err();

        let ack = match outcome {
            Ok(()) => json!({ "status": "ok", "seq": sequence }),
            Err(error) => {
                let (_, entity) = error_entity(&error);
                let code = &entity["error_code"];
                json!({
                    "status": "error",
                    "seq": sequence,
                    "error_code": code,
                    "message": error.to_string(),
                })
            }
        };
        match (self.is_array, sequence) {
            (false, _) => format!("{ack}\n"),
            (true, 0) => ack.to_string(),
            (true, _) => format!(",{ack}"),
        }
    }
}
