//! The description of a drill, from which its plans are drawn, read and run.

use futures_util::future::LocalBoxFuture;
use milena_sim_cluster::cluster::Cluster;
use milena_sim_cluster::plan::{Act, Args, Plan};
use milena_world::{Ratio, Salt, Stream, World};

use crate::context::{Check, Context, Starter, Watch};
use crate::kind::Kind;
use crate::{DRILLS, precautions, rounds};

/// The longest round of faults that a seed draws.
const ROUND_MS: u64 = 30_000;

/// A story of whole clusters.
pub struct Drill {
    /// The `act` that stands for it in a plan. Its name is also that of the focus.
    pub kind: Kind,
    /// What it checks.
    pub checks: &'static [Check],
    /// For each call of `Context::under_faults`, the sites that a line `fault` can strike.
    pub(crate) rounds: &'static [&'static [u16]],
    /// The kinds of faults that its seeds lack, because its checks cannot judge their effect.
    pub(crate) spared: &'static [&'static str],
    /// Draws the arguments of its `act`.
    pub(crate) draw: fn(&mut Stream) -> Args,
    /// Plays the story with those arguments.
    pub(crate) story: fn(Context, Args) -> LocalBoxFuture<'static, ()>,
}

/// The kinds of `act` that this crate performs.
pub fn kinds() -> impl Iterator<Item = &'static Kind> {
    DRILLS
        .iter()
        .map(|drill| &drill.kind)
        .chain([&rounds::KIND])
        .chain(precautions::KINDS)
}

/// The checks of all drills.
pub fn checks() -> impl Iterator<Item = &'static Check> {
    DRILLS.iter().flat_map(|drill| drill.checks)
}

impl Drill {
    /// The size of the first site, unless another one is asked for.
    pub const USUAL_NODES: u16 = 3;

    /// The drill called `name`.
    pub fn named(name: &str) -> Option<&'static Drill> {
        DRILLS.iter().copied().find(|drill| drill.kind.name == name)
    }

    /// The drill of `plan`, if it is one.
    pub fn of(plan: &Plan) -> Option<&'static Drill> {
        Drill::named(&plan.drill()?.kind)
    }

    /// The plan of `seed`, whose first site has `nodes` nodes.
    pub fn plan(&self, seed: u64, nodes: u16) -> Plan {
        let mut random = Stream::new(seed, Salt::Config, self.kind.name);
        let mut acts = vec![Act::new(0, 0, self.kind.name, (self.draw)(&mut random))];
        let mut families = Stream::new(seed, Salt::Faults, self.kind.name);
        let mut faults = Vec::new();
        for (round, sites) in (0..).zip(self.rounds) {
            acts.extend(rounds::draw(&mut random, round, ROUND_MS * 1_000));
            for site in *sites {
                faults.extend(rounds::draw_families(
                    &mut families,
                    round,
                    *site,
                    ROUND_MS * 1_000,
                ));
            }
        }
        faults.retain(|fault| !self.spared.contains(&fault.kind.as_str()));
        faults.sort_by_key(|fault| (fault.round(), fault.at_us));

        Plan {
            seed,
            nodes,
            safety_ms: ROUND_MS,
            buggify: random.chance(Ratio::new(1, 3)),
            yield_percent: [0, 0, 5, 30][random.below(4) as usize],
            acts,
            faults,
            ..Plan::default()
        }
    }

    /// As [`Drill::run_judged`], with only the drill's own checks.
    pub fn run(&self, world: World, plan: Plan, watch: Watch) -> LocalBoxFuture<'static, ()> {
        self.run_judged(world, plan, watch, Box::new(Cluster::supervise))
    }

    /// Runs `plan` in `world`.
    ///
    /// # Panics
    /// If `plan` is no drill.
    pub fn run_judged(
        &self,
        world: World,
        plan: Plan,
        watch: Watch,
        starter: Starter,
    ) -> LocalBoxFuture<'static, ()> {
        if let Err(problem) = self.check_rounds(&plan) {
            world.fail("plan", problem);
            return Box::pin(async {});
        }

        let args = plan.drill().expect("the plan of a drill").args.clone();
        (self.story)(Context::new(world, plan, watch, starter), args)
    }

    /// Refuses a fault in a round or of a site that this drill lacks.
    fn check_rounds(&self, plan: &Plan) -> Result<(), String> {
        let sites_of = |round: u16| {
            let sites = self.rounds.get(usize::from(round));
            sites.ok_or_else(|| format!("`round={round}` must be below {}", self.rounds.len()))
        };
        for (_, fault) in rounds::site_faults(plan) {
            sites_of(fault.round)?;
        }

        for fault in &plan.faults {
            let Some((round, site)) = fault.round().zip(fault.site()) else {
                return Err(format!("`kind={}` needs a round and a site", fault.kind));
            };
            let sites = sites_of(round)?;
            if !sites.contains(&site) {
                return Err(format!(
                    "`site={site}` is not among the sites of round {round}, {sites:?}"
                ));
            }
        }
        Ok(())
    }
}
