//! What one stopped node has, as a value that travels between machines.

use std::collections::BTreeSet;

use base64::prelude::{BASE64_STANDARD, Engine};
use milena_broker::StoppedLog;
use milena_metadata::Image;
use milena_metalog::offline::{WholeLog, finish_install};
use milena_metalog::{MetaLogError, ReplicaKey, names};
use milena_node::StoppedNode;
use milena_runtime::BoxFuture;
use milena_types::{DirectoryId, Offset, TopicId};
use milena_wire::metadata_record::MetadataRecord;
use serde::{Deserialize, Serialize};

use crate::error::RecoveryError;

/// Another release might compute another plan from the same surveys.
const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// What one stopped node has.
#[derive(Clone, Serialize, Deserialize)]
pub struct Survey {
    /// The node's id.
    pub node: i32,
    /// Its copy of the metadata.
    pub metadata: Metadata,
    /// What it could not read.
    pub problems: Vec<String>,
    pub(crate) setup: Setup,
    pub(crate) logs: Vec<Log>,
}

/// One node's copy of the metadata.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Metadata {
    /// The epoch of the last record.
    pub epoch: i32,
    /// The end of the log; 0 if there is none.
    pub end: i64,
    /// When the last record was appended.
    pub time_ms: i64,
    /// The number of topics.
    pub topics: usize,
    /// How far the log had been synced. A damaged one ends earlier.
    pub(crate) synced: i64,
    pub(crate) voters: Vec<i32>,
    /// The records of a snapshot, in Base64.
    pub(crate) records: Vec<String>,
}

/// Who a node is, and how it will run in the recovered cluster.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Setup {
    pub cluster_id: String,
    #[serde(with = "id_as_text")]
    pub directory: DirectoryId,
    /// `None` if it is only a broker.
    pub controller: Option<Controller>,
    /// The ids in `controller.quorum.voters`.
    pub fixed_voters: BTreeSet<i32>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Controller {
    pub listener: String,
    pub host: String,
    pub port: u16,
    /// Its default for `unclean.leader.election.enable`.
    pub elects_uncleanly: bool,
}

/// The log of a partition.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Log {
    pub name: String,
    #[serde(with = "id_as_text")]
    pub topic_id: TopicId,
    #[serde(with = "id_as_text")]
    pub directory: DirectoryId,
    pub start: i64,
    pub end: i64,
    /// Each leader epoch that has records, with its first offset.
    pub epochs: Vec<(i32, i64)>,
}

#[derive(Serialize, Deserialize)]
struct File<S> {
    release: String,
    checksum: u32,
    survey: S,
}

impl Survey {
    /// Surveys `node`. That changes its logs only as a start would: it repairs what a crash has left.
    pub fn take(node: &StoppedNode) -> BoxFuture<'_, Result<Survey, RecoveryError>> {
        Box::pin(async move {
            finish_install(&node.disk, &node.points).await?;

            let mut problems = Vec::new();
            let metadata = read_metadata(node, &mut problems).await?;

            let image = metadata.image()?;
            let found = node.logs(&image).await.map_err(RecoveryError::Logs)?;
            problems.extend(found.problems);
            let mut logs = Vec::from_iter(found.logs.into_iter().map(Log::from));
            logs.sort();

            Ok(Survey {
                node: node.config.node_id.get(),
                metadata,
                problems,
                setup: Setup::of(node).await?,
                logs,
            })
        })
    }

    /// The number of partitions that the node has a log of.
    pub fn log_count(&self) -> usize {
        self.logs.len()
    }

    /// The content of its file, which includes the secrets in the metadata.
    pub fn encode(&self) -> Vec<u8> {
        to_json(&File {
            release: RELEASE.to_owned(),
            checksum: checksum(self),
            survey: self,
        })
    }

    /// Reads what [`Survey::encode`] has written.
    pub fn decode(bytes: &[u8]) -> Result<Survey, RecoveryError> {
        let file: File<Survey> = serde_json::from_slice(bytes).map_err(bad_survey)?;
        if file.release != RELEASE {
            return Err(bad_survey(format!("release {} wrote it", file.release)));
        }
        if file.checksum != checksum(&file.survey) {
            return Err(bad_survey("its checksum is wrong"));
        }
        Ok(file.survey)
    }
}

