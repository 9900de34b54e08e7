//! Lists and deletes groups, and removes members from them.

pub(crate) mod calls;
pub(crate) mod description;
pub(crate) mod lag;
pub(crate) mod lag_time;
pub(crate) mod offsets;
pub(crate) mod share;

use std::fmt;
use std::str::FromStr;

use futures_util::future::join_all;
use milena_rpc::RpcClient;
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;
use milena_wire::messages::delete_groups_request::DeleteGroupsRequest;
use milena_wire::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use milena_wire::messages::list_groups_request::ListGroupsRequest;
use milena_wire::messages::list_groups_response::ListedGroup;

use self::calls::{PerGroup, answer_for_only_group};
use crate::groups::calls::owned_ids;
use crate::{Client, ClientError};

/// The first version of LeaveGroup with a reason (KIP-800).
const REASON_SINCE: i16 = 5;

/// Defines an enum whose values have names in Kafka's protocol, and `Unknown` for all other names.
macro_rules! named {
    ($(#[$doc:meta])* $name:ident { $($(#[$value_doc:meta])* $value:ident = $text:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        #[non_exhaustive]
        pub enum $name {
            $($(#[$value_doc])* $value,)*
            /// One that this client does not know, or that the broker does not report.
            Unknown,
        }

        impl $name {
            /// All known values.
            pub const ALL: &'static [$name] = &[$($name::$value),*];

            /// Kafka's name for it.
            pub fn name(self) -> &'static str {
                match self {
                    $($name::$value => $text,)*
                    $name::Unknown => "Unknown",
                }
            }

            pub(crate) fn from_wire(text: &str) -> $name {
                text.parse().unwrap_or($name::Unknown)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.name())
            }
        }

        impl FromStr for $name {
            type Err = UnknownName;

            /// Ignores the case of letters, as Kafka does.
            fn from_str(text: &str) -> Result<$name, UnknownName> {
                for value in $name::ALL {
                    if value.name().eq_ignore_ascii_case(text) {
                        return Ok(*value);
                    }
                }

                let names: Vec<&str> = $name::ALL.iter().map(|value| value.name()).collect();
                Err(UnknownName {
                    text: text.to_owned(),
                    known: names.join(", "),
                })
            }
        }
    };
}

pub(crate) use named;

/// The text is not the name of a type or state.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{text:?} is none of {known}")]
pub struct UnknownName {
    pub(crate) text: String,
    pub(crate) known: String,
}

named! {
    /// The type of a group: the protocol that its members speak with the coordinator.
    GroupType {
        /// The clients assign the partitions.
        Classic = "Classic",
        /// The coordinator assigns the partitions (KIP-848).
        Consumer = "Consumer",
        /// A share group (KIP-932).
        Share = "Share",
        /// A group of Kafka Streams (KIP-1071).
        Streams = "Streams",
    }
}

named! {
    /// The state of a group.
    GroupState {
        /// It has no members.
        Empty = "Empty",
        /// Its members have their partitions.
        Stable = "Stable",
        /// It waits for members to join.
        PreparingRebalance = "PreparingRebalance",
        /// It waits for the assignment.
        CompletingRebalance = "CompletingRebalance",
        /// The coordinator computes an assignment.
        Assigning = "Assigning",
        /// Members are changing to a new assignment.
        Reconciling = "Reconciling",
        /// A Streams group whose topics are missing.
        NotReady = "NotReady",
        /// It does not exist any more.
        Dead = "Dead",
    }
}

/// Selects groups. The default selects all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupFilter {
    /// Only groups in these states; empty: in any. Needs Apache Kafka 2.6 or newer.
    pub states: Vec<GroupState>,
    /// Only groups of these types; empty: of any. Needs Apache Kafka 3.8 or newer.
    pub types: Vec<GroupType>,
}

/// A group in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    /// The group id.
    pub id: String,
    /// Its type.
    pub group_type: GroupType,
    /// The kind of its members: `consumer` for consumers, `connect` for workers of Kafka Connect,
    /// empty if it never had members.
    pub protocol_type: String,
    /// Its state.
    pub state: GroupState,
    /// The broker that coordinates it.
    pub coordinator: NodeId,
}

/// Identifies a member of a group.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum MemberRef {
    /// By the member id, which the coordinator has assigned.
    Id(String),
    /// By the `group.instance.id` of a static member.
    Instance(String),
}

