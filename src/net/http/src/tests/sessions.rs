//! Connections that a client keeps.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the server is a real thread"
)]

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

use super::*;

/// The connection that each of three requests has used. The server closes each after two.
fn connections(idle_max: Duration) -> Vec<Bytes> {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for (number, stream) in listener.incoming().flatten().enumerate() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let requests = lines.filter(String::is_empty);
            for (fate, _) in ["keep-alive", "close"].into_iter().zip(requests) {
                let head = format!("HTTP/1.1 200 OK\r\nConnection: {fate}\r\nContent-Length: 1");
                write!(&stream, "{head}\r\n\r\n{number}").unwrap();
            }
        }
    });

    let host = Host::new(HostOptions::default()).unwrap();
    host.block_on(async {
        let client = HttpClient::new(
            &host.runtime(),
            url.parse().unwrap(),
            Duration::from_secs(60),
        );
        let mut session = client.into_session(idle_max);

        let mut used = Vec::new();
        for _ in 0..3 {
            let response = session.send(Method::GET, "/", None).await.unwrap();
            used.push(response.into_body());
        }
        used
    })
}

#[test]
fn a_session_keeps_its_connection_until_it_is_closed_or_idle() {
    assert_eq!(connections(Duration::MAX), ["0", "0", "1"]);
    assert_eq!(connections(Duration::ZERO), ["0", "1", "2"]);
}
