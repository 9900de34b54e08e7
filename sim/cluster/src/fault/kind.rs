//! What is known about a kind of fault. Plans, checks, `sim serve` and the manual all ask its
//! [`Kind`], so that a new kind is described in one place.

use std::time::Duration;

use milena_runtime::BoxFuture;

use super::impact::Impact;
use crate::cluster::Cluster;
use crate::plan::typed::{Argument, Arguments, arguments};
use crate::plan::{Args, DataLoss, PlanError};

/// A kind of fault.
pub struct Kind {
    /// Its name in plans.
    pub name: &'static str,
    /// The arguments that are numbers.
    pub numbers: &'static [&'static str],
    /// The arguments that are words, with their allowed values.
    pub words: &'static [(&'static str, &'static [&'static str])],
    /// The data that it may destroy.
    pub data_loss: DataLoss,
    /// Whether something stays out of service after the fault until the node is restarted, as Kafka
    /// documents it for log directories.
    pub needs_restart: bool,
    /// Whether it affects one of the node's disks. `disk=` names it if it is not the first.
    pub affects_disk: bool,
    /// Whether the node may go on without being heard, so that another node leads in its place.
    pub may_be_silent: bool,
    /// Whether an operator may elect other coordinators and move their partitions.
    pub moves_coordinators: bool,
    /// What it strikes.
    pub target: Target,
    /// How it may delay clients, if it strikes a node and corrupts nothing.
    pub impact: fn(&Args) -> Impact,
    /// Performs the fault and returns when it is over.
    pub act: Act,
}

/// Performs a fault and returns when it is over.
pub type Act = fn(Cluster, Args) -> BoxFuture<'static, ()>;

/// What a fault needs in order to have an effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Target {
    /// A node in any state.
    Node,
    /// A node that is up.
    RunningNode,
    /// A node that is down.
    StoppedNode,
    /// The whole cluster.
    Cluster,
    /// The topics, clients or taps of a plan, which a served cluster lacks.
    PartOfPlan,
}

impl Kind {
    /// A kind without arguments that may take a node out, and destroys nothing.
    pub(super) const fn new(name: &'static str, act: Act) -> Kind {
        Kind {
            name,
            numbers: &[],
            words: &[],
            data_loss: DataLoss::Nothing,
            needs_restart: false,
            affects_disk: false,
            may_be_silent: true,
            moves_coordinators: false,
            target: Target::Node,
            impact: |_| Impact::Brief(Duration::ZERO),
            act,
        }
    }

    /// The same kind with the arguments `A`.
    pub(super) const fn taking<A: Arguments>(self) -> Kind {
        Kind {
            numbers: A::NUMBERS,
            words: A::WORDS,
            ..self
        }
    }
}

/// As [`Kind::new`], for a kind that `async fn perform(Cluster, Arguments, further…)` performs. A
/// kind that allows fewer words than its type has sets [`Kind::words`] itself.
macro_rules! kind {
    ($name:expr, $arguments:ty, $perform:ident $(, $further:expr)*) => {
        $crate::fault::Kind::new($name, |cluster, args| {
            let args = <$arguments as $crate::plan::typed::Arguments>::of(&args);
            Box::pin($perform(cluster, args $(, $further)*))
        })
        .taking::<$arguments>()
    };
}
pub(super) use kind;

/// Faults give times in microseconds.
impl Argument for Duration {
    fn read(args: &Args, key: &str) -> Result<Duration, PlanError> {
        u64::read(args, key).map(Duration::from_micros)
    }

    fn text(&self) -> String {
        self.as_micros().to_string()
    }
}

arguments! {
    /// For how long a node stays down.
    pub(super) struct Outage {
        down_us: Duration,
    }
}

arguments! {
    /// For how long a fault lasts.
    pub(super) struct Span {
        us: Duration,
    }
}
