//! Reads PKCS12 files, whose outermost structure is called PFX (RFC 7292). A PFX holds safes, which
//! may be encrypted, and a MAC over them. A safe holds bags, each with one key or certificate.

use hmac::digest::block_api::BlockSizeUser;
use hmac::digest::{Digest, FixedOutputReset};
use hmac::{KeyInit, Mac, SimpleHmac};
use pkcs12::kdf::{Pkcs12KeyType, derive_key};
use sha1::Sha1;
use sha2::{Sha224, Sha256, Sha384, Sha512, Sha512_224, Sha512_256};

use crate::der::{SEQUENCE, Value};
use crate::error::StoreError::{self, Damaged, Unsupported, WrongPassword};
use crate::stores::pbe;

const PLAIN_SAFE: &str = "1.2.840.113549.1.7.1";
const ENCRYPTED_SAFE: &str = "1.2.840.113549.1.7.6";
const KEY_BAG: &str = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG: &str = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG: &str = "1.2.840.113549.1.12.10.1.3";
const REVOCATION_LIST_BAG: &str = "1.2.840.113549.1.12.10.1.4";

/// The most safes of a file. Each may cost the derivation of a key; keytool and OpenSSL write two.
const SAFES_MAX: usize = 100;

pub(crate) enum Bag {
    /// PKCS#8.
    Key(Vec<u8>),
    /// An EncryptedPrivateKeyInfo. Its password may differ from that of the file.
    EncryptedKey(Vec<u8>),
    Certificate(Vec<u8>),
    RevocationList(Vec<u8>),
}

/// Whether `bytes` start as a PFX does: with a sequence whose first field is the version 3.
pub(crate) fn is_pfx(bytes: &[u8]) -> bool {
    let [SEQUENCE, length, rest @ ..] = bytes else {
        return false;
    };

    // A length byte above 0x80 gives the number of further bytes that hold the length.
    let further_length_bytes = usize::from(length.saturating_sub(0x80));
    let first_field = rest.get(further_length_bytes..).and_then(Value::first);
    first_field.and_then(Value::integer) == Some(3)
}

/// The keys and certificates in the order of the file. As in Java, the MAC is not checked without a
/// `password`.
pub(crate) fn bags(bytes: &[u8], password: Option<&str>) -> Result<Vec<Bag>, StoreError> {
    let fields = Value::first(bytes).and_then(Value::parts).ok_or(Damaged)?;

    // The fields are the version, the safes, and an optional MAC.
    let (kind, content) = typed(*fields.get(1).ok_or(Damaged)?)?;
    if kind != PLAIN_SAFE {
        return Err(protected_by_public_key());
    }

    let content = content.octets().ok_or(Damaged)?;
    if let (Some(mac), Some(password)) = (fields.get(2), password) {
        check_mac(*mac, &content, password)?;
    }

    let safes = Value::first(&content)
        .and_then(Value::parts)
        .ok_or(Damaged)?;
    if safes.len() > SAFES_MAX {
        return Err(Unsupported(format!("has more than {SAFES_MAX} safes")));
    }

    let mut bags = Vec::new();
    for safe in safes {
        let safe = open_safe(safe, password.unwrap_or_default())?;
        for bag in Value::first(&safe).and_then(Value::parts).ok_or(Damaged)? {
            bags.extend(read_bag(bag)?);
        }
    }
    Ok(bags)
}

/// The type and the content of a safe, a bag or a certificate:
/// `SEQUENCE { OBJECT IDENTIFIER, [0] EXPLICIT content }`.
fn typed(value: Value<'_>) -> Result<(String, Value<'_>), StoreError> {
    let [kind, wrapper] = value.fields().ok_or(Damaged)?;
    let [content] = wrapper.fields().ok_or(Damaged)?;
    Ok((kind.object_id().ok_or(Damaged)?, content))
}

fn open_safe(safe: Value<'_>, password: &str) -> Result<Vec<u8>, StoreError> {
    let (kind, content) = typed(safe)?;
    match kind.as_str() {
        PLAIN_SAFE => content.octets().ok_or(Damaged),
        ENCRYPTED_SAFE => {
            let [_version, encrypted] = content.fields().ok_or(Damaged)?;
            let [_kind, algorithm, data] = encrypted.fields().ok_or(Damaged)?;
            pbe::decrypt(algorithm, &data.octets().ok_or(Damaged)?, password)
        }
        _ => Err(protected_by_public_key()),
    }
}

/// `None` for what TLS does not need, such as a secret key.
fn read_bag(bag: Value<'_>) -> Result<Option<Bag>, StoreError> {
    let (kind, content) = typed(bag)?;
    Ok(match kind.as_str() {
        KEY_BAG => Some(Bag::Key(content.encoded.to_vec())),
        ENCRYPTED_KEY_BAG => Some(Bag::EncryptedKey(content.encoded.to_vec())),
        CERTIFICATE_BAG => {
            let (_kind, certificate) = typed(content)?;
            Some(Bag::Certificate(certificate.octets().ok_or(Damaged)?))
        }
        REVOCATION_LIST_BAG => {
            let (_kind, list) = typed(content)?;
            Some(Bag::RevocationList(list.octets().ok_or(Damaged)?))
        }
        _ => None,
    })
}

fn protected_by_public_key() -> StoreError {
    Unsupported(
        "is protected with a public key instead of a password, which is not supported".into(),
    )
}

fn check_mac(mac: Value<'_>, content: &[u8], password: &str) -> Result<(), StoreError> {
    let [digest, salt] = mac.fields().ok_or(Damaged)?;
    let [algorithm, expected] = digest.fields().ok_or(Damaged)?;
    let [hash] = algorithm.fields().ok_or(Damaged)?;
    let iterations = match mac.fields() {
        Some([_, _, count]) => pbe::checked_iterations(count.integer().ok_or(Damaged)?)?,
        None => 1,
    };

    let compute = match hash.object_id().ok_or(Damaged)?.as_str() {
        "1.3.14.3.2.26" => compute_mac::<Sha1>,
        "2.16.840.1.101.3.4.2.1" => compute_mac::<Sha256>,
        "2.16.840.1.101.3.4.2.2" => compute_mac::<Sha384>,
        "2.16.840.1.101.3.4.2.3" => compute_mac::<Sha512>,
        "2.16.840.1.101.3.4.2.4" => compute_mac::<Sha224>,
        "2.16.840.1.101.3.4.2.5" => compute_mac::<Sha512_224>,
        "2.16.840.1.101.3.4.2.6" => compute_mac::<Sha512_256>,
        id => {
            return Err(Unsupported(format!(
                "has a MAC with the algorithm {id}, which is not supported"
            )));
        }
    };

    for password in pbe::pkcs12_passwords(password) {
        let computed = compute(&password, salt.content, iterations, content);
        if computed.as_deref() == Some(expected.content) {
            return Ok(());
        }
    }
    Err(WrongPassword)
}

fn compute_mac<D: Digest + FixedOutputReset + BlockSizeUser>(
    password: &[u8],
    salt: &[u8],
    iterations: i32,
    content: &[u8],
) -> Option<Vec<u8>> {
    let key_bytes = <D as Digest>::output_size();
    let key = derive_key::<D>(password, salt, Pkcs12KeyType::Mac, iterations, key_bytes).ok()?;
    let mac = SimpleHmac::<D>::new_from_slice(&key).ok()?;
    Some(mac.chain_update(content).finalize().into_bytes().to_vec())
}
