//! Text and bytes of clients: what is kept, and what log messages show of them.

use std::fmt;

use bytes::Bytes;

/// The most characters of a group id in a message, which must fit into a string of the protocol.
pub(crate) const SHOWN_ID_MAX: usize = 1000;

/// The most characters of a client's text in a log message.
const QUOTED_MAX: usize = 200;

/// Copies `bytes` to their own memory, so that they do not keep a request or a piece of the log in
/// memory.
pub(crate) fn detached(bytes: &Bytes) -> Bytes {
    Bytes::copy_from_slice(bytes)
}

/// Such as "1 member" or "2 members".
pub(crate) struct Members(pub usize);

impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            1 => f.write_str("1 member"),
            count => write!(f, "{count} members"),
        }
    }
}

/// Text of a client for a log message: in quotes, with line breaks escaped, and not longer than
/// useful.
pub(crate) struct Quoted<'a>(pub &'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.char_indices().nth(QUOTED_MAX) {
            Some((end, _)) => write!(f, "{:?}...", &self.0[..end]),
            None => write!(f, "{:?}", self.0),
        }
    }
}

/// A member for a log message, with what tells an operator where it runs.
pub(crate) struct NamedMember<'a> {
    pub id: &'a str,
    pub client_id: &'a str,
    pub host: &'a str,
}

impl fmt::Display for NamedMember<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = Quoted(self.id);
        let client_id = Quoted(self.client_id);
        let host = self.host.trim_start_matches('/');
        write!(f, "member {id} (client {client_id} at {host})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_clients_is_escaped_and_shortened() {
        assert_eq!(Quoted("a\nb").to_string(), r#""a\nb""#);
        assert_eq!(
            Quoted(&"ü".repeat(201)).to_string(),
            format!("\"{}\"...", "ü".repeat(200))
        );
    }
}
