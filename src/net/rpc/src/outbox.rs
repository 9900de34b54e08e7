//! The pending replies of one connection. They are collected in order as they become ready, and
//! sent with few system calls. Everything in here may be dropped.

use std::collections::VecDeque;
use std::io::IoSlice;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Buf;
use milena_probe::always;
use milena_runtime::io::{Error, ErrorKind, Result};
use milena_runtime::{BoxFuture, File, Located, Sendable, WriteHalf};

use crate::reply::Answer;
use crate::{Reply, Response, ResponsePiece};

/// Ready replies are collected up to this many bytes before they are sent.
const GATHER_BYTES: usize = 256 * 1024;
/// The maximum number of pieces in one vectored write.
const SLICES: usize = 32;

/// The replies of one connection.
#[derive(Default)]
pub(crate) struct Outbox {
    waiting: VecDeque<Answer>,
    pieces: VecDeque<ResponsePiece>,
    /// The total length of `pieces`.
    bytes: usize,
    /// The number of replies in `pieces`.
    gathered: usize,
    /// The memory of the ready replies in `waiting`, and of the replies in `pieces`.
    held_waiting: usize,
    held_gathered: usize,
    /// Whether written data is not flushed yet.
    unflushed: bool,
    /// Opens the file of the first piece, if it was closed.
    opening: Option<Opening>,
}

type Opening = BoxFuture<'static, Result<Arc<dyn File>>>;

impl Outbox {
    pub(crate) fn push(&mut self, answer: Answer) {
        if let Answer::Ready(Reply::Send(response)) = &answer {
            self.held_waiting += held_by(response);
        }
        self.waiting.push_back(answer);
    }

    /// The memory of ready replies that are not sent yet. File ranges do not count.
    pub(crate) fn held(&self) -> usize {
        self.held_waiting + self.held_gathered
    }

    /// The number of requests whose reply is not ready or not completely sent.
    pub(crate) fn in_flight(&self) -> usize {
        self.waiting.len() + self.gathered
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.is_sent()
    }

    /// Whether all collected replies are sent.
    pub(crate) fn is_sent(&self) -> bool {
        self.pieces.is_empty() && !self.unflushed
    }

    /// Collects ready replies in order, and shows each to `observe`. Returns the reason if a reply
    /// closes the connection; all later replies are then dropped.
    pub(crate) fn poll_gather(
        &mut self,
        cx: &mut Context<'_>,
        mut observe: impl FnMut(&Reply),
    ) -> Option<String> {
        while self.bytes < GATHER_BYTES {
            let reply = match self.waiting.pop_front()? {
                Answer::Ready(reply) => {
                    if let Reply::Send(response) = &reply {
                        always!(
                            self.held_waiting >= held_by(response),
                            "its memory was counted when it was added"
                        );
                        self.held_waiting -= held_by(response);
                    }

                    reply
                }
                Answer::Waiting(mut waiting) => {
                    let Poll::Ready(reply) = waiting.as_mut().poll(cx) else {
                        self.waiting.push_front(Answer::Waiting(waiting));
                        return None;
                    };
                    reply
                }
            };

            observe(&reply);
            match reply {
                Reply::Send(response) => self.gather(response),
                Reply::Nothing => {}
                Reply::Close { reason } => {
                    self.waiting.clear();
                    self.held_waiting = 0;
                    return Some(reason);
                }
            }
        }

        None
    }

    fn gather(&mut self, response: Response) {
        self.held_gathered += held_by(&response);
        for piece in response.pieces {
            if !piece.is_empty() {
                self.bytes += piece.len();
                self.pieces.push_back(piece);
            }
        }
        self.gathered += 1;
    }

