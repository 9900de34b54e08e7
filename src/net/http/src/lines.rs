//! Requests whose body is read line by line, while their response is already being sent.

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use milena_machine::SharedLimit;
use milena_runtime::{Runtime, Shared};

use crate::{Refusal, Request, StatusCode, User, uploads};

/// The part of a body that had not arrived when its service was called; see
/// [`crate::Service::reads_lines`].
pub struct MoreLines {
    body: Incoming,
    /// The start of a line.
    unfinished: BytesMut,
    line_max: usize,
    user: Option<User>,
    open_bodies: OpenBodies,
}

/// The number of such bodies that each user is sending. Clients without a login are one user.
pub(crate) type OpenBodies = Shared<SharedLimit<Option<User>>>;

/// The extension in which a request carries the rest of its body to the service.
#[derive(Clone)]
struct Attached(Shared<Option<MoreLines>>);

impl MoreLines {
    /// `None` if `user` has no room for another open body.
    pub(crate) fn new(
        body: Incoming,
        line_max: usize,
        user: Option<User>,
        open_bodies: &OpenBodies,
    ) -> Option<MoreLines> {
        let has_room = open_bodies.with_now(|open| {
            if open.room(&user) == 0 {
                return false;
            }
            open.take(&user, 1);
            true
        });

        has_room.then(|| MoreLines {
            body,
            unfinished: BytesMut::new(),
            line_max,
            user,
            open_bodies: open_bodies.clone(),
        })
    }

    pub(crate) fn attach(self, runtime: &Runtime, request: &mut Request) {
        let attached = Attached(runtime.shared(Some(self)));
        request.extensions_mut().insert(attached);
    }

    /// Takes it from `request`. `None` if that has its whole body.
    pub fn take(request: &Request) -> Option<MoreLines> {
        let Attached(lines) = request.extensions().get()?;
        lines.with_now(Option::take)
    }

    /// Waits, without a time limit, for one or more whole lines. Empty at the end of the body.
    /// Fails if the client breaks off, or a line is longer than `milena.http.max.request.bytes`.
    pub async fn read(&mut self) -> Result<Bytes, Refusal> {
        while let Some(frame) = self.body.frame().await {
            let frame = frame.map_err(uploads::broken)?;
            let piece = frame.into_data().unwrap_or_default();
            let piece_start = self.unfinished.len();
            self.unfinished.extend_from_slice(&piece);

            if let Some(newline) = piece.iter().rposition(|byte| *byte == b'\n') {
                return Ok(self.unfinished.split_to(piece_start + newline + 1).freeze());
            }
            if self.unfinished.len() > self.line_max {
                let message = format!("A line has more than {} bytes", self.line_max);
                return Err((StatusCode::PAYLOAD_TOO_LARGE, message));
            }
        }

        Ok(self.unfinished.split().freeze())
    }
}

impl Drop for MoreLines {
    fn drop(&mut self) {
        self.open_bodies
            .with_now(|open| open.release(&self.user, 1));
    }
}
