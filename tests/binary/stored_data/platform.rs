//! What a node stores beyond plain records: groups, transactions, users, ACLs, quotas, schemas, a
//! connector with its offsets, and a query with its state. `platform.tar.zst` is the working
//! directory of a killed node, and `platform.txt` has a section for each thing that clients saw in
//! it.

use std::fs;
use std::io::Write;
use std::path::Path;

use milena_client::Client;
use milena_wire::messages::describe_client_quotas_request::DescribeClientQuotasRequest;
use serde_json::{Value, json};

use super::{releases, unpack};
use crate::support::cluster::wait_for;
use crate::support::{
    Ask, Run, Scratch, Server, Starting, foreign, free_port, http, kcat, milena, rpc,
};

#[test]
fn groups_transactions_users_schemas_connectors_and_queries_open_whole_and_go_on() {
    for release in releases("platform") {
        let scratch = Scratch::new("stored-platform");
        unpack(&release.join("platform.tar.zst"), scratch.path());
        let seen = fs::read_to_string(release.join("platform.txt")).unwrap();
        let node = Node::start(scratch.path());

        assert_eq!(node.groups(), section(&seen, "groups"));
        assert_eq!(node.transactions(), section(&seen, "transactions"));
        assert_eq!(node.acls(), section(&seen, "ACLs"));
        assert_eq!(node.users_and_quotas(), section(&seen, "users and quotas"));
        assert_eq!(node.schemas(), section(&seen, "schemas"));
        assert_eq!(node.connector(), section(&seen, "connectors"));
        assert_eq!(node.sql(), section(&seen, "SQL"));

        // The stored password and the stored ACL are in force.
        assert_eq!(node.records_for_reader("orders"), Some(90));
        assert_eq!(node.records_for_reader("payments"), None);

        // The connector goes on from its offset.
        let mut file = fs::File::options()
            .append(true)
            .open(scratch.path().join("in.txt"))
            .unwrap();
        writeln!(file, "line 21").unwrap();
        let lines = wait_for("the connector reads on", || {
            let lines = node.records("lines", "read_committed");
            lines.contains(&"0 line 21".to_owned()).then_some(lines)
        });
        assert_eq!(lines.len(), 21, "no line is read twice");

        // The query goes on from its state, in which `s0` had 30 orders with a total of 1395.
        node.statement("/ksql", "INSERT INTO orders VALUES (93, 's0', 93);")
            .unwrap();
        let total = wait_for("the query counts the new order", || {
            let first = node.totals()?.into_iter().next()?;
            (first != r#"["s0",30,1395]"#).then_some(first)
        });
        assert_eq!(total, r#"["s0",31,1488]"#);

        assert!(node.server.stop().success());
    }
}

/// The lines below `# title`.
fn section<'t>(text: &'t str, title: &str) -> Vec<&'t str> {
    let heading = format!("# {title}");
    let below = text.lines().skip_while(|line| *line != heading).skip(1);
    let lines: Vec<&str> = below.take_while(|line| !line.starts_with("# ")).collect();
    assert!(!lines.is_empty(), "there is a section on {title}");
    lines
}

/// The stored node on new ports. Its methods describe what it serves, in the words of
/// `platform.txt`.
struct Node {
    server: Server,
    plain: String,
    sasl: String,
    registry: String,
    connect: String,
    sql: String,
}

impl Node {
    fn start(folder: &Path) -> Node {
        let [plain, sasl, registry, connect, sql] =
            [(); 5].map(|()| format!("127.0.0.1:{}", free_port()));
        let mut command = milena(&[
            "serve",
            "--config=server.properties",
            &format!("--set=listeners=PLAINTEXT://{plain},SASL_PLAINTEXT://{sasl}"),
            &format!("--set=http.listeners=registry://{registry},connect://{connect},sql://{sql}"),
        ]);
        let server = Starting::of(command.current_dir(folder)).serves();

        Node {
            server,
            plain,
            sasl,
            registry,
            connect,
            sql,
        }
    }

    fn command(&self, arguments: &[&str]) -> Value {
        let mut command = milena(arguments);
        command.args(["--json", "-b", &self.plain]);
        serde_json::from_str(&command.succeed()).unwrap()
    }

    fn records(&self, topic: &str, isolation: &str) -> Vec<String> {
        let mut kcat = foreign("kcat", "kcat");
        kcat.args([
            "-C",
            "-b",
            &self.plain,
            "-t",
            topic,
            "-o",
            "beginning",
            "-e",
            "-q",
            "-f",
            "%p %s\n",
        ]);

        kcat.args(["-X", &format!("isolation.level={isolation}")]);
        kcat.succeed().lines().map(str::to_owned).collect()
    }

    /// How many records the stored user gets. `None` if the user is refused.
    fn records_for_reader(&self, topic: &str) -> Option<usize> {
        let mut kcat = kcat(&self.sasl, &["-C", "-t", topic, "-p", "0"]);
        kcat.args(["-o", "beginning", "-e", "-q"]);
        kcat.args([
            "-Xsecurity.protocol=SASL_PLAINTEXT",
            "-Xsasl.mechanism=SCRAM-SHA-256",
        ]);
        kcat.args(["-Xsasl.username=reader", "-Xsasl.password=reader-secret"]);

        Some(kcat.outcome("").ok()?.lines().count())
    }

