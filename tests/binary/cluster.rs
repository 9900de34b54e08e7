//! Tests of clusters of several `milena serve` processes with property files: the quorum,
//! controllers and brokers, with kill -9 and with bad input.

use std::fs;

use milena_client::{ConfigChange, Configured};
use milena_types::{NodeId, Uuid};
use milena_wire::Str;
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::describe_cluster_request::DescribeClusterRequest;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};

use crate::support::cluster::{Cluster, random_id, wait_for};
use crate::support::{
    NO_CONSOLE, Run, Scratch, Starting, assert_contains, contents, host, milena, rpc, signal,
    stderr, stdout, wait_until,
};

const COMBINED: &str = "broker,controller";
/// Formats a controller that joins an existing quorum.
const NEW: &str = "--no-initial-controllers";

#[test]
fn milena_dev_runs_a_cluster_in_one_process() {
    let scratch = Scratch::new("dev");
    let data = scratch.path().to_str().expect("UTF-8").to_owned();
    // use ports below the system's ephemeral range, also for the controllers
    let port = (20_000 + std::process::id() % 9_000).to_string();
    let run = |nodes: &str| {
        milena(&[
            "dev", NO_CONSOLE, "--nodes", nodes, "--data", &data, "--port", &port,
        ])
    };

    let server = Starting::of(&mut run("3")).serves();
    server.command(&["topic", "create", "letters"]).succeed();
    assert!(server.stop().success());

    let refused = |mut command: std::process::Command| command.outcome("").unwrap_err();
    assert!(refused(run("5")).contains("use --nodes 3"));
    let elsewhere = milena(&["dev", NO_CONSOLE, "--data", &data, "--port", "19999"]);
    assert!(refused(elsewhere).contains(&format!("use --port {port}")));
    let own = milena(&[
        "dev",
        "--data",
        &data,
        "--port",
        &port,
        "--set",
        "node.id=7",
    ]);
    assert!(refused(own).contains("milena dev sets this"));

    let server = Starting::of(&mut run("3")).serves();
    let described = server
        .command(&["topic", "describe", "letters", "--json"])
        .succeed();
    let replicas = described
        .split("\"replicas\":")
        .nth(1)
        .expect("there is a partition");
    assert_eq!(
        replicas
            .split(']')
            .next()
            .map(|ids| ids.matches(',').count()),
        Some(2),
        "{described}"
    );
    assert!(server.stop().success());
}

#[test]
fn an_interrupted_move_removes_its_throttle() {
    let mut cluster = three("throttle");
    create(&cluster, 0, "orders");
    let address = cluster.address(0);
    let set_for_brokers = |cluster: &Cluster| {
        let shown = cluster.command(0, &["cluster", "settings"]);
        stdout(&shown)
    };
    let to = ["--to", "1,2,3", "--wait", "--throttle", "0"];
    let command = [&["topic", "reassign", "orders", "-b", &address][..], &to].concat();
    let mut moving = milena(&command).spawn().expect("the built binary starts");
    wait_until("a throttle", || {
        set_for_brokers(&cluster).contains("throttled.rate")
    });

    signal(moving.id(), "-INT");
    moving.wait().expect("it ends");
    wait_until("the throttle is removed", || {
        !set_for_brokers(&cluster).contains("throttled")
    });
    cluster.stop_all();
}

/// A running cluster of three combined nodes, all of them voters.
fn three(name: &str) -> Cluster {
    let mut cluster = Cluster::new(name, &[COMBINED; 3], |_, ports| Cluster::bootstrap(ports));
    cluster.start_as_voters();
    cluster
}

/// Creates a topic through the node at `index`, and waits until that node knows it. Retries while
/// the quorum has no leader.
fn create(cluster: &Cluster, index: usize, topic: &str) {
    let create = ["topic", "create", topic, "--partitions", "3"];
    cluster.insist(index, &create, "already exists");
    assert!(cluster.succeed(index, &["topic", "list"]).contains(topic));
}

