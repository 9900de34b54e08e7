//! The identity behind a connection, and its encoding in an Envelope.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

/// Kafka's principal, written `User:ann`. Clones are cheap.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Principal {
    text: Arc<str>,
    colon: usize,
}

/// The text does not have the form `type:name`.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("`{0}` is not a principal: expected type:name, such as User:ann")]
pub struct InvalidPrincipal(pub String);

impl Principal {
    /// The principal with this type and name.
    pub fn new(kind: &str, name: &str) -> Principal {
        Principal {
            text: format!("{kind}:{name}").into(),
            colon: kind.len(),
        }
    }

    /// `User:name`.
    pub fn user(name: &str) -> Principal {
        Principal::new("User", name)
    }

    /// `User:ANONYMOUS`: a connection without authentication.
    pub fn anonymous() -> Principal {
        Principal::user("ANONYMOUS")
    }

    /// The type, usually `User`.
    pub fn kind(&self) -> &str {
        &self.text[..self.colon]
    }

    /// The name.
    pub fn name(&self) -> &str {
        &self.text[self.colon + 1..]
    }

    /// `type:name`, as ACLs store it.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl FromStr for Principal {
    type Err = InvalidPrincipal;

    fn from_str(text: &str) -> Result<Principal, InvalidPrincipal> {
        let (kind, name) = text
            .split_once(':')
            .ok_or_else(|| InvalidPrincipal(text.to_owned()))?;
        Ok(Principal::new(kind, name))
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// The result of authentication.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Identity {
    /// For a delegation token, its owner.
    pub principal: Principal,
    /// Whether a delegation token was used. Such a connection may not manage tokens.
    pub is_token: bool,
}

impl Identity {
    /// The identity of a principal that used no delegation token.
    pub fn of(principal: Principal) -> Identity {
        Identity {
            principal,
            is_token: false,
        }
    }

    /// The identity of a connection without authentication.
    pub fn anonymous() -> Identity {
        Identity::of(Principal::anonymous())
    }
}
