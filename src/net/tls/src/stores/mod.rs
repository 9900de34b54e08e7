//! Opens key stores and trust stores, and knows which password opens what. The content tells the
//! format: keytool writes PKCS12 by default, also into files that are called `.jks`, and Java reads
//! either under both types.

pub(crate) mod jks;
pub(crate) mod pbe;
pub(crate) mod pem;
pub(crate) mod pfx;

use milena_config::{Secret, TlsSettings};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::TlsError;
use crate::error::StoreError;
use crate::stores::jks::Entry;
use crate::stores::pfx::Bag;
use crate::x509::certificate::Certificate;
use crate::x509::revocation::RevocationList;

/// The most private keys of a key store. Each may cost the derivation of a key from a password.
const KEYS_MAX: usize = 100;

/// How many certificates of each key [`Store::read_jks`] takes.
const WHOLE_CHAIN: usize = usize::MAX;
const LEAF_ONLY: usize = 1;

/// The content of a store, in its order.
pub(crate) struct Store {
    /// The start of a sentence about it.
    name: String,
    pub(crate) keys: Vec<PrivateKeyDer<'static>>,
    pub(crate) certificates: Vec<CertificateDer<'static>>,
    /// They become `keys` in a key store. A trust store does not need them.
    encrypted_keys: Vec<Vec<u8>>,
    /// Encoded. A key store does not need them.
    revocation_lists: Vec<Vec<u8>>,
}

/// A password, with the setting that has it or should have it.
#[derive(Clone, Copy)]
struct Password<'a> {
    setting: &'static str,
    text: Option<&'a str>,
}

impl<'a> Password<'a> {
    fn new(setting: &'static str, secret: Option<&'a Secret>) -> Password<'a> {
        Password {
            setting,
            text: secret.map(Secret::expose),
        }
    }

    /// This password, unless only `other` is set.
    fn or_if_unset(self, other: Password<'a>) -> Password<'a> {
        if self.text.is_none() && other.text.is_some() {
            other
        } else {
            self
        }
    }
}

impl Store {
    pub(crate) fn of_keys(settings: &TlsSettings, bytes: &[u8]) -> Result<Store, TlsError> {
        let path = settings.keystore_location.as_deref();
        let mut store = Store::new(match path {
            Some(path) => format!("the key store {path}"),
            None => "ssl.keystore.key".into(),
        });
        let store_password =
            Password::new("ssl.keystore.password", settings.keystore_password.as_ref());
        let key_password = Password::new("ssl.key.password", settings.key_password.as_ref());

        if jks::is_jks(bytes) {
            store.read_jks(bytes, store_password, WHOLE_CHAIN)?;
        } else if pfx::is_pfx(bytes) {
            store.read_pkcs12(bytes, store_password.or_if_unset(key_password))?;
        } else if path.is_none() || pem::is_pem(bytes) {
            store.read_pem(bytes)?;
        } else {
            return Err(store.unknown_format(bytes));
        }

        store.decrypt_keys(key_password, store_password)?;
        Ok(store)
    }

    pub(crate) fn of_trust(settings: &TlsSettings, bytes: &[u8]) -> Result<Store, TlsError> {
        let path = settings.truststore_location.as_deref();
        let mut store = Store::new(match (path, &settings.truststore_certificates) {
            (Some(path), _) => format!("the trust store {path}"),
            (None, Some(_)) => "ssl.truststore.certificates".into(),
            (None, None) => "the system's file of CAs".into(),
        });
        let password = Password::new(
            "ssl.truststore.password",
            settings.truststore_password.as_ref(),
        );

        if jks::is_jks(bytes) {
            // Java trusts the certificate of a key, but not the CAs that are stored with it.
            store.read_jks(bytes, password, LEAF_ONLY)?;
        } else if pfx::is_pfx(bytes) {
            store.read_pkcs12(bytes, password)?;
        } else if path.is_none() || pem::is_pem(bytes) {
            store.read_pem(bytes)?;
        } else if Certificate::parse(bytes).is_ok() {
            // This is one certificate in DER, as Windows exports it and the Postgres JDBC driver
            // takes it.
            store.certificates.push(bytes.to_vec().into());
        } else {
            return Err(store.unknown_format(bytes));
        }

        if store.certificates.is_empty() {
            return Err(store.refuse("has no certificate"));
        }
        Ok(store)
    }

    /// Fails for a list that cannot be applied, since it would admit what it should refuse.
    pub(crate) fn revocations(&self) -> Result<Vec<RevocationList>, TlsError> {
        let mut lists = Vec::new();
        for der in &self.revocation_lists {
            lists.push(RevocationList::parse(der).map_err(|problem| self.refuse(problem))?);
        }
        Ok(lists)
    }

    /// The error that says `predicate` about this store.
    pub(crate) fn refuse(&self, predicate: &str) -> TlsError {
        TlsError(format!("{} {predicate}", self.name))
    }

