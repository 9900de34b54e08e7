//! Moves the groups of a seed to the consumer protocol (KIP-848): all their members, or some, so
//! that groups migrate in both directions as members come and go.

use milena_world::{Salt, Stream};

use crate::plan::act::{GROUP_MEMBER, HEARTBEATS};
use crate::plan::{Act, Plan};
use crate::workload::operation::steps::stories::HeartbeatsArgs;

/// Changes a plan with classic groups.
pub(super) fn use_consumer_protocol(plan: &mut Plan) {
    let mut random = Stream::new(plan.seed, Salt::Workload, "consumer groups");
    let mut pick = |values: &[u64]| values[random.below(values.len() as u64) as usize];
    let session_ms = pick(&[600, 1_000, 3_000]);
    let is_mixed = pick(&[0, 1, 1]) == 1;

    let settings = [
        ("session.timeout.ms", session_ms),
        ("min.session.timeout.ms", session_ms),
        ("heartbeat.interval.ms", session_ms / 5),
        ("min.heartbeat.interval.ms", session_ms / 5),
        ("assignment.interval.ms", pick(&[0, 0, 300])),
    ];

    for knobs in &mut plan.knobs {
        for (key, value) in settings {
            *knobs = std::mem::take(knobs).with(&format!("group.consumer.{key}"), value);
        }
    }

    let assignor = |random: &mut Stream| ["uniform", "range"][random.below(2) as usize];

    let members = plan.acts.iter_mut();
    for act in members.filter(|act| act.kind == GROUP_MEMBER) {
        let mut args = std::mem::take(&mut act.args).with("session_ms", session_ms);
        if !is_mixed || random.below(2) == 0 {
            args = args.with("assignor", format!("server-{}", assignor(&mut random)));
        }
        act.args = args;
    }

    for member in 0..random.between(2, 3) {
        let args = HeartbeatsArgs {
            member,
            assignor: assignor(&mut random),
            pause_us: random.between(100_000, 400_000),
        };
        let at_us = random.below(plan.safety_ms * 250);
        let client = random.below(u64::from(plan.clients)) as u16;
        plan.acts.push(Act::new(at_us, client, HEARTBEATS, args));
    }
}
