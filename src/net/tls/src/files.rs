//! Reads the files that settings name, through the seam.

use milena_config::TlsSettings;
use milena_runtime::{BoxFuture, Open, Runtime, io};

use crate::TlsError;

/// The largest file, in bytes. The CA file of a Linux system has about 200 KB.
const FILE_MAX: u64 = 16 << 20;
/// Where systems keep their trusted CAs: Debian, Red Hat, SUSE, Alpine and macOS.
const SYSTEM_CAS: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// The content of the file at `path`. A file of more than 16 MiB is an error.
pub fn read_file<'a>(runtime: &'a Runtime, path: &'a str) -> BoxFuture<'a, io::Result<Vec<u8>>> {
    Box::pin(async move {
        let (directory, name) = match path.rsplit_once('/') {
            Some(("", name)) => ("/", name),
            Some(parts) => parts,
            None => (".", path),
        };
        let directory = runtime.storage.attach(directory, false).await?;
        let file = directory.open(name, Open::Read).await?;

        let len = file.len().await?;
        if len > FILE_MAX {
            return Err(io::Error::new(
                io::ErrorKind::FileTooLarge,
                format!("{path} is larger than 16 MiB"),
            ));
        }

        let mut bytes = vec![0; len as usize];
        let read = file.read_up_to_at(0, &mut bytes).await?;
        bytes.truncate(read);
        Ok(bytes)
    })
}

/// The bytes of the stores, from files or from the settings themselves.
#[derive(PartialEq, Eq)]
pub(crate) struct Contents {
    pub(crate) keystore: Option<Vec<u8>>,
    /// `None` if no trust is needed.
    pub(crate) truststore: Option<Vec<u8>>,
}

impl Contents {
    pub(crate) async fn read(
        runtime: &Runtime,
        settings: &TlsSettings,
        needs_trust: bool,
    ) -> Result<Contents, TlsError> {
        let keystore = match (&settings.keystore_key, &settings.keystore_location) {
            (Some(key), _) => {
                let chain = settings.keystore_certificate_chain.as_ref();
                let chain = chain.map_or("", |chain| chain.expose());
                Some([key.expose(), chain].join("\n").into_bytes())
            }
            (None, Some(path)) => Some(key_store(runtime, path).await?),
            (None, None) => None,
        };

        let truststore = if !needs_trust {
            None
        } else if let Some(text) = &settings.truststore_certificates {
            Some(text.expose().as_bytes().to_vec())
        } else if let Some(path) = &settings.truststore_location {
            Some(named_by("ssl.truststore.location", runtime, path).await?)
        } else {
            Some(system_cas(runtime).await?)
        };

        Ok(Contents {
            keystore,
            truststore,
        })
    }
}

/// The key store at `path`: a file, or a directory with the two files of a Kubernetes Secret. If
/// they are replaced between the two reads, the key does not match, and the next look mends that.
async fn key_store(runtime: &Runtime, path: &str) -> Result<Vec<u8>, TlsError> {
    const KEY: &str = "ssl.keystore.location";

    let is_directory = matches!(runtime.storage.peek(path).await, Ok(Some(_)));
    if !is_directory {
        return named_by(KEY, runtime, path).await;
    }

    let key = named_by(KEY, runtime, &format!("{path}/tls.key")).await?;
    let chain = named_by(KEY, runtime, &format!("{path}/tls.crt")).await?;
    Ok([key, chain].join(&b'\n'))
}

/// The content of the file at `path`, which is the value of the setting `key`.
fn named_by<'a>(
    key: &'a str,
    runtime: &'a Runtime,
    path: &'a str,
) -> BoxFuture<'a, Result<Vec<u8>, TlsError>> {
    Box::pin(async move {
        if path.contains("-----BEGIN") {
            return Err(TlsError(format!(
                "{key} must be the path of a file, not PEM text"
            )));
        }

        read_file(runtime, path)
            .await
            .map_err(|error| TlsError(format!("{key}: {error}")))
    })
}

async fn system_cas(runtime: &Runtime) -> Result<Vec<u8>, TlsError> {
    for path in SYSTEM_CAS {
        if let Ok(bytes) = read_file(runtime, path).await {
            return Ok(bytes);
        }
    }

    Err(TlsError(
        "this system has no file of trusted CAs: set ssl.truststore.location".into(),
    ))
}