impl Client {
    /// Lists the groups of all brokers, sorted by id.
    pub fn list_groups<'a>(
        &'a self,
        filter: &'a GroupFilter,
    ) -> BoxFuture<'a, Result<Vec<GroupListing>, ClientError>> {
        Box::pin(async move {
            let mut groups = self.list_groups_of_each_broker(filter).await?;
            groups.dedup_by(|later, earlier| later.id == earlier.id);
            Ok(groups)
        })
    }

    /// Like [`Client::list_groups`], with an entry for each broker that lists a group. There are two
    /// if the group moves in the meantime, or if a broker has not learnt that it was replaced.
    pub fn list_groups_of_each_broker<'a>(
        &'a self,
        filter: &'a GroupFilter,
    ) -> BoxFuture<'a, Result<Vec<GroupListing>, ClientError>> {
        Box::pin(async move {
            let request = ListGroupsRequest {
                states_filter: filter
                    .states
                    .iter()
                    .map(|state| Str::from(state.name()))
                    .collect(),
                types_filter: filter
                    .types
                    .iter()
                    .map(|kind| Str::from(kind.name()))
                    .collect(),
                ..ListGroupsRequest::default()
            };

            let mut retry = self.retry("listing groups");
            loop {
                match self.list_groups_once(&request).await {
                    Ok(groups) => return Ok(groups),
                    Err(error) => retry.after(error, None).await?,
                }
            }
        })
    }

    async fn list_groups_once(
        &self,
        request: &ListGroupsRequest,
    ) -> Result<Vec<GroupListing>, ClientError> {
        let (reply, _) = self.ask_metadata(Some(&[]), false).await?;
        let mut requests: Vec<BoxFuture<'_, Result<_, ClientError>>> = Vec::new();
        for broker in &reply.brokers {
            let node = NodeId(broker.node_id);
            requests.push(Box::pin(async move {
                let connection = self.connection(node).await?;
                Ok((node, connection.call(request).await?))
            }));
        }

        let mut groups = Vec::new();
        for answer in join_all(requests).await {
            let (node, answer) = answer?;
            if answer.error_code != 0 {
                return Err(ClientError::api(
                    format!("listing the groups of broker {node}"),
                    answer.error_code,
                ));
            }

            for group in &answer.groups {
                groups.push(listing(group, node));
            }
        }

        groups.sort_by(|one, other| one.id.cmp(&other.id));
        groups.dedup_by(|one, other| one.id == other.id && one.coordinator == other.coordinator);
        Ok(groups)
    }

    /// Deletes groups with their committed offsets. Each group has its own result:
    /// `NON_EMPTY_GROUP` if it has members, `GROUP_ID_NOT_FOUND` if it does not exist. If the
    /// outcome of a request is unknown, it is repeated; then a missing group counts as deleted.
    pub async fn delete_groups(
        &self,
        groups: &[impl AsRef<str>],
    ) -> Result<PerGroup<()>, ClientError> {
        self.delete_groups_by_id(&owned_ids(groups)).await
    }

    fn delete_groups_by_id<'a>(
        &'a self,
        groups: &'a [String],
    ) -> BoxFuture<'a, Result<PerGroup<()>, ClientError>> {
        Box::pin(async move {
            let retry = self.retry_change("deleting groups");
            let answers = self.ask_coordinators(retry, groups, |batch| {
                Box::pin(async move {
                    let request = DeleteGroupsRequest {
                        groups_names: batch.ids(),
                        ..Default::default()
                    };
                    let reply = batch.connection.call(&request).await?;

                    let mut results = PerGroup::new();
                    for result in &reply.results {
                        let what = || format!("deleting group {:?}", &*result.group_id);
                        let deleted = check(what, result.error_code, result.error_message.as_ref());
                        results.insert(result.group_id.to_string(), deleted);
                    }
                    Ok(results)
                })
            });

            let mut answers = answers.await?;
            for (group, result) in &mut answers.by_group {
                let is_missing = matches!(result, Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound));
                if is_missing && answers.repeated.contains(group) {
                    *result = Ok(());
                }
            }

            Ok(answers.by_group)
        })
    }

    /// Removes `members` from `group`, and returns those that were refused. A consumer that still
    /// runs joins again. If the outcome of a request is unknown, it is repeated; then missing
    /// members count as removed. Needs Apache Kafka 2.4 or newer.
    pub async fn remove_members(
        &self,
        group: &str,
        members: &[MemberRef],
        reason: &str,
    ) -> Result<Vec<(MemberRef, ClientError)>, ClientError> {
        let what = format!("removing members of group {group:?}");
        let leave = Leave {
            group: group.to_owned(),
            members: members.to_vec(),
            reason: reason.to_owned(),
        };

        let groups = [group.to_owned()];
        let answers = self.ask_coordinators(self.retry_change(what.clone()), &groups, |batch| {
            let leave = leave.clone();
            let what = what.clone();
            Box::pin(async move {
                let refused = leave.send(&batch.connection, &what).await;
                Ok(answer_for_only_group(batch.groups, refused))
            })
        });
        let mut answers = answers.await?;

        let refused = answers.by_group.remove(group);
        let mut refused = refused.unwrap_or(Err(ClientError::Incomplete(what)))?;
        if answers.repeated.contains(group) {
            refused.retain(|(_, error)| error.code() != Some(ErrorCode::UnknownMemberId));
        }

        Ok(refused)
    }
}

