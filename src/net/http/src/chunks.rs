//! Responses whose body is sent piece by piece, for as long as the service likes.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use milena_runtime::io::{Error, ErrorKind, Result};
use milena_runtime::sync::mpsc;
use milena_runtime::{Runtime, Shared};
use milena_types::Instant;

use crate::stream::Stream;
use crate::{Response, StatusCode, response};

/// How many pieces wait for a slow client before the sender has to wait.
const PIECES_MAX: usize = 4;

/// The extension in which a [`streamed`] response carries its body to the server.
#[derive(Clone)]
struct Pieces(Shared<Option<mpsc::Receiver<Bytes>>>);

/// A response whose body is what the sender gets, until it is dropped. The channel closes when the
/// client ends its side of the connection, or does not read within the server's timeout.
pub fn streamed(runtime: &Runtime, content_type: &'static str) -> (Response, mpsc::Sender<Bytes>) {
    let (sender, receiver) = mpsc::channel(PIECES_MAX);
    let mut response = response(StatusCode::OK, content_type, "");
    // There is no `Connection: close`, because ksqlDB's command line drops the rows that it has not
    // shown when the connection ends.
    let pieces = Pieces(runtime.shared(Some(receiver)));
    response.extensions_mut().insert(pieces);
    (response, sender)
}

/// What a connection waits for.
#[derive(Clone, Copy, Default)]
pub(crate) struct Activity {
    /// Since when it waits for the client. `None` while it waits for the service.
    pub idle_since: Option<Instant>,
    pub is_streaming: bool,
}

/// The body of a response of the server.
pub(crate) enum Outgoing {
    Whole(Option<Bytes>),
    Pieces(mpsc::Receiver<Bytes>, Runtime, Shared<Activity>),
}

impl Outgoing {
    /// Prepares `response` for hyper. From now on the connection waits for the client.
    pub fn of(
        mut response: Response,
        runtime: &Runtime,
        activity: &Shared<Activity>,
    ) -> hyper::Response<Outgoing> {
        let pieces = response.extensions_mut().remove::<Pieces>();
        let pieces = pieces.and_then(|Pieces(receiver)| receiver.with_now(Option::take));

        let sending = Activity {
            idle_since: Some(runtime.clock.now()),
            is_streaming: pieces.is_some(),
        };
        activity.with_now(|activity| *activity = sending);

        response.map(|body| match pieces {
            Some(receiver) => Outgoing::Pieces(receiver, runtime.clone(), activity.clone()),
            None if body.is_empty() => Outgoing::Whole(None),
            None => Outgoing::Whole(Some(body)),
        })
    }
}

impl Body for Outgoing {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<std::result::Result<Frame<Bytes>, Infallible>>> {
        let piece = match self.get_mut() {
            Outgoing::Whole(body) => body.take(),
            Outgoing::Pieces(receiver, runtime, activity) => {
                let polled = receiver.poll_recv(cx);
                activity.with_now(|activity| {
                    activity.idle_since = match polled {
                        Poll::Ready(_) => Some(runtime.clock.now()),
                        Poll::Pending => None,
                    };
                });
                ready!(polled)
            }
        };
        Poll::Ready(piece.map(|piece| Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        matches!(self, Outgoing::Whole(None))
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Outgoing::Whole(body) => {
                SizeHint::with_exact(body.as_ref().map_or(0, |body| body.len() as u64))
            }
            Outgoing::Pieces(..) => SizeHint::default(),
        }
    }
}

/// A connection that fails when the client leaves during a streamed response. hyper would notice
/// that only at the next write, which may never come.
pub(crate) struct Watched<'a> {
    pub stream: &'a mut Stream,
    pub activity: Shared<Activity>,
}

impl hyper::rt::Read for Watched<'_> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: hyper::rt::ReadBufCursor<'_>,
    ) -> Poll<Result<()>> {
        Pin::new(&mut *self.stream).poll_read(cx, into)
    }
}

impl hyper::rt::Write for Watched<'_> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<Result<usize>> {
        Pin::new(&mut *self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        let awaits_next_piece = self
            .activity
            .with_now(|activity| activity.is_streaming && activity.idle_since.is_none());
        if awaits_next_piece && self.stream.has_ended(cx)? {
            return Poll::Ready(Err(Error::from(ErrorKind::BrokenPipe)));
        }

        Pin::new(&mut *self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut *self.stream).poll_shutdown(cx)
    }
}
