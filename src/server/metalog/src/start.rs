//! Startup: reads the election state, the voters and the log, and checks whether this node may take
//! part in the quorum. Only then does it change anything: it recovers the log and starts the tasks.

use std::sync::Arc;

use milena_log::{Committer, Log, LogError, LogView, RecoveryPoints, Retention};
use milena_probe::sometimes;
use milena_quorum::{
    EpochStarts, LogEnd, Quorum, Setup, SnapshotId, Voter, VoterSet, Voters, VotersOrigin,
};
use milena_runtime::{Disk, Lane, Runtime, io, sync};
use milena_types::{LeaderEpoch, Offset};

use crate::config::{APPENDS_WAITING_MAX, INCOMING_WAITING_MAX};
use crate::driver::inbox::Inbox;
use crate::driver::messages::Messages;
use crate::driver::quorum_state_writer::QuorumStateWriter;
use crate::driver::snapshots::{Snapshots, restart_log_at};
use crate::driver::{Driver, Uncommitted};
use crate::foreign::OwnLog;
use crate::peers::Peers;
use crate::published::Published;
use crate::snapshot;
use crate::snapshot::policy::{SnapshotTrigger, StoredSnapshot};
use crate::{MetaLog, MetaLogConfig, MetaLogError, log_reader, names, quorum_state, space};

impl MetaLog {
    /// Recovers the metadata log on `disk` and starts a sole voter. `points` are the recovery
    /// points of the log directory, shared with any data logs in it. `committer` must belong to the
    /// metadata log alone and run on [`Lane::Control`]. Use [`MetaLog::until_leader`] to wait for
    /// leadership.
    pub async fn start(
        rt: &Runtime,
        disk: &Arc<dyn Disk>,
        points: &RecoveryPoints,
        committer: Committer,
        config: MetaLogConfig,
    ) -> Result<MetaLog, MetaLogError> {
        let checked = MetaLog::check(rt, disk, points, config, None).await?;
        checked.start(rt, committer).await
    }

    /// The first half of a start, which changes nothing on `disk`. With `peers`, this node is one
    /// of several voters, or an observer.
    pub async fn check(
        rt: &Runtime,
        disk: &Arc<dyn Disk>,
        points: &RecoveryPoints,
        mut config: MetaLogConfig,
        peers: Option<Peers>,
    ) -> Result<CheckedLog, MetaLogError> {
        // Log segments are deleted only when a snapshot covers them.
        config.log.retention = Retention {
            delete: false,
            ms: -1,
            bytes: -1,
        };

        let configured = peers
            .as_ref()
            .map(|peers| configured_voters(&peers.configured));
        let found = inspect(disk, points, &config, configured.transpose()?).await?;
        let setup = match &peers {
            Some(peers) => with_peers(found.setup, peers),
            None => {
                found.setup.check_alone()?;
                found.setup
            }
        };

        if let Some(peers) = &peers {
            let quorum = Quorum::new(setup.clone());
            let has_records = quorum.log_end().end > Offset::ZERO;
            let own = OwnLog {
                port: peers.port.clone(),
                directory: disk.path().to_owned(),
                epoch: quorum.epoch(),
                end: quorum.log_end().end,
                view: found.view.map(Arc::new),
                snapshot: found.files.snapshots.last().map(|snapshot| snapshot.id),
                is_founder: !has_records && quorum.is_voter() && quorum.voters().set.count() == 1,
            };

            if has_records || own.is_founder {
                let has_leader = own.find_leader(rt, peers).await?;
                if !has_leader && lacks_voters(&quorum, peers) {
                    return Err(MetaLogError::FixedVoters {
                        directory: own.directory,
                    });
                }
            }
        }

        Ok(CheckedLog {
            disk: disk.clone(),
            points: points.clone(),
            config,
            peers,
            setup,
            files: found.files,
        })
    }
}

/// A metadata log with which this node may take part in the quorum.
pub struct CheckedLog {
    disk: Arc<dyn Disk>,
    points: RecoveryPoints,
    config: MetaLogConfig,
    peers: Option<Peers>,
    setup: Setup,
    files: Files,
}

