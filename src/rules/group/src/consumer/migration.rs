//! Converts a classic group with members into a consumer group, and back. Members keep their
//! partitions.

use std::collections::BTreeSet;

use milena_config::ConsumerGroupConfig;
use milena_probe::sometimes;
use milena_wire::Str;

use super::member::{Current, Member, State, fit_into_decision, normalized};
use super::{Consumer, embedded, record};
use crate::Cluster;
use crate::classic::{self, Classic, NEVER};
use crate::cluster::metadata_hash;
use crate::decision::Decision;
use crate::membership::Membership;

const MALFORMED: &str = "the embedded consumer protocol is malformed";
const CUSTOM_ASSIGNOR: &str = "an unsupported custom assignor is in use. Please refer to the \
    documentation or switch to a default assignor before re-attempting the upgrade";

impl Consumer {
    /// Takes over the members of `classic`. An error has the reason, and changes nothing.
    pub(crate) fn upgrade(
        classic: &mut Classic,
        decision: &mut Decision<'_>,
        config: &ConsumerGroupConfig,
    ) -> Result<Consumer, &'static str> {
        if !config.allows_upgrade {
            return Err("online upgrade is disabled");
        }
        if !classic.is_consumer() {
            return Err("the group does not use the consumer embedded protocol");
        }

        let epoch = classic.generation.max(1);
        let members = Consumer::convert_members(decision, classic, epoch)?;
        let bytes = members.iter().map(Member::bytes).sum();
        let fits = fit_into_decision(decision.group_id, members.len(), bytes);
        if members.len() > config.max_size || !fits {
            return Err("the group size exceeds the consumer group maximum size");
        }

        sometimes!("a classic group with members became a consumer group");
        decision.note(format_args!(
            "is a consumer group now, with {} classic members",
            members.len()
        ));
        std::mem::take(classic).hand_over(decision);
        decision.write_classic(None);

        let topics: BTreeSet<&Str> = members
            .iter()
            .flat_map(|member| &member.metadata.subscribed_topic_names)
            .collect();
        let hash = metadata_hash(decision.cluster, topics.into_iter());
        let group_id = decision.group_id;

        let mut group = Consumer::default();
        let group_epoch = record::group_epoch(group_id, epoch, hash);
        group.hard.write(decision, group_epoch);
        for member in members {
            group.write_member(decision, member);
        }
        let assignment_epoch = record::assignment_epoch(group_id, epoch, 0);
        group.hard.write(decision, assignment_epoch);

