//! The transactions of a seed: the lives of their producers, and the settings of coordinators. All
//! of it has one random stream and is added to a complete plan, so that other seeds stay as they
//! are.

use milena_world::{Ratio, Salt, Stream};

use super::groups::add_beside_transactions;
use super::subject::{Records, Subject};
use crate::plan::transactions::{LATE, PRODUCER, READ_CLEANED, REQUESTS, RESEND, SETUP, VERSION};
use crate::plan::{Act, Args, Plan};
use crate::workload::Work;
use crate::workload::operation::transaction::late_requests::{Late, LateArgs};
use crate::workload::operation::transaction::read_cleaned::ReadCleanedArgs;
use crate::workload::operation::transaction::resend::ResendArgs;
use crate::workload::operation::transaction::transaction_requests::RequestsArgs;
use crate::workload::operation::transaction::transaction_version::{Level, VersionArgs};
use crate::workload::operation::transaction::transactional_producer::{End, ProducerArgs, Role};
use crate::workload::operation::transaction::transactions::SetupArgs;

/// How many of the seeds without consumer groups have transactions. With both, a run would take too
/// long.
const TRANSACTIONS: Ratio = Ratio::new(1, 4);
/// The most processes with one transactional id.
const LIVES_MAX: u64 = 4;

/// The clients of transaction coordinators in a seed.
struct Clients {
    /// The number of transactional ids that write new records.
    writers: u64,
    /// The most ids that process them, and the roles that these may have.
    processors: u64,
    roles: &'static [Role],
    /// The operations that send their own requests. Each is in two of three seeds.
    raw: &'static [&'static str],
    /// The sizes of segments. The largest batch of a coordinator must fit into one.
    segment_bytes: &'static [u64],
}

/// In a seed without a focus.
const FEW: Clients = Clients {
    writers: 1,
    processors: 2,
    roles: &[Role::Process],
    raw: &[REQUESTS, REQUESTS, RESEND],
    segment_bytes: &[600, 1_500, 5_000],
};
/// In a seed about transactions.
const MANY: Clients = Clients {
    writers: 2,
    processors: 3,
    raw: &[REQUESTS, REQUESTS, REQUESTS, RESEND],
    ..FEW
};

pub(super) const SUBJECT: Subject = Subject {
    usual_nodes: 1,
    least_nodes: 1,
    records: Records::Few,
    operations: &[],
    families: &[
        "kill",
        "power",
        "stop",
        "pause",
        "hold-task",
        "clock",
        "cut",
        "reset",
        "hold",
        "between",
        "absent",
        "group-coordinator",
        "transaction-coordinator",
    ],
    draw: draw_subject,
};

/// Adds the transactions of the plan's seed, if it has some.
pub(super) fn with_transactions(mut plan: Plan) -> Plan {
    let random = &mut Stream::new(plan.seed, Salt::Workload, "transactions");
    if plan.has_groups() || !random.chance(TRANSACTIONS) {
        return plan;
    }

    add_transactions(&mut plan, random, &FEW);
    add_disorder(&mut plan, Ratio::new(1, 2));
    plan
}

fn draw_subject(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, "transactions");
    let beside_groups = Clients {
        segment_bytes: &[8_000],
        ..MANY
    };

    let clients = match random.below(4) {
        0 => {
            add_beside_transactions(plan, true);
            beside_groups
        }
        1 => {
            // that group brings the settings of the consumer protocol
            add_beside_transactions(plan, false);
            Clients {
                roles: &[Role::Process, Role::ProcessServer, Role::ProcessServer],
                ..beside_groups
            }
        }
        _ => MANY,
    };
    add_transactions(plan, random, &clients);
    add_disorder(plan, Ratio::new(3, 4));
}

/// Adds transactions beside the clients of another subject.
pub(super) fn add_few_transactions(plan: &mut Plan, random: &mut Stream) {
    let clients = if plan.has_groups() {
        Clients {
            segment_bytes: &[16_000],
            ..FEW
        }
    } else {
        FEW
    };
    add_transactions(plan, random, &clients);
}

/// Adds one writer, whose records are read from the store.
pub(super) fn add_tiered_transactions(plan: &mut Plan, random: &mut Stream) {
    let clients = Clients {
        processors: 0,
        raw: &[REQUESTS],
        segment_bytes: &[600, 1_500],
        ..FEW
    };
    add_transactions(plan, random, &clients);
}

