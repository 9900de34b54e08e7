//! Measures the decisions of the active controller for a cluster of 100 brokers and 200,000
//! partitions with three replicas, without network or disk: `cargo bench -p milena-metadata --bench
//! hundred_brokers [-- PARTITIONS]`. Each line is a single run. The benchmark asserts no time.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::disallowed_macros,
    reason = "a benchmark measures real time and prints the results"
)]

use std::sync::Arc;
use std::time::{Duration, Instant as Clock};

use milena_machine::{Decide, Now};
use milena_metadata::{
    Image, Metadata, NoRules, Quorum, Reply, Request, RequestInput, Settings, initial_levels,
    supported_features,
};
use milena_types::{Instant, NodeId, Offset, Timestamp, Uuid};
use milena_wire::Str;
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::messages::broker_registration_request::{
    BrokerRegistrationRequest, Feature, Listener,
};
use milena_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use milena_wire::metadata_record::MetadataRecord;

const BROKERS: i32 = 100;
const RACKS: i32 = 10;
const PARTITIONS: usize = 200_000;
/// Partitions per topic.
const EACH: usize = 1_000;
const SESSION: Duration = Duration::from_secs(9);

/// The controller and the size of its last decision.
struct Controller {
    core: Metadata,
    now: Instant,
    incarnations: u64,
    /// The number of records in the last decision, and their size.
    records: usize,
    bytes: usize,
}

impl Controller {
    fn new() -> Controller {
        let settings = Settings {
            cluster_id: "AAAAAAAAAAAAAAAAAAAABQ".to_owned(),
            session_timeout: SESSION,
            default_partitions: 1,
            default_replication_factor: 3,
            min_insync_replicas: 2,
            unclean_leader_election: false,
            unclean_election_interval: Duration::from_secs(300),
            balance_interval: None,
            no_op_interval: None,
            initial_levels: initial_levels(),
            delete_topics: true,
            rules: Arc::new(NoRules),
            security: Default::default(),
        };

        let core = Metadata::new(settings, Image::new());
        let mut controller = Controller {
            core,
            now: Instant(1),
            incarnations: 0,
            records: 0,
            bytes: 0,
        };
        let outcome = controller.core.activate(controller.time());
        controller.apply(&outcome.records);
        controller
    }

    fn time(&self) -> Now {
        Now {
            monotonic: self.now,
            wall: Timestamp(0),
        }
    }

    fn apply(&mut self, records: &[MetadataRecord]) {
        let base = self.core.image().next_offset();
        self.core.apply_batch(records, base);
        self.records = records.len();
        self.bytes = size(records);
    }

    fn ask(&mut self, request: Request) -> Reply {
        self.incarnations += 1;
        let entropy = (0..request.entropy_needed())
            .map(|index| self.incarnations << 32 | index as u64)
            .collect();
        let quorum = Some(Quorum {
            kraft_version: 1,
            unready: Vec::new(),
            own: NodeId(1000),
            others: Vec::new(),
        });

        let mut outcome = self.core.decide(
            1,
            RequestInput {
                request,
                requester: None,
                entropy,
                quorum,
            },
            self.time(),
        );
        self.apply(&outcome.records);
        outcome
            .replies
            .pop()
            .expect("each request is answered at once")
            .1
    }

    fn register(&mut self, broker: i32) {
        self.incarnations += 1;
        let features = supported_features().iter().map(|(name, levels)| Feature {
            name: Str::copy_from(name),
            min_supported_version: *levels.start(),
            max_supported_version: *levels.end(),
            ..Default::default()
        });
        let listener = Listener {
            name: Str::from("PLAINTEXT"),
            host: Str::from(format!("broker-{broker}")),
            port: 9092,
            ..Default::default()
        };

        let request = BrokerRegistrationRequest {
            broker_id: broker,
            cluster_id: Str::from("AAAAAAAAAAAAAAAAAAAABQ"),
            incarnation_id: Uuid::from_entropy(9, self.incarnations),
            listeners: vec![listener],
            features: features.collect(),
            rack: Some(Str::from(format!("rack-{}", broker % RACKS))),
            log_dirs: vec![Uuid::from_entropy(7, broker as u64)],
            previous_broker_epoch: -1,
            ..Default::default()
        };

        match self.ask(Request::RegisterBroker(request)) {
            Reply::RegisterBroker(answer) => assert_eq!(answer.error_code, 0),
            other => panic!("{other:?}"),
        }
    }