/// A node with a damaged metadata log takes part all the same, because it has partitions.
async fn read_metadata(
    node: &StoppedNode,
    problems: &mut Vec<String>,
) -> Result<Metadata, RecoveryError> {
    let synced = node.points.get(names::DIR).get();
    let local = ReplicaKey {
        id: node.properties.node_id,
        directory: node.properties.directory_id,
    };
    let log = match WholeLog::read(&node.disk, &node.points, local).await {
        Ok(log) => log,
        Err(MetaLogError::Damaged { offset, reason, .. }) => {
            problems.push(format!(
                "the metadata log is left out: at offset {offset}, {reason}"
            ));
            return Ok(Metadata {
                synced,
                ..Metadata::default()
            });
        }
        Err(error) => return Err(error.into()),
    };

    let end = log.id.end.get();
    if end < synced {
        problems.push(format!(
            "the metadata log can be read only up to offset {end} of {synced}"
        ));
    }
    Ok(Metadata {
        synced,
        ..Metadata::of(&log)?
    })
}

impl Metadata {
    pub(crate) fn of(log: &WholeLog) -> Result<Metadata, RecoveryError> {
        let mut image = Image::new();
        for record in &log.records {
            image.apply(record, image.next_offset());
        }
        if image.in_transaction() {
            let abort = MetadataRecord::AbortTransaction(Default::default());
            image.apply(&abort, image.next_offset());
        }

        let mut records = Vec::new();
        for record in image.to_records() {
            let bytes = record.encode_at(record.version_newest());
            records.push(BASE64_STANDARD.encode(bytes.map_err(bad_survey)?));
        }

        let voters = log.voters.iter().flat_map(|voters| voters.iter());
        Ok(Metadata {
            epoch: log.id.epoch.get(),
            end: log.id.end.get(),
            synced: 0,
            time_ms: log.newest.get(),
            topics: image.topic_count(),
            voters: voters.map(|voter| voter.key.id.get()).collect(),
            records,
        })
    }

    /// Orders copies as an election of the quorum does.
    pub(crate) fn position(&self) -> (i32, i64) {
        (self.epoch, self.end)
    }

    pub(crate) fn image(&self) -> Result<Image, RecoveryError> {
        let mut records = Vec::new();
        for text in &self.records {
            let bytes = BASE64_STANDARD.decode(text).map_err(bad_survey)?;
            records.push(MetadataRecord::decode(bytes.into()).map_err(bad_survey)?);
        }
        Ok(Image::restore(&records, Offset(self.end)))
    }
}

impl Setup {
    async fn of(node: &StoppedNode) -> Result<Setup, RecoveryError> {
        let controller = node.voter_endpoint().await?.map(|endpoint| Controller {
            listener: endpoint.name,
            host: endpoint.host,
            port: endpoint.port,
            elects_uncleanly: node.config.topic_defaults.unclean_leader_election,
        });

        let voters = node.config.quorum.voters.iter();
        Ok(Setup {
            cluster_id: node.properties.cluster_id.clone(),
            directory: node.properties.directory_id,
            controller,
            fixed_voters: voters.map(|voter| voter.id.get()).collect(),
        })
    }
}

impl From<StoppedLog> for Log {
    fn from(log: StoppedLog) -> Log {
        let epochs = log.epochs.entries().iter();
        Log {
            name: log.name,
            topic_id: log.topic_id,
            directory: log.directory,
            start: log.offsets.start.get(),
            end: log.offsets.end.get(),
            epochs: epochs
                .map(|entry| (entry.epoch.get(), entry.start.get()))
                .collect(),
        }
    }
}

pub(crate) fn checksum(value: &impl Serialize) -> u32 {
    crc32fast::hash(&to_json(value))
}

fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("numbers and strings are JSON")
}

fn bad_survey(reason: impl ToString) -> RecoveryError {
    RecoveryError::BadSurvey(reason.to_string())
}

mod id_as_text {
    use milena_types::Uuid;
    use serde::{Deserialize, Deserializer, Serializer, de};

    pub fn serialize<S: Serializer>(id: &Uuid, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(id)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Uuid, D::Error> {
        String::deserialize(deserializer)?
            .parse()
            .map_err(de::Error::custom)
    }
}
