//! The users of a secured node, and their ACLs.

use std::fs;
use std::path::Path;

use serde_json::json;

use super::{ALLOW_CHANGES, Browser};
use crate::security::run;
use crate::support::cluster::wait_for;
use crate::support::{Scratch, Server, Starting, free_port, milena, wait_until};

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required \
                     username=admin password=\"admin-pw\"";

/// A node in `folder` with the users `admin` and `ann`.
fn start(folder: &Path, options: &[&str]) -> Server {
    let port = free_port();
    let controller = free_port();
    let node = format!(
        "log.dirs=data
         listeners=SASL_PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}
         listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
         controller.listener.names=CONTROLLER
         security.inter.broker.protocol=SASL_PLAINTEXT
         sasl.enabled.mechanisms=PLAIN
         sasl.mechanism.inter.broker.protocol=PLAIN
         listener.name.sasl_plaintext.plain.sasl.jaas.config={PLAIN} \
             user_admin=\"admin-pw\" user_ann=\"ann-pw\";
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
         super.users=User:admin;User:ANONYMOUS
         group.initial.rebalance.delay.ms=0
         offsets.topic.num.partitions=1
         offsets.topic.replication.factor=1
         http.listeners=console://127.0.0.1:0"
    );
    let client = format!(
        "bootstrap.servers=127.0.0.1:{port}
         security.protocol=SASL_PLAINTEXT
         sasl.mechanism=PLAIN
         sasl.jaas.config={PLAIN};"
    );
    fs::write(folder.join("node"), node).unwrap();
    fs::write(folder.join("admin"), client).unwrap();

    let mut serve = milena(&["serve", "--config=node", ALLOW_CHANGES]);
    Starting::of(serve.args(options).current_dir(folder)).serves()
}

fn run_as_admin(folder: &Path, line: &str) {
    let mut command = milena(&["--command-config", "admin"]);
    run(command.args(line.split(' ')), folder, "record\n").unwrap();
}

#[test]
fn a_user_sees_and_changes_only_what_its_acls_allow() {
    let scratch = Scratch::new("console-secured");
    let folder = scratch.path();
    let mut server = start(folder, &[]);
    let browser = Browser::of(&mut server);
    let admin = |line: &str| run_as_admin(folder, line);
    for name in ["orders", "salaries"] {
        admin(&format!("topic create {name}"));
        admin(&format!("produce {name}"));
        admin(&format!(
            "consume {name} --group {name} --from beginning --exit"
        ));
    }

    assert_eq!(browser.get("topics"), Err(401));
    assert_eq!(browser.as_user("bob").get("topics"), Err(401));
    assert_eq!(
        browser.as_user("admin").names("groups"),
        ["orders", "salaries"]
    );

    let ann = browser.as_user("ann");
    admin("acl allow ann --topic orders --group orders -o describe");
    assert_eq!(ann.names("topics"), ["orders"]);
    assert_eq!(ann.names("groups"), ["orders"]);
    assert_eq!(ann.get("topic?name=orders").unwrap()["settings"], json!([]));
    for route in [
        "topic?name=salaries",
        "partitions?name=salaries",
        "group?name=salaries",
        "transaction?name=salaries",
        "broker?name=1",
        "records?name=orders",
        "record?name=orders&partition=0&offset=0",
        "download?name=orders",
    ] {
        assert_eq!(ann.get(route), Err(403), "{route}");
    }

    admin("acl allow ann --topic orders -o read");
    assert_eq!(ann.get("records?name=orders").unwrap()["scanned"], 1);

    let reset = json!({ "name": "orders", "to": "oldest" });
    for (kind, body) in [
        ("create-topic", &json!({ "name": "mine" })),
        ("alter-topic", &json!({ "name": "orders", "partitions": 2 })),
        ("produce", &json!({ "name": "orders", "value": "mine" })),
        ("reset-group", &reset),
    ] {
        assert_eq!(ann.apply(kind, body), Err(403), "{kind}");
    }

    admin("acl allow ann --group orders -o read");
    ann.apply("reset-group", &reset).unwrap();
    assert_eq!(ann.get("group?name=orders").unwrap()["lag"], 1);

    // Now the group also lags in a topic that Ann may not describe.
    let old = "{\"value\":\"x\",\"timestamp\":1000}\n".repeat(7);
    admin("topic create payroll --set retention.ms=-1");
    let mut produce = milena(&["--command-config=admin", "produce", "payroll", "--json"]);
    run(&mut produce, folder, &old).unwrap();
    admin("group reset orders --topic payroll --to earliest --execute");
    admin("acl allow ann --cluster -o describe");

    let root = browser.as_user("admin");
    let listed_lag = |user: &Browser| user.get("groups").unwrap()["items"][0]["lag"].clone();
    wait_until("the lag is sampled", || listed_lag(&root) == 8);
    assert_eq!(listed_lag(&ann), 1);

    for (user, lag, sees_payroll) in [(&root, 8.0, true), (&ann, 1.0, false)] {
        let group = user.get("group?name=orders").unwrap();
        assert_eq!(
            group["lag_history"].as_array().unwrap().last().unwrap()[1],
            lag
        );

        let explanation = user.get("explain?kind=group&name=orders").unwrap();
        assert_eq!(explanation.to_string().contains("payroll"), sees_payroll);

        let (_, answer) = user.send("POST", "/api/changes/reset-group", &reset.to_string());
        assert_eq!(answer.contains("payroll"), sees_payroll);
    }
}

