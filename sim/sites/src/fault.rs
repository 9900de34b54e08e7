//! Faults in and between sites. A story has several rounds of them, and the time of a fault counts
//! from the start of its round, so that it meets the same step however long earlier ones took.

use std::slice;
use std::time::Duration;

use milena_sim_cluster::plan::drills::SITE_FAULT;
use milena_sim_cluster::plan::typed::{Arguments, arguments, words};
use milena_sim_cluster::plan::{Act, Args, Plan};
use milena_world::{Node, Stream, World};

use crate::kind::Kind;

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

/// The faults of one round. Some overlap.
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

/// The faults of `plan`, each with its time.
pub(crate) fn of_plan(plan: &Plan) -> impl Iterator<Item = (Duration, SiteFault)> {
    let acts = plan.acts.iter().filter(|act| act.kind == SITE_FAULT);
    acts.map(|act| (Duration::from_micros(act.at_us), SiteFault::of(&act.args)))
}

impl SiteFault {
    /// Performs it, and returns when it is repaired.
    pub(crate) async fn strike(self, world: &World, sites: &[&[Node]]) {
        let mut other_sites = sites.to_vec();
        let site = other_sites.remove(self.site % sites.len());
        let strangers = other_sites.concat();

        let mut neighbours = site.to_vec();
        let node = neighbours.remove(self.node % site.len());
        let alone = slice::from_ref(&node);
        let shown = Args::from(self).without("how");
        world.note("fault", format!("{} {}{shown}", self.how, node.name()));

        match self.how {
            How::Kill => self.take_down(world, alone, Node::kill).await,
            How::Power => self.take_down(world, alone, Node::power_loss).await,
            How::Blackout => self.take_down(world, site, Node::power_loss).await,
            How::Isolate => self.cut(world, alone, &neighbours).await,
            How::Split => self.cut(world, site, &strangers).await,
            How::Stall => self.stall(world, &node).await,
            How::Reset => reset(world, site, &strangers),
            How::Pause => {
                node.pause();
                world.sleep(self.us).await;
                node.resume();
            }
        }
    }

    /// A node that is down already is left to whoever has stopped it.
    async fn take_down(self, world: &World, nodes: &[Node], end: fn(&Node)) {
        let running = Vec::from_iter(nodes.iter().filter(|node| node.is_up()));
        running.iter().for_each(|node| end(node));
        world.sleep(self.us).await;

        for node in running {
            if !node.is_up() {
                node.restart();
            }
        }
    }

    async fn cut(self, world: &World, these: &[Node], those: &[Node]) {
        world.partition(these, those);
        world.sleep(self.us).await;
        world.heal(these, those);
    }

    async fn stall(self, world: &World, node: &Node) {
        let paths = node.disks();
        paths.iter().for_each(|path| node.disk(path).stall());
        world.sleep(self.us).await;
        paths.iter().for_each(|path| node.disk(path).unstall());
    }
}

fn reset(world: &World, these: &[Node], those: &[Node]) {
    for one in these {
        for other in those {
            world.reset_connections(one, other);
        }
    }
}
