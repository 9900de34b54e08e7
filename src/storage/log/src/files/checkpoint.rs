//! Small files that are replaced atomically: write a temporary file, sync it, rename it, sync the
//! directory. All four steps are needed (KAFKA-16541). Also the line format of Kafka's offset
//! checkpoints: version, count, one entry per line.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use milena_runtime::{Disk, Open, io};
use milena_types::Offset;

use crate::names::parent;

/// The largest small file that is read: a hundred thousand partitions with long names.
pub const SMALL_FILE_MAX: u64 = 64 << 20;

/// The text of a checkpoint is not valid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadText {
    /// The first line is not `0`.
    #[error("its version is {0:?}, and only 0 is known")]
    Version(String),
    /// The second line does not match the number of entry lines.
    #[error("its second line promises {0:?} entries, but {1} follow")]
    Count(String, usize),
    /// An entry line cannot be parsed.
    #[error("line {0:?} cannot be read")]
    Line(String),
}

/// The entry lines of a version 0 checkpoint.
pub fn lines_of(text: &str) -> Result<Vec<&str>, BadText> {
    let mut lines = text.lines();
    let version = lines.next().unwrap_or_default();
    if version.trim() != "0" {
        return Err(BadText::Version(version.to_owned()));
    }

    let count = lines.next().unwrap_or_default();
    let entries: Vec<&str> = lines.collect();
    if count.trim().parse() != Ok(entries.len()) {
        return Err(BadText::Count(count.to_owned(), entries.len()));
    }
    Ok(entries)
}

/// The text of an offset checkpoint (`recovery-point-offset-checkpoint`,
/// `replication-offset-checkpoint`, …). `offsets` is keyed by the log's directory name, such as
/// `orders-0`. Directories of future replicas are left out: readers of the file cannot parse such a
/// name, and the next start deletes them.
pub fn encode_offsets(offsets: &BTreeMap<String, Offset>) -> String {
    let mut entries = Vec::new();
    for (dir, offset) in offsets {
        if let Some((topic, partition)) = dir.rsplit_once('-')
            && partition.parse::<u32>().is_ok()
        {
            entries.push(format!("{topic} {partition} {offset}\n"));
        }
    }

    format!("0\n{}\n{}", entries.len(), entries.concat())
}

/// Reads the text of an offset checkpoint.
pub fn decode_offsets(text: &str) -> Result<BTreeMap<String, Offset>, BadText> {
    let mut offsets = BTreeMap::new();
    for line in lines_of(text)? {
        let bad = || BadText::Line(line.to_owned());
        let mut words = line.split_whitespace();
        let (Some(topic), Some(partition), Some(offset), None) =
            (words.next(), words.next(), words.next(), words.next())
        else {
            return Err(bad());
        };

        let partition: i32 = partition.parse().map_err(|_| bad())?;
        let offset: i64 = offset.parse().map_err(|_| bad())?;
        if partition < 0 || offset < 0 {
            return Err(bad());
        }

        offsets.insert(format!("{topic}-{partition}"), Offset(offset));
    }

    Ok(offsets)
}

/// Replaces the file at `path` with `content`, durably. After an error or a crash the file has
/// either the old or the new content.
pub async fn replace(disk: &Arc<dyn Disk>, path: &str, content: Vec<u8>) -> io::Result<()> {
    let temporary = format!("{path}.tmp");
    let file = disk.open(&temporary, Open::Write).await?;
    file.set_len(0).await?;
    file.write_at(0, &[Bytes::from(content)]).await?;
    disk.sync(&file).await?;
    disk.rename(&temporary, path).await?;
    disk.sync_dir(parent(path)).await
}

/// The whole text at `path`; `None` when there is no such file.
pub async fn read_text(disk: &Arc<dyn Disk>, path: &str) -> io::Result<Option<String>> {
    let Some(bytes) = read_bytes(disk, path).await? else {
        return Ok(None);
    };
    String::from_utf8(bytes.into())
        .map(Some)
        .map_err(|_| invalid(format!("`{path}` is not UTF-8 text")))
}

/// The content of the small file at `path`; `None` if there is no such file.
pub async fn read_bytes(disk: &Arc<dyn Disk>, path: &str) -> io::Result<Option<Bytes>> {
    read_bytes_up_to(disk, path, SMALL_FILE_MAX).await
}

/// Like `read_bytes`, for a file of up to `max_len` bytes.
pub async fn read_bytes_up_to(
    disk: &Arc<dyn Disk>,
    path: &str,
    max_len: u64,
) -> io::Result<Option<Bytes>> {
    let file = match disk.open(path, Open::Read).await {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };

    let len = file.len().await?;
    if len > max_len {
        return Err(invalid(format!(
            "`{path}` has {len} bytes, more than the maximum of {max_len}"
        )));
    }

    let mut bytes = vec![0; len as usize];
    let read = file.read_up_to_at(0, &mut bytes).await?;
    bytes.truncate(read);
    Ok(Some(bytes.into()))
}

fn invalid(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_are_written_in_kafkas_format() {
        let offsets = BTreeMap::from([
            ("a-b-1".to_owned(), Offset(7)),
            ("__cluster_metadata-0".to_owned(), Offset(0)),
        ]);
        let text = encode_offsets(&offsets);
        assert_eq!(text, "0\n2\n__cluster_metadata 0 0\na-b 1 7\n");
        assert_eq!(decode_offsets(&text), Ok(offsets));
    }

    /// Without this, one future replica would make the whole checkpoint unreadable.
    #[test]
    fn future_replicas_are_left_out() {
        let copy = "a-1.0123456789abcdef0123456789abcdef-future".to_owned();
        let offsets = BTreeMap::from([("a-1".to_owned(), Offset(7)), (copy, Offset(5))]);
        assert_eq!(encode_offsets(&offsets), "0\n1\na 1 7\n");
    }

    #[test]
    fn invalid_text_is_rejected_with_a_reason() {
        assert_eq!(decode_offsets("7\n0\n"), Err(BadText::Version("7".into())));
        assert_eq!(
            decode_offsets("0\n2\na 0 1\n"),
            Err(BadText::Count("2".into(), 1))
        );

        for line in ["a 0", "a 0 1 2", "a x 1", "a 0 -1", "a -1 1"] {
            assert_eq!(
                decode_offsets(&format!("0\n1\n{line}\n")),
                Err(BadText::Line(line.into()))
            );
        }
    }
}
