//! What the broker needs from the tasks that copy for its mirrors, which the node starts.

use milena_metrics::Report;
use milena_mirror_rules::BrokerReport;

use crate::snapshot::Snapshot;

/// Tells how the mirrors of a broker are doing.
pub trait MirrorStatus: Send + Sync + 'static {
    /// The report for clients.
    fn report(&self, snapshot: &Snapshot) -> BrokerReport;

    /// Adds the metrics of mirrors to a scrape.
    fn report_metrics(&self, snapshot: &Snapshot, report: &mut Report);
}
