//! Merges the options of a store with the environment. Pure.

use std::collections::BTreeMap;
use std::str::FromStr;

use object_store::aws::AmazonS3ConfigKey;
use object_store::azure::AzureConfigKey;
use object_store::gcp::GoogleConfigKey;

/// Options by the names that `object_store` gives them, without its aliases.
pub(super) type Options = BTreeMap<String, String>;

/// The variables of the process that are not empty.
pub(super) type Environment = BTreeMap<String, String>;

/// What the options of one cloud mean.
pub(super) struct Cloud {
    /// The beginning of its environment variables.
    variables: &'static str,
    /// Variables of the cloud's own tools that are not named after their option, with that option.
    other_variables: &'static [(&'static str, &'static str)],
    /// The options that hold credentials, or choose where they come from.
    credentials: &'static [&'static str],
    endpoints: &'static [&'static str],
    /// Returns the name that `object_store` gives an option, if it knows it.
    name_of: fn(&str) -> Option<String>,
}

pub(super) const S3: Cloud = Cloud {
    variables: "AWS_",
    other_variables: &[("AWS_EC2_METADATA_SERVICE_ENDPOINT", "aws_metadata_endpoint")],
    credentials: &[
        "aws_access_key_id",
        "aws_secret_access_key",
        "aws_session_token",
        "aws_web_identity_token_file",
    ],
    endpoints: &["aws_endpoint", "aws_endpoint_url_s3"],
    name_of: name_of::<AmazonS3ConfigKey>,
};

pub(super) const GOOGLE: Cloud = Cloud {
    variables: "GOOGLE_",
    other_variables: &[],
    credentials: &[
        "google_application_credentials",
        "google_bearer_token",
        "google_service_account",
        "google_service_account_key",
    ],
    endpoints: &["google_base_url"],
    name_of: name_of::<GoogleConfigKey>,
};

pub(super) const AZURE: Cloud = Cloud {
    variables: "AZURE_",
    other_variables: &[("IDENTITY_ENDPOINT", "azure_msi_endpoint")],
    credentials: &[
        "azure_federated_token_file",
        "azure_storage_account_key",
        "azure_storage_client_secret",
        "azure_storage_sas_key",
        "azure_storage_token",
    ],
    endpoints: &["azure_storage_endpoint"],
    name_of: name_of::<AzureConfigKey>,
};

pub(super) const ENCRYPTION: &str = "aws_server_side_encryption";

/// The options that are secret although they are no credentials.
const OTHER_SECRETS: [&str; 4] = [
    "aws_sse_customer_key_base64",
    "azure_fabric_session_token",
    "azure_storage_encryption_key",
    "proxy_url",
];

/// The options of one store, and where they come from.
pub(super) struct Settings {
    /// The options that the user has written for this store.
    pub(super) explicit: Options,
    /// The explicit options, completed from the environment.
    pub(super) all: Options,
}

impl Settings {
    /// The value of an option, unless it is empty.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        let value = self.all.get(name)?;
        (!value.is_empty()).then_some(value.as_str())
    }

    /// Like [`Settings::get`], without the environment, which other programs share.
    pub(super) fn get_explicit(&self, name: &str) -> Option<&str> {
        self.get(name).filter(|_| self.explicit.contains_key(name))
    }
}

/// The hosts of AWS in China end in `.cn`, which `object_store` does not know. Returns the endpoints
/// that such a region needs and `options` lack.
pub(super) fn endpoints_in_china(bucket: &str, options: &Options) -> Options {
    let region = options
        .get("aws_region")
        .or(options.get("aws_default_region"));
    let Some(region) = region.filter(|region| region.starts_with("cn-")) else {
        return Options::new();
    };

    let has = |switch: &str| options.get(switch).is_some_and(|value| is_on(value));
    let mut s3 = "s3".to_owned();
    if has("aws_virtual_hosted_style_request") {
        s3 = format!("{bucket}.s3");
    }
    if has("aws_use_dualstack_endpoint") {
        s3.push_str(".dualstack");
    }

    let mut endpoints = Options::new();
    for (name, host) in [
        ("aws_endpoint", s3.as_str()),
        ("aws_endpoint_url_sts", "sts"),
    ] {
        if !options.contains_key(name) {
            endpoints.insert(
                name.to_owned(),
                format!("https://{host}.{region}.amazonaws.com.cn"),
            );
        }
    }
    endpoints
}

