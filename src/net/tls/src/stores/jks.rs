//! Reads Java's JKS and JCEKS files. Both have this layout, with big-endian numbers:
//!
//! ```text
//! file        = magic:4 version:4 count:4 entry* checksum:20
//! entry       = kind:4 alias:text date:8 (key | certificate)
//! key         = encrypted:bytes count:4 certificate*
//! certificate = type:text der:bytes          (version 1 has no type)
//! text        = length:2 content
//! bytes       = length:4 content
//! ```

use sha1::{Digest, Sha1};

use crate::error::StoreError::{self, Damaged, Unsupported, WrongPassword};
use crate::stores::pbe;

const JKS_MAGIC: [u8; 4] = [0xFE, 0xED, 0xFE, 0xED];
const JCEKS_MAGIC: [u8; 4] = [0xCE; 4];

const PRIVATE_KEY: usize = 1;
const TRUSTED_CERTIFICATE: usize = 2;
const SECRET_KEY: usize = 3;

/// The most entries of a file. Java's own `cacerts` has about 150.
const ENTRIES_MAX: usize = 10_000;
/// The most certificates of one key.
const CHAIN_MAX: usize = 100;

#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Entry<'a> {
    /// An EncryptedPrivateKeyInfo, and its certificates with its own first.
    Key {
        encrypted: &'a [u8],
        chain: Vec<&'a [u8]>,
    },
    Trusted(&'a [u8]),
}

/// Whether `bytes` start as a JKS or JCEKS file does.
pub(crate) fn is_jks(bytes: &[u8]) -> bool {
    bytes.starts_with(&JKS_MAGIC) || bytes.starts_with(&JCEKS_MAGIC)
}

/// The entries in the order of the file. As in Java, the checksum is not checked without a
/// `password`.
pub(crate) fn entries<'a>(
    bytes: &'a [u8],
    password: Option<&str>,
) -> Result<Vec<Entry<'a>>, StoreError> {
    let mut reader = Reader { rest: bytes };
    reader.take(JKS_MAGIC.len())?;
    let version = reader.number(4)?;
    if !(1..=2).contains(&version) {
        return Err(Unsupported(format!(
            "has the unknown version {version} of JKS"
        )));
    }

    let count = reader.number(4)?;
    if count > ENTRIES_MAX {
        return Err(Unsupported(format!("has more than {ENTRIES_MAX} entries")));
    }
    let mut entries = Vec::new();
    for _ in 0..count {
        entries.push(reader.entry(version)?);
    }

    let content = &bytes[..bytes.len() - reader.rest.len()];
    let checksum = reader.take(Sha1::output_size())?;
    if let Some(password) = password {
        // The phrase is part of the format.
        let expected = Sha1::new()
            .chain_update(pbe::utf16(password))
            .chain_update("Mighty Aphrodite")
            .chain_update(content)
            .finalize();
        if expected[..] != *checksum {
            return Err(WrongPassword);
        }
    }
    Ok(entries)
}

struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    fn entry(&mut self, version: usize) -> Result<Entry<'a>, StoreError> {
        let kind = self.number(4)?;
        let _alias = self.text()?;
        let _date = self.take(8)?;

        match kind {
            PRIVATE_KEY => {
                let encrypted = self.bytes()?;
                let count = self.number(4)?;
                if count > CHAIN_MAX {
                    return Err(Unsupported(format!(
                        "has a key with more than {CHAIN_MAX} certificates"
                    )));
                }

                let mut chain = Vec::new();
                for _ in 0..count {
                    chain.push(self.certificate(version)?);
                }
                Ok(Entry::Key { encrypted, chain })
            }
            TRUSTED_CERTIFICATE => Ok(Entry::Trusted(self.certificate(version)?)),
            // It is a serialized Java object without a length, so the entries after it cannot be
            // found.
            SECRET_KEY => Err(Unsupported(
                "has a secret key, which is not supported in JCEKS: \
                 remove it with `keytool -delete`"
                    .into(),
            )),
            _ => Err(Damaged),
        }
    }

    fn certificate(&mut self, version: usize) -> Result<&'a [u8], StoreError> {
        if version == 2 {
            let _type = self.text()?;
        }
        self.bytes()
    }

    fn text(&mut self) -> Result<&'a [u8], StoreError> {
        let len = self.number(2)?;
        self.take(len)
    }

    fn bytes(&mut self) -> Result<&'a [u8], StoreError> {
        let len = self.number(4)?;
        self.take(len)
    }

    /// A big-endian number of `len` bytes.
    fn number(&mut self, len: usize) -> Result<usize, StoreError> {
        let mut number = 0;
        for byte in self.take(len)? {
            number = (number << 8) | usize::from(*byte);
        }
        Ok(number)
    }

    fn take(&mut self, len: usize) -> Result<&'a [u8], StoreError> {
        self.rest.split_off(..len).ok_or(Damaged)
    }
}
