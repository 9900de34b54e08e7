//! FetchSnapshot (KIP-630): a replica that needs records which the leader has deleted replaces its
//! log with a snapshot. The shells transfer the bytes. This file decides which snapshot to fetch,
//! and when it is complete.

use milena_machine::Now;
use milena_probe::{always, reachable};
use milena_types::ErrorCode;

use crate::role::Role;
use crate::state::Pending;
use crate::{
    Action, Body, FetchSnapshotRequest, LogEnd, Peer, Quorum, SnapshotId, Voters, VotersOrigin,
};

/// The part of a snapshot that one FetchSnapshot answer holds.
#[derive(Clone, Copy)]
pub(crate) struct Chunk {
    pub(crate) position: u64,
    pub(crate) bytes: u64,
    /// The size of the whole snapshot.
    pub(crate) size: u64,
}

impl Quorum {
    /// Whether the replica may have the chunk. The shell fills the bytes into the answer.
    pub(crate) fn on_fetch_snapshot(
        &mut self,
        token: u64,
        request: &FetchSnapshotRequest,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let error = if request.replica.id == self.local.id {
            ErrorCode::InvalidRequest
        } else {
            self.check_leads(request.epoch)
        };

        let until = now.monotonic.after(self.timeouts.check_quorum());
        if !error.is_error()
            && let Role::Leader(leader) = &mut self.role
        {
            // A replica that fetches a snapshot is alive too.
            leader.record_contact(request.replica, &self.voters.set, self.local, until);
        }

        let body = Body::FetchSnapshot {
            id: request.id,
            size: 0,
            position: request.position,
            bytes: 0,
        };
        self.answer(token, error, body, actions);
    }

    /// Processes a chunk. Returns whether it was useful.
    pub(crate) fn on_fetch_snapshot_answer(
        &mut self,
        correlation: u64,
        id: SnapshotId,
        chunk: Chunk,
        now: Now,
        actions: &mut Vec<Action>,
    ) -> bool {
        let timeout = self.timeouts.fetch;
        let election_delay = self.election_delay();
        let Role::Follower(follower) = &mut self.role else {
            return false;
        };
        let Some(partial) = &mut follower.snapshot else {
            return false;
        };

        let Chunk {
            position,
            bytes,
            size,
        } = chunk;
        let end = position.saturating_add(bytes);
        if partial.id != id || partial.position != position || bytes == 0 || end > size {
            // This is not the requested chunk, so the transfer starts over.
            follower.snapshot = None;
            return false;
        }

        partial.position = end;
        follower.fetched(now.monotonic, timeout, election_delay);

        let is_last = end == size;
        actions.push(Action::StoreSnapshot {
            correlation,
            id,
            position,
            is_last,
        });

        if is_last {
            follower.snapshot = None;
            self.pending = Some(Pending::Install(id));
        }

        true
    }

    /// The leader has deleted this snapshot. The next fetch tells which one it has now.
    ///
    /// Returns whether to fetch at once. A follower that backs off asks a bootstrap server, and a
    /// silent one can hold it up until the leader resigns. But a leader that cannot read its
    /// snapshot names the same one again, and must not be asked in a loop.
    pub(crate) fn on_snapshot_deleted(&mut self, now: Now) -> bool {
        let timeout = self.timeouts.fetch;
        let election_delay = self.election_delay();
        let Role::Follower(follower) = &mut self.role else {
            return false;
        };

        reachable!("quorum: a snapshot was deleted while it was fetched");
        follower.fetched(now.monotonic, timeout, election_delay);
        let missing = follower.snapshot.take().map(|partial| partial.id);
        std::mem::replace(&mut follower.missing_snapshot, missing) != missing
    }

    /// A complete snapshot replaced the log.
    pub(crate) fn on_installed(&mut self, id: SnapshotId, voters: Option<Voters>) {
        always!(
            self.pending == Some(Pending::Install(id)),
            "{id:?} was installed, but not asked for"
        );
        always!(
            self.high_watermark.is_none_or(|hw| hw.offset() <= id.end),
            "the snapshot ends below the high watermark"
        );

        self.pending = None;
        self.log = LogEnd {
            end: id.end,
            epoch: id.epoch,
        };
        self.log_start = id.end;
        self.durable_end = id.end;
        self.epochs.cleared();
        self.snapshots = Some((id, id));

        // The voter sets of the old log are gone with it. Voters in a snapshot are committed. If
        // the snapshot has none, the configured or formatted set is in force.
        let is_bootstrap = |voters: &Voters| voters.origin == VotersOrigin::Bootstrap;
        let voters = match voters {
            Some(voters) => Some(voters),
            None if is_bootstrap(&self.voters) => None,
            None => self
                .earlier
                .iter()
                .find(|voters| is_bootstrap(voters))
                .cloned(),
        };
        if let Some(voters) = voters {
            self.voters = voters;
            self.earlier.clear();
        }
    }

    /// The snapshot from the leader was unusable. After the retry backoff, the next fetch asks
    /// again which one to take.
    pub(crate) fn on_not_installed(&mut self, id: SnapshotId, now: Now) {
        always!(
            self.pending == Some(Pending::Install(id)),
            "{id:?} was reported, but not asked for"
        );

        reachable!("quorum: a fetched snapshot was unusable");
        self.pending = None;

        if let Role::Follower(follower) = &self.role {
            self.connections
                .back_off(Peer::Node(follower.leader()), now.monotonic);
        }
    }

    /// This node took a snapshot, or deleted old ones with the start of its log.
    pub(crate) fn on_snapshots(
        &mut self,
        oldest: SnapshotId,
        newest: SnapshotId,
        log_start: milena_types::Offset,
    ) {
        always!(oldest <= newest && log_start >= self.log_start);
        always!(log_start <= newest.end && newest.end <= self.log.end);
        always!(
            self.high_watermark
                .is_some_and(|hw| newest.end <= hw.offset()),
            "the snapshot covers uncommitted records"
        );

        self.snapshots = Some((oldest, newest));
        self.log_start = log_start;
    }
}
