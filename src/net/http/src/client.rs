//! The client: one request at a time on a connection, without redirects or retries.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::header::{HeaderName, HeaderValue};
use milena_runtime::{Connection, Runtime, select};
use milena_tls::HandshakeError;
use milena_types::Instant;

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

/// A client of one service. Each request has a connection of its own.
#[derive(Clone)]
pub struct HttpClient {
    runtime: Runtime,
    url: Url,
    timeout: Duration,
    headers: Vec<(HeaderName, HeaderValue)>,
}

/// A client that keeps its connection from one request to the next.
pub struct HttpSession {
    client: HttpClient,
    idle_max: Duration,
    /// The connection, and the end of its last request.
    kept: Option<(Link, Instant)>,
}

/// An open connection. It makes progress only while `driver` is polled.
struct Link {
    sender: http1::SendRequest<Full<Bytes>>,
    driver: Box<http1::Connection<Stream, Full<Bytes>>>,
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
        let request = self.request(method, target, body, "close")?;
        let (response, _) = self
            .in_time(self.exchange(None, request, read_whole))
            .await?;
        Ok(response)
    }

    /// A session that uses a connection again unless it was idle for `idle_max`. Firewalls forget
    /// idle connections without telling either side.
    pub fn into_session(self, idle_max: Duration) -> HttpSession {
        HttpSession {
            client: self,
            idle_max,
            kept: None,
        }
    }

    async fn in_time<T>(
        &self,
        call: impl Future<Output = Result<T, HttpError>>,
    ) -> Result<T, HttpError> {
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
        let request = self.request(method, target, body, "close")?;
        let (status, _) = self.exchange(None, request, read).await?;
        Ok(status)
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

    fn request(
        &self,
        method: Method,
        target: &str,
        body: Option<(&str, Bytes)>,
        connection_header: &'static str,
    ) -> Result<hyper::Request<Full<Bytes>>, HttpError> {
        let mut head = hyper::Request::builder()
            .method(method)
            .uri(format!("{}{target}", self.url.prefix))
            .header(header::HOST, self.url.host_header())
            .header(header::CONNECTION, connection_header);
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
        request.map_err(|error| self.unsent(error))
    }

    /// `kept`, or a new connection if the server has closed that one.
    async fn link(&self, kept: Option<Link>) -> Result<Link, HttpError> {
        if let Some(mut link) = kept {
            let is_open = select! {
                _ = &mut link.driver => false,
                ready = link.sender.ready() => ready.is_ok(),
            };
            if is_open {
                return Ok(link);
            }
        }

        let stream = Stream::new(self.connect().await?);
        let handshake = http1::handshake(stream).await;
        let (sender, driver) = handshake.map_err(|error| self.unanswered(error))?;
        Ok(Link {
            sender,
            driver: Box::new(driver),
        })
    }

    /// Sends `request`, and passes the response to `read`. Also returns the connection, unless it
    /// has ended.
    async fn exchange<T, F: Future<Output = Result<T, String>>>(
        &self,
        kept: Option<Link>,
        request: hyper::Request<Full<Bytes>>,
        read: impl FnOnce(hyper::Response<Incoming>) -> F,
    ) -> Result<(T, Option<Link>), HttpError> {
        let mut link = self.link(kept).await?;
        let sending = link.sender.send_request(request);
        let mut response = std::pin::pin!(async {
            let response = sending
                .await
                .map_err(|error| self.unanswered(explain(&error)))?;
            read(response)
                .await
                .map_err(|reason| self.unanswered(reason))
        });

        select! {
            result = &mut response => return Ok((result?, Some(link))),
            // An error of the connection also reaches the response.
            _ = &mut link.driver => {}
        }

        // A request that the connection has not taken yet fails only now.
        drop(link);
        Ok((response.await?, None))
    }

    fn unsent(&self, reason: impl ToString) -> HttpError {
        HttpError::Unsent(self.url.to_string(), reason.to_string())
    }

    fn unanswered(&self, reason: impl ToString) -> HttpError {
        HttpError::Unanswered(self.url.to_string(), reason.to_string())
    }
}

impl HttpSession {
    /// The address of the service.
    pub fn url(&self) -> &Url {
        self.client.url()
    }

    /// Like [`HttpClient::send`]. A failure closes the connection, so that a late response is never
    /// taken for that of the next request.
    pub async fn send(
        &mut self,
        method: Method,
        target: &str,
        body: Option<(&str, Bytes)>,
    ) -> Result<Response, HttpError> {
        let client = &self.client;
        let clock = &client.runtime.clock;
        let request = client.request(method, target, body, "keep-alive")?;

        let kept = match self.kept.take() {
            Some((link, used)) if clock.now().since(used) < self.idle_max => Some(link),
            _ => None,
        };
        let (response, link) = client
            .in_time(client.exchange(kept, request, read_whole))
            .await?;
        self.kept = link.map(|link| (link, clock.now()));
        Ok(response)
    }
}

async fn read_whole(response: hyper::Response<Incoming>) -> Result<Response, String> {
    let (head, body) = response.into_parts();
    let body = read_body(body, RESPONSE_BYTES_MAX)
        .await
        .map_err(|(_, reason)| reason)?;
    Ok(Response::from_parts(head, body))
}

/// hyper's message leaves out the cause, such as a client certificate that the server has refused.
fn explain(error: &hyper::Error) -> String {
    match std::error::Error::source(error) {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    }
}
