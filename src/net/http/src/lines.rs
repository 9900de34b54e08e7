//! Requests whose body is read line by line, while their response is already being sent.

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use milena_runtime::sync::OwnedSemaphorePermit;
use milena_runtime::{Runtime, Shared};

use crate::{Refusal, Request, StatusCode};

/// The part of a body that had not arrived when its service was called; see
/// [`crate::Service::reads_lines`].
pub struct MoreLines {
    body: Incoming,
    /// The start of a line.
    unfinished: BytesMut,
    line_max: usize,
    _permit: OwnedSemaphorePermit,
}

#[derive(Clone)]
struct Attached(Shared<Option<MoreLines>>);

impl MoreLines {
    pub(crate) fn new(body: Incoming, line_max: usize, permit: OwnedSemaphorePermit) -> MoreLines {
        MoreLines {
            body,
            unfinished: BytesMut::new(),
            line_max,
            _permit: permit,
        }
    }

    pub(crate) fn attach(self, runtime: &Runtime, request: &mut Request) {
        request
            .extensions_mut()
            .insert(Attached(runtime.shared(Some(self))));
    }

    /// Takes it from `request`. `None` if that has its whole body.
    pub fn take(request: &Request) -> Option<MoreLines> {
        request
            .extensions()
            .get::<Attached>()?
            .0
            .with_now(Option::take)
    }

    /// Waits, without a time limit, for one or more whole lines. Empty at the end of the body.
    /// Fails if the client breaks off, or a line is longer than `milena.http.max.request.bytes`.
    pub async fn read(&mut self) -> Result<Bytes, Refusal> {
        while let Some(frame) = self.body.frame().await {
            let broken = |error| {
                (
                    StatusCode::BAD_REQUEST,
                    format!("The body is broken: {error}"),
                )
            };
            let piece = frame.map_err(broken)?.into_data().unwrap_or_default();
            let whole = piece
                .iter()
                .rposition(|byte| *byte == b'\n')
                .map(|at| self.unfinished.len() + at + 1);
            self.unfinished.extend_from_slice(&piece);

            match whole {
                Some(length) => return Ok(self.unfinished.split_to(length).freeze()),
                None if self.unfinished.len() > self.line_max => {
                    let message = format!("A line has more than {} bytes", self.line_max);
                    return Err((StatusCode::PAYLOAD_TOO_LARGE, message));
                }
                None => {}
            }
        }

        Ok(self.unfinished.split().freeze())
    }
}
