//! The server: accepts connections and hands whole requests to a service, within limits.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use hyper::header::{HeaderValue, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS};
use milena_config::{Endpoint, HttpConfig};
use milena_runtime::io::AsyncReadExt;
use milena_runtime::sync::{Semaphore, oneshot};
use milena_runtime::{BoxFuture, Lane, Listener, Runtime, Shared, Task, io, select};

use crate::chunks::{Activity, Outgoing, Watched};
use crate::stream::Stream;
use crate::{Request, Response, StatusCode, access};

/// The limit on a request's line and headers together.
const HEAD_BYTES_MAX: usize = 64 * 1024;
/// How many connections past the limit get an answer that says so. Further ones are closed.
const REFUSALS_MAX: usize = 64;
/// How long input is discarded before a close. Closing with unread input resets the connection, and a client
/// that is still sending would lose the response.
const LINGER: Duration = Duration::from_secs(2);
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// Answers requests.
pub trait Service: Send + Sync + 'static {
    /// The response to `request`. The future runs to its end, even if the client disconnects.
    fn call(&self, request: Request) -> BoxFuture<'_, Response>;
    /// The response to a request that the server refuses, in the service's format for errors.
    fn refusal(&self, status: StatusCode, message: &str) -> Response;
}

/// A running listener. Dropping it closes the port; open connections end when they are idle.
pub struct Server {
    address: SocketAddr,
    accepting: Task,
}

impl Server {
    /// Serves `service` at `at`. Fails if the address cannot be bound.
    pub async fn start(
        runtime: &Runtime,
        at: &Endpoint,
        config: &HttpConfig,
        service: Arc<dyn Service>,
    ) -> io::Result<Server> {
        let listener = runtime.network.listen(&at.host, at.port).await?;
        let address = listener.local_addr();
        let requests = Arc::new(Semaphore::new(config.max_requests));
        let port = Arc::new(Port { runtime: runtime.clone(), config: config.clone(), service, requests });
        Ok(Server { address, accepting: runtime.spawn(Lane::Data, "http listener", port.accept(listener)) })
    }

    /// The bound address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

/// What the connections of one listener share.
struct Port {
    runtime: Runtime,
    config: HttpConfig,
    service: Arc<dyn Service>,
    requests: Arc<Semaphore>,
}

type Refusal = (StatusCode, String);

impl Port {
    async fn accept(self: Arc<Self>, mut listener: Box<dyn Listener>) {
        let admitted = Arc::new(Semaphore::new(self.config.max_connections));
        let refused = Arc::new(Semaphore::new(REFUSALS_MAX));
        loop {
            let connection = match listener.accept().await {
                Ok(connection) => connection,
                Err(error) => {
                    tracing::debug!("cannot accept an HTTP connection: {error}");
                    self.runtime.sleep(ACCEPT_BACKOFF).await;
                    continue;
                }
            };
            let permit = admitted.clone().try_acquire_owned();
            let is_admitted = permit.is_ok();
            let Ok(permit) = permit.or_else(|_| refused.clone().try_acquire_owned()) else { continue };
            let port = self.clone();
            self.runtime.spawn(Lane::Data, "http connection", async move {
                port.serve(Stream(connection), is_admitted).await;
                drop(permit);
            });
        }
    }

    async fn serve(self: Arc<Self>, mut stream: Stream, is_admitted: bool) {
        let idle_since = Some(self.runtime.clock.now());
        let activity = self.runtime.shared(Activity { idle_since, is_streaming: false });
        let (port, idle) = (self.clone(), activity.clone());
        let service = hyper::service::service_fn(move |request| -> BoxFuture<'static, _> {
            let (port, idle) = (port.clone(), idle.clone());
            Box::pin(async move {
                idle.with_now(|activity| *activity = Activity::default());
                let response = port.respond(request, is_admitted).await;
                Ok::<_, Infallible>(Outgoing::of(response, &port.runtime, &idle))
            })
        });
        let mut builder = hyper::server::conn::http1::Builder::new();
        // hyper's date header and timeout would use the system's clocks
        builder.auto_date_header(false).header_read_timeout(None);
        builder.max_buf_size(HEAD_BYTES_MAX).half_close(true).keep_alive(is_admitted);
        select! {
            _ = builder.serve_connection(Watched(&mut stream, activity.clone()), service) => {}
            () = self.idle_too_long(&activity) => return,
        }
        let mut discarded = vec![0; 8192];
        let until = self.runtime.clock.now().after(LINGER);
        while self.runtime.clock.now() < until
            && matches!(self.runtime.timeout(LINGER, stream.0.read.read(&mut discarded)).await, Ok(Ok(1..)))
        {
        }
    }

