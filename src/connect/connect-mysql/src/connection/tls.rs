//! TLS to MySQL, with the parameters of the JDBC driver, Connector/J.

use milena_config::{Secret, TlsSettings};
use milena_runtime::Runtime;
use milena_tls::TlsConnector;

use super::failure::{Failure, Result};

/// The names of the driver's parameters that [`Tls::read`] asks for.
pub const TLS_PARAMETERS: [&str; 9] = [
    "sslMode",
    "useSSL",
    "requireSSL",
    "verifyServerCertificate",
    "trustCertificateKeyStoreUrl",
    "trustCertificateKeyStorePassword",
    "clientCertificateKeyStoreUrl",
    "clientCertificateKeyStorePassword",
    "allowPublicKeyRetrieval",
];

/// `sslMode`, from the least to the most secure.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Mode {
    Disabled,
    #[default]
    Preferred,
    Required,
    VerifyCa,
    VerifyIdentity,
}

/// How a connection is protected. It has no `Debug`, since it holds passwords.
#[derive(Clone, PartialEq, Default)]
pub struct Tls {
    pub(super) mode: Mode,
    /// Whether a login without TLS may ask the server for the key that encrypts the password.
    pub(super) may_fetch_key: bool,
    truststore: Option<String>,
    truststore_password: Option<String>,
    keystore: Option<String>,
    keystore_password: Option<String>,
}

impl Tls {
    /// Reads [`TLS_PARAMETERS`]. Fails with the name of a parameter and the reason.
    pub fn read(
        get: impl Fn(&str) -> Option<String>,
    ) -> std::result::Result<Tls, (&'static str, &'static str)> {
        let value = |name: &str| get(name).filter(|value| !value.is_empty());
        let flag = |name: &'static str| match value(name).map(|text| text.to_lowercase()).as_deref()
        {
            None => Ok(None),
            Some("true" | "yes") => Ok(Some(true)),
            Some("false" | "no") => Ok(Some(false)),
            Some(_) => Err((name, "the value is true or false")),
        };
        let path = |name: &'static str| {
            let Some(url) = value(name) else {
                return Ok(None);
            };
            let local = url.strip_prefix("file://").or(url.strip_prefix("file:"));
            if local.is_none() && url.contains("://") {
                return Err((name, "a store must be a file"));
            }
            Ok(Some(local.unwrap_or(&url).to_owned()))
        };

        // The three older flags count only without sslMode.
        let mode = match value("sslMode").map(|mode| mode.to_lowercase()).as_deref() {
            None if flag("useSSL")? == Some(false) => Mode::Disabled,
            None if flag("verifyServerCertificate")? == Some(true) => Mode::VerifyCa,
            None if flag("requireSSL")? == Some(true) => Mode::Required,
            Some("disabled") => Mode::Disabled,
            Some("preferred") | None => Mode::Preferred,
            Some("required") => Mode::Required,
            Some("verify_ca") => Mode::VerifyCa,
            Some("verify_identity") => Mode::VerifyIdentity,
            Some(_) => {
                let reason =
                    "the SSL mode is disabled, preferred, required, verify_ca or verify_identity";
                return Err(("sslMode", reason));
            }
        };

        let truststore = path("trustCertificateKeyStoreUrl")?;
        if mode == Mode::VerifyCa && truststore.is_none() {
            // Without the host name, a certificate of a public CA proves nothing.
            return Err(("sslMode", "verify_ca needs a trust store"));
        }

        Ok(Tls {
            mode,
            may_fetch_key: flag("allowPublicKeyRetrieval")? == Some(true),
            truststore,
            truststore_password: value("trustCertificateKeyStorePassword"),
            keystore: path("clientCertificateKeyStoreUrl")?,
            keystore_password: value("clientCertificateKeyStorePassword"),
        })
    }

    /// The files are read for each connection, so that renewed ones are used.
    pub(super) async fn connector(&self, runtime: &Runtime) -> Result<TlsConnector> {
        let mut settings = TlsSettings {
            keystore_location: self.keystore.clone(),
            keystore_password: self.keystore_password.clone().map(Secret::new),
            checks_host_name: self.mode == Mode::VerifyIdentity,
            ..TlsSettings::default()
        };

        let connector = if self.mode >= Mode::VerifyCa {
            settings.truststore_location = self.truststore.clone();
            settings.truststore_password = self.truststore_password.clone().map(Secret::new);
            TlsConnector::new(settings)
        } else {
            TlsConnector::trusting_any(settings)
        };
        connector.load(runtime).await.map_err(unusable)?;
        Ok(connector)
    }
}

pub fn unusable(reason: impl std::fmt::Display) -> Failure {
    Failure::Unusable(format!("TLS to MySQL failed: {reason}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(pairs: &[(&str, &str)]) -> std::result::Result<Mode, &'static str> {
        let get = |name: &str| {
            let found = pairs.iter().find(|(key, _)| *key == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        Tls::read(get).map(|tls| tls.mode).map_err(|(name, _)| name)
    }

    #[test]
    fn the_mode_wins_over_the_older_flags_and_nothing_unknown_passes() {
        assert_eq!(mode(&[]), Ok(Mode::Preferred));
        assert_eq!(mode(&[("useSSL", "false")]), Ok(Mode::Disabled));
        assert_eq!(mode(&[("requireSSL", "true")]), Ok(Mode::Required));
        assert_eq!(
            mode(&[("useSSL", "false"), ("sslMode", "REQUIRED")]),
            Ok(Mode::Required)
        );

        assert_eq!(mode(&[("requireSSL", "ture")]), Err("requireSSL"));
        assert_eq!(mode(&[("sslMode", "verify_ca")]), Err("sslMode"));
    }
}
