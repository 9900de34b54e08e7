//! The broker's part in sidelining sick replicas: it gathers the symptoms for each heartbeat, and
//! follows the controller's verdict. The rule is in `sickness` of `milena-metadata`. Only the
//! probes wait for a disk or a peer.

mod disk_watch;
mod handovers;
pub(crate) mod peer_probes;
mod progress;

use std::sync::Arc;
use std::time::Duration;

use milena_history::EventKind;
use milena_metadata::{BrokerCondition, Sickness, Sidelined, Symptoms, Verdict};
use milena_metrics::{Metric, Report};
use milena_probe::audit;
use milena_rpc::ConnectionInfo;
use milena_runtime::{Lane, Meter, Runtime, Shared};
use milena_types::{Instant, LeaderEpoch, NodeId, Uuid};

use crate::broker_config::BrokerConfig;
use crate::log_directories::LogDirectories;
use crate::metadata_view::MetadataView;
use crate::partition::holds::Holds;
use crate::recorder::Recorder;
use crate::registration::Registration;
use disk_watch::DiskWatch;
use handovers::Handovers;
use peer_probes::PeerProbes;
use progress::Progress;

/// On a sick disk, metadata that has not arrived within this time will not come soon.
const METADATA_DELAY_MAX: Duration = Duration::from_secs(1);
/// Only a connection this new gets answers from metadata that is stuck. A tool that connects and asks
/// once would fail without them. A client that asks later has found that its leaders are wrong.
const NEW_CONNECTION: Duration = Duration::from_millis(500);

const READMITTED: &str = "is no longer sidelined";
const KEEPS_LEADING: &str = "it keeps leading where no follower gets the records that it has \
                             taken with acks=1 or acks=0, and a stop loses them";

const SIDELINED: Metric = Metric::gauge(
    "milena_broker_sidelined",
    "Whether replicas of this broker are kept out of their ISRs, since it or a disk is sick.",
);
const DELAY: Metric = Metric::gauge(
    "milena_disk_probe_seconds",
    "How long the reads, writes or syncs of a disk keep taking; a single long one does not count.",
);

/// Watches this broker's disks, threads and peers.
pub(crate) struct SicknessWatch {
    runtime: Runtime,
    config: Arc<BrokerConfig>,
    metadata: MetadataView,
    recorder: Recorder,
    directories: LogDirectories,
    /// Empty if `milena.replica.sick.time.ms` turns the reports off.
    disks: Vec<DiskWatch>,
    /// The waits of empty tasks for the data lane.
    lane_tasks: Meter,
    /// `None` if the reports are off.
    lane: Option<Shared<Progress>>,
    pub(crate) peers: PeerProbes,
    handovers: Handovers,
    /// What the history was last told about this broker.
    recorded: Shared<String>,
    /// A metadata offset of the controller, and when this broker heard of it.
    awaited: Shared<Option<(i64, Instant)>>,
}

impl SicknessWatch {
    pub(crate) fn new(
        runtime: &Runtime,
        config: &Arc<BrokerConfig>,
        directories: &LogDirectories,
        metadata: &MetadataView,
        recorder: &Recorder,
        holds: &Arc<Holds>,
    ) -> SicknessWatch {
        let sick_time = config.server.replication.sick_time;
        let mut disks = Vec::new();
        if let Some(sick_time) = sick_time {
            for directory in directories.all() {
                disks.extend(DiskWatch::new(runtime, directory, sick_time));
            }
        }

        let clock = runtime.clock.clone();
        SicknessWatch {
            runtime: runtime.clone(),
            config: config.clone(),
            metadata: metadata.clone(),
            recorder: recorder.clone(),
            directories: directories.clone(),
            disks,
            lane_tasks: Meter::new(move || clock.now()),
            lane: sick_time.map(|sick_time| runtime.shared(Progress::new(sick_time))),
            peers: PeerProbes::new(runtime, config, metadata),
            handovers: Handovers::new(runtime, holds),
            recorded: runtime.shared(READMITTED.to_owned()),
            awaited: runtime.shared(None),
        }
    }

    /// Starts the probes of the disks.
    pub(crate) fn start(&self, registration: &Registration) {
        for disk in &self.disks {
            disk.clone()
                .start(self.metadata.clone(), registration.clone());
        }
    }

    /// What the next heartbeat reports. `None` if reports are off, or there is no other broker.
    pub(crate) async fn symptoms(&self) -> Option<Symptoms> {
        let lane = self.lane.as_ref()?;
        self.disks.iter().for_each(DiskWatch::read_meters);
        let is_alone = self.metadata.snapshot_now().image.brokers().count() < 2;
        if is_alone {
            return None;
        }

        let defaults = &self.config.server.topic_defaults;
        let mut symptoms = Symptoms {
            is_blocked: self.is_blocked(lane).await,
            unreachable: self.peers.unreachable(),
            min_insync_replicas: defaults.min_insync_replicas.try_into().unwrap_or(1),
            acknowledges_alone: Some(true),
            ..Symptoms::default()
        };
        for watch in &self.disks {
            let role = watch.directory.role();
            let disk = watch.symptoms();
            if role.metadata && (disk.is_hung || disk.is_full) {
                symptoms.is_metadata_disk_sick = true;
                symptoms.misses_metadata = self.is_metadata_late();
            }
            if role.partitions && !watch.directory.has_failed() {
                symptoms.disks.push(disk);
            }
        }

        let snapshot = self.metadata.snapshot_now();
        symptoms.handovers = self.handovers.advance(&snapshot, self.runtime.clock.now());
        Some(symptoms)
    }