/// Adds transactional producers, and all other clients of transaction coordinators.
fn add_transactions(plan: &mut Plan, random: &mut Stream, clients: &Clients) {
    let duration_us = plan.safety_ms * 1_000;
    let work = &mut Work {
        random,
        duration_us,
        clients: plan.clients,
        intensity: 1,
        acts: &mut plan.acts,
    };

    let args = SetupArgs {
        segment_bytes: work.pick(clients.segment_bytes),
        retention_ms: work.pick(&[0, 500, 86_400_000]),
        stuck: work.pick(&[false, false, true]),
    };
    work.acts.push(Act::new(0, 0, SETUP, args));

    for id in 0..clients.writers {
        lives(work, id, Role::Write);
    }
    for number in 0..work.random.between(0, clients.processors) {
        let role = work.pick(clients.roles);
        lives(work, clients.writers + number, role);
    }

    for &kind in clients.raw {
        if work.random.below(3) > 0 {
            let args = if kind == RESEND {
                let pause_us = duration_us / 15;
                Args::from(ResendArgs { pause_us })
            } else {
                Args::from(producer(work))
            };
            let client = work.random.below(u64::from(work.clients)) as u16;
            let at_us = work.random.below(duration_us / 4);
            work.acts.push(Act::new(at_us, client, kind, args));
        }
    }

    for knobs in &mut plan.knobs {
        let buffer_bytes = work.pick(&[1, 500, 5_242_880]);
        let expiration_ms = work.pick(&[1_000, 604_800_000, 604_800_000]);
        *knobs = std::mem::take(knobs)
            .without("max.connections")
            .with("transaction.state.log.load.buffer.size", buffer_bytes)
            .with("transactional.id.expiration.ms", expiration_ms);
    }

    plan.acts.sort_by_key(|act| act.at_us);
}

/// Adds an application that writes many keys to the compacted topic, and a consumer that reads what
/// each cleaning leaves.
pub(super) fn add_bulk_transactions(plan: &mut Plan) {
    let work = &mut Work {
        random: &mut Stream::new(plan.seed, Salt::Workload, "bulk transactions"),
        duration_us: plan.safety_ms * 1_000,
        clients: plan.clients,
        intensity: 1,
        acts: &mut plan.acts,
    };

    let setup = SetupArgs {
        segment_bytes: work.pick(&[5_000, 20_000, 40_000]),
        retention_ms: work.pick(&[0, 500, 86_400_000]),
        stuck: false,
    };
    let reader = ReadCleanedArgs {
        dirty: work.pick(&[0, 30, 60]),
    };
    work.acts.push(Act::new(0, 0, SETUP, setup));
    work.acts.push(Act::new(0, 0, READ_CLEANED, reader));
    lives(work, 0, Role::WriteBulk);

    for knobs in &mut plan.knobs {
        *knobs = std::mem::take(knobs).without("max.connections");
    }
}

/// Adds requests that arrive late, with this chance, and sometimes a time with
/// `transaction.version` 1.
fn add_disorder(plan: &mut Plan, late: Ratio) {
    // a single node sends no markers or verifications over the network
    let of_clients = Late::ALL.len() - 2;
    let kinds = if plan.nodes == 1 {
        &Late::ALL[..of_clients]
    } else {
        Late::ALL
    };

    let duration_us = plan.safety_ms * 1_000;
    let work = &mut Work {
        random: &mut Stream::new(plan.seed, Salt::Workload, LATE),
        duration_us,
        clients: plan.clients,
        intensity: 3,
        acts: &mut plan.acts,
    };

    if work.random.chance(late) {
        for number in 0..work.times() {
            let kind = if number == 0 {
                Late::Any
            } else {
                work.pick(kinds)
            };
            let args = LateArgs {
                of: kind,
                us: duration_us / work.pick(&[1, 2, 4]),
                one_in: if kind == Late::Any { 6 } else { 2 },
                late_us: work.pick(&[5_000, 100_000, 500_000, 3_000_000]),
            };
            work.add(LATE, args.into());
        }
    }

    if work.random.chance(Ratio::new(1, 4)) {
        for level in [Level::One, Level::Two] {
            work.add(VERSION, VersionArgs { level }.into());
        }
    }

    plan.acts.sort_by_key(|act| act.at_us);
}

fn producer(work: &mut Work<'_>) -> RequestsArgs {
    RequestsArgs {
        version: work.pick(&[1, 2, 2]),
        timeout_ms: work.pick(&[400, 1_500, 4_000]),
        pause_us: work.duration_us / work.pick(&[30, 60, 120]),
    }
}

/// The processes with one transactional id. One that is frozen or cut off meets its successor.
fn lives(work: &mut Work<'_>, id: u64, role: Role) {
    let mut at_us = work.random.below(work.duration_us / 8);
    for _ in 0..LIVES_MAX {
        let us = work.random.between(200_000, work.duration_us * 2 / 3);
        let end = work.pick(&[End::Kill, End::Power, End::Frozen, End::Cut, End::None]);
        let drawn = producer(work);
        let args = ProducerArgs {
            id,
            version: drawn.version,
            timeout_ms: drawn.timeout_ms as u64,
            pause_us: drawn.pause_us,
            us,
            role,
            end,
        };
        work.acts.push(Act::new(at_us, 0, PRODUCER, args));
        at_us += us + work.random.between(0, 3_000_000);
        if at_us >= work.duration_us {
            return;
        }
    }
}