    fn groups(&self) -> Vec<String> {
        let offsets =
            self.with_client(async |client| client.committed_offsets(&["classic", "next"]).await);

        let mut lines = Vec::new();
        for (group, committed) in offsets.unwrap() {
            for (at, position) in committed.unwrap() {
                lines.push(format!(
                    "{group} {} {} {}",
                    at.topic, at.partition, position.offset
                ));
            }
        }
        lines
    }

    fn transactions(&self) -> Vec<String> {
        let mut lines = self.records("payments", "read_committed");
        lines.push(
            self.records("payments", "read_uncommitted")
                .len()
                .to_string(),
        );
        lines
    }

    fn acls(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for acl in self.command(&["acl", "list"]).as_array().unwrap() {
            let text = |field: &str| acl[field].as_str().unwrap().to_owned();
            let code = |field: &str| text(field).to_uppercase();
            lines.push(format!(
                "(principal={}, host={}, operation={}, permissionType={})",
                text("principal"),
                text("host"),
                code("operation"),
                code("permission"),
            ));

            lines.push(format!(
                "(resourceType={}, name={}, patternType={})",
                code("resource_type"),
                text("name"),
                code("pattern_type"),
            ));
        }

        lines
    }

    fn users_and_quotas(&self) -> Vec<String> {
        let mut lines = Vec::new();

        let quotas = self.with_client(async |client| {
            let connection = client.any_connection().await.unwrap();
            connection
                .answer(&DescribeClientQuotasRequest::default())
                .await
        });
        for entry in quotas.entries.unwrap() {
            let user = entry.entity[0].entity_name.as_deref().unwrap();
            for quota in &entry.values {
                lines.push(format!(
                    "Quota configs for user-principal '{user}' are {}={:?}",
                    quota.key, quota.value
                ));
            }
        }

        for (user, passwords) in
            self.with_client(async |client| client.scram_users().await.unwrap())
        {
            for (mechanism, iterations) in passwords {
                lines.push(format!(
                    "SCRAM credential configs for user-principal '{user}' are \
                     {}=iterations={iterations}",
                    mechanism.name()
                ));
            }
        }
        lines
    }

    fn schemas(&self) -> Vec<String> {
        let get = |path: &str| wait_for(path, || request(&self.registry, "GET", path, ""));
        let mut subjects: Vec<String> = serde_json::from_value(get("/subjects")).unwrap();
        subjects.sort();

        let mut lines = Vec::new();
        for subject in subjects {
            for version in get(&format!("/subjects/{subject}/versions"))
                .as_array()
                .unwrap()
            {
                let found = get(&format!("/subjects/{subject}/versions/{version}"));
                let fields = ["id", "schema", "schemaType", "subject", "version"];
                let shown: Value = fields
                    .into_iter()
                    .map(|field| (field, found[field].clone()))
                    .collect();
                lines.push(shown.to_string());
            }
        }
        lines.push(get("/config/orders-value")["compatibilityLevel"].to_string());
        lines
    }

    fn connector(&self) -> Vec<String> {
        let mut config = wait_for("Connect starts", || {
            request(&self.connect, "GET", "/connectors/lines/config", "")
        });
        config.sort_all_objects();

        let mut lines = vec![config.to_string()];
        lines.extend(self.records("lines", "read_committed"));
        lines
    }

    fn sql(&self) -> Vec<String> {
        let shown = wait_for("SQL starts", || {
            self.statement("/ksql", "SHOW STREAMS; SHOW TABLES;")
        });
        let sources = [&shown[0]["streams"], &shown[1]["tables"]];
        let sources = sources
            .into_iter()
            .flat_map(|list| list.as_array().unwrap());
        let names: Value = sources.map(|source| source["name"].clone()).collect();

        let mut lines = vec![names.to_string()];
        lines.extend(wait_for("the table answers", || self.totals()));
        lines
    }

    fn totals(&self) -> Option<Vec<String>> {
        let answer = self.statement("/query", "SELECT * FROM totals;")?;
        let rows = answer
            .as_array()?
            .iter()
            .filter_map(|part| part["row"].get("columns"));

        let mut lines: Vec<String> = rows.map(Value::to_string).collect();
        lines.sort();
        Some(lines)
    }

    fn statement(&self, path: &str, sql: &str) -> Option<Value> {
        request(&self.sql, "POST", path, &json!({ "ksql": sql }).to_string())
    }

    fn with_client<T>(&self, call: impl AsyncFnOnce(Client) -> T) -> T {
        let host = crate::support::host();
        let client = rpc::client(&host, &self.plain);
        host.block_on(call(client))
    }
}

/// The body of a successful response. `None` also while the service is starting.
fn request(address: &str, method: &str, path: &str, body: &str) -> Option<Value> {
    let headers = format!("Host: {address}\r\nContent-Type: application/json\r\n");
    let (status, body) = http::send(address, &format!("{method} {path}"), &headers, body).ok()?;
    (status == 200).then(|| serde_json::from_str(&body).unwrap())
}
