//! Password-based encryption: the schemes with which Java and OpenSSL protect private keys, and the
//! certificates in PKCS12 files. Most of them are weak by today's standards. They are only read,
//! never written.

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, KeyInit, KeyIvInit};
use des::{Des, TdesEde3};
use pkcs8::der::Decode;
use pkcs8::pkcs5::pbes2;
use pkcs12::kdf::{Pkcs12KeyType, derive_key};
use rc2::Rc2;
use rc4::{Rc4, StreamCipher};
use sha1::{Digest, Sha1};

use crate::der::{SEQUENCE, Value};
use crate::error::StoreError::{self, Damaged, Unsupported, WrongPassword};

/// The most rounds in which a key is derived from a password, as in Java.
const ITERATIONS_MAX: u32 = 5_000_000;
/// The largest product of scrypt's three parameters. Each unit stands for 128 bytes, so this is 1
/// GiB.
const SCRYPT_COST_MAX: u128 = 1 << 23;

/// Decrypts with a key and an initialization vector. `None` if the padding is wrong.
type Cipher = fn(&[u8], &[u8], &[u8]) -> Option<Vec<u8>>;

/// The PKCS#8 key in an EncryptedPrivateKeyInfo.
pub(crate) fn decrypt_key(encrypted: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    let [algorithm, data] = Value::first(encrypted)
        .and_then(Value::fields)
        .ok_or(Damaged)?;
    decrypt(algorithm, data.content, password)
}

/// Decrypts `data`, which holds an ASN.1 sequence, with the scheme that the AlgorithmIdentifier
/// `algorithm` names.
pub(crate) fn decrypt(
    algorithm: Value<'_>,
    data: &[u8],
    password: &str,
) -> Result<Vec<u8>, StoreError> {
    let fields = algorithm.parts().ok_or(Damaged)?;
    let id = fields
        .first()
        .and_then(|id| id.object_id())
        .ok_or(Damaged)?;
    let parameters = || fields.get(1).copied().ok_or(Damaged);
    let pkcs12 =
        |cipher: Cipher, key_bytes| with_pkcs12(cipher, key_bytes, parameters()?, data, password);

    let plain = match id.as_str() {
        "1.2.840.113549.1.5.13" => with_pbes2(parameters()?, data, password)?,
        "1.2.840.113549.1.5.3" => with_md5_and_des(parameters()?, data, password)?,
        "1.2.840.113549.1.12.1.1" => pkcs12(rc4, 16)?,
        "1.2.840.113549.1.12.1.2" => pkcs12(rc4, 5)?,
        "1.2.840.113549.1.12.1.3" => pkcs12(cbc::<TdesEde3>, 24)?,
        "1.2.840.113549.1.12.1.5" => pkcs12(cbc::<Rc2>, 16)?,
        "1.2.840.113549.1.12.1.6" => pkcs12(cbc::<Rc2>, 5)?,
        "1.3.6.1.4.1.42.2.17.1.1" => with_jks(data, password)?,
        "1.3.6.1.4.1.42.2.19.1" => with_jceks(parameters()?, data, password)?,
        _ => return Err(unsupported(&format!("the scheme {id}"))),
    };

    match plain {
        Some(plain) if is_sequence(&plain) => Ok(plain),
        _ => Err(WrongPassword),
    }
}

/// The password as Java's `char`s, the high byte first.
pub(crate) fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

/// What PKCS12 derives keys from (RFC 7292, B.1). Some programs leave out the terminator of an
/// empty password.
pub(crate) fn pkcs12_passwords(password: &str) -> Vec<Vec<u8>> {
    let mut forms = vec![[utf16(password), vec![0, 0]].concat()];
    if password.is_empty() {
        forms.push(Vec::new());
    }
    forms
}

/// `count`, if deriving a key in that many rounds is within the limit.
pub(crate) fn checked_iterations(count: u32) -> Result<i32, StoreError> {
    match count {
        0 => Err(Damaged),
        1..=ITERATIONS_MAX => Ok(count.cast_signed()),
        _ => Err(Unsupported(format!(
            "derives a key in more than {ITERATIONS_MAX} iterations"
        ))),
    }
}

fn unsupported(scheme: &str) -> StoreError {
    Unsupported(format!(
        "is encrypted with {scheme}, which is not supported: encrypt it with AES-256"
    ))
}

/// One wrong password in 256 gives a valid padding, and RC4 has none, so the content must tell.
fn is_sequence(plain: &[u8]) -> bool {
    Value::first(plain)
        .is_some_and(|value| value.tag == SEQUENCE && value.encoded.len() == plain.len())
}

fn salt_and_iterations(parameters: Value<'_>) -> Result<(&[u8], i32), StoreError> {
    let [salt, count] = parameters.fields().ok_or(Damaged)?;
    let count = count.integer().ok_or(Damaged)?;
    Ok((salt.content, checked_iterations(count)?))
}

