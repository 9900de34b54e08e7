//! The records that a cluster has acknowledged, and must keep at their offsets.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use milena_client::{Producer, ProducerRecord};
use milena_types::Isolation::ReadUncommitted;
use milena_types::{Offset, TopicPartition};

use crate::context::{Check, Context};
use crate::site::Site;

#[derive(Default)]
pub struct Ledger(RefCell<Vec<(TopicPartition, Offset, String)>>);

impl Ledger {
    /// Writes a unique value of at least `bytes`.
    pub async fn write(&self, site: &Site, producer: &Producer, at: &TopicPartition, bytes: usize) {
        let value = format!("{:bytes$}", site.cluster.world.serial());
        let send = async || {
            let record = ProducerRecord::new(at.topic.clone(), value.clone());
            producer.send(record.partition(at.partition)).await?.await
        };
        if let Some(offset) = site.eventually("writing", send).await.offset {
            self.0.borrow_mut().push((at.clone(), offset, value));
        }
    }

    pub fn take_over(&self, other: &Ledger) {
        self.0.borrow_mut().extend(other.0.take());
    }

    pub fn excuse(&self, partitions: &BTreeSet<String>) {
        self.0
            .borrow_mut()
            .retain(|(at, ..)| !partitions.contains(&at.to_string()));
    }

    pub async fn check(self, context: &Context, site: &Site, check: Check) {
        let mut logs = BTreeMap::new();
        let written = self.0.into_inner();
        for at in BTreeSet::from_iter(written.iter().map(|(at, ..)| at)) {
            logs.insert(at, site.read(at, ReadUncommitted).await);
        }

        for (at, offset, value) in &written {
            let found = logs[at].iter().find(|record| record.offset == *offset);
            let is_there =
                found.and_then(|record| record.value.as_deref()) == Some(value.as_bytes());
            let message = format!("{at} lacks {} at offset {offset}", value.trim());
            context.require(check, is_there, message);
        }
    }
}
