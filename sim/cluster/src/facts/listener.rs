//! Turns the steps that nodes show with `audit!` and `tell!` into events with facts.

use std::any::Any;

use bytes::Bytes;
use milena_broker::{CoordinatorStep, Leadership, Partition, ShareDecision};
use milena_log::Log;
use milena_log::clean::{CleanRules, DirtySection};
use milena_replica::{Action, Event};
use milena_types::{NodeId, Timestamp};
use milena_world::{Node, World};

use super::annotate;
use super::records::records_in;
use super::subject::Subject;
use super::values::{ClusterFact, LogFact, LogId, LogStep, ReplicaStep};

/// From now on the steps of replicas, logs and coordinators are events of the run.
pub(crate) fn listen(world: &World) {
    world.set_listener(|node, state: &dyn Any, step: &dyn Any| {
        if let Some(partition) = state.downcast_ref() {
            note_replica(node.world(), partition, step);
        } else if let Some(log) = state.downcast_ref() {
            note_log(node, log, step);
        } else if let Some((leadership, step)) = step.downcast_ref() {
            note_coordinator(node.world(), leadership, step);
        } else if step.is::<ShareDecision>() {
            let fact = ClusterFact::Audited(Subject::Queues);
            annotate(node.world(), "audited", String::new(), fact);
        }
    });
}

fn note_replica(world: &World, partition: &Partition, step: &dyn Any) {
    let of_event = step.downcast_ref().and_then(step_of_event);
    let of_action = || step.downcast_ref().and_then(step_of_action);
    let Some((kind, detail, step)) = of_event.or_else(of_action) else {
        return;
    };

    let id = LogId {
        name: partition.name.to_string(),
        topic_id: partition.id.topic_id.to_string(),
    };
    annotate(world, kind, detail, ClusterFact::Replica(id, step));
}

/// The kind and the text of an event, with its step.
type Noted<Step> = (&'static str, String, Step);

fn step_of_event(event: &Event) -> Option<Noted<ReplicaStep>> {
    Some(match event {
        Event::BecomeLeader(leadership) => {
            let epoch = leadership.leader_epoch.get();
            let isr = leadership.isr.iter().copied().map(NodeId::get).collect();
            let step = ReplicaStep::Leads { epoch, isr };
            ("leads", format!("epoch {epoch}"), step)
        }
        Event::Follow {
            leader_epoch,
            leader,
        } => {
            let epoch = leader_epoch.get();
            let leader = leader.map(NodeId::get);
            let step = ReplicaStep::Follows { epoch, leader };
            ("stops-leading", format!("epoch {epoch}"), step)
        }
        Event::Appended { log_end } => {
            let end = log_end.offset().get();
            let step = ReplicaStep::Appended(end);
            ("appended", format!("log end {end}"), step)
        }
        Event::Durable { log_end } => {
            let end = log_end.offset().get();
            ("durable", format!("below {end}"), ReplicaStep::Durable(end))
        }
        Event::Fetched(fetch) => {
            let follower = fetch.replica.get();
            let end = fetch.log_end.offset().get();
            let step = ReplicaStep::Fetched { follower, end };
            ("follower", format!("{follower} ends at {end}"), step)
        }
        _ => return None,
    })
}

fn step_of_action(action: &Action) -> Option<Noted<ReplicaStep>> {
    Some(match action {
        Action::AdvanceHighWatermark {
            leader_epoch,
            high_watermark,
        } => {
            let offset = high_watermark.offset().get();
            let step = ReplicaStep::HighWatermark(offset);
            ("watermark", format!("{offset}, epoch {leader_epoch}"), step)
        }
        Action::AlterPartition(alteration) => {
            let isr = Vec::from_iter(alteration.isr.iter().map(|(node, _)| node.get()));
            (
                "asks-for-isr",
                format!("{isr:?}"),
                ReplicaStep::AsksForIsr(isr),
            )
        }
        Action::ReviewWaiters => {
            let detail = "waiting requests are checked again".to_owned();
            ("review", detail, ReplicaStep::Reviews)
        }
        _ => return None,
    })
}

fn note_log(node: &Node, log: &Log, step: &dyn Any) {
    let cleaning = step.downcast_ref::<(CleanRules, DirtySection, Timestamp)>();
    let noted = match (cleaning, step.downcast_ref()) {
        (Some((_, dirt, _)), _) => Some(("log-cleans", LogStep::Cleans(dirt.end.get()))),
        (_, Some(step)) => step_of_log(node, log, step),
        _ => None,
    };
    let Some((kind, step)) = noted else {
        return;
    };

    let start = log.log_start_offset().offset().get();
    let end = log.log_end_offset().offset().get();
    let entries = log.epochs().entries().iter();
    let epochs = Vec::from_iter(entries.map(|entry| (entry.epoch.get(), entry.start.get())));
    let id = LogId {
        name: log.dir().to_owned(),
        topic_id: log.topic_id().to_string(),
    };

    let detail = format!(
        "start {start}, end {end}, epochs with their starts {epochs:?}, topic id {}",
        id.topic_id
    );
    let fact = LogFact {
        id,
        disk: log.disk_path().to_owned(),
        offsets: start..end,
        active: log.segment_bases().last().map_or(start, |base| base.get()),
        epochs,
        step,
    };
    annotate(node.world(), kind, detail, ClusterFact::Log(fact));
}

fn step_of_log(
    node: &Node,
    log: &Log,
    step: &milena_log::LogStep,
) -> Option<(&'static str, LogStep)> {
    use milena_log::LogStep as Shown;

    Some(match step {
        Shown::Appends(pieces) => {
            let records = records_in(log.dir(), Bytes::from(pieces.concat()));
            ("log-appends", LogStep::Appends(records))
        }
        Shown::Wrote => ("log-wrote", LogStep::Wrote),
        Shown::Rebuilt => ("log-state", LogStep::Rebuilt),
        Shown::Starts(to) => ("log-starts", LogStep::Starts(to.get())),
        Shown::Retains(_) => ("log-retains", LogStep::Retains),
        Shown::Retained(_) => ("log-retained", LogStep::Retained),
        Shown::Swaps {
            offsets, batches, ..
        } => {
            let segment = node.disk(log.disk_path()).contents(batches);
            let step = LogStep::Swaps {
                offsets: offsets.start.get()..offsets.end.get(),
                kept: records_in(log.dir(), segment.unwrap_or_default().into()),
            };
            ("log-swaps", step)
        }
        _ => return None,
    })
}

fn note_coordinator(world: &World, leadership: &Leadership, step: &CoordinatorStep) {
    let partition = leadership.partition.clone();
    let fact = match step {
        CoordinatorStep::Loaded { end, .. } => ClusterFact::CoordinatorLoaded {
            partition,
            end: end.get(),
        },
        _ => ClusterFact::Audited(Subject::Partition(partition)),
    };
    annotate(world, "audited", leadership.partition.clone(), fact);
}
