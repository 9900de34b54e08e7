//! `Str`: immutable UTF-8 text that shares the bytes of a frame.

use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;

use bytes::Bytes;
use milena_types::TopicName;

/// Immutable UTF-8 text, usually a slice of a frame. Cloning only increments a reference count.
///
/// A small `Str` keeps its whole frame in memory. Use [`Str::detached`] for text that outlives the
/// request.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Str(Bytes);

impl Str {
    /// The empty text.
    pub const fn new() -> Str {
        Str(Bytes::new())
    }

    /// Static text, without a copy.
    pub const fn from_static(text: &'static str) -> Str {
        Str(Bytes::from_static(text.as_bytes()))
    }

    /// Copies `text` to its own memory.
    pub fn copy_from(text: &str) -> Str {
        Str(Bytes::copy_from_slice(text.as_bytes()))
    }

    /// Copies the text to its own memory, so that it does not keep a frame in memory.
    pub fn detached(&self) -> Str {
        Str::copy_from(self)
    }

    /// Converts `bytes` without a copy. Returns them as the error if they are not UTF-8.
    #[inline]
    pub fn from_utf8(bytes: Bytes) -> Result<Str, Bytes> {
        match std::str::from_utf8(&bytes) {
            Ok(_) => Ok(Str(bytes)),
            Err(_) => Err(bytes),
        }
    }

    /// The text as a `str`.
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).expect("a `Str` is always UTF-8")
    }

    /// The text as bytes.
    pub fn as_bytes(&self) -> &Bytes {
        &self.0
    }
}

/// Converts invalid UTF-8 to text. Each invalid sequence becomes one U+FFFD, as in Java's `String`.
/// For half of a surrogate pair, Java counts two or three bytes as one invalid sequence, while the
/// standard library counts each byte.
pub(crate) struct Replaced<'a> {
    bytes: &'a [u8],
    len: usize,
}

impl<'a> Replaced<'a> {
    /// Computes the size of the text.
    pub(crate) fn of(bytes: &'a [u8]) -> Replaced<'a> {
        let len = pieces(bytes).map(str::len).sum();
        Replaced { bytes, len }
    }

    /// The size of the text in bytes.
    pub(crate) fn len(&self) -> usize {
        self.len
    }
}

/// The valid parts of `bytes`, and U+FFFD for each invalid sequence.
fn pieces(bytes: &[u8]) -> impl Iterator<Item = &str> {
    // Half of a surrogate pair is 0xED and two more bytes. This counts how many of them were read.
    let mut surrogate_bytes = 0;
    bytes.utf8_chunks().flat_map(move |chunk| {
        let continues_surrogate = chunk.valid().is_empty()
            && matches!(
                (surrogate_bytes, chunk.invalid()),
                (1, [0xa0..=0xbf]) | (2, [0x80..=0xbf])
            );
        if continues_surrogate {
            surrogate_bytes += 1;
            return ["", ""];
        }

        match chunk.invalid() {
            [] => {
                surrogate_bytes = 0;
                [chunk.valid(), ""]
            }
            invalid => {
                surrogate_bytes = if invalid == [0xed] { 1 } else { 0 };
                [chunk.valid(), "\u{fffd}"]
            }
        }
    })
}

impl From<Replaced<'_>> for Str {
    fn from(replaced: Replaced<'_>) -> Str {
        let mut text = String::with_capacity(replaced.len);
        text.extend(pieces(replaced.bytes));
        Str::from(text)
    }
}

impl Deref for Str {
    type Target = str;

    fn deref(&self) -> &str {
        self.as_str()
    }
}

impl AsRef<str> for Str {
    fn as_ref(&self) -> &str {
        self.as_str()
    }
}

impl Borrow<str> for Str {
    fn borrow(&self) -> &str {
        self.as_str()
    }
}

impl std::hash::Hash for Str {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.as_str().hash(state);
    }
}

impl From<&'static str> for Str {
    fn from(text: &'static str) -> Str {
        Str::from_static(text)
    }
}

impl From<String> for Str {
    fn from(text: String) -> Str {
        Str(Bytes::from(text))
    }
}

impl From<&TopicName> for Str {
    fn from(name: &TopicName) -> Str {
        Str::copy_from(name.as_str())
    }
}

impl PartialEq<str> for Str {
    fn eq(&self, other: &str) -> bool {
        self.0 == other.as_bytes()
    }
}

impl PartialEq<&str> for Str {
    fn eq(&self, other: &&str) -> bool {
        self.0 == other.as_bytes()
    }
}

impl fmt::Display for Str {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self.as_str(), f)
    }
}

impl fmt::Debug for Str {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}
