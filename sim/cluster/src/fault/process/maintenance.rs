//! An operator rolls or balances the cluster while other faults go on, with the procedures of
//! `milena cluster roll` and `milena cluster balance`.

use std::time::Duration;

use milena_broker_admin::balance::{self, Progress, Proposal, Watcher};
use milena_broker_admin::roll::{self, Node, Restarter};
use milena_broker_admin::{Error, Operator, Problem};
use milena_client::{Client, ClientConfig, HostPort};
use milena_runtime::{BoxFuture, Shared, select};

use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, Outage, Target, kind};
use crate::plan::{Args, PORT};

/// The name of the fault that balances the brokers.
pub const BALANCE: &str = "balance";

/// How soon the operator notices that the time for faults is over.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The time before the operator repeats a command that has failed.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How long a roll waits for each of its steps.
const STEP_MAX: Duration = Duration::from_secs(60);
/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "maintenance",
    what: "an operator restarts each node as soon as it may stop, or balances the brokers",
    counter: "did: roll",
    chance: Chance::Between,
    draw: |schedule| {
        // A roll fills much of a run, so few seeds have one.
        if schedule.random.below(4) == 0 {
            let at = schedule.moment() / 2;
            let down = schedule.span(1_000, 2_000_000);
            schedule.add(at, "roll", Args::new().with("down_us", down));

            let at = schedule.moment();
            schedule.add(at, BALANCE, Args::new());
        }
    },
    kinds: &[
        Kind {
            may_be_silent: false,
            target: Target::Cluster,
            ..kind!("roll", Outage, roll)
        },
        Kind {
            may_be_silent: false,
            target: Target::Cluster,
            ..Kind::new(BALANCE, |cluster, _| Box::pin(balance(cluster)))
        },
    ],
};

/// Restarts one node after the other, the active controller last.
async fn roll(cluster: Cluster, args: Outage) {
    let all = (1..=i32::from(cluster.plan().node_count())).collect();
    let session = &Session::new(cluster);
    let restarts = &Restarts {
        session,
        down: args.down_us,
        left: session.client.runtime().shared(all),
    };

    session
        .repeat(|| async move {
            let options = roll::Options {
                nodes: restarts.left.with_now(|left| left.clone()),
                timeout: STEP_MAX,
                allow_downtime: true,
            };
            roll::run(&session.client, session, restarts, &options).await
        })
        .await;
}

async fn balance(cluster: Cluster) {
    let session = &Session::new(cluster);
    session
        .repeat(|| balance::run(&session.client, session, session, None))
        .await;
}

/// An operator on a machine without faults.
struct Session {
    cluster: Cluster,
    client: Client,
}

impl Session {
    fn new(cluster: Cluster) -> Session {
        let addresses = (0..cluster.plan().nodes).map(|index| HostPort {
            host: cluster.host(index),
            port: PORT,
        });
        let config = ClientConfig {
            api_timeout: REQUEST,
            request_timeout: REQUEST,
            ..ClientConfig::default()
        };
        let client = cluster.open_client(&cluster.spare_runtime(), addresses.collect(), config);
        Session { cluster, client }
    }

    /// Repeats `command` until it succeeds. It is killed when the time for faults is over.
    async fn repeat<Run: Future<Output = Result<(), Error>>>(&self, command: impl Fn() -> Run) {
        let world = &self.cluster.world;
        let over = async {
            while !self.is_over() {
                world.sleep(POLL_INTERVAL).await;
            }
        };
        let attempts = async {
            while let Err(problem) = command().await {
                self.warn(&problem.to_string());
                world.sleep(RETRY_DELAY).await;
            }
        };
        select! {
            () = over => {}
            () = attempts => {}
        }
    }

    fn is_over(&self) -> bool {
        self.cluster.world.now() >= self.cluster.plan().safety() || self.cluster.is_healed()
    }
}

impl Operator for Session {
    fn say(&self, text: &str) {
        self.cluster.world.note("op", text);
    }

    fn warn(&self, text: &str) {
        self.say(text);
    }
}

impl Watcher for Session {
    fn review(&self, proposal: &mut Proposal) {
        let moves = &mut proposal.plan.moves;
        moves.retain(|planned| self.cluster.may_move(&planned.partition));
    }

    fn progress(&self, progress: Progress) {
        if progress.moved == progress.moves {
            self.cluster.did(BALANCE);
        }
    }
}

struct Restarts<'a> {
    session: &'a Session,
    down: Duration,
    /// The nodes for the next attempt.
    left: Shared<Vec<i32>>,
}

impl Restarter for Restarts<'_> {
    fn restart<'a>(&'a self, node: &'a Node) -> BoxFuture<'a, Result<(), Problem>> {
        Box::pin(async move {
            let cluster = &self.session.cluster;
            let member = cluster.nodes().nth(node.id.get() as usize - 1);
            let member = member.expect("the nodes have the ids from 1 on");
            if self.session.is_over() || !member.stop(self.down) {
                return Err("it was not stopped".to_owned());
            }

            cluster.did("roll");
            Ok(())
        })
    }

    fn tell(&self, event: &str, node: Option<&Node>, text: &str) {
        self.session.say(text);
        if let ("restarted", Some(node)) = (event, node) {
            self.left
                .with_now(|left| left.retain(|id| *id != node.id.get()));
        }
    }
}
