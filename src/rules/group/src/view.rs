//! The members of a group as the simulator sees them after each decision. The records alone would
//! not do, because a classic group writes nothing while it rebalances.

use std::collections::BTreeMap;

use milena_wire::Str;

use crate::Groups;
use crate::classic::{Classic, Phase, millis};
use crate::member_view::{MemberView, Protocol};
use crate::membership::GroupType;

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
            ..MemberView::default()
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
