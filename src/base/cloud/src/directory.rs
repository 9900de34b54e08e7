//! What a store in a directory needs beyond `object_store`. The library writes an object to the
//! file `KEY#NUMBER` and then renames it. It neither lists nor deletes such a file, so the file of a
//! killed process would keep a topic's records for ever.

use std::fs;
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::Path;

use milena_runtime::ObjectInfo;

/// Creates a missing `root` for its owner alone, since it gets records that ACLs protect.
pub(super) fn create(root: &Path) -> io::Result<()> {
    let missing = Vec::from_iter(root.ancestors().take_while(|path| !path.exists()));
    for path in missing.into_iter().rev() {
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(path)?;
        if let Some(parent) = path.parent() {
            fs::File::open(parent)?.sync_all()?;
        }
    }
    Ok(())
}

/// Deletes the object `key` and its unfinished uploads, and then the directories below `root` that
/// this leaves empty.
pub(super) fn delete(root: &Path, key: &str) -> io::Result<()> {
    let object = root.join(key);
    if_exists(fs::remove_file(&object))?;

    // An upload takes the lowest number that is free.
    for number in 1u32.. {
        let upload = root.join(format!("{key}#{number}"));
        if if_exists(fs::remove_file(upload))?.is_none() {
            break;
        }
    }

    for parent in object.ancestors().skip(1) {
        if parent == root || fs::remove_dir(parent).is_err() {
            break;
        }
    }
    Ok(())
}

/// The unfinished uploads below `directory`, with the keys that their objects would get.
pub(super) fn list_unfinished(root: &Path, directory: &str) -> io::Result<Vec<ObjectInfo>> {
    let mut uploads = Vec::new();
    let mut unlisted = vec![root.join(directory)];

    // Brokers rename and delete files meanwhile.
    while let Some(directory) = unlisted.pop() {
        for entry in if_exists(fs::read_dir(directory))?.into_iter().flatten() {
            let path = entry?.path();
            let Some(metadata) = if_exists(path.symlink_metadata())? else {
                continue;
            };

            if metadata.is_dir() {
                unlisted.push(path);
            } else if let Some(key) = key_of_upload(root, &path) {
                uploads.push(ObjectInfo {
                    key: key.to_owned(),
                    size: metadata.len(),
                    modified_ms: metadata.mtime().saturating_mul(1000),
                });
            }
        }
    }

    uploads.sort_by(|left, right| left.key.cmp(&right.key));
    Ok(uploads)
}

fn key_of_upload<'a>(root: &Path, file: &'a Path) -> Option<&'a str> {
    let relative = file.strip_prefix(root).ok()?.to_str()?;
    let (key, number) = relative.rsplit_once('#')?;
    number.parse::<u32>().is_ok().then_some(key)
}

fn if_exists<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}