/// Waits until the node at `index` knows `topic`.
fn until_shown(cluster: &Cluster, index: usize, topic: &str) {
    wait_until("a topic is known by every node", || {
        cluster.succeed(index, &["topic", "list"]).contains(topic)
    });
}

#[test]
fn a_three_node_cluster_survives_the_loss_of_its_active_controller() {
    let mut cluster = three("three");
    for index in 0..3 {
        create(&cluster, index, &format!("by-{index}"));
    }
    for index in 0..3 {
        (0..3).for_each(|by| until_shown(&cluster, index, &format!("by-{by}")));
    }
    let (leader, told) = cluster.quorum();
    assert_eq!(told.topics[0].partitions[0].current_voters.len(), 3);
    assert_eq!(told.nodes.len(), 3, "each voter has a listener: {told:?}");

    cluster.kill(leader);
    let left = (leader + 1) % 3;
    let right = (leader + 2) % 3;
    create(&cluster, left, "after");
    until_shown(&cluster, right, "after");
    let (next, again) = cluster.quorum();
    assert_ne!(next, leader);
    let epoch = |told: &milena_wire::messages::describe_quorum_response::DescribeQuorumResponse| {
        told.topics[0].partitions[0].leader_epoch
    };
    assert!(
        epoch(&again) > epoch(&told),
        "the epoch is higher: {again:?}"
    );

    cluster.start(&[leader]);
    until_shown(&cluster, leader, "after");
    cluster.until_caught_up(cluster.members[leader].id);
    create(&cluster, leader, "by-the-restarted-node");
    cluster.stop_all();
}

#[test]
fn a_cluster_keeps_its_topics_after_all_processes_are_killed() {
    let mut cluster = three("all-at-once");
    create(&cluster, 0, "kept");

    for round in 0..2 {
        (0..3).for_each(|index| cluster.kill(index));
        cluster.start(&[0, 1, 2]);
        (0..3).for_each(|index| until_shown(&cluster, index, "kept"));
        create(&cluster, round, &format!("round-{round}"));
    }
    cluster.stop_all();
}

#[test]
fn two_brokers_use_a_separate_controller_from_configured_voters() {
    let roles = ["controller", "broker", "broker"];
    let mut cluster = Cluster::new("apart", &roles, |_, ports| {
        format!("controller.quorum.voters=1@127.0.0.1:{}", ports[0])
    });
    cluster.format_all(&["--cluster-id", &random_id()]);
    cluster.start(&[0, 1, 2]);
    create(&cluster, 1, "one");
    create(&cluster, 2, "two");
    until_shown(&cluster, 1, "two");
    let (_, told) = cluster.quorum();
    let partition = &told.topics[0].partitions[0];
    assert_eq!(partition.current_voters.len(), 1);
    let observers: Vec<i32> = partition
        .observers
        .iter()
        .map(|observer| observer.replica_id)
        .collect();
    assert_eq!(observers, [2, 3], "brokers follow the metadata log");
    let request = DescribeClusterRequest {
        endpoint_type: 2,
        ..Default::default()
    };
    // a controller registers only after it has started to serve
    wait_for("the controller has registered its listeners", || {
        let told = cluster.ask(0, &request)?;
        assert_eq!(told.controller_id, 1, "{told:?}");
        (told.brokers.len() == 1).then_some(())
    });

    // the brokers keep running without the controller, and reconnect to it
    cluster.kill(0);
    cluster.start(&[0]);
    create(&cluster, 1, "three");
    until_shown(&cluster, 2, "three");
    cluster.kill(2);
    cluster.start(&[2]);
    until_shown(&cluster, 2, "three");
    cluster.stop_all();
}