#[test]
fn the_failures_of_a_broker_name_no_hidden_topic() {
    let scratch = Scratch::new("console-failures");
    let folder = scratch.path();
    let url = format!(
        "--set=milena.remote.storage.url=file://{}/store",
        folder.display()
    );
    let options = [
        &url,
        "--set=log.dirs=data,second",
        "--set=remote.log.manager.task.interval.ms=50",
        "--set=rlmm.config.remote.log.metadata.topic.num.partitions=1",
        "--set=rlmm.config.remote.log.metadata.topic.replication.factor=1",
    ];
    let mut server = start(folder, &options);
    let browser = Browser::of(&mut server);
    let admin = |line: &str| run_as_admin(folder, line);
    admin("acl allow ann --cluster -o describe");

    let explain = |user| {
        let explanation = browser.as_user(user).get("explain?kind=broker&name=1");
        explanation.unwrap().to_string()
    };
    let assert_hidden = |topic: &str| {
        wait_until(topic, || explain("admin").contains(topic));
        let of_ann = explain("ann");
        assert!(!of_ann.contains(topic), "{of_ann}");
    };
    let replace_by_file = |directory: &Path| {
        fs::rename(directory, directory.with_extension("gone")).unwrap();
        fs::write(directory, "").unwrap();
    };

    admin("topic create payroll --set=remote.storage.enable=true --set=local.retention.ms=1");
    admin("produce payroll");
    let objects = wait_for("an upload", || {
        let mut entries = fs::read_dir(folder.join("store")).ok()?.flatten();
        entries.find(|entry| entry.file_name().to_string_lossy().starts_with("payroll"))
    });
    wait_for("the upload ends", || {
        let mut entries = fs::read_dir(objects.path().join("0")).ok()?.flatten();
        entries.find(|entry| entry.file_name().to_string_lossy().ends_with("manifest"))
    });
    replace_by_file(&objects.path());
    admin("produce payroll");
    assert_hidden("payroll");
    assert!(explain("ann").contains("why tiering fails"));

    // Only the new logs can fail. In a broken directory a checkpoint might fail first, and its
    // message names no topic.
    for partition in 0..4 {
        fs::write(folder.join(format!("second/bonuses-{partition}")), "").unwrap();
    }
    admin("topic create bonuses --partitions=4");
    assert_hidden("bonuses");

    admin("acl allow ann --topic bonuses -o describe");
    wait_until("Ann sees the failed log", || {
        explain("ann").contains("bonuses")
    });
}
