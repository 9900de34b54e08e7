//! The handle to the metadata log. Clones share the log.

use std::sync::Arc;

use bytes::Bytes;
use milena_metrics::Report;
use milena_probe::always;
use milena_quorum::{Endpoint, Leadership, NotLeader, ReplicaKey, Request, SnapshotId, Voters};
use milena_runtime::Disk;
use milena_runtime::sync::{mpsc, oneshot};
use milena_types::{ErrorCode, HighWatermark, LeaderEpoch, NodeId, Offset, Timestamp};
use milena_wire::metadata_record::MetadataRecord;

use crate::driver::Append;
use crate::driver::inbox::Inbox;
use crate::peers::{Incoming, QuorumDescription, Reply};
use crate::published::Published;
use crate::{AppendError, MetaLogConfig, MetaLogError, MetaSubscription, Stopped, batches};

/// The running metadata log of this node. It runs until [`MetaLog::shutdown`] or a failure, even
/// when all handles are dropped.
#[derive(Clone)]
pub struct MetaLog {
    pub(crate) published: Arc<Published>,
    pub(crate) appends: mpsc::Sender<Append>,
    pub(crate) incoming: mpsc::Sender<Incoming>,
    pub(crate) inbox: Inbox,
    pub(crate) config: Arc<MetaLogConfig>,
    pub(crate) disk: Arc<dyn Disk>,
    /// The log directory.
    pub(crate) directory: Arc<str>,
}

impl MetaLog {
    /// The current leader. It may change at any time, so every append names its epoch.
    pub fn leadership(&self) -> Leadership {
        self.published.read_now(|state| state.leadership)
    }

    /// This node.
    pub fn node_id(&self) -> NodeId {
        self.config.local.id
    }

    /// The log start offset.
    pub fn log_start_offset(&self) -> Offset {
        self.published
            .read_now(|state| state.view.log_start_offset.offset())
    }

    /// Waits until this node leads.
    pub async fn until_leader(&self) -> Result<Leadership, Stopped> {
        self.published
            .wait(|state| {
                if state.has_ended() {
                    return Some(Err(Stopped));
                }
                state.leadership.is_self.then_some(Ok(state.leadership))
            })
            .await
    }

    /// Everything below this offset is committed. `None` until this process knows it. Never falls.
    pub fn high_watermark(&self) -> Option<HighWatermark> {
        self.published.read_now(|state| state.high_watermark)
    }

    /// Waits until the leader or its epoch differs from `known`.
    pub async fn until_leadership_changes(&self, known: Leadership) -> Result<(), Stopped> {
        self.published
            .wait(|state| {
                if state.has_ended() {
                    return Some(Err(Stopped));
                }
                (state.leadership != known).then_some(Ok(()))
            })
            .await
    }

    /// The newest high watermark that this node has heard of. Its own log may end earlier. A reader
    /// that reaches it has read everything that was committed at that time.
    pub fn known_high_watermark(&self) -> Option<HighWatermark> {
        self.published
            .read_now(|state| state.high_watermark.max(state.quorum.high_watermark))
    }

    /// The known endpoints of the leader.
    pub fn leader_endpoints(&self) -> Vec<Endpoint> {
        self.published
            .read_now(|state| state.quorum.leader_endpoints.clone())
    }

    /// The state of all replicas. `None` if this node does not lead.
    pub async fn describe(&self) -> Option<QuorumDescription> {
        let (reply, answer) = oneshot::channel();
        let message = Incoming::Describe { reply };
        self.incoming.send(message).await.ok()?;
        answer.await.ok()?
    }

    /// Whether this node leads and could add the voter `key`, as far as it can tell without
    /// contacting that node.
    pub(crate) async fn may_add(&self, key: ReplicaKey) -> Result<(), ErrorCode> {
        let (reply, answer) = oneshot::channel();
        let stopped = ErrorCode::NotLeaderOrFollower;
        let message = Incoming::MayAdd { key, reply };
        self.incoming.send(message).await.map_err(|_| stopped)?;
        answer.await.unwrap_or(Err(stopped))
    }

    /// Raises `kraft.version` and waits until the change is committed (KIP-853). The current level
    /// changes nothing.
    pub async fn upgrade(&self, kraft_version: i16) -> Result<(), ErrorCode> {
        let (reply, answer) = oneshot::channel();
        let stopped = ErrorCode::NotLeaderOrFollower;
        let message = Incoming::Upgrade {
            kraft_version,
            reply,
        };
        self.incoming.send(message).await.map_err(|_| stopped)?;

        let reply = answer.await.map_err(|_| stopped)?;
        match reply.response.error {
            ErrorCode::None => Ok(()),
            error => Err(error),
        }
    }

