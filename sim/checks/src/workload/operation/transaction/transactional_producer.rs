//! One process of an application with transactions, and what happens to it after `us` microseconds.
//! `draw/transactions.rs` draws it. With `role=process-server` it processes records as a member of
//! the consumer protocol (KIP-848), in which the server assigns partitions. With `role=write-bulk`
//! it writes large transactions with many keys to the compacted topic.

use std::time::Duration;

use milena_world::Node;

use crate::fault::impact::RETRANSMISSION;
use crate::oracle::progress::disruptions::Scope;
use crate::plan::transactions::PRODUCER;
use crate::workload::RunContext;
use crate::workload::operation::Operation;
use crate::workload::transaction::application::{Application, config};

/// How long a process is frozen or cut off: longer than its session in the group, and than some
/// transactions may take.
const AWAY: Duration = Duration::from_secs(2);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: PRODUCER,
    what: "writes or processes records in transactions, until it crashes or is fenced",
    guarantees: &["X1", "X2", "X7", "X8"],
    numbers: &["id", "version", "timeout_ms", "pause_us", "us"],
    words: &[
        (
            "role",
            &["write", "write-bulk", "process", "process-server"],
        ),
        ("end", &["none", "kill", "power", "frozen", "cut"]),
    ],
    draw: |_| {},
    act: |context, _, args| {
        Box::pin(async move {
            if context.progress.is_over() || !context.cluster.plan().has_transactions() {
                return;
            }

            let number = |key: &str| args.get::<u64>(key).unwrap_or(0);
            let word = |key: &str| args.get::<String>(key).unwrap_or_default();
            let timeout = Duration::from_millis(number("timeout_ms"));
            let mut config = config(&format!("x{}", number("id")), timeout);
            config.max_version = number("version").min(2) as i16;

            let application = Application {
                config,
                processes: word("role").starts_with("process"),
                is_bulk: word("role") == "write-bulk",
                is_classic: word("role") != "process-server",
                pause_us: number("pause_us"),
            };
            let machine = application.boot(&context);

            let undisturbed = Duration::from_micros(number("us"));
            context.cluster.world.sleep(undisturbed).await;
            if !context.cluster.is_healed() {
                disturb(&context, &machine, &word("end")).await;
            }
        })
    },
};

async fn disturb(context: &RunContext, machine: &Node, how: &str) {
    let world = &context.cluster.world;
    let block = |blocked| {
        for member in context.cluster.members() {
            world.link(machine, &member.node, |link| link.blocked = blocked);
        }
    };
    context.disrupt(Scope::Machine(machine.index()), AWAY + RETRANSMISSION);

    match how {
        "kill" => machine.kill(),
        "power" => machine.power_loss(),
        "frozen" => {
            machine.pause();
            world.sleep(AWAY).await;
            machine.resume();
        }
        "cut" => {
            block(true);
            world.sleep(AWAY).await;
            block(false);
        }
        _ => {}
    }
}
