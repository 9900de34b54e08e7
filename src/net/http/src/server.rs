//! The server: accepts connections and hands whole requests to a service, within limits.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hyper::body::Incoming;
use hyper::header::{HeaderValue, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS};
use milena_config::{Endpoint, HttpConfig};
use milena_machine::SharedLimit;
use milena_runtime::io::AsyncReadExt;
use milena_runtime::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use milena_runtime::{BoxFuture, Connection, Lane, Listener, Runtime, Shared, Task, io, select};
use milena_tls::TlsAcceptor;

use crate::chunks::{Activity, Outgoing, Watched};
use crate::lines::OpenBodies;
use crate::own_hosts::OwnHosts;
use crate::scrape::is_scrape;
use crate::stream::Stream;
use crate::uploads::{self, Uploads};
use crate::usage::Usage;
use crate::{Head, MoreLines, Request, Response, StatusCode, User, access, http2};

/// The limit on a request's line and headers together.
const HEAD_BYTES_MAX: usize = 64 * 1024;
/// The most connections past the limit that get an answer that says so. Further ones are closed.
const REFUSALS_MAX: usize = 64;
/// A listener may have this many connections, however few open files its process may have.
const CONNECTIONS_MIN: usize = 8;
/// How long input is discarded before a close. Closing with unread input resets the connection, and
/// a client that is still sending would lose the response.
const LINGER: Duration = Duration::from_secs(2);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
const DEFAULT_REALM: &str = "milena";

/// Answers requests.
pub trait Service: Send + Sync + 'static {
    /// The response to `request`. The future runs to its end, even if the client disconnects.
    fn call(&self, request: Request) -> BoxFuture<'_, Response>;
    /// The response to a request that the server refuses, in the service's format for errors.
    fn refusal(&self, status: StatusCode, message: &str) -> Response;
    /// Whether an HTTP/2 request for `path` is handed on with the first lines of its body.
    /// [`MoreLines`] has the rest.
    fn reads_lines(&self, _path: &str) -> bool {
        false
    }
}

/// Decides which requests reach a service, before their bodies are read.
pub trait Gate: Send + Sync + 'static {
    /// Lets the request from `peer` in, or refuses it with a status and a sentence. It may add
    /// extensions to `head` for the service. The future is dropped if the client disconnects.
    fn admit<'a>(
        &'a self,
        peer: SocketAddr,
        head: &'a mut Head,
    ) -> BoxFuture<'a, Result<(), Refusal>>;
    /// The realm of the login that `path` needs; `None` if it needs none. A browser sends a
    /// password to all paths of its realm without asking the user again.
    fn realm(&self, _path: &str) -> Option<&str> {
        Some(DEFAULT_REALM)
    }
}

/// What protects a listener. The default is plain HTTP, with the users of `milena.http.users`.
#[derive(Clone, Default)]
pub struct Protection {
    /// With it, the listener speaks only https.
    pub tls: Option<TlsAcceptor>,
    /// It replaces the check of `milena.http.users`.
    pub gate: Option<Arc<dyn Gate>>,
}

impl Protection {
    /// `http` or `https`.
    pub fn scheme(&self) -> &'static str {
        if self.tls.is_some() { "https" } else { "http" }
    }
}

/// A running listener. Dropping it closes the port; open connections end when they are idle.
pub struct Server {
    address: SocketAddr,
    accepting: Task,
}

impl Server {
    /// Serves `service` at `endpoint`. Fails if the address cannot be bound.
    pub async fn start(
        runtime: &Runtime,
        endpoint: &Endpoint,
        config: &HttpConfig,
        service: Arc<dyn Service>,
    ) -> io::Result<Server> {
        Server::start_protected(runtime, endpoint, config, service, Protection::default()).await
    }