    /// The `kraft.version` in force here, committed or not.
    pub fn kraft_version(&self) -> i16 {
        self.published.read_now(|state| match &state.quorum.voters {
            Some(voters) => voters.kraft_version,
            None => 0,
        })
    }

    /// The voters in force here, committed or not. `None` until the log has started.
    pub fn voters(&self) -> Option<Voters> {
        self.published.read_now(|state| state.quorum.voters.clone())
    }

    /// Appends the records of one decision in `epoch`, atomically, and returns the offset of the
    /// last one. They are not yet durable or committed. Waits while too many bytes are uncommitted.
    /// Dropping the future does not cancel the append.
    pub async fn append(
        &self,
        epoch: LeaderEpoch,
        records: Vec<MetadataRecord>,
    ) -> Result<Offset, AppendError> {
        always!(!records.is_empty(), "an append needs at least one record");

        let values: Vec<Bytes> = records
            .iter()
            .map(batches::encode)
            .collect::<Result<_, _>>()?;
        let bytes = batches::size_max(&values);
        let max = self.config.batch_bytes_max;
        if bytes > max {
            return Err(AppendError::TooLarge { bytes, max });
        }

        let (reply, answer) = oneshot::channel();
        let append = Append {
            epoch,
            values,
            reply,
        };
        if self.appends.send(append).await.is_err() {
            return Err(self.not_leader(epoch));
        }

        match answer.await {
            Ok(answer) => answer,
            Err(_) => Err(self.not_leader(epoch)),
        }
    }

    /// Handles a request from another replica. The answer may wait until there is something to
    /// return. `None` if there will be no answer. Dropping the future does not cancel the request.
    pub async fn ask(&self, request: Request) -> Option<Reply> {
        let (reply, answer) = oneshot::channel();
        let message = Incoming::Request { request, reply };
        self.incoming.send(message).await.ok()?;
        answer.await.ok()
    }

    /// Waits until the record at `offset` is committed, that is, durable on a majority. If a later
    /// leader truncates the record, this never happens, so the caller must also watch the
    /// leadership.
    pub async fn committed_to(&self, offset: Offset) -> Result<(), Stopped> {
        self.published.committed(offset.next()).await
    }

    /// Subscribes to all committed records from `from`, in order, and to leadership changes.
    pub fn subscribe(&self, from: Offset) -> MetaSubscription {
        MetaSubscription::new(
            self.published.clone(),
            self.disk.clone(),
            self.directory.clone(),
            from,
            self.config.read_bytes_max,
        )
    }

    /// Whether a snapshot is due. The component that holds the committed state should call
    /// [`MetaLog::offer_snapshot`].
    pub fn is_snapshot_due(&self) -> bool {
        self.published.read_now(|state| state.snapshot_due)
    }

    /// Offers the committed state below `end`, which must not split a metadata transaction. The
    /// last record was appended at `newest`. Ignored unless a snapshot is due. A background task
    /// calls `records` and writes the file.
    pub fn offer_snapshot(
        &self,
        end: Offset,
        newest: Timestamp,
        records: impl FnOnce() -> Vec<MetadataRecord> + Send + 'static,
    ) {
        // If the driver is busy or stopped, a later offer serves as well.
        let _ = self.incoming.try_send(Incoming::Snapshot {
            end,
            newest,
            records: Box::new(records),
        });
    }

    /// The newest snapshot on this node's disk.
    pub fn newest_snapshot(&self) -> Option<SnapshotId> {
        self.published.read_now(|state| state.snapshot)
    }

    /// Adds the metrics of this node's part in the quorum.
    pub fn report_metrics(&self, report: &mut Report) {
        self.published.metrics.report(report);
    }

    /// Waits until the log fails, and returns the reason. The node must then stop and report it.
    /// Never ready after an orderly shutdown.
    pub async fn failed(&self) -> MetaLogError {
        self.published.wait(|state| state.failed.clone()).await
    }

    /// Rejects new appends, waits until earlier ones are durable, resigns, and closes the log.
    /// Returns the failure if there was one.
    pub async fn shutdown(&self) -> Result<(), MetaLogError> {
        self.inbox.report(|reports| reports.stop = true);
        self.published
            .wait(|state| match &state.failed {
                Some(cause) => Some(Err(cause.clone())),
                None => state.stopped.then_some(Ok(())),
            })
            .await
    }

    fn not_leader(&self, epoch: LeaderEpoch) -> AppendError {
        AppendError::NotLeader(NotLeader {
            asked: epoch,
            leadership: self.leadership(),
        })
    }
}
