//! What connectors may reach: never the node's own secrets, and on a secured node without ACLs only
//! a list of paths.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::run;
use crate::support::cluster::wait_for;
use crate::support::{
    Run, Scratch, Server, Starting, assert_contains, contents, foreign, milena, wait_until,
};

const SECRET: &str = "made-up-secret";
const OWN: &str = "the server's own configuration";
const OUTSIDE: &str = "outside the paths that milena.connect.allowed.paths lists";

const NODE: &str = "\
log.dirs=data
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1
group.initial.rebalance.delay.ms=0
milena.connect.config=worker.properties
";
const OPEN: &str = "listeners=PLAINTEXT://127.0.0.1:0\nhttp.listeners=connect://127.0.0.1:0\n";
/// ann has the password `pw`.
const SASL: &str = "\
listeners=SASL_PLAINTEXT://127.0.0.1:0
inter.broker.listener.name=SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule \
required username=\"ann\" password=\"pw\" user_ann=\"pw\";
";
const CONNECT: &str = "http.listeners=connect://127.0.0.1:0\n";
const WORKER: &str = "\
offset.storage.partitions=1
status.storage.partitions=1
value.converter=StringConverter
";
const PROVIDERS: &str = "\
config.providers=file,dir,env
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
";

/// The working directory of a node.
struct Folder(Scratch);

impl Folder {
    fn new(name: &str, node: &str, worker: &str) -> Folder {
        let folder = Folder(Scratch::new(name));
        folder.write("server.properties", &format!("{NODE}{node}"));
        folder.write("worker.properties", &format!("{WORKER}{PROVIDERS}{worker}"));
        folder
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).to_str().unwrap().to_owned()
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        fs::create_dir_all(Path::new(&path).parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_default()
    }

    fn link(&self, name: &str, target: &str) {
        symlink(self.path(target), self.path(name)).unwrap();
    }

    fn command(&self) -> Command {
        let mut command = milena(&["serve", "--config", "server.properties"]);
        command.current_dir(self.0.path());
        command
    }

    fn serve(&self) -> (Server, Api) {
        serve(&mut self.command())
    }
}

fn serve(command: &mut Command) -> (Server, Api) {
    let mut server = Starting::of(command).serves();
    let api = Api::announced_in(&server.wait_for("connect at "));
    (server, api)
}

/// The address of an HTTP service.
struct Api(String);

impl Api {
    fn announced_in(line: &str) -> Api {
        Api(line.rsplit("://").next().unwrap().to_owned())
    }

    /// Sends a request as ann. Returns the status and the whole answer.
    fn ask_as_host(&self, host: &str, line: &str, body: &Value) -> (u16, String) {
        let body = body.to_string();
        let mut stream = TcpStream::connect(&self.0).unwrap();
        let headers = format!(
            "Host: {host}\r\nAuthorization: Basic YW5uOnB3\r\nConnection: close\r\n\
             Content-Type: application/json\r\nContent-Length: {}",
            body.len()
        );
        write!(stream, "{line} HTTP/1.1\r\n{headers}\r\n\r\n{body}").unwrap();

        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        (answer[9..12].parse().unwrap(), answer)
    }

    fn ask(&self, line: &str, body: &Value) -> (u16, String) {
        self.ask_as_host(&self.0, line, body)
    }

    fn create(&self, name: &str, config: &Value) {
        let (status, answer) = self.ask(&format!("PUT /connectors/{name}/config"), config);
        assert_eq!(status, 201, "{config}: {answer}");
    }

    #[track_caller]
    fn assert_refuses(&self, config: &Value, reason: &str) {
        let (status, answer) = self.ask("PUT /connectors/refused/config", config);
        assert!(
            status == 400 && answer.contains(reason) && !answer.contains(SECRET),
            "{config}: {answer}"
        );
    }

