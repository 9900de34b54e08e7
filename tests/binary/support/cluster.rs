//! Clusters of several nodes with property files: formats, starts, kills and restarts them.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use milena_host::Host;
use milena_rpc::RpcClient;
use milena_wire::Str;
use milena_wire::messages::describe_quorum_request::{
    DescribeQuorumRequest, PartitionData, TopicData,
};
use milena_wire::messages::describe_quorum_response::DescribeQuorumResponse;

use super::namespaces::Namespaces;
use super::{PATIENCE, Run, Scratch, Server, Starting, free_port, milena, signal, stderr};

/// The interval between two checks.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

/// The files of a node, and its process while it runs.
pub struct Member {
    /// `node.id`.
    pub id: i32,
    /// The port of its controller, if it has one.
    pub controller: Option<u16>,
    /// The path of its property file.
    pub config: PathBuf,
    /// Its log directory.
    pub data: PathBuf,
    server: Option<Server>,
}

/// A cluster of local nodes.
pub struct Cluster {
    /// The network namespaces of the nodes, if they have any.
    pub namespaces: Option<Namespaces>,
    scratch: Scratch,
    host: Host,
    /// The nodes by index, not by id.
    pub members: Vec<Member>,
}

/// Several free ports; see [`free_port`].
pub fn free_ports(count: usize) -> Vec<u16> {
    (0..count).map(|_| free_port()).collect()
}

/// An id from `milena random-uuid`.
pub fn random_id() -> String {
    milena(&["random-uuid"]).succeed().trim().to_owned()
}

/// Waits until `look` returns a value. Fails after a long timeout.
pub fn wait_for<R>(what: &str, mut look: impl FnMut() -> Option<R>) -> R {
    let begun = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }

        assert!(
            begun.elapsed() < PATIENCE,
            "{what}: not within {PATIENCE:?}"
        );
        std::thread::sleep(LOOK_AGAIN);
    }
}

/// Waits until `holds` returns true.
pub fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    wait_for(what, || holds().then_some(()));
}

/// The host of the node at `index`.
pub fn host(namespaces: Option<&Namespaces>, index: usize) -> String {
    namespaces.map_or_else(
        || "127.0.0.1".to_owned(),
        |namespaces| namespaces.address(index),
    )
}

/// Asks for the quorum of the metadata log.
pub fn describe_quorum() -> DescribeQuorumRequest {
    let partition = PartitionData::default();
    let topic_name = Str::from("__cluster_metadata");
    let topic = TopicData {
        topic_name,
        partitions: vec![partition],
        ..Default::default()
    };
    DescribeQuorumRequest {
        topics: vec![topic],
        ..Default::default()
    }
}

impl Cluster {
    /// Creates nodes with these roles and their property files. `more` returns additional lines for
    /// a node id. Ids start at 1.
    pub fn new(name: &str, roles: &[&str], more: impl Fn(i32, &[u16]) -> String) -> Cluster {
        Cluster::on(None, name, roles, more)
    }

    /// Like `new`, with each node in a network namespace of `namespaces`.
    pub fn on(
        namespaces: Option<Namespaces>,
        name: &str,
        roles: &[&str],
        more: impl Fn(i32, &[u16]) -> String,
    ) -> Cluster {
        let scratch = Scratch::new(name);
        let ports = free_ports(roles.len());

        let mut members = Vec::new();
        for (index, roles) in roles.iter().enumerate() {
            let id = i32::try_from(index).expect("few") + 1;
            let config = scratch.path().join(format!("{id}.properties"));
            let data = scratch.path().join(format!("{id}"));
            let controller = roles.contains("controller").then_some(ports[index]);
            let mut listeners = Vec::new();
            let host = host(namespaces.as_ref(), index);
            if roles.contains("broker") {
                listeners.push(format!("PLAINTEXT://{host}:0"));
            }

            listeners.extend(controller.map(|port| format!("CONTROLLER://{host}:{port}")));
            let text = format!(
                "process.roles={roles}\nnode.id={id}\nlisteners={}\nlog.dirs={}\n{}\n",
                listeners.join(","),
                data.display(),
                more(id, &ports)
            );
            fs::write(&config, text).expect("a file can be written");

            members.push(Member {
                id,
                controller,
                config,
                data,
                server: None,
            });
        }

        let host = super::host();
        Cluster {
            namespaces,
            scratch,
            host,
            members,
        }
    }

    /// The value of `controller.quorum.bootstrap.servers` for these controller ports.
    pub fn bootstrap(ports: &[u16]) -> String {
        let all: Vec<String> = ports
            .iter()
            .map(|port| format!("127.0.0.1:{port}"))
            .collect();
        format!("controller.quorum.bootstrap.servers={}", all.join(","))
    }

    /// `milena format` with a node's property file.
    pub fn format(&self, index: usize, arguments: &[&str]) -> Command {
        let mut command = milena(&["format", "--config"]);
        command.arg(&self.members[index].config).args(arguments);
        command
    }

    /// Formats all nodes as a new cluster in which each controller is a voter, and starts them.
    pub fn start_as_voters(&mut self) {
        let voters = self.initial_controllers();
        let id = random_id();
        self.format_all(&["--cluster-id", &id, "--initial-controllers", &voters]);
        self.start(&Vec::from_iter(0..self.members.len()));
    }

