//! What identifies a member of a group to brokers.

use super::Consumer;
use super::membership::Standing;

/// The membership of a consumer in its group, as of one moment. Kafka calls this
/// `ConsumerGroupMetadata`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupMetadata {
    /// The group id.
    pub group: String,
    /// The id that the coordinator has given to the member.
    pub member_id: String,
    /// The generation of the group: it rises with each rebalance. In a consumer group, the member
    /// epoch.
    pub generation: i32,
    /// The `group.instance.id` of a static member.
    pub instance: Option<String>,
}

impl Consumer {
    /// The membership in the group. `None` while the consumer is not a member.
    pub fn group_metadata(&self) -> Option<GroupMetadata> {
        let standing = self.inner.standing.with_now(|standing| standing.clone());
        let Standing::Member {
            identity: Some(identity),
            ..
        } = standing
        else {
            return None;
        };

        Some(GroupMetadata {
            group: self.inner.config.group.clone()?,
            member_id: identity.member_id,
            generation: identity.generation,
            instance: identity.instance,
        })
    }
}