    /// Waits until the answer to `GET /connectors/NAME/PART` contains `text`.
    fn wait_for(&self, name: &str, part: &str, text: &str) -> String {
        wait_for(&format!("the {part} of {name} has {text}"), || {
            let (_, answer) = self.ask(&format!("GET /connectors/{name}/{part}"), &Value::Null);
            answer.contains(text).then_some(answer)
        })
    }

    #[track_caller]
    fn assert_fails(&self, name: &str, reason: &str) {
        let status = self.wait_for(name, "status", "FAILED");
        assert!(
            status.contains(reason) && !status.contains(SECRET),
            "{status}"
        );
    }
}

fn source(file: &str, topic: &str) -> Value {
    json!({ "connector.class": "FileStreamSource", "file": file, "topic": topic })
}

fn sink(file: &str) -> Value {
    json!({ "connector.class": "FileStreamSink", "file": file, "topics": "lines" })
}

fn directory_source(directory: &str) -> Value {
    json!({ "connector.class": "DirectorySource", "directory": directory, "topic": "lines" })
}

fn directory_sink(directory: &str) -> Value {
    json!({ "connector.class": "DirectorySink", "directory": directory, "topics": "lines" })
}

#[test]
fn no_connector_names_a_secret_of_the_node() {
    let node = format!(
        "listeners=PLAINTEXT://127.0.0.1:0\n\
         http.listeners=connect://127.0.0.1:0,sql://127.0.0.1:0\n\
         {PROVIDERS}milena.sql.config=sql.properties\nmetadata.log.dir=metadata\n\
         milena.audit.log=audit.log\n\
         java.security.auth.login.config=jaas.conf\nssl.keystore.location=node.p12\n\
         ssl.keystore.password=${{file:provided.properties:password}}\n\
         ssl.key.password=${{env:KEY_PASSWORD}}\n"
    );
    let worker = "producer.ssl.keystore.location=worker.p12\n\
        producer.ssl.key.password=${dir:mounted:key}\n\
        consumer.ssl.key.password=${env:WORKER_PASSWORD}\n";
    let folder = Folder::new("own-secrets", &node, worker);
    folder.write(
        "sql.properties",
        "ksql.streams.state.dir=state\nssl.truststore.location=sql.p12\n",
    );
    folder.write("jaas.conf", "");
    for name in [
        "provided.properties",
        "node.p12",
        "worker.p12",
        "sql.p12",
        "mounted/key",
    ] {
        folder.write(name, &format!("password={SECRET}\n"));
    }
    folder.write("in.txt", "a line\n");
    folder.write("other/empty", "");
    folder.link("to-file", "server.properties");
    folder.link("to-directory", "data");
    folder.link("to-missing", "data/new.log");
    folder.link("other/up", "mounted");
    fs::hard_link(folder.path("node.p12"), folder.path("hard")).unwrap();

    let variables = [
        "KAFKA_SSL_TRUSTSTORE_PASSWORD",
        "KEY_PASSWORD",
        "WORKER_PASSWORD",
    ];
    let mut command = folder.command();
    command
        .envs(variables.map(|name| (name, SECRET)))
        .env("TOPIC", "lines");
    let (mut server, api) = serve(&mut command);

    let files = [
        "server.properties",
        "worker.properties",
        "sql.properties",
        "jaas.conf",
        "provided.properties",
        "mounted/key",
        "node.p12",
        "worker.p12",
        "sql.p12",
        "audit.log",
        "data/meta.properties",
        "metadata/meta.properties",
        "state/any",
        "data-sql-state/any",
        "other/../server.properties",
        "other/up/../server.properties",
        "to-file",
        "to-directory/meta.properties",
        "to-missing",
        "hard",
        &folder.path("server.properties"),
        "/proc/self/environ",
        "/proc/self/cwd/in.txt",
    ];
    for file in files {
        api.assert_refuses(&source(file, "lines"), OWN);
        api.assert_refuses(&sink(file), OWN);
        api.assert_refuses(
            &source("in.txt", &format!("${{file:{file}:password}}")),
            OWN,
        );
    }
    for directory in [
        "data",
        "data/new/deeper",
        "to-directory",
        "data-sql-state",
        "/proc/self",
    ] {
        api.assert_refuses(&directory_source(directory), OWN);
        api.assert_refuses(&directory_sink(directory), OWN);
    }
    api.assert_refuses(&source("in.txt", "${dir:.:node.p12}"), OWN);
    for name in variables {
        api.assert_refuses(&source("in.txt", &format!("${{env:{name}}}")), OWN);
    }

    // validation and SQL give the same reason
    let mut config = source("server.properties", "lines");
    config["name"] = json!("checked");
    let (_, answer) = api.ask(
        "PUT /connector-plugins/FileStreamSource/config/validate",
        &config,
    );
    assert_contains(&answer, "\"error_count\":1");
    assert_contains(&answer, OWN);
    let announced = server
        .said
        .iter()
        .find(|line| line.contains("sql at "))
        .cloned();
    let sql = Api::announced_in(&announced.unwrap_or_else(|| server.wait_for("sql at ")));
    let (_, answer) = sql.ask("POST /ksql", &json!({ "ksql": "SHOW PROPERTIES;" }));
    assert!(
        answer.contains("ksql.service.id") && !answer.contains(SECRET),
        "{answer}"
    );

    // a file beside the secrets, and a variable that is not the node's
    api.create("beside", &source("in.txt", "${env:TOPIC}"));
    api.wait_for("beside", "topics", "\"lines\"");

    // A token file is no store. A store may be named, and its content is not shown.
    let mut config = source("in.txt", "lines");
    config["producer.override.security.protocol"] = json!("SSL");
    config["producer.override.ssl.truststore.location"] = json!("node.p12");
    api.create("store", &config);
    let status = api.wait_for("store", "status", "FAILED");
    assert!(
        !status.contains(OWN) && !status.contains(SECRET),
        "{status}"
    );

    let mut config = source("in.txt", "lines");
    config["producer.override.security.protocol"] = json!("SASL_PLAINTEXT");
    config["producer.override.sasl.mechanism"] = json!("OAUTHBEARER");
    config["producer.override.sasl.jaas.config"] =
        json!("org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;");
    config["producer.override.sasl.oauthbearer.token.endpoint.url"] =
        json!(format!("file://{}", folder.path("mounted/key")));
    api.assert_refuses(&config, OWN);
}