    fn new(name: String) -> Store {
        Store {
            name,
            keys: Vec::new(),
            certificates: Vec::new(),
            encrypted_keys: Vec::new(),
            revocation_lists: Vec::new(),
        }
    }

    fn read_pem(&mut self, bytes: &[u8]) -> Result<(), TlsError> {
        let sections = pem::sections(bytes).map_err(|problem| self.refuse(problem))?;
        for pem::Section { label, der } in sections {
            match label.as_str() {
                "CERTIFICATE" | "X509 CERTIFICATE" => self.certificates.push(der.into()),
                "PRIVATE KEY" => self.keys.push(PrivateKeyDer::Pkcs8(der.into())),
                "RSA PRIVATE KEY" => self.keys.push(PrivateKeyDer::Pkcs1(der.into())),
                "EC PRIVATE KEY" => self.keys.push(PrivateKeyDer::Sec1(der.into())),
                "ENCRYPTED PRIVATE KEY" => self.encrypted_keys.push(der),
                "X509 CRL" | "CRL" => self.revocation_lists.push(der),
                _ => {}
            }
        }

        Ok(())
    }

    fn read_pkcs12(&mut self, bytes: &[u8], password: Password<'_>) -> Result<(), TlsError> {
        let bags =
            pfx::bags(bytes, password.text).map_err(|error| self.explain(error, password))?;
        for bag in bags {
            match bag {
                Bag::Key(der) => self.keys.push(PrivateKeyDer::Pkcs8(der.into())),
                Bag::EncryptedKey(der) => self.encrypted_keys.push(der),
                Bag::RevocationList(der) => self.revocation_lists.push(der),
                Bag::Certificate(der) => self.certificates.push(der.into()),
            }
        }

        Ok(())
    }

    /// Takes the first `per_key` certificates of each key, and after them the trusted ones: an
    /// earlier certificate of a key may still be among those.
    fn read_jks(
        &mut self,
        bytes: &[u8],
        password: Password<'_>,
        per_key: usize,
    ) -> Result<(), TlsError> {
        let entries =
            jks::entries(bytes, password.text).map_err(|error| self.explain(error, password))?;

        let mut trusted = Vec::new();
        for entry in entries {
            match entry {
                Entry::Key { encrypted, chain } => {
                    self.encrypted_keys.push(encrypted.to_vec());
                    for der in chain.into_iter().take(per_key) {
                        self.certificates.push(CertificateDer::from(der.to_vec()));
                    }
                }
                Entry::Trusted(der) => trusted.push(CertificateDer::from(der.to_vec())),
            }
        }

        self.certificates.extend(trusted);
        Ok(())
    }

    /// Turns `encrypted_keys` into `keys`. Tries the password of the key if there is one, and then
    /// that of the store. If both are wrong, the error names `ssl.key.password`.
    fn decrypt_keys(
        &mut self,
        key_password: Password<'_>,
        store_password: Password<'_>,
    ) -> Result<(), TlsError> {
        if self.keys.len() + self.encrypted_keys.len() > KEYS_MAX {
            return Err(self.refuse(&format!("has more than {KEYS_MAX} private keys")));
        }

        let first_choice = key_password.or_if_unset(store_password);
        let has_only_store_password = key_password.text.is_none() && store_password.text.is_some();
        for encrypted in std::mem::take(&mut self.encrypted_keys) {
            let decrypt = |password: Password<'_>| {
                pbe::decrypt_key(&encrypted, password.text.unwrap_or_default())
            };

            let mut decrypted = decrypt(first_choice);
            if decrypted.is_err() {
                // keytool ignores `-keypass` for PKCS12, so the password of the store may be right
                // although both are set.
                decrypted = decrypt(store_password);
            }

            match decrypted {
                Ok(key) => self.keys.push(PrivateKeyDer::Pkcs8(key.into())),
                Err(StoreError::WrongPassword) if has_only_store_password => {
                    return Err(self.refuse(
                        "has a key that cannot be decrypted with ssl.keystore.password: \
                         set ssl.key.password",
                    ));
                }
                Err(error) => return Err(self.explain(error, key_password)),
            }
        }

        Ok(())
    }

    /// The message for `error`, which occurred with this password.
    fn explain(&self, error: StoreError, Password { setting, text }: Password<'_>) -> TlsError {
        self.refuse(&match error {
            StoreError::WrongPassword if text.is_none() => format!("is encrypted: set {setting}"),
            StoreError::WrongPassword => {
                format!("cannot be decrypted with {setting}, or is damaged")
            }
            StoreError::Damaged => "is damaged or cut off".to_owned(),
            StoreError::Unsupported(predicate) => predicate,
        })
    }

    fn unknown_format(&self, bytes: &[u8]) -> TlsError {
        self.refuse(match bytes {
            [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..] => "is text in UTF-16: save it as UTF-8",
            // This is what a text filter of a build tool makes of the first byte of JKS.
            [0xEF, 0xBF, 0xBD, ..] => "was damaged by a program that took it for text",
            _ => "is neither PEM nor PKCS12 nor JKS",
        })
    }
}
