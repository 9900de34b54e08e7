//! A persistent query runs only while its creator has the permissions for it.

use std::fs;
use std::path::Path;

use crate::run;
use crate::support::cluster::wait_for;
use crate::support::{Scratch, Server, Starting, free_port, milena};

/// A node whose administrator uses the plain listener. `ann` and the super user `root` log in with SCRAM.
struct Site {
    server: Server,
    plain: String,
    secured: String,
    url: String,
}

fn start(folder: &Path, ports: [u16; 2]) -> Site {
    let plain = format!("127.0.0.1:{}", ports[0]);
    let secured = format!("127.0.0.1:{}", ports[1]);
    let settings = format!(
        "log.dirs={}
         listeners=PLAINTEXT://{plain},SASL_PLAINTEXT://{secured}
         inter.broker.listener.name=PLAINTEXT
         sasl.enabled.mechanisms=SCRAM-SHA-512
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
         super.users=User:ANONYMOUS;User:root
         offsets.topic.num.partitions=1
         group.streams.initial.rebalance.delay.ms=0
         http.listeners=sql://127.0.0.1:0",
        folder.join("data").display()
    );
    fs::write(folder.join("node.properties"), settings).unwrap();

    let mut server = Server::begin(&folder.join("node.properties")).serves();
    let url = address_of(&mut server);
    Site { server, plain, secured, url }
}

fn address_of(server: &mut Server) -> String {
    server.wait_for("sql at http://").split_once("sql at http://").unwrap().1.to_owned()
}

impl Site {
    fn admin(&self, line: &str, input: &str) -> String {
        run(&[&Vec::from_iter(line.split(' '))[..], &["-b", &self.plain]].concat(), input).unwrap()
    }

    fn sql(&self, user: &str, script: &str) -> String {
        let url = format!("http://{user}:secret@{}", self.url);
        run(&["sql", "-s", &url, "--format", "csv", "--set", "commit.interval.ms=50"], script).unwrap()
    }

    /// Ann copies `orders` to `ANNS`, and root copies it to `ROOTS`.
    fn create_queries(&self) {
        for user in ["ann", "root"] {
            self.admin(&format!("user create {user}"), "secret\n");
        }
        for topic in ["orders", "ANNS"] {
            self.admin(&format!("topic create {topic}"), "");
        }
        self.admin("acl allow ann --topic orders --operation read", "");
        self.admin("acl allow ann --topic ANNS --operation write", "");

        let stream = "CREATE STREAM orders (n INT) WITH (kafka_topic='orders', value_format='JSON');";
        self.sql("root", &format!("{stream} CREATE STREAM roots AS SELECT * FROM orders;"));
        self.sql("ann", "CREATE STREAM anns AS SELECT * FROM orders;");
    }

    fn send(&self, number: u32) {
        self.admin("produce orders", &format!("{{\"n\":{number}}}\n"));
    }

    fn copied(&self, stream: &str) -> String {
        self.sql("root", &format!("SELECT n FROM {stream}")).replace('\n', " ")
    }

    fn wait_until_copied(&self, stream: &str, expected: &str) {
        wait_for(expected, || (self.copied(stream) == expected).then_some(()));
    }

    fn wait_until_stopped(&self, reason: &str) {
        wait_for(reason, || self.sql("root", "EXPLAIN CSAS_ANNS_2").contains(reason).then_some(()));
    }
}

#[test]
fn a_query_stops_while_its_creator_lacks_a_permission() {
    let scratch = Scratch::new("sql-creator");
    let ports = [free_port(), free_port()];
    let site = start(scratch.path(), ports);
    site.create_queries();
    site.send(1);
    site.wait_until_copied("anns", "N 1 ");

    site.admin("acl remove ann --topic orders --operation read", "");
    site.wait_until_stopped("its creator User:ann needs Read on topic orders");
    site.send(2);
    site.wait_until_copied("roots", "N 1 2 ");
    assert_eq!(site.copied("anns"), "N 1 ");

    // Neither a restart nor another user starts it again.
    assert!(site.server.stop().success());
    let site = start(scratch.path(), ports);
    site.sql("root", "PAUSE CSAS_ANNS_2; RESUME CSAS_ANNS_2;");
    site.wait_until_stopped("its creator User:ann needs Read on topic orders");
    assert_eq!(site.copied("anns"), "N 1 ");

    site.admin("acl allow ann --topic orders --operation read", "");
    site.wait_until_copied("anns", "N 1 2 ");

    site.admin("user delete ann", "");
    site.wait_until_stopped("its creator User:ann was deleted");
}

/// It does not know the brokers' `super.users`.
#[test]
fn a_standalone_server_stops_the_query_of_a_user_but_not_that_of_a_super_user() {
    let scratch = Scratch::new("sql-creator-standalone");
    let mut site = start(scratch.path(), [free_port(), free_port()]);
    site.admin("user create sql", "secret\n");
    site.admin("acl allow sql --topic * --group * --cluster --operation all", "");

    let port = free_port();
    let settings = format!(
        "bootstrap.servers={}
         listeners=http://127.0.0.1:{port}
         ksql.service.id=standalone
         security.protocol=SASL_PLAINTEXT
         sasl.mechanism=SCRAM-SHA-512
         sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
             username=\"sql\" password=\"secret\";",
        site.secured
    );
    let file = scratch.path().join("sql.properties");
    fs::write(&file, settings).unwrap();
    let mut command = milena(&["sql-server", "--config", file.to_str().unwrap()]);
    let mut standalone = Starting::of(command.env("XDG_STATE_HOME", scratch.path())).started();
    site.url = address_of(&mut standalone);
    assert!(scratch.path().join(format!("milena/sql-{port}")).is_dir());

    site.create_queries();
    site.admin("acl deny ann --topic ANNS --operation write", "");
    site.wait_until_stopped("its creator User:ann needs Write on topic ANNS");
    site.send(1);
    site.wait_until_copied("roots", "N 1 ");
    assert_eq!(site.copied("anns"), "N ");
}