#[test]
fn no_connector_reaches_the_files_and_variables_of_an_image() {
    let folder = Folder::new(
        "image-secrets",
        &format!("{SASL}{CONNECT}milena.connect.allowed.paths=.\n"),
        "",
    );
    folder.write("controller-password", SECRET);
    folder.write("administrator", "");
    let mut command = folder.command();
    command.env("KAFKA_MOUNTED_CONF_DIR", "mounted");
    command.env("KAFKA_CONTROLLER_PASSWORD_FILE", "controller-password");
    command.env("MILENA_COMMAND_CONFIG", "administrator");
    command.env("NODES_PASSWORD", SECRET);
    command.env(
        "JAVA_TOOL_OPTIONS",
        format!("-Djavax.net.ssl.trustStorePassword={SECRET}"),
    );
    let (_server, api) = serve(&mut command);

    // This node has no use for the password. Its next start would read the JAAS file, which does
    // not exist yet.
    api.assert_refuses(&source("controller-password", "lines"), OWN);
    api.assert_refuses(&sink("mounted/kafka_jaas.conf"), OWN);
    api.assert_refuses(&source("in.txt", "${env:JAVA_TOOL_OPTIONS}"), OWN);
    api.assert_refuses(&source("administrator", "lines"), OWN);
    api.assert_refuses(&source("in.txt", "${env:NODES_PASSWORD}"), OWN);
    api.create("beside", &source("mounted/in.txt", "lines"));
}

