//! How full the disks of a broker are, and with what. Controllers have no login at brokers, so the
//! active one asks in its answer to a heartbeat, and a later heartbeat brings the report. Both travel
//! in a tagged field, which Apache Kafka ignores.

use bytes::Bytes;
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use serde::{Deserialize, Serialize};

use crate::heartbeat_tags::{self, USAGE};

/// A report as it travels. It can be large, so the control lane only passes it on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Usage(Bytes);

/// A working log directory. All sizes are in bytes.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskUsage {
    /// The size of its volume.
    pub total: u64,
    /// What the broker can still write there.
    pub free: u64,
    /// The size of the deleted logs and segments that wait for `file.delete.delay.ms`.
    pub deleted: u64,
    /// The number of logs that were set aside. They are counted only if half of the volume is used.
    pub strays: usize,
    /// Whether it gets no new replicas.
    pub is_cordoned: bool,
    /// For each topic id, the indexes and sizes of the replicas that are not empty.
    pub topics: Vec<(u128, Vec<(i32, u64)>)>,
}

impl Usage {
    /// A broker reports only this many of its largest replicas.
    pub const REPLICAS_MAX: usize = 20_000;
    /// A larger report is ignored.
    const BYTES_MAX: usize = 2 << 20;

    /// The report about `disks`.
    pub fn new(disks: &[DiskUsage]) -> Usage {
        let json = serde_json::to_vec(disks).expect("numbers and lists are valid JSON");
        Usage(json.into())
    }

    /// The disks; none if the report cannot be read.
    pub fn disks(&self) -> Vec<DiskUsage> {
        serde_json::from_slice(&self.0).unwrap_or_default()
    }

    /// The report in `heartbeat`, if it has one.
    pub fn of(heartbeat: &BrokerHeartbeatRequest) -> Option<Usage> {
        let data = heartbeat_tags::find(&heartbeat.unknown_tagged_fields, USAGE)?;
        (data.len() <= Usage::BYTES_MAX).then(|| Usage(Bytes::copy_from_slice(data)))
    }

    /// Adds this report to `heartbeat`.
    pub fn attach(self, heartbeat: &mut BrokerHeartbeatRequest) {
        heartbeat_tags::add(&mut heartbeat.unknown_tagged_fields, USAGE, self.0);
    }

    /// Lets `answer` ask for a report.
    pub fn request(answer: &mut BrokerHeartbeatResponse) {
        heartbeat_tags::add(&mut answer.unknown_tagged_fields, USAGE, Bytes::new());
    }

    /// Whether `answer` asks for a report.
    pub fn is_requested(answer: &BrokerHeartbeatResponse) -> bool {
        heartbeat_tags::find(&answer.unknown_tagged_fields, USAGE).is_some()
    }
}
