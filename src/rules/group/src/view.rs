//! The members of a group as the simulator sees them after each decision. The records alone would
//! not do, because a classic group writes nothing while it rebalances.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_wire::Str;

use crate::Groups;
use crate::classic::{Classic, Phase, millis};
use crate::membership::GroupType;

/// How a group, or one of its members, gets its work.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Protocol {
    /// JoinGroup, SyncGroup and Heartbeat.
    #[default]
    Classic,
    /// ConsumerGroupHeartbeat.
    Consumer,
    /// ShareGroupHeartbeat.
    Share,
    /// StreamsGroupHeartbeat.
    Streams,
}

/// What a group is doing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Stage {
    /// It has no members.
    #[default]
    Empty,
    /// A classic group waits for its members to join.
    Joining,
    /// A classic group waits for the assignment of its leader.
    Syncing,
    /// Its members have their work.
    Working,
}

/// A group. The default stands for one that does not exist.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GroupView {
    /// The type of the group.
    pub protocol: Protocol,
    /// What it is doing.
    pub stage: Stage,
    /// The generation of a classic group.
    pub generation: i32,
    /// The protocol type of a classic group, such as `consumer`.
    pub protocol_type: Str,
    /// Its members by their ids.
    pub members: BTreeMap<Str, MemberView>,
}

/// A member of a group.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MemberView {
    /// The protocol that it speaks. A consumer group can have classic members.
    pub protocol: Protocol,
    /// The instance id of a static member.
    pub instance_id: Option<Str>,
    /// Its epoch, or the generation of its classic group.
    pub epoch: i32,
    /// The epoch that it still has if the last response was lost.
    pub previous_epoch: i32,
    /// Only classic members choose their session timeout.
    pub session_timeout: Option<Duration>,
    /// How long it may take to join, to sync or to give up work.
    pub rebalance_timeout: Duration,
    /// Whether it must give up some of its work.
    pub is_revoking: bool,
    /// The assignors that the member of a classic group supports.
    pub assignors: Vec<Str>,
}

impl Groups {
    /// The group `id` with its members. It is for the simulator.
    pub fn view(&self, id: &Str) -> GroupView {
        let Some(group) = self.groups.get(id) else {
            return GroupView::default();
        };
        let Some(typed) = &group.typed else {
            return classic_view(&group.classic);
        };

        GroupView {
            protocol: match typed.group_type() {
                GroupType::Consumer => Protocol::Consumer,
                GroupType::Share => Protocol::Share,
                GroupType::Streams => Protocol::Streams,
            },
            stage: if typed.has_members() {
                Stage::Working
            } else {
                Stage::Empty
            },
            members: typed.member_views(),
            ..GroupView::default()
        }
    }
}

fn classic_view(group: &Classic) -> GroupView {
    let mut members = BTreeMap::new();
    for (id, member) in group.members().iter() {
        let assignors = member.protocols.iter().map(|one| one.name.clone());
        let view = MemberView {
            protocol: Protocol::Classic,
            instance_id: member.instance_id.clone(),
            epoch: group.generation,
            previous_epoch: group.generation,
            session_timeout: Some(member.session()),
            rebalance_timeout: millis(member.rebalance_timeout),
            is_revoking: false,
            assignors: assignors.collect(),
        };
        members.insert(id.clone(), view);
    }

    GroupView {
        protocol: Protocol::Classic,
        stage: match group.phase {
            Phase::Empty => Stage::Empty,
            Phase::Preparing { .. } => Stage::Joining,
            Phase::Completing { .. } => Stage::Syncing,
            Phase::Stable { .. } => Stage::Working,
        },
        generation: group.generation,
        protocol_type: group.protocol_type.clone().unwrap_or_default(),
        members,
    }
}
