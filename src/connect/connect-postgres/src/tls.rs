//! TLS to Postgres, with the parameters of the JDBC driver.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use milena_config::{Secret, TlsSettings};
use milena_runtime::Runtime;
use milena_tls::TlsConnector;

use crate::frame::{Failure, Result};

/// The names of the parameters in a URL. Debezium's keys have `database.` or `driver.` before them.
pub const PARAMETERS: [&str; 8] = [
    "ssl",
    "sslmode",
    "sslrootcert",
    "sslcert",
    "sslkey",
    "sslpassword",
    "sslfactory",
    "channelBinding",
];

/// `sslmode`, from the least to the most secure.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Mode {
    Disable,
    Allow,
    #[default]
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// It has no `Debug`, since it holds a password.
#[derive(Clone, PartialEq, Default)]
pub struct Tls {
    pub mode: Mode,
    /// Whether the server's certificate must come from a trusted CA.
    verifies: bool,
    roots: Option<String>,
    certificate: Option<String>,
    key: Option<String>,
    password: Option<String>,
}

impl Tls {
    /// Fails with the name of a parameter and the reason.
    pub fn read(
        get: impl Fn(&str) -> Option<String>,
    ) -> std::result::Result<Tls, (&'static str, &'static str)> {
        let [
            ssl,
            mode,
            roots,
            certificate,
            key,
            password,
            factory,
            binding,
        ] = PARAMETERS.map(|name| get(name).filter(|value| !value.is_empty()));
        if binding.as_deref() == Some("require") {
            return Err(("channelBinding", "channelBinding=require is not supported"));
        }

        let has_factory = |name: &str| {
            let class = factory.as_deref().unwrap_or("");
            class.strip_prefix("org.postgresql.ssl.") == Some(name)
        };
        let is_non_validating = has_factory("NonValidatingFactory");
        let is_java_default = has_factory("DefaultJavaSSLFactory");

        let is_demanded = ssl.is_some_and(|flag| !flag.eq_ignore_ascii_case("false"));
        let mode = match mode.map(|mode| mode.to_lowercase()).as_deref() {
            None if is_demanded && is_non_validating => Mode::Require,
            None if is_demanded => Mode::VerifyFull,
            Some("disable") => Mode::Disable,
            Some("allow") => Mode::Allow,
            Some("prefer") | None => Mode::Prefer,
            Some("require") => Mode::Require,
            Some("verify-ca") => Mode::VerifyCa,
            Some("verify-full") => Mode::VerifyFull,
            _ => {
                return Err((
                    "sslmode",
                    "the sslmode is disable, allow, prefer, require, verify-ca or verify-full",
                ));
            }
        };

        let is_supported = factory.is_none()
            || has_factory("LibPQFactory")
            || is_java_default
            || (is_non_validating && mode <= Mode::Require);
        if !is_supported {
            return Err((
                "sslfactory",
                "this sslfactory is not supported; choose an sslmode instead",
            ));
        }

        if mode == Mode::VerifyCa && roots.is_none() {
            // Without the host name, a certificate of a public CA proves nothing.
            return Err(("sslmode", "verify-ca needs sslrootcert"));
        }
        if certificate.is_some() && key.is_none() {
            return Err(("sslcert", "sslcert needs sslkey"));
        }

        // Java's own factory checks the certificate in every mode.
        let verifies = mode >= Mode::VerifyCa || is_java_default;
        Ok(Tls {
            mode,
            verifies,
            roots,
            certificate,
            key,
            password,
        })
    }

    /// The files are read for each connection, so that renewed ones are used.
    pub async fn connector(&self, runtime: &Runtime) -> Result<TlsConnector> {
        let verifies = self.verifies;
        let password = self.password.clone().map(Secret::new);
        let mut settings = TlsSettings {
            truststore_location: if verifies { self.roots.clone() } else { None },
            checks_host_name: self.mode == Mode::VerifyFull,
            key_password: password.clone(),
            ..TlsSettings::default()
        };

        if let (Some(certificate), Some(key)) = (&self.certificate, &self.key) {
            settings.keystore_certificate_chain =
                Some(pem(runtime, certificate, |_| "CERTIFICATE").await?);
            settings.keystore_key = Some(pem(runtime, key, key_label).await?);
        } else if self.key.is_some() {
            settings.keystore_location = self.key.clone();
            settings.keystore_password = password;
        }

        let connector = if verifies {
            TlsConnector::new(settings)
        } else {
            TlsConnector::trusting_any(settings)
        };
        connector.load(runtime).await.map_err(unusable)?;
        Ok(connector)
    }
}

pub fn unusable(reason: impl std::fmt::Display) -> Failure {
    Failure::Unusable(format!("TLS to Postgres failed: {reason}"))
}

/// A plain PKCS#8 key starts with its version, an encrypted one with the sequence that names its
/// cipher.
fn key_label(der: &[u8]) -> &'static str {
    const INTEGER: u8 = 2;

    // A first length byte from 0x80 on counts the bytes of the length that follow it.
    let length_bytes = match der.get(1) {
        Some(&length) if length >= 0x80 => usize::from(length - 0x80),
        _ => 0,
    };

    if der.get(2 + length_bytes) == Some(&INTEGER) {
        "PRIVATE KEY"
    } else {
        "ENCRYPTED PRIVATE KEY"
    }
}

/// The content of a file as PEM. The driver takes keys as DER, so many configurations have that.
async fn pem(runtime: &Runtime, path: &str, label: fn(&[u8]) -> &'static str) -> Result<Secret> {
    let bytes = milena_tls::read_file(runtime, path)
        .await
        .map_err(|error| unusable(format!("{path}: {error}")))?;
    let der = match String::from_utf8(bytes) {
        Ok(text) => return Ok(Secret::new(text)),
        Err(error) => error.into_bytes(),
    };

    let label = label(&der);
    let base64 = STANDARD.encode(&der);
    Ok(Secret::new(format!(
        "-----BEGIN {label}-----\n{base64}\n-----END {label}-----\n"
    )))
}
