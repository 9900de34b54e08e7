//! `meta.properties`: the cluster, the node and the id of a log directory (KIP-858). Kafka's
//! format. Version 1 is written. A broker that once ran on ZooKeeper keeps version 0 for good.

use std::sync::Arc;

use milena_runtime::{Disk, io};
use milena_types::{DirectoryId, NodeId};

use super::checkpoint::{read_text, replace};
use crate::LogError;
use crate::names::META_PROPERTIES;

/// The owner of a log directory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MetaProperties {
    /// The cluster id, as given to `format`; not always a UUID.
    pub cluster_id: String,
    /// The node id.
    pub node_id: NodeId,
    /// The id of the directory; [`UNASSIGNED`] if Kafka before 3.7 wrote the file.
    pub directory_id: DirectoryId,
}

/// The id of a directory that has none yet.
pub const UNASSIGNED: DirectoryId = DirectoryId::ONE;

const ZOOKEEPER_VERSION: &str = "0";

impl MetaProperties {
    /// The content of the file.
    pub fn encode(&self) -> String {
        format!(
            "#\ncluster.id={}\ndirectory.id={}\nnode.id={}\nversion=1\n",
            self.cluster_id, self.directory_id, self.node_id
        )
    }

    /// Parses the content of the file, or returns what is wrong with it.
    pub fn decode(text: &str) -> Result<MetaProperties, String> {
        let get = |key: &str| property(text, key).ok_or_else(|| format!("`{key}` is missing"));

        let node_key = match get("version")? {
            ZOOKEEPER_VERSION => "broker.id",
            "1" => "node.id",
            other => {
                return Err(format!(
                    "version {other} is not supported, only 0 and 1 are"
                ));
            }
        };

        let node_id = get(node_key)?
            .parse()
            .map(NodeId)
            .map_err(|_| format!("`{node_key}` is not a number"))?;
        if node_id.get() < 0 {
            return Err(format!(
                "`{node_key}` is {node_id}, but it must not be negative"
            ));
        }

        let mut directory_id = UNASSIGNED;
        if let Ok(id) = get("directory.id") {
            directory_id = id
                .parse()
                .map_err(|error| format!("`directory.id`: {error}"))?;
            if directory_id.is_reserved() {
                return Err(format!(
                    "`directory.id` is {directory_id}, which is reserved"
                ));
            }
        }

        Ok(MetaProperties {
            cluster_id: get("cluster.id")?.to_owned(),
            node_id,
            directory_id,
        })
    }

    /// Writes the file durably.
    pub async fn write(&self, disk: &Arc<dyn Disk>) -> io::Result<()> {
        replace(disk, META_PROPERTIES, self.encode().into_bytes()).await
    }

    /// Reads the file; `None` if it does not exist, so that the directory is not formatted.
    pub async fn read(disk: &Arc<dyn Disk>) -> Result<Option<MetaProperties>, LogError> {
        let text = read_text(disk, META_PROPERTIES)
            .await
            .map_err(|error| LogError::Io {
                dir: disk.path().to_owned(),
                what: "reading meta.properties failed",
                error,
            })?;
        let Some(text) = text else { return Ok(None) };

        let bad = |reason| LogError::BadFile {
            path: format!("{}/{META_PROPERTIES}", disk.path()),
            reason,
        };
        MetaProperties::decode(&text).map(Some).map_err(bad)
    }

    /// Whether a broker on ZooKeeper created the file. It may have been migrated since.
    pub async fn is_from_zookeeper(disk: &Arc<dyn Disk>) -> io::Result<bool> {
        let text = read_text(disk, META_PROPERTIES).await?;
        Ok(text.is_some_and(|text| property(&text, "version") == Some(ZOOKEEPER_VERSION)))
    }
}

/// The value of `key`, unless it is empty. A comment never matches, because it starts with a sign.
fn property<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    let mut pairs = text.lines().filter_map(|line| line.split_once('='));
    let (_, value) = pairs.find(|(name, _)| name.trim() == key)?;
    Some(value.trim()).filter(|value| !value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "version=1\nnode.id=3\ncluster.id=c\ndirectory.id=JEXY6aqzQY-32P5TStzaFg\n";

    #[test]
    fn the_file_has_kafkas_format() {
        let meta = MetaProperties {
            cluster_id: "MkU3OEVBNTcwNTJENDM2Qg".into(),
            node_id: NodeId(3),
            directory_id: "JEXY6aqzQY-32P5TStzaFg".parse().unwrap(),
        };
        assert_eq!(MetaProperties::decode(&meta.encode()), Ok(meta.clone()));

        let kafkas = "#\n#Sat Nov 21 08:00:00 UTC 2026\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n\
            directory.id=JEXY6aqzQY-32P5TStzaFg\nnode.id=3\nversion=1\n";
        assert_eq!(MetaProperties::decode(kafkas), Ok(meta));
    }

    #[test]
    fn a_directory_of_an_older_kafka_has_no_id_yet() {
        let without = TEXT.replace("directory.id=JEXY6aqzQY-32P5TStzaFg\n", "");
        assert_eq!(
            MetaProperties::decode(&without).unwrap().directory_id,
            UNASSIGNED
        );

        let reserved = TEXT.replace("JEXY6aqzQY-32P5TStzaFg", &UNASSIGNED.to_string());
        assert!(
            MetaProperties::decode(&reserved)
                .unwrap_err()
                .contains("reserved")
        );
    }

    #[test]
    fn the_error_names_the_missing_key() {
        assert!(MetaProperties::decode(TEXT).is_ok());
        for key in ["version", "node.id", "cluster.id"] {
            let without: String = TEXT
                .lines()
                .filter(|line| !line.starts_with(key))
                .map(|line| format!("{line}\n"))
                .collect();
            assert!(
                MetaProperties::decode(&without).unwrap_err().contains(key),
                "{key}"
            );
        }

        let other = MetaProperties::decode(&TEXT.replace("version=1", "version=2"));
        assert!(other.unwrap_err().contains("version 2"));
        assert!(MetaProperties::decode(&TEXT.replace("=3", "=-3")).is_err());
    }
}
