//! The drill `recovery`. A cluster loses its quorum in the middle of writes and faults. The operator
//! recovers it with commands that crash, and replaces the lost machines. Then those return.

mod checks;
pub(crate) mod commands;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select;
use milena_node::Format;
use milena_recovery::{Choices, Plan, Warning};
use milena_sim_cluster::cluster::Cluster;
use milena_sim_cluster::plan::typed::{Arguments, arguments, words};
use milena_sim_cluster::plan::{self, Args, CONTROLLER_PORT, MOVED_CONTROLLER_PORT, PORT};
use milena_types::Offset;
use milena_world::{Node, Stream};

use self::checks::{
    COUNTERS, Counters, FENCE, KEPT, LATE, PARTITIONS, RECORDS, TOPIC, holders_of_late_record,
    write,
};
use self::commands::crash;
use crate::context::Context;
use crate::ledger::Ledger;
use crate::site::{Site, files_of, of_size, partition, restore_files};
use crate::{Drill, Kind};

pub(crate) const DRILL: Drill = Drill {
    kind: Kind::taking::<Recovery>(
        "recovery",
        "a drill: the quorum is lost after `us` and recovered, and the old one returns",
    ),
    checks: &[RECORDS, KEPT, COUNTERS, FENCE],
    rounds: &[&[0], &[1]],
    spared: &[],
    draw,
    story: |context, args| Box::pin(story(context, Recovery::of(&args))),
};

const NAME: &str = "east";
const SETTINGS: &str = "metadata.log.max.record.bytes.between.snapshots=4096";

words! {
    /// What is lost. The brokers are the nodes 1 to 3, and separate controllers 4 to 6.
    Lost {
        /// Two of three nodes that have both roles.
        Nodes = "nodes",
        /// Two separate controllers, and a broker.
        Majority = "majority",
        /// All separate controllers.
        Controllers = "controllers",
        /// The controller addresses of three nodes that have both roles.
        Addresses = "addresses",
    }
}

arguments! {
    struct Recovery {
        /// Whether `controller.quorum.voters` names the voters.
        fixed: bool,
        /// Whether the survivors have only an early backup of their metadata.
        stale: bool,
        /// Whether the lost machines are only cut off, and run on.
        alive: bool,
        /// For how long the cluster is in use under faults.
        us: Duration,
        lost: Lost,
    }
}

impl Lost {
    fn includes(self, machine: &Cluster) -> bool {
        let id = machine.node_id().get();
        match self {
            Lost::Nodes => id > 1,
            Lost::Majority => [3, 5, 6].contains(&id),
            Lost::Controllers => id > 3,
            Lost::Addresses => false,
        }
    }
}

fn draw(random: &mut Stream) -> Args {
    Args::from(Recovery {
        fixed: random.below(2) == 0,
        stale: random.below(2) == 0,
        alive: random.below(2) == 0,
        us: Duration::from_micros(random.below(12_000_000)),
        lost: Lost::ALL[random.below(Lost::ALL.len() as u64) as usize],
    })
}

