//! What a cluster that heals owes its users, as clients can see it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use milena_client::{Producer, ProducerConfig, ProducerRecord};
use milena_types::Isolation::ReadUncommitted;
use milena_types::Offset;

use crate::Check;
use crate::context::Context;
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

/// The records that were acknowledged, with their partitions.
#[derive(Default)]
pub struct Written(RefCell<Vec<(i32, Offset, String)>>);

impl Written {
    /// Writes `count` records of `bytes` each, to one partition after the other.
    pub async fn write(
        &self,
        context: &Context,
        site: &Site,
        count: usize,
        bytes: usize,
        pause_ms: u64,
    ) {
        let producer = &Producer::new(&site.client, ProducerConfig::default());
        for index in (0..PARTITIONS).cycle().take(count) {
            let at = partition(TOPIC, index);
            let value = format!("{:bytes$}", context.world.serial());
            let send = async || {
                let record = ProducerRecord::new(at.topic.clone(), value.clone());
                producer.send(record.partition(at.partition)).await?.await
            };
            if let Some(offset) = site.eventually("writing", send).await.offset {
                self.0.borrow_mut().push((index, offset, value));
            }
            context.pause(pause_ms).await;
        }
    }

    pub async fn check(&self, context: &Context, site: &Site) {
        let mut found = BTreeMap::new();
        for index in 0..PARTITIONS {
            for record in site.read(&partition(TOPIC, index), ReadUncommitted).await {
                found.insert((index, record.offset), record.value.unwrap_or_default());
            }
        }

        for (index, offset, value) in self.0.borrow().iter() {
            let is_there = found
                .get(&(*index, *offset))
                .is_some_and(|read| read == value.as_bytes());
            let message = format!("{TOPIC}-{index} lacks {} at offset {offset}", value.trim());
            context.require(RECORDS, is_there, message);
        }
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