/// A request to remove members.
#[derive(Clone)]
struct Leave {
    group: String,
    members: Vec<MemberRef>,
    reason: String,
}

impl Leave {
    /// Sends it once. Returns the members that were refused.
    async fn send(
        &self,
        connection: &RpcClient,
        what: &str,
    ) -> Result<Vec<(MemberRef, ClientError)>, ClientError> {
        let version = connection.versions().pick::<LeaveGroupRequest>()?;

        let mut members = Vec::new();
        for member in &self.members {
            let (member_id, group_instance_id) = match member {
                MemberRef::Id(id) => (Str::copy_from(id), None),
                MemberRef::Instance(id) => (Str::new(), Some(Str::copy_from(id))),
            };
            let reason = (version >= REASON_SINCE).then(|| Str::copy_from(&self.reason));
            members.push(MemberIdentity {
                member_id,
                group_instance_id,
                reason,
                ..Default::default()
            });
        }

        let request = LeaveGroupRequest {
            group_id: Str::copy_from(&self.group),
            members,
            ..LeaveGroupRequest::default()
        };
        let reply = connection.call_at(version, &request).await?;
        check(|| what.to_owned(), reply.error_code, None)?;

        let mut refused = Vec::new();
        for member in &self.members {
            let answer = reply.members.iter().find(|answer| match member {
                MemberRef::Id(id) => *answer.member_id == **id,
                MemberRef::Instance(id) => answer.group_instance_id.as_deref() == Some(id),
            });
            let answer = answer.ok_or_else(|| ClientError::Incomplete(what.to_owned()))?;
            if let Err(error) = check(|| what.to_owned(), answer.error_code, None) {
                refused.push((member.clone(), error));
            }
        }

        Ok(refused)
    }
}

fn listing(group: &ListedGroup, coordinator: NodeId) -> GroupListing {
    GroupListing {
        id: group.group_id.to_string(),
        group_type: GroupType::from_wire(&group.group_type),
        protocol_type: group.protocol_type.to_string(),
        state: GroupState::from_wire(&group.group_state),
        coordinator,
    }
}

/// The error for `code`, if it is one.
pub(crate) fn check(
    what: impl Fn() -> String,
    code: i16,
    message: Option<&Str>,
) -> Result<(), ClientError> {
    if code == 0 {
        return Ok(());
    }

    let code = ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError);
    let message = message
        .filter(|text| !text.is_empty())
        .map(|text| text.to_string());
    Err(ClientError::Api {
        what: what(),
        code,
        message,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_parsed_in_any_case() {
        assert_eq!(
            "preparingrebalance".parse(),
            Ok(GroupState::PreparingRebalance)
        );
        assert_eq!(GroupType::from_wire("consumer"), GroupType::Consumer);
        assert_eq!(GroupType::from_wire("share2"), GroupType::Unknown);

        let error = "steady".parse::<GroupType>().unwrap_err();
        assert_eq!(
            error.to_string(),
            "\"steady\" is none of Classic, Consumer, Share, Streams"
        );
    }
}
