//! Takes sick replicas out of their ISRs (`sickness`). No ISR falls below `min.insync.replicas`
//! here, and each new leader has all records that its predecessor has acknowledged.

use std::collections::BTreeSet;

use milena_probe::{always, sometimes};
use milena_types::{Instant, NodeId, PartitionIndex, Uuid};
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::metadata_record::MetadataRecord;

use super::partition_change::{Change, Election};
use super::reassignment::Assignment;
use crate::apply::NO_LEADER_CHANGE;
use crate::decide::Decision;
use crate::features::ELIGIBLE_LEADER_REPLICAS;
use crate::image::{Image, Partition, Topic, online_directory};
use crate::sessions::Sessions;
use crate::sickness::{Fitness, LeaderClaim, Sidelines, Symptoms, Verdict, fitness, is_cut_off};

/// Adds to the `decision` of a heartbeat what follows from its `symptoms`.
pub(crate) fn judge_symptoms(
    image: &Image,
    sessions: &Sessions,
    sidelines: &mut Sidelines,
    broker: i32,
    symptoms: Option<Symptoms>,
    now: Instant,
    decision: &mut Decision,
) -> Option<Verdict> {
    let Some(symptoms) = symptoms else {
        sidelines.forget(broker);

        // Its leaders must still know whom not to wait for.
        return (!sidelines.current().is_empty()).then(|| sidelines.verdict(NodeId(broker)));
    };

    let mut deposed = Vec::from_iter(symptoms.handovers.iter().map(|handover| handover.claim));
    deposed.retain(|claim| {
        let partition = image.partition(Uuid(claim.topic), PartitionIndex(claim.partition));
        partition.is_some_and(|partition| partition.leader_epoch.get() > claim.epoch)
    });

    for added in sidelines.report(image, broker, symptoms, now) {
        let directory = Uuid(added.directory.unwrap_or_default());
        let reason = added.sickness.describe(&format!("directory {directory}"));
        decision.warn(format!(
            "broker {} is sidelined because {reason}",
            added.broker
        ));
    }

    // The image does not show the records that the heartbeat has caused so far.
    if decision.records.is_empty() && sidelines.begin_review(now) {
        review(image, sessions, sidelines, now, decision);
    }

    Some(Verdict {
        deposed,
        metadata_offset: image.next_offset().get() - 1,
        ..sidelines.verdict(NodeId(broker))
    })
}

/// Changes the partitions that have sick replicas. Where that needs another leader, the present one
/// is asked first: only it knows what it has acknowledged without its followers.
fn review(
    image: &Image,
    sessions: &Sessions,
    sidelines: &mut Sidelines,
    now: Instant,
    decision: &mut Decision,
) {
    let is_alive = |id: NodeId| {
        let broker = image.broker(id).filter(|broker| broker.is_active());
        broker.is_some_and(|broker| sessions.may_be_alive(id, broker.epoch, now))
    };

    let mut wanted = BTreeSet::new();
    for topic in image.topics() {
        for (&index, partition) in &topic.partitions {
            let change = without_severed(image, sidelines, &is_alive, topic, index, partition)
                .or_else(|| {
                    without_sidelined(image, sidelines, &is_alive, topic, index, partition)
                });
            let (Some(record), Some(leader)) = (change, partition.leader) else {
                continue;
            };

            let is_handover = ![NO_LEADER_CHANGE, leader.get()].contains(&record.leader);
            if is_handover {
                let claim = LeaderClaim {
                    topic: topic.id.0,
                    partition: index.get(),
                    epoch: partition.leader_epoch.get(),
                };
                // The request also stands if it is met now. The image does not show that yet, so the
                // leader would hear only of a withdrawal, and acknowledge records again.
                wanted.insert((leader, claim));
                if !sidelines.is_ready(leader, claim) {
                    continue;
                }
            }

            sometimes!("a sick follower left its ISR", !is_handover);
            sometimes!("a sick leader handed over", is_handover);
            decision
                .records
                .push(MetadataRecord::PartitionChange(record));
        }
    }
    sidelines.ask_for(&wanted, now);
}

