//! Clients that stop sending, and the requests of others meanwhile.

use milena_runtime::{Connection, select};

use super::*;

/// No stalled upload ends by its timeout while a test runs.
const LONG_TIMEOUT: &str = "milena.http.timeout.ms=3600000";
const PATIENCE: Duration = Duration::from_secs(30);
const LARGE_BYTES: usize = 100_000;

impl Running {
    /// Announces a large body, waits until the server reads it, and sends only `sent` bytes.
    async fn stall(&self, sent: usize) -> Connection {
        let mut connection = self.0.network.connect("127.0.0.1", self.1).await.unwrap();
        let head = format!(
            "PUT / HTTP/1.1\r\nConnection: close\r\nExpect: 100-continue\r\nContent-Length: {LARGE_BYTES}\r\n\r\n"
        );
        connection.write.write_all(head.as_bytes()).await.unwrap();

        let mut go_on = [0; "HTTP/1.1 100 Continue\r\n\r\n".len()];
        self.0
            .timeout(PATIENCE, connection.read.read_exact(&mut go_on))
            .await
            .expect("it is read")
            .unwrap();
        connection.write.write_all(&vec![b'x'; sent]).await.unwrap();
        connection
    }

    async fn assert_answers(&self, body_bytes: usize) {
        let rest = format!("Content-Length: {body_bytes}\n\n{}", "x".repeat(body_bytes));
        let answer = self
            .0
            .timeout(PATIENCE, self.raw("PUT /", &rest))
            .await
            .expect("it is not held up");
        assert!(answer.ends_with(&format!("/ {body_bytes}")), "{answer}");
    }
}

#[test]
fn stalled_uploads_hold_up_no_other_request() {
    for sent in [1, LARGE_BYTES / 2] {
        with_server(LONG_TIMEOUT, async |server| {
            let mut stalled = Vec::new();
            for _ in 0..130 {
                stalled.push(server.stall(sent).await);
            }

            for body_bytes in [0, 1000, LARGE_BYTES] {
                server.assert_answers(body_bytes).await;
            }
        });
    }
}

#[test]
fn stalled_http2_streams_hold_up_no_other_request() {
    with_server(LONG_TIMEOUT, async |server| {
        let mut clients = Vec::new();
        let mut answers = Vec::new();
        for _ in 0..5 {
            let mut client = server.http2().await;
            for _ in 0..31 {
                let request = hyper::Request::put("http://localhost/")
                    .body(EmptyBody::stalled())
                    .unwrap();
                answers.push(client.send_request(request));
            }

            // the last stream of the connection, which is answered after the others have arrived
            let request = hyper::Request::get("http://localhost/")
                .body(EmptyBody::ended())
                .unwrap();
            let answer = server
                .0
                .timeout(PATIENCE, client.send_request(request))
                .await;
            assert_eq!(answer.expect("it is not held up").unwrap().status(), 200);
            clients.push(client);
        }

        server.assert_answers(LARGE_BYTES).await;
    });
}

#[test]
fn a_stalled_upload_gives_way_only_to_one_that_waits() {
    with_server(
        &format!("{LONG_TIMEOUT}\nmilena.http.max.requests=1"),
        async |server| {
            let half = LARGE_BYTES / 2;
            let answer_to = async |connection: &mut Connection| {
                let mut answer = String::new();
                connection.read.read_to_string(&mut answer).await.unwrap();
                answer
            };

            let mut alone = server.stall(half).await;
            server.0.sleep(Duration::from_millis(2500)).await;
            alone.write.write_all(&vec![b'x'; half]).await.unwrap();
            assert!(answer_to(&mut alone).await.starts_with("HTTP/1.1 200"));

            // Only one large body is in memory at a time, so one of the two must go.
            let mut first = server.stall(half).await;
            let mut second = server.stall(half).await;
            let answer = select! {
                answer = answer_to(&mut first) => answer,
                answer = answer_to(&mut second) => answer,
                () = server.0.sleep(PATIENCE) => panic!("both are still being read"),
            };
            assert!(
                answer.starts_with("HTTP/1.1 408") && answer.contains("while others waited"),
                "{answer}"
            );
        },
    );
}

#[test]
fn the_streams_of_lines_of_one_user_leave_room_for_another() {
    let settings =
        format!("{LONG_TIMEOUT}\nmilena.http.max.requests=10\nmilena.http.users=ann:p,bo:p");
    with_server(&settings, async |server| {
        let mut client = server.http2().await;
        let mut send = |name: &str, body| {
            let login = Credentials::Password(milena_config::HttpUser {
                name: name.to_owned(),
                password: "p".to_owned(),
            });
            let request = hyper::Request::put("http://localhost/lines")
                .header("authorization", login.header());
            Box::pin(client.send_request(request.body(body).unwrap()))
        };

        // Only the stream that finds no room is answered.
        let mut streams = Vec::from_iter((0..11).map(|_| send("ann", EmptyBody::stalled())));
        let refused = std::future::poll_fn(|context| {
            let mut answers = streams
                .iter_mut()
                .map(|stream| stream.as_mut().poll(context));
            answers.find(Poll::is_ready).unwrap_or(Poll::Pending)
        });
        assert_eq!(refused.await.unwrap().status(), 503);

        assert_eq!(send("bo", EmptyBody::ended()).await.unwrap().status(), 200);
    });
}
