//! The drill `recovery`. A cluster loses its quorum in the middle of writes and faults. The operator
//! recovers it with commands that crash, and replaces the lost machines. Then those return.

mod checks;
mod machine;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select;
use milena_client::Client;
use milena_mirror_client::source::client_config;
use milena_node::Format;
use milena_recovery::{Choices, Plan, Warning};
use milena_sim_cluster::plan::Args;
use milena_sim_cluster::plan::typed::{Arguments, arguments, words};
use milena_types::Offset;
use milena_world::{Node, Stream};

use self::checks::{
    COUNTERS, Counters, FENCE, KEPT, LATE, Ledger, PARTITIONS, RECORDS, TOPIC,
    holders_of_late_record,
};
use self::machine::{METADATA, Machine};
use crate::context::Context;
use crate::site::{Site, partition};
use crate::{Drill, Kind};

pub(crate) const DRILL: Drill = Drill {
    kind: Kind::taking::<Recovery>(
        "recovery",
        "a drill: the quorum is lost after `us` and recovered, and the old one returns",
    ),
    checks: &[RECORDS, KEPT, COUNTERS, FENCE],
    rounds: 2,
    draw,
    story: |context, args| Box::pin(story(context, Recovery::of(&args))),
};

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
    fn includes(self, machine: &Machine) -> bool {
        match self {
            Lost::Nodes => machine.id > 1,
            Lost::Majority => [3, 5, 6].contains(&machine.id),
            Lost::Controllers => !machine.is_broker,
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
    let old = found(context, args).await;
    let (lost, survivors): (Vec<_>, Vec<_>) = old
        .iter()
        .cloned()
        .partition(|machine| args.lost.includes(machine));
    let new = successors(context, &old, args);

    // Every broker gets these records, so nothing excuses their loss.
    let site = &site_of(context, &old);
    let first = &partition(TOPIC, 0);
    let safe = Ledger::default();
    site.create(TOPIC, PARTITIONS, &[]).await;
    safe.write(context, site, 2).await;
    site.commit(first, Offset(1)).await;
    until_replicated(context, site).await;
    let backups = Vec::from_iter(survivors.iter().map(|machine| machine.files(METADATA)));

    site.create(LATE, 1, &[]).await;
    site.produce(&partition(LATE, 0), None, &[LATE])
        .await
        .unwrap();
    let recent = Ledger::default();
    let counters = use_until_disaster(context, &old, &recent, &safe, args.us).await;

    context.world.partition(&nodes(&lost), &nodes(&new));
    for machine in if args.alive { &survivors } else { &old } {
        machine.crash(context);
    }
    if args.stale {
        for (machine, files) in survivors.iter().zip(&backups) {
            machine.restore_metadata(files);
        }
    }
    let holders = holders_of_late_record(&survivors);

    let plan = recover(context, &new, args).await;
    for machine in &new {
        machine.serve();
        context.pause(1_500).await;
    }

    let site = &site_of(context, &new);
    safe.write(context, site, 1).await;
    Counters::of(site).await.check_above(context, &counters);

    // An empty node would join whichever quorum it meets first.
    for machine in &new {
        let joined = async || machine.has_snapshot().then_some(()).ok_or(machine.id);
        site.eventually("joining", joined).await;
    }
    context.world.heal_all();
    for machine in lost.iter().filter(|machine| !machine.node.is_up()) {
        machine.serve();
    }
    context
        .under_faults(&[&site.nodes], safe.write(context, site, 20))
        .await;

    check_fence(context, site, &lost, args).await;
    safe.check(context, site, &BTreeSet::new()).await;
    recent.check(context, site, &excused(&plan, args)).await;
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

/// Formats and starts the first cluster.
async fn found(context: &Context, args: Recovery) -> Vec<Machine> {
    let controllers = match args.lost {
        Lost::Nodes | Lost::Addresses => 1..=3,
        Lost::Majority | Lost::Controllers => 4..=6,
    };
    let mut machines = Vec::from_iter((1..=*controllers.end()).map(|id| Machine {
        id,
        node: context.world.node(&format!("east{id}")),
        is_broker: id <= 3,
        port: controllers.contains(&id).then_some(9093),
        quorum: String::new(),
    }));
    name_controllers(&mut machines, &[], args);

    let voters = Vec::from_iter(machines.iter().filter_map(Machine::as_initial_controller));
    for machine in &machines {
        let first = match machine.port {
            Some(_) if !args.fixed => Format::InitialControllers(voters.clone()),
            _ => Format::Configured,
        };
        machine.format(first).await;
        machine.serve();
    }
    machines
}

/// The survivors with their new configurations, and a spare machine for each lost one.
fn successors(context: &Context, old: &[Machine], args: Recovery) -> Vec<Machine> {
    let mut new = old.to_vec();
    for machine in &mut new {
        if args.lost.includes(machine) {
            machine.node = context.world.node(&format!("spare{}", machine.id));
        } else if matches!(args.lost, Lost::Addresses) {
            machine.port = Some(9193);
        }
    }
    name_controllers(&mut new, old, args);
    new
}

/// The `former` controllers stay among the bootstrap servers, so that the two quorums meet.
fn name_controllers(machines: &mut [Machine], former: &[Machine], args: Recovery) {
    let line = if args.fixed {
        let voter =
            |machine: &Machine| Some(format!("{}@{}", machine.id, machine.controller_address()?));
        let voters = Vec::from_iter(machines.iter().filter_map(voter));
        format!("controller.quorum.voters={}", voters.join(","))
    } else {
        let all = machines.iter().chain(former);
        let servers = BTreeSet::from_iter(all.filter_map(Machine::controller_address));
        format!(
            "controller.quorum.bootstrap.servers={}",
            Vec::from_iter(servers).join(",")
        )
    };

    for machine in machines {
        machine.quorum.clone_from(&line);
    }
}

/// Writes under faults. At the end one broker falls behind, so that the logs differ.
async fn use_until_disaster(
    context: &Context,
    machines: &[Machine],
    recent: &Ledger,
    safe: &Ledger,
    span: Duration,
) -> Counters {
    let site = &site_of(context, machines);
    let mut counters = None;
    let trouble = async {
        context
            .under_faults(&[&site.nodes], context.world.sleep(span))
            .await;

        // Every broker gets the records so far.
        safe.take_over(recent);
        until_replicated(context, site).await;
        counters = Some(Counters::of(site).await);

        let mut others = machines.to_vec();
        let behind = [others.remove(context.draw(3) as usize)];
        context.world.partition(&nodes(&behind), &nodes(&others));
        context.pause(8_000).await;

        // The first producer still waits for that broker. Another one finds the new leader.
        let majority = site_of(context, &others);
        let writing = Box::pin(recent.write(context, &majority, 1));
        let _ = context.users.timeout(Duration::from_secs(1), writing).await;
        context.world.heal_all();
    };

    select(
        Box::pin(trouble),
        Box::pin(recent.write(context, site, usize::MAX)),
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
async fn recover(context: &Context, machines: &[Machine], args: Recovery) -> Arc<Plan> {
    let needs_spare_voters = args.fixed || matches!(args.lost, Lost::Controllers);

    let mut surveyed = Vec::new();
    let mut choices = Choices::default();
    for machine in machines {
        let is_spare = args.lost.includes(machine);
        if is_spare {
            machine
                .format(if args.fixed {
                    Format::Configured
                } else {
                    Format::NoInitialControllers
                })
                .await;
        }
        if !is_spare || (needs_spare_voters && machine.port.is_some()) {
            surveyed.push(machine);
        } else {
            choices.lost.push(machine.id.into());
        }
    }

    // The operator may begin again when some nodes already have a plan.
    loop {
        let mut surveys = Vec::new();
        for machine in &surveyed {
            surveys.push(machine.survey(context).await);
        }
        let plan = Arc::new(Plan::new(surveys, &choices).unwrap());
        context
            .world
            .note("op", format!("plan {}: {:?}", plan.id(), plan.warnings));

        if context.draw(5) == 0 {
            surveyed[0].apply(context, &plan).await;
            context.did("recovery: began again");
            continue;
        }

        for machine in &surveyed {
            machine.apply(context, &plan).await;
        }
        if plan.warnings.contains_key(&Warning::Diverged) {
            context.did("recovery: set a diverged log aside");
        }
        context.did("recovery: recovered");
        return plan;
    }
}

async fn check_fence(context: &Context, site: &Site, lost: &[Machine], args: Recovery) {
    // Old nodes know the address of a new controller only if that one has survived.
    if !matches!(args.lost, Lost::Controllers) {
        for _ in 0..30 {
            if lost.iter().any(|machine| machine.node.is_up()) {
                context.world.sleep(Duration::from_secs(1)).await;
            }
        }
        for Machine { node, .. } in lost {
            context.require(FENCE, !node.is_up(), format!("{} still runs", node.name()));
        }
    }

    for node in &site.nodes {
        context.require(FENCE, node.is_up(), format!("{} has stopped", node.name()));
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

fn nodes(machines: &[Machine]) -> Vec<Node> {
    machines
        .iter()
        .map(|machine| machine.node.clone())
        .collect()
}

fn site_of(context: &Context, machines: &[Machine]) -> Site {
    let brokers = machines.iter().filter(|machine| machine.is_broker);
    let servers = Vec::from_iter(brokers.map(|machine| format!("{}:9092", machine.node.name())));
    let bootstrap = servers.iter().map(|server| server.parse().unwrap());
    Site {
        settings: "",
        world: context.world.clone(),
        nodes: nodes(machines),
        client: Client::new(&context.users, bootstrap.collect(), client_config("user")),
        servers,
    }
}

#[test]
fn no_seed_loses_more_than_its_plan_says() {
    crate::testing::assert_seeds_pass(&DRILL);
}