#[test]
fn a_link_that_appears_later_leads_to_no_secret() {
    let folder = Folder::new("later-link", &format!("{OPEN}# {SECRET}\n"), "");
    folder.write("in/first.txt", "first\n");
    folder.write("tolerant/empty", "");
    folder.write("out/empty", "");
    let (server, api) = folder.serve();
    let configuration = folder.read("server.properties");

    let mut tolerant = directory_source("tolerant");
    tolerant["errors.tolerance"] = json!("all");
    api.create("tolerant", &tolerant);
    api.create("directory", &directory_source("in"));
    api.create("missing", &source("later.txt", "lines"));
    api.create("copy", &sink("copy.txt"));
    wait_until("the first line is copied", || {
        folder.read("copy.txt") == "first\n"
    });

    folder.link("in/second.txt", "server.properties");
    folder.link("later.txt", "server.properties");
    folder.link("tolerant/a.txt", "server.properties");
    folder.write("tolerant/b.txt", "last\n");
    api.assert_fails("directory", OWN);
    api.assert_fails("missing", OWN);
    wait_until("only the last line follows", || {
        folder.read("copy.txt") == "first\nlast\n"
    });

    // A sink's directory becomes a link while it is in use.
    api.create("archive", &directory_sink("out"));
    wait_until("the archive has both lines", || {
        let files = contents(Path::new(&folder.path("out")));
        files.values().any(|bytes| bytes == b"first\nlast\n")
    });
    fs::rename(folder.path("out"), folder.path("moved")).unwrap();
    folder.link("out", "data");
    folder.write("tolerant/c.txt", "more\n");
    api.wait_for("archive", "tasks/0/logs", OWN);

    assert_eq!(folder.read("server.properties"), configuration);
    drop(server);
}

#[test]
fn a_provider_opens_the_path_that_it_has_checked() {
    let folder = Folder::new("provider-link", OPEN, "");
    let allowed = format!(
        "config.providers.file.param.allowed.paths={}\n",
        folder.path("ok")
    );
    folder.write(
        "worker.properties",
        &format!("{WORKER}{PROVIDERS}{allowed}"),
    );
    folder.write("ok/db.properties", "value=inside\n");
    folder.write("other/db.properties", "value=outside\n");
    folder.write("other/sub/db.properties", "value=outside\n");
    folder.write("in.txt", "a line\n");
    folder.link("ok/current", "other/sub");
    folder.link("ok/same", "ok/db.properties");
    let (_server, api) = folder.serve();
    let topic_from =
        |file: &str| source("in.txt", &format!("${{file:{}:value}}", folder.path(file)));

    for (name, file) in [("up", "ok/current/../db.properties"), ("within", "ok/same")] {
        api.create(name, &topic_from(file));
        api.wait_for(name, "topics", "[\"inside\"]");
    }
    api.assert_refuses(
        &topic_from("ok/current/db.properties"),
        "config.providers.file.param.allowed.paths",
    );
}

#[test]
fn without_an_authorizer_a_secured_node_allows_only_listed_paths() {
    let folder = Folder::new("listed-paths", &format!("{SASL}{CONNECT}"), "");
    folder.write("files/in.txt", "a line\n");
    folder.write("files-2/in.txt", "a line\n");
    folder.write("other.properties", "topic=lines\n");
    folder.link("files/out", "files-2");

    let (server, api) = folder.serve();
    api.assert_refuses(&source("files/in.txt", "lines"), OUTSIDE);
    assert!(server.stop().success());

    let (server, api) = serve(
        folder
            .command()
            .arg("--set=milena.connect.allowed.paths=files,new/archive,data"),
    );
    for file in [
        "files-2/in.txt",
        "files/../files-2/in.txt",
        "files/out/in.txt",
    ] {
        api.assert_refuses(&source(file, "lines"), OUTSIDE);
    }
    api.assert_refuses(&directory_sink("new/other"), OUTSIDE);
    api.assert_refuses(
        &source("files/in.txt", "${file:other.properties:topic}"),
        OUTSIDE,
    );
    api.assert_refuses(&source("data/meta.properties", "lines"), OWN);
    api.create("in", &source("files/in.txt", "lines"));
    api.create("out", &directory_sink("new/archive/today"));
    wait_until("the line is archived", || {
        folder.read("new/archive/today/lines-0-0000000001.txt") == "a line\n"
    });
    assert!(server.stop().success());

    // a stored connector obeys the list of today
    let (_server, api) = serve(
        folder
            .command()
            .arg("--set=milena.connect.allowed.paths=new"),
    );
    api.assert_fails("in", OUTSIDE);
}

