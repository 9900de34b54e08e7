//! What a cluster that heals owes its users, as clients can see it.

use std::time::Duration;

use milena_client::{Producer, ProducerConfig};

use crate::Check;
use crate::context::Context;
use crate::ledger::Ledger;
use crate::site::{Site, partition};

pub const RECORDS: Check = Check {
    id: "healing-records",
    promise: "An acknowledged record keeps its offset, wherever its partition has moved",
};
pub const MOVES: Check = Check {
    id: "healing-moves",
    promise: "Moves keep the number of replicas and elect no leader uncleanly. Healing throttles its own, changes no other, and starts none for a restart or while it only advises",
};
pub const DOCTOR: Check = Check {
    id: "healing-doctor",
    promise: "`doctor` names a lost broker, missing replicas and a move that stands still, and nothing in a healthy cluster",
};

pub const TOPIC: &str = "orders";
pub const PARTITIONS: i32 = 7;

/// Writes `count` records of `bytes` each, to one partition after the other.
pub async fn write(
    ledger: &Ledger,
    context: &Context,
    site: &Site,
    count: usize,
    bytes: usize,
    pause_ms: u64,
) {
    let producer = Producer::new(&site.client, ProducerConfig::default());
    for index in (0..PARTITIONS).cycle().take(count) {
        ledger
            .write(site, &producer, &partition(TOPIC, index), bytes)
            .await;
        context.pause(pause_ms).await;
    }
}

/// Requires that `doctor` soon has each of the `expected` findings, and only `allowed` others.
pub async fn check_doctor(context: &Context, site: &Site, expected: &[&str], allowed: &[&str]) {
    // A broker is on probation for some time after a sickness.
    const LOOKS: usize = 12;
    const LOOK_INTERVAL: Duration = Duration::from_secs(5);

    let mut findings = Vec::new();
    for _ in 0..LOOKS {
        let look = async || milena_diagnose::doctor(&site.client, Duration::from_secs(60)).await;
        findings = site.eventually("running doctor", look).await.findings;
        findings.retain(|finding| !allowed.contains(&finding.code));

        let codes = Vec::from_iter(findings.iter().map(|finding| finding.code));
        let has_all = expected.iter().all(|code| codes.contains(code));
        if has_all && codes.iter().all(|code| expected.contains(code)) {
            return;
        }
        context.world.sleep(LOOK_INTERVAL).await;
    }
    context.require(
        DOCTOR,
        false,
        format!("instead of {expected:?}, doctor finds {findings:?}"),
    );
}