    /// Follows the controller's answer to a heartbeat.
    pub(crate) async fn follow(&self, verdict: Verdict) {
        audit!(&verdict, ());
        let sick = [&verdict.sidelined[..], &verdict.restarting[..]].concat();
        let own = cases_of(self.config.server.node_id, &sick);
        let is_confirmed = own
            .iter()
            .any(|case| case.sickness == Sickness::MissesMetadata);
        let is_stuck = is_confirmed && self.is_metadata_late();
        self.metadata.publish_sickness(sick, is_stuck);

        let ids = own.iter().filter_map(|case| case.directory.map(Uuid));
        let ids = ids.collect();
        self.directories.sidelined.with(|sick| *sick = ids).await;

        let applied = self.metadata.offset().get();
        self.awaited
            .with(|awaited| {
                if awaited.is_none_or(|(offset, _)| offset <= applied) {
                    *awaited = Some((verdict.metadata_offset, self.runtime.clock.now()));
                }
            })
            .await;

        let snapshot = self.metadata.snapshot_now();
        for claim in &verdict.deposed {
            if let Some(partition) = snapshot.open_partition(claim.id()) {
                partition.depose(LeaderEpoch(claim.epoch)).await;
            }
        }

        self.handovers
            .follow(&verdict, &snapshot, self.runtime.clock.now());
        self.record(&own);
    }

    pub(crate) fn keeps_lone_records(&self) -> bool {
        self.handovers.is_any_stuck(self.runtime.clock.now())
    }

    /// Whether the client that asks for leaders or coordinators must ask another broker.
    pub(crate) fn sends_away(&self, connection: &ConnectionInfo) -> bool {
        if !self.metadata.is_stuck() {
            return false;
        }

        // Our own client always tries another one, and its tools must not take an old ISR for true.
        let software = connection.software.get();
        let is_ours = software.is_some_and(|software| software.name == "milena");
        is_ours || self.runtime.clock.now().since(connection.opened_at) > NEW_CONNECTION
    }

    pub(crate) fn report_metrics(&self, report: &mut Report) {
        let own = cases_of(self.config.server.node_id, &self.metadata.sidelined());
        report.add(&SIDELINED, &[], !own.is_empty());

        let watches = self.disks.iter();
        for watch in watches.filter(|watch| !watch.directory.has_failed()) {
            let labels = [("directory", watch.directory.disk().path())];
            let delay = Duration::from_millis(watch.symptoms().delay_ms);
            report.add(&DELAY, &labels, delay.as_secs_f64());
        }
    }

    /// What tools are told about each broker.
    pub(crate) fn conditions(&self) -> Vec<BrokerCondition> {
        let snapshot = self.metadata.snapshot_now();
        let sidelined = self.metadata.sidelined();

        let mut conditions = Vec::new();
        for broker in snapshot.image.brokers() {
            let own = cases_of(broker.id, &sidelined);
            let sicknesses = own.iter().map(|case| case.sickness);
            conditions.push(BrokerCondition {
                broker: broker.id.get(),
                is_cordoned: snapshot.image.is_cordoned(broker.id) || !broker.takes_partitions(),
                sickness: sicknesses.min_by_key(|sickness| *sickness == Sickness::Recovering),
            });
        }
        conditions
    }

    /// Whether the data lane starts no tasks. Peers notice that only if they fetch from this broker.
    async fn is_blocked(&self, lane: &Shared<Progress>) -> bool {
        let reading = self.lane_tasks.take();
        if reading.stalled.is_zero() {
            let wait = self.lane_tasks.begin(0);
            self.runtime
                .spawn(Lane::Data, "lane-probe", async move { drop(wait) });
        }

        lane.with(|lane| {
            lane.add(reading, self.runtime.clock.now());
            lane.is_hung()
        })
        .await
    }

    fn is_metadata_late(&self) -> bool {
        let Some((offset, since)) = self.awaited.with_now(|awaited| *awaited) else {
            return false;
        };
        let waited = self.runtime.clock.now().since(since);
        self.metadata.offset().get() < offset && waited >= METADATA_DELAY_MAX
    }

    /// Tells the log and `milena doctor` what is sidelined of this broker now, if that has changed.
    fn record(&self, own: &[Sidelined]) {
        let mut reasons = Vec::new();
        for sidelined in own {
            let mut directories = self.disks.iter().map(|watch| &watch.directory);
            let directory = directories.find(|known| Some(known.id().0) == sidelined.directory);
            let path = directory.map_or("a former directory", |known| known.disk().path());
            reasons.push(sidelined.sickness.describe(path));
        }
        reasons.dedup();

        let cause = format!("is sidelined because {}", reasons.join(", and "));
        let (kind, what) = match (own, self.keeps_lone_records()) {
            ([], _) => (EventKind::Readmitted, READMITTED.to_owned()),
            (_, false) => (EventKind::Sidelined, cause),
            (_, true) => (EventKind::Sidelined, format!("{cause}; {KEEPS_LEADING}")),
        };

        let replace = |recorded: &mut String| std::mem::replace(recorded, what.clone());
        if self.recorded.with_now(replace) != what {
            tracing::warn!("this broker {what}");
            self.recorder.record_own(kind, None, &what);
        }
    }
}

fn cases_of(broker: NodeId, all: &[Sidelined]) -> Vec<Sidelined> {
    let own = all.iter().filter(|case| case.broker == broker.get());
    own.copied().collect()
}