#[test]
fn a_standalone_worker_asks_whether_its_cluster_has_an_authorizer() {
    let authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
        super.users=User:ann\n";
    let login = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=ann\n\
        sasl.password=pw\n";

    for acls in ["", authorizer] {
        let folder = Folder::new("standalone-paths", &format!("{SASL}{acls}"), login);
        let node = Starting::of(&mut folder.command()).serves();
        let flags = [
            "connect",
            "--config=worker.properties",
            "--listen=127.0.0.1:0",
            "-b",
            &node.address,
        ];
        let mut worker = Starting::of(milena(&flags).current_dir(folder.0.path())).started();
        let api = Api::announced_in(&worker.wait_for("connect at "));

        api.assert_refuses(&source("worker.properties", "lines"), OWN);
        if acls.is_empty() {
            api.assert_refuses(&source("in.txt", "lines"), OUTSIDE);
        } else {
            api.create("in", &source("in.txt", "lines"));
        }
    }
}

#[test]
fn a_store_from_the_dynamic_configuration_is_protected() {
    let node = "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0\n\
        inter.broker.listener.name=PLAINTEXT\n\
        ssl.keystore.type=PEM\nssl.keystore.location=keys/first.pem\n\
        milena.connect.allowed.paths=keys\n";
    let folder = Folder::new("dynamic-store", &format!("{node}{CONNECT}"), "");
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj \
        /CN=localhost -keyout -";
    let made = foreign("openssl", "openssl")
        .args(request.split(' '))
        .feed("");
    for name in ["keys/first.pem", "keys/second.pem"] {
        folder.write(name, str::from_utf8(&made.stdout).unwrap());
    }
    let (mut server, api) = folder.serve();
    api.assert_refuses(&source("keys/first.pem", "lines"), OWN);

    let change = "--set=listener.name.ssl.ssl.keystore.location=keys/second.pem";
    run(&[
        "cluster",
        "alter",
        "--broker=1",
        change,
        "-b",
        &server.address,
    ])
    .unwrap();
    let api = Api::announced_in(&server.wait_for("connect at "));
    api.assert_refuses(&source("keys/second.pem", "lines"), OWN);
}

#[test]
fn no_service_answers_to_a_foreign_host() {
    let listeners = "listeners=PLAINTEXT://127.0.0.1:0\nmilena.http.allowed.hosts=proxy.test\n\
        http.listeners=connect://127.0.0.1:0,registry://127.0.0.1:0,sql://127.0.0.1:0\n";
    let folder = Folder::new("foreign-host", listeners, "");
    folder.write("sql.properties", "ksql.streams.state.dir=state\n");
    let mut server = Starting::of(
        folder
            .command()
            .arg("--set=milena.sql.config=sql.properties"),
    )
    .serves();

    for _ in 0..3 {
        let announced = server.wait_for(" at http://");
        let line = match announced.split(' ').nth(1).unwrap() {
            "connect" => "GET /connectors?expand=info",
            "registry" => "GET /subjects",
            _ => "GET /info",
        };
        let api = Api::announced_in(&announced);
        assert_eq!(
            api.ask_as_host("proxy.test", line, &Value::Null).0,
            200,
            "{announced}"
        );

        let (status, answer) = api.ask_as_host("site.test", line, &Value::Null);
        assert!(
            status == 403 && answer.contains("milena.http.allowed.hosts"),
            "{answer}"
        );
    }
}