/// Whether `object_store` reads `value` as true.
pub(super) fn is_on(value: &str) -> bool {
    matches!(
        value.to_ascii_lowercase().as_str(),
        "1" | "true" | "on" | "yes" | "y"
    )
}

impl Cloud {
    /// The options that the user has `written`, completed from `environment`.
    pub(super) fn settings(
        &self,
        written: &Options,
        environment: &Environment,
    ) -> Result<Settings, String> {
        let mut options = Options::new();
        for (name, value) in written {
            let Some(known) = (self.name_of)(name) else {
                return Err(format!("this kind of store has no option `{name}`"));
            };
            if options.get(&known).is_some_and(|other| other != value) {
                return Err(format!("`{known}` has two values, one of them as `{name}`"));
            }
            match (known.as_str(), value.as_str()) {
                ("aws_session_token", "") => {}
                ("aws_access_key_id" | "aws_secret_access_key", "") => {
                    return Err(format!("`{name}` is empty"));
                }
                _ => _ = options.insert(known, value.clone()),
            }
        }
        let explicit = options.clone();

        let has_any = |names: &[&str]| names.iter().any(|name| options.contains_key(*name));
        let has_credentials = has_any(self.credentials);
        let has_endpoint = has_any(self.endpoints);
        let has_encryption = has_any(&[ENCRYPTION]);

        for (variable, value) in environment {
            if !variable.starts_with(self.variables) {
                continue;
            }
            let Some(name) = (self.name_of)(&variable.to_ascii_lowercase()) else {
                continue;
            };

            // The environment describes another identity than explicit credentials do. Its session
            // token would spoil them, and its endpoint would receive them.
            let is_foreign = has_credentials && !name.ends_with("_region");
            let asks_for_encryption = name == ENCRYPTION || name == "aws_sse_kms_key_id";
            if is_foreign && asks_for_encryption && !has_encryption {
                return Err(format!(
                    "{variable} has no effect on a store with its own keys: move it into the \
                     options of the stores that need it"
                ));
            }

            let is_replaced = has_endpoint && self.endpoints.contains(&name.as_str());
            if !is_foreign && !is_replaced {
                options.entry(name).or_insert_with(|| value.clone());
            }
        }

        for (variable, name) in self.other_variables {
            if let Some(address) = environment.get(*variable)
                && !has_credentials
            {
                let address = address.trim_end_matches('/').to_owned();
                options.entry((*name).to_owned()).or_insert(address);
            }
        }

        let mut endpoints = self.endpoints.iter().filter_map(|name| options.get(*name));
        if endpoints.any(|endpoint| endpoint.starts_with("http://")) {
            options.insert("allow_http".to_owned(), "true".to_owned());
        }

        Ok(Settings {
            explicit,
            all: options,
        })
    }

    /// The values that no message may quote.
    pub(super) fn secrets(&self, options: &Options) -> Vec<String> {
        let names = self.credentials.iter().chain(&OTHER_SECRETS);
        names
            .filter_map(|name| options.get(*name).cloned())
            .collect()
    }

    /// `object_store` panics when it signs a request with an address or a header that is not valid.
    pub(super) fn check_requests_can_be_built(&self, options: &Options) -> Result<(), String> {
        for (name, value) in options {
            let is_valid = if self.endpoints.contains(&name.as_str()) {
                is_endpoint(value)
            } else if name.ends_with("_region") {
                value.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
            } else {
                // These two hold JSON and PEM, which have several lines.
                let is_document =
                    name == "google_service_account_key" || name.ends_with("_certificate");
                is_document || !value.contains(char::is_control)
            };

            if !is_valid {
                return Err(format!("the value of the option `{name}` is not valid"));
            }
        }
        Ok(())
    }
}