/// Checks that controllers, active or not, describe the settings of a topic (KIP-919).
fn is_described_by_controllers(cluster: &Cluster, topic: &str) {
    let resource = DescribeConfigsResource {
        resource_type: 2,
        resource_name: Str::copy_from(topic),
        ..Default::default()
    };
    let request = DescribeConfigsRequest {
        resources: vec![resource],
        ..Default::default()
    };

    for index in 0..3 {
        wait_for("a controller that knows the topic", || {
            let told = cluster.ask(index, &request)?;
            let settings = &told.results[0].configs;
            (told.results[0].error_code == 0
                && settings
                    .iter()
                    .any(|setting| setting.name == *"retention.ms"))
            .then_some(())
        });
    }
}

#[test]
fn configured_voters_can_be_changed_after_kraft_version_is_raised() {
    let mut cluster = Cluster::new("raised", &[COMBINED; 3], |_, ports| {
        let voters: Vec<String> = (1..)
            .zip(ports)
            .map(|(id, port)| format!("{id}@127.0.0.1:{port}"))
            .collect();
        format!("controller.quorum.voters={}", voters.join(","))
    });
    cluster.format_all(&["--cluster-id", &random_id()]);
    cluster.start(&[0, 1, 2]);
    create(&cluster, 0, "before");
    is_described_by_controllers(&cluster, "before");
    let refused = cluster.command(0, &["cluster", "remove", "3"]);
    assert!(!refused.status.success(), "{refused:?}");

    let raise = |cluster: &Cluster| {
        let feature = Str::from("kraft.version");
        let update = FeatureUpdateKey {
            feature,
            max_version_level: 1,
            upgrade_type: 1,
            ..Default::default()
        };
        let request = UpdateFeaturesRequest {
            timeout_ms: 10_000,
            feature_updates: vec![update],
            ..Default::default()
        };
        cluster.ask(cluster.quorum().0, &request)
    };

    wait_for("every voter has sent its versions to the leader", || {
        let told = raise(&cluster)?;
        (told.error_code == 0).then_some(())
    });

    let (_, told) = cluster.quorum();
    let voters = &told.topics[0].partitions[0].current_voters;
    assert!(
        voters.len() == 3
            && voters
                .iter()
                .all(|voter| voter.replica_directory_id != Uuid::ZERO),
        "{told:?}"
    );

    let hello = ApiVersionsRequest {
        client_software_name: Str::from("test"),
        client_software_version: Str::from("1"),
        ..Default::default()
    };

    wait_for("every node returns the level", || {
        let told = cluster.ask(2, &hello)?;
        let level = told
            .finalized_features
            .iter()
            .find(|feature| feature.name == *"kraft.version")?;
        (level.max_version_level == 1).then_some(())
    });

    // the configuration does not add a removed voter again
    cluster.insist(0, &["cluster", "remove", "3"], "is not a voter");
    (0..3).for_each(|index| cluster.kill(index));
    cluster.start(&[0, 1, 2]);
    create(&cluster, 2, "after");
    assert_eq!(
        cluster.quorum().1.topics[0].partitions[0]
            .current_voters
            .len(),
        2
    );
    cluster.stop_all();
}

/// A node cannot become a voter with the address of another node.
fn refuse_another_place(cluster: &Cluster) {
    let elsewhere = [
        format!("3@{}", cluster.address(1)),
        format!(
            "3@localhost:{}",
            cluster.members[0].controller.expect("it is a controller")
        ),
    ];

    for place in &elsewhere {
        wait_until("a controller that is refused", || {
            let told = cluster.command(1, &["cluster", "add", place]);
            assert!(!told.status.success(), "{place}");
            stderr(&told).contains("Another node answers")
        });
    }
}

