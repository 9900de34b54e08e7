//! HTTP on the streams of the runtime, so that it also runs in the simulator. hyper does the
//! framing. The server speaks HTTP/1.1 and HTTP/2, the client HTTP/1.1.
//! Messages are whole: a body is read to its end, within a limit, before it is handed on. Only a
//! [`streamed`] response and [`MoreLines`] have no end that is known in advance.
//!
//! - [`Server`] runs a [`Service`] and enforces limits, basic authentication and the rules on other
//!   sites. A [`Protection`] adds TLS, and a [`Gate`] that knows other users.
//! - [`Target`] decodes a path and query. Services route by matching on its segments.
//! - [`Scrape`] answers a request for `/metrics`.
//! - [`HttpClient`] sends requests to one [`Url`].

mod access;
mod chunks;
mod client;
mod deferred;
mod http2;
mod lines;
mod own_hosts;
mod scrape;
mod server;
mod stream;
mod target;
#[cfg(test)]
mod tests;
mod uploads;
mod url;
mod usage;

pub use access::{Credentials, User};
pub use chunks::streamed;
pub use client::{HttpClient, HttpError, HttpSession};
pub use deferred::deferred;
pub use hyper::{Method, StatusCode, header};
pub use lines::MoreLines;
pub use scrape::Scrape;
pub use server::{Gate, Protection, Refusal, Server, Service};
pub use target::{Target, encode};
pub use url::{InvalidUrl, Url};

/// A request without its body.
pub type Head = hyper::http::request::Parts;
/// A request with its whole body.
pub type Request = hyper::Request<bytes::Bytes>;
/// A response with its whole body.
pub type Response = hyper::Response<bytes::Bytes>;

/// Whether the setting `key` is one of those that every listener reads, whatever its service.
pub fn is_listener_key(key: &str) -> bool {
    key.starts_with("milena.http.") || key.starts_with("milena.metrics.")
}

/// A response with a body of the media type `content_type`.
pub fn response(
    status: StatusCode,
    content_type: &'static str,
    body: impl Into<bytes::Bytes>,
) -> Response {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    response.headers_mut().insert(
        header::CONTENT_TYPE,
        header::HeaderValue::from_static(content_type),
    );
    response
}
