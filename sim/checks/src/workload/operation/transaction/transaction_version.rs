//! An operator sets the feature `transaction.version` while transactions run. With level 1, a
//! coordinator that aborts a transaction fences its producer for good, and producers that start use
//! version 1. `draw/transactions.rs` draws it.

use milena_wire::Str;
use milena_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};

use crate::plan::transactions::VERSION;
use crate::workload::call_any_broker;
use crate::workload::operation::Operation;
use crate::workload::transaction::{AGAIN, Actor};

// Kafka's numbers of the kinds of change.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: VERSION,
    what: "lowers or raises the feature transaction.version while transactions run",
    guarantees: &["X1", "X2", "X7", "X10"],
    numbers: &[],
    words: &[("level", &["1", "2"])],
    draw: |_| {},
    act: |context, runtime, args| {
        Box::pin(async move {
            let level = args.get("level").unwrap_or(2);
            let update = FeatureUpdateKey {
                feature: Str::from_static("transaction.version"),
                max_version_level: level,
                upgrade_type: if level == 1 { SAFE_DOWNGRADE } else { UPGRADE },
                ..Default::default()
            };
            let request = UpdateFeaturesRequest {
                feature_updates: vec![update],
                ..Default::default()
            };

            let actor = Actor::new(&context, &runtime);
            while !actor.is_over() {
                let response = call_any_broker(&actor.client, &request).await;
                if response.is_some_and(|response| response.error_code == 0) {
                    return actor.did(VERSION);
                }
                runtime.sleep(AGAIN).await;
            }
        })
    },
};
