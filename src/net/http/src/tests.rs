//! The server and the client over loopback.

mod hosts;
mod scrapes;
mod sessions;
mod stalls;

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use hyper::body::{Body, Frame};
use hyper::client::conn::http2::SendRequest;
use milena_config::{Endpoint, HttpConfig, Settings, parse_properties};
use milena_host::{Host, HostOptions};
use milena_runtime::io::{AsyncReadExt, AsyncWriteExt};
use milena_runtime::{BoxFuture, Runtime};

use crate::*;

struct Echo;

impl Service for Echo {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        if request.uri() == "/never" {
            return Box::pin(std::future::pending());
        }
        if let Some(scrape) = Scrape::of(&request) {
            return Box::pin(async { scrape.into_response() });
        }
        let text = format!("{} {}", request.uri(), request.body().len());
        Box::pin(async { response(StatusCode::OK, "text/plain", text) })
    }

    fn reads_lines(&self, path: &str) -> bool {
        path == "/lines"
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        response(status, "text/plain", message.to_owned())
    }
}

struct Running(Runtime, u16);

impl Running {
    /// Sends a request with the rest of its head and its body in `rest`, and reads until the close.
    async fn raw(&self, line: &str, rest: &str) -> String {
        let mut connection = self.0.network.connect("127.0.0.1", self.1).await.unwrap();
        let text = format!("{line} HTTP/1.1\nConnection: close\n{rest}").replace('\n', "\r\n");
        connection.write.write_all(text.as_bytes()).await.unwrap();
        let mut answer = String::new();
        connection.read.read_to_string(&mut answer).await.unwrap();
        answer
    }

    async fn status(&self, line: &str, rest: &str) -> u16 {
        self.raw(line, rest).await[9..12].parse().unwrap()
    }

    async fn http2(&self) -> SendRequest<EmptyBody> {
        let stream =
            stream::Stream::new(self.0.network.connect("127.0.0.1", self.1).await.unwrap());
        let handshake =
            hyper::client::conn::http2::handshake(http2::Spawner(self.0.clone()), stream);
        let (client, connection) = handshake.await.unwrap();
        self.0.spawn(milena_runtime::Lane::Data, "client", async {
            drop(connection.await)
        });
        client
    }
}

/// A body without bytes, which may never end.
struct EmptyBody {
    ends: bool,
}

impl EmptyBody {
    fn ended() -> EmptyBody {
        EmptyBody { ends: true }
    }

    fn stalled() -> EmptyBody {
        EmptyBody { ends: false }
    }
}

impl Body for EmptyBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if self.ends {
            Poll::Ready(None)
        } else {
            Poll::Pending
        }
    }
}

fn with_server(settings: &str, test: impl AsyncFnOnce(Running)) {
    let (settings, _) = Settings::from(parse_properties(settings, "test").unwrap()).unwrap();
    let config = HttpConfig::new(&settings).unwrap();
    let at = Endpoint::parse("127.0.0.1:0").unwrap();
    let host = Host::new(HostOptions::default()).unwrap();
    host.block_on(async {
        let server = Server::start(&host.runtime(), &at, &config, Arc::new(Echo))
            .await
            .unwrap();
        test(Running(host.runtime(), server.address().port())).await;
    });
}

#[test]
fn only_the_right_password_is_let_in() {
    with_server("milena.http.users=ann:p@ss,bo:other", async |server| {
        for (user, status) in [
            ("ann:p%40ss@", 200),
            ("ann:other@", 401),
            ("ann:p%40@", 401),
            ("", 401),
        ] {
            let url = format!("http://{user}127.0.0.1:{}/base/", server.1)
                .parse()
                .unwrap();
            let client = HttpClient::new(&server.0, url, Duration::from_secs(60));
            let answer = client
                .send(Method::POST, "/a?b", Some(("text/plain", "abc".into())))
                .await
                .unwrap();
            assert_eq!(answer.status(), status, "{user}");
            assert_eq!(answer.body() == "/base/a?b 3", status == 200);
        }
    });
}

#[test]
fn pages_of_other_sites_cannot_make_changes() {
    with_server(
        "milena.http.allowed.origins=https://ui.test\nmilena.http.allowed.hosts=other.test",
        async |server| {
            for (headers, status) in [
                ("Host: other.test", 200),
                ("Host: localhost:1\nOrigin: http://localhost:1", 200),
                ("Host: localhost:1\nOrigin: https://ui.test", 200),
                ("Host: localhost:1\nOrigin: http://localhost:2", 403),
                ("Host: localhost:1\nOrigin: null", 403),
                ("Host: other.test\nOrigin: http://other.test", 403),
                ("Sec-Fetch-Site: cross-site", 403),
            ] {
                assert_eq!(
                    server.status("POST /", &format!("{headers}\n\n")).await,
                    status,
                    "{headers}"
                );
                assert_eq!(server.status("GET /", &format!("{headers}\n\n")).await, 200);
            }
        },
    );
}

#[test]
fn sizes_are_limited() {
    with_server("milena.http.max.request.bytes=4", async |server| {
        assert_eq!(
            server.status("PUT /", "Content-Length: 4\n\nabcd").await,
            200
        );
        assert_eq!(server.status("PUT /", "Content-Length: 5\n\n").await, 413);

        assert_eq!(
            server
                .status(
                    "PUT /",
                    "Transfer-Encoding: chunked\n\n3\nabc\n2\nde\n0\n\n"
                )
                .await,
            413
        );

        assert_eq!(
            server
                .status("GET /", &format!("A: {}\n\n", "a".repeat(100_000)))
                .await,
            431
        );
    });
}

