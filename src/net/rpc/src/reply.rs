//! Replies: encoded bytes, and file ranges that are sent without copying them into memory.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use milena_probe::always;
use milena_runtime::{BoxFuture, File};
use milena_wire::{ApiKey, EncodeError, Message, Piece, frame};

/// A future for a reply. The reply is sent when it is ready and all earlier replies of the
/// connection have been sent.
pub type ReplyFuture = BoxFuture<'static, Reply>;

/// The result of a sequenced request: its reply, and whether the next request must wait for it.
///
/// The future in it may only wait and read. It is dropped when the connection ends, or at the
/// latest [`crate::Limits::drain`] after the server stops.
pub struct Call {
    pub(crate) answer: Answer,
    pub(crate) barrier: bool,
    pub(crate) second_name: Option<&'static str>,
}

/// A reply, or a future for it. A ready reply needs no allocation.
pub(crate) enum Answer {
    Ready(Reply),
    Waiting(ReplyFuture),
}

impl Call {
    /// A reply that is ready.
    pub fn ready(reply: Reply) -> Call {
        Call {
            answer: Answer::Ready(reply),
            barrier: false,
            second_name: None,
        }
    }

    /// The connection's next request starts only when `reply` is ready. This is what clients expect
    /// of most APIs.
    pub fn barrier(reply: ReplyFuture) -> Call {
        Call {
            answer: Answer::Waiting(reply),
            barrier: true,
            second_name: None,
        }
    }

    /// The connection's next request starts at once. Its reply is still sent after this one. After
    /// a Produce, only another Produce starts at once.
    pub fn pipelined(reply: ReplyFuture) -> Call {
        Call {
            answer: Answer::Waiting(reply),
            barrier: false,
            second_name: None,
        }
    }

    /// Wraps the future of the reply. A ready reply becomes a barrier; other calls keep their kind.
    pub fn map_reply(self, wrap: impl FnOnce(ReplyFuture) -> ReplyFuture) -> Call {
        let (reply, barrier) = match self.answer {
            Answer::Ready(reply) => (reply.ready(), true),
            Answer::Waiting(reply) => (reply, self.barrier),
        };
        Call {
            answer: Answer::Waiting(wrap(reply)),
            barrier,
            second_name: self.second_name,
        }
    }

    /// Tells the [`crate::Observer`] a name for the request that is more exact than its API's.
    pub fn also_named(self, name: &'static str) -> Call {
        Call {
            second_name: Some(name),
            ..self
        }
    }
}

impl From<Reply> for Call {
    fn from(reply: Reply) -> Call {
        Call::ready(reply)
    }
}

impl From<ReplyFuture> for Call {
    fn from(reply: ReplyFuture) -> Call {
        Call::barrier(reply)
    }
}

/// The reply to a request.
#[derive(Debug)]
pub enum Reply {
    /// Sends a response.
    Send(Response),
    /// Sends nothing: Produce with `acks=0`.
    Nothing,
    /// Sends all earlier replies, then closes the connection and logs `reason`.
    Close {
        /// The reason for the log.
        reason: String,
    },
}

impl Reply {
    /// A reply with `message`. If it cannot be encoded in the version of the request, the
    /// connection is closed.
    pub fn of<M: Message>(ticket: impl Into<Ticket>, message: &M) -> Reply {
        Reply::from(Response::of(ticket, message))
    }

    /// This reply as a ready future. [`Call::ready`] does the same without an allocation.
    pub fn ready(self) -> ReplyFuture {
        Box::pin(std::future::ready(self))
    }
}

impl From<Result<Response, EncodeError>> for Reply {
    fn from(encoded: Result<Response, EncodeError>) -> Reply {
        match encoded {
            Ok(response) => Reply::Send(response),
            Err(error) => Reply::Close {
                reason: format!("the reply cannot be encoded: {error}"),
            },
        }
    }
}

/// The parts of a request that its reply needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ticket {
    /// The API.
    pub key: ApiKey,
    /// The version of the request and the reply.
    pub version: i16,
    /// The correlation id of the request.
    pub correlation_id: i32,
}

/// An encoded reply with its length field.
#[derive(Debug)]
pub struct Response {
    /// The parts, in order.
    pub pieces: Vec<ResponsePiece>,
    /// The error codes in it, for metrics.
    pub(crate) errors: Vec<i16>,
}

/// A part of a reply.
pub enum ResponsePiece {
    /// Bytes in memory.
    Bytes(Bytes),
    /// A range of a file. The file must contain all of it when it is sent.
    File {
        /// The file.
        file: Arc<dyn File>,
        /// The position of the range in the file.
        offset: u64,
        /// The length of the range.
        len: usize,
    },
}

/// A file range that fills a hole in a message.
#[derive(Clone, Debug)]
pub struct FileRange {
    /// The file.
    pub file: Arc<dyn File>,
    /// The position of the range in the file.
    pub offset: u64,
    /// The length of the range, which must be that of the hole.
    pub len: usize,
}

impl Response {
    /// A frame that is encoded already. Metrics do not count its errors.
    pub fn encoded(pieces: Vec<ResponsePiece>) -> Response {
        Response {
            pieces,
            errors: Vec::new(),
        }
    }

    /// Encodes `message`, which must not have holes, as the reply for `ticket`.
    pub fn of<M: Message>(ticket: impl Into<Ticket>, message: &M) -> Result<Response, EncodeError> {
        Response::with_files(ticket, message, Vec::new())
    }

    /// Encodes `message` as the reply for `ticket`. `files[i]` fills the hole with id `i`.
    pub fn with_files<M: Message>(
        ticket: impl Into<Ticket>,
        message: &M,
        files: Vec<FileRange>,
    ) -> Result<Response, EncodeError> {
        let ticket = ticket.into();
        let (encoded, errors) = frame::encode_response_with_errors(
            ticket.key,
            ticket.version,
            ticket.correlation_id,
            message,
        )?;
        let pieces = encoded
            .into_iter()
            .map(|piece| ResponsePiece::fill(piece, &files))
            .collect();
        Ok(Response { pieces, errors })
    }

    /// The size of the reply in bytes.
    pub fn len(&self) -> usize {
        self.pieces.iter().map(ResponsePiece::len).sum()
    }

    /// Whether the reply is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl ResponsePiece {
    fn fill(piece: Piece, files: &[FileRange]) -> ResponsePiece {
        match piece {
            Piece::Bytes(bytes) => ResponsePiece::Bytes(bytes),
            Piece::Hole { id, len } => {
                let range = files
                    .get(id as usize)
                    .expect("every hole of a reply has a file range");
                always!(
                    range.len == len as usize,
                    "hole {id} has {len} bytes, but its file range has {}",
                    range.len
                );
                ResponsePiece::File {
                    file: range.file.clone(),
                    offset: range.offset,
                    len: range.len,
                }
            }
        }
    }

    /// The size of the part in bytes.
    pub fn len(&self) -> usize {
        match self {
            ResponsePiece::Bytes(bytes) => bytes.len(),
            ResponsePiece::File { len, .. } => *len,
        }
    }

    /// Whether the part is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl fmt::Debug for ResponsePiece {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ResponsePiece::Bytes(bytes) => write!(f, "Bytes({})", bytes.len()),
            ResponsePiece::File { offset, len, .. } => write!(f, "File({offset}+{len})"),
        }
    }
}