/// PBES2 (RFC 8018, 6.2), the default of today's keytool and OpenSSL.
fn with_pbes2(
    parameters: Value<'_>,
    data: &[u8],
    password: &str,
) -> Result<Option<Vec<u8>>, StoreError> {
    let parameters = pbes2::Parameters::from_der(parameters.encoded)
        .map_err(|_| unsupported("a variant of PBES2 without AES or 3DES"))?;

    if let Some(pbkdf2) = parameters.kdf.pbkdf2() {
        checked_iterations(pbkdf2.iteration_count)?;
    }
    if let Some(scrypt) = parameters.kdf.scrypt() {
        let blocks = u128::from(scrypt.block_size) * u128::from(scrypt.parallelization);
        if u128::from(scrypt.cost_parameter) * blocks > SCRYPT_COST_MAX {
            return Err(Unsupported(
                "derives a key with scrypt in more than 1 GiB".into(),
            ));
        }
    }
    Ok(parameters.decrypt(password, data).ok())
}

/// PBE-MD5-DES (RFC 8018, 6.1), which the manual of the Postgres JDBC driver recommends.
fn with_md5_and_des(
    parameters: Value<'_>,
    data: &[u8],
    password: &str,
) -> Result<Option<Vec<u8>>, StoreError> {
    let (salt, iterations) = salt_and_iterations(parameters)?;
    let mut hash = [password.as_bytes(), salt].concat();
    for _ in 0..iterations {
        hash = md5::compute(&hash).to_vec();
    }

    let (key, vector) = hash.split_at(8);
    Ok(cbc::<Des>(key, vector, data))
}

/// The schemes PBE-SHA1-… (RFC 7292, appendix C).
fn with_pkcs12(
    cipher: Cipher,
    key_bytes: usize,
    parameters: Value<'_>,
    data: &[u8],
    password: &str,
) -> Result<Option<Vec<u8>>, StoreError> {
    let (salt, iterations) = salt_and_iterations(parameters)?;
    for password in pkcs12_passwords(password) {
        let derive = |kind, len| {
            derive_key::<Sha1>(&password, salt, kind, iterations, len).map_err(|_| Damaged)
        };
        let key = derive(Pkcs12KeyType::EncryptionKey, key_bytes)?;
        let vector = derive(Pkcs12KeyType::Iv, 8)?;
        if let Some(plain) = cipher(&key, &vector, data).filter(|plain| is_sequence(plain)) {
            return Ok(Some(plain));
        }
    }

    Ok(None)
}

/// Sun's own scheme for keys in JKS files. `data` is a salt, the key XORed with a chain of hashes
/// that starts at the salt, and a hash of the key.
fn with_jks(data: &[u8], password: &str) -> Result<Option<Vec<u8>>, StoreError> {
    const HASH_BYTES: usize = 20;
    let (salt, rest) = data.split_first_chunk::<HASH_BYTES>().ok_or(Damaged)?;
    let (encrypted, checksum) = rest.split_last_chunk::<HASH_BYTES>().ok_or(Damaged)?;
    let password = utf16(password);
    let hash = |bytes: &[u8]| -> [u8; HASH_BYTES] {
        Sha1::new()
            .chain_update(&password)
            .chain_update(bytes)
            .finalize()
            .into()
    };

    let mut plain = Vec::new();
    let mut mask = *salt;
    for block in encrypted.chunks(HASH_BYTES) {
        mask = hash(&mask);
        plain.extend(block.iter().zip(mask).map(|(byte, mask)| byte ^ mask));
    }
    Ok((hash(&plain) == *checksum).then_some(plain))
}

/// Sun's PBEWithMD5AndTripleDES, for keys in JCEKS files. Each half of the salt gives half of the
/// 32 bytes of key and initialization vector.
fn with_jceks(
    parameters: Value<'_>,
    data: &[u8],
    password: &str,
) -> Result<Option<Vec<u8>>, StoreError> {
    let (salt, iterations) = salt_and_iterations(parameters)?;
    let mut salt = <[u8; 8]>::try_from(salt).map_err(|_| Damaged)?;
    if salt[..4] == salt[4..] {
        salt[..4].reverse();
    }

    let mut derived = Vec::new();
    for half in salt.chunks(4) {
        let mut hash = half.to_vec();
        for _ in 0..iterations {
            hash = md5::compute([&hash, password.as_bytes()].concat()).to_vec();
        }
        derived.extend(hash);
    }
    let (key, vector) = derived.split_at(24);
    Ok(cbc::<TdesEde3>(key, vector, data))
}

fn cbc<C: KeyInit + BlockCipherDecrypt>(key: &[u8], vector: &[u8], data: &[u8]) -> Option<Vec<u8>> {
    let decryptor = cbc::Decryptor::<C>::new_from_slices(key, vector).ok()?;
    decryptor.decrypt_padded_vec::<Pkcs7>(data).ok()
}

fn rc4(key: &[u8], _vector: &[u8], data: &[u8]) -> Option<Vec<u8>> {
    let mut plain = data.to_vec();
    Rc4::new_from_slice(key).ok()?.apply_keystream(&mut plain);
    Some(plain)
}
