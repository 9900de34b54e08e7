//! Only one quorum is founded for a cluster, and a node that meets a second one stops.

use std::fs;

use crate::support::cluster::{Cluster, random_id, wait_for};
use crate::support::{Run, Server, Starting, assert_contains, contents, milena, wait_until};

const COMBINED: &str = "broker,controller";
const FOREIGN: &str = "leads another metadata log";

fn three_that_join(name: &str) -> Cluster {
    Cluster::new(name, &[COMBINED; 3], |_, ports| {
        let servers = Cluster::bootstrap(ports);
        format!("{servers}\ncontroller.quorum.auto.join.enable=true")
    })
}

fn begin(cluster: &Cluster, index: usize, option: &str) -> Starting {
    let mut command = milena(&["serve", option, "--config"]);
    command.arg(&cluster.members[index].config);
    Starting::of(command.env("CLUSTER_ID", "AQIDBAUGBwgJCgsMDQ4PEA"))
}

fn ask(server: &Server, arguments: &[&str]) -> String {
    wait_for("a command succeeds", || {
        server.command(arguments).outcome("").ok()
    })
}

fn voters(server: &Server) -> usize {
    let status = ask(server, &["cluster", "status", "--json"]);
    status.matches("\"voter\"").count()
}

fn until_three_voters(server: &Server) {
    wait_until("three voters", || voters(server) == 3);
}

fn assert_stops(mut server: Server, reason: &str) {
    wait_until("the node stops", || server.has_ended());
    let (status, said) = server.ended();
    assert_eq!(status.code(), Some(1), "{said}");
    assert_contains(&said, reason);
}

fn static_voters(ports: &[u16]) -> String {
    let voters = ports.iter().zip(1..);
    let voters = voters.map(|(port, id)| format!("{id}@127.0.0.1:{port}"));
    format!(
        "controller.quorum.voters={}",
        Vec::from_iter(voters).join(",")
    )
}

#[test]
fn the_founder_joins_its_cluster_after_it_has_lost_its_disk() {
    let cluster = three_that_join("founder");
    let start_all = || {
        let starting = [
            begin(&cluster, 0, "--if-empty=found"),
            begin(&cluster, 1, "--if-empty=join"),
            begin(&cluster, 2, "--if-empty=join"),
        ];
        starting.map(Starting::serves)
    };

    let servers = start_all();
    until_three_voters(&servers[0]);
    for server in &servers {
        // Each node lists a topic that it has created, so its log has all three voters, too.
        let name = format!("orders-{}", server.pid());
        ask(server, &["topic", "create", &name]);
    }
    servers.into_iter().for_each(Server::kill);
    fs::remove_dir_all(&cluster.members[0].data).unwrap();

    let servers = start_all();
    let topics = ask(&servers[0], &["topic", "list"]);
    assert_eq!(topics.matches("orders-").count(), 3, "{topics}");
}

#[test]
fn a_node_does_not_start_beside_another_log_with_its_cluster_id() {
    let mut cluster = Cluster::new("two-logs", &[COMBINED; 3], |_, ports| static_voters(ports));
    cluster.format_all(&["--cluster-id", &random_id()]);

    let only_itself = static_voters(&[cluster.members[0].controller.unwrap()]);
    let only_itself = format!("--set={only_itself}");
    let alone = begin(&cluster, 0, &only_itself).serves();
    ask(&alone, &["topic", "create", "orders"]);
    assert!(alone.stop().success());
    let before = contents(&cluster.members[0].data);

    cluster.start(&[1, 2]);
    assert_stops(Server::begin(&cluster.members[0].config).started(), FOREIGN);

    // A leader that answers late is met after the log was opened, which rewrites checkpoints.
    let after = contents(&cluster.members[0].data);
    for (path, bytes) in &before {
        if path.extension().is_some_and(|extension| extension == "log") {
            assert_eq!(after.get(path), Some(bytes), "{path:?}");
        }
    }

    // A node that knows no others is found by their leader. Each start raises the node's epoch.
    for _ in 0..3 {
        assert_stops(begin(&cluster, 0, &only_itself).started(), FOREIGN);
    }
    ask(cluster.server(1), &["topic", "create", "unharmed"]);
}

#[test]
fn a_broker_stops_when_its_controller_returns_with_a_new_log() {
    let roles = ["controller", "broker"];
    let mut cluster = Cluster::new("new-log", &roles, |_, ports| static_voters(&ports[..1]));
    let id = random_id();
    cluster.format_all(&["--cluster-id", &id]);
    cluster.start(&[0]);
    let broker = Server::begin(&cluster.members[1].config).serves();
    ask(&broker, &["topic", "create", "orders"]);

    cluster.kill(0);
    fs::remove_dir_all(&cluster.members[0].data).unwrap();
    cluster.format(0, &["--cluster-id", &id]).succeed();
    cluster.start(&[0]);

    assert_stops(broker, FOREIGN);
    assert!(cluster.members[1].data.join("orders-0").exists());
}

#[test]
fn fixed_voters_leave_the_configuration_only_after_they_are_in_the_log() {
    let cluster = three_that_join("fixed-voters");
    let fixed = static_voters(&[cluster.members[0].controller.unwrap()]);
    let fixed = format!("--set={fixed}");
    assert!(begin(&cluster, 0, &fixed).serves().stop().success());

    // A refused start creates neither of these files.
    let data = &cluster.members[0].data;
    for name in [".milena-journal", ".milena-reserve"] {
        fs::remove_file(data.join(name)).unwrap();
    }
    let before = contents(data);

    let too_early = begin(&cluster, 0, "--if-empty=wait").started();
    assert_stops(too_early, "milena cluster upgrade-quorum");
    assert!(contents(data) == before, "the directory has changed");

    let server = begin(&cluster, 0, &fixed).serves();
    ask(&server, &["cluster", "upgrade-quorum"]);
    assert!(server.stop().success());

    let servers = [0, 1, 2].map(|index| begin(&cluster, index, "--if-empty=wait").serves());
    until_three_voters(&servers[0]);
}

#[test]
fn a_log_that_ends_before_the_voters_became_changeable_catches_up() {
    let cluster = three_that_join("missed-upgrade");
    let fixed = static_voters(&[cluster.members[0].controller.unwrap()]);
    let leader = begin(&cluster, 0, &format!("--set={fixed}")).serves();
    assert!(
        begin(&cluster, 1, "--if-empty=join")
            .serves()
            .stop()
            .success()
    );

    let too_early = begin(&cluster, 1, "--if-empty=join").started();
    assert_stops(too_early, "milena cluster upgrade-quorum");

    ask(&leader, &["cluster", "upgrade-quorum"]);
    let _third = begin(&cluster, 2, "--if-empty=join").serves();

    // A start is still refused if the leader answers late.
    let mut second = begin(&cluster, 1, "--if-empty=join").started();
    wait_until("three voters", || {
        if second.has_ended() {
            second = begin(&cluster, 1, "--if-empty=join").started();
        }
        voters(&leader) == 3
    });
}