    /// Like [`Server::start`], with TLS or a gate.
    pub async fn start_protected(
        runtime: &Runtime,
        endpoint: &Endpoint,
        config: &HttpConfig,
        service: Arc<dyn Service>,
        mut protection: Protection,
    ) -> io::Result<Server> {
        protection.tls = protection.tls.map(|tls| tls.with_alpn(&["h2", "http/1.1"]));
        let listener = runtime
            .network
            .listen(&endpoint.host, endpoint.port)
            .await?;
        let address = listener.local_addr();
        let own_hosts = OwnHosts::of_listener(endpoint, address.ip(), config);

        // Idle connections must not take the descriptors that the service needs for its files.
        let descriptors = runtime.storage.descriptor_limit().unwrap_or(usize::MAX);
        let share = (descriptors / 4).max(CONNECTIONS_MIN);
        let config = &HttpConfig {
            max_connections: config.max_connections.min(share),
            ..config.clone()
        };

        let port = Arc::new(Port {
            runtime: runtime.clone(),
            config: config.clone(),
            service,
            protection,
            own_hosts,
            uploads: Uploads::new(runtime, config),
            usage: Arc::new(Usage::new(runtime, config)),
            open_bodies: runtime.shared(SharedLimit::new(config.max_requests)),
        });
        Ok(Server {
            address,
            accepting: runtime.spawn(Lane::Data, "http listener", port.accept(listener)),
        })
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
    protection: Protection,
    /// The only names under which the listener answers without a login. `None`: any.
    own_hosts: Option<OwnHosts>,
    uploads: Uploads,
    usage: Arc<Usage>,
    /// For bodies that are read line by line. They can last, so they do not count among the
    /// requests.
    open_bodies: OpenBodies,
}

/// The status and the reason for a request that is refused.
pub type Refusal = (StatusCode, String);

impl Port {
    async fn accept(self: Arc<Self>, mut listener: Box<dyn Listener>) {
        // A refusal holds a descriptor, too.
        let refusals = self
            .config
            .max_connections
            .clamp(CONNECTIONS_MIN, REFUSALS_MAX);
        let refused = Arc::new(Semaphore::new(refusals));

        loop {
            let connection = match listener.accept().await {
                Ok(connection) => connection,
                Err(error) => {
                    tracing::debug!("cannot accept an HTTP connection: {error}");
                    self.runtime.sleep(ACCEPT_BACKOFF).await;
                    continue;
                }
            };

            let permit = self.usage.connections.clone().try_acquire_owned();
            let is_admitted = permit.is_ok();
            let Ok(permit) = permit.or_else(|_| refused.clone().try_acquire_owned()) else {
                continue;
            };

            let port = self.clone();
            self.runtime
                .spawn(Lane::Data, "http connection", async move {
                    if let Some(connection) = port.secure(connection).await {
                        port.serve(Stream::new(connection), is_admitted).await;
                    }
                    drop(permit);
                });
        }
    }

    /// `None` if the TLS handshake fails or takes too long.
    async fn secure(&self, connection: Connection) -> Option<Connection> {
        let Some(tls) = &self.protection.tls else {
            return Some(connection);
        };

        let peer = connection.peer;
        let timeout = self.config.timeout.min(HANDSHAKE_TIMEOUT);
        match self.runtime.timeout(timeout, tls.accept(connection)).await {
            Ok(Ok(connection)) => Some(connection),
            Ok(Err(error)) => {
                tls.log_failure(peer, &error);
                None
            }
            Err(_) => None,
        }
    }

    /// Serves a connection in the version of HTTP that it starts with. One that is past the limit
    /// (not `is_admitted`) gets a refusal in HTTP/1.1, and no answer in HTTP/2.
    async fn serve(self: Arc<Self>, mut stream: Stream, is_admitted: bool) {
        let peer = stream.connection.peer;
        let runtime = self.runtime.clone();
        let timeout = self.config.timeout;

        let starts_with_preface = stream.starts_with(http2::PREFACE);
        let Ok(Ok(is_http2)) = runtime.timeout(timeout, starts_with_preface).await else {
            return;
        };

        if !is_http2 {
            self.serve_http1(stream, is_admitted).await;
        } else if is_admitted {
            let limits = http2::Limits {
                head_bytes: HEAD_BYTES_MAX as u32,
                timeout,
            };
            let respond = move |request| -> BoxFuture<'static, _> {
                let port = self.clone();
                Box::pin(async move { port.respond(request, peer, true).await })
            };
            http2::serve(&runtime, stream, limits, respond).await;
        }
    }

