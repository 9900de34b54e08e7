//! The bucket: where it is, and how objects get there.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use milena_connect_api::{Config, Error, Problem, Result};
use milena_runtime::{
    ObjectStore, Runtime, StoreError, StoreErrorKind, StoreLocation, StoreResult,
};

use crate::keys::{invalid, is, limit, text};

/// The providers of both versions of Amazon's library that take keys from the environment.
const PROVIDERS: [&str; 4] = [
    "com.amazonaws.auth.DefaultAWSCredentialsProviderChain",
    "com.amazonaws.auth.EnvironmentVariableCredentialsProvider",
    "software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider",
    "software.amazon.awssdk.auth.credentials.EnvironmentVariableCredentialsProvider",
];

/// A directory that is expected to be empty, so that listing it costs one request.
const PROBE: &str = "milena-connect-probe";

/// An open bucket.
pub struct Bucket {
    store: Arc<dyn ObjectStore>,
    part_size: usize,
}

impl Bucket {
    /// Opens the bucket, and checks that it exists and accepts the login.
    pub async fn open(runtime: &Runtime, config: &Config) -> Result<Bucket> {
        let opened = runtime.objects.open(&location(config)?);
        let store = opened.map_err(task_error)?;

        let listed = store.directories(PROBE).await;
        listed.map_err(task_error)?;

        Ok(Bucket {
            store,
            part_size: limit(config, "s3.part.size"),
        })
    }

    /// Writes an object, and replaces one that has the same key.
    pub async fn write(&self, key: &str, content: Bytes) -> Result<()> {
        let written = if content.len() <= self.part_size {
            self.store.put(key, content).await
        } else {
            self.write_in_parts(key, content).await
        };
        written.map_err(task_error)
    }

    async fn write_in_parts(&self, key: &str, mut content: Bytes) -> StoreResult<()> {
        let mut upload = self.store.upload(key).await?;
        while !content.is_empty() {
            let part = content.split_to(self.part_size.min(content.len()));
            if let Err(error) = upload.write(part).await {
                // If this fails too, the parts stay until a rule of the bucket removes them.
                let _ = upload.abort().await;
                return Err(error);
            }
        }
        upload.finish().await
    }
}

/// A missing bucket or permission can be fixed while the task waits.
fn task_error(error: StoreError) -> Error {
    match error.kind {
        StoreErrorKind::Invalid => Error::Fatal(error.message),
        _ => Error::Retriable(error.message),
    }
}

/// Always a bucket of S3: no value can turn it into a directory of the worker's machine.
pub fn location(config: &Config) -> std::result::Result<StoreLocation, Problem> {
    let bucket = plain_name(config, "s3.bucket.name")?;
    let region = plain_name(config, "s3.region")?;
    let is_path_style = config.flag("s3.path.style.access.enabled");

    let mut options = BTreeMap::new();
    options.insert("aws_region", region.to_owned());
    options.insert(
        "aws_virtual_hosted_style_request",
        (!is_path_style).to_string(),
    );

    let url = text(config, "store.url").trim_end_matches('/');
    if !url.is_empty() {
        let (scheme, address) = url.split_once("://").unwrap_or(("https", url));
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-._:/[]".contains(letter);
        if !matches!(scheme, "http" | "https") || !address.chars().all(is_plain) {
            // The value may have a password in it.
            let message = "store.url must be http://HOST:PORT or https://HOST:PORT";
            return Err(Problem::new("store.url", message));
        }

        let endpoint = if is_path_style {
            format!("{scheme}://{address}")
        } else {
            format!("{scheme}://{bucket}.{address}")
        };
        options.insert("aws_endpoint", endpoint);
    }

    options.extend(login(config)?);
    options.extend(encryption(config)?);

    let options = options.into_iter();
    Ok(StoreLocation {
        url: format!("s3://{bucket}"),
        options: options
            .map(|(key, value)| (key.to_owned(), value))
            .collect(),
    })
}

type Options = Vec<(&'static str, String)>;

fn login(config: &Config) -> std::result::Result<Options, Problem> {
    const PROVIDER: &str = "s3.credentials.provider.class";
    const ID: &str = "aws.access.key.id";
    const SECRET: &str = "aws.secret.access.key";

    let provider = text(config, PROVIDER);
    if !provider.is_empty() && !PROVIDERS.contains(&provider) {
        let reason = format!("Leave it out, and set {ID} or the worker's environment");
        return Err(invalid(config, PROVIDER, reason));
    }

    match (text(config, ID), text(config, SECRET)) {
        ("", "") => Ok(Vec::new()),
        ("", _) => Err(Problem::new(ID, format!("{SECRET} needs {ID}"))),
        (_, "") => Err(Problem::new(SECRET, format!("{ID} needs {SECRET}"))),
        // It becomes part of a header.
        (id, _) if !id.bytes().all(|byte| byte.is_ascii_graphic()) => {
            let message = format!("{ID} may have only visible ASCII characters");
            Err(Problem::new(ID, message))
        }
        (id, secret) => Ok(vec![
            ("aws_access_key_id", id.to_owned()),
            ("aws_secret_access_key", secret.to_owned()),
        ]),
    }
}

fn encryption(config: &Config) -> std::result::Result<Options, Problem> {
    const KMS_KEY: &str = "s3.sse.kms.key.id";
    const ALGORITHM: &str = "aws_server_side_encryption";

    let uses_kms = is(config, "s3.ssea.name", "aws:kms");
    match text(config, KMS_KEY) {
        "" if uses_kms => Ok(vec![(ALGORITHM, "aws:kms".to_owned())]),
        "" if is(config, "s3.ssea.name", "AES256") => Ok(vec![(ALGORITHM, "AES256".to_owned())]),
        "" => Ok(Vec::new()),
        key if uses_kms => Ok(vec![
            (ALGORITHM, "aws:kms".to_owned()),
            ("aws_sse_kms_key_id", key.to_owned()),
        ]),
        _ => Err(invalid(config, KMS_KEY, "It needs s3.ssea.name=aws:kms")),
    }
}

/// The value of a key that becomes part of an address.
fn plain_name<'a>(config: &'a Config, key: &str) -> std::result::Result<&'a str, Problem> {
    let name = text(config, key);
    let starts_well = name.starts_with(|first: char| first.is_ascii_alphanumeric());
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-._".contains(letter);
    if !starts_well || !name.chars().all(is_plain) {
        let reason = "It must start with a letter or digit, and have only these and - . _";
        return Err(invalid(config, key, reason));
    }
    Ok(name)
}