impl CheckedLog {
    /// Recovers the log and starts its tasks. [`MetaLog::start`] describes `committer`.
    pub async fn start(self, rt: &Runtime, committer: Committer) -> Result<MetaLog, MetaLogError> {
        let CheckedLog {
            ref disk,
            ref points,
            config,
            peers,
            mut setup,
            files,
        } = self;

        if peers.is_some() {
            // Drawing this earlier would change who wins the first election in saved scenarios.
            setup.seed = rt.entropy.next_u64();
            make_directory(disk).await?;
        }
        let quorum = Quorum::new(setup);

        // Recovery refuses a log that ends below its recovery point. That protects what a quorum
        // has counted on. A node without a controller's endpoints cannot vote, and fetches the rest.
        let is_only_broker = peers
            .as_ref()
            .is_some_and(|peers| peers.endpoints.is_empty());
        if files.has_only_snapshots && is_only_broker {
            let what = "resetting the recovery point";
            let lowered = points.lower(names::DIR, Offset::ZERO).await;
            lowered.map_err(|error| MetaLogError::io(disk.path(), what, &error))?;
        }

        let mut log = open(rt, disk, points, &config).await?;
        let failed = |what: &str, error: LogError| MetaLogError::log(disk.path(), what, &error);
        if let Some(end) = files.restart_at {
            restart_at_snapshot(rt, points, &mut log, end)
                .await
                .map_err(|error| failed("moving the log to the end of a snapshot", error))?;
        }

        check_end(&log, quorum.log_end()).map_err(|error| failed("reading the log", error))?;
        if let Err(error) = snapshot::files::remove(disk, &files.obsolete).await {
            tracing::warn!(
                %error,
                "unfinished or obsolete metadata snapshots could not be deleted; the next start \
                 tries again"
            );
        }

        let trigger = SnapshotTrigger::new(files.bytes_since, rt.now().monotonic);
        let snapshots = Snapshots::new(files.snapshots, files.voters, trigger);
        let published = Arc::new(Published::new(
            rt,
            quorum.leadership(),
            log.view(),
            snapshots.newest(),
        ));

        let inbox = Inbox::new(rt);
        let (appends_sender, appends) = sync::mpsc::channel(APPENDS_WAITING_MAX);
        let (incoming_sender, incoming) = sync::mpsc::channel(INCOMING_WAITING_MAX);
        let driver = Driver {
            rt: rt.clone(),
            directory: disk.path().to_owned(),
            config: config.clone(),
            expects_voters: peers
                .as_ref()
                .is_some_and(|peers| lacks_voters(&quorum, peers)),
            quorum,
            log,
            committer,
            quorum_state: QuorumStateWriter::start(
                rt,
                disk.clone(),
                points.reserve().clone(),
                inbox.clone(),
            ),
            reserve: points.reserve().clone(),
            inbox: inbox.clone(),
            appends,
            messages: Messages::new(rt, peers, incoming_sender.clone()),
            incoming,
            published: published.clone(),
            disk: disk.clone(),
            points: points.clone(),
            snapshots,
            uncommitted: Uncommitted::default(),
            next_search: None,
        };
        rt.spawn(Lane::Control, "metalog", driver.run());

        Ok(MetaLog {
            published,
            appends: appends_sender,
            incoming: incoming_sender,
            inbox,
            config: Arc::new(config),
            disk: disk.clone(),
            directory: disk.path().into(),
        })
    }
}

/// Whether this node wants to join voters that its records do not name. Either the quorum has fixed
/// voters, or this log ends before they became changeable. Only a leader's log can tell.
fn lacks_voters(quorum: &Quorum, peers: &Peers) -> bool {
    peers.auto_join && quorum.log_end().end > Offset::ZERO && quorum.voters().set.count() == 0
}

/// What startup found on the disk.
pub(crate) struct DiskState {
    pub(crate) setup: Setup,
    /// The log before its recovery.
    pub(crate) view: Option<LogView>,
    files: Files,
}

/// What recovery needs to know about the snapshots and the log.
struct Files {
    /// The valid snapshots, oldest first.
    snapshots: Vec<StoredSnapshot>,
    /// Whether there is a snapshot, and no segment.
    has_only_snapshots: bool,
    /// Snapshot files to delete.
    obsolete: Vec<String>,
    /// Set when the log ends before its newest snapshot: it must restart at this offset.
    restart_at: Option<Offset>,
    /// All voter sets since the newest snapshot.
    voters: Vec<Voters>,
    /// The size of the log after the newest snapshot.
    bytes_since: u64,
}

