//! Connectors that read and write files: Kafka's two for single files, and two for directories with
//! lines, CSV or JSON lines; the sink also writes Parquet.
//! All access goes through the runtime's storage.

mod keys;
mod sink;
mod source;

use std::sync::Arc;

pub use milena_connect_api::Plugin;
use milena_connect_api::{Context, Error, Open, Result};
use milena_runtime::{Disk, ForbiddenPath, io};

/// The connectors of this crate.
pub fn plugins() -> Vec<Plugin> {
    let plugin = |class, keys: &[_], open| Plugin {
        check: keys::check,
        exactly_once: matches!(open, Open::Source(_)),
        ..Plugin::new(class, keys.to_vec(), open)
    };
    let parallel = |plugin| Plugin {
        max_tasks: usize::MAX,
        ..plugin
    };

    vec![
        plugin(
            "org.apache.kafka.connect.file.FileStreamSourceConnector",
            keys::STREAM_SOURCE,
            Open::Source(|context| Box::pin(source::open_stream(context))),
        ),
        plugin(
            "org.apache.kafka.connect.file.FileStreamSinkConnector",
            keys::STREAM_SINK,
            Open::Sink(|context| Box::pin(sink::stream::open(context))),
        ),
        parallel(plugin(
            "milena.connect.file.DirectorySourceConnector",
            keys::DIRECTORY_SOURCE,
            Open::Source(|context| Box::pin(source::open_directory(context))),
        )),
        parallel(plugin(
            "milena.connect.file.DirectorySinkConnector",
            keys::DIRECTORY_SINK,
            Open::Sink(|context| Box::pin(sink::directory::open(context))),
        )),
    ]
}

/// A full disk or a missing permission can be fixed while the task waits. A path that the worker
/// forbids fails the task.
fn task_error(error: io::Error) -> Error {
    match ForbiddenPath::of(&error) {
        Some(_) => Error::Fatal(error.to_string()),
        None => Error::Retriable(error.to_string()),
    }
}

/// The directory of the key `file`, and the name in it.
async fn attach_parent(context: &Context) -> Result<(Arc<dyn Disk>, String)> {
    let path = context.config.get("file").unwrap_or("");
    let (directory, name) = match path.rsplit_once('/') {
        Some(("", name)) => ("/", name),
        Some(parts) => parts,
        None => (".", path),
    };

    let disk = context.runtime.storage.attach(directory, false).await;
    Ok((disk.map_err(task_error)?, name.to_owned()))
}

/// FNV-1a. Its results are stored in offsets and file names, so it must never change.
fn hash<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> u64 {
    const OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
    const PRIME: u64 = 0x0100_0000_01b3;

    let mut hash = OFFSET_BASIS;
    for part in parts {
        // A zero byte ends each part.
        for byte in part.iter().chain(&[0]) {
            hash = (hash ^ u64::from(*byte)).wrapping_mul(PRIME);
        }
    }
    hash
}