/// Unregisters node 1, which is refused while it runs or has the only copy of a partition.
fn unregister_the_first_node(cluster: &mut Cluster) {
    let forget = |cluster: &Cluster| {
        let told = cluster.command(1, &["cluster", "forget", "1"]);
        let said =
            [told.stdout, told.stderr].map(|said| String::from_utf8_lossy(&said).into_owned());
        (told.status.success(), said.concat())
    };
    wait_until("a running broker is not unregistered", || {
        let (is_forgotten, said) = forget(cluster);
        assert!(!is_forgotten, "{said}");
        said.contains("broker 1 is running: stop it first")
    });

    // like draining
    cluster.succeed(
        1,
        &[
            "cluster",
            "alter",
            "--broker",
            "1",
            "--set",
            "cordoned.log.dirs=*",
        ],
    );

    cluster.kill(0);

    // a third of the partitions exist only on this broker
    wait_until(
        "a broker with the only copy of a partition is not unregistered",
        || {
            forget(cluster)
                .1
                .contains("no other broker has all records of by-")
        },
    );

    refuse_a_path_of_the_first_node(cluster);

    for topic in ["by-three", "by-two"] {
        cluster.succeed(1, &["topic", "delete", topic]);
    }

    let forgotten = "broker 1 is unregistered\ncontroller 1 is unregistered\n";
    wait_until("a stopped node is unregistered", || {
        forget(cluster) == (true, forgotten.to_owned())
    });
    assert!(!forget(cluster).0, "a node is unregistered only once");
}

/// The command line does not alter a broker that is down, but the client asks another broker.
fn refuse_a_path_of_the_first_node(cluster: &Cluster) {
    let host = host();
    let client = rpc::client(&host, &cluster.address(1));

    let cordon = ConfigChange::Set("cordoned.log.dirs".to_owned(), "misspelt".to_owned());
    let changes = [cordon];
    wait_until("another broker takes no cordon of a path", || {
        let altered = host.block_on(client.alter(Configured::Broker(NodeId(1)), &changes));
        let refusal = altered.unwrap_err().to_string();
        refusal.contains("Only the broker itself can check misspelt")
    });
}

#[test]
fn controllers_join_and_leave_a_running_quorum() {
    let mut cluster = Cluster::new("join", &[COMBINED, COMBINED, "controller"], |id, ports| {
        let auto = if id == 2 {
            "controller.quorum.auto.join.enable=true\n"
        } else {
            ""
        };
        format!("{auto}{}", Cluster::bootstrap(&ports[..2]))
    });
    let id = random_id();
    cluster
        .format(0, &["--cluster-id", &id, "--standalone"])
        .succeed();
    for index in [1, 2] {
        cluster
            .format(index, &["--cluster-id", &id, "--no-initial-controllers"])
            .succeed();
    }
    cluster.start(&[0]);
    cluster.start(&[1, 2]);
    let voters = |cluster: &Cluster| -> Vec<(i32, Uuid)> {
        let (_, told) = cluster.quorum();
        let partition = &told.topics[0].partitions[0];
        partition
            .current_voters
            .iter()
            .map(|voter| (voter.replica_id, voter.replica_directory_id))
            .collect()
    };
    // the second controller joins automatically
    wait_until("a controller that joined by itself", || {
        voters(&cluster).len() == 2
    });
    refuse_another_place(&cluster);
    // an operator adds the third one, through a broker that is not the active controller
    let third = format!(
        "3@127.0.0.1:{}",
        cluster.members[2].controller.expect("it is a controller")
    );
    cluster.insist(1, &["cluster", "add", &third], "is already a voter");
    assert_eq!(
        voters(&cluster)
            .iter()
            .map(|(id, _)| *id)
            .collect::<Vec<_>>(),
        [1, 2, 3]
    );
    create(&cluster, 1, "by-three");

    cluster.insist(1, &["cluster", "remove", "1"], "is not a voter");
    wait_until("a quorum of two", || voters(&cluster).len() == 2);
    create(&cluster, 1, "by-two");
    wait_for("the removed controller continues as an observer", || {
        let shown = cluster.succeed(1, &["cluster", "status"]);
        assert_contains(&shown, "leads in epoch");
        let own = shown.lines().find(|line| line.starts_with("1 "))?;
        own.contains("observer").then_some(())
    });
    unregister_the_first_node(&mut cluster);
    comes_back_with_a_new_disk(&mut cluster, &id);
    cluster.stop_all();
}

