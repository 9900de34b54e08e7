//! The state of groups from two sources: their coordinators, and the records of
//! `__consumer_offsets`.

use std::collections::BTreeMap;

use milena_client::{Client, ClientError, FetchOptions, Isolation, OffsetSpec, Record};
use milena_types::{ErrorCode, Offset};
use milena_wire::group_record::GroupRecord;

use crate::observation::GroupState;
use crate::plan::Plan;

/// The state of all groups by name.
type States = BTreeMap<String, GroupState>;

/// The state of `groups` according to their coordinators.
pub(crate) async fn told(client: &Client, groups: &[String]) -> Result<States, ClientError> {
    let mut states = States::new();
    for (group, offsets) in client.committed_offsets(groups).await? {
        let mut state = GroupState::default();
        for (partition, committed) in offsets? {
            let stored = (
                committed.offset,
                committed.leader_epoch.get(),
                committed.metadata,
            );
            state.offsets.insert(partition.to_string(), stored);
        }
        states.insert(group, state);
    }

    for (group, described) in client.describe_groups(groups).await? {
        let members = match described {
            Ok(described) => described
                .members
                .into_iter()
                .map(|member| member.id)
                .collect(),
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Default::default(),
            Err(error) => return Err(error),
        };
        states.entry(group).or_default().members = members;
    }

    Ok(states)
}

/// The state of all groups that the records add up to.
pub(crate) async fn replayed(client: &Client, plan: &Plan) -> Result<States, ClientError> {
    let mut states = States::new();
    for tp in plan.group_partitions() {
        let topic = tp.topic();
        let partition = tp.index();
        let latest = OffsetSpec::Latest;
        let end = client
            .list_offsets(&topic, partition, latest, Isolation::ReadUncommitted)
            .await?
            .offset;

        let mut position = Offset::ZERO;
        while position < end {
            let fetched = client
                .fetch(&topic, partition, position, &FetchOptions::default())
                .await?;
            for record in &fetched.records {
                apply(&mut states, record);
            }
            position = fetched.next_offset;
        }
    }

    Ok(states)
}

fn apply(states: &mut States, record: &Record) {
    let Some(key) = &record.key else { return };
    match GroupRecord::decode(key, record.value.as_ref()) {
        Ok(GroupRecord::OffsetCommit(key, value)) => {
            let offsets = &mut states.entry(key.group.to_string()).or_default().offsets;
            let place = format!("{}-{}", key.topic, key.partition);

            match value {
                Some(value) => {
                    let stored = (
                        Offset(value.offset),
                        value.leader_epoch,
                        value.metadata.to_string(),
                    );
                    offsets.insert(place, stored);
                }
                None => drop(offsets.remove(&place)),
            }
        }
        Ok(GroupRecord::GroupMetadata(key, value)) => {
            let members = value.into_iter().flat_map(|value| value.members);
            let members = members.map(|member| member.member_id.to_string()).collect();
            states.entry(key.group.to_string()).or_default().members = members;
        }
        Ok(GroupRecord::ConsumerGroupMemberMetadata(key, value)) => {
            let members = &mut states.entry(key.group_id.to_string()).or_default().members;
            match value {
                Some(_) => members.insert(key.member_id.to_string()),
                None => members.remove(key.member_id.as_str()),
            };
        }
        // the other records change neither offsets nor members
        _ => {}
    }
}
