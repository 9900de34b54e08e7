//! A quorum with two voters of Apache Kafka 4.4.0 and one of ours, all of them brokers and
//! controllers. The active controller is killed: first Kafka's, so that ours takes over, then ours.
//! Topics are created under both controllers, through both kinds of brokers. Needs Java and Maven,
//! so it is not part of the default tests: `cargo xtask qualify kafka-quorum`, or
//! `cargo test -p milena --test beside_kafka quorum::`.

use crate::support::cluster::{describe_quorum, random_id, wait_for};
use crate::support::kafka::tool;
use crate::support::mixed::Mixed;
use crate::support::{Run, wait_until};

/// The index of our node. The other nodes are Kafka's.
const OURS: usize = 2;

struct Quorum {
    mixed: Mixed,
}

impl Quorum {
    /// Formats all nodes for the same cluster, Kafka's with Kafka's tool, and starts them, Kafka's
    /// first.
    fn start() -> Quorum {
        let mut mixed = Mixed::new("mixed", &["broker,controller"; 3], "");
        let id = random_id();
        let voters = mixed.cluster.initial_controllers();
        for index in 0..OURS {
            mixed.format_kafka(index, &["-t", &id, "--initial-controllers", &voters]);
        }

        mixed
            .cluster
            .format(
                OURS,
                &["--cluster-id", &id, "--initial-controllers", &voters],
            )
            .succeed();
        (0..OURS).for_each(|index| mixed.run(index));
        let mut quorum = Quorum { mixed };

        // a cluster starts with the feature levels of its first leader, and an older Kafka
        // supports fewer than ours
        quorum.leader(&[0, 1]);
        quorum.mixed.cluster.start(&[OURS]);
        quorum
    }

    /// The leader according to these nodes, and the replicas that lag behind it.
    fn leader(&self, among: &[usize]) -> (usize, Vec<i32>) {
        let request = describe_quorum();
        wait_for("a leader of the mixed quorum", || {
            among.iter().find_map(|index| {
                let told = self.mixed.cluster.ask(*index, &request)?;
                let partition = told.topics.first()?.partitions.first()?;
                let behind = partition
                    .current_voters
                    .iter()
                    .filter(|voter| voter.log_end_offset < partition.high_watermark);
                (partition.error_code == 0 && partition.high_watermark >= 0)
                    .then(|| (*index, behind.map(|voter| voter.replica_id).collect()))
            })
        })
    }

    /// Creates a topic with Kafka's tool through one of Kafka's brokers.
    fn create_by_kafka(&self, index: usize, topic: &str) {
        let server = self.mixed.address(index);
        let arguments = [
            "--bootstrap-server",
            &server,
            "--create",
            "--topic",
            topic,
            "--partitions",
            "3",
        ];
        tool("kafka-topics", &arguments);
    }

    fn create_by_ours(&self, topic: &str) {
        let create = ["topic", "create", topic, "--partitions", "3"];
        self.mixed.cluster.insist(OURS, &create, "already exists");
    }

    fn until_ours_shows(&self, topic: &str) {
        wait_until("ours shows a topic", || {
            self.mixed
                .cluster
                .succeed(OURS, &["topic", "list"])
                .contains(topic)
        });
    }
}

#[test]
fn our_controller_follows_kafkas_takes_over_and_returns_leadership() {
    let mut quorum = Quorum::start();
    quorum.create_by_ours("under-kafka-by-ours");
    quorum.create_by_kafka(0, "under-kafka-by-kafka");
    quorum.until_ours_shows("under-kafka-by-kafka");

    // Kafka's other voter lacks the last committed records, so only our node can be elected
    let (killed, _) = quorum.leader(&[0, 1]);
    let other = 1 - killed;
    quorum.mixed.signal(other, "-STOP");
    // the first signal handles the fetch that the paused node has already sent
    quorum.create_by_ours("while-kafkas-other-sleeps");
    quorum.create_by_ours("while-it-sleeps-on");
    quorum.mixed.kill(killed);
    quorum.mixed.signal(other, "-CONT");
    assert_eq!(quorum.leader(&[other, OURS]).0, OURS);
    quorum.create_by_ours("under-ours-by-ours");
    quorum.create_by_kafka(other, "under-ours-by-kafka");
    quorum.until_ours_shows("under-ours-by-kafka");
    quorum.mixed.run(killed);
    wait_until("Kafka's voter caught up with ours", || {
        quorum.leader(&[OURS]).1.is_empty()
    });

    quorum.mixed.cluster.kill(OURS);
    quorum.leader(&[0, 1]);
    quorum.create_by_kafka(killed, "without-ours");
    quorum.mixed.cluster.start(&[OURS]);
    for topic in [
        "under-kafka-by-ours",
        "under-kafka-by-kafka",
        "under-ours-by-ours",
        "without-ours",
    ] {
        quorum.until_ours_shows(topic);
    }
    quorum.mixed.cluster.stop_all();
}