    async fn serve_http1(self: Arc<Self>, mut stream: Stream, is_admitted: bool) {
        let idle_since = Some(self.runtime.clock.now());
        let activity = self.runtime.shared(Activity {
            idle_since,
            is_streaming: false,
        });

        let port = self.clone();
        let service_activity = activity.clone();
        let peer = stream.connection.peer;
        let service = hyper::service::service_fn(move |request| -> BoxFuture<'static, _> {
            let port = port.clone();
            let activity = service_activity.clone();
            Box::pin(async move {
                activity
                    .with(|activity| *activity = Activity::default())
                    .await;
                let response = port.respond(request, peer, is_admitted).await;
                Ok::<_, Infallible>(Outgoing::of(response, &port.runtime, &activity))
            })
        });

        let mut builder = hyper::server::conn::http1::Builder::new();
        // hyper's date header and timeout would use the system's clocks.
        builder.auto_date_header(false).header_read_timeout(None);
        builder
            .max_buf_size(HEAD_BYTES_MAX)
            .half_close(true)
            .keep_alive(is_admitted);

        let watched = Watched {
            stream: &mut stream,
            activity: activity.clone(),
        };
        select! {
        _ = builder.serve_connection(watched, service) => {}
            () = self.idle_too_long(&activity) => return,
        }

