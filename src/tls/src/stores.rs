//! Opens key stores and trust stores. The content tells the format: keytool writes PKCS12 by default, also into
//! files that are called `.jks`.

use milena_config::{Secret, TlsSettings};
use p12_keystore::Pkcs12Archive;
use p12_keystore::error::Error as Pkcs12Error;
use pkcs8::EncryptedPrivateKeyInfoRef;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::der::{self, EXPLICIT, INTEGER, OBJECT_ID, OCTET_STRING, SEQUENCE};
use crate::{TlsError, pem};

/// The first bytes of Java's JKS and JCEKS files.
const JAVA_FORMATS: [(&str, [u8; 4]); 2] = [("JKS", [0xFE, 0xED, 0xFE, 0xED]), ("JCEKS", [0xCE; 4])];

/// The content of a store, in its order.
pub(crate) struct Store {
    /// The start of a sentence about it.
    name: String,
    pub(crate) keys: Vec<PrivateKeyDer<'static>>,
    pub(crate) certificates: Vec<CertificateDer<'static>>,
}

/// A password, with the key that sets it.
type Password<'a> = (&'static str, Option<&'a Secret>);

impl Store {
    pub(crate) fn of_keys(settings: &TlsSettings, bytes: &[u8]) -> Result<Store, TlsError> {
        let path = settings.keystore_location.as_deref();
        let mut store =
            Store::new(path.map_or("ssl.keystore.key".into(), |path| format!("the key store {path}")));
        let (of_store, of_key) = (settings.keystore_password.as_ref(), settings.key_password.as_ref());
        match path.filter(|_| !pem::is_pem(bytes)) {
            Some(path) => store.read_pkcs12(bytes, path, ("ssl.keystore.password", of_store.or(of_key)))?,
            None => store.read_pem(bytes, Some(("ssl.key.password", of_key.or(of_store))))?,
        }
        Ok(store)
    }

    pub(crate) fn of_trust(settings: &TlsSettings, bytes: &[u8]) -> Result<Store, TlsError> {
        let path = settings.truststore_location.as_deref();
        let mut store = Store::new(match (path, &settings.truststore_certificates) {
            (Some(path), _) => format!("the trust store {path}"),
            (None, Some(_)) => "ssl.truststore.certificates".into(),
            (None, None) => "the system's file of CAs".into(),
        });
        let password = ("ssl.truststore.password", settings.truststore_password.as_ref());
        match path.filter(|_| !pem::is_pem(bytes)) {
            Some(path) => store.read_pkcs12(bytes, path, password)?,
            None => store.read_pem(bytes, None)?,
        }
        match store.certificates.is_empty() {
            true => Err(store.refuse("has no certificate")),
            false => Ok(store),
        }
    }

    /// The error that says `predicate` about this store.
    pub(crate) fn refuse(&self, predicate: &str) -> TlsError {
        TlsError(format!("{} {predicate}", self.name))
    }

    fn new(name: String) -> Store {
        Store { name, keys: Vec::new(), certificates: Vec::new() }
    }

    /// Without `password`, encrypted keys are skipped.
    fn read_pem(&mut self, bytes: &[u8], password: Option<Password<'_>>) -> Result<(), TlsError> {
        for pem::Section { label, der } in pem::sections(bytes).map_err(|problem| self.refuse(problem))? {
            match (label.as_str(), password) {
                ("CERTIFICATE", _) => self.certificates.push(der.into()),
                ("PRIVATE KEY", _) => self.keys.push(PrivateKeyDer::Pkcs8(der.into())),
                ("RSA PRIVATE KEY", _) => self.keys.push(PrivateKeyDer::Pkcs1(der.into())),
                ("EC PRIVATE KEY", _) => self.keys.push(PrivateKeyDer::Sec1(der.into())),
                ("ENCRYPTED PRIVATE KEY", Some(password)) => {
                    let key = password.1.and_then(|password| decrypt(&der, password.expose()));
                    let key = key.ok_or_else(|| self.wrong_password(password))?;
                    self.keys.push(PrivateKeyDer::Pkcs8(key.into()));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn read_pkcs12(&mut self, bytes: &[u8], path: &str, password: Password<'_>) -> Result<(), TlsError> {
        if let Some((format, _)) = JAVA_FORMATS.iter().find(|(_, magic)| bytes.starts_with(magic)) {
            return Err(self.refuse(&format!(
                "is in Java's {format} format, which Milena does not read; convert it with: keytool -importkeystore \
                 -srckeystore {path} -srcstoretype {format} -destkeystore {path}.p12 -deststoretype PKCS12"
            )));
        }
        let archive = match Pkcs12Archive::from_pkcs12(bytes, password.1.map_or("", Secret::expose)) {
            Ok(archive) => archive,
            Err(Pkcs12Error::MacError(_) | Pkcs12Error::UnpadError) => {
                return Err(self.wrong_password(password));
            }
            Err(Pkcs12Error::DerError(_)) => return Err(self.refuse("is neither PEM nor PKCS12")),
            Err(error) => return Err(self.refuse(&format!("cannot be read as PKCS12: {error}"))),
        };
        let keys = archive.keys.iter().map(|bag| PrivateKeyDer::Pkcs8(bag.key.as_der().to_vec().into()));
        self.keys.extend(keys);
        self.certificates.extend(archive.certs.iter().map(|bag| bag.cert.as_der().to_vec().into()));
        Ok(())
    }

    fn wrong_password(&self, (key, password): Password<'_>) -> TlsError {
        self.refuse(&match password {
            Some(_) => format!("cannot be decrypted with {key}"),
            None => format!("is encrypted: set {key}"),
        })
    }
}

/// The PKCS#8 key in an EncryptedPrivateKeyInfo.
fn decrypt(encrypted: &[u8], password: &str) -> Option<Vec<u8>> {
    if let Some(key) =
        EncryptedPrivateKeyInfoRef::try_from(encrypted).ok().and_then(|key| key.decrypt(password).ok())
    {
        return Some(key.as_bytes().to_vec());
    }
    // Keys for Kafka are often encrypted with PBE-SHA1-3DES, since older Java reads nothing newer. That scheme
    // belongs to PKCS12, so the key is put into an archive of its own (RFC 7292).
    const DATA: [u8; 9] = [0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 7, 1];
    const SHROUDED_KEY_BAG: [u8; 11] = [0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 12, 10, 1, 2];
    let typed = |id: &[u8], content: &[u8]| {
        der::value(SEQUENCE, &[&der::value(OBJECT_ID, &[id]), &der::value(EXPLICIT, &[content])])
    };
    let data = |only: &[u8]| typed(&DATA, &der::value(OCTET_STRING, &[&der::value(SEQUENCE, &[only])]));
    let safe = data(&data(&typed(&SHROUDED_KEY_BAG, encrypted)));
    let archive = der::value(SEQUENCE, &[&der::value(INTEGER, &[&[3]]), &safe]);
    Some(Pkcs12Archive::from_pkcs12(&archive, password).ok()?.keys.first()?.key.as_der().to_vec())
}