        group.activate(decision);
        Ok(group)
    }

    /// The members of `classic` as those of a consumer group in `epoch`, in the order of their ids.
    fn convert_members(
        decision: &Decision<'_>,
        classic: &Classic,
        epoch: i32,
    ) -> Result<Vec<Member>, &'static str> {
        let mut converted = Vec::new();
        let mut taken = BTreeSet::new();
        for (member_id, old) in classic.members().iter() {
            let (metadata, owned) =
                embedded::subscription(decision.cluster, old).ok_or(MALFORMED)?;
            let (target, has_own_data) =
                embedded::read_assignment(decision.cluster, &old.assignment).ok_or(MALFORMED)?;
            if has_own_data || !target.iter().all(|partition| taken.insert(*partition)) {
                return Err(CUSTOM_ASSIGNOR);
            }

            let mut member = Member::new(member_id);
            member.current.epoch = epoch;
            member.current.previous_epoch = epoch;
            member.current.assigned = target.iter().map(|partition| (*partition, epoch)).collect();
            member.metadata = normalized(metadata);
            member.target = target;
            converted.push((member, owned, old.assignment.is_empty()));
        }

        // A cooperative consumer may still read what the last assignment took from it (KIP-429).
        // After an interrupted rebalance it has no assignment, and keeps what it reads.
        let mut members = Vec::new();
        for (mut member, owned, lacks_assignment) in converted {
            for partition in owned {
                if !taken.insert(partition) {
                    continue;
                }

                if lacks_assignment {
                    member.current.assigned.insert(partition, epoch);
                    member.target.insert(partition);
                } else {
                    member.current.revoking.insert(partition, epoch);
                    member.current.state = State::Unrevoked;
                }
            }
            members.push(*member);
        }

        Ok(members)
    }

    /// Whether each subscribed partition is in a target, and no member has to give up one.
    pub(crate) fn is_fully_assigned(&self, cluster: &dyn Cluster) -> bool {
        let mut assigned = BTreeSet::new();
        for member in self.hard.members.values() {
            let subscribed = self.subscribed_target(cluster, member);
            if subscribed != member.target || !member.current.revoking.is_empty() {
                return false;
            }
            assigned.extend(subscribed);
        }

        let names = self.hard.subscribed_topics();
        let mut topics = names.into_iter().filter_map(|name| cluster.topic(name));
        topics.all(|topic| (0..topic.partitions).all(|index| assigned.contains(&(topic.id, index))))
    }

    pub(super) fn has_only_classic_members(&self) -> bool {
        self.has_members() && self.hard.index.classic_members == self.hard.members.len()
    }

    /// Whether the group must become a classic one in `generation` at the end of this decision.
    pub(crate) fn must_downgrade(&self, decision: &Decision<'_>, generation: i32) -> bool {
        // A classic group has one generation. A member in another epoch could not commit what it has
        // read, and the record has no place for the partitions that it is revoking. A member in epoch 0
        // or without partitions has nothing to commit.
        let is_ready = |current: &Current| {
            let is_current = current.epoch == generation && current.revoking.is_empty();
            let is_idle = current.epoch < generation && current.owned().next().is_none();
            is_current || is_idle || current.epoch == 0
        };

        let mut members = self.hard.members.values();
        let mut protocols = self.hard.index.protocols.keys();
        self.has_only_classic_members()
            && members.all(|member| is_ready(&member.current))
            && protocols.any(|name| self.is_common(name))
            && self.hard.members.len() <= decision.settings.max_size
            && decision.config().consumer.allows_downgrade
    }

    /// The generation that the group would have as a classic one.
    pub(crate) fn generation(&self) -> i32 {
        if self.has_only_classic_members() {
            // The removal of the last other member has raised the group epoch already.
            self.hard.assignment_epoch
        } else {
            self.hard.epoch
        }
    }

    /// The group as a classic one in `generation`.
    pub(crate) fn to_classic(&self, decision: &mut Decision<'_>, generation: i32) -> Classic {
        let members = self.hard.members.values();
        let members = members
            .map(|member| (member.id.clone(), classic_member(decision.cluster, member)))
            .collect();
        Classic::take_over(decision, generation, members, self.hard.is_stable())
    }
}

/// A member of a classic group whose assignment is the target of `member`.
fn classic_member(cluster: &dyn Cluster, member: &Member) -> classic::Member {
    let metadata = &member.metadata;
    let classic = metadata.classic_member_metadata.as_ref();
    let session_timeout = classic.expect("all members are classic").session_timeout_ms;
    let protocols = member.protocols().iter().map(|protocol| classic::Protocol {
        name: protocol.name.clone(),
        metadata: protocol.metadata.clone(),
    });

    classic::Member {
        instance_id: metadata.instance_id.clone(),
        client_id: metadata.client_id.clone(),
        client_host: metadata.client_host.clone(),
        // In the record of a classic group, -1 stands for the session timeout.
        rebalance_timeout: match metadata.rebalance_timeout_ms {
            -1 => session_timeout,
            timeout => timeout,
        },
        session_timeout,
        protocols: protocols.collect(),
        assignment: embedded::assignment(cluster, member, member.target.iter()),
        join: None,
        sync: None,
        is_new: false,
        has_synced: true,
        deadline: NEVER,
    }
}
