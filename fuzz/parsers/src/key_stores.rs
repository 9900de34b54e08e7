//! Key stores and trust stores in PKCS12, JKS, JCEKS and PEM.

/// That of the seeds.
const PASSWORD: &str = "changeit";

pub fn run(input: &[u8]) {
    if has_many_iterations(input) {
        return;
    }

    // Without a password, neither the MAC of PKCS12 nor the checksum of JKS keeps a changed file
    // from the parser.
    milena_tls::open_untrusted(input, None);
    milena_tls::open_untrusted(input, Some(PASSWORD));
}

/// Whether a key might be derived in more than 65,537 iterations, which takes seconds.
///
/// It looks for an ASN.1 integer of three bytes. 65,537 is the exponent of RSA keys.
fn has_many_iterations(input: &[u8]) -> bool {
    input.windows(5).any(|window| match *window {
        [0x02, 3, high, middle, low] => u32::from_be_bytes([0, high, middle, low]) > 65_537,
        _ => false,
    })
}