/// The change that removes the sickest members of an ISR, if enough better ones remain.
fn without_sidelined(
    image: &Image,
    sidelines: &Sidelines,
    is_alive: &dyn Fn(NodeId) -> bool,
    topic: &Topic,
    index: PartitionIndex,
    partition: &Partition,
) -> Option<PartitionChangeRecord> {
    let leader = partition.leader?;
    let sick = sidelines.current();
    let fitness_of = |&replica: &NodeId| {
        if is_cut_off(sick, replica) && !has_working_link(sidelines, partition, leader, replica) {
            return Fitness::Stopped;
        }
        fitness(sick, partition, replica)
    };
    let worst = partition.isr.iter().map(fitness_of).min()?;
    if worst == Fitness::Healthy {
        return None;
    }

    // Only the worst leave now, since the ISR may need a weak replica to get rid of a stopped one.
    let mut isr = partition.isr.clone();
    isr.retain(|replica| fitness_of(replica) > worst);

    // A slow leader reaches all its followers. None of them would if they do not reach each other.
    let is_severed = |one: &NodeId| isr.iter().any(|other| sidelines.are_severed(*one, *other));
    if worst == Fitness::Weak && !isr.contains(&leader) && isr.iter().any(is_severed) {
        sometimes!("a slow leader stayed, since its followers did not reach each other");
        return None;
    }

    let name = topic.name.as_str();
    let can_serve = |replica| is_alive(replica) && online_directory(image, partition, replica);
    let serving = isr.iter().filter(|replica| can_serve(**replica)).count();
    let is_leader_sick = !isr.contains(&leader);
    let needed = worst
        .others_needed()
        .max(sidelines.replicas_needed(image, name));
    let is_needed = serving < needed;

    // A leader that the ISR needs stays in it, and only hands over. For a stopped one, that helps if
    // a replica outside the ISR can take its place: that replica needs a leader to catch up with.
    let is_better = |replica: NodeId| can_serve(replica) && fitness_of(&replica) > worst;
    let better = partition.replicas.iter().filter(|id| is_better(**id));
    let would_help = worst == Fitness::Weak || better.count() >= needed;

    // A stopped leader may have been alone in its ISR before it was found sick. The others may never
    // catch up with it, so an eligible one takes over, as if the leader were fenced.
    let can_lead = |id: NodeId| is_better(id) && (id == leader || !is_cut_off(sick, id));
    let remember_eligible = image.feature(ELIGIBLE_LEADER_REPLICAS) > 0;
    let is_successor = |id: &NodeId| can_lead(*id) && !partition.unconfirmed().contains(id);
    let elects_eligible = remember_eligible
        && partition.isr == [leader]
        && partition.elr.iter().any(is_successor)
        && worst == Fitness::Stopped;

    let has_leader = elects_eligible || isr.iter().any(|replica| can_lead(*replica));
    if !has_leader || (is_needed && !(is_leader_sick && would_help)) {
        sometimes!("a sick replica stayed in an ISR that needs it");
        return None;
    }

    let change = Change {
        topic: topic.id,
        index,
        partition,
        assignment: Assignment::of(partition),
        isr: if is_needed && !elects_eligible {
            partition.isr.clone()
        } else {
            isr
        },
        unclean_shutdown: None,
        acceptable: &can_lead,
        min_insync_replicas: image.min_insync_replicas(name),
        remember_eligible,
        election: Election::Online,
        leader_recovery: partition.leader_recovery,
    };

    let record = change.decide()?;
    always!(
        record.leader != NodeId::NONE.get(),
        "a healthy replica leads: {record:?}"
    );
    Some(record)
}

/// The change that removes the followers whose links to the leader are severed, once a slow replica has
/// joined to take their place. That replica may have handed over to this leader, and without the handover
/// those links would not matter.
fn without_severed(
    image: &Image,
    sidelines: &Sidelines,
    is_alive: &dyn Fn(NodeId) -> bool,
    topic: &Topic,
    index: PartitionIndex,
    partition: &Partition,
) -> Option<PartitionChangeRecord> {
    let leader = partition.leader?;
    let fitness_of = |replica| fitness(sidelines.current(), partition, replica);
    let is_substitute = |replica: &NodeId| fitness_of(*replica) == Fitness::Weak;
    if fitness_of(leader) != Fitness::Healthy || !partition.isr.iter().any(is_substitute) {
        return None;
    }

    let mut isr = partition.isr.clone();
    isr.retain(|follower| !sidelines.are_severed(*follower, leader));

    let works = |replica: &&NodeId| is_alive(**replica) && fitness_of(**replica) > Fitness::Stopped;
    let needed = sidelines.replicas_needed(image, topic.name.as_str());
    let has_enough = isr.iter().filter(works).count() >= needed.max(Fitness::Weak.others_needed());
    if isr == partition.isr || !has_enough {
        return None;
    }

    sometimes!("a follower behind a severed link made room for a slow replica");
    let change = Change {
        topic: topic.id,
        index,
        partition,
        assignment: Assignment::of(partition),
        isr,
        unclean_shutdown: None,
        acceptable: &|replica| replica == leader,
        min_insync_replicas: image.min_insync_replicas(topic.name.as_str()),
        remember_eligible: image.feature(ELIGIBLE_LEADER_REPLICAS) > 0,
        election: Election::Online,
        leader_recovery: partition.leader_recovery,
    };
    change.decide()
}

/// Whether `replica` still takes part in replication, as far as links go. A follower must get records
/// from the `leader`. The leader must get them to some replica that could succeed it.
fn has_working_link(
    sidelines: &Sidelines,
    partition: &Partition,
    leader: NodeId,
    replica: NodeId,
) -> bool {
    let gets_records = |follower: &NodeId| !sidelines.is_link_broken(*follower, leader);
    if replica != leader {
        return gets_records(&replica);
    }

    let complete = partition.isr.iter().chain(&partition.elr);
    complete.filter(|id| **id != leader).any(gets_records)
}