    fn beat(&mut self, broker: i32) {
        let image = self.core.image();
        let request = BrokerHeartbeatRequest {
            broker_id: broker,
            broker_epoch: image
                .broker(NodeId(broker))
                .expect("the broker is registered")
                .epoch
                .get(),
            current_metadata_offset: image.next_offset().get(),
            ..Default::default()
        };

        match self.ask(Request::Heartbeat(request)) {
            Reply::Heartbeat(answer) => assert!(answer.error_code == 0 && !answer.is_fenced),
            other => panic!("{other:?}"),
        }
    }

    fn create(&mut self, name: String) {
        let topic = CreatableTopic {
            name: Str::from(name),
            num_partitions: EACH as i32,
            replication_factor: 3,
            ..Default::default()
        };

        match self.ask(Request::CreateTopics(CreateTopicsRequest {
            topics: vec![topic],
            ..Default::default()
        })) {
            Reply::CreateTopics(answer) => assert_eq!(answer.topics[0].error_code, 0),
            other => panic!("{other:?}"),
        }
    }

    /// All brokers except `silent` send heartbeats for longer than a session.
    fn lose(&mut self, silent: i32) {
        for _ in 0..10 {
            self.now = self.now.after(SESSION / 9);
            (0..BROKERS)
                .filter(|broker| *broker != silent)
                .for_each(|broker| self.beat(broker));
        }
    }

    fn expire(&mut self) {
        let outcome = self.core.expire(self.time());
        self.apply(&outcome.records);
    }
}

fn size(records: &[MetadataRecord]) -> usize {
    let size = |record: &MetadataRecord| {
        record
            .encode_at(record.version_newest())
            .map_or(0, |bytes| bytes.len())
    };
    records.iter().map(size).sum()
}

fn resident_mib() -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.and_then(|line| line.split_whitespace().next()?.parse::<f64>().ok())
        .map_or(f64::NAN, |kib| kib / 1024.0)
}

fn timed(work: impl FnOnce()) -> f64 {
    let began = Clock::now();
    work();
    began.elapsed().as_secs_f64() * 1000.0
}

fn main() {
    // cargo adds flags of its own
    let asked = std::env::args().skip(1).find_map(|word| word.parse().ok());
    let topics = asked.unwrap_or(PARTITIONS).div_ceil(EACH);
    let mut controller = Controller::new();
    let row = |what: &str, value: String| println!("| {what} | {value} |");
    println!(
        "| {BROKERS} brokers, {} partitions of three replicas | |\n| --- | ---: |",
        topics * EACH
    );

    for broker in 0..BROKERS {
        controller.register(broker);
        controller.beat(broker);
    }

    let before = resident_mib();
    let took =
        timed(|| (0..topics).for_each(|number| controller.create(format!("topic-{number}"))));
    row(
        "ms to create a topic of 1,000 partitions",
        format!("{:.2}", took / topics as f64),
    );
    row(
        "MiB for the image",
        format!("{:.0}", resident_mib() - before),
    );

    let took = timed(|| (0..BROKERS).for_each(|broker| controller.beat(broker)));
    row(
        "µs for a heartbeat",
        format!("{:.1}", took * 1000.0 / f64::from(BROKERS)),
    );
    controller.lose(7);

    let took = timed(|| controller.expire());
    row("ms to fence a silent broker", format!("{took:.1}"));
    row("partitions that change", controller.records.to_string());
    row("KiB of records", (controller.bytes / 1024).to_string());

    let took = timed(|| controller.register(7));
    row("ms to register it again", format!("{took:.1}"));
    let took = timed(|| controller.beat(7));
    row("ms to unfence it", format!("{took:.1}"));

    let mut records = Vec::new();
    let took = timed(|| records = controller.core.image().to_records());
    row("ms to convert the image to records", format!("{took:.0}"));
    row(
        "MiB of the records",
        format!("{:.1}", size(&records) as f64 / 1_048_576.0),
    );

    let end = controller.core.image().next_offset();
    let took = timed(|| drop(Image::restore(&records, Offset(end.get()))));
    row(
        "ms to restore an image from the records",
        format!("{took:.0}"),
    );
}
