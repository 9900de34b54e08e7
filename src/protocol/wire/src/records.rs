//! The content of `records` fields: record batches as a list of pieces, which are never copied or
//! inspected. `milena-batch` decodes them.

use std::ops::Deref;

use bytes::{Bytes, BytesMut};

use crate::message::release;

/// A piece of an encoded message: bytes, or a hole that the sender fills in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Piece {
    /// The bytes.
    Bytes(Bytes),
    /// `len` bytes that the sender takes from elsewhere, for example from a file. The caller
    /// chooses the `id`.
    Hole {
        /// Identifies the hole.
        id: u32,
        /// The number of bytes.
        len: u32,
    },
}

impl Piece {
    /// The number of bytes to send.
    #[allow(
        clippy::len_without_is_empty,
        reason = "an empty piece means nothing in particular"
    )]
    pub fn len(&self) -> usize {
        match self {
            Piece::Bytes(bytes) => bytes.len(),
            Piece::Hole { len, .. } => *len as usize,
        }
    }
}

/// A piece of a `records` field.
pub type RecordsPiece = Piece;

/// The content of a `records` field. Decoded content is one slice of the frame. Content to encode
/// may have any number of pieces.
#[derive(Clone, Debug, Default)]
pub struct Records {
    content: Content,
}

/// The content, which is nearly always a single buffer or hole.
#[derive(Clone, Debug)]
pub(crate) enum Content {
    Whole(Bytes),
    Hole { id: u32, len: u32 },
    Pieces(Pieces),
}

/// Several pieces. This is rare, so that dropping them is kept out of the drop code of structs with
/// records.
#[derive(Clone, Debug)]
pub(crate) struct Pieces(Vec<Piece>);

impl Drop for Pieces {
    #[inline]
    fn drop(&mut self) {
        release(std::mem::take(&mut self.0));
    }
}

impl Deref for Pieces {
    type Target = [Piece];

    fn deref(&self) -> &[Piece] {
        &self.0
    }
}

impl Default for Content {
    fn default() -> Content {
        Content::Whole(Bytes::new())
    }
}

impl Records {
    /// No records.
    pub const fn new() -> Records {
        Records {
            content: Content::Whole(Bytes::new()),
        }
    }

    /// The given pieces, in order.
    pub fn from_pieces(pieces: Vec<Piece>) -> Records {
        Records {
            content: Content::Pieces(Pieces(pieces)),
        }
    }

    /// A hole of `len` bytes.
    pub fn hole(id: u32, len: u32) -> Records {
        Records {
            content: Content::Hole { id, len },
        }
    }

    /// The number of bytes, including holes.
    pub fn len(&self) -> usize {
        match &self.content {
            Content::Whole(bytes) => bytes.len(),
            Content::Hole { len, .. } => *len as usize,
            Content::Pieces(pieces) => pieces.iter().map(Piece::len).sum(),
        }
    }

    /// Whether there are no bytes.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The pieces, in order.
    pub fn pieces(&self) -> impl Iterator<Item = Piece> + '_ {
        let (single, several) = match &self.content {
            Content::Whole(bytes) => (Some(Piece::Bytes(bytes.clone())), [].as_slice()),
            Content::Hole { id, len } => (Some(Piece::Hole { id: *id, len: *len }), [].as_slice()),
            Content::Pieces(pieces) => (None, &**pieces),
        };
        single.into_iter().chain(several.iter().cloned())
    }

    /// The content.
    #[inline(always)]
    pub(crate) fn content(&self) -> &Content {
        &self.content
    }

    /// The bytes, copied only if there are several pieces. Decoded records always have one piece.
    /// `None` if there is a hole.
    pub fn into_bytes(self) -> Option<Bytes> {
        let pieces = match self.content {
            Content::Whole(bytes) => return Some(bytes),
            Content::Hole { .. } => return None,
            Content::Pieces(mut pieces) => std::mem::take(&mut pieces.0),
        };
        join(pieces)
    }
}

/// Joins the pieces and copies them if there are several. `None` if there is a hole.
pub(crate) fn join(mut pieces: Vec<Piece>) -> Option<Bytes> {
    if pieces.len() == 1 {
        return match pieces.remove(0) {
            Piece::Bytes(bytes) => Some(bytes),
            Piece::Hole { .. } => None,
        };
    }

    let mut whole = BytesMut::with_capacity(pieces.iter().map(Piece::len).sum());
    for piece in pieces {
        match piece {
            Piece::Bytes(bytes) => whole.extend_from_slice(&bytes),
            Piece::Hole { .. } => return None,
        }
    }

    Some(whole.freeze())
}

impl From<Bytes> for Records {
    fn from(bytes: Bytes) -> Records {
        Records {
            content: Content::Whole(bytes),
        }
    }
}

impl FromIterator<Bytes> for Records {
    fn from_iter<I: IntoIterator<Item = Bytes>>(bytes: I) -> Records {
        Records::from_pieces(bytes.into_iter().map(Piece::Bytes).collect())
    }
}

/// Equal if the same bytes and holes are sent, however they are split.
impl PartialEq for Records {
    fn eq(&self, other: &Records) -> bool {
        if let (Content::Whole(a), Content::Whole(b)) = (&self.content, &other.content) {
            return a == b;
        }

        match (self.clone().into_bytes(), other.clone().into_bytes()) {
            (Some(a), Some(b)) => a == b,
            (None, None) => self.pieces().eq(other.pieces()),
            _ => false,
        }
    }
}
