//! Keeps a node within its process's limit of file descriptors: gives one share to the files of
//! partitions, and another to the connections of clients and brokers.

use std::sync::Arc;

use milena_config::ServerConfig;
use milena_metrics::{Metric, Report};
use milena_open_files::{OpenFiles, Settings};
use milena_rpc::{ConnectionDescriptors, DescriptorShare};
use milena_runtime::Runtime;

const TURNED_AWAY: Metric = Metric::counter(
    "milena_connections_turned_away_total",
    "New connections that were closed because clients had used up their file descriptors.",
);

/// The descriptors of a node. Clones share them.
#[derive(Clone)]
pub(crate) struct Descriptors {
    pub(crate) files: OpenFiles,
    pub(crate) connections: ConnectionDescriptors,
}

impl Descriptors {
    pub(crate) fn new(runtime: &Runtime, config: &ServerConfig) -> Descriptors {
        let settings = Settings {
            max_files: config.max_open_log_files,
            directories: config.log_dirs.len(),
            metadata_log: milena_metalog::names::DIR,
        };
        let files = OpenFiles::new(runtime, settings);

        let divided = files.clone();
        let share = move || {
            let shares = divided.shares();
            DescriptorShare {
                process: shares.limit,
                clients: shares.clients,
                spare: shares.brokers,
            }
        };

        Descriptors {
            files,
            connections: ConnectionDescriptors::new(runtime, Arc::new(share)),
        }
    }

    pub(crate) fn report_metrics(&self, report: &mut Report) {
        self.files.report_metrics(report);

        let shares = self.files.shares();
        let used = self.connections.used();
        report.add_limit("descriptors.for.clients", used.clients, shares.clients);
        report.add_limit("descriptors.for.brokers", used.spare, shares.brokers);
        report.add(&TURNED_AWAY, &[], used.refused);
    }
}
