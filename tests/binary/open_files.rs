//! A node with more partitions, and then more clients, than it may have open files.

use std::collections::BTreeSet;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::{PATIENCE, Run, Scratch, Server, Starting};

const LIMIT: usize = 256;
/// What `LIMIT` leaves for the connections of clients.
const CLIENTS: usize = 84;
const PARTITIONS: usize = 600;
/// Enough keys for nearly all partitions.
const RECORDS: usize = 3000;

/// A server whose soft and hard limit of open files is `LIMIT`.
fn start(data: &Path, settings: &[&str]) -> Server {
    let mut command = Command::new("sh");
    command
        .args(["-c", &format!("ulimit -n {LIMIT} && exec \"$@\""), "sh"])
        .arg(env!("CARGO_BIN_EXE_milena"))
        .args(["serve", "--listen", "127.0.0.1:0", "--data"])
        .arg(data)
        .args(settings.iter().flat_map(|setting| ["--set", setting]))
        .stdin(Stdio::null());
    Starting::of(&mut command).serves()
}

/// Runs kcat on the topic with `input`, and returns what it prints.
fn kcat(server: &Server, arguments: &[&str], input: &str) -> String {
    crate::support::kcat(&server.address, &["-t", "many"])
        .args(arguments)
        .succeed_with(input)
}

/// The records of the topic as `key:value`, sorted, and the number of partitions that have any.
fn read_all(server: &Server) -> (Vec<String>, usize) {
    let printed = kcat(server, &["-C", "-e", "-q", "-f", "%p %k:%s\\n"], "");
    let mut records = Vec::new();
    let mut partitions = BTreeSet::new();
    for line in printed.lines() {
        let (partition, record) = line.split_once(' ').expect("the format has a space");
        partitions.insert(partition);
        records.push(record.to_owned());
    }

    records.sort();
    (records, partitions.len())
}

/// Whether the server answers ApiVersions from `client_id` on `stream`.
fn is_served(stream: &mut TcpStream, client_id: &str) -> bool {
    let length = client_id.len() as u8;
    let mut request = vec![0, 0, 0, 10 + length, 0, 18, 0, 0, 0, 0, 0, 1, 0, length];
    request.extend(client_id.as_bytes());

    stream.set_read_timeout(Some(PATIENCE)).expect("it is open");
    let mut size = [0; 4];
    if stream.write_all(&request).is_err() || stream.read_exact(&mut size).is_err() {
        return false;
    }

    let mut reply = vec![0; u32::from_be_bytes(size) as usize];
    stream.read_exact(&mut reply).is_ok()
}

#[test]
fn more_partitions_than_open_files_are_written_and_read_and_survive_a_kill() {
    let data = Scratch::new("open-files");
    let server = start(data.path(), &[]);
    server
        .command(&["topic", "create", "many"])
        .args(["--partitions", &PARTITIONS.to_string()])
        .succeed();

    let mut records: Vec<String> = (0..RECORDS).map(|key| format!("{key}:v{key}")).collect();
    records.sort();
    let options = ["-P", "-K", ":", "-X", "enable.idempotence=true"];
    kcat(&server, &options, &(records.join("\n") + "\n"));

    let (read, partitions) = read_all(&server);
    assert_eq!(read, records);
    assert!(partitions > 2 * LIMIT, "{partitions} partitions are used");

    let open = fs::read_dir(format!("/proc/{}/fd", server.pid())).expect("it runs");
    assert!(open.count() < LIMIT - CLIENTS, "clients have their share");

    server.kill();
    let server = start(data.path(), &[]);
    assert_eq!(read_all(&server).0, records);

    server.terminate();
    let (status, log) = server.ended();
    assert!(status.success());
    assert!(!log.contains("ERROR") && !log.contains("Too many"), "{log}");
}

#[test]
fn without_descriptors_new_clients_are_turned_away_but_not_brokers() {
    let data = Scratch::new("open-files-clients");
    let server = start(data.path(), &[]);
    let connect = || TcpStream::connect(&server.address).expect("it listens");

    let mut served = Vec::new();
    for _ in 0..LIMIT + 50 {
        let mut stream = connect();
        if is_served(&mut stream, "application") {
            served.push(stream);
        }
    }
    assert_eq!(served.len(), CLIENTS);
    assert!(is_served(&mut connect(), "broker-2-fetcher"));
    assert!(is_served(&mut served[0], "application"));

    server.terminate();
    let (_, log) = server.ended();
    let warnings = log.matches("the limit of 256 open files").count();
    assert!((1..10).contains(&warnings), "{log}");
}

#[test]
fn a_brokers_client_id_is_not_enough_without_a_brokers_rights() {
    for (super_user, is_broker) in [("User:ANONYMOUS", true), ("User:broker", false)] {
        let data = Scratch::new("open-files-rights");
        let settings = [
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            &format!("super.users={super_user}"),
        ];
        let server = start(data.path(), &settings);
        let connect = || TcpStream::connect(&server.address).expect("it listens");

        let _clients: Vec<TcpStream> = (0..CLIENTS).map(|_| connect()).collect();
        assert!(!is_served(&mut connect(), "application"));
        assert_eq!(is_served(&mut connect(), "broker-2-fetcher"), is_broker);
    }
}

#[test]
fn idle_http_connections_leave_descriptors_for_files_and_clients() {
    let data = Scratch::new("open-files-http");
    let listeners = "http.listeners=metrics://127.0.0.1:0,console://127.0.0.1:0";
    let mut server = start(data.path(), &[listeners, "milena.http.timeout.ms=600000"]);
    server.wait_for("console at ");

    let lines = server.said.iter();
    let addresses: Vec<&str> = lines
        .filter_map(|line| line.split("http://").nth(1))
        .collect();
    assert_eq!(addresses.len(), 2, "{:?}", server.said);

    let mut idle = Vec::new();
    for address in addresses {
        let connect = || TcpStream::connect(address).expect("it listens");
        idle.extend((0..LIMIT).map(|_| connect()));

        // A process without descriptors could not even accept this connection to close it.
        let mut last = connect();
        last.set_read_timeout(Some(PATIENCE)).expect("it is open");
        assert_eq!(last.read(&mut [0]).expect("the server closes it"), 0);
    }

    let open = fs::read_dir(format!("/proc/{}/fd", server.pid())).expect("it runs");
    assert!(open.count() < LIMIT / 3);
    kcat(&server, &["-P", "-K", ":"], "key:value\n");
    assert_eq!(read_all(&server).0, ["key:value"]);
}