async fn story(context: Context, args: Recovery) {
    let context = &context;
    let site = &found(context, args);
    let (lost, survivors): (Vec<_>, Vec<_>) = site
        .cluster
        .nodes()
        .partition(|machine| args.lost.includes(machine));

    // Every broker gets these records, so nothing excuses their loss.
    let first = &partition(TOPIC, 0);
    let safe = Ledger::default();
    site.create(TOPIC, PARTITIONS, &[]).await;
    write(&safe, context, site, 2).await;
    site.commit(first, Offset(1)).await;
    until_replicated(context, site).await;
    let backups = Vec::from_iter(survivors.iter().map(|machine| files_of(&machine.disk())));

    site.create(LATE, 1, &[]).await;
    site.produce(&partition(LATE, 0), None, &[LATE])
        .await
        .unwrap();
    let recent = Ledger::default();
    let counters = use_until_disaster(context, site, &recent, &safe, args.us).await;

    for machine in site.cluster.nodes() {
        if !args.alive || !args.lost.includes(&machine) {
            crash(context, &machine);
        }
    }
    if args.stale {
        for (machine, files) in survivors.iter().zip(&backups) {
            restore_files(&machine.disk(), files);
        }
    }
    let holders = holders_of_late_record(&survivors);

    let site = &successor(context, &site.cluster, args);
    let new = Vec::from_iter(site.cluster.nodes());
    context.world.partition(&nodes(&lost), &nodes(&new));
    let plan = recover(context, &new, args).await;
    for machine in &new {
        machine.let_start();
        context.pause(1_500).await;
    }

    write(&safe, context, site, 1).await;
    Counters::of(site).await.check_above(context, &counters);

    // An empty node would join whichever quorum it meets first.
    for machine in &new {
        let joined = async || has_snapshot(machine).then_some(()).ok_or(machine.node_id());
        site.eventually("joining", joined).await;
    }
    context.world.heal_all();
    for machine in lost.iter().filter(|machine| !machine.node.is_up()) {
        machine.boot();
    }
    context
        .under_faults(&[&site.cluster], write(&safe, context, site, 20))
        .await;

    check_fence(context, site, &lost, args).await;
    safe.check(context, site, RECORDS).await;
    recent.excuse(&excused(&plan, args));
    recent.check(context, site, RECORDS).await;
    context.require_equal(
        RECORDS,
        "the group's offset",
        &[site.committed(first).await],
        &[Some(Offset(1))],
    );

    let still = holders_of_late_record(&survivors);
    let message = format!("the nodes {holders:?} had the topic {LATE}, and {still:?} have it");
    context.require(KEPT, holders.iter().all(|id| still.contains(id)), message);
}

fn plan_of_site(context: &Context, number: u16, args: Recovery) -> plan::Plan {
    let controllers = match args.lost {
        Lost::Nodes | Lost::Addresses => 0,
        Lost::Majority | Lost::Controllers => 3,
    };
    let shape = plan::Plan {
        controllers,
        dynamic_quorum: !args.fixed,
        disks: 2,
        ..of_size(3)
    };
    context.plan_of_site(number, shape)
}

fn found(context: &Context, args: Recovery) -> Site {
    Site::start(context, NAME, &plan_of_site(context, 0, args), SETTINGS)
}

/// The survivors, and a spare machine for each lost one. All are kept down. Their history may lack
/// the end of the `old` one, so they are another cluster to the oracles.
fn successor(context: &Context, old: &Cluster, args: Recovery) -> Site {
    let hosts = old.nodes().map(|machine| {
        if args.lost.includes(&machine) {
            format!("spare{}", machine.node_id())
        } else {
            machine.node.name()
        }
    });
    let site = Site::start_on(
        context,
        hosts.collect(),
        NAME,
        &plan_of_site(context, 1, args),
        SETTINGS,
    );

    let has_moved = args.lost == Lost::Addresses;
    let port = if has_moved {
        MOVED_CONTROLLER_PORT
    } else {
        CONTROLLER_PORT
    };
    let address = |machine: &Cluster, port| format!("{}:{port}", machine.node.name());
    let controllers = site.cluster.controllers();
    let quorum = if args.fixed {
        let voters =
            controllers.map(|voter| format!("{}@{}", voter.node_id(), address(&voter, port)));
        format!(
            "controller.quorum.voters={}",
            Vec::from_iter(voters).join(",")
        )
    } else {
        // The former controllers stay among the bootstrap servers, so that the two quorums meet.
        let mut servers = BTreeSet::from_iter(controllers.map(|voter| address(&voter, port)));
        servers.extend(
            old.controllers()
                .map(|voter| address(&voter, CONTROLLER_PORT)),
        );
        format!(
            "controller.quorum.bootstrap.servers={}",
            Vec::from_iter(servers).join(",")
        )
    };

    for machine in site.cluster.nodes() {
        machine.keep_down();
        machine.add_properties(&quorum);
        if has_moved {
            let host = machine.node.name();
            machine.add_properties(&format!(
                "listeners=PLAINTEXT://{host}:{PORT},CONTROLLER://{host}:{port}"
            ));
        }
    }
    site
}

/// Whether `machine` has a snapshot of the metadata, with which a recovered log begins.
fn has_snapshot(machine: &Cluster) -> bool {
    let names = machine.disk().durable_names("__cluster_metadata-0");
    names.iter().any(|name| name.ends_with(".checkpoint"))
}

