//! One process of an application with transactions, and what happens to it after `us` microseconds.
//! `draw/transactions.rs` draws it. With `role=process-server` it processes records as a member of
//! the consumer protocol (KIP-848), in which the server assigns partitions. With `role=write-bulk`
//! it writes large transactions with many keys to the compacted topic.

use std::time::Duration;

use milena_runtime::Runtime;
use milena_world::Node;

use crate::fault::impact::RETRANSMISSION;
use crate::oracle::progress::disruptions::Scope;
use crate::plan::transactions::PRODUCER;
use crate::plan::typed::{arguments, words};
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::transaction::application::{Application, config};

/// How long a process is frozen or cut off: longer than its session in the group, and than some
/// transactions may take.
const AWAY: Duration = Duration::from_secs(2);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: PRODUCER,
    what: "writes or processes records in transactions, until it crashes or is fenced",
    guarantees: &["X1", "X2", "X7", "X8"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct ProducerArgs {
        id: u64,
        version: u64,
        timeout_ms: u64,
        pause_us: u64,
        us: u64,
        role: Role,
        end: End,
    }
}

words! {
    /// What the application does. `process-server` uses the consumer protocol (KIP-848).
    Role {
        Write = "write",
        WriteBulk = "write-bulk",
        Process = "process",
        ProcessServer = "process-server",
    }
}

words! {
    /// What happens to the process after `us`.
    End {
        None = "none",
        Kill = "kill",
        Power = "power",
        Frozen = "frozen",
        Cut = "cut",
    }
}

async fn run(context: RunContext, _: Runtime, args: ProducerArgs) {
    if context.progress.is_over() || !context.cluster.plan().has_transactions() {
        return;
    }

    let timeout = Duration::from_millis(args.timeout_ms);
    let mut config = config(&format!("x{}", args.id), timeout);
    config.max_version = args.version.min(2) as i16;

    let application = Application {
        config,
        processes: matches!(args.role, Role::Process | Role::ProcessServer),
        is_bulk: args.role == Role::WriteBulk,
        is_classic: args.role != Role::ProcessServer,
        pause_us: args.pause_us,
    };
    let machine = application.boot(&context);

    let undisturbed = Duration::from_micros(args.us);
    context.cluster.world.sleep(undisturbed).await;
    if !context.cluster.is_healed() {
        disturb(&context, &machine, args.end).await;
    }
}

async fn disturb(context: &RunContext, machine: &Node, how: End) {
    let world = &context.cluster.world;
    let block = |blocked| {
        for member in context.cluster.members() {
            world.link(machine, &member.node, |link| link.blocked = blocked);
        }
    };
    context.disrupt(Scope::Machine(machine.index()), AWAY + RETRANSMISSION);

    match how {
        End::Kill => machine.kill(),
        End::Power => machine.power_loss(),
        End::Frozen => {
            machine.pause();
            world.sleep(AWAY).await;
            machine.resume();
        }
        End::Cut => {
            block(true);
            world.sleep(AWAY).await;
            block(false);
        }
        End::None => {}
    }
}
