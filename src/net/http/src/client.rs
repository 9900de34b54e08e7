//! The client: one request on one connection, without redirects or retries.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::header::{HeaderName, HeaderValue};
use milena_runtime::{Connection, Runtime, select};
use milena_tls::HandshakeError;

use crate::server::read_body;
use crate::stream::Stream;
use crate::{Method, Response, StatusCode, Url, header};

const RESPONSE_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Why a request got no response.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HttpError {
    /// The request was not sent: the URL and the reason.
    #[error("cannot reach {0}: {1}")]
    Unsent(String, String),
    /// The request may have taken effect: the URL and the reason.
    #[error("no valid response from {0}: {1}")]
    Unanswered(String, String),
    /// One side refused the other's certificate, or the TLS settings are unusable: the URL and the
    /// reason.
    #[error("no secure connection to {0}: {1}")]
    Insecure(String, String),
}

/// A client of one service.
#[derive(Clone)]
pub struct HttpClient {
    runtime: Runtime,
    url: Url,
    timeout: Duration,
    headers: Vec<(HeaderName, HeaderValue)>,
}

impl HttpClient {
    /// A client of the service at `url`. `timeout` limits each request, with its connection setup.
    pub fn new(runtime: &Runtime, url: Url, timeout: Duration) -> HttpClient {
        HttpClient {
            runtime: runtime.clone(),
            url,
            timeout,
            headers: Vec::new(),
        }
    }

    /// The same client with a further header in each request.
    #[must_use]
    pub fn with_header(mut self, name: HeaderName, value: HeaderValue) -> HttpClient {
        self.headers.push((name, value));
        self
    }

    /// The address of the service.
    pub fn url(&self) -> &Url {
        &self.url
    }

    /// Sends a request for `target`, an encoded `/path?query`. `body` is a media type and the
    /// content. A response with any status is `Ok`; its body has at most 256 MiB.
    pub async fn send(
        &self,
        method: Method,
        target: &str,
        body: Option<(&str, Bytes)>,
    ) -> Result<Response, HttpError> {
        let call = self.exchange(method, target, body, |response| async {
            let (head, body) = response.into_parts();
            let body = read_body(body, RESPONSE_BYTES_MAX)
                .await
                .map_err(|(_, reason)| reason)?;
            Ok(Response::from_parts(head, body))
        });

        match self.runtime.timeout(self.timeout, call).await {
            Ok(result) => result,
            Err(_) => {
                let reason = format!("timed out after {} ms", self.timeout.as_millis());
                Err(self.unanswered(reason))
            }
        }
    }

    /// Like [`HttpClient::send`], but without a limit on time or size: `receive` gets the status
    /// and each piece of the body, until the body ends or it returns false.
    pub async fn stream(
        &self,
        method: Method,
        target: &str,
        body: Option<(&str, Bytes)>,
        receive: &mut (dyn FnMut(StatusCode, &[u8]) -> bool + Send),
    ) -> Result<StatusCode, HttpError> {
        let read = |mut response: hyper::Response<Incoming>| async move {
            while let Some(frame) = response.body_mut().frame().await {
                let frame = frame.map_err(|error| error.to_string())?;
                let piece = frame.into_data().unwrap_or_default();
                if !receive(response.status(), &piece) {
                    break;
                }
            }

            Ok(response.status())
        };
        self.exchange(method, target, body, read).await
    }

    async fn connect(&self) -> Result<Connection, HttpError> {
        let Url { endpoint, tls, .. } = &self.url;
        let connecting = self.runtime.network.connect(&endpoint.host, endpoint.port);
        let connection = connecting.await.map_err(|error| self.unsent(error))?;
        let Some(tls) = tls else {
            return Ok(connection);
        };

        match tls.connect(&self.runtime, connection, &endpoint.host).await {
            Ok(connection) => Ok(connection),
            Err(HandshakeError::Refused(reason)) => {
                Err(HttpError::Insecure(self.url.to_string(), reason))
            }
            Err(error) => Err(self.unsent(error)),
        }
    }

    /// Sends one request on a new connection, and passes the response to `read`.
    async fn exchange<T, F: Future<Output = Result<T, String>>>(
        &self,
        method: Method,
        target: &str,
        body: Option<(&str, Bytes)>,
        read: impl FnOnce(hyper::Response<Incoming>) -> F,
    ) -> Result<T, HttpError> {
        let mut head = hyper::Request::builder()
            .method(method)
            .uri(format!("{}{target}", self.url.prefix))
            .header(header::HOST, self.url.host_header())
            .header(header::CONNECTION, "close");
        for (name, value) in &self.headers {
            head = head.header(name, value);
        }
        if let Some(credentials) = &self.url.credentials {
            head = head.header(header::AUTHORIZATION, credentials.header());
        }

        let request = match body {
            Some((media_type, bytes)) => head
                .header(header::CONTENT_TYPE, media_type)
                .body(Full::new(bytes)),
            None => head.body(Full::default()),
        };
        let request = request.map_err(|error| self.unsent(error))?;

        let stream = Stream::new(self.connect().await?);
        let handshake = hyper::client::conn::http1::handshake(stream).await;
        let (mut sender, connection) = handshake.map_err(|error| self.unanswered(error))?;

        let mut response = std::pin::pin!(async {
            let sent = sender.send_request(request).await;
            let response = sent.map_err(|error| explain(&error))?;
            read(response).await
        });
        select! {
        result = &mut response => return result.map_err(|reason| self.unanswered(reason)),
        // An error of the connection also reaches the response.
        _ = connection => {}
        }
        response.await.map_err(|reason| self.unanswered(reason))
    }

    fn unsent(&self, reason: impl ToString) -> HttpError {
        HttpError::Unsent(self.url.to_string(), reason.to_string())
    }

    fn unanswered(&self, reason: impl ToString) -> HttpError {
        HttpError::Unanswered(self.url.to_string(), reason.to_string())
    }
}

/// hyper's message leaves out the cause, such as a client certificate that the server has refused.
fn explain(error: &hyper::Error) -> String {
    match std::error::Error::source(error) {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    }
}