fn is_endpoint(text: &str) -> bool {
    let has_scheme = text.starts_with("http://") || text.starts_with("https://");
    let is_legal = |letter: char| letter.is_ascii_alphanumeric() || "-._:/[]".contains(letter);
    has_scheme && text.chars().all(is_legal) && reqwest::Url::parse(text).is_ok()
}

fn name_of<Key: FromStr + AsRef<str>>(name: &str) -> Option<String> {
    let key: Key = name.parse().ok()?;
    Some(key.as_ref().to_owned())
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    const ENVIRONMENT: &str = "AWS_ACCESS_KEY_ID=theirs AWS_SESSION_TOKEN=theirs AWS_REGION=north \
                               AWS_ENDPOINT_URL_S3=https://127.0.0.1:2 TOKEN=other";

    pub(crate) fn pairs(text: &str) -> Options {
        text.split_whitespace()
            .filter_map(|pair| pair.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }

    fn options(explicit: &str) -> Result<Options, String> {
        let settings = S3.settings(&pairs(explicit), &pairs(ENVIRONMENT))?;
        S3.check_requests_can_be_built(&settings.all)?;
        Ok(settings.all)
    }

    #[test]
    fn explicit_keys_take_only_the_region_from_the_environment() {
        assert_eq!(
            options("access_key_id=ours"),
            Ok(pairs("aws_access_key_id=ours aws_region=north"))
        );
    }

    #[test]
    fn an_explicit_endpoint_replaces_those_of_the_environment() {
        let expected = "aws_endpoint=http://127.0.0.1:1 allow_http=true aws_region=north \
                        aws_access_key_id=theirs aws_session_token=theirs";
        assert_eq!(options("endpoint=http://127.0.0.1:1"), Ok(pairs(expected)));
    }

    #[test]
    fn an_empty_session_token_is_not_sent() {
        assert_eq!(
            options("access_key_id=ours token="),
            Ok(pairs("aws_access_key_id=ours aws_region=north"))
        );
    }

    #[test]
    fn a_region_in_china_has_its_own_hosts() {
        let added = |options: &str| endpoints_in_china("vault", &pairs(options));
        assert_eq!(added("aws_region=eu-north-1"), pairs(""));
        assert_eq!(
            added("aws_region=cn-north-1 aws_endpoint=own"),
            pairs("aws_endpoint_url_sts=https://sts.cn-north-1.amazonaws.com.cn")
        );
        assert_eq!(
            added("aws_region=cn-north-1 aws_virtual_hosted_style_request=true")["aws_endpoint"],
            "https://vault.s3.cn-north-1.amazonaws.com.cn"
        );
    }

    #[test]
    fn the_identity_endpoint_of_azure_is_passed_on() {
        let environment = pairs("IDENTITY_ENDPOINT=http://127.0.0.1:1/token");
        let settings = AZURE.settings(&Options::new(), &environment).unwrap();
        assert_eq!(
            settings.all,
            pairs("azure_msi_endpoint=http://127.0.0.1:1/token")
        );
    }

    #[test]
    fn plain_http_needs_an_endpoint_that_says_so() {
        assert!(!options("").unwrap().contains_key("allow_http"));
    }

    #[test]
    fn unknown_and_invalid_options_are_refused_by_name() {
        for (explicit, name) in [
            ("aws_secret=x", "`aws_secret`"),
            ("endpoint=127.0.0.1:1", "`aws_endpoint`"),
            ("region=a aws_region=b", "`aws_region`"),
            ("region=a/b", "`aws_region`"),
            ("token=a\u{7}", "`aws_session_token`"),
        ] {
            assert!(options(explicit).unwrap_err().contains(name), "{explicit}");
        }
    }
}
