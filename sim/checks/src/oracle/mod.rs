//! Oracles: the checks of every run. Clients and audits report observations ([`Observation`]), and
//! each oracle checks one promise with them. An oracle is one file with its rule, its state and a
//! test history that breaks the rule. Oracles use nothing but observations, and the states that
//! components show with `audit!` ([`Audit`]). What they must allow comes from [`Excuses`]. What a node answers is judged by one model of Kafka
//! instead, whose rules have no oracles of their own.

pub mod anomaly;
mod cause;
mod companion;
mod coverage;
pub mod direct;
mod group;
#[cfg(test)]
mod history;
mod judge;
mod leaders;
mod metadata;
mod model;
mod produce;
pub(crate) mod progress;
mod read;
mod replication;
mod rule;
mod security;
mod state;
mod storage;
mod tier;
mod topic;
mod transaction;
mod trimmed;

pub use coverage::{Acknowledged, Extent, Unjudged};
pub(crate) use judge::locked;
pub use judge::{Counts, Judge};
pub(crate) use model::deliveries::STUCK_RECORD;
pub use rule::{ALWAYS, Rule, UNLESS_CORRUPTED, UNLESS_DISKS_LOST, WITHIN_PROMISES};
pub(crate) use security::is_denial;
pub(crate) use state::written::batches_in;
pub use state::{Audit, Verdict};
pub(crate) use tier::is_cleaned_up;

use std::sync::Arc;

use crate::excuses::Excuses;
use crate::observation::Observation;
use crate::plan::Plan;

/// Checks one promise.
pub trait Oracle: Send {
    /// Takes an observation at time `tick`, of the kinds that its rule lists. Returns how the rule
    /// is broken, if it is.
    fn observe(&mut self, _seen: &Observation, _tick: u64) -> Result<(), String> {
        Ok(())
    }

    /// Takes what must be allowed from now on. An oracle never concludes that from the plan.
    fn excuse(&mut self, _excuses: &Arc<Excuses>) {}

    /// Takes the state that a component shows, if its rule lists audits.
    fn audit(&mut self, _audit: &Audit) -> Verdict {
        None
    }
}

/// An oracle in the list below.
pub struct Registered {
    /// Its description.
    pub rule: Rule,
    /// Its source file, with tests that break the rule.
    pub file: &'static str,
    /// Creates it for a run of a plan.
    pub watch: fn(&Plan) -> Box<dyn Oracle>,
}

/// Registers oracle modules. Each has a `RULE`, a function `watch`, and a test that breaks the
/// rule. After them come the parts of the model, each with its rules.
macro_rules! oracles {
    ($($folder:ident::$module:ident,)+ ; $($part:ident: $($rule:ident),+;)+) => {
        /// Every oracle. To add one, write its file and add it here and to its folder's `mod.rs`.
        pub const ORACLES: &[Registered] = TABLE;

        // Without the static, each crate that names the constant would compile all oracles again.
        static TABLE: &[Registered] = &[$(Registered {
            rule: $folder::$module::RULE,
            file: concat!("sim/checks/src/oracle/", stringify!($folder), "/", stringify!($module), ".rs"),
            watch: $folder::$module::watch,
        },)+ $($(Registered {
            rule: model::$part::$rule,
            file: concat!("sim/checks/src/oracle/model/", stringify!($part), ".rs"),
            watch: model::no_oracle,
        },)+)+];
    };
}

oracles! {
    storage::fsync_before_ack,
    storage::acknowledged_lost,
    storage::lost_in_term,
    storage::cut_in_silence,
    storage::witness_overclaims,
    storage::clean_stop,
    storage::stale_journal,
    storage::leader_epochs,
    read::invented,
    read::offsets,
    produce::idempotent_duplicate,
    produce::idempotent_order,
    produce::order,
    storage::log_shape,
    produce::producer_id,
    produce::reply_order,
    produce::refusals,
    topic::topic_lost,
    topic::topics_agree,
    metadata::quorum_back,
    anomaly::anomalies,
    storage::effects_dropped,
    progress::liveness,
    progress::delay,
    progress::counters,
    topic::reborn,
    topic::altered,
    topic::settings_asked,
    replication::replicas_differ,
    storage::rest_served,
    storage::bad_news,
    replication::in_sync,
    security::access,
    security::leak,
    security::effect,
    security::login,
    security::quota,
    security::mute,
    metadata::one_controller,
    metadata::vote_kept,
    metadata::quorum_majority,
    metadata::metadata_agrees,
    metadata::metadata_sound,
    transaction::aborted_read,
    transaction::all_or_nothing,
    transaction::exactly_once,
    model::transactions,
    cause::admin,
    cause::denial,
    cause::unknown,
    companion::registry_id,
    companion::registry_lost,
    companion::connect_source,
    companion::connect_sink,
    companion::streams_output,
    companion::sql_result,
    companion::gave_up,
    group::one_owner,
    group::member_polls,
    group::missed_by_group,
    model::offsets,
    group::coordinator_state,
    tier::covered,
    tier::garbage,
    tier::local_limit,
    tier::memory,
    tier::recalled,
    state::log_state,
    state::replica_fences,
    state::controller_fences,
    state::group_state,
    state::transaction_state,
    state::share_state,
    state::tier_metadata,
    state::registry_state,
    state::store_state,
    state::contained,
    ;
    ledger: REPEATABLE_READ, COMMITTED_IN_SYNC, LOG_START, LATEST_BACK;
    writes: CAUSE_SEQUENCE, LEDGER;
    fetches: ABOVE_HIGH_WATERMARK, STABLE_OFFSET, CAUSE_OUT_OF_RANGE;
    searches: BY_TIME;
    cleaning: LATEST_VALUE, COMMITTED_READ, COMPACTED_READ;
    deletion: RETAINED;
    groups: CAUSE_GROUP, ZOMBIES, COMMITTED_OFFSET;
    owners: RECONCILIATION;
    deliveries: ONE_HOLDER, FINAL_STATES, DELIVERY_COUNTS, RETRY_BACKOFF, KEY_ORDER, JOB_CONTENT, STUCK_RECORD, CAUSE_SHARE;
    queues: DEAD_LETTERS;
}

/// The rules of all oracles.
pub fn rules() -> Vec<Rule> {
    ORACLES.iter().map(|oracle| oracle.rule).collect()
}

/// The id and the promise of each oracle, of each direct check, and of each check of a drill.
pub fn promises() -> impl Iterator<Item = (&'static str, &'static str)> {
    let all = [rules().as_slice(), direct::OF_PHASES, direct::OF_LIFETIMES].concat();
    let of_oracles = all.into_iter().map(|rule| (rule.id, rule.promise));
    let of_drills = milena_sim_sites::checks().map(|check| (check.id, check.promise));
    of_oracles.chain(of_drills)
}

/// The id of the rule that checks the promise of `id` today. A rule that has become part of another
/// one keeps its name for commands and saved plans.
pub fn current_id(id: &str) -> &str {
    match id {
        "tier-retained" => model::deletion::RETAINED.id,
        _ => id,
    }
}

/// The promise of the check `id`.
pub(crate) fn promise_of(id: &str) -> Option<&'static str> {
    let id = current_id(id);
    let (_, promise) = promises().find(|(known, _)| *known == id)?;
    Some(promise)
}