    /// Formats all nodes with the same options.
    pub fn format_all(&self, arguments: &[&str]) {
        for index in 0..self.members.len() {
            self.format(index, arguments).succeed();
        }
    }

    /// The value of `--initial-controllers` with all controllers.
    pub fn initial_controllers(&self) -> String {
        let voters = self
            .members
            .iter()
            .enumerate()
            .filter_map(|(index, member)| {
                let host = host(self.namespaces.as_ref(), index);
                Some(format!(
                    "{}@{host}:{}:{}",
                    member.id,
                    member.controller?,
                    random_id()
                ))
            });
        voters.collect::<Vec<_>>().join(",")
    }

    /// Starts these nodes, and waits until all of them are ready.
    pub fn start(&mut self, indices: &[usize]) {
        let begin = |index: usize| match &self.namespaces {
            Some(namespaces) => {
                let config = self.members[index].config.to_str().expect("UTF-8");
                Starting::of(&mut namespaces.at(index, &milena(&["serve", "--config", config])))
            }
            None => Server::begin(&self.members[index].config),
        };

        let starting: Vec<(usize, Starting)> = indices
            .iter()
            .map(|index| (*index, begin(*index)))
            .collect();
        for (index, starting) in starting {
            self.members[index].server = Some(starting.serves());
        }
    }

    /// Starts a node that must be rejected, with these additional options. Returns the one-line
    /// error.
    pub fn refused(&self, index: usize, more: &[&str]) -> String {
        let config = self.members[index].config.to_str().expect("UTF-8");
        milena(&["serve", "--config", config]).args(more).refusal()
    }

    /// SIGKILL.
    pub fn kill(&mut self, index: usize) {
        self.members[index].server.take().expect("it runs").kill();
    }

    /// Sends a signal to a running node; `option` is an option of kill(1).
    pub fn signal(&self, index: usize, option: &str) {
        signal(self.server(index).pid(), option);
    }

    /// Stops a node with SIGTERM and waits.
    pub fn stop(&mut self, index: usize) {
        let status = self.members[index].server.take().expect("it runs").stop();
        assert!(
            status.success(),
            "the node was not stopped cleanly: {status:?}"
        );
    }

    /// Stops a node with SIGTERM. Returns its standard error.
    pub fn last_words(&mut self, index: usize) -> String {
        let server = self.members[index].server.take().expect("it runs");
        server.terminate();
        server.ended().1
    }

    /// Stops all nodes at the same time with SIGTERM, and waits.
    pub fn stop_all(&mut self) {
        let servers: Vec<Server> = self
            .members
            .iter_mut()
            .filter_map(|member| member.server.take())
            .collect();
        servers.iter().for_each(Server::terminate);

        for server in servers {
            let (status, said) = server.ended();
            assert!(
                status.success(),
                "a node was not stopped cleanly: {status:?}: {said}"
            );
        }
    }

    /// The process of a running node.
    pub fn server(&self, index: usize) -> &Server {
        self.members[index].server.as_ref().expect("it runs")
    }

    /// The client address of a running node.
    pub fn address(&self, index: usize) -> String {
        self.server(index).address.clone()
    }

    /// Runs one of our commands with a node.
    pub fn command(&self, index: usize, arguments: &[&str]) -> Output {
        self.server(index).command(arguments).feed("")
    }

    /// Runs a command that must succeed. Returns its output.
    pub fn succeed(&self, index: usize, arguments: &[&str]) -> String {
        let output = self.server(index).command(arguments).succeed();
        output.trim().to_owned()
    }

    /// Repeats a command until it succeeds, or its error has `done`: a failed attempt may have had
    /// its effect.
    pub fn insist(&self, index: usize, arguments: &[&str], done: &str) {
        wait_until(&arguments.join(" "), || {
            let output = self.command(index, arguments);
            output.status.success() || stderr(&output).contains(done)
        });
    }

    /// Sends a request to the controller of the node at `index`.
    pub fn ask<R: milena_wire::Request>(&self, index: usize, request: &R) -> Option<R::Response> {
        let port = self.members[index].controller.expect("it is a controller");
        let runtime = self.host.runtime();
        self.host.block_on(async {
            let host = host(self.namespaces.as_ref(), index);
            let client = RpcClient::connect(&runtime, &host, port, "cluster-test")
                .await
                .ok()?;
            client.call(request).await.ok()
        })
    }

    /// The index of the quorum's leader, and its description of the quorum.
    pub fn quorum(&self) -> (usize, DescribeQuorumResponse) {
        let request = describe_quorum();
        wait_for("a leader of the quorum", || {
            let running = |member: &&Member| member.controller.is_some() && member.server.is_some();
            self.members.iter().filter(running).find_map(|member| {
                let index = usize::try_from(member.id - 1).expect("ids count from 1");
                let told = self.ask(index, &request)?;
                (told.topics[0].partitions[0].error_code == 0).then_some((index, told))
            })
        })
    }

    /// Waits until the replica of node `id` has all committed records, according to the leader.
    pub fn until_caught_up(&self, id: i32) {
        wait_for("a replica has caught up", || {
            let (_, told) = self.quorum();
            let partition = &told.topics[0].partitions[0];
            let mut replicas = partition.current_voters.iter().chain(&partition.observers);
            let end = replicas
                .find(|replica| replica.replica_id == id)?
                .log_end_offset;
            (end >= partition.high_watermark).then_some(())
        });
    }
}
