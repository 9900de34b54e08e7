//! Builds the client of a store from its URL, its options and the environment.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::{StoreError, StoreErrorKind, StoreLocation, StoreResult};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, ObjectStore, RetryConfig};

use crate::errors::ErrorContext;
use crate::write_limit::WriteLimit;

/// A request fails if the store stays silent for this long.
const SILENCE_MAX: Duration = Duration::from_secs(30);

const CHECKSUM: &str = "aws_checksum_algorithm";

/// The clients of one store. Their keys are relative to its prefix.
pub(super) struct Clients {
    /// For all calls but writes.
    pub(super) reader: Arc<dyn ObjectStore>,
    /// The reader's limit on silence would also count the time in which a body is sent.
    pub(super) writer: Arc<dyn ObjectStore>,
    /// For a bucket of S3 with Object Lock, which takes no write without a checksum.
    pub(super) checksum_writer: Option<Arc<dyn ObjectStore>>,
    /// `None` for a directory, and if the options set a limit of their own.
    pub(super) write_limit: Option<WriteLimit>,
    /// The path of a store that is a directory.
    pub(super) root: Option<PathBuf>,
}

/// Options by the names that `object_store` gives them, without its aliases.
type Options = BTreeMap<String, String>;

/// What the options of one cloud mean.
struct Cloud {
    /// The beginning of its environment variables.
    variables: &'static str,
    /// The options that hold credentials, or choose where they come from.
    credentials: &'static [&'static str],
    endpoints: &'static [&'static str],
    /// Returns the name that `object_store` gives an option, if it knows it.
    name_of: fn(&str) -> Option<String>,
    build: fn(&str, &Options) -> object_store::Result<Arc<dyn ObjectStore>>,
}

const S3: Cloud = Cloud {
    variables: "AWS_",
    credentials: &[
        "aws_access_key_id",
        "aws_secret_access_key",
        "aws_session_token",
        "aws_web_identity_token_file",
    ],
    endpoints: &["aws_endpoint", "aws_endpoint_url_s3"],
    name_of: name_of::<AmazonS3ConfigKey>,
    build: build_s3,
};

const GOOGLE: Cloud = Cloud {
    variables: "GOOGLE_",
    credentials: &[
        "google_application_credentials",
        "google_bearer_token",
        "google_service_account",
        "google_service_account_key",
    ],
    endpoints: &["google_base_url"],
    name_of: name_of::<GoogleConfigKey>,
    build: build_google,
};

const AZURE: Cloud = Cloud {
    variables: "AZURE_",
    credentials: &[
        "azure_federated_token_file",
        "azure_storage_account_key",
        "azure_storage_client_secret",
        "azure_storage_sas_key",
        "azure_storage_token",
    ],
    endpoints: &["azure_storage_endpoint"],
    name_of: name_of::<AzureConfigKey>,
    build: build_azure,
};

/// The options that are secret although they are no credentials.
const OTHER_SECRETS: [&str; 4] = [
    "aws_sse_customer_key_base64",
    "azure_fabric_session_token",
    "azure_storage_encryption_key",
    "proxy_url",
];

/// The clients for `location`.
pub(super) fn connect(location: &StoreLocation) -> StoreResult<(Clients, ErrorContext)> {
    let mut context = ErrorContext {
        url: location.url.clone(),
        secrets: Vec::new(),
    };

    let (cloud, rest) = match location.url.split_once("://") {
        Some(("s3", rest)) => (&S3, rest),
        Some(("gs", rest)) => (&GOOGLE, rest),
        Some(("az", rest)) => (&AZURE, rest),
        Some(("file", directory)) => {
            let clients = open_directory(directory, &location.options)
                .map_err(|reason| context.error(StoreErrorKind::Invalid, &reason))?;
            return Ok((clients, context));
        }
        _ => return Err(bad_url()),
    };

    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    let is_legal = |letter: char| letter.is_ascii_alphanumeric() || "-._".contains(letter);
    if bucket.is_empty() || !bucket.chars().all(is_legal) || prefix.contains('?') {
        return Err(bad_url());
    }
    let prefix = Path::parse(prefix).map_err(|_| bad_url())?;

    let options = cloud
        .options(&location.options, environment())
        .map_err(|reason| context.error(StoreErrorKind::Invalid, &reason))?;
    for name in cloud.credentials.iter().chain(&OTHER_SECRETS) {
        context.secrets.extend(options.get(*name).cloned());
    }

    install_cryptography();
    let clients = cloud
        .clients(bucket, prefix, options)
        .map_err(|error| context.error(StoreErrorKind::Invalid, &error.to_string()))?;
    Ok((clients, context))
}

