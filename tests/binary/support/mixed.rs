//! Clusters with nodes of Apache Kafka and ours, each with a property file. A test decides for each
//! node which of the two it starts.

use std::collections::BTreeMap;
use std::process::{Child, Stdio};

use super::cluster::{Cluster, free_ports, host};
use super::kafka::{script, tool};
use super::namespaces::Namespaces;
use super::signal;

/// The nodes. Those of Kafka are killed when this is dropped.
pub struct Mixed {
    /// The files of all nodes, and our processes.
    pub cluster: Cluster,
    /// The client addresses of the brokers, by index.
    pub clients: Vec<u16>,
    kafkas: BTreeMap<usize, Child>,
}

impl Drop for Mixed {
    fn drop(&mut self) {
        let places: Vec<usize> = self.kafkas.keys().copied().collect();
        places.into_iter().for_each(|index| self.kill(index));
    }
}

impl Mixed {
    /// Creates nodes with these roles and their property files, which contain `settings`.
    pub fn new(name: &str, roles: &[&str], settings: &str) -> Mixed {
        Mixed::on(None, name, roles, settings)
    }

    /// Like `new`, with each node in a network namespace of `namespaces`.
    pub fn on(namespaces: Option<Namespaces>, name: &str, roles: &[&str], settings: &str) -> Mixed {
        let clients = free_ports(roles.len());
        let ports_of_clients = clients.clone();
        let roles_of = roles
            .iter()
            .map(|role| (*role).to_owned())
            .collect::<Vec<_>>();

        let hosts: Vec<String> = (0..roles.len())
            .map(|place| host(namespaces.as_ref(), place))
            .collect();
        let cluster = Cluster::on(namespaces, name, roles, move |id, ports| {
            let place = usize::try_from(id - 1).expect("ids count from 1");
            let mut listeners = Vec::new();
            if roles_of[place].contains("broker") {
                listeners.push(format!(
                    "PLAINTEXT://{}:{}",
                    hosts[place], ports_of_clients[place]
                ));
            }

            if roles_of[place].contains("controller") {
                listeners.push(format!("CONTROLLER://{}:{}", hosts[place], ports[place]));
            }

            let controllers: Vec<String> = (0..ports.len())
                .filter(|place| roles_of[*place].contains("controller"))
                .map(|place| format!("{}:{}", hosts[place], ports[place]))
                .collect();
            let between = if roles_of[place].contains("broker") {
                "inter.broker.listener.name=PLAINTEXT\n"
            } else {
                ""
            };

            format!(
                "listeners={}\ncontroller.listener.names=CONTROLLER\n{between}\
                 listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT\n\
                 controller.quorum.bootstrap.servers={}\n{settings}",
                listeners.join(","),
                controllers.join(",")
            )
        });

        Mixed {
            cluster,
            clients,
            kafkas: BTreeMap::new(),
        }
    }

    /// Formats a node with Kafka's tool.
    pub fn format_kafka(&self, index: usize, arguments: &[&str]) {
        let file = self.cluster.members[index].config.to_str().expect("UTF-8");
        tool(
            "kafka-storage",
            &[&["format", "-c", file], arguments].concat(),
        );
    }

    /// Starts a node of Kafka.
    pub fn run(&mut self, index: usize) {
        let mut command = script("kafka");
        command
            .args(["tool", "kafka-server-start"])
            .arg(&self.cluster.members[index].config);

        let child = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("Kafka starts");
        self.kafkas.insert(index, child);
    }

    /// Whether a node of Kafka has ended by itself.
    pub fn has_ended(&mut self, index: usize) -> bool {
        let child = self.kafkas.get_mut(&index).expect("it was started");
        child.try_wait().expect("it is a child").is_some()
    }

    /// Kills a node of Kafka with `kill -9`, if it is running.
    pub fn kill(&mut self, index: usize) {
        if let Some(mut child) = self.kafkas.remove(&index) {
            child.kill().expect("a running child can be killed");
            child.wait().expect("a killed child ends");
        }
    }

    /// Stops a node of Kafka with SIGTERM, and waits.
    pub fn stop(&mut self, index: usize) {
        self.signal(index, "-TERM");
        self.kafkas
            .remove(&index)
            .expect("it runs")
            .wait()
            .expect("a child that was asked to ends");
    }

    /// Sends a signal to a node of Kafka.
    pub fn signal(&self, index: usize, option: &str) {
        signal(self.kafkas[&index].id(), option);
    }

    /// The client address of a broker.
    pub fn address(&self, index: usize) -> String {
        format!(
            "{}:{}",
            host(self.cluster.namespaces.as_ref(), index),
            self.clients[index]
        )
    }
}