/// Writes under faults. At the end one broker falls behind, so that the logs differ.
async fn use_until_disaster(
    context: &Context,
    site: &Site,
    recent: &Ledger,
    safe: &Ledger,
    span: Duration,
) -> Counters {
    let mut counters = None;
    let trouble = async {
        context
            .under_faults(&[&site.cluster], context.world.sleep(span))
            .await;

        // Every broker gets the records so far.
        safe.take_over(recent);
        until_replicated(context, site).await;
        counters = Some(Counters::of(site).await);

        let mut others = Vec::from_iter(site.cluster.nodes());
        let behind = [others.remove(context.draw(3) as usize)];
        context.world.partition(&nodes(&behind), &nodes(&others));
        context.pause(8_000).await;

        // The first producer still waits for that broker. Another one finds the new leader.
        let majority = Site::through(context, &others[..2]);
        let writing = Box::pin(write(recent, context, &majority, 1));
        let _ = context.users.timeout(Duration::from_secs(1), writing).await;
        context.world.heal_all();
    };

    select(
        Box::pin(trouble),
        Box::pin(write(recent, context, site, usize::MAX)),
    )
    .await;
    counters.expect("the writer never ends")
}

async fn until_replicated(context: &Context, site: &Site) {
    site.eventually("replicating", async || {
        let cluster = site
            .client
            .list_topics()
            .await
            .map_err(|error| error.to_string())?;
        match cluster.topics[TOPIC]
            .partitions
            .values()
            .find(|partition| partition.isr.len() < 3)
        {
            Some(partition) => Err(format!("{partition:?}")),
            None => Ok(()),
        }
    })
    .await;
    context.world.sleep(Duration::from_secs(1)).await;
}

/// Follows the runbook. Spare machines take part only if they must; the others join later.
async fn recover(context: &Context, machines: &[Cluster], args: Recovery) -> Arc<Plan> {
    let needs_spare_voters = args.fixed || matches!(args.lost, Lost::Controllers);

    let mut surveyed = Vec::new();
    let mut choices = Choices::default();
    for machine in machines {
        let is_spare = args.lost.includes(machine);
        if is_spare {
            let first = if args.fixed {
                Format::Configured
            } else {
                Format::NoInitialControllers
            };
            commands::format(machine, first).await;
        }

        let is_voter = machine
            .controllers()
            .any(|voter| voter.node_id() == machine.node_id());
        if !is_spare || (needs_spare_voters && is_voter) {
            surveyed.push(machine.clone());
        } else {
            choices.lost.push(machine.node_id().get());
        }
    }

    commands::recover(context, &surveyed, &choices).await
}

async fn check_fence(context: &Context, site: &Site, lost: &[Cluster], args: Recovery) {
    let is_fenced = |machine: &Cluster| {
        machine
            .end_reason()
            .is_some_and(|reason| reason.contains("has replaced"))
    };

    // Old nodes know the address of a new controller only if that one has survived.
    if !matches!(args.lost, Lost::Controllers) {
        for _ in 0..30 {
            if lost.iter().any(|machine| machine.node.is_up()) {
                context.world.sleep(Duration::from_secs(1)).await;
            }
        }
        for machine in lost {
            let has_stopped = !machine.node.is_up() && is_fenced(machine);
            let message = format!(
                "{} was not fenced: {:?}",
                machine.node.name(),
                machine.end_reason()
            );
            context.require(FENCE, has_stopped, message);
        }
    }

    for machine in site.cluster.nodes() {
        let goes_on = machine.is_up() && !is_fenced(&machine);
        context.require(
            FENCE,
            goes_on,
            format!("{} has stopped", machine.node.name()),
        );
    }
    site.create("afterwards", 1, &[]).await;
}

/// The partitions that may lack recent records.
fn excused(plan: &Plan, args: Recovery) -> BTreeSet<String> {
    if !matches!(args.lost, Lost::Nodes) {
        return BTreeSet::new();
    }
    let losses = [Warning::NoneInSync, Warning::TooFewLeft];
    losses
        .iter()
        .filter_map(|loss| plan.warnings.get(loss))
        .flatten()
        .filter_map(|line| Some(line.split_once(' ')?.0.to_owned()))
        .collect()
}

fn nodes(machines: &[Cluster]) -> Vec<Node> {
    machines
        .iter()
        .map(|machine| machine.node.clone())
        .collect()
}

#[test]
fn no_seed_loses_more_than_its_plan_says() {
    crate::testing::assert_seeds_pass(&DRILL);
}
