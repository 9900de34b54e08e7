//! Reads the offsets of all groups. Each broker is asked for those that it lists: a coordinator that
//! a client remembers may have been replaced, and would answer with old offsets.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use milena_client::{Client, ClientError, ErrorCode, NodeId, Offset, RpcClient};
use milena_mirror_requests::{check, incomplete};
use milena_mirror_rules::backup::OffsetChange;
use milena_mirror_rules::offsets::queue_start;
use milena_types::internal_topics::SHARE_GROUP_STATE;
use milena_wire::Str;
use milena_wire::messages::list_groups_request::ListGroupsRequest;
use milena_wire::messages::offset_fetch_request::{OffsetFetchRequest, OffsetFetchRequestGroup};

use super::layout::Offsets;
use crate::error::{Error, Result};
use crate::format::{GroupOffsets, SavedOffset, State};

/// The first version of OffsetFetch with several groups. Kafka has it since 3.0.
const SEVERAL_GROUPS: i16 = 8;
const GROUPS_PER_REQUEST: usize = 500;

#[derive(Default)]
struct Groups {
    offsets: BTreeMap<String, GroupOffsets>,
    shared: Vec<String>,
    left_out: Vec<String>,
}

/// Adds the groups of `brokers` to `state`, but not yet the offsets of share groups.
pub(super) async fn read(client: &Client, brokers: &[NodeId], state: &mut State) -> Result<()> {
    for groups in join_all(brokers.iter().map(|broker| of_broker(client, *broker))).await {
        let groups = groups?;
        state.groups.extend(groups.offsets);
        state.share_groups.extend(groups.shared);
        state.left_out.extend(groups.left_out);
    }
    Ok(())
}

/// Adds the offsets of the share groups. The partitions had reached `ends` before this call.
pub(super) async fn read_shared(client: &Client, ends: &Offsets, state: &mut State) -> Result<()> {
    let ids = Vec::from_iter(state.share_groups.iter().cloned());
    let mut groups = Groups::default();
    for (id, offsets) in client.share_offsets(&ids).await.map_err(of_share_state)? {
        if let Err(error) = &offsets
            && error.is_denied()
        {
            state.left_out.push(format!("share group {id:?} ({error})"));
            continue;
        }
        for (at, found) in offsets.map_err(of_share_state)? {
            let Some(start) = found.start else { continue };
            let end = ends.get(&at).copied().map_or(start, Offset);
            let saved = SavedOffset {
                offset: queue_start(start, found.lag, end).get(),
                metadata: String::new(),
            };
            groups.add(&id, at.topic.as_str(), at.partition.get(), saved);
        }
    }
    state.groups.extend(groups.offsets);
    Ok(())
}

/// Checkpoints wait for the state of share groups only as long as for any other topic.
fn of_share_state(error: ClientError) -> Error {
    match Error::from(error) {
        Error::Unavailable(reason) => Error::Unreadable {
            topic: SHARE_GROUP_STATE.to_owned(),
            reason,
        },
        other => other,
    }
}

/// Applies what was committed between the reading of the groups and the cut.
pub(super) fn update(state: &mut State, changes: Vec<OffsetChange>) {
    for change in changes {
        let partitions = state
            .groups
            .entry(change.group)
            .or_default()
            .entry(change.topic)
            .or_default();
        match change.committed {
            Some((offset @ 0.., metadata)) => {
                partitions.insert(change.partition, SavedOffset { offset, metadata })
            }
            _ => partitions.remove(&change.partition),
        };
    }

    state.groups.retain(|_, topics| {
        topics.retain(|_, partitions| !partitions.is_empty());
        !topics.is_empty()
    });
}

async fn of_broker(client: &Client, broker: NodeId) -> Result<Groups> {
    let connection = client.connection(broker).await?;
    let listed = connection.call(&ListGroupsRequest::default()).await?;
    check("listing groups", listed.error_code, None)?;

    let mut groups = Groups::default();
    let mut ids = Vec::new();
    for group in &listed.groups {
        let id = group.group_id.to_string();
        if group.protocol_type.as_str() == "share" {
            groups.shared.push(id);
        } else {
            ids.push(id);
        }
    }

    if connection
        .versions()
        .pick_up_to::<OffsetFetchRequest>(SEVERAL_GROUPS)?
        == SEVERAL_GROUPS
    {
        for ids in ids.chunks(GROUPS_PER_REQUEST) {
            groups.fetch(&connection, ids).await?;
        }
        return Ok(groups);
    }

    for (id, offsets) in client.committed_offsets(&ids).await? {
        for (at, committed) in offsets? {
            let saved = SavedOffset {
                offset: committed.offset.get(),
                metadata: committed.metadata,
            };
            groups.add(&id, at.topic.as_str(), at.partition.get(), saved);
        }
    }
    Ok(groups)
}

impl Groups {
    async fn fetch(&mut self, connection: &RpcClient, ids: &[String]) -> Result<()> {
        let mut request = OffsetFetchRequest::default();
        for id in ids {
            request.groups.push(OffsetFetchRequestGroup {
                group_id: Str::copy_from(id),
                topics: None,
                ..Default::default()
            });
        }
        let response = connection.call_at(SEVERAL_GROUPS, &request).await?;
        if response.groups.len() != ids.len() {
            return Err(incomplete("fetching offsets").into());
        }

        for group in &response.groups {
            let id = group.group_id.as_str();
            let what = format!("fetching the offsets of group {id:?}");
            match ErrorCode::from_wire(group.error_code) {
                Some(ErrorCode::GroupIdNotFound) => {}
                Some(ErrorCode::GroupAuthorizationFailed) => {
                    self.left_out
                        .push(format!("group {id:?}, which the login may not describe"));
                }
                _ => check(&what, group.error_code, None)?,
            }

            for topic in &group.topics {
                for partition in &topic.partitions {
                    check(&what, partition.error_code, None)?;
                    let saved = SavedOffset {
                        offset: partition.committed_offset,
                        metadata: partition.metadata.as_deref().unwrap_or_default().to_owned(),
                    };
                    self.add(id, &topic.name, partition.partition_index, saved);
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, group: &str, topic: &str, partition: i32, saved: SavedOffset) {
        if saved.offset >= 0 {
            let of_group = self.offsets.entry(group.to_owned()).or_default();
            of_group
                .entry(topic.to_owned())
                .or_default()
                .insert(partition, saved);
        }
    }
}
