//! The parts of plans that `milena-sim-sites` runs: drills, which are stories of whole clusters, and
//! the operations that copy or recover the cluster of an ordinary plan.

use super::{Act, Fault, Plan, PlanError};

/// The operations that make a plan a drill.
const DRILLS: [&str; 4] = ["mirror", "backup", "recovery", "healing"];
/// The operation that is a fault in a drill.
pub const SITE_FAULT: &str = "site-fault";
/// The argument of a drill's fault with the round from whose start its time counts.
pub const ROUND: &str = "round";
/// The argument of a drill's fault with the number of its cluster.
pub const SITE: &str = "site";

/// The operation that lets a second cluster mirror that of the plan.
pub const START_MIRROR: &str = "start-mirror";
/// The operation that backs up the cluster of the plan.
pub const START_BACKUP: &str = "start-backup";
/// The operation that replaces the quorum of the plan.
pub const RECOVER_QUORUM: &str = "recover-quorum";
/// These three. A plan has at most one of each.
pub const OF_OPERATORS: [&str; 3] = [START_MIRROR, START_BACKUP, RECOVER_QUORUM];

/// What a run counts for each partition whose records it has found in a copy.
pub const COMPARED: &str = "compared a partition with its copy";

/// The compacted topic in which a backup reports its state.
pub(super) const BACKUPS_TOPIC: &str = "__milena_backups";

impl Fault {
    /// Its round, if it is a fault of a drill.
    pub fn round(&self) -> Option<u16> {
        self.args.get(ROUND).ok()
    }

    /// The number of its cluster, if it is a fault of a drill.
    pub fn site(&self) -> Option<u16> {
        self.args.get(SITE).ok()
    }
}

impl Plan {
    /// Whether a mirror or a backup reads its cluster.
    pub fn is_copied(&self) -> bool {
        self.count_acts(START_MIRROR) + self.count_acts(START_BACKUP) > 0
    }

    /// Whether all its nodes crash, and get a new quorum.
    pub fn recovers_quorum(&self) -> bool {
        self.count_acts(RECOVER_QUORUM) > 0
    }

    fn count_acts(&self, kind: &str) -> usize {
        self.acts.iter().filter(|act| act.kind == kind).count()
    }

    /// The operation that makes it a drill, if it is one.
    pub fn drill(&self) -> Option<&Act> {
        self.acts
            .iter()
            .find(|act| DRILLS.contains(&act.kind.as_str()))
    }

    /// A drill brings its own clusters and clients. This refuses those of the plan.
    pub(crate) fn check_drill(&self) -> Result<(), PlanError> {
        let Some(drill) = self.drill() else {
            return Ok(());
        };

        let used = Plan {
            seed: self.seed,
            nodes: self.nodes,
            safety_ms: self.safety_ms,
            buggify: self.buggify,
            yield_percent: self.yield_percent,
            preempt_us: self.preempt_us,
            window_bytes: self.window_bytes,
            acts: self.acts.clone(),
            faults: self.faults.clone(),
            ..Plan::default()
        };
        if *self != used {
            return Err(ignored_by(drill));
        }
        Ok(())
    }

    /// Refuses the operation `index` if a run would ignore it.
    pub(crate) fn check_act_is_used(&self, index: usize) -> Result<(), PlanError> {
        let kind = self.acts[index].kind.as_str();
        let is_repeated = self.acts[..index].iter().any(|act| act.kind == kind);
        if is_repeated && OF_OPERATORS.contains(&kind) {
            return Err(PlanError::new(format!("a plan has only one `kind={kind}`")));
        }

        let is_drill = !is_repeated && self.drill().is_some_and(|drill| drill.kind == kind);
        self.check_line_is_used(is_drill || kind == SITE_FAULT)
    }

    /// Refuses a line of a drill in an ordinary plan, and an ordinary line in a drill.
    pub(crate) fn check_line_is_used(&self, is_of_drill: bool) -> Result<(), PlanError> {
        match self.drill() {
            Some(drill) if !is_of_drill => Err(ignored_by(drill)),
            None if is_of_drill => {
                let error = PlanError::new(format!("a fault with `{ROUND}=` needs a drill"));
                Err(error.expected(format!("an `act` of one of {}", DRILLS.join(", "))))
            }
            _ => Ok(()),
        }
    }
}

fn ignored_by(drill: &Act) -> PlanError {
    let what = format!(
        "the drill `{}` has its own clusters, clients and faults",
        drill.kind
    );
    let expected = format!("only `nodes=`, the schedule, and faults with `{ROUND}=` and `{SITE}=`");
    PlanError::new(what).expected(expected)
}