    /// Returns when the client has taken too long to read a response and send the head of its next request.
    async fn idle_too_long(&self, activity: &Shared<Activity>) {
        loop {
            let now = self.runtime.clock.now();
            let deadline = activity.with_now(|it| it.idle_since.unwrap_or(now)).after(self.config.timeout);
            if deadline <= now {
                return;
            }
            self.runtime.sleep_until(deadline).await;
        }
    }

    async fn respond(&self, request: hyper::Request<Incoming>, is_admitted: bool) -> Response {
        let handled = match self.admit(&request, is_admitted) {
            Ok(()) => self.handle(request).await,
            Err(refusal) => Err(refusal),
        };
        let mut response = handled.unwrap_or_else(|(status, message)| self.service.refusal(status, &message));
        if response.status() == StatusCode::UNAUTHORIZED {
            response
                .headers_mut()
                .insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"milena\""));
        }
        response.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        response
    }

    fn admit(&self, request: &hyper::Request<Incoming>, is_admitted: bool) -> Result<(), Refusal> {
        let (headers, config) = (request.headers(), &self.config);
        let (status, message) = if !is_admitted {
            (StatusCode::SERVICE_UNAVAILABLE, "Too many connections are open (milena.http.max.connections)")
        } else if !request.method().is_safe() && access::is_from_other_site(headers, &config.allowed_origins)
        {
            (StatusCode::FORBIDDEN, "Pages of other sites cannot make changes (milena.http.allowed.origins)")
        } else if !access::is_authenticated(headers, &config.users) {
            (StatusCode::UNAUTHORIZED, "Unauthorized: the user name or password is missing or wrong")
        } else {
            return Ok(());
        };
        Err((status, message.to_owned()))
    }

    async fn handle(&self, request: hyper::Request<Incoming>) -> Result<Response, Refusal> {
        let timeout = self.config.timeout;
        let late = |status, what: &str| (status, format!("{what} within {} ms", timeout.as_millis()));
        let Ok(Ok(permit)) = self.runtime.timeout(timeout, self.requests.clone().acquire_owned()).await
        else {
            let message = "Too many requests are in progress (milena.http.max.requests)";
            return Err((StatusCode::SERVICE_UNAVAILABLE, message.to_owned()));
        };
        let (head, body) = request.into_parts();
        let body = self.runtime.timeout(timeout, read_body(body, self.config.max_request_bytes)).await;
        let body = body.map_err(|_| late(StatusCode::REQUEST_TIMEOUT, "The body did not arrive"))??;
        let (service, (sender, receiver)) = (self.service.clone(), oneshot::channel());
        self.runtime.spawn(Lane::Data, "http request", async move {
            // sending fails if the client has gone
            let _ = sender.send(service.call(Request::from_parts(head, body)).await);
            drop(permit);
        });
        let answer = self.runtime.timeout(timeout, receiver).await.ok().and_then(Result::ok);
        answer.ok_or_else(|| {
            late(StatusCode::SERVICE_UNAVAILABLE, "The request may still take effect, but did not end")
        })
    }
}

/// Reads a body of at most `max` bytes. One that announces more is refused before it is read.
pub(crate) async fn read_body(mut body: Incoming, max: usize) -> Result<Bytes, Refusal> {
    let mut bytes = Vec::new();
    loop {
        if body.size_hint().lower().saturating_add(bytes.len() as u64) > max as u64 {
            return Err((StatusCode::PAYLOAD_TOO_LARGE, format!("The body has more than {max} bytes")));
        }
        match body.frame().await {
            None => return Ok(bytes.into()),
            Some(Ok(frame)) => bytes.extend_from_slice(&frame.into_data().unwrap_or_default()),
            Some(Err(error)) => {
                return Err((StatusCode::BAD_REQUEST, format!("The body is broken: {error}")));
            }
        }
    }
}