#[test]
fn a_second_controller_with_the_same_id_is_rejected_and_logged_on_both_sides() {
    // the third node uses the id of the second, and the fourth that of the first, which leads
    let mut cluster = Cluster::new("two-of-one-id", &["controller"; 4], |id, ports| {
        let own = if id > 2 {
            format!("node.id={}\n", 5 - id)
        } else {
            String::new()
        };
        format!("{own}{}", Cluster::bootstrap(&ports[..1]))
    });

    let id = random_id();
    for (index, how) in [(0, "--standalone"), (1, NEW), (2, NEW), (3, NEW)] {
        cluster.format(index, &["--cluster-id", &id, how]).succeed();
    }

    let controllers = |cluster: &Cluster| {
        let request = DescribeClusterRequest {
            endpoint_type: 2,
            ..Default::default()
        };
        let told = cluster.ask(0, &request)?;
        Some(
            told.brokers
                .iter()
                .map(|broker| (broker.broker_id, broker.port))
                .collect::<Vec<_>>(),
        )
    };

    cluster.start(&[0, 1]);
    let known = wait_for("both are registered", || {
        controllers(&cluster).filter(|known| known.len() == 2)
    });
    cluster.start(&[2, 3]);

    // each attempt takes up to one second, and is repeated after one
    std::thread::sleep(std::time::Duration::from_secs(6));
    assert_eq!(
        controllers(&cluster),
        Some(known),
        "no registration was replaced"
    );
    let leader = cluster.last_words(0);

    for (index, why) in [
        (2, "Another controller with node.id=2 runs"),
        (3, "two nodes have node.id=1"),
    ] {
        let said = cluster.last_words(index);
        assert!(
            said.contains(why) && leader.contains(why),
            "{why}: {said}\n\nand the leader: {leader}"
        );
    }
}

/// Node 1 joins again with a new disk. The settings of the previous node with this id are gone, and
/// its old disk is not confused with the new one.
fn comes_back_with_a_new_disk(cluster: &mut Cluster, id: &str) {
    std::fs::remove_dir_all(&cluster.members[0].data).expect("its files are there");
    cluster
        .format(0, &["--cluster-id", id, "--no-initial-controllers"])
        .succeed();
    cluster.start(&[0]);

    let set = wait_for("node 2 knows that broker 1 runs", || {
        let told = cluster.command(1, &["cluster", "settings", "--broker", "1"]);
        told.status.success().then(|| stdout(&told))
    });
    assert!(!set.contains("cordoned"), "{set}");

    let first = format!(
        "1@127.0.0.1:{}",
        cluster.members[0].controller.expect("it is a controller")
    );
    cluster.insist(1, &["cluster", "add", &first], "is already a voter");
}

#[test]
fn nodes_of_another_cluster_or_of_none_are_rejected_without_changes() {
    let mut cluster = Cluster::new(
        "foreign",
        &["controller", "broker", COMBINED],
        |_, ports| Cluster::bootstrap(&ports[..1]),
    );
    let said = cluster.refused(1, &[]);
    assert_contains(&said, "is not formatted");
    assert_contains(&said, "--cluster-id");
    assert!(contents(&cluster.members[1].data).is_empty());

    let ours = random_id();
    let theirs = random_id();
    cluster
        .format(0, &["--cluster-id", &ours, "--standalone"])
        .succeed();
    cluster.format(1, &["--cluster-id", &theirs]).succeed();
    cluster
        .format(2, &["--cluster-id", &theirs, "--no-initial-controllers"])
        .succeed();
    cluster.start(&[0]);

    for index in [1, 2] {
        let data = &cluster.members[index].data;
        let before = contents(data);
        let said = cluster.refused(index, &[]);
        assert_contains(&said, &ours);
        assert_contains(&said, &theirs);

        // new directories are not formatted either
        let new = data.with_extension("new");
        let dirs = format!("log.dirs={},{}", data.display(), new.display());
        let said = cluster.refused(index, &["--set", &dirs]);
        assert_contains(&said, &ours);
        assert_contains(&said, &theirs);
        assert_eq!(contents(data), before);
        assert!(!new.join("meta.properties").exists());
    }

    cluster.stop_all();
}

