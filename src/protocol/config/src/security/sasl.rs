//! The `sasl.*` keys of one mechanism, on a listener or in a client. `milena-security` parses the
//! values.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// The mechanisms that Milena supports.
pub(crate) const MECHANISMS: [&str; 4] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"];

/// The settings of one mechanism. `Debug` shows no values.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct SaslSettings {
    /// The mechanism, in upper case.
    pub mechanism: String,
    /// Every `sasl.*` key that is set for it, without the prefixes of listener and mechanism.
    pub values: BTreeMap<String, String>,
    /// `connections.max.reauth.ms`: the longest session on a listener. `None`: no limit.
    pub max_reauth: Option<Duration>,
}

/// AWS's own mechanism. MSK takes the same signature through OAUTHBEARER, which is used instead.
pub(crate) const AWS_MSK_IAM: &str = "AWS_MSK_IAM";

impl SaslSettings {
    /// Whether this is one of AWS's two configurations for a login to Amazon MSK with IAM.
    pub fn is_aws_iam(&self) -> bool {
        let value = |key: &str| self.values.get(key).map_or("", String::as_str);
        let has_handler = value("sasl.login.callback.handler.class")
            .ends_with("msk.auth.iam.IAMOAuthBearerLoginCallbackHandler");
        self.mechanism == "OAUTHBEARER"
            && (has_handler || value("sasl.mechanism").eq_ignore_ascii_case(AWS_MSK_IAM))
    }
}

impl fmt::Debug for SaslSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaslSettings")
            .field("mechanism", &self.mechanism)
            .field("keys", &self.values.keys())
            .field("max_reauth", &self.max_reauth)
            .finish()
    }
}

/// The supported mechanism `name`, or what is expected instead.
pub(crate) fn mechanism(name: &str) -> Result<&'static str, &'static str> {
    for mechanism in MECHANISMS {
        if mechanism.eq_ignore_ascii_case(name) {
            return Ok(mechanism);
        }
    }

    Err(if name.eq_ignore_ascii_case("GSSAPI") {
        "GSSAPI (Kerberos) is not supported; use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER"
    } else {
        "the mechanisms are PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER"
    })
}
