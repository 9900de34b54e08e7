//! A persistent query runs only while its creator has the permissions for it.

use std::fs;
use std::path::Path;

use super::run;
use crate::support::{Scratch, Server, Starting, assert_contains, free_port, milena, wait_until};

const ORDERS: &str =
    "CREATE STREAM orders (n INT) WITH (kafka_topic='orders', value_format='JSON', partitions=1);";
const ROOTS: &str = "CREATE STREAM roots AS SELECT * FROM orders;";
const ANNS: &str = "CREATE STREAM anns AS SELECT * FROM orders;";

/// A node whose administrator uses the plain listener. `ann` and the super user `root` log in with
/// SCRAM.
struct Site {
    server: Server,
    plain: String,
    secured: String,
    url: String,
}

fn start(folder: &Path, ports: [u16; 2], more_settings: &str) -> Site {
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
         http.listeners=sql://127.0.0.1:0
         {more_settings}",
        folder.join("data").display()
    );
    fs::write(folder.join("node.properties"), settings).unwrap();

    let mut server = Server::begin(&folder.join("node.properties")).serves();
    let url = address_of(&mut server);
    Site {
        server,
        plain,
        secured,
        url,
    }
}

fn address_of(server: &mut Server) -> String {
    server.text_after("sql at http://")
}

impl Site {
    fn admin(&self, line: &str, input: &str) -> String {
        run(
            &[&Vec::from_iter(line.split(' '))[..], &["-b", &self.plain]].concat(),
            input,
        )
        .unwrap()
    }

    fn sql(&self, user: &str, script: &str) -> String {
        self.try_sql(user, script).unwrap()
    }

    fn try_sql(&self, user: &str, script: &str) -> Result<String, String> {
        let url = format!("http://{user}:secret@{}", self.url);
        run(
            &[
                "sql",
                "-s",
                &url,
                "--format",
                "csv",
                "--set",
                "commit.interval.ms=50",
            ],
            script,
        )
    }

    /// Starts a standalone server that logs in as `user`. Statements go to it from now on.
    fn start_standalone(&mut self, folder: &Path, user: &str) -> Server {
        let port = free_port();
        let settings = format!(
            "bootstrap.servers={}
             listeners=http://127.0.0.1:{port}
             ksql.service.id=standalone
             security.protocol=SASL_PLAINTEXT
             sasl.mechanism=SCRAM-SHA-512
             sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
                 username=\"{user}\" password=\"secret\";",
            self.secured
        );
        let file = folder.join("sql.properties");
        fs::write(&file, settings).unwrap();

        let mut command = milena(&["sql-server", "--config", file.to_str().unwrap()]);
        let mut standalone = Starting::of(command.env("XDG_STATE_HOME", folder)).started();
        self.url = address_of(&mut standalone);
        assert!(folder.join(format!("milena/sql-{port}")).is_dir());
        standalone
    }

    fn create_users(&self) {
        for user in ["ann", "root", "sql"] {
            self.admin(&format!("user create {user}"), "secret\n");
        }
    }

    /// Ann copies `orders` to `ANNS`, and root copies it to `ROOTS`.
    fn create_queries(&self) {
        for topic in ["orders", "ANNS"] {
            self.admin(&format!("topic create {topic}"), "");
        }
        self.admin("acl allow ann --topic orders --operation read", "");
        self.admin("acl allow ann --topic ANNS --operation write", "");

        self.sql("root", &format!("{ORDERS} {ROOTS}"));
        self.sql("ann", ANNS);
    }

    fn send(&self, number: u32) {
        self.admin("produce orders", &format!("{{\"n\":{number}}}\n"));
    }

    fn copied(&self, stream: &str) -> String {
        self.sql("root", &format!("SELECT n FROM {stream}"))
            .replace('\n', " ")
    }

    fn wait_until_copied(&self, stream: &str, expected: &str) {
        wait_until(expected, || self.copied(stream) == expected);
    }

    fn wait_until_stopped(&self, reason: &str) {
        wait_until(reason, || {
            self.sql("root", "EXPLAIN CSAS_ANNS_2").contains(reason)
        });
    }
}

#[test]
fn a_query_stops_while_its_creator_lacks_a_permission() {
    let scratch = Scratch::new("sql-creator");
    let ports = [free_port(), free_port()];
    let site = start(scratch.path(), ports, "");
    site.create_users();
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
    let site = start(scratch.path(), ports, "");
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
    let mut site = start(scratch.path(), [free_port(), free_port()], "");
    site.create_users();
    site.admin("acl allow sql --topic * --group * --operation all", "");
    site.admin(
        "acl allow sql --cluster --operation describe,describe-configs",
        "",
    );
    let _standalone = site.start_standalone(scratch.path(), "sql");

    site.create_queries();
    site.admin("acl deny ann --topic ANNS --operation write", "");
    site.wait_until_stopped("its creator User:ann needs Write on topic ANNS");
    site.send(1);
    site.wait_until_copied("roots", "N 1 ");
    assert_eq!(site.copied("anns"), "N ");
}

/// Without ACLs, a super user and a user of a cluster that is open to everyone get the same
/// answers.
#[test]
fn the_query_of_a_super_user_outlasts_the_first_acl() {
    let scratch = Scratch::new("sql-creator-first-acl");
    let mut site = start(scratch.path(), [free_port(), free_port()], "");
    site.create_users();
    let _standalone = site.start_standalone(scratch.path(), "root");
    site.sql("root", &format!("{ORDERS} {ROOTS}"));

    // When Ann's query has stopped, the server has read the ACLs of `orders`.
    site.admin("topic create ANNS", "");
    site.admin(
        "acl allow ann --topic orders --topic ANNS --operation read,write",
        "",
    );
    site.sql("ann", ANNS);
    site.admin("acl remove ann --topic orders --operation read", "");
    site.wait_until_stopped("its creator User:ann needs Read on topic orders");
    site.sql("root", "PAUSE CSAS_ROOTS_1; RESUME CSAS_ROOTS_1;");
    site.send(1);
    site.wait_until_copied("roots", "N 1 ");
}

#[test]
fn a_user_of_a_cluster_that_is_open_to_everyone_is_no_super_user() {
    let scratch = Scratch::new("sql-creator-open");
    let mut site = start(
        scratch.path(),
        [free_port(), free_port()],
        "allow.everyone.if.no.acl.found=true",
    );
    site.create_users();
    let _standalone = site.start_standalone(scratch.path(), "root");
    site.sql("ann", &format!("{ORDERS} {ROOTS} {ANNS}"));
    site.send(1);
    site.wait_until_copied("anns", "N 1 ");

    site.admin("acl allow sql --topic orders --operation read", "");
    site.wait_until_stopped("its creator User:ann needs Read on topic orders");
}

#[test]
fn a_server_that_cannot_read_the_acls_starts_no_query_for_a_user() {
    let scratch = Scratch::new("sql-creator-blind");
    let mut site = start(scratch.path(), [free_port(), free_port()], "");
    site.create_users();
    site.admin("acl allow sql --topic * --group * --operation all", "");
    site.admin("acl allow sql --cluster --operation describe-configs", "");
    let _standalone = site.start_standalone(scratch.path(), "sql");

    let problem = site
        .try_sql("root", &format!("{ORDERS} {ROOTS}"))
        .unwrap_err();
    assert_contains(
        &problem,
        "the server's own login needs Describe on the cluster",
    );

    site.admin("acl allow sql --cluster --operation describe", "");
    site.sql("root", ROOTS);
}
