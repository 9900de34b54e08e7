//! The operator who restarts nodes, and watches moves.

use std::time::Duration;

use milena_broker_admin::balance::{Progress, Proposal, Watcher};
use milena_broker_admin::roll::{self, Restarter};
use milena_broker_admin::{Operator, Problem};
use milena_runtime::BoxFuture;
use milena_sim_cluster::cluster::Cluster;

pub struct Person(pub Cluster);

impl Restarter for Person {
    fn restart<'a>(&'a self, node: &'a roll::Node) -> BoxFuture<'a, Result<(), Problem>> {
        Box::pin(async move {
            let member = self.0.at(node.id.get() as u16 - 1);
            let before = member.node.incarnation();
            while member.node.incarnation() == before {
                member.stop(Duration::ZERO);
                member.world.sleep(Duration::from_millis(200)).await;
            }
            Ok(())
        })
    }

    fn tell(&self, _event: &str, _node: Option<&roll::Node>, text: &str) {
        self.say(text);
    }
}

impl Operator for Person {
    fn say(&self, text: &str) {
        self.0.world.note("op", text);
    }

    fn warn(&self, text: &str) {
        self.say(text);
    }
}

impl Watcher for Person {
    fn review(&self, proposal: &mut Proposal) {
        self.say(&format!("a balance plans {:?}", proposal.plan.moves));
    }

    fn progress(&self, progress: Progress) {
        self.say(&format!(
            "{} of {} have arrived",
            progress.moved, progress.moves
        ));
    }
}
