//! What the events of a cluster mean, as types. Each fact describes the event before it, beside the
//! facts of the world. Views read only these, and show the text of an event without looking into it.
//!
//! The functions here note an event together with its fact. None of them changes a run.

mod listener;
mod metadata;
mod operations;
mod records;
mod subject;
mod values;

use milena_world::{Data, Node, World, digest};

pub(crate) use listener::listen;
pub(crate) use metadata::{NO_LEADER_CHANGE, change_of};
pub use operations::Operation;
pub(crate) use records::{Record, RecordKind, records_in};
pub use subject::Subject;
pub(crate) use values::{
    ClusterFact, Level, LogFact, LogId, LogStep, MetadataChange, PartitionChange, ReplicaStep,
};

use crate::observation::Observation;
use crate::plan::{Act, Fault};

/// Notes that a fault of a plan begins.
pub fn note_fault(world: &World, fault: &Fault) {
    world.note("fault", format_args!("{}{}", fault.kind, fault.args));
    world.describe(|| {
        // Plans may name a node by its index, but all other events know it only by its name.
        let machine = fault.machine().to_string();
        let argument = |(key, value): (&str, &str)| match key {
            "node" => format!("machine={machine}"),
            _ => format!("{key}={value}"),
        };

        ClusterFact::Fault {
            kind: fault.kind.clone(),
            arguments: Vec::from_iter(fault.args.iter().map(argument)).join(" "),
        }
    });
}

/// Notes that an operation of a plan begins.
pub fn note_act(world: &World, act: &Act) {
    world.note("act", format_args!("{}{}", act.kind, act.args));
    world.describe(|| ClusterFact::Act(act.kind.clone()));
}

/// Notes that all faults end.
pub fn note_repair(world: &World) {
    world.note("heal", "");
    world.describe(|| ClusterFact::Repair);
}

/// Notes an operation of `client` that is no observation.
pub fn note_operation(client: &Node, text: &str, operation: Operation) {
    client.note("op", digest(text.as_bytes()), || text.to_owned());
    client
        .world()
        .describe(|| ClusterFact::Operation(operation));
}

/// Notes an observation that was made on `node`.
pub fn note_observation(node: &Node, seen: &Observation) {
    node.note("op", seen.digest(), || seen.to_string());
    node.world()
        .describe(|| ClusterFact::Operation(operations::operation_of(seen)));
}

/// Adds a whole sentence about what a program on `machine` does to the story of the run. `label`
/// stands for it in a drawing.
pub fn note_sentence(machine: &Node, sentence: &str, label: &str) {
    machine.note("program", digest(sentence.as_bytes()), || {
        sentence.to_owned()
    });
    machine.world().describe(|| ClusterFact::Sentence {
        sentence: sentence.to_owned(),
        label: label.to_owned(),
    });
}

/// Notes that an expectation of a scenario is untrue, as a whole sentence. The run goes on.
pub fn note_untrue(world: &World, sentence: &str) {
    annotate(world, "untrue", sentence.to_owned(), ClusterFact::Untrue);
}

/// Adds an event for readers that is not part of the hash, with its fact.
pub(crate) fn annotate(world: &World, kind: &'static str, detail: String, fact: ClusterFact) {
    world.annotate(kind, || (detail, Data::Nothing));
    world.describe(|| fact);
}