        // Discard what the client still sends; see `LINGER`.
        let mut discarded = vec![0; 8192];
        let until = self.runtime.clock.now().after(LINGER);
        while self.runtime.clock.now() < until {
            let read = stream.connection.read.read(&mut discarded);
            let Ok(Ok(1..)) = self.runtime.timeout(LINGER, read).await else {
                break;
            };
        }
    }

    /// Returns when the client has taken too long to read a response and send the head of its next
    /// request.
    async fn idle_too_long(&self, activity: &Shared<Activity>) {
        loop {
            let now = self.runtime.clock.now();
            let idle_since = activity
                .with(|activity| activity.idle_since.unwrap_or(now))
                .await;
            let deadline = idle_since.after(self.config.timeout);
            if deadline <= now {
                return;
            }
            self.runtime.sleep_until(deadline).await;
        }
    }

    async fn respond(
        &self,
        request: hyper::Request<Incoming>,
        peer: SocketAddr,
        is_admitted: bool,
    ) -> Response {
        let started = self.runtime.clock.now();
        let (mut head, body) = request.into_parts();
        if is_scrape(&head) {
            head.extensions.insert(self.usage.clone());
        }

        let realm = self.realm(&head).unwrap_or(DEFAULT_REALM);
        let handled = match self.admit(&mut head, peer, is_admitted).await {
            Ok(()) => self.handle(head, body).await,
            Err(refusal) => Err(refusal),
        };
        let mut response =
            handled.unwrap_or_else(|(status, message)| self.service.refusal(status, &message));
        response = crate::deferred::resolve(response).await;

        if response.status() == StatusCode::UNAUTHORIZED
            && let Ok(challenge) = HeaderValue::try_from(format!("Basic realm={realm:?}"))
        {
            response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
        }

        response
            .headers_mut()
            .insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));

        let duration = self.runtime.clock.now().since(started);
        self.usage.count(response.status(), duration);
        response
    }

    /// `None` unless a gate asks this request for a login.
    fn realm(&self, head: &Head) -> Option<&str> {
        self.protection.gate.as_ref()?.realm(head.uri.path())
    }

    /// Decides by the head of a request whether it may reach the service.
    async fn admit(
        &self,
        head: &mut Head,
        peer: SocketAddr,
        is_admitted: bool,
    ) -> Result<(), Refusal> {
        let config = &self.config;

        if !is_admitted {
            let message = "Too many connections are open (milena.http.max.connections, or the \
                           limit of open files)";
            return Err((StatusCode::SERVICE_UNAVAILABLE, message.to_owned()));
        }

        if let Some(own_hosts) = &self.own_hosts
            && self.realm(head).is_none()
            && !own_hosts.are_named_by(head)
        {
            let message =
                "This listener does not answer to that host name (milena.http.allowed.hosts)";
            return Err((StatusCode::FORBIDDEN, message.to_owned()));
        }

        let scheme = self.protection.scheme();
        if !head.method.is_safe()
            && access::is_from_other_site(&head.headers, &config.allowed_origins, scheme)
        {
            let message = "Pages of other sites cannot make changes (milena.http.allowed.origins)";
            return Err((StatusCode::FORBIDDEN, message.to_owned()));
        }

        if config.allows_anonymous_metrics && is_scrape(head) {
            return Ok(());
        }

        if let Some(gate) = &self.protection.gate {
            let checking = gate.admit(peer, head);
            let Ok(verdict) = self.runtime.timeout(config.timeout, checking).await else {
                let message = "The credentials could not be checked in time";
                return Err((StatusCode::SERVICE_UNAVAILABLE, message.to_owned()));
            };
            return verdict;
        }

        if let Some(user) = access::authenticate(&head.headers, &config.users) {
            head.extensions.insert(user);
        } else if !config.users.is_empty() {
            let message = "Unauthorized: the user name or password is missing or wrong";
            return Err((StatusCode::UNAUTHORIZED, message.to_owned()));
        }
        Ok(())
    }

    /// The request with its body, and the permit that a large body holds.
    async fn read(
        &self,
        head: Head,
        body: Incoming,
    ) -> Result<(Request, Option<OwnedSemaphorePermit>), Refusal> {
        if head.version != hyper::Version::HTTP_2 || !self.service.reads_lines(head.uri.path()) {
            let upload = self.uploads.read(body).await?;
            return Ok((Request::from_parts(head, upload.bytes), upload.permit));
        }

        let user = head.extensions.get::<User>().cloned();
        let line_max = self.config.max_request_bytes;
        let Some(mut more) = MoreLines::new(body, line_max, user, &self.open_bodies) else {
            let message = "Too many requests are sending lines (milena.http.max.requests)";
            return Err((StatusCode::SERVICE_UNAVAILABLE, message.to_owned()));
        };
        let Ok(first_lines) = self.runtime.timeout(self.config.timeout, more.read()).await else {
            return Err(uploads::too_late(self.config.timeout));
        };

        let mut request = Request::from_parts(head, first_lines?);
        more.attach(&self.runtime, &mut request);
        Ok((request, None))
    }

    async fn handle(&self, head: Head, body: Incoming) -> Result<Response, Refusal> {
        // The body comes before the turn, so that a client that stops sending keeps no turn from
        // others.
        let (request, upload_permit) = self.read(head, body).await?;

        let timeout = self.config.timeout;
        let turn = self.usage.requests.clone().acquire_owned();
        let Ok(Ok(permit)) = self.runtime.timeout(timeout, turn).await else {
            let message = "Too many requests are in progress (milena.http.max.requests)";
            return Err((StatusCode::SERVICE_UNAVAILABLE, message.to_owned()));
        };

        // The call is a task of its own, so that it runs to its end if the client disconnects.
        let service = self.service.clone();
        let (sender, receiver) = oneshot::channel();
        self.runtime.spawn(Lane::Data, "http request", async move {
            // Sending fails if the client has gone.
            let _ = sender.send(service.call(request).await);
            drop(permit);
            drop(upload_permit);
        });

        let Ok(Ok(response)) = self.runtime.timeout(timeout, receiver).await else {
            let message = format!(
                "The request may still take effect, but did not end within {} ms",
                timeout.as_millis()
            );
            return Err((StatusCode::SERVICE_UNAVAILABLE, message));
        };
        Ok(response)
    }
}

/// Reads a body of at most `max` bytes. One that announces more is refused before it is read.
pub(crate) async fn read_body(mut body: Incoming, max: usize) -> Result<Bytes, Refusal> {
    let mut bytes = Vec::new();
    uploads::read_beyond(&mut body, &mut bytes, max, max).await?;
    Ok(bytes.into())
}