#[test]
fn every_step_of_a_request_times_out() {
    with_server(
        "milena.http.timeout.ms=1000\nmilena.http.max.requests=1",
        async |server| {
            assert_eq!(server.raw("GET /", "Unfinished: ").await, "");
            assert_eq!(server.status("PUT /", "Content-Length: 4\n\nab").await, 408);
            assert!(
                server
                    .raw("GET /never", "\n")
                    .await
                    .contains("may still take effect")
            );
            assert!(
                server
                    .raw("GET /", "\n")
                    .await
                    .contains("milena.http.max.requests")
            );
        },
    );
}

#[test]
fn connections_past_the_limit_are_told_why() {
    with_server("milena.http.max.connections=1", async |server| {
        let _open = server
            .0
            .network
            .connect("127.0.0.1", server.1)
            .await
            .unwrap();
        assert!(
            server
                .raw("GET /", "\n")
                .await
                .contains("milena.http.max.connections")
        );
    });
}

#[test]
fn any_text_survives_as_a_segment_or_value() {
    let text = "a/b +%2F?&=é";
    let target = Target::parse(&format!("/x/{0}/?k={0}&k=1+2&on=True", encode(text))).unwrap();
    assert_eq!(target.segments(), ["x", text]);
    assert_eq!(target.values("k").collect::<Vec<_>>(), [text, "1 2"]);
    assert!(target.flag("on") && !target.flag("k"));
    assert_eq!(Target::parse("/%ff"), None);
}

#[test]
fn urls_are_shown_without_credentials() {
    let shown = |text: &str| text.parse::<Url>().ok().map(|url| url.to_string());
    assert_eq!(shown("a:b@[::1]/x/").as_deref(), Some("http://[::1]:80/x"));
    assert_eq!(
        shown("HTTPS://ann:secret@a/x/").as_deref(),
        Some("https://a:443/x")
    );
    assert_eq!(
        ["ftp://a", "", "a:port", "a b", "a@b"].map(shown),
        [const { None }; 5]
    );
}

/// Sends one piece, and reports when its client has gone.
struct Endless(Runtime, milena_runtime::sync::mpsc::Sender<()>);

impl Service for Endless {
    fn call(&self, _: Request) -> BoxFuture<'_, Response> {
        let (response, pieces) = streamed(&self.0, "text/plain");
        let gone = self.1.clone();
        self.0
            .spawn(milena_runtime::Lane::Data, "pieces", async move {
                pieces.send("first".into()).await.unwrap();
                pieces.closed().await;
                gone.send(()).await.unwrap();
            });
        Box::pin(async { response })
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        Echo.refusal(status, message)
    }
}

#[test]
fn a_streamed_response_ends_when_its_client_leaves() {
    let config = HttpConfig::new(&Settings::from(Vec::new()).unwrap().0).unwrap();
    let at = Endpoint::parse("127.0.0.1:0").unwrap();
    let host = Host::new(HostOptions::default()).unwrap();
    host.block_on(async {
        let runtime = host.runtime();
        let (sender, mut gone) = milena_runtime::sync::mpsc::channel(1);
        let server = Server::start(
            &runtime,
            &at,
            &config,
            Arc::new(Endless(runtime.clone(), sender)),
        )
        .await
        .unwrap();

        let client = HttpClient::new(
            &runtime,
            server.address().to_string().parse().unwrap(),
            Duration::ZERO,
        );
        let mut received = Vec::new();
        let mut receive = |_, piece: &[u8]| {
            received.extend_from_slice(piece);
            received.len() < 5
        };
        assert_eq!(
            client.stream(Method::GET, "/", None, &mut receive).await,
            Ok(StatusCode::OK)
        );
        assert_eq!(received, b"first");
        assert_eq!(gone.recv().await, Some(()));
    });
}

#[test]
fn http2_requests_share_a_connection_and_end_one_by_one() {
    use http_body_util::{BodyExt, Empty};

    let settings = Settings::from(parse_properties("milena.http.timeout.ms=1000", "test").unwrap())
        .unwrap()
        .0;
    let config = HttpConfig::new(&settings).unwrap();
    let at = Endpoint::parse("127.0.0.1:0").unwrap();
    let host = Host::new(HostOptions::default()).unwrap();
    host.block_on(async {
        let runtime = host.runtime();
        let (sender, mut gone) = milena_runtime::sync::mpsc::channel(1);
        let server = Server::start(
            &runtime,
            &at,
            &config,
            Arc::new(Endless(runtime.clone(), sender)),
        )
        .await
        .unwrap();

        let connection = runtime
            .network
            .connect("127.0.0.1", server.address().port())
            .await
            .unwrap();

        let spawner = http2::Spawner(runtime.clone());
        let stream = stream::Stream::new(connection);
        let (mut client, connection) = hyper::client::conn::http2::handshake(spawner, stream)
            .await
            .unwrap();
        let requests = async {
            let mut bodies = Vec::new();
            for _ in 0..2 {
                let request = hyper::Request::get("http://localhost/").body(Empty::<Bytes>::new());
                let mut body = client
                    .send_request(request.unwrap())
                    .await
                    .unwrap()
                    .into_body();
                assert_eq!(
                    body.frame().await.unwrap().unwrap().into_data().unwrap(),
                    "first"
                );
                bodies.push(body);
            }

            // open responses keep the connection beyond the timeout
            runtime.sleep(Duration::from_millis(1500)).await;
            while let Some(body) = bodies.pop() {
                assert!(gone.is_empty() && !client.is_closed());
                drop(body);
                assert_eq!(gone.recv().await, Some(()));
            }
        };

        let mut connection = std::pin::pin!(connection);
        milena_runtime::select! {
            _ = &mut connection => panic!("the connection ended while it was in use"),
            () = requests => {}
        }

        // now it is idle, and the server closes it
        let _ = connection.await;
    });
}
