//! One node of Apache Kafka, with the clients of `Peer.java`.

use std::net::TcpStream;
use std::path::PathBuf;

use crate::support::cluster::random_id;
use crate::support::kafka::script;
use crate::support::mixed::Mixed;
use crate::support::{Run, wait_until};

const ONE_REPLICA: &str = "offsets.topic.replication.factor=1\n\
     transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n";

pub struct Kafka {
    pub node: Mixed,
    bootstrap: String,
}

impl Kafka {
    pub fn start(name: &str, settings: &[&str]) -> Kafka {
        let settings = format!("{ONE_REPLICA}{}", settings.join("\n"));
        let node = Mixed::new(name, &["broker,controller"], &settings);
        node.format_kafka(0, &["-t", &random_id(), "--standalone"]);

        let bootstrap = node.address(0);
        let mut kafka = Kafka { node, bootstrap };
        kafka.restart();
        kafka
    }

    /// Its log directory.
    pub fn data(&self) -> PathBuf {
        self.node.cluster.members[0].data.clone()
    }

    /// Returns when it serves: Kafka opens its port only then.
    pub fn restart(&mut self) {
        self.node.run(0);
        wait_until("Kafka serves", || {
            TcpStream::connect(&self.bootstrap).is_ok()
        });
    }

    /// Creates a topic with one partition. Returns its id.
    pub fn create(&self, topic: &str, settings: &[&str]) -> String {
        let line = peer(&["create", &self.bootstrap, topic], settings);
        let (name, id) = line.trim().split_once(' ').expect("a topic and its id");
        assert_eq!(name, topic);
        id.to_owned()
    }

    /// Writes records of all kinds that a partition directory can have.
    pub fn write(&self, round: u32) {
        peer(&["write", &self.bootstrap, &round.to_string()], &[]);
    }

    /// Waits until the cleaner has left at most this many records.
    pub fn settle(&self, topic: &str, records: u32) {
        peer(
            &["settle", &self.bootstrap, topic, &records.to_string()],
            &[],
        );
    }

    /// The records that Kafka's consumer returns for these topics, one per line.
    pub fn show(&self, isolation: &str, topics: &[&str]) -> Vec<String> {
        peer(&["show", &self.bootstrap, isolation], topics)
            .lines()
            .map(str::to_owned)
            .collect()
    }
}

fn peer(arguments: &[&str], more: &[&str]) -> String {
    script("peer").args(arguments).args(more).succeed()
}
