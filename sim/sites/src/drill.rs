//! The description of a drill, from which its plans are drawn, read and run.

use futures_util::future::LocalBoxFuture;
use milena_sim_cluster::plan::{Act, Args, Plan};
use milena_world::{Ratio, Salt, Stream, World};

use crate::context::{Check, Context, Watch};
use crate::kind::Kind;
use crate::{DRILLS, fault};

/// The longest round of faults that a seed draws.
const ROUND_MS: u64 = 30_000;

/// A story of whole clusters.
pub struct Drill {
    /// The `act` that stands for it in a plan. Its name is also that of the focus.
    pub kind: Kind,
    /// What it checks.
    pub checks: &'static [Check],
    /// How often the story calls `Context::under_faults`.
    pub(crate) rounds: u16,
    /// Draws the arguments of its `act`.
    pub(crate) draw: fn(&mut Stream) -> Args,
    /// Plays the story with those arguments.
    pub(crate) story: fn(Context, Args) -> LocalBoxFuture<'static, ()>,
}

/// The kinds of `act` that plans of drills have.
pub fn kinds() -> impl Iterator<Item = &'static Kind> {
    DRILLS.iter().map(|drill| &drill.kind).chain([&fault::KIND])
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
        for round in 0..self.rounds {
            acts.extend(fault::draw(&mut random, round, ROUND_MS * 1_000));
        }

        Plan {
            seed,
            nodes,
            safety_ms: ROUND_MS,
            buggify: random.chance(Ratio::new(1, 3)),
            yield_percent: [0, 0, 5, 30][random.below(4) as usize],
            acts,
            ..Plan::default()
        }
    }

    /// Runs `plan` in `world`.
    ///
    /// # Panics
    /// If `plan` is no drill, or has a fault in a round that this drill lacks.
    pub fn run(&self, world: World, plan: Plan, watch: Watch) -> LocalBoxFuture<'static, ()> {
        assert!(
            fault::of_plan(&plan).all(|(_, fault)| fault.round < self.rounds),
            "the plan is invalid: `round=` must be below {}",
            self.rounds
        );

        let args = plan.drill().expect("the plan of a drill").args.clone();
        (self.story)(Context::new(world, plan, watch), args)
    }
}