/// Reads the disk and changes nothing, so that a disk that is mounted in the wrong place or belongs
/// to another quorum stays as it is.
pub(crate) async fn inspect(
    disk: &Arc<dyn Disk>,
    points: &RecoveryPoints,
    config: &MetaLogConfig,
    configured: Option<Voters>,
) -> Result<DiskState, MetaLogError> {
    let directory = disk.path().to_owned();

    match disk.list(names::DIR).await {
        Ok(_) => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            // Without any log, fixed voters would found an empty cluster.
            if disk.list(names::RECOVERED_DIR).await.is_ok() {
                return Err(MetaLogError::HalfReplaced { directory });
            }

            // Like Kafka's formatter, ours creates no metadata log directory when it names no
            // voters.
            let Some(voters) = configured else {
                return Err(MetaLogError::NotFormatted { directory });
            };

            return Ok(DiskState {
                setup: Setup::new(config.local, voters.clone()),
                view: None,
                files: Files {
                    snapshots: Vec::new(),
                    has_only_snapshots: false,
                    obsolete: Vec::new(),
                    restart_at: None,
                    voters: vec![voters],
                    bytes_since: 0,
                },
            });
        }
        Err(error) => {
            let what = "listing `__cluster_metadata-0`";
            return Err(MetaLogError::io(&directory, what, &error));
        }
    }

    let saved = quorum_state::read(disk).await?;
    let (ids, unfinished) = snapshot::files::list(disk)
        .await
        .map_err(|error| MetaLogError::io(&directory, "reading the snapshots", &error))?;

    // The log can have gigabytes, and this node needs only the records after its newest snapshot.
    let stored_start = points.log_starts().get(names::DIR).unwrap_or(Offset::ZERO);
    let snapshot_end = ids.last().map_or(Offset::ZERO, |id| id.end);
    let trusted = stored_start..snapshot_end.min(points.get(names::DIR));
    let view = Log::inspect(disk, names::DIR, config.log, trusted)
        .await
        .map_err(|error| MetaLogError::log(&directory, "reading the log", &error))?;

    let segments_start = view
        .as_ref()
        .map_or(Offset::ZERO, |view| view.log_start_offset.offset());
    let start = stored_start.max(segments_start);

    let ValidSnapshots {
        mut snapshots,
        mut obsolete,
        voters: snapshot_voters,
    } = valid_snapshots(disk, ids, start).await?;
    obsolete.extend(unfinished);

    let newest = snapshots.last().map(|snapshot| snapshot.id);
    let mut log = log_end(view.as_ref(), start, &snapshots);

    // After a crash, the log may end before a snapshot that the leader sent (KIP-630). That
    // snapshot then replaces the log, so nothing in the log counts.
    let ahead = newest.filter(|id| (id.epoch, id.end) > (log.epoch, log.end));

    let before = match snapshot_voters {
        Some(voters) => Some(voters),
        None => log_reader::bootstrap_voters(disk).await?.or(configured),
    };
    let log_to_read = if ahead.is_some() { None } else { view.as_ref() };
    let from = newest.map_or(start, |id| id.end);
    let history = log_reader::voters(disk, log_to_read, from, config.read_bytes_max, before);
    let (voters, bytes_since) = history.await?;

    let mut epochs = epochs(view.as_ref(), start, log.end);
    let mut log_start = start;
    if let Some(id) = ahead {
        log = LogEnd {
            end: id.end,
            epoch: id.epoch,
        };
        epochs = EpochStarts::default();
        log_start = id.end;

        // A leader takes the epoch before its log start from its oldest snapshot. With an older
        // one, it would send the newest again and again to a follower that has it.
        for older in snapshots.drain(..snapshots.len() - 1) {
            obsolete.push(names::checkpoint(older.id.end, older.id.epoch));
        }
    }

    let mut earlier_voters = voters.clone();
    let Some(newest_voters) = earlier_voters.pop() else {
        return Err(MetaLogError::NotFormatted { directory });
    };

    let oldest = snapshots.first().map(|snapshot| snapshot.id);
    let setup = Setup {
        saved,
        log,
        log_start,
        epochs,
        earlier_voters,
        snapshots: oldest.zip(newest),
        ..Setup::new(config.local, newest_voters)
    };

    let has_only_snapshots = view.is_none() && newest.is_some();
    Ok(DiskState {
        setup,
        view,
        files: Files {
            snapshots,
            has_only_snapshots,
            obsolete,
            restart_at: ahead.map(|id| id.end),
            voters,
            bytes_since,
        },
    })
}

