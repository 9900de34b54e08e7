//! Reads and stores how far tasks have come, and deletes the records that they have processed.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::{Offset, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};

use crate::consumer::positions::ask_committed;
use crate::{Client, ClientError, CommittedOffsets, GroupMetadata};

impl Client {
    /// The committed offsets of `group` in `partitions`. Waits while an open transaction has
    /// offsets for one of them.
    pub async fn stable_offsets(
        &self,
        group: &str,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<CommittedOffsets, ClientError> {
        let mut retry = self.retry(format!("fetching the committed offsets of group {group:?}"));
        loop {
            match ask_committed(self, group, partitions).await {
                Ok(offsets) => return Ok(offsets),
                Err(error) => retry.after(error, None).await?,
            }
        }
    }

    /// Commits `offsets` as `member`. Fails with `UNKNOWN_MEMBER_ID` or `STALE_MEMBER_EPOCH` if its
    /// partitions have gone to other members.
    pub async fn commit_as_member(
        &self,
        member: &GroupMetadata,
        offsets: &CommittedOffsets,
    ) -> Result<(), ClientError> {
        let identity = (member.member_id.as_str(), member.generation);
        let refused = self.commit_as(&member.group, identity, offsets).await?;
        match refused.into_iter().next() {
            Some((_, error)) => Err(error),
            None => Ok(()),
        }
    }

    /// Deletes the records of each partition below its offset (KIP-107). Stops at the first error.
    pub async fn delete_records(
        &self,
        below: &BTreeMap<TopicPartition, Offset>,
    ) -> Result<(), ClientError> {
        for (partition, offset) in below {
            let mut retry = self.retry(format!("deleting records of {partition}"));
            while let Err(error) = self.delete_records_once(partition, *offset).await {
                retry.after(error, Some(&partition.topic)).await?;
            }
        }
        Ok(())
    }

    async fn delete_records_once(
        &self,
        partition: &TopicPartition,
        below: Offset,
    ) -> Result<(), ClientError> {
        let partitions = vec![DeleteRecordsPartition {
            partition_index: partition.partition.get(),
            offset: below.get(),
            ..Default::default()
        }];
        let request = DeleteRecordsRequest {
            topics: vec![DeleteRecordsTopic {
                name: Str::from(&partition.topic),
                partitions,
                ..Default::default()
            }],
            timeout_ms: i32::try_from(self.config.request_timeout.as_millis()).unwrap_or(i32::MAX),
            ..Default::default()
        };

        let (_, connection) = self.leader(partition).await?;
        let reply = connection.call(&request).await?;

        let what = format!("deleting records of {partition}");
        let mut results = reply.topics.iter().flat_map(|topic| &topic.partitions);
        match results.next().map(|result| result.error_code) {
            Some(0) => Ok(()),
            Some(code) => Err(ClientError::api(what, code)),
            None => Err(ClientError::Incomplete(what)),
        }
    }
}
