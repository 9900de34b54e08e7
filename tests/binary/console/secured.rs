//! The users of a secured node, and their ACLs.

use std::fs;

use serde_json::json;

use super::{ALLOW_CHANGES, Browser};
use crate::security::run;
use crate::support::cluster::wait_for;
use crate::support::{Scratch, Starting, free_port, milena};

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required \
                     username=admin password=\"admin-pw\"";

#[test]
fn a_user_sees_and_changes_only_what_its_acls_allow() {
    let scratch = Scratch::new("console-secured");
    let folder = scratch.path();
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
    let mut server = Starting::of(serve.current_dir(folder)).serves();
    let browser = Browser::of(&mut server);
    let admin = |line: &str| {
        let mut command = milena(&["--command-config", "admin"]);
        run(command.args(line.split(' ')), folder, "record\n").unwrap()
    };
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
    wait_for("the lag is sampled", || {
        (listed_lag(&root) == 8).then_some(())
    });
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
