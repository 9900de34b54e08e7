//! The events that a replica handles and the actions that it requests from its shell.

use milena_types::{HighWatermark, LeaderEpoch, LogEndOffset, Offset};

use crate::{
    ControlRecord, ElectionState, Endpoint, Fault, Leadership, LogEnd, Peer, Request, Response,
    SnapshotId, Voters,
};

/// An event for the replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    /// The shell is ready. The first event, sent once.
    Started,
    /// The time of [`React::next_deadline`] may have come.
    Timer,
    /// The election state of an [`Action::Persist`] is durable. Reported in the order of the
    /// requests. When several were requested, reporting the newest is enough.
    Persisted(ElectionState),
    /// Batches of one epoch were appended to the local log, durable or not. Fetched batches of
    /// several epochs are reported one epoch at a time.
    Appended {
        /// The first offset: the log end offset before the append.
        base: Offset,
        /// The log end offset now.
        end: LogEndOffset,
        /// The epoch of the batches.
        epoch: LeaderEpoch,
    },
    /// The local log is durable up to this offset.
    Synced(LogEndOffset),
    /// The fetched and appended batches hold this voter set. Reported directly after
    /// [`Event::Appended`], and only for fetched batches: a leader knows the voter sets that it
    /// appends.
    Voters(Voters),
    /// An [`Action::Truncate`] is done and durable.
    Truncated(LogEnd),
    /// The last chunk of an [`Action::StoreSnapshot`] is stored, and the snapshot has durably
    /// replaced the log.
    Installed {
        /// The snapshot.
        id: SnapshotId,
        /// The voter set of the snapshot; `None` under `kraft.version` 0.
        voters: Option<Voters>,
    },
    /// The last chunk arrived, but the stored snapshot is incomplete or corrupted. It was deleted,
    /// and the log is unchanged.
    NotInstalled(SnapshotId),
    /// This node took a snapshot of committed records, or deleted old snapshots and the start of
    /// its log.
    Snapshots {
        /// The oldest remaining snapshot.
        oldest: SnapshotId,
        /// The newest snapshot.
        newest: SnapshotId,
        /// The log start offset now.
        log_start: Offset,
    },
    /// Another replica sent a request. The core answers with [`Action::Answer`], possibly later,
    /// unless too many requests wait.
    Request {
        /// Identifies the request in the answer. The shell chooses it and never reuses it.
        token: u64,
        /// The request. The shell has already checked cluster id, topic and authorization.
        request: Request,
    },
    /// The controller raises `kraft.version`. Answered with [`Action::Answer`], like a change of
    /// the voter set.
    Upgrade {
        /// Identifies the request in the answer, as in [`Event::Request`].
        token: u64,
        /// The new level.
        kraft_version: i16,
    },
    /// A request of [`Action::Send`] was answered or failed: the connection broke, or the answer
    /// was invalid.
    Response {
        /// The correlation number of the request.
        correlation: u64,
        /// The answer; `None` when the request failed.
        response: Option<Response>,
    },
    /// The host refused the connection for an [`Action::Send`]. The peer's process has probably
    /// ended.
    Refused {
        /// The correlation number of the request.
        correlation: u64,
    },
    /// The node is about to stop: the replica resigns if it leads, and starts no more elections. It
    /// still answers requests and notifies the other voters.
    Resign,
}

/// What the shell must do, in order.
#[derive(Clone, PartialEq, Debug)]
pub enum Action {
    /// Make this state durable, then report [`Event::Persisted`]. Actions that depend on it come
    /// only after that.
    Persist(ElectionState),
    /// Append these records as one control batch of this epoch, and report [`Event::Appended`]
    /// before any other event.
    AppendControl {
        /// The leader's epoch.
        epoch: LeaderEpoch,
        /// At least one record.
        records: Vec<ControlRecord>,
    },
    /// Append the record batches of the response `correlation` unchanged, and report
    /// [`Event::Appended`] before any other event.
    AppendFetched {
        /// The correlation number of the response.
        correlation: u64,
        /// The first offset: the log end offset.
        base: Offset,
        /// The offset after the last record.
        end: Offset,
    },
    /// Durably truncate the log to `to`, and report [`Event::Truncated`] before any other event.
    Truncate {
        /// The new log end offset, never below the high watermark.
        to: Offset,
    },
    /// Store the snapshot chunk of the response `correlation`. After the last chunk the snapshot
    /// replaces the whole log: report [`Event::Installed`] or [`Event::NotInstalled`] before any
    /// other event.
    StoreSnapshot {
        /// The correlation number of the response.
        correlation: u64,
        /// The snapshot.
        id: SnapshotId,
        /// The position of the chunk in the snapshot. A chunk at 0 starts over: discard earlier
        /// chunks of this snapshot.
        position: u64,
        /// Whether this is the last chunk.
        is_last: bool,
    },
    /// Send this request once and report [`Event::Response`]. Sending may fail.
    Send {
        /// The receiver.
        to: Peer,
        /// Its endpoints, in order of preference.
        endpoints: Vec<Endpoint>,
        /// Identifies the request in the response.
        correlation: u64,
        /// The request.
        request: Request,
    },
    /// Answer a request. The shell fills in the records of a fetch and the bytes and size of a
    /// snapshot. If it does not have the snapshot, it answers `SNAPSHOT_NOT_FOUND`.
    Answer {
        /// The request.
        token: u64,
        /// The answer.
        response: Response,
    },
    /// The leadership changed. Once `is_self` is set, records may be appended in its epoch.
    LeadershipChanged {
        /// The new leadership.
        leadership: Leadership,
        /// When this node leads: the start offset of its epoch. Consumers of the committed records
        /// learn about the leadership only after they have passed this offset, so that a new leader
        /// has processed all earlier records (KIP-595).
        epoch_start: Option<Offset>,
    },
    /// Everything below this offset is committed and durable here. Never falls.
    Commit(HighWatermark),
    /// Log this error: another replica violated the protocol. Its message changed nothing.
    ReportFault(Fault),
}
