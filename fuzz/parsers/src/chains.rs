//! Chains of certificates. An input is DER: a root, a leaf, and then CAs and revocation lists.
//!
//! A changed certificate would fail at its signature, before any other check. So all seeds have the
//! same key, with which the target signs each certificate again.

use crate::signer;

const SIGNATURE_BYTES: usize = 64;

pub fn run(mut input: &[u8]) {
    let mut all = Vec::new();
    while let Some((encoded, content)) = first_value(input) {
        input = &input[encoded.len()..];
        all.push(signed_again(encoded, content).unwrap_or_else(|| encoded.to_vec()));
    }
    let [root, leaf, others @ ..] = &mut all[..] else {
        return;
    };

    if milena_tls::verify_untrusted(leaf, others, root) && leaf != root {
        *leaf.last_mut().expect("a value has a header") ^= 1;
        let is_trusted = milena_tls::verify_untrusted(leaf, others, root);
        assert!(!is_trusted, "a leaf with a wrong signature is trusted");
    }
}

/// The signed part comes first in a certificate, and the signature last.
fn signed_again(encoded: &[u8], content: &[u8]) -> Option<Vec<u8>> {
    let (signed_part, _) = first_value(content)?;
    let (unsigned, _) = encoded.split_last_chunk::<SIGNATURE_BYTES>()?;
    Some([unsigned, signer::KEY.sign(signed_part).as_ref()].concat())
}

/// The value at the start of `der`, with and without its header.
fn first_value(der: &[u8]) -> Option<(&[u8], &[u8])> {
    let (header, length) = match *der {
        [_, length @ ..=0x7F, ..] => (2, u16::from(length)),
        [_, 0x81, length, ..] => (3, u16::from(length)),
        [_, 0x82, high, low, ..] => (4, u16::from_be_bytes([high, low])),
        _ => return None,
    };
    let encoded = der.get(..header + usize::from(length))?;
    Some((encoded, &encoded[header..]))
}
