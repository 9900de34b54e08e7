//! Notices a leader whose log has another origin than this node's.
//!
//! Two quorums that were founded with the same cluster id use the same epochs and offsets for
//! different records. A fetch compares only those numbers, so a follower would truncate its own
//! history, or append the other one to it. Therefore a replica first reads from a leader at a
//! position that it knows to be committed. These rules make a difference there a proof:
//!
//! 1. A leader appends a second batch to its epoch only when the first is committed: neither the
//!    controller nor a change of the voters starts earlier. So every leader of that epoch or of a
//!    later one has the first batch.
//! 2. A snapshot covers only committed records. Every leader of the replica's current epoch or of a
//!    later one has them.
//! 3. An epoch has one leader, so two batches of one epoch at one offset are the same batch.
//! 4. Parts of a cluster that were recovered apart have offsets far from each other.
//!
//! Without a proof, as when the leader has deleted that part of its log, the leader is trusted.

use std::sync::Arc;
use std::time::Duration;

use milena_batch::Batch;
use milena_log::LogView;
use milena_quorum::{
    Body, ControlRecord, Endpoint, FetchOutcome, FetchRequest, LogEnd, Peer, ReplicaKey, Request,
    SnapshotId, is_replaced,
};
use milena_runtime::sync::mpsc;
use milena_runtime::{Lane, Runtime};
use milena_tiering::quorums::are_recovered_apart;
use milena_types::{DirectoryId, ErrorCode, LeaderEpoch, NodeId, Offset};

use crate::peers::{Peers, QuorumPort, Reply, SendError};
use crate::{MetaLogError, batches, log_reader};

/// How long a start waits for a leader. One that answers later is compared before the first fetch.
const START_TIMEOUT: Duration = Duration::from_millis(500);

const EMPTY_LOG: LogEnd = LogEnd {
    end: Offset::ZERO,
    epoch: LeaderEpoch(0),
};

/// The epoch of the controller at `endpoint`. It is 0 until that controller has learnt of an
/// election. The question changes nothing there.
pub async fn epoch_of(port: &dyn QuorumPort, endpoint: Endpoint) -> Result<LeaderEpoch, SendError> {
    let request = read_request(LeaderEpoch(0), EMPTY_LOG);
    let reply = port
        .ask(Peer::Bootstrap(0), vec![endpoint], request)
        .await?;

    // Other errors, such as a missing permission, come without an epoch.
    match reply.response.error {
        ErrorCode::FencedLeaderEpoch | ErrorCode::NotLeaderOrFollower => Ok(reply.response.epoch),
        _ => Err(SendError::Lost),
    }
}

/// What this replica has, at one moment.
#[derive(Clone)]
pub(crate) struct OwnLog {
    pub(crate) port: Arc<dyn QuorumPort>,
    pub(crate) directory: String,
    pub(crate) epoch: LeaderEpoch,
    pub(crate) end: Offset,
    pub(crate) view: Option<Arc<LogView>>,
    pub(crate) snapshot: Option<SnapshotId>,
    /// Whether this replica was formatted as the only voter and has no records yet. No other node
    /// of its quorum can lead then.
    pub(crate) is_founder: bool,
}

/// The result of a comparison.
pub(crate) enum Verdict {
    /// The peer leads, and nothing speaks against its log.
    Trusted,
    /// The peer leads another log.
    Foreign(MetaLogError),
    /// The peer does not lead in that epoch, and has answered this.
    NotLeader(Reply),
}

/// A committed position of the local log, and the batch that follows it.
struct Witness {
    committed: LogEnd,
    next: Option<Batch>,
}

impl OwnLog {
    /// Whether one of the bootstrap servers leads this log. Fails if only another log has a leader.
    pub(crate) async fn find_leader(
        &self,
        rt: &Runtime,
        peers: &Peers,
    ) -> Result<bool, MetaLogError> {
        // This node does not answer yet, so every start would wait for the timeout.
        if peers.names_only_itself {
            return Ok(false);
        }

        let (sender, mut verdicts) = mpsc::channel(1);
        for (server, index) in peers.bootstrap.iter().zip(0..u16::MAX) {
            if peers.endpoints.contains(server) {
                continue;
            }

            let own = self.clone();
            let sender = sender.clone();
            let endpoints = [server.clone()];
            rt.spawn(Lane::Control, "metalog compare", async move {
                let verdict = own.compare_in_any_epoch(Peer::Bootstrap(index), &endpoints);
                // The start may have stopped waiting.
                let _ = sender.send(verdict.await).await;
            });
        }
        drop(sender);

        let mut result = Ok(false);
        while let Ok(Some(verdict)) = rt.timeout(START_TIMEOUT, verdicts.recv()).await {
            match verdict {
                Ok(Verdict::Trusted) => return Ok(true),
                Ok(Verdict::Foreign(error)) => result = Err(error),
                Ok(Verdict::NotLeader(_)) | Err(_) => {}
            }
        }
        result
    }

    /// Compares this log with that of a peer, in whichever epoch that peer is.
    pub(crate) async fn compare_in_any_epoch(
        &self,
        peer: Peer,
        endpoints: &[Endpoint],
    ) -> Result<Verdict, SendError> {
        match self.compare(peer, endpoints, self.epoch).await? {
            Verdict::NotLeader(Reply { response, .. })
                if response.leader.is_some() && response.epoch != self.epoch =>
            {
                self.compare(peer, endpoints, response.epoch).await
            }
            verdict => Ok(verdict),
        }
    }

