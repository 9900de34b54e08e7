//! `sim serve` as a process: real clients on its ports, and faults through its API and `sim ctl`.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, SystemTime};

use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::find_coordinator_response::FindCoordinatorResponse;
use milena_wire::messages::metadata_request::MetadataRequest;
use milena_wire::{Piece, Request, frame};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

/// How long a test waits for an answer.
const PATIENCE: Duration = Duration::from_secs(120);

/// A served cluster on ports that the system chooses. It is killed when this is dropped.
pub struct Server {
    process: Child,
    /// The addresses of the nodes, with commas between them.
    pub bootstrap: String,
    /// `host:port` of the API.
    pub api: String,
}

impl Server {
    /// Starts `sim serve` with further `arguments`, and waits until it is ready.
    pub fn start(arguments: &[&str]) -> Server {
        let mut process = Command::new(env!("CARGO_BIN_EXE_sim"))
            .args(["serve", "--port", "0", "--api-port", "0"])
            .args(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();

        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let mut after = |prefix: &str| {
            let line = lines.next().expect("the cluster starts").unwrap();
            line.strip_prefix(prefix).unwrap().to_owned()
        };
        Server {
            bootstrap: after("bootstrap.servers="),
            api: after("api=http://"),
            process,
        }
    }

    /// The JSON at `path`.
    pub fn get(&self, path: &str) -> Value {
        let (status, body) = self.http("GET", path, &format!("Host: {}", self.api), "");
        assert_eq!(status, 200, "{body}");
        serde_json::from_str(&body).unwrap()
    }

    /// The status and the JSON of the answer.
    pub fn post(&self, path: &str, body: &Value) -> (u16, Value) {
        let host = format!("Host: {}", self.api);
        let (status, body) = self.http("POST", path, &host, &body.to_string());
        (status, serde_json::from_str(&body).unwrap())
    }

    /// Requires that `body` is refused, and that the answer offers `choice`.
    #[track_caller]
    pub fn suggests(&self, path: &str, body: &Value, choice: &str) {
        let (status, answer) = self.post(path, body);
        assert_eq!(status, 400, "{body}");
        let choices = answer["choices"].as_array().unwrap();
        assert!(choices.contains(&json!(choice)), "{body}: {answer}");
    }

    /// The status and the body of the answer to a request with these lines of `headers`.
    pub fn http(&self, method: &str, path: &str, headers: &str, body: &str) -> (u16, String) {
        let mut stream = connect(&self.api);
        let length = body.len();
        let request = format!(
            "{method} {path} HTTP/1.1\r\n{headers}\r\nConnection: close\r\n\
             Content-Length: {length}\r\n\r\n{body}"
        );
        stream.write_all(request.as_bytes()).unwrap();
        stream.shutdown(std::net::Shutdown::Write).unwrap();

        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        (status, body.to_owned())
    }

    /// Runs `sim ctl` with the words of `line`.
    pub fn ctl(&self, line: &str) -> Output {
        sim(&format!("ctl --api http://{} {line}", self.api))
    }

    /// The address of the node with this id.
    pub fn node(&self, id: i64) -> &str {
        self.bootstrap.split(',').nth(id as usize - 1).unwrap()
    }

    fn leader(&self, partition: &str) -> Option<i64> {
        self.get("/cluster")["partitions"][partition]["leader"].as_i64()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn sim(line: &str) -> Output {
    let mut sim = Command::new(env!("CARGO_BIN_EXE_sim"));
    sim.args(line.split(' ')).output().unwrap()
}

pub fn connect(address: &str) -> TcpStream {
    let stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream
}

/// Sends one Kafka request, and returns its response.
pub fn call<R: Request>(stream: &mut TcpStream, version: i16, request: &R) -> R::Response {
    for piece in frame::encode_request(1, None, version, request).unwrap() {
        if let Piece::Bytes(bytes) = piece {
            stream.write_all(&bytes).unwrap();
        }
    }

    let mut length = [0; 4];
    stream.read_exact(&mut length).unwrap();
    let mut response = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut response).unwrap();

    let mut response = bytes::Bytes::from(response);
    frame::decode_response_header(&mut response, R::KEY, version).unwrap();
    milena_wire::decode(response, version).unwrap()
}

/// Asks until `answer` has one.
pub fn eventually<T>(mut answer: impl FnMut() -> Option<T>) -> T {
    let began = SystemTime::now();
    loop {
        if let Some(answer) = answer() {
            return answer;
        }
        assert!(began.elapsed().unwrap() < PATIENCE, "it never happened");
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn a_killed_leader_drops_its_clients_and_is_replaced_until_the_repair() {
    let mut server = Server::start(&["--topic", "orders:4"]);
    let leader = server.leader("orders-3").unwrap();

    let mut stream = connect(server.node(leader));
    let metadata = call(&mut stream, 9, &MetadataRequest::default());
    let mut advertised = Vec::new();
    for broker in &metadata.brokers {
        advertised.push((broker.node_id, format!("{}:{}", broker.host, broker.port)));
    }
    advertised.sort();
    let advertised: Vec<String> = advertised.into_iter().map(|(_, at)| at).collect();
    assert_eq!(advertised.join(","), server.bootstrap);

    let killed = server.ctl("fault kill leader:orders-3 down=1h");
    let said = String::from_utf8_lossy(&killed.stdout);
    assert_eq!(said, format!("kill n{leader} down=3600s\n"));
    assert_eq!(stream.read(&mut [0]).unwrap(), 0);
    eventually(|| server.leader("orders-3").filter(|new| *new != leader));

    assert_eq!(server.post("/heal", &json!({})).0, 200);
    let cluster = server.get("/cluster");
    assert_eq!(cluster["nodes"][leader as usize - 1]["up"], true);
    let isr = cluster["partitions"]["orders-3"]["isr"].as_array().unwrap();
    assert_eq!(isr.len(), 3);

    kill_process(Pid::from_child(&server.process), Signal::TERM).unwrap();
    assert!(server.process.wait().unwrap().success());
}

#[test]
fn clients_find_a_coordinator_where_it_was_moved() {
    let server = Server::start(&[]);
    let mut stream = connect(server.node(1));
    let mut coordinator = |group: &'static str| {
        let request = FindCoordinatorRequest {
            key: group.into(),
            ..Default::default()
        };
        let found: FindCoordinatorResponse = call(&mut stream, 3, &request);
        (found.error_code == 0).then_some(i64::from(found.node_id))
    };

    // The hash of the second one is negative.
    for group in ["audit", "billing"] {
        let before = eventually(|| coordinator(group));
        let fault = json!({ "kind": "move", "node": format!("group:{group}") });
        let (status, moved) = server.post("/faults", &fault);
        assert_eq!((status, &moved["node"]), (200, &json!(before)), "{moved}");

        assert_ne!(moved["to"], before);
        eventually(|| coordinator(group).filter(|after| moved["to"] == *after));
    }
}

#[test]
fn bad_input_gets_the_valid_choices_and_other_sites_get_nothing() {
    let server = Server::start(&["--nodes", "1", "--topic", "orders:2"]);

    for (fault, choice) in [
        (json!({ "kind": "kil", "node": 1 }), "kill"),
        (json!({ "kind": "kill", "node": 2 }), "1"),
        (
            json!({ "kind": "kill", "node": "leader:order-1" }),
            "orders",
        ),
        (
            json!({ "kind": "kill", "node": "leader:orders-2" }),
            "orders-1",
        ),
        (json!({ "kind": "kill", "node": 1, "for": "1s" }), "down"),
        (json!({ "kind": "cut", "node": 1, "way": "up" }), "both"),
    ] {
        server.suggests("/faults", &fault, choice);
    }

    let refused = server.ctl("report --topic order");
    assert!(String::from_utf8_lossy(&refused.stderr).contains("choices: orders"));
    let refused = server.ctl("fault pause 1 for=soon");
    assert!(!refused.status.success());
    assert!(String::from_utf8_lossy(&refused.stderr).contains("such as 500ms"));

    let kill = json!({ "kind": "kill", "node": 1 }).to_string();
    let from_page = format!("Host: {}\r\nOrigin: http://shop.example", server.api);
    assert_eq!(server.http("POST", "/faults", &from_page, &kill).0, 403);
    let rebound = "Host: shop.example";
    assert_eq!(server.http("GET", "/cluster", rebound, "").0, 403);
    assert_eq!(server.get("/history"), json!([]));

    let mut stream = connect(server.node(1));
    stream.write_all(&u32::MAX.to_be_bytes()).unwrap();
    assert!(matches!(stream.read(&mut [0]), Ok(0)));
}

#[test]
fn the_journal_is_on_unless_it_is_switched_off() {
    const KEY: &str = "milena.log.journal.enable";
    const BROKER: i8 = 4;
    let value_with = |arguments: &[&str]| {
        let server = Server::start(arguments);
        let request = DescribeConfigsRequest {
            resources: vec![DescribeConfigsResource {
                resource_type: BROKER,
                resource_name: "1".into(),
                configuration_keys: Some(vec![KEY.into()]),
                ..Default::default()
            }],
            ..Default::default()
        };
        let response = call(&mut connect(server.node(1)), 4, &request);
        let value = response.results[0].configs[0].value.as_ref();
        value.unwrap().to_string()
    };

    assert_eq!(value_with(&["--nodes", "1"]), "true");
    let off = format!("{KEY}=false");
    assert_eq!(value_with(&["--nodes", "1", "--set", &off]), "false");
}

#[test]
fn a_cluster_that_cannot_start_says_why() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();

    for (arguments, sentence) in [
        (format!("--nodes 1 --port {port}"), "--port chooses another"),
        ("--port 0 --nodes 0".to_owned(), "--nodes must be from 1"),
        (
            "--port 0 --set node.id=4".to_owned(),
            "sets `node.id` itself",
        ),
        ("--port 0 --nodes 1 --topic a/b".to_owned(), "--topic a/b: "),
    ] {
        let output = sim(&format!("serve --api-port 0 {arguments}"));
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{arguments}");
        assert!(said.contains(sentence), "{arguments}: {said}");
    }
}
