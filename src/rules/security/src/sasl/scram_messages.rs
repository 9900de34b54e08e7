//! Parses the four messages of SCRAM (RFC 5802, section 7). The results borrow the text, because
//! proofs are computed over the bytes that were sent.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

/// The longest message. A server keeps the first one until the second arrives.
pub(super) const MAX_MESSAGE_BYTES: usize = 8192;

pub(super) struct ClientFirst<'a> {
    pub authorization_id: Option<String>,
    pub user: String,
    pub nonce: &'a str,
    /// Kafka's extension `tokenauth=true`. Other extensions are ignored.
    pub is_token: bool,
    /// The message without its GS2 header.
    pub bare: &'a str,
}

impl ClientFirst<'_> {
    pub fn parse(message: &[u8]) -> Option<ClientFirst<'_>> {
        let (authorization_id, bare) = split_gs2_header(text(message)?)?;
        let mut parts = bare.split(',');
        let user = unescape(parts.next()?.strip_prefix("n=")?)?;
        let nonce = nonce(parts.next()?)?;

        let mut is_token = false;
        for part in parts {
            if let ("tokenauth", value) = extension(part)? {
                is_token = value.eq_ignore_ascii_case("true");
            }
        }

        Some(ClientFirst {
            authorization_id,
            user,
            nonce,
            is_token,
            bare,
        })
    }
}

pub(super) struct ServerFirst<'a> {
    pub nonce: &'a str,
    pub salt: Vec<u8>,
    pub iterations: i32,
    pub whole: &'a str,
}

impl ServerFirst<'_> {
    pub fn parse(message: &[u8]) -> Option<ServerFirst<'_>> {
        let whole = text(message)?;
        let mut parts = whole.split(',');
        let nonce = nonce(parts.next()?)?;
        let salt = binary(parts.next()?, "s=")?;
        let iterations = parts.next()?.strip_prefix("i=")?.parse().ok()?;
        for part in parts {
            extension(part)?;
        }

        Some(ServerFirst {
            nonce,
            salt,
            iterations,
            whole,
        })
    }
}

pub(super) struct ClientFinal<'a> {
    pub nonce: &'a str,
    pub proof: Vec<u8>,
    pub without_proof: &'a str,
}

impl ClientFinal<'_> {
    pub fn parse(message: &[u8]) -> Option<ClientFinal<'_>> {
        let (without_proof, proof) = text(message)?.rsplit_once(',')?;
        let proof = binary(proof, "p=")?;
        let mut parts = without_proof.split(',');

        // No mechanism with channel binding is offered, so there is nothing that this value could
        // protect.
        binary(parts.next()?, "c=")?;
        let nonce = nonce(parts.next()?)?;
        for part in parts {
            extension(part)?;
        }

        Some(ClientFinal {
            nonce,
            proof,
            without_proof,
        })
    }
}

pub(super) enum ServerFinal<'a> {
    Signature(Vec<u8>),
    Error(&'a str),
}

impl ServerFinal<'_> {
    pub fn parse(message: &[u8]) -> Option<ServerFinal<'_>> {
        let first = text(message)?.split(',').next()?;
        match first.strip_prefix("e=") {
            Some(error) => Some(ServerFinal::Error(error)),
            None => binary(first, "v=").map(ServerFinal::Signature),
        }
    }
}

/// The authorization id and the rest of a first message; also for OAUTHBEARER. Refuses channel
/// binding.
pub(super) fn split_gs2_header(message: &str) -> Option<(Option<String>, &str)> {
    let rest = message
        .strip_prefix("n,")
        .or_else(|| message.strip_prefix("y,"))?;
    let (id, rest) = rest.split_once(',')?;
    if id.is_empty() {
        return Some((None, rest));
    }

    let authorization_id = unescape(id.strip_prefix("a=")?)?;
    Some((Some(authorization_id), rest))
}

pub(super) fn escape(user: &str) -> String {
    user.replace('=', "=3D").replace(',', "=2C")
}

fn unescape(name: &str) -> Option<String> {
    let mut pieces = name.split('=');
    let mut user = pieces.next()?.to_owned();
    for piece in pieces {
        let (code, rest) = piece.split_at_checked(2)?;
        user.push(match code {
            "2C" => ',',
            "3D" => '=',
            _ => return None,
        });
        user.push_str(rest);
    }

    (!user.is_empty()).then_some(user)
}

fn text(message: &[u8]) -> Option<&str> {
    if message.len() > MAX_MESSAGE_BYTES || message.contains(&0) {
        return None;
    }
    str::from_utf8(message).ok()
}

fn nonce(part: &str) -> Option<&str> {
    part.strip_prefix("r=")
        .filter(|nonce| !nonce.is_empty() && nonce.bytes().all(|byte| byte.is_ascii_graphic()))
}

fn binary(part: &str, prefix: &str) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(part.strip_prefix(prefix)?).ok()
}

fn extension(part: &str) -> Option<(&str, &str)> {
    part.split_once('=')
        .filter(|(name, value)| is_extension_name(name) && !value.is_empty())
}

pub(super) fn is_extension_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic())
}

pub(super) fn xor(left: &[u8], right: &[u8]) -> Vec<u8> {
    let pairs = left.iter().zip(right);
    pairs.map(|(left, right)| left ^ right).collect()
}
