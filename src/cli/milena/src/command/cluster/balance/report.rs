//! What `milena cluster balance` prints, as text or as JSON.

use milena_broker_admin::balance::{Progress, Proposal, Watcher};
use milena_broker_admin::brokers::Brokers;
use milena_healing_rules::placement::{BalancePlan, Broker, Load, PlannedMove};
use milena_terminal::output;
use milena_types::NodeId;
use serde_json::{Value, json};

use crate::command::cluster::sizes::size;

/// The most moves that the text lists. JSON has all.
const MOVES_SHOWN: usize = 50;

/// Prints the plan and its progress.
#[derive(Clone, Copy)]
pub struct Report {
    /// Whether each line is a JSON object.
    pub as_json: bool,
}

impl Watcher for Report {
    fn review(&self, proposal: &mut Proposal) {
        self.plan(proposal);
    }

    fn progress(&self, progress: Progress) {
        self.show_progress(progress);
    }
}

impl Report {
    /// The plan, and what is under way already.
    pub fn plan(self, proposal: &Proposal) {
        let Proposal { brokers, plan, .. } = proposal;
        let under_way = proposal.under_way.len();
        let elections = proposal.elections;
        let sizes = plan.moves.iter().map(PlannedMove::copied_bytes);
        let bytes = sizes.fold(0, u64::saturating_add);

        if self.as_json {
            let all = brokers.all.iter().map(|broker| {
                json!({
                    "broker": broker.id.get(),
                    "rack": broker.rack,
                    "state": state(brokers, broker),
                    "before": load_json(plan.before[&broker.id]),
                    "after": load_json(plan.after[&broker.id]),
                })
            });
            output::line(json!({
                "event": "plan",
                "brokers": Vec::from_iter(all),
                "moves": Vec::from_iter(plan.moves.iter().map(move_json)),
                "bytes": bytes,
                "in_progress": under_way,
                "elections": elections,
            }));
            return;
        }

        show_brokers(brokers, plan);
        output::line("");
        for broker in &brokers.all {
            if state(brokers, broker) == "fenced" && plan.after[&broker.id].replicas > 0 {
                let id = broker.id;
                output::line(format_args!(
                    "broker {id} keeps its replicas: if it is gone, see milena cluster heal"
                ));
            }
        }
        if under_way > 0 {
            output::line(format_args!(
                "{under_way} partitions are on their way already"
            ));
        }
        if elections > 0 {
            output::line(format_args!(
                "{elections} partitions are not led by their preferred replica"
            ));
        }
        if plan.moves.is_empty() {
            output::line("no move makes the brokers more even");
            return;
        }

        show_moves(&plan.moves);
        let copies = plan
            .moves
            .iter()
            .filter(|planned| planned.added().count() > 0);
        let copies = copies.count();
        output::line(format_args!(
            "\n{copies} partitions move and copy {}; {} only get another preferred leader",
            size(bytes),
            plan.moves.len() - copies
        ));
    }

    /// The plan was only shown.
    pub fn preview_ends(self) {
        if !self.as_json {
            output::line("nothing was changed: add --execute to do this");
        }
    }

    /// One line of progress.
    fn show_progress(self, progress: Progress) {
        let Progress {
            moved,
            moves,
            copied_bytes,
            bytes,
        } = progress;

        if self.as_json {
            output::line(json!({
                "event": "progress",
                "moved": moved,
                "moves": moves,
                "copied_bytes": copied_bytes,
                "bytes": bytes,
            }));
        } else {
            output::line(format_args!(
                "{moved} of {moves} have arrived, {} of {} copied",
                size(copied_bytes),
                size(bytes)
            ));
        }
    }

    /// All moves and elections are done.
    pub fn balanced(self) {
        if self.as_json {
            output::line(json!({"event": "balanced"}));
        } else {
            output::line("the cluster is balanced");
        }
    }

    /// So many moves were cancelled.
    pub fn cancelled(self, moves: usize) {
        if self.as_json {
            output::line(json!({"event": "cancelled", "moves": moves}));
        } else {
            output::line(format_args!("{moves} moves are cancelled"));
        }
    }
}

fn show_brokers(brokers: &Brokers, plan: &BalancePlan) {
    let mut rows = Vec::new();
    for broker in &brokers.all {
        let change = |show: fn(Load) -> String| {
            let before = show(plan.before[&broker.id]);
            let after = show(plan.after[&broker.id]);
            if before == after {
                before
            } else {
                format!("{before} -> {after}")
            }
        };
        rows.push(vec![
            broker.id.to_string(),
            broker.rack.clone().unwrap_or_else(|| "-".to_owned()),
            state(brokers, broker).to_owned(),
            change(|load| load.replicas.to_string()),
            change(|load| load.leaders.to_string()),
            change(|load| size(load.bytes)),
        ]);
    }
    output::table(
        &["BROKER", "RACK", "STATE", "REPLICAS", "LEADERS", "SIZE"],
        &rows,
    );
}

fn show_moves(moves: &[PlannedMove]) {
    let ids = |nodes: &[NodeId]| Vec::from_iter(nodes.iter().map(NodeId::to_string)).join(",");

    let mut rows = Vec::new();
    for planned in moves.iter().take(MOVES_SHOWN) {
        rows.push(vec![
            planned.partition.topic.to_string(),
            planned.partition.partition.to_string(),
            ids(&planned.from),
            ids(&planned.to),
            size(planned.copied_bytes()),
        ]);
    }
    output::table(&["TOPIC", "PARTITION", "FROM", "TO", "COPIES"], &rows);

    if moves.len() > MOVES_SHOWN {
        let more = moves.len() - MOVES_SHOWN;
        output::line(format_args!("and {more} more, which --json lists"));
    }
}

fn state(brokers: &Brokers, broker: &Broker) -> &'static str {
    if broker.is_open {
        "running"
    } else if brokers.cordoned.contains(&broker.id) {
        "cordoned"
    } else if brokers.sidelined.contains(&broker.id) {
        "sidelined"
    } else {
        "fenced"
    }
}

fn load_json(load: Load) -> Value {
    json!({"replicas": load.replicas, "leaders": load.leaders, "bytes": load.bytes})
}

fn move_json(planned: &PlannedMove) -> Value {
    let numbers = |nodes: &[NodeId]| Vec::from_iter(nodes.iter().map(|node| node.get()));
    json!({
        "topic": planned.partition.topic.as_str(),
        "partition": planned.partition.partition.get(),
        "from": numbers(&planned.from),
        "to": numbers(&planned.to),
        "bytes": planned.copied_bytes(),
    })
}
