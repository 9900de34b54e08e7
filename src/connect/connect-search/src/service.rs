//! Requests to the nodes of a cluster, and the waits between retries.

use std::time::Duration;

use bytes::Bytes;
use milena_connect_api::{Error, Json, Result};
use milena_http::{HttpClient, HttpError, HttpSession, Method};
use milena_machine::exponential_backoff;
use milena_runtime::Runtime;

use crate::bulk::{describe, is_temporary};
use crate::settings::Settings;

const BACKOFF_MAX: Duration = Duration::from_secs(10);

pub struct Service {
    nodes: Vec<HttpSession>,
    /// The node that gets the next request.
    current: usize,
}

pub struct Reply {
    pub status: u16,
    /// The text as a string, if it is not JSON.
    pub body: Json,
}

impl Service {
    /// `first_node` spreads the tasks over the nodes.
    pub fn new(runtime: &Runtime, settings: &Settings, first_node: usize) -> Service {
        let mut nodes = Vec::new();
        for url in &settings.urls {
            let client = HttpClient::new(runtime, url.clone(), settings.timeout);
            nodes.push(client.into_session(settings.idle_max));
        }
        let current = first_node % nodes.len();
        Service { nodes, current }
    }

    pub async fn get(&mut self, path: &str) -> Result<Reply> {
        self.send(Method::GET, path, None).await
    }

    pub async fn put(&mut self, path: &str, body: Option<&Json>) -> Result<Reply> {
        self.send(Method::PUT, path, body.map(json_body)).await
    }

    pub async fn post(&mut self, path: &str, body: &Json) -> Result<Reply> {
        self.send(Method::POST, path, Some(json_body(body))).await
    }

    pub async fn post_lines(&mut self, path: &str, lines: Vec<u8>) -> Result<Reply> {
        let body = ("application/x-ndjson", lines.into());
        self.send(Method::POST, path, Some(body)).await
    }

    /// Sends to the first node that can be reached. After `Error::Retriable` the request may have
    /// taken effect, and the next one goes to another node.
    async fn send(
        &mut self,
        method: Method,
        path: &str,
        body: Option<(&str, Bytes)>,
    ) -> Result<Reply> {
        let mut untried = self.nodes.len();
        loop {
            let node = &mut self.nodes[self.current];
            let sent = node.send(method.clone(), path, body.clone()).await;
            untried -= 1;

            let (reason, is_unsent) = match sent {
                Ok(response) => {
                    let reply = Reply::new(response.status().as_u16(), response.body());
                    if !is_temporary(reply.status.into(), reply.error_type()) {
                        return Ok(reply);
                    }
                    (format!("{} answers {}", node.url(), reply.reason()), false)
                }
                Err(error @ HttpError::Insecure(..)) => {
                    return Err(Error::Fatal(error.to_string()));
                }
                Err(error) => (error.to_string(), matches!(error, HttpError::Unsent(..))),
            };

            self.current = (self.current + 1) % self.nodes.len();
            if !is_unsent || untried == 0 {
                return Err(Error::Retriable(reason));
            }
        }
    }
}

pub fn unexpected(request: &str) -> Error {
    Error::Retriable(format!("the reply to {request} has an unexpected form"))
}

fn json_body(body: &Json) -> (&'static str, Bytes) {
    ("application/json", body.to_string().into())
}

impl Reply {
    fn new(status: u16, body: &[u8]) -> Reply {
        let as_text = |_| Json::from(String::from_utf8_lossy(body));
        Reply {
            status,
            body: serde_json::from_slice(body).unwrap_or_else(as_text),
        }
    }

    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    pub fn error_type(&self) -> &str {
        self.body["error"]["type"].as_str().unwrap_or_default()
    }

    /// The status and the service's own words.
    pub fn reason(&self) -> String {
        let error = self.body.get("error").unwrap_or(&self.body);
        format!("{} {}", self.status, describe(error))
    }

    /// The body of a success. Otherwise the task fails, because it cannot do `what`.
    pub fn into_success(self, what: &str) -> Result<Json> {
        if self.is_success() {
            return Ok(self.body);
        }
        Err(Error::Fatal(format!("cannot {what}: {}", self.reason())))
    }
}

/// Counts the failures in a row.
pub struct Retries<'a> {
    runtime: &'a Runtime,
    settings: &'a Settings,
    failures: u32,
}

impl<'a> Retries<'a> {
    pub fn new(runtime: &'a Runtime, settings: &'a Settings) -> Retries<'a> {
        Retries {
            runtime,
            settings,
            failures: 0,
        }
    }

    /// Waits before the next attempt. After the last one it returns `Error::Retriable`: the worker
    /// then shows the reason and opens the task again.
    pub async fn wait(&mut self, reason: String) -> Result<()> {
        if self.failures >= self.settings.retries_max {
            return Err(Error::Retriable(reason));
        }

        let backoff = exponential_backoff(self.settings.first_backoff, BACKOFF_MAX, self.failures);
        self.failures += 1;
        tracing::debug!("retrying in {backoff:?}: {reason}");
        self.runtime.sleep(backoff).await;
        Ok(())
    }

    pub fn reset(&mut self) {
        self.failures = 0;
    }
}