#[test]
fn a_second_broker_with_the_id_of_a_live_one_is_rejected() {
    let mut cluster = Cluster::new("twice", &["controller", "broker", "broker"], |_, ports| {
        Cluster::bootstrap(&ports[..1])
    });
    let id = random_id();
    cluster
        .format(0, &["--cluster-id", &id, "--standalone"])
        .succeed();
    cluster.format(1, &["--cluster-id", &id]).succeed();

    let as_the_other = ["--set", "node.id=2"];
    cluster
        .format(2, &[&["--cluster-id", &id], &as_the_other[..]].concat())
        .succeed();
    cluster.start(&[0, 1]);

    let soon = ["--set", "initial.broker.registration.timeout.ms=1000"];
    let said = cluster.refused(2, &[&as_the_other[..], &soon].concat());
    assert_contains(&said, "another broker runs as node 2");
    create(&cluster, 1, "still-there");
    cluster.stop_all();
}

#[test]
fn formatting_explains_missing_options_and_skips_formatted_directories() {
    let cluster = Cluster::new("format", &["controller", "broker"], |_, ports| {
        Cluster::bootstrap(&ports[..1])
    });
    let refused = |index: usize, arguments: &[&str]| cluster.format(index, arguments).refusal();

    let id = random_id();
    let said = refused(0, &["--cluster-id", &id]);
    assert_contains(&said, "--standalone");
    assert_contains(&said, "--no-initial-controllers");

    let said = refused(1, &["--cluster-id", &id, "--standalone"]);
    assert_contains(&said, "for controllers");
    assert!(!cluster.members[0].data.exists() && !cluster.members[1].data.exists());
    cluster
        .format(0, &["--cluster-id", &id, "--standalone"])
        .succeed();

    let before = contents(&cluster.members[0].data);
    let said = refused(0, &["--cluster-id", &id, "--standalone"]);
    assert_contains(&said, "already formatted");

    let said = refused(
        0,
        &[
            "--cluster-id",
            &random_id(),
            "--standalone",
            "--ignore-formatted",
        ],
    );
    assert_contains(&said, "belongs to cluster");

    cluster
        .format(
            0,
            &["--cluster-id", &id, "--standalone", "--ignore-formatted"],
        )
        .succeed();

    assert_eq!(contents(&cluster.members[0].data), before);
    let said = fs::read_to_string(cluster.members[0].data.join("meta.properties"))
        .expect("it is formatted");
    assert_contains(&said, &id);
}

#[test]
fn the_next_start_completes_an_interrupted_formatting() {
    let mut cluster = Cluster::new("cut-short", &[COMBINED], |_, ports| {
        Cluster::bootstrap(&ports[..1])
    });
    let data = cluster.members[0].data.clone();
    let metadata = data.with_extension("metadata");
    let config = fs::read_to_string(&cluster.members[0].config).expect("it was written");
    let config = format!("{config}metadata.log.dir={}\n", metadata.display());
    fs::write(&cluster.members[0].config, config).expect("a file can be written");

    // blocks the temporary file for the second `meta.properties`
    let obstacle = data.join("meta.properties.tmp");
    fs::create_dir_all(obstacle.join("in the way")).expect("a directory can be made");
    let output = cluster
        .format(0, &["--cluster-id", &random_id(), "--standalone"])
        .feed("");
    assert!(!output.status.success(), "{output:?}");
    assert!(
        metadata.join("meta.properties").exists() && !data.join("meta.properties").exists(),
        "{output:?}"
    );
    fs::remove_dir_all(obstacle).expect("a directory can be removed");
    cluster.start(&[0]);
    create(&cluster, 0, "there");
    cluster.stop_all();
}
