//! The key with which targets sign their input, so that it gets past the check of its signature.

use std::sync::LazyLock;

use ring::signature::Ed25519KeyPair;

/// `seed_chains` in `run` makes the same key.
pub static KEY: LazyLock<Ed25519KeyPair> =
    LazyLock::new(|| Ed25519KeyPair::from_seed_unchecked(&[0; 32]).unwrap());
