//! The `ssl.*` keys of one listener or client. No file is read here.

use std::collections::BTreeMap;

use super::Secret;
use super::source::{Refusal, Source};
use crate::{ConfigError, InvalidConfig, Settings};

/// `ssl.client.auth`: whether a listener asks clients for a certificate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClientAuth {
    /// It does not ask.
    None,
    /// A client may have none. One that it shows must be trusted.
    Requested,
    /// Every client needs a trusted certificate.
    Required,
}

/// The TLS settings of one listener or client. The types of the stores are not kept: the content
/// decides.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TlsSettings {
    /// `ssl.keystore.location`: a PEM, PKCS12 or JKS file with the private key and its
    /// certificates.
    pub keystore_location: Option<String>,
    /// `ssl.keystore.password`.
    pub keystore_password: Option<Secret>,
    /// `ssl.key.password`.
    pub key_password: Option<Secret>,
    /// `ssl.keystore.key`: the private key as PEM text, instead of a file.
    pub keystore_key: Option<Secret>,
    /// `ssl.keystore.certificate.chain`: the certificates of `keystore_key` as PEM text.
    pub keystore_certificate_chain: Option<Secret>,
    /// `ssl.truststore.location`: a PEM, PKCS12 or JKS file with trusted certificates.
    pub truststore_location: Option<String>,
    /// `ssl.truststore.password`.
    pub truststore_password: Option<Secret>,
    /// `ssl.truststore.certificates`: trusted certificates as PEM text, instead of a file.
    pub truststore_certificates: Option<Secret>,
    /// `ssl.client.auth`.
    pub client_auth: ClientAuth,
    /// `ssl.enabled.protocols`. Empty: all that are supported.
    pub enabled_protocols: Vec<String>,
    /// `ssl.cipher.suites`. Empty: all that are supported.
    pub cipher_suites: Vec<String>,
    /// Whether `ssl.endpoint.identification.algorithm` asks to compare a server's certificate with
    /// its host name.
    pub checks_host_name: bool,
    /// `ssl.principal.mapping.rules`.
    pub principal_mapping_rules: String,
    /// `ssl.allow.dn.changes`.
    pub allows_dn_changes: bool,
    /// `ssl.allow.san.changes`.
    pub allows_san_changes: bool,
}

impl Default for TlsSettings {
    fn default() -> TlsSettings {
        TlsSettings::from_properties(&BTreeMap::new()).expect("the defaults are valid")
    }
}

impl TlsSettings {
    /// Reads the `ssl.*` keys among `properties`. Other keys are ignored.
    pub fn from_properties(
        properties: &BTreeMap<String, String>,
    ) -> Result<TlsSettings, InvalidConfig> {
        TlsSettings::read(Source::Client(properties)).map_err(|refusal| refusal.invalid)
    }

    /// Whether a private key is configured.
    pub fn has_key(&self) -> bool {
        self.keystore_location.is_some() || self.keystore_key.is_some()
    }

    /// These settings without the key store and the trust store.
    pub(crate) fn without_stores(&self) -> TlsSettings {
        TlsSettings {
            keystore_location: None,
            keystore_password: None,
            key_password: None,
            keystore_key: None,
            keystore_certificate_chain: None,
            truststore_location: None,
            truststore_password: None,
            truststore_certificates: None,
            ..self.clone()
        }
    }

    pub(super) fn read(source: Source<'_>) -> Result<TlsSettings, Refusal> {
        source.class("ssl.engine.factory.class", Some("DefaultSslEngineFactory"))?;
        check_stores(source)?;

        Ok(TlsSettings {
            keystore_location: source.text("ssl.keystore.location"),
            keystore_password: source.secret("ssl.keystore.password"),
            key_password: source.secret("ssl.key.password"),
            keystore_key: source.secret("ssl.keystore.key"),
            keystore_certificate_chain: source.secret("ssl.keystore.certificate.chain"),
            truststore_location: source.text("ssl.truststore.location"),
            truststore_password: source.secret("ssl.truststore.password"),
            truststore_certificates: source.secret("ssl.truststore.certificates"),
            client_auth: match source.value("ssl.client.auth")?.text() {
                Some("required") => ClientAuth::Required,
                Some("requested") => ClientAuth::Requested,
                _ => ClientAuth::None,
            },
            enabled_protocols: source.list("ssl.enabled.protocols")?,
            cipher_suites: source.list("ssl.cipher.suites")?,
            checks_host_name: checks_host_name(source)?,
            principal_mapping_rules: source
                .text("ssl.principal.mapping.rules")
                .unwrap_or_default(),
            allows_dn_changes: source.flag("ssl.allow.dn.changes")?,
            allows_san_changes: source.flag("ssl.allow.san.changes")?,
        })
    }
}

/// Each store is either a file or text, as in Kafka.
fn check_stores(source: Source<'_>) -> Result<(), Refusal> {
    const KEY: &str = "ssl.keystore.key";
    const CHAIN: &str = "ssl.keystore.certificate.chain";

    let is_set = |name| source.text(name).is_some();
    for (name, partner) in [(KEY, CHAIN), (CHAIN, KEY)] {
        if is_set(name) && !is_set(partner) {
            let sentence = format!("{name} is set, so {partner} must be set too");
            return Err(source.conflict(name, sentence));
        }
    }

    for (text, file) in [
        (KEY, "ssl.keystore.location"),
        ("ssl.truststore.certificates", "ssl.truststore.location"),
    ] {
        if is_set(text) && is_set(file) {
            let sentence = format!("{text} and {file} are both set; remove one of them");
            return Err(source.conflict(text, sentence));
        }
    }

    Ok(())
}

fn checks_host_name(source: Source<'_>) -> Result<bool, Refusal> {
    const KEY: &str = "ssl.endpoint.identification.algorithm";
    match source.text(KEY) {
        None => Ok(false),
        Some(name) if name.eq_ignore_ascii_case("https") => Ok(true),
        Some(_) => Err(source.refuse(KEY, "it must be https, or empty for no check of host names")),
    }
}

/// The settings in `milena.http.ssl.*`. `None` if there are none.
pub(crate) fn http_tls(settings: &Settings) -> Result<Option<TlsSettings>, ConfigError> {
    const PREFIX: &str = "milena.http.";

    let set: Vec<_> = settings
        .iter()
        .filter(|(name, _, _)| name.starts_with("milena.http.ssl."))
        .collect();
    let Some((first, _, origin)) = set.first() else {
        return Ok(None);
    };

    let mut properties = BTreeMap::new();
    for (name, text, _) in &set {
        properties.insert(name[PREFIX.len()..].to_owned(), (*text).to_owned());
    }

    let sentence = match TlsSettings::from_properties(&properties) {
        Ok(tls) if tls.has_key() => return Ok(Some(tls)),
        Ok(_) => format!("{first} is set, so milena.http.ssl.keystore.location must be set too"),
        Err(invalid) => invalid.to_string().replace("ssl.", "milena.http.ssl."),
    };
    Err(ConfigError::Invalid {
        origin: (*origin).clone(),
        invalid: InvalidConfig::Conflict(sentence),
    })
}