/// The snapshots with which a node starts.
struct ValidSnapshots {
    /// Oldest first.
    snapshots: Vec<StoredSnapshot>,
    /// Snapshot files to delete.
    obsolete: Vec<String>,
    /// The voter set in the newest snapshot.
    voters: Option<Voters>,
}

/// The valid snapshots among `ids` that end at or after `start`, the start of the log. A corrupted
/// snapshot is skipped when an older one and the log hold the same records.
async fn valid_snapshots(
    disk: &Arc<dyn Disk>,
    ids: Vec<SnapshotId>,
    start: Offset,
) -> Result<ValidSnapshots, MetaLogError> {
    let failed = |error: io::Error| MetaLogError::io(disk.path(), "reading the snapshots", &error);
    let mut obsolete = Vec::new();
    let mut snapshots: Vec<StoredSnapshot> = Vec::new();
    let mut voters: Option<Voters> = None;
    for id in ids.into_iter().rev() {
        let path = names::checkpoint(id.end, id.epoch);
        if id.end < start {
            obsolete.push(path);
            continue;
        }

        // Of the older snapshots, retention needs only the size and the age.
        if !snapshots.is_empty()
            && let Some(older) = snapshot::files::describe(disk, id).await.map_err(failed)?
        {
            snapshots.push(older);
            continue;
        }

        let read = snapshot::files::read(disk, &path, id).await;
        match read.map_err(failed)? {
            Ok((snapshot, contents)) => {
                // The snapshots are read newest first.
                if snapshots.is_empty() {
                    voters = contents.voters;
                }
                snapshots.push(snapshot);
            }
            Err(reason) => {
                sometimes!("metalog: a corrupted snapshot was skipped");
                tracing::error!(
                    path,
                    reason,
                    "a metadata snapshot is corrupted and is skipped"
                );
            }
        }
    }

    if start > Offset::ZERO && snapshots.is_empty() {
        let reason = "the log starts there, and no snapshot of the earlier records can be read";
        return Err(MetaLogError::damaged(disk.path(), start.get(), reason));
    }

    snapshots.reverse();
    Ok(ValidSnapshots {
        snapshots,
        obsolete,
        voters,
    })
}

/// The voters when the disk names none: the configured ones, or an unknown set for a node that will
/// join a quorum.
pub(crate) fn configured_voters(configured: &[Voter]) -> Result<Voters, MetaLogError> {
    let set = if configured.is_empty() {
        VoterSet::unknown()
    } else {
        VoterSet::new(configured.to_vec())?
    };
    Ok(Voters {
        set,
        kraft_version: 0,
        origin: VotersOrigin::Bootstrap,
    })
}

/// Creates the directory of the log if formatting did not.
pub(crate) async fn make_directory(disk: &Arc<dyn Disk>) -> Result<(), MetaLogError> {
    let failed = |error| MetaLogError::io(disk.path(), "creating `__cluster_metadata-0`", &error);
    match disk.create_dir(names::DIR).await {
        Ok(()) => disk.sync_dir("").await.map_err(failed),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(failed(error)),
    }
}

fn with_peers(setup: Setup, peers: &Peers) -> Setup {
    Setup {
        endpoints: peers.endpoints.clone(),
        bootstrap: peers.bootstrap.clone(),
        timeouts: peers.timeouts,
        auto_join: peers.auto_join,
        ..setup
    }
}

/// Moves the log to `end`, the end of its snapshot. A crash came after that snapshot of the leader
/// was stored and before the log was moved.
async fn restart_at_snapshot(
    rt: &Runtime,
    points: &RecoveryPoints,
    log: &mut Log,
    end: Offset,
) -> Result<(), LogError> {
    sometimes!("metalog: a start moved the log to the end of its snapshot");
    loop {
        match restart_log_at(log, end).await {
            Err(LogError::NoSpace { .. }) => space::make_room(rt, points.reserve()).await,
            restarted => return restarted,
        }
    }
}

