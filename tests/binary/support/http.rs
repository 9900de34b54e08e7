//! HTTP requests to a service of a node.

use std::io::{self, Read, Write};
use std::net::TcpStream;

use super::PATIENCE;

/// Returns the status and the body. `line` is like `GET /`, and each of the `headers` ends in CRLF.
pub fn send(address: &str, line: &str, headers: &str, body: &str) -> io::Result<(u16, String)> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    let length = body.len();
    let request = format!("{line} HTTP/1.0\r\n{headers}Content-Length: {length}\r\n\r\n{body}");
    stream.write_all(request.as_bytes())?;

    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let (head, body) = response
        .split_once("\r\n\r\n")
        .ok_or(io::ErrorKind::UnexpectedEof)?;
    let status = head.split(' ').nth(1).expect("it speaks HTTP");
    Ok((status.parse().expect("it is a number"), body.to_owned()))
}