    async fn compare(
        &self,
        peer: Peer,
        endpoints: &[Endpoint],
        epoch: LeaderEpoch,
    ) -> Result<Verdict, SendError> {
        let witness = self.witness(epoch).await;
        let position = witness.as_ref().map_or(EMPTY_LOG, |found| found.committed);

        let request = read_request(epoch, position);
        let reply = self.port.ask(peer, endpoints.to_vec(), request).await?;
        if is_replaced(self.epoch, reply.response.epoch) && !self.is_founder {
            let directory = self.directory.clone();
            return Ok(Verdict::Foreign(MetaLogError::Replaced { directory }));
        }
        if reply.response.error.is_error() {
            return Ok(Verdict::NotLeader(reply));
        }

        let directory = self.directory.clone();
        let address = endpoints.first();
        let address = address.map(|endpoint| format!("{}:{}", endpoint.host, endpoint.port));
        let leader = address.unwrap_or_default();

        // Rule 4. The leader's snapshot would replace this log, and its epochs the records.
        if let Some(other) = offset_in(&reply)
            && are_recovered_apart(self.end, other)
        {
            return Ok(Verdict::Foreign(MetaLogError::RecoveredApart {
                is_ahead: self.end > other,
                directory,
                leader,
            }));
        }

        let differs = witness.is_some_and(|witness| witness.contradicts(&reply));
        if !differs && !self.is_founder {
            return Ok(Verdict::Trusted);
        }
        Ok(Verdict::Foreign(MetaLogError::Foreign {
            directory,
            leader,
        }))
    }

    /// A position that a leader of `leader_epoch` must have.
    async fn witness(&self, leader_epoch: LeaderEpoch) -> Option<Witness> {
        let view = self.view.as_ref()?;
        for entry in view.epochs().entries().iter().rev() {
            if entry.epoch <= leader_epoch
                && let Some(witness) = Witness::at_epoch_start(view, entry.start).await
                && witness.committed.epoch == entry.epoch
            {
                return Some(witness);
            }
        }

        // Rule 2.
        let SnapshotId { end, epoch } = self.snapshot.filter(|_| leader_epoch >= self.epoch)?;
        Some(Witness {
            committed: LogEnd { end, epoch },
            next: batch_at(view, end).await,
        })
    }
}

impl Witness {
    /// The end of the batch at `start`, if it begins an epoch that has a second batch (rule 1).
    async fn at_epoch_start(view: &LogView, start: Offset) -> Option<Witness> {
        let first = batch_at(view, start).await?;
        if !first.header.attributes.is_control() {
            return None;
        }
        let records = batches::read_control_batch(&first).ok()?;
        let (_, ControlRecord::LeaderChange(_)) = records.first()? else {
            return None;
        };

        let committed = LogEnd {
            end: first.header.next_offset(),
            epoch: first.header.partition_leader_epoch,
        };
        let second = batch_at(view, committed.end).await?;
        if second.header.partition_leader_epoch != committed.epoch {
            return None;
        }

        Some(Witness {
            committed,
            next: Some(second),
        })
    }

    /// Whether a leader's answer to a read at this position comes from another log.
    fn contradicts(&self, reply: &Reply) -> bool {
        if let Body::Fetch {
            outcome: FetchOutcome::Diverging(_),
            ..
        } = reply.response.body
        {
            return true;
        }

        let Some(other) = first_batch(reply.records.clone()) else {
            return false;
        };
        let epoch = other.header.partition_leader_epoch;

        match &self.next {
            // The checksum covers the time at which a batch was written.
            Some(own) if own.header.crc == other.header.crc => false,
            // Rule 3.
            Some(own) if own.header.partition_leader_epoch == epoch => true,
            // Epochs never fall along a log, so the leader lacks the committed batch.
            _ => epoch < self.committed.epoch,
        }
    }
}

/// An offset of the leader's log, if that log does not go on where it was read.
fn offset_in(reply: &Reply) -> Option<Offset> {
    let Body::Fetch { outcome, .. } = reply.response.body else {
        return None;
    };
    match outcome {
        FetchOutcome::Snapshot(snapshot) => Some(snapshot.end),
        FetchOutcome::Diverging(common) => Some(common.end),
        FetchOutcome::Nothing | FetchOutcome::Records { .. } => None,
    }
}

/// A fetch that comes from no replica, so that the leader does not count it as an acknowledgement.
fn read_request(epoch: LeaderEpoch, log: LogEnd) -> Request {
    Request::Fetch(FetchRequest {
        replica: ReplicaKey {
            id: NodeId::NONE,
            directory: DirectoryId::ZERO,
        },
        epoch,
        log,
        high_watermark: None,
        may_wait: false,
    })
}

/// The batch that starts at `offset`. One that cannot be read proves nothing.
async fn batch_at(view: &LogView, offset: Offset) -> Option<Batch> {
    let end = view.log_end_offset.offset();
    if offset < view.log_start_offset.offset() || offset >= end {
        return None;
    }

    let bytes = log_reader::read_batches(view, offset, end, 1).await.ok()?;
    first_batch(bytes).filter(|batch| batch.header.base_offset == offset)
}

fn first_batch(mut bytes: bytes::Bytes) -> Option<Batch> {
    let batch = Batch::split_first(&mut bytes).ok()??;
    batch.check_crc().is_ok().then_some(batch)
}
