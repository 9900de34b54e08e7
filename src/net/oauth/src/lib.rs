//! Talks to the identity provider of OAUTHBEARER: key sets for listeners, and tokens for clients.
//! The checks themselves are in `milena-security`.

mod address;
mod key_sets;
mod location;
mod msk;
mod provider;
#[cfg(test)]
mod tests;
mod tokens;

pub use key_sets::load_key_set;
pub use tokens::attach;
