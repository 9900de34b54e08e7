//! An operator sets the feature `transaction.version` while transactions run. With level 1, a
//! coordinator that aborts a transaction fences its producer for good, and producers that start use
//! version 1. `draw/transactions.rs` draws it.

use milena_runtime::Runtime;
use milena_wire::Str;
use milena_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};

use crate::plan::transactions::VERSION;
use crate::plan::typed::{arguments, words};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::transaction::{AGAIN, Actor};
use crate::workload::{RunContext, call_any_broker};

// Kafka's numbers of the kinds of change.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: VERSION,
    what: "lowers or raises the feature transaction.version while transactions run",
    guarantees: &["X1", "X2", "X7", "X10"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct VersionArgs {
        level: Level,
    }
}

words! {
    /// A level of `transaction.version`.
    Level {
        One = "1",
        Two = "2",
    }
}

async fn run(context: RunContext, runtime: Runtime, args: VersionArgs) {
    let request = update_to(args.level);
    let actor = Actor::new(&context, &runtime);
    while !actor.is_over() {
        let response = call_any_broker(&actor.client, &request).await;
        if response.is_some_and(|response| response.error_code == 0) {
            return actor.did(VERSION);
        }
        runtime.sleep(AGAIN).await;
    }
}

/// The request that sets `transaction.version` to `level`.
pub(crate) fn update_to(level: Level) -> UpdateFeaturesRequest {
    let (max_version_level, upgrade_type) = match level {
        Level::One => (1, SAFE_DOWNGRADE),
        Level::Two => (2, UPGRADE),
    };
    let update = FeatureUpdateKey {
        feature: Str::from_static("transaction.version"),
        max_version_level,
        upgrade_type,
        ..Default::default()
    };
    UpdateFeaturesRequest {
        feature_updates: vec![update],
        ..Default::default()
    }
}
