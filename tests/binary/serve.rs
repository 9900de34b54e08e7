//! Tests of `milena serve`: it starts, prints the next steps, stops cleanly and starts again. Bad
//! input gets a one-line error and a non-zero exit code, and changes nothing on the disk.

use std::fs;
use std::io::{ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::{
    NO_CONSOLE, PATIENCE, Run, Scratch, Server, assert_contains, contents, free_port, milena,
};

fn serve(data: &Path, more: &[&str]) -> Command {
    let mut command = milena(&["serve", NO_CONSOLE, "--data"]);
    command.arg(data).args(more);
    command
}

#[test]
fn a_port_in_use_is_rejected_before_anything_is_written() {
    let scratch = Scratch::new("port");
    let data = scratch.path().join("data");
    let taken = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let address = taken.local_addr().expect("it has an address").to_string();
    let said = serve(&data, &["--listen", &address]).refusal();
    assert_contains(&said, &address);
    assert_contains(&said, "in use");
    assert!(!data.exists(), "no data directory was created");
}

#[test]
fn unknown_options_keys_and_values_are_rejected_before_anything_is_written() {
    let scratch = Scratch::new("flags");
    let data = scratch.path().join("data");
    let unknown = serve(&data, &["--lisen", "127.0.0.1:1"]).outcome("");
    assert_contains(&unknown.unwrap_err(), "--listen");

    let said = serve(&data, &["--set", "num.partition=3"]).refusal();
    assert_contains(&said, "num.partition");
    assert_contains(&said, "num.partitions");

    let said = serve(&data, &["--set", "num.partitions=many"]).refusal();
    assert_contains(&said, "num.partitions");
    assert_contains(&said, "many");

    let said = serve(&data, &["--config", "/no/such/file.properties"]).refusal();
    assert_contains(&said, "/no/such/file.properties");
    assert!(!data.exists(), "no data directory was created");
}

#[test]
fn a_directory_that_cannot_be_created_is_rejected() {
    let scratch = Scratch::new("unwritable");
    let file = scratch.path().join("file");
    fs::write(&file, "a file, not a directory").expect("a file can be written");
    let address = format!("127.0.0.1:{}", free_port());
    let said = serve(&file.join("data"), &["--listen", &address]).refusal();
    assert_contains(&said, "file/data");
    assert_eq!(
        fs::read_to_string(&file).expect("it is still there"),
        "a file, not a directory"
    );
}

#[test]
fn a_locked_directory_is_rejected_without_changes() {
    let data = Scratch::new("locked");
    let server = Server::with(data.path(), &[]);
    let before: Vec<PathBuf> = contents(data.path()).into_keys().collect();
    let address = format!("127.0.0.1:{}", free_port());
    let said = serve(data.path(), &["--listen", &address]).refusal();
    assert_contains(&said, "another process");
    assert_eq!(
        contents(data.path()).into_keys().collect::<Vec<_>>(),
        before
    );
    assert!(server.stop().success());
}

#[test]
fn directories_with_other_folders_are_rejected_without_changes() {
    let data = Scratch::new("foreign");
    fs::create_dir(data.path().join("letters")).expect("a folder can be created");
    fs::write(data.path().join("letters/first.txt"), "not a log directory")
        .expect("a file can be written");
    let before = contents(data.path());
    let address = format!("127.0.0.1:{}", free_port());
    let said = serve(data.path(), &["--listen", &address]).refusal();
    assert_contains(&said, "meta.properties");
    assert_eq!(contents(data.path()), before);
}

#[test]
fn the_directory_of_another_node_is_rejected_without_changes() {
    let data = Scratch::new("node");
    assert!(Server::with(data.path(), &["node.id=7"]).stop().success());

    let before = contents(data.path());
    let address = format!("127.0.0.1:{}", free_port());
    let said = serve(data.path(), &["--listen", &address, "--set", "node.id=8"]).refusal();
    assert!(said.contains('7') && said.contains('8'), "{said}");
    assert_eq!(contents(data.path()), before);
}

#[test]
fn a_restarted_node_keeps_its_topics() {
    let data = Scratch::new("restart");
    let port = free_port();
    let server = Server::start(data.path(), port, &[]);
    let bootstrap = server.address.clone();
    let topic = |arguments: &[&str]| {
        milena(&["topic"])
            .args(arguments)
            .args(["-b", &bootstrap])
            .succeed()
    };
    topic(&["create", "letters", "--partitions", "3"]);

    let before = topic(&["list", "--json"]);
    assert_contains(&before, "letters");
    assert!(server.stop().success(), "a clean shutdown has exit code 0");
    let server = Server::start(data.path(), port, &[]);
    assert_eq!(
        topic(&["list", "--json"]),
        before,
        "the same topic with the same id"
    );
    assert!(server.stop().success());
}

/// ApiVersions, version 0, correlation id 7, no client id.
const API_VERSIONS: &[u8] = &[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 0xff, 0xff];

fn ask_api_versions(stream: &mut TcpStream) {
    stream
        .write_all(API_VERSIONS)
        .expect("the connection takes a request");
    let mut head = [0; 10];
    stream
        .read_exact(&mut head)
        .expect("the connection is answered");
    assert_eq!(
        head[4..8],
        [0, 0, 0, 7],
        "the reply has the request's correlation id"
    );
    assert_eq!(head[8..10], [0, 0], "no error");
    let mut rest = vec![0; u32::from_be_bytes([head[0], head[1], head[2], head[3]]) as usize - 6];
    stream.read_exact(&mut rest).expect("the whole reply comes");
}

#[test]
fn a_malformed_frame_closes_only_its_own_connection() {
    let data = Scratch::new("malformed");
    let server = Server::with(data.path(), &[]);
    let connect = || {
        let stream = TcpStream::connect(&server.address).expect("it listens");
        stream
            .set_read_timeout(Some(PATIENCE))
            .expect("a timeout can be set");
        stream
    };
    let mut bystander = connect();
    ask_api_versions(&mut bystander);

    let malformed: [&[u8]; 6] = [
        b"GET / HTTP/1.1\r\n\r\n", // a length of 1,195,725,856
        &[0xff, 0xff, 0xff, 0xff], // a negative length
        &[0, 0, 0, 2, 0, 18],      // too short for a header
        &[0, 0, 0, 10, 0x7f, 0xff, 0, 0, 0, 0, 0, 7, 0xff, 0xff], // an unknown API
        &[0, 0, 0, 10, 0, 3, 0x7f, 0xff, 0, 0, 0, 7, 0xff, 0xff], // an unknown version
        // Metadata version 12 with an array of four billion topics
        &[
            0, 0, 0, 16, 0, 3, 0, 12, 0, 0, 0, 7, 0xff, 0xff, 0, 0xff, 0xff, 0xff, 0xff, 0x0f,
        ],
    ];

    for frame in malformed {
        let mut stream = connect();
        stream.write_all(frame).expect("it is taken");

        let mut reply = Vec::new();
        match stream.read_to_end(&mut reply) {
            Ok(_) => assert!(reply.is_empty(), "{frame:?} was answered: {reply:?}"),
            Err(error) => assert_eq!(
                error.kind(),
                ErrorKind::ConnectionReset,
                "{frame:?}: {error}"
            ),
        }

        ask_api_versions(&mut bystander);
    }

    assert!(server.stop().success());
}
