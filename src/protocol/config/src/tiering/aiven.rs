//! Translates the settings of Aiven's plug-in, `rsm.config.*`, into a URL and options of the store.

use std::collections::BTreeMap;

use super::prefixed::Prefixed;
use crate::{ConfigError, Secret};

/// The plug-in's class, whose work Milena does.
pub(super) const CLASS: &str = "io.aiven.kafka.tieredstorage.RemoteStorageManager";
/// The key that chooses the kind of store.
pub(super) const BACKEND: &str = "rsm.config.storage.backend.class";

const KEY_PREFIX: &str = "rsm.config.key.prefix";
const PATH_STYLE: &str = "rsm.config.storage.s3.path.style.access.enabled";

/// One of the plug-in's kinds of store. All keys follow `rsm.config.storage.`.
struct Backend {
    /// The class, after `io.aiven.kafka.tieredstorage.storage.`.
    class: &'static str,
    scheme: &'static str,
    /// The key of the bucket or the directory.
    root: &'static str,
    /// The plug-in's keys, and the options that they set.
    options: &'static [(&'static str, &'static str)],
}

const BACKENDS: [Backend; 4] = [
    Backend {
        class: "s3.S3Storage",
        scheme: "s3",
        root: "s3.bucket.name",
        options: &[
            ("s3.region", "aws_region"),
            ("s3.endpoint.url", "aws_endpoint"),
            ("aws.access.key.id", "aws_access_key_id"),
            ("aws.secret.access.key", "aws_secret_access_key"),
            ("aws.session.token", "aws_session_token"),
        ],
    },
    Backend {
        class: "gcs.GcsStorage",
        scheme: "gs",
        root: "gcs.bucket.name",
        options: &[
            ("gcs.endpoint.url", "google_base_url"),
            ("gcs.credentials.json", "google_service_account_key"),
            ("gcs.credentials.path", "google_application_credentials"),
        ],
    },
    Backend {
        class: "azure.AzureBlobStorage",
        scheme: "az",
        root: "azure.container.name",
        options: &[
            ("azure.endpoint.url", "azure_storage_endpoint"),
            ("azure.account.name", "azure_storage_account_name"),
            ("azure.account.key", "azure_storage_account_key"),
            ("azure.sas.token", "azure_storage_sas_key"),
        ],
    },
    Backend {
        class: "filesystem.FileSystemStorage",
        scheme: "file",
        root: "root",
        options: &[],
    },
];

/// The keys that change what is stored, or who stores it, and that Milena cannot follow. Each has
/// the one value that asks for nothing, if there is one.
const UNSUPPORTED: [(&str, Option<&str>); 6] = [
    ("rsm.config.compression.enabled", Some("false")),
    ("rsm.config.encryption.enabled", Some("false")),
    ("rsm.config.segment.format", Some("kafka")),
    ("rsm.config.storage.aws.credentials.file", None),
    ("rsm.config.storage.aws.credentials.provider.class", None),
    ("rsm.config.storage.azure.connection.string", None),
];

/// Refuses the settings that must not be ignored.
pub(super) fn refuse_unsupported(prefixed: &mut Prefixed<'_>) -> Result<(), ConfigError> {
    for (name, harmless) in UNSUPPORTED {
        let Some(value) = prefixed.take(name) else {
            continue;
        };
        if !harmless.is_some_and(|harmless| value.eq_ignore_ascii_case(harmless)) {
            return Err(prefixed.refuse(name, "asks for something that Milena does not support"));
        }
    }
    Ok(())
}

/// The URL of the store of the class `backend`. Its settings are added to `options`.
pub(super) fn location(
    backend: &str,
    prefixed: &mut Prefixed<'_>,
    options: &mut BTreeMap<String, Secret>,
) -> Result<String, ConfigError> {
    let class = backend.strip_prefix("io.aiven.kafka.tieredstorage.storage.");
    let Some(backend) = BACKENDS.iter().find(|known| Some(known.class) == class) else {
        let reason = "must be Aiven's S3Storage, GcsStorage, AzureBlobStorage or FileSystemStorage";
        return Err(prefixed.refuse(BACKEND, reason));
    };

    let root_key = format!("rsm.config.storage.{}", backend.root);
    let Some(root) = prefixed.take(&root_key).filter(|root| !root.is_empty()) else {
        return Err(prefixed.refuse(&root_key, "must be set"));
    };

    // The plug-in puts the prefix directly before the topic's name. A URL can only name a directory.
    let prefix = prefixed.take(KEY_PREFIX).unwrap_or_default();
    if !prefix.is_empty() && (!prefix.ends_with('/') || prefix.starts_with('/')) {
        return Err(prefixed.refuse(KEY_PREFIX, "must end with `/`, and not begin with one"));
    }

    for (key, option) in backend.options {
        if let Some(value) = prefixed.take(&format!("rsm.config.storage.{key}")) {
            options.insert((*option).to_owned(), Secret::new(value));
        }
    }

    let path_style = prefixed.take(PATH_STYLE);
    if backend.scheme == "s3" && path_style.is_some_and(|value| value.eq_ignore_ascii_case("false"))
    {
        use_virtual_host(root, options);
    }

    let url = format!(
        "{}://{}/{prefix}",
        backend.scheme,
        root.trim_end_matches('/')
    );
    Ok(url.trim_end_matches('/').to_owned())
}

/// Moves the bucket from the path of requests into the name of their host.
fn use_virtual_host(bucket: &str, options: &mut BTreeMap<String, Secret>) {
    let option = "aws_virtual_hosted_style_request".to_owned();
    options.insert(option, Secret::new("true"));

    if let Some(endpoint) = options.get_mut("aws_endpoint") {
        let with_bucket = endpoint
            .expose()
            .replacen("://", &format!("://{bucket}."), 1);
        *endpoint = Secret::new(with_bucket);
    }
}
