//! The seeds whose focus is the metadata quorum and the controller: topics come and go all the time,
//! voters change, and many faults strike right after a step of the quorum.

use milena_world::{Ratio, Salt, Stream};

use super::cascades::add_cascades;
use super::pick;
use super::subject::{Records, Subject};
use crate::fault::draw::draw_family;
use crate::fault::process::quorum_timing;
use crate::plan::act::{ADMIN_REQUESTS, RECREATE_TOPIC, VOTERS};
use crate::plan::{Act, Plan};
use crate::workload::operation::placement::voters::VotersArgs;
use crate::workload::operation::topic::admin_requests::AdminRequestsArgs;
use crate::workload::operation::topic::recreate_topic::RecreateTopicArgs;

/// The number of clients that create and delete topics.
const ADMINS: u16 = 2;
/// How many times each node waits for each step of the quorum.
const AIMED_ROUNDS: u64 = 2;
/// How many seeds have a metadata log that rolls and loses its start several times.
const SHORT_LOG: Ratio = Ratio::new(2, 3);

pub(super) const SUBJECT: Subject = Subject {
    usual_nodes: 3,
    least_nodes: 1,
    records: Records::Few,
    operations: &["alter-brokers", "alter-configs", "create-topic"],
    families: &[
        "kill",
        "power",
        "stop",
        "pause",
        "between",
        "relay",
        "clock",
        "unregister",
    ],
    draw,
};

fn draw(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, "metadata");
    add_admins(plan);
    add_reused_name(plan);
    add_cascades(plan);
    draw_timeouts(plan, random);
    shorten_log(plan);
    if plan.nodes == 1 {
        return;
    }

    // the quorum has the size that was asked for, wherever it runs
    if plan.controllers > 0 {
        plan.controllers = plan.nodes;
    }
    plan.dynamic_quorum = random.below(3) > 0;
    add_aimed_faults(plan, random);

    // every other seed keeps its voters, and with them a majority more often
    if random.below(2) == 0 {
        add_voter_changes(plan, random);
    }
}

fn add_admins(plan: &mut Plan) {
    for number in 0..ADMINS {
        let args = AdminRequestsArgs {
            number: number.into(),
            requests: 100,
            pause_us: 600_000,
        };
        plan.acts
            .push(Act::new(0, number % plan.clients, ADMIN_REQUESTS, args));
    }
}

/// Deletes a topic and creates it again for most of the run, so that a broker that is away misses
/// both. The other topics never use a name twice.
fn add_reused_name(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, "reused name");
    let lives = pick(random, &[4, 8, 16]);
    let args = RecreateTopicArgs {
        number: 0,
        lives,
        batches: 1,
        pause_us: plan.safety_ms * 1_000 / (lives + 1),
        compacted: random.below(2) == 1,
    };
    plan.acts.push(Act::new(0, 0, RECREATE_TOPIC, args));
}

/// The timeouts of the quorum and of requests to it, equal on all nodes.
fn draw_timeouts(plan: &mut Plan, random: &mut Stream) {
    for (key, least_ms, most_ms) in [
        ("controller.quorum.fetch.timeout.ms", 800, 3_000),
        ("controller.quorum.election.timeout.ms", 300, 1_500),
        ("controller.quorum.request.timeout.ms", 500, 3_000),
        ("request.timeout.ms", 2_000, 15_000),
    ] {
        let ms = random.between(least_ms, most_ms);
        for knobs in &mut plan.knobs {
            *knobs = std::mem::take(knobs).with(key, ms);
        }
    }
}

/// A small seed writes too little to fill a segment, so the log rolls and expires by time.
fn shorten_log(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Config, "short metadata log");
    if !random.chance(SHORT_LOG) {
        return;
    }

    let snapshot_bytes = pick(random, &[200, 1_000]);
    let segment_ms = plan.safety_ms / random.between(1, 2);
    let retention_ms = pick(random, &[1, plan.safety_ms / 4]);
    for knobs in &mut plan.knobs {
        *knobs = std::mem::take(knobs)
            .with(
                "metadata.log.max.record.bytes.between.snapshots",
                snapshot_bytes,
            )
            .with("metadata.log.segment.ms", segment_ms)
            .with("metadata.max.retention.ms", retention_ms);
    }
}

fn add_aimed_faults(plan: &mut Plan, random: &mut Stream) {
    let round_us = plan.safety_ms * 1_000 / AIMED_ROUNDS;
    for round in 0..AIMED_ROUNDS {
        for mut fault in draw_family(plan, quorum_timing::NAME, round_us, random) {
            if plan.voters().contains(&fault.node()) {
                fault.at_us += round * round_us;
                plan.faults.push(fault);
            }
        }
    }
}

/// Removes one voter after the other, and adds each again.
fn add_voter_changes(plan: &mut Plan, random: &mut Stream) {
    // too few controllers would be left while one stays down
    plan.faults.retain(|fault| !fault.outlasts_repair());

    let mut at_us = random.below(2_000_000);
    while at_us < plan.safety_ms * 1_000 {
        let away_us = random.between(1_000, 3_000_000);
        let args = VotersArgs {
            which: random.below(1_000),
            away_us,
        };
        plan.acts.push(Act::new(at_us, 0, VOTERS, args));
        at_us += away_us + random.between(500_000, 3_000_000);
    }
}
