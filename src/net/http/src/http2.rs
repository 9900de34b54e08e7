//! HTTP/2 connections of the server. A client starts one with HTTP/2's preface, with or without
//! TLS.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::header::{HOST, HeaderValue};
use milena_runtime::{BoxFuture, Lane, Runtime, Shared, select};
use milena_types::Instant;

use crate::Response;
use crate::chunks::{Activity, Outgoing};
use crate::stream::Stream;

/// The first bytes of every HTTP/2 connection. No HTTP/1.1 request starts with them.
pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n";
/// How many requests of one connection are open at a time. A client queues further ones.
const STREAMS_MAX: u32 = 32;

/// The limits of a connection.
pub(crate) struct Limits {
    /// The size of a request's headers.
    pub head_bytes: u32,
    /// The longest wait for the client: to read a piece of a response, or to send a request while
    /// none is open.
    pub timeout: Duration,
}

/// Answers the requests of a connection until it ends, or its client is too slow.
pub(crate) async fn serve<F>(runtime: &Runtime, stream: Stream, limits: Limits, respond: F)
where
    F: Fn(hyper::Request<Incoming>) -> BoxFuture<'static, Response> + Send + Sync + 'static,
{
    let requests = runtime.shared(Requests {
        open: BTreeMap::new(),
        next: 0,
        last_end: runtime.clock.now(),
    });

    let respond = Arc::new(respond);
    let service_requests = requests.clone();
    let service_runtime = runtime.clone();
    let service = hyper::service::service_fn(move |request| -> BoxFuture<'static, _> {
        let respond = respond.clone();
        let open = OpenRequest::new(&service_runtime, &service_requests);
        Box::pin(async move {
            let response = respond(with_host_header(request)).await;
            let response = Outgoing::of(response, &open.runtime, &open.activity);
            Ok::<_, Infallible>(response.map(|body| Tracked { body, _open: open }))
        })
    });

    let mut builder = hyper::server::conn::http2::Builder::new(Spawner(runtime.clone()));
    // hyper's date header would use the system's clock.
    builder
        .auto_date_header(false)
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(limits.head_bytes);

    select! {
        _ = builder.serve_connection(stream, service) => {}
        () = idle_too_long(runtime, &requests, limits.timeout) => {}
    }
}

/// Services see the same request in both versions of HTTP: a path, and the host in a header.
fn with_host_header(mut request: hyper::Request<Incoming>) -> hyper::Request<Incoming> {
    let uri = request.uri().clone();
    if let Some(authority) = uri.authority()
        && let Ok(host) = HeaderValue::from_str(authority.as_str())
    {
        request.headers_mut().insert(HOST, host);
    }
    if let Some(path) = uri.path_and_query() {
        *request.uri_mut() = path.clone().into();
    }
    request
}

/// Returns when an open request has waited for the client for `timeout`, or none was open for that
/// long.
async fn idle_too_long(runtime: &Runtime, requests: &Shared<Requests>, timeout: Duration) {
    loop {
        let now = runtime.clock.now();
        let (open, last_end) = requests
            .with(|requests| {
                let open: Vec<_> = requests.open.values().cloned().collect();
                (open, requests.last_end)
            })
            .await;
        let idle_since = open
            .iter()
            .map(|activity| activity.with_now(|activity| activity.idle_since.unwrap_or(now)))
            .min();

        let deadline = idle_since.unwrap_or(last_end).after(timeout);
        if deadline <= now {
            return;
        }
        runtime.sleep_until(deadline).await;
    }
}

/// The requests of a connection.
struct Requests {
    open: BTreeMap<u64, Shared<Activity>>,
    next: u64,
    /// When the last request ended, or else the connection began.
    last_end: Instant,
}

/// Counts as open until it is dropped.
struct OpenRequest {
    runtime: Runtime,
    requests: Shared<Requests>,
    number: u64,
    activity: Shared<Activity>,
}

impl OpenRequest {
    fn new(runtime: &Runtime, requests: &Shared<Requests>) -> OpenRequest {
        let activity = runtime.shared(Activity::default());
        let number = requests.with_now(|requests| {
            requests.next += 1;
            requests.open.insert(requests.next, activity.clone());
            requests.next
        });
        OpenRequest {
            runtime: runtime.clone(),
            requests: requests.clone(),
            number,
            activity,
        }
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        let now = self.runtime.clock.now();
        self.requests.with_now(|requests| {
            requests.open.remove(&self.number);
            requests.last_end = now;
        });
    }
}

/// A body that keeps its request open.
struct Tracked {
    body: Outgoing,
    _open: OpenRequest,
}

impl Body for Tracked {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        Pin::new(&mut self.get_mut().body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Runs hyper's task for each request.
#[derive(Clone)]
pub(crate) struct Spawner(pub Runtime);

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Spawner {
    fn execute(&self, future: F) {
        self.0.spawn(Lane::Data, "http stream", future);
    }
}
