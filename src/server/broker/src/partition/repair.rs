//! What a partition tells about its [`Condition`], and the steps that change it.
//! `placement/damaged_replicas.rs` decides when a replica steps back, and `replication/replica_repair.rs`
//! when its log is fetched again.

use milena_probe::{audit, sometimes};
use milena_runtime::{io, is_out_of_descriptors};
use milena_types::DirectoryId;

use crate::bad_news::BadNews;
use crate::partition::condition::{Completeness, Condition, Repair};
use crate::partition::{Partition, State};

impl State {
    /// Whether some records are known to be corrupted, or reads of the log keep failing.
    pub(super) fn is_damaged(&self) -> bool {
        self.view.is_damaged() || self.condition.is_unreadable()
    }
}

impl Partition {
    /// Its condition now.
    pub(crate) fn condition(&self) -> Condition {
        self.state.with_now(|state| state.condition)
    }

    /// Whether some records are known to be corrupted, or reads of the log keep failing.
    pub(crate) fn is_damaged(&self) -> bool {
        self.state.with_now(|state| state.is_damaged())
    }

    /// Whether reads of the log have failed again and again, and lately.
    pub(crate) fn keeps_failing_reads(&self) -> bool {
        let errors = self.condition().read_errors;
        errors.go_on(self.runtime.clock.now())
    }

    /// Whether this replica leads and a follower cannot continue, because the records that it needs
    /// are damaged here.
    pub fn keeps_followers_back(&self) -> bool {
        self.condition().repair == Repair::BlocksFollowers
    }

    /// Notes that the metadata counts on a log that was gone, and that this one is its replacement.
    pub(crate) fn note_log_lost(&mut self) {
        self.state
            .with_now(|state| state.condition.completeness = Completeness::LogLost);
    }

    /// Notes that the controller has made this replica the leader, although it knew of that loss.
    pub(crate) fn note_elected(&self) {
        self.state
            .with_now(|state| state.condition.completeness.was_elected());
    }

    /// Notes that another broker leads.
    pub(crate) async fn note_following(&self) {
        self.state
            .with(|state| state.condition.repair.follows())
            .await;
    }

    /// Notes that this node is about to report `directory`. Returns false if nothing must be
    /// reported, because the log is being replaced.
    pub(crate) async fn begin_report(&self, directory: DirectoryId) -> bool {
        let begin = |state: &mut State| {
            if state.condition.repair == Repair::BeingReplaced {
                return false;
            }
            state.condition.reported_directory = Some(directory);
            true
        };
        self.state.with(begin).await
    }

    /// Marks the log as being replaced if it is damaged, and the directory `in_metadata` is the one that
    /// this node reported last. While a newer report is on its way to the controller, the replica may
    /// join the ISR before this node learns of it. Returns whether the log is marked.
    pub(crate) async fn begin_replacement(&self, in_metadata: Option<DirectoryId>) -> bool {
        let begin = |state: &mut State| {
            let last_report = state.condition.reported_directory;
            let is_newest = last_report.is_none_or(|reported| in_metadata == Some(reported));
            if state.is_damaged() && is_newest && state.violation.is_none() {
                state.condition.repair = Repair::BeingReplaced;
            }
            state.condition.repair == Repair::BeingReplaced
        };
        self.state.with(begin).await
    }

    /// Notes that the disk has answered a read of the log with `error`.
    pub(crate) fn note_read_error(&self, error: &io::Error) {
        // A segment may have been deleted or cleaned meanwhile. That says nothing about the disk,
        // and neither does a lack of descriptors.
        let is_gone = matches!(
            error.kind(),
            io::ErrorKind::NotFound | io::ErrorKind::StaleNetworkFileHandle
        );
        if is_gone || is_out_of_descriptors(error) {
            return;
        }

        let now = self.runtime.clock.now();
        if self
            .state
            .with_now(|state| state.condition.read_errors.add(now))
        {
            sometimes!("the read errors of a log lasted");
            tracing::error!(
                partition = %self.name,
                %error,
                "reads of the log keep failing; it is fetched again if enough other replicas are in sync"
            );
            audit!(
                &BadNews::UnreadableLog(self.name.clone()),
                error.to_string()
            );
            self.services.directory_reports.add(self.id, ());
        }
    }
}
