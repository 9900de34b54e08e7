//! The rounds of faults in a drill. The time of a fault counts from the start of its round, so that
//! it meets the same step however long earlier ones took.
//!
//! A line `fault` strikes one node. An act `site-fault` stands for such faults of one node or of a
//! whole site, or breaks the links between sites.

use std::time::Duration;

use futures_util::future::{join, join_all};
use milena_sim_cluster::cluster::Cluster;
use milena_sim_cluster::fault::draw::draw_family;
use milena_sim_cluster::fault::{Chance, FAMILIES};
use milena_sim_cluster::plan::drills::{ROUND, SITE, SITE_FAULT};
use milena_sim_cluster::plan::fault::DISK;
use milena_sim_cluster::plan::typed::{Arguments, arguments, words};
use milena_sim_cluster::plan::{Act, Args, Fault, Plan};
use milena_world::{Ratio, Stream, World};

use crate::kind::Kind;

/// How often a site has each family of faults in a round.
const FAMILY_SHARE: Ratio = Ratio::new(1, 8);
/// The families that wait for a step of a coordinator, which other seeds have only with a focus.
const AIMED: [&str; 2] = ["group-coordinator", "transaction-coordinator"];

pub(crate) const KIND: Kind = Kind::taking::<SiteFault>(
    SITE_FAULT,
    "in a drill: a fault at `at_us` of its `round`; `site` and `node` wrap around",
);

words! {
    /// What a fault does.
    How {
        /// The node gets SIGKILL.
        Kill = "kill",
        /// The node loses power.
        Power = "power",
        /// The node is paused.
        Pause = "pause",
        /// The disks of the node do nothing.
        Stall = "stall",
        /// The node is cut off from its own site, and still reaches the others.
        Isolate = "isolate",
        /// The site is cut off from the others.
        Split = "split",
        /// The connections of the site to the others are reset.
        Reset = "reset",
        /// The whole site loses power.
        Blackout = "blackout",
    }
}

arguments! {
    pub(crate) struct SiteFault {
        round: u16,
        site: usize,
        node: usize,
        us: Duration,
        how: How,
    }
}

/// The acts `site-fault` of one round. Some overlap.
pub(crate) fn draw(random: &mut Stream, round: u16, round_us: u64) -> Vec<Act> {
    let mut acts = Vec::new();
    let mut at_us = random.below(500_000);
    while at_us < round_us {
        let fault = SiteFault {
            round,
            site: random.below(6) as usize,
            node: random.below(12) as usize,
            us: Duration::from_micros(random.below(4_000_000)),
            how: How::ALL[random.below(How::ALL.len() as u64) as usize],
        };
        acts.push(Act::new(at_us, 0, SITE_FAULT, fault));
        at_us += random.below(6_000_000);
    }
    acts
}

/// The lines `fault` of one site in one round, from the families that keep within the promises.
pub(crate) fn draw_families(
    random: &mut Stream,
    round: u16,
    site: u16,
    round_us: u64,
) -> Vec<Fault> {
    // The numbers of nodes and disks wrap around in a smaller site.
    let usual = Plan {
        nodes: 3,
        ..Plan::default()
    };

    let mut faults = Vec::new();
    for family in FAMILIES {
        let is_usual = matches!(family.chance, Chance::Usual | Chance::Between);
        if (is_usual || AIMED.contains(&family.name)) && random.chance(FAMILY_SHARE) {
            faults.extend(draw_family(&usual, family.name, round_us, random));
        }
    }
    faults.retain(|fault| fault.is_possible(usual.nodes));

    let place = |mut fault: Fault| {
        if !fault.has_node() {
            fault = fault.on_node(random.below(6) as u16);
        }
        fault.args = fault.args.with(ROUND, round).with(SITE, site);
        fault.on_disk(random.below(2) as u16)
    };
    faults.into_iter().map(place).collect()
}

/// The acts `site-fault` of `plan`, each with its time.
pub(crate) fn site_faults(plan: &Plan) -> impl Iterator<Item = (Duration, SiteFault)> {
    let acts = plan.acts.iter().filter(|act| act.kind == SITE_FAULT);
    acts.map(|act| (Duration::from_micros(act.at_us), SiteFault::of(&act.args)))
}

