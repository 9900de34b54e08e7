//! Operations of plans with security. They need each other, so `draw/security.rs` draws them all.

pub(super) mod changes;
pub(super) mod users;

use crate::plan::Args;

/// The argument `key`, which is one of `words`.
fn word(args: &Args, key: &str, words: &[&'static str]) -> &'static str {
    let given: String = args.get(key).expect("an operation has all its arguments");
    let known = words.iter().find(|word| **word == given);
    known.expect("plans have known words only")
}