/// reqwest takes the cryptography of the process, and has none of its own.
#[allow(
    deprecated,
    reason = "ring has no post-quantum key exchange, which the docs say"
)]
pub(super) fn install_cryptography() {
    // An error says that it is installed already.
    let _ = rustls::crypto::ring::default_provider().install_default();
}

/// The error does not quote the URL, since a wrong one may hold a secret.
fn bad_url() -> StoreError {
    let message = "the URL of an object store must look like s3://bucket/prefix, \
                   gs://bucket/prefix, az://container/prefix or file:///directory";
    StoreError::new(StoreErrorKind::Invalid, message)
}

fn open_directory(directory: &str, options: &Options) -> Result<Clients, String> {
    if let Some(name) = options.keys().next() {
        return Err(format!("a directory has no option `{name}`"));
    }
    if !directory.starts_with('/') {
        return Err("the path must be absolute, as in file:///directory".to_owned());
    }

    // The first write creates the directory. A missing one may be a volume that is not mounted yet.
    let root = std::fs::canonicalize(directory)
        .or_else(|_| std::path::absolute(directory))
        .map_err(|error| error.to_string())?;
    let prefix = Path::from_absolute_path(&root).map_err(|error| error.to_string())?;

    let files = LocalFileSystem::new().with_fsync(true);
    let client: Arc<dyn ObjectStore> = Arc::new(PrefixStore::new(files, prefix));
    Ok(Clients {
        reader: client.clone(),
        writer: client,
        checksum_writer: None,
        write_limit: None,
        root: Some(root),
    })
}

fn environment() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
}

impl Cloud {
    fn clients(
        &self,
        bucket: &str,
        prefix: Path,
        mut options: Options,
    ) -> object_store::Result<Clients> {
        // The library's default limit covers a whole request, however well it moves. No value of the
        // option switches the limit off.
        let mut write_limit = None;
        if !options.contains_key("timeout") {
            options.insert("timeout".to_owned(), "1day".to_owned());
            write_limit = Some(WriteLimit::new(SILENCE_MAX));
        }
        let writer = (self.build)(bucket, &options)?;

        let mut checksum_writer: Option<Arc<dyn ObjectStore>> = None;
        if (self.name_of)(CHECKSUM).is_some() && !options.contains_key(CHECKSUM) {
            let mut options = options.clone();
            options.insert(CHECKSUM.to_owned(), "sha256".to_owned());
            let client = (self.build)(bucket, &options)?;
            checksum_writer = Some(Arc::new(PrefixStore::new(client, prefix.clone())));
        }

        if write_limit.is_some() {
            let silence = format!("{}s", SILENCE_MAX.as_secs());
            options.entry("read_timeout".to_owned()).or_insert(silence);
        }
        let reader = (self.build)(bucket, &options)?;

        Ok(Clients {
            reader: Arc::new(PrefixStore::new(reader, prefix.clone())),
            writer: Arc::new(PrefixStore::new(writer, prefix)),
            checksum_writer,
            write_limit,
            root: None,
        })
    }

