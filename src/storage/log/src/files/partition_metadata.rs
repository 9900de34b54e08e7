//! `partition.metadata`: the topic id of a log (KIP-516). When this file exists, the log was
//! completely created.

use std::sync::Arc;

use milena_runtime::{Disk, io};
use milena_types::TopicId;

use super::checkpoint::{read_text, replace};
use crate::LogError;
use crate::error::failed;
use crate::names::{PARTITION_METADATA, join};

/// The content of the file.
pub fn encode(topic_id: TopicId) -> String {
    format!("version: 0\ntopic_id: {topic_id}\n")
}

/// Parses the content of the file, or returns what is wrong with it.
pub fn decode(text: &str) -> Result<TopicId, String> {
    let mut lines = text.lines();
    let first = lines.next().unwrap_or_default();
    if first.strip_prefix("version: ").map(str::trim) != Some("0") {
        return Err(format!(
            "its first line should be `version: 0`, not {first:?}"
        ));
    }

    let id = lines
        .next()
        .and_then(|line| line.strip_prefix("topic_id: "));
    let id = id.ok_or("its second line should be `topic_id: ` and an id")?;
    let id: TopicId = id
        .trim()
        .parse()
        .map_err(|error: milena_types::InvalidUuid| error.to_string())?;
    if id.is_zero() {
        return Err("its topic id is the reserved id for no topic".into());
    }

    Ok(id)
}

/// Writes the file durably, and syncs all other names in `dir` too.
pub async fn write(disk: &Arc<dyn Disk>, dir: &str, topic_id: TopicId) -> io::Result<()> {
    let content = encode(topic_id).into_bytes();
    replace(disk, &join(dir, PARTITION_METADATA), content).await
}

/// Reads the file; `None` if it does not exist.
pub async fn read(disk: &Arc<dyn Disk>, dir: &str) -> Result<Option<TopicId>, LogError> {
    let path = join(dir, PARTITION_METADATA);
    let text = match read_text(disk, &path).await {
        Ok(Some(text)) => text,
        Ok(None) => return Ok(None),
        // the file is corrupted, and reading it again does not help
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            return Err(LogError::BadFile {
                path,
                reason: error.to_string(),
            });
        }
        Err(error) => return Err(failed(dir, "reading partition.metadata failed")(error)),
    };

    decode(&text)
        .map(Some)
        .map_err(|reason| LogError::BadFile { path, reason })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_has_kafkas_format() {
        let text = encode(TopicId::ONE);
        assert_eq!(text, "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ\n");
        assert_eq!(decode(&text), Ok(TopicId::ONE));
        assert_eq!(
            decode("version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ"),
            Ok(TopicId::ONE),
            "as Kafka writes it"
        );

        for bad in [
            "",
            "version: 1\n",
            "version: 0\n",
            "version: 0\ntopic_id: x\n",
            "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAA",
        ] {
            assert!(decode(bad).is_err(), "{bad:?}");
        }
    }
}
