//! Compares the committed records of a copy with those of its source, in all topics of clients and
//! companions.

use std::collections::BTreeMap;

use milena_client::{Bytes, OffsetSpec, Record};
use milena_metadata::Image;
use milena_mirror_rules::{CopyError, MirrorReport};
use milena_sim_cluster::plan::Plan;
use milena_sim_cluster::plan::drills::COMPARED;
use milena_sim_cluster::plan::security::SPARE_TOPICS;
use milena_sim_cluster::plan::topics::{ADMIN_TOPICS, ALTERED};
use milena_types::Isolation::ReadCommitted;
use milena_types::{Offset, Timestamp, TopicPartition};

use crate::context::{Check, Context};
use crate::site::{Site, partition};

/// The pattern of the topics that are not copied. They may lose committed records, after which a
/// mirror stops or keeps what its source lacks.
pub fn left_out(plan: &Plan) -> String {
    let lossy = (0..plan.topics.len() as u16).filter(|topic| plan.may_lose_records(*topic));
    Vec::from_iter(lossy.map(Plan::topic_name)).join("|")
}

/// Whether the mirror and the backup take `topic`.
pub fn is_copied(plan: &Plan, topic: &str) -> bool {
    !topic.starts_with("__") && left_out(plan).split('|').all(|other| other != topic)
}

/// What the source has when its clients have ended.
pub struct Original(Vec<Log>);

#[derive(Clone)]
struct Log {
    at: TopicPartition,
    start: Offset,
    /// The last stable offset.
    end: Offset,
    is_compacted: bool,
    /// Whether another topic had its name before.
    is_recreated: bool,
    records: Vec<Record>,
}

/// What a copy keeps of a record.
type Content = (Offset, Timestamp, Option<Bytes>, Option<Bytes>);

impl Original {
    pub async fn of(site: &Site) -> Original {
        let metadata = site.cluster.metadata();
        let image = metadata.with_image(Image::clone);

        let mut logs = Vec::new();
        for topic in image.topics() {
            let name = topic.name.as_str();
            if !is_copied(site.cluster.plan(), name) || may_shrink(&image, name) {
                continue;
            }

            let policy = image.topic_overrides(name).get("cleanup.policy");
            for index in topic.partitions.keys() {
                let at = partition(name, index.get());
                logs.push(Log {
                    start: site.offset(&at, OffsetSpec::Earliest, ReadCommitted).await,
                    end: site.offset(&at, OffsetSpec::Latest, ReadCommitted).await,
                    is_compacted: policy.is_some_and(|policy| policy.contains("compact")),
                    is_recreated: metadata.was_deleted(name),
                    records: site.read(&at, ReadCommitted).await,
                    at,
                });
            }
        }
        Original(logs)
    }

    /// The partitions that a mirror has copied. Fails unless all others have stopped with a cause.
    pub fn copied_part(&self, report: &MirrorReport) -> Result<Original, String> {
        let mut copied = Vec::new();
        for log in &self.0 {
            let topic = report.topics.get(log.at.topic.as_str());
            let index = log.at.partition.get() as usize;
            let Some(copy) = topic.and_then(|topic| topic.partitions.get(index)?.as_ref()) else {
                return Err(format!("{} has no copy: {:?}", log.at, report.problems));
            };

            match copy.progress.error {
                Some(CopyError::Recreated) if log.is_recreated => {}
                Some(CopyError::Deleted) if log.may_be_deleted() => {}
                Some(CopyError::Compacted(_)) if log.is_compacted => {}
                Some(CopyError::Gap(_)) if log.start.get() > copy.end => {}
                None if copy.progress.is_checked && copy.committed >= log.end.get() => {
                    copied.push(log.clone())
                }
                _ => {
                    return Err(format!(
                        "{} ends at {}, and its copy is {copy:?}",
                        log.at, log.end
                    ));
                }
            }
        }
        Ok(Original(copied))
    }

    pub async fn check(&self, context: &Context, copy: &Site, check: Check) {
        for log in &self.0 {
            let found = log.contents(&copy.read(&log.at, ReadCommitted).await);
            context.require_equal(check, &log.at, &found, &log.contents(&log.records));
            if !found.is_empty() {
                context.did(COMPARED);
            }
        }
    }
}

impl Log {
    /// Whether its topic is one of `admin-requests`, which goes on when the other clients have ended.
    fn may_be_deleted(&self) -> bool {
        let name = self.at.topic.as_str();
        ADMIN_TOPICS
            .map(Plan::topic_name)
            .any(|topic| topic == name)
    }

    /// Those of `records` that are within this log, and that no cleaner may remove.
    fn contents(&self, records: &[Record]) -> Vec<Content> {
        let within = records
            .iter()
            .filter(|record| (self.start..self.end).contains(&record.offset));
        let latest = BTreeMap::from_iter(within.clone().map(|record| (&record.key, record.offset)));

        let mut contents = Vec::new();
        for record in within {
            let is_live = record.value.is_some() && latest[&record.key] == record.offset;
            if is_live || !self.is_compacted {
                contents.push((
                    record.offset,
                    record.timestamp,
                    record.key.clone(),
                    record.value.clone(),
                ));
            }
        }
        contents
    }
}

/// Whether retention or a client may still remove records of `topic`, in each cluster at its own time.
fn may_shrink(image: &Image, topic: &str) -> bool {
    let settings = image.topic_overrides(topic);
    let is_limited = |key: &&str| {
        settings
            .get(*key)
            .is_some_and(|limit| !limit.starts_with('-'))
    };
    topic == ALTERED
        || topic.starts_with(SPARE_TOPICS)
        || ["retention.ms", "retention.bytes"].iter().any(is_limited)
}