/// Rejects a log that recovery opened with another end than `expected`. A corrupted batch in the
/// synced part of the log keeps its offsets, and the node must not run with some metadata records
/// missing.
fn check_end(log: &Log, expected: LogEnd) -> Result<(), LogError> {
    let view = log.view();
    let end = view.log_end_offset.offset();

    // A log without batches ends in the epoch of its snapshot.
    let has_batches = view.log_start_offset.offset() < end;
    let epoch = match view.latest_epoch() {
        Some(epoch) if has_batches => epoch,
        _ => expected.epoch,
    };
    let opened = LogEnd { end, epoch };
    if opened == expected {
        return Ok(());
    }

    if opened.end < expected.end {
        // The kernel may serve pages whose write failed until it drops them. Those records were
        // never on the disk.
        let error = io::Error::other(
            "the end of the log has disappeared since the last read: the disk did not store it",
        );
        return Err(LogError::Io {
            dir: names::DIR.to_owned(),
            what: "opening it failed",
            error,
        });
    }

    Err(LogError::Damaged {
        dir: names::DIR.to_owned(),
        offset: expected.end,
        recovery_point: opened.end,
        reason: "the batch there cannot be read".to_owned(),
    })
}

/// The epochs that have records between `start` and `end`.
fn epochs(view: Option<&LogView>, start: Offset, end: Offset) -> EpochStarts {
    let mut known = view.map(|view| view.epochs().clone()).unwrap_or_default();
    known.truncate_from_start(start);

    // Without batches, the snapshot is the only source of epochs.
    known.truncate_from_end(end);
    EpochStarts::new(
        known
            .entries()
            .iter()
            .map(|entry| (entry.epoch, entry.start)),
    )
}

/// The end of a log that starts at `start`: the end of its snapshot or of its last batch. Batches
/// below the start do not count.
fn log_end(view: Option<&LogView>, start: Offset, snapshots: &[StoredSnapshot]) -> LogEnd {
    let end = view
        .map_or(Offset::ZERO, |view| view.log_end_offset.offset())
        .max(start);

    if let Some(snapshot) = snapshots.iter().find(|snapshot| snapshot.id.end == end) {
        return LogEnd {
            end,
            epoch: snapshot.id.epoch,
        };
    }

    let epoch = match view {
        Some(view) if view.log_end_offset.offset() == end => view.latest_epoch(),
        _ => None,
    };
    LogEnd {
        end,
        epoch: epoch.unwrap_or(LeaderEpoch(0)),
    }
}

/// Recovers the log, or creates it in a directory that was only formatted. A full disk must not
/// prevent a start: recovery writes little, can be repeated, and may use the reserve.
async fn open(
    rt: &Runtime,
    disk: &Arc<dyn Disk>,
    points: &RecoveryPoints,
    config: &MetaLogConfig,
) -> Result<Log, MetaLogError> {
    loop {
        match recover(rt, disk, points, config).await {
            Ok(log) => return Ok(log),
            Err((_, LogError::Io { error, .. })) if milena_log::is_no_space(&error) => {
                sometimes!("metalog: a start met a full disk");
                tracing::warn!(
                    directory = disk.path(),
                    "the disk is full: the metadata log needs some free space to start"
                );
                space::make_room(rt, points.reserve()).await;
            }
            Err((what, error)) => return Err(MetaLogError::log(disk.path(), what, &error)),
        }
    }
}

/// One attempt of [`open`]. The error comes with the step that failed.
async fn recover(
    rt: &Runtime,
    disk: &Arc<dyn Disk>,
    points: &RecoveryPoints,
    config: &MetaLogConfig,
) -> Result<Log, (&'static str, LogError)> {
    match Log::open_with(disk, points, names::DIR, config.log, rt.now().wall).await {
        Ok((log, report)) => {
            milena_probe::always!(log.violation().is_none(), "a node needs its metadata log");
            tracing::info!(?report, end = %log.log_end_offset(), "metadata log recovered");
            Ok(log)
        }
        Err(LogError::Incomplete { .. }) => {
            Log::create_with(disk, points, names::DIR, names::TOPIC_ID, config.log)
                .await
                .map_err(|error| ("creating the log", error))
        }
        Err(error) => Err(("recovering the log", error)),
    }
}