/// `fault` with a node and a disk that the site of `plan` has.
pub(crate) fn wrapped(fault: &Fault, plan: &Plan) -> Fault {
    let mut own = fault.clone().on_node(fault.node() % plan.node_count());
    own.args = own.args.without(DISK);
    let disks = plan.disks_of(own.machine());
    own.on_disk(fault.disk() % disks)
}

/// Performs the faults of `round`, and returns when the time for them is over.
pub(crate) async fn strike(
    world: &World,
    plan: &Plan,
    round: u16,
    sites: &[&Cluster],
    did: &dyn Fn(&'static str),
) {
    let of_sites = site_faults(plan).filter(|(_, fault)| fault.round == round);
    let of_sites = join_all(of_sites.map(|(delay, fault)| async move {
        world.sleep(delay).await;
        did(SITE_FAULT);
        fault.strike(sites).await;
    }));

    let of_nodes = sites
        .iter()
        .map(|site| strike_nodes(site, round, plan.safety()));
    join(of_sites, join_all(of_nodes)).await;
}

/// Performs the faults that the plan of `site` has in `round`. Those that last end after `span`.
pub(crate) async fn strike_nodes(site: &Cluster, round: u16, span: Duration) {
    let mut faults = Vec::new();
    for fault in &site.plan().faults {
        if fault.round() == Some(round) {
            faults.push(perform(site, fault.clone()));
        }
    }

    let runtime = site.spare_runtime();
    let _ = join(
        runtime.timeout(span, join_all(faults)),
        site.world.sleep(span),
    )
    .await;
}

async fn perform(site: &Cluster, fault: Fault) {
    site.world.sleep(Duration::from_micros(fault.at_us)).await;
    let host = site.at_disk(fault.machine(), 0).node.name();
    site.world
        .note("fault", format_args!("{} {host}{}", fault.kind, fault.args));
    fault.act(site).await;
}

/// Repairs `site` after `round`, and restarts each node whose log directory may have failed.
pub(crate) fn repair(site: &Cluster, round: u16) {
    site.repair();
    for fault in &site.plan().faults {
        if fault.round() == Some(round) && fault.needs_restart() {
            site.at(fault.node()).kill(Duration::ZERO);
        }
    }
}

impl SiteFault {
    /// Performs it, and returns when it is over.
    async fn strike(self, sites: &[&Cluster]) {
        let mut others = sites.to_vec();
        let site = others.remove(self.site % sites.len());
        let members = Vec::from_iter(site.supervised());
        let chosen = members[self.node % members.len()].machine();

        let fault = |kind, key| {
            let args = Args::new().with(key, self.us.as_micros());
            Fault::new(0, kind, args).on_machine(chosen)
        };
        let faults = match self.how {
            How::Kill | How::Power => vec![fault(self.how.word(), "down_us")],
            How::Pause => vec![fault("pause", "us")],
            How::Stall => (0..site.plan().disks_of(chosen))
                .map(|disk| fault("stall", "us").on_disk(disk))
                .collect(),
            How::Blackout => members
                .iter()
                .map(|member| fault("power", "down_us").on_machine(member.machine()))
                .collect(),
            How::Isolate => {
                let mut cut = fault("node-cut", "us");
                cut.args = cut.args.with("other", -1).with("way", "both");
                vec![cut]
            }
            How::Split | How::Reset => return self.break_links(site, &others).await,
        };

        let performed = faults.into_iter().map(|fault| perform(site, fault));
        join(join_all(performed), site.world.sleep(self.us)).await;
    }

    async fn break_links(self, site: &Cluster, others: &[&Cluster]) {
        let world = &site.world;
        let machines = |site: &Cluster| Vec::from_iter(site.supervised().map(|member| member.node));
        let these = machines(site);
        let those = Vec::from_iter(others.iter().copied().flat_map(machines));
        world.note("fault", format_args!("{SITE_FAULT}{}", Args::from(self)));

        if self.how == How::Split {
            world.partition(&these, &those);
            world.sleep(self.us).await;
            return world.heal(&these, &those);
        }
        for one in &these {
            for other in &those {
                world.reset_connections(one, other);
            }
        }
    }
}
