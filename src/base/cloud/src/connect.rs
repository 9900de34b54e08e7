//! Builds the client of a store from its URL, its options and the environment.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::{StoreError, StoreErrorKind, StoreLocation, StoreResult};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{
    BackoffConfig, ClientOptions, HeaderMap, HeaderValue, ObjectStore, RetryConfig,
};

use crate::errors::ErrorContext;
use crate::multipart::Multipart;
use crate::options::{AZURE, Environment, GOOGLE, Options, S3, endpoints_in_china};
use crate::write_limit::WriteLimit;
use crate::{conflicts, logins};

/// A request fails if the store stays silent for this long.
const SILENCE_MAX: Duration = Duration::from_secs(30);

const CHECKSUM: &str = "aws_checksum_algorithm";

/// The clients of one store. Their keys are relative to its prefix.
pub(super) struct Clients {
    /// For all calls but writes.
    pub(super) reader: Arc<dyn ObjectStore>,
    /// Writes have their own client: the reader's `read_timeout` would also run during an upload.
    pub(super) writer: Client,
    /// For a bucket of S3 with Object Lock, which takes no write without a checksum.
    pub(super) checksum_writer: Option<Client>,
    /// `None` for a directory, and if the options set a limit of their own.
    pub(super) write_limit: Option<WriteLimit>,
    /// The path of a store that is a directory.
    pub(super) root: Option<PathBuf>,
}

/// One client of `object_store`.
pub(super) struct Client {
    pub(super) objects: Arc<dyn ObjectStore>,
    /// `None` for every store but S3.
    pub(super) multipart: Option<Arc<Multipart>>,
}

impl Client {
    fn new(store: impl ObjectStore, prefix: &Path) -> Client {
        Client {
            objects: Arc::new(PrefixStore::new(store, prefix.clone())),
            multipart: None,
        }
    }
}

/// Builds a client for a bucket and a prefix.
type Build = fn(&str, &Path, &Options) -> object_store::Result<Client>;

/// The clients for `location`.
pub(super) fn connect(location: &StoreLocation) -> StoreResult<(Clients, ErrorContext)> {
    let mut context = ErrorContext {
        subject: location.url.clone(),
        secrets: Vec::new(),
    };

    let (cloud, known_logins, build, rest) = match location.url.split_once("://") {
        Some(("s3", rest)) => (&S3, logins::AWS, build_s3 as Build, rest),
        Some(("gs", rest)) => (&GOOGLE, logins::GOOGLE, build_google as Build, rest),
        Some(("az", rest)) => (&AZURE, logins::AZURE, build_azure as Build, rest),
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

    let invalid = |reason: String| context.error(StoreErrorKind::Invalid, &reason);
    let environment = environment();
    let settings = cloud
        .settings(&location.options, &environment)
        .map_err(invalid)?;
    cloud
        .check_requests_can_be_built(&settings.all)
        .map_err(invalid)?;
    conflicts::check(&settings, &environment, bucket, prefix.as_ref()).map_err(invalid)?;
    logins::check(known_logins, &settings, &environment).map_err(invalid)?;
    context.secrets = cloud.secrets(&settings.all);

    install_cryptography();
    let clients = clients(build, bucket, &prefix, settings.all)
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
    let client = Client::new(files, &prefix);
    Ok(Clients {
        reader: client.objects.clone(),
        writer: client,
        checksum_writer: None,
        write_limit: None,
        root: Some(root),
    })
}

/// An empty variable counts as unset, since Compose makes one of each `${NAME}` that has no value.
pub(super) fn environment() -> Environment {
    std::env::vars_os()
        .filter(|(_, value)| !value.is_empty())
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect()
}

fn clients(
    build: Build,
    bucket: &str,
    prefix: &Path,
    mut options: Options,
) -> object_store::Result<Clients> {
    // By default the library ends a request after a fixed time, even while bytes are flowing. No
    // value switches that limit off, so it gets a very long one.
    let mut write_limit = None;
    if !options.contains_key("timeout") {
        options.insert("timeout".to_owned(), "1day".to_owned());
        write_limit = Some(WriteLimit::new(SILENCE_MAX));
    }
    let writer = build(bucket, prefix, &options)?;

    let is_s3 = writer.multipart.is_some();
    let mut checksum_writer = None;
    if is_s3 && !options.contains_key(CHECKSUM) {
        let mut options = options.clone();
        options.insert(CHECKSUM.to_owned(), "sha256".to_owned());
        checksum_writer = Some(build(bucket, prefix, &options)?);
    }

    if write_limit.is_some() {
        let silence = format!("{}s", SILENCE_MAX.as_secs());
        options.entry("read_timeout".to_owned()).or_insert(silence);
    }

    Ok(Clients {
        reader: build(bucket, prefix, &options)?.objects,
        writer,
        checksum_writer,
        write_limit,
        root: None,
    })
}

/// A few quick attempts. Callers have their own, slower retries, and want to report a failure.
fn retries() -> RetryConfig {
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

fn build_s3(bucket: &str, prefix: &Path, options: &Options) -> object_store::Result<Client> {
    let store = s3_builder(bucket, options, ClientOptions::new())?.build()?;

    let mut headers = HeaderMap::new();
    headers.insert("if-none-match", HeaderValue::from_static("*"));
    let http = ClientOptions::new().with_default_headers(headers);
    let conditional =
        s3_builder(bucket, options, http)?.with_credentials(store.credentials().clone());

    let mut client = Client::new(store.clone(), prefix);
    client.multipart = Some(Arc::new(Multipart::new(store, conditional, prefix)));
    Ok(client)
}

pub(super) fn s3_builder(
    bucket: &str,
    options: &Options,
    http: ClientOptions,
) -> object_store::Result<AmazonS3Builder> {
    // TLS protects the body, so its SHA-256 would only cost time. And not every server that is
    // compatible with S3 can delete in bulk.
    let mut builder = AmazonS3Builder::new()
        .with_client_options(http)
        .with_unsigned_payload(!options.contains_key("allow_http"))
        .with_config(AmazonS3ConfigKey::DisableBulkDelete, "true");
    let endpoints = endpoints_in_china(bucket, options);
    for (name, value) in options.iter().chain(&endpoints) {
        builder = builder.with_config(name.parse()?, value);
    }

    Ok(builder.with_bucket_name(bucket).with_retry(retries()))
}

fn build_google(bucket: &str, prefix: &Path, options: &Options) -> object_store::Result<Client> {
    let mut builder =
        GoogleCloudStorageBuilder::new().with_config(GoogleConfigKey::DisableBulkDelete, "true");
    for (name, value) in options {
        builder = builder.with_config(name.parse()?, value);
    }

    let store = builder.with_bucket_name(bucket).with_retry(retries());
    Ok(Client::new(store.build()?, prefix))
}

fn build_azure(container: &str, prefix: &Path, options: &Options) -> object_store::Result<Client> {
    let mut builder = MicrosoftAzureBuilder::new();
    for (name, value) in options {
        builder = builder.with_config(name.parse()?, value);
    }

    let store = builder.with_container_name(container).with_retry(retries());
    Ok(Client::new(store.build()?, prefix))
}
