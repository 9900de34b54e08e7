//! A broker: partitions, replication, and the handlers of requests.
//!
//! Guarantees: consumers see nothing above the high watermark, and nothing is acknowledged before
//! it is as durable as the request asked. Decisions are made by the cores in `replica` and
//! `metadata`. Time, disks and the network are reached only through `milena_runtime`, and the
//! controller only through [`ControllerPort`].

mod bad_news;
mod batch_validation;
mod broker;
mod broker_config;
mod commit_gate;
mod controller;
mod coordinators;
mod fetch;
mod handler;
mod lifecycle;
mod listings;
mod log_directories;
mod log_jobs;
mod log_queue;
mod maintenance;
mod metadata_updates;
mod metadata_view;
mod metrics;
mod mirror_status;
mod partition;
mod peer_connection;
mod placement;
mod quotas;
mod record_times;
mod recorder;
mod registration;
mod replication;
mod replication_throttles;
mod running_config;
mod schema_validation;
mod service;
mod share;
mod sickness;
mod snapshot;
mod telemetry;
mod tier;
mod topic_writer;
mod unconfirmed_replicas;
mod usage_reports;
mod work_budget;

pub use bad_news::BadNews;
pub use broker::Broker;
pub use broker_config::BrokerConfig;
pub use controller::port::{ControllerPort, NoController};
pub use log_directories::LogDirectories;
pub use log_directories::log_directory::{LogDirectory, Role};
pub use metrics::ControllerDisk;
pub use milena_coordinator::{
    CoordinatorStep, Decision, Entry as CoordinatorEntry, Leadership, Occasion,
};
pub use mirror_status::MirrorStatus;
pub use partition::audit::{LogDelay, PartitionStep, ReplicaView};
pub use partition::copying::Expected;
pub use partition::read::Readable;
pub use partition::refused::Refused;
pub use partition::tiering::NotChanged;
pub use partition::writer::Unavailable;
pub use partition::{Partition, Standing};
pub use placement::stopped_logs::{StoppedLog, StoppedLogs};
pub use service::{BrokerService, SERVED};
pub use share::audit::{AcknowledgedRange, DeliveryEpochs, ShareDecision, ShareStep};
pub use snapshot::{Hosted, Snapshot};
