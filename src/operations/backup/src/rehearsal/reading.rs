//! Reads a restored node as a client, and compares it with the backup and with the live cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use milena_client::{
    Client, ClientError, FetchOptions, Isolation, Offset, OffsetSpec, PartitionIndex, Record,
    TopicName, TopicPartition,
};
use milena_mirror_rules::patterns::listed;

use super::sample::Digest;
use crate::error::{Result, refuse};
use crate::format::SavedLog;
use crate::restorer::Plan;

/// A fetch may be empty under a quota, but not for ever.
const EMPTY_FETCHES_MAX: u32 = 20;

pub(super) struct Comparison<'a> {
    scratch: &'a Client,
    live: Option<&'a Client>,
    plan: &'a Plan,
    /// The topics that the live cluster still has, and lets this client read.
    comparable: BTreeSet<&'a TopicName>,
    pub records: u64,
    pub compared: u64,
    pub notes: Vec<String>,
}

impl<'a> Comparison<'a> {
    pub async fn new(
        scratch: &'a Client,
        live: Option<&'a Client>,
        plan: &'a Plan,
    ) -> Comparison<'a> {
        let mut comparison = Comparison {
            scratch,
            live,
            plan,
            comparable: BTreeSet::new(),
            records: 0,
            compared: 0,
            notes: Vec::new(),
        };
        if let Err(reason) = comparison.find_comparable().await {
            comparison.notes.push(format!("not compared: {reason}"));
        }
        comparison
    }

    pub async fn read_topics(&mut self, expected: &BTreeMap<u64, Digest>) -> Result<()> {
        for (name, topic) in &self.plan.topics {
            for (index, log) in (0..).zip(&topic.saved.logs) {
                let at = TopicPartition {
                    topic: name.clone(),
                    partition: PartitionIndex(index),
                };
                let saved = expected.get(&log.id).copied().unwrap_or_default();
                let read = self.read_partition(&at, log).await?;
                if read != saved {
                    return refuse(format!(
                        "a reader of {at} gets {} records, which are not the {} of the backup",
                        read.records, saved.records
                    ));
                }
                self.records += read.records;
            }
        }
        Ok(())
    }

    pub async fn read_groups(&self) -> Result<()> {
        for (group, saved) in &self.plan.groups {
            let mut found = BTreeMap::new();
            if self.plan.state.share_groups.contains(group) {
                for offsets in self.scratch.share_offsets(&[group]).await?.into_values() {
                    found.extend(
                        offsets?
                            .into_iter()
                            .filter_map(|(at, offset)| Some((at, offset.start?))),
                    );
                }
            } else {
                for offsets in self
                    .scratch
                    .committed_offsets(&[group])
                    .await?
                    .into_values()
                {
                    found.extend(
                        offsets?
                            .into_iter()
                            .map(|(at, committed)| (at, committed.offset)),
                    );
                }
            }

            for (at, committed) in saved {
                let logs = &self.plan.topics[&at.topic].saved.logs;
                let Some(log) = logs.get(at.partition.get() as usize) else {
                    continue;
                };

                // Only the markers of the restore lie beyond the end.
                let inside = |offset: &Offset| offset.get().clamp(log.start, log.end);
                if found.get(at).map(inside) != Some(inside(&committed.offset)) {
                    return refuse(format!(
                        "group {group:?} does not go on at offset {} of {at}",
                        committed.offset
                    ));
                }
            }
        }
        Ok(())
    }

    async fn find_comparable(&mut self) -> std::result::Result<(), String> {
        let live = self.live.ok_or("there is no live cluster")?;
        let cluster = live
            .list_topics()
            .await
            .map_err(|error| error.to_string())?;
        if cluster.cluster_id.as_ref() != Some(&self.plan.state.cluster_id) {
            return Err("the live cluster is not the one that was saved".to_owned());
        }

        let mut gone = Vec::new();
        for (name, topic) in &self.plan.topics {
            if cluster
                .topics
                .get(name)
                .is_some_and(|info| info.id.to_string() == topic.saved.id)
            {
                self.comparable.insert(name);
            } else {
                gone.push(name.to_string());
            }
        }

        let names = cluster.topics.keys().map(TopicName::to_string);
        let others = Vec::from_iter(names.filter(|name| {
            !name.starts_with("__") && !self.plan.topics.contains_key(name.as_str())
        }));
        if !others.is_empty() {
            self.notes
                .push(format!("only in the live cluster: {}", listed(&others)));
        }
        if !gone.is_empty() {
            self.notes
                .push(format!("no longer in the live cluster: {}", listed(&gone)));
        }
        Ok(())
    }

    async fn read_partition(&mut self, at: &TopicPartition, log: &SavedLog) -> Result<Digest> {
        let end = Offset(log.end);
        if offset(self.scratch, at, OffsetSpec::Latest).await? < end {
            return refuse(format!(
                "a reader of committed records does not reach the end of {at}"
            ));
        }

        let mut digest = Digest::default();
        let mut next = offset(self.scratch, at, OffsetSpec::Earliest).await?;
        while next < end {
            let (records, after) = fetch(self.scratch, at, next..end).await?;
            records.iter().for_each(|record| digest.add(record));

            match self.first_difference(at, next..after, &records).await {
                Ok(None) => {}
                Ok(Some(offset)) => {
                    return refuse(format!(
                        "the backup and the live cluster differ at offset {offset} of {at}"
                    ));
                }
                Err(error) => {
                    self.notes
                        .push(format!("not compared: the rest of {} ({error})", at.topic));
                    self.comparable.remove(&at.topic);
                }
            }
            next = after;
        }
        Ok(digest)
    }

    /// Compares the `restored` records at `offsets` with those that the live cluster still has.
    async fn first_difference(
        &mut self,
        at: &TopicPartition,
        offsets: Range<Offset>,
        restored: &[Record],
    ) -> std::result::Result<Option<Offset>, ClientError> {
        let Some(live) = self.live.filter(|_| self.comparable.contains(&at.topic)) else {
            return Ok(None);
        };
        // Each replica compacts at its own pace.
        let is_compacted = self.plan.topics[&at.topic]
            .saved
            .settings
            .has_policy("compact");

        let mut next = offset(live, at, OffsetSpec::Earliest)
            .await?
            .max(offsets.start);
        while next < offsets.end {
            let (records, after) = fetch(live, at, next..offsets.end).await?;
            for record in records {
                match restored.binary_search_by_key(&record.offset, |own| own.offset) {
                    Ok(index) if restored[index] == record => self.compared += 1,
                    Err(_) if is_compacted => {}
                    _ => return Ok(Some(record.offset)),
                }
            }
            next = after;
        }
        Ok(None)
    }
}

async fn offset(
    client: &Client,
    at: &TopicPartition,
    spec: OffsetSpec,
) -> std::result::Result<Offset, ClientError> {
    let found = client
        .list_offsets(&at.topic, at.partition, spec, Isolation::ReadCommitted)
        .await?;
    Ok(found.offset)
}

/// The first records at `offsets`, aborted ones too, and where the next ones begin.
async fn fetch(
    client: &Client,
    at: &TopicPartition,
    offsets: Range<Offset>,
) -> std::result::Result<(Vec<Record>, Offset), ClientError> {
    let options = FetchOptions {
        isolation: Isolation::ReadUncommitted,
        ..FetchOptions::default()
    };
    for _ in 0..EMPTY_FETCHES_MAX {
        let mut fetched = client
            .fetch(&at.topic, at.partition, offsets.start, &options)
            .await?;
        if fetched.next_offset > offsets.start {
            fetched.records.retain(|record| record.offset < offsets.end);
            return Ok((fetched.records, fetched.next_offset.min(offsets.end)));
        }
    }
    Err(ClientError::Incomplete(format!(
        "reading {at} from offset {}",
        offsets.start
    )))
}