    /// The `explicit` options, completed from `environment`.
    fn options(
        &self,
        explicit: &Options,
        environment: impl Iterator<Item = (String, String)>,
    ) -> Result<Options, String> {
        let mut options = Options::new();
        for (name, value) in explicit {
            let Some(known) = (self.name_of)(name) else {
                return Err(format!("this kind of store has no option `{name}`"));
            };
            options.insert(known, value.clone());
        }

        let has_any = |names: &[&str]| names.iter().any(|name| options.contains_key(*name));
        let has_credentials = has_any(self.credentials);
        let has_endpoint = has_any(self.endpoints);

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
            let is_replaced = has_endpoint && self.endpoints.contains(&name.as_str());
            if !is_foreign && !is_replaced {
                options.entry(name).or_insert(value);
            }
        }

        let mut endpoints = self.endpoints.iter().filter_map(|name| options.get(*name));
        if endpoints.any(|endpoint| endpoint.starts_with("http://")) {
            options.insert("allow_http".to_owned(), "true".to_owned());
        }

        self.check_requests_can_be_built(&options)?;
        Ok(options)
    }

    /// `object_store` panics when it signs a request with an address or a header that is not valid.
    fn check_requests_can_be_built(&self, options: &Options) -> Result<(), String> {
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

/// A few quick attempts. Callers have their own, slower retries, and want to report a failure.
pub(super) fn retries() -> RetryConfig {
    RetryConfig {
        backoff: BackoffConfig {
            init_backoff: Duration::from_millis(100),
            max_backoff: Duration::from_secs(1),
            base: 2.0,
        },
        max_retries: 3,
        retry_timeout: Duration::from_secs(15),
    }
}

fn build_s3(bucket: &str, options: &Options) -> object_store::Result<Arc<dyn ObjectStore>> {
    // TLS protects the body, so its SHA-256 would only cost time. And not every relative of S3 can
    // delete in bulk.
    let mut builder = AmazonS3Builder::new()
        .with_unsigned_payload(!options.contains_key("allow_http"))
        .with_config(AmazonS3ConfigKey::DisableBulkDelete, "true");
    for (name, value) in options {
        builder = builder.with_config(name.parse()?, value);
    }

    let store = builder.with_bucket_name(bucket).with_retry(retries());
    Ok(Arc::new(store.build()?))
}

fn build_google(bucket: &str, options: &Options) -> object_store::Result<Arc<dyn ObjectStore>> {
    let mut builder =
        GoogleCloudStorageBuilder::new().with_config(GoogleConfigKey::DisableBulkDelete, "true");
    for (name, value) in options {
        builder = builder.with_config(name.parse()?, value);
    }

    let store = builder.with_bucket_name(bucket).with_retry(retries());
    Ok(Arc::new(store.build()?))
}

fn build_azure(container: &str, options: &Options) -> object_store::Result<Arc<dyn ObjectStore>> {
    let mut builder = MicrosoftAzureBuilder::new();
    for (name, value) in options {
        builder = builder.with_config(name.parse()?, value);
    }

    let store = builder.with_container_name(container).with_retry(retries());
    Ok(Arc::new(store.build()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENVIRONMENT: &str = "AWS_ACCESS_KEY_ID=theirs AWS_SESSION_TOKEN=theirs AWS_REGION=north \
                               AWS_ENDPOINT_URL_S3=https://127.0.0.1:2 TOKEN=other";

    fn pairs(text: &str) -> Options {
        text.split_whitespace()
            .filter_map(|pair| pair.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }

    fn options(explicit: &str) -> Result<Options, String> {
        S3.options(&pairs(explicit), pairs(ENVIRONMENT).into_iter())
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
    fn plain_http_needs_an_endpoint_that_says_so() {
        assert!(!options("").unwrap().contains_key("allow_http"));
    }

    #[test]
    fn unknown_and_invalid_options_are_refused_by_name() {
        for (explicit, name) in [
            ("aws_secret=x", "`aws_secret`"),
            ("endpoint=127.0.0.1:1", "`aws_endpoint`"),
            ("region=a/b", "`aws_region`"),
            ("token=a\u{7}", "`aws_session_token`"),
        ] {
            assert!(options(explicit).unwrap_err().contains(name), "{explicit}");
        }
    }
}
