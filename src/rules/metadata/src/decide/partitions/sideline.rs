//! Takes sick replicas out of their ISRs (`sickness`). No ISR falls below `min.insync.replicas`
//! here, and each new leader has all committed records.

use milena_probe::{always, sometimes};
use milena_types::{Instant, NodeId, PartitionIndex, Uuid};
use milena_wire::metadata_record::MetadataRecord;

use super::partition_change::{Change, Election};
use super::reassignment::Assignment;
use crate::decide::Decision;
use crate::features::ELIGIBLE_LEADER_REPLICAS;
use crate::image::{Image, Partition, Topic, online_directory};
use crate::sessions::Sessions;
use crate::sickness::{Fitness, Sidelines, Symptoms, Verdict, fitness};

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
        return (!sidelines.current().is_empty()).then(|| sidelines.verdict());
    };

    let mut deposed = symptoms.claims.clone();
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
        let is_alive = |id: NodeId| {
            let broker = image.broker(id).filter(|broker| broker.is_active());
            broker.is_some_and(|broker| sessions.may_be_alive(id, broker.epoch, now))
        };

        for topic in image.topics() {
            for (index, partition) in &topic.partitions {
                let change =
                    without_sidelined(image, sidelines, &is_alive, topic, *index, partition);
                decision.records.extend(change);
            }
        }
    }

    Some(Verdict {
        deposed,
        metadata_offset: image.next_offset().get() - 1,
        ..sidelines.verdict()
    })
}

/// The change that removes the sickest members of an ISR, if enough better ones remain.
fn without_sidelined(
    image: &Image,
    sidelines: &Sidelines,
    is_alive: &dyn Fn(NodeId) -> bool,
    topic: &Topic,
    index: PartitionIndex,
    partition: &Partition,
) -> Option<MetadataRecord> {
    let leader = partition.leader?;
    let fitness_of = |replica: &NodeId| fitness(sidelines.current(), partition, *replica);
    let worst = partition.isr.iter().map(fitness_of).min()?;
    if worst == Fitness::Healthy {
        return None;
    }

    // Only the worst leave now, since the ISR may need a weak replica to get rid of a stopped one.
    let mut isr = partition.isr.clone();
    isr.retain(|replica| fitness_of(replica) > worst);

    let name = topic.name.as_str();
    let can_serve = |replica| is_alive(replica) && online_directory(image, partition, replica);
    let serving = isr.iter().filter(|replica| can_serve(**replica)).count();
    let is_leader_sick = !isr.contains(&leader);
    if is_leader_sick && sidelines.spares(leader, topic.id, index) {
        return None;
    }

    let needed = worst
        .others_needed()
        .max(sidelines.replicas_needed(image, name));
    let is_needed = serving < needed;

    // A leader that the ISR needs stays in it, and only hands over. For a stopped one, that helps if
    // a replica outside the ISR can take its place: that replica needs a leader to catch up with.
    let can_lead = |replica: NodeId| can_serve(replica) && fitness_of(&replica) > worst;
    let better = partition.replicas.iter().filter(|id| can_lead(**id));
    let would_help = worst == Fitness::Weak || better.count() >= needed;

    // A leader that is cut off may have removed its followers before it was found sick. They cannot
    // return by catching up with it, so an eligible one takes over, as if the leader were fenced.
    // Records that it has acknowledged alone could be hours of writes, so it keeps such a partition.
    let claim = sidelines.claim(leader, topic.id, index);
    let has_no_lone_records = claim
        .is_some_and(|claim| claim.is_replicated && claim.epoch == partition.leader_epoch.get());
    let remember_eligible = image.feature(ELIGIBLE_LEADER_REPLICAS) > 0;
    let is_successor = |id: &NodeId| can_lead(*id) && !partition.unconfirmed().contains(id);
    let elects_eligible = remember_eligible
        && partition.isr == [leader]
        && partition.elr.iter().any(is_successor)
        && sidelines.is_cut_off(leader)
        && has_no_lone_records;

    let can_hand_over = is_leader_sick && (serving > 0 || elects_eligible) && would_help;
    if is_needed && !can_hand_over {
        sometimes!("a sick replica stayed in an ISR that needs it");
        return None;
    }

    sometimes!("a sick follower left its ISR", !is_leader_sick);
    sometimes!("a sick leader handed over", is_leader_sick);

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
    Some(MetadataRecord::PartitionChange(record))
}
