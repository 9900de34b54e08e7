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

/// The keys that the two classes name differently.
pub struct BucketKeys {
    pub name: &'static str,
    region: &'static str,
    url: &'static str,
    provider: &'static str,
    encryption: &'static str,
    part_size: &'static str,
}

pub const CONFLUENT: BucketKeys = BucketKeys {
    name: "s3.bucket.name",
    region: "s3.region",
    url: "store.url",
    provider: "s3.credentials.provider.class",
    encryption: "s3.ssea.name",
    part_size: "s3.part.size",
};

pub const AIVEN: BucketKeys = BucketKeys {
    name: "aws.s3.bucket.name",
    region: "aws.s3.region",
    url: "aws.s3.endpoint",
    provider: "aws.credentials.provider",
    encryption: "aws.s3.sse.algorithm",
    part_size: "aws.s3.part.size.bytes",
};

/// S3 refuses smaller parts.
const PART_BYTES_MIN: usize = 5 << 20;

/// An open bucket.
pub struct Bucket {
    store: Arc<dyn ObjectStore>,
    part_size: usize,
}

impl Bucket {
    /// Opens the bucket, and checks that it exists and accepts the login.
    pub async fn open(runtime: &Runtime, keys: &BucketKeys, config: &Config) -> Result<Bucket> {
        let opened = runtime.objects.open(&location(keys, config)?);
        let store = opened.map_err(task_error)?;

        // Writing needs no permission to list. A wrong key or a missing bucket has another code.
        if let Err(error) = store.directories(PROBE).await
            && !error.message.contains(": AccessDenied")
        {
            return Err(task_error(error));
        }

        Ok(Bucket {
            store,
            part_size: limit(config, keys.part_size).max(PART_BYTES_MIN),
        })
    }

    /// Writes an object, and replaces one that has the same key.
    pub async fn write(&self, key: &str, content: Bytes) -> Result<()> {
        let written = if content.len() <= self.part_size {
            self.store.put(key, content.clone()).await
        } else {
            self.write_in_parts(key, content.clone()).await
        };
        let refusal = match written {
            Err(error) if error.kind == StoreErrorKind::Refused => error,
            other => return other.map_err(task_error),
        };

        // A bucket that forbids overwriting refuses the repetition of a write whose reply was lost,
        // or after which the task has crashed.
        let advice = match self.store.get(key, None).await {
            Ok(stored) if stored == content => return Ok(()),
            Ok(_) => format!(
                "{key} exists with other content, so delete it or let the sink overwrite it"
            ),
            Err(error) if error.kind == StoreErrorKind::Refused => format!(
                "if the bucket forbids overwriting, let the sink read {key} to see whether an \
                 earlier attempt has stored it"
            ),
            Err(_) => return Err(task_error(refusal)),
        };
        Err(Error::Retriable(format!("{refusal}; {advice}")))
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
pub fn location(keys: &BucketKeys, config: &Config) -> std::result::Result<StoreLocation, Problem> {
    let bucket = plain_name(config, keys.name)?;
    let region = plain_name(config, keys.region)?;
    let is_path_style = config.flag("s3.path.style.access.enabled");

    let mut options = BTreeMap::new();
    options.insert("aws_region", region.to_owned());
    options.insert(
        "aws_virtual_hosted_style_request",
        (!is_path_style).to_string(),
    );

    let url = text(config, keys.url).trim_end_matches('/');
    if !url.is_empty() {
        let (scheme, address) = url.split_once("://").unwrap_or(("https", url));
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-._:/[]".contains(letter);
        if !matches!(scheme, "http" | "https") || !address.chars().all(is_plain) {
            // The value may have a password in it.
            let message = format!("{} must be http://HOST:PORT or https://HOST:PORT", keys.url);
            return Err(Problem::new(keys.url, message));
        }

        let endpoint = if is_path_style {
            format!("{scheme}://{address}")
        } else {
            format!("{scheme}://{bucket}.{address}")
        };
        options.insert("aws_endpoint", endpoint);
    }

    options.extend(login(keys, config)?);
    options.extend(encryption(keys, config)?);
    if config.flag("s3.send.digest") {
        // S3 takes this in place of the `Content-MD5` that Confluent's sink sends.
        options.insert("aws_checksum_algorithm", "sha256".to_owned());
    }

    let options = options.into_iter();
    Ok(StoreLocation {
        url: format!("s3://{bucket}"),
        options: options
            .map(|(key, value)| (key.to_owned(), value))
            .collect(),
    })
}

type Options = Vec<(&'static str, String)>;

fn login(keys: &BucketKeys, config: &Config) -> std::result::Result<Options, Problem> {
    const ID: &str = "aws.access.key.id";
    const SECRET: &str = "aws.secret.access.key";

    let provider = text(config, keys.provider);
    if !provider.is_empty() && !PROVIDERS.contains(&provider) {
        let reason = format!("Leave it out, and set {ID} or the worker's environment");
        return Err(invalid(config, keys.provider, reason));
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

fn encryption(keys: &BucketKeys, config: &Config) -> std::result::Result<Options, Problem> {
    const KMS_KEY: &str = "s3.sse.kms.key.id";
    const ALGORITHM: &str = "aws_server_side_encryption";

    let uses_kms = is(config, keys.encryption, "aws:kms");
    match text(config, KMS_KEY) {
        "" if uses_kms => Ok(vec![(ALGORITHM, "aws:kms".to_owned())]),
        "" if is(config, keys.encryption, "AES256") => Ok(vec![(ALGORITHM, "AES256".to_owned())]),
        "" => Ok(Vec::new()),
        key if uses_kms => Ok(vec![
            (ALGORITHM, "aws:kms".to_owned()),
            ("aws_sse_kms_key_id", key.to_owned()),
        ]),
        _ => Err(invalid(
            config,
            KMS_KEY,
            format!("It needs {}=aws:kms", keys.encryption),
        )),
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