    /// Sends the collected replies. Returns the number of sent bytes when everything is sent, or
    /// when the socket is full after some progress. It is pending only if nothing could be sent.
    pub(crate) fn poll_send(
        &mut self,
        cx: &mut Context<'_>,
        to: &mut dyn WriteHalf,
    ) -> Poll<Result<usize>> {
        let mut sent = 0;
        while !self.pieces.is_empty() {
            match self.poll_send_some(cx, to) {
                Poll::Ready(Ok(more)) => sent += more,
                Poll::Ready(Err(error)) => return Poll::Ready(Err(error)),
                Poll::Pending if sent > 0 => return Poll::Ready(Ok(sent)),
                Poll::Pending => return Poll::Pending,
            }
        }

        always!(self.bytes == 0, "there are no bytes without pieces");
        self.gathered = 0;
        self.held_gathered = 0;

        if self.unflushed {
            match Pin::new(to).poll_flush(cx) {
                Poll::Ready(flushed) => flushed?,
                Poll::Pending if sent > 0 => return Poll::Ready(Ok(sent)),
                Poll::Pending => return Poll::Pending,
            }
            self.unflushed = false;
        }

        Poll::Ready(Ok(sent))
    }

    fn poll_send_some(
        &mut self,
        cx: &mut Context<'_>,
        to: &mut dyn WriteHalf,
    ) -> Poll<Result<usize>> {
        if let Some(ResponsePiece::File { file, offset, len }) = self.pieces.front_mut() {
            let sent = match file.locate(*offset, *len) {
                Located::InFile(len) => {
                    let behind = ready!(poll_sendable(cx, &**file, &mut self.opening))?;
                    let file = behind.as_deref().unwrap_or(&**file);
                    ready!(to.poll_send_file(cx, file, *offset, len))?
                }
                Located::InMemory(pieces) => {
                    let slices = Vec::from_iter(pieces.iter().map(|piece| IoSlice::new(piece)));
                    ready!(Pin::new(to).poll_write_vectored(cx, &slices))?
                }
            };
            if sent == 0 {
                // The length field has already been sent, so the connection must end.
                return Poll::Ready(Err(ErrorKind::UnexpectedEof.into()));
            }

            always!(sent <= *len, "a send does not exceed its limit");
            *offset += sent as u64;
            *len -= sent;
            if *len == 0 {
                self.pieces.pop_front();
            }

            self.count_sent(sent);
            return Poll::Ready(Ok(sent));
        }

        // Write the pieces in memory, up to the next file range, with one system call.
        let mut slices = [IoSlice::new(&[]); SLICES];
        let mut used = 0;
        for (slice, piece) in slices.iter_mut().zip(&self.pieces) {
            let ResponsePiece::Bytes(bytes) = piece else {
                break;
            };
            *slice = IoSlice::new(bytes);
            used += 1;
        }

        let sent = ready!(Pin::new(to).poll_write_vectored(cx, &slices[..used]))?;
        if sent == 0 {
            return Poll::Ready(Err(Error::from(ErrorKind::WriteZero)));
        }
        self.count_sent(sent);

        // Drop what was written. The last piece may be written only in part.
        let mut remaining = sent;
        while remaining > 0 {
            let Some(ResponsePiece::Bytes(bytes)) = self.pieces.front_mut() else {
                unreachable!("the write contained only pieces in memory")
            };

            let part = remaining.min(bytes.len());
            remaining -= part;
            bytes.advance(part);
            if bytes.is_empty() {
                self.pieces.pop_front();
            }
        }

        Poll::Ready(Ok(sent))
    }

    fn count_sent(&mut self, sent: usize) {
        always!(sent <= self.bytes, "only collected bytes are sent");
        self.bytes -= sent;
        self.unflushed = true;
    }
}

/// The open file behind `file`, for one attempt to send it; `None` if `file` itself can be sent.
fn poll_sendable(
    cx: &mut Context<'_>,
    file: &dyn File,
    opening: &mut Option<Opening>,
) -> Poll<Result<Option<Arc<dyn File>>>> {
    let future = match opening {
        Some(future) => future,
        None => match file.sendable() {
            Sendable::Itself => return Poll::Ready(Ok(None)),
            Sendable::Open(open) => return Poll::Ready(Ok(Some(open))),
            Sendable::Closed(future) => opening.insert(future),
        },
    };

    let opened = ready!(future.as_mut().poll(cx));
    *opening = None;
    Poll::Ready(opened.map(Some))
}

/// The memory of a reply.
fn held_by(response: &Response) -> usize {
    let mut held = 0;
    for piece in &response.pieces {
        if let ResponsePiece::Bytes(bytes) = piece {
            held += bytes.len();
        }
    }
    held
}
