//! The node of a rehearsal. It is a child process, which removes its data and ends when its standard
//! input closes, however its parent ends. It starts no companion, and a backup has no mirror, so
//! nothing that was restored can reach another system.

#![allow(clippy::disallowed_methods, reason = "threads read the child's output")]

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use milena_client::{Client, ClientConfig, HostPort, SecuritySettings};
use milena_config::{ServerConfig, parse_set};
use milena_host::Host;
use milena_node::Node;
use milena_runtime::sync::oneshot;
use milena_runtime::{Runtime, select};
use milena_terminal::{Problem, output};

use crate::child;
use crate::temporary::TemporaryDirectory;

const USER: &str = "milena-rehearsal";

/// Other users of the machine can reach the port, so it has a login.
const SETTINGS: [&str; 8] = [
    "listeners=SASL_PLAINTEXT://127.0.0.1:0",
    "sasl.enabled.mechanisms=PLAIN",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "http.listeners=",
    "auto.create.topics.enable=false",
    "log.cleaner.enable=false",
    "offsets.topic.num.partitions=8",
    "share.coordinator.state.topic.num.partitions=1",
];

/// A running node, as its parent sees it.
pub(super) struct Scratch {
    pub client: Client,
    /// The free space of its disk.
    pub free_bytes: u64,
    process: Process,
}

struct Process(Child);

impl Scratch {
    /// Starts a node below `directory`, or in the system's directory for temporary files.
    pub async fn start(runtime: &Runtime, directory: Option<&Path>) -> Result<Scratch, Problem> {
        let failed =
            |error: std::io::Error| format!("cannot start the node of the rehearsal: {error}");
        let mut command = Command::new(std::env::current_exe().map_err(failed)?);
        command
            .arg("rehearsal-node")
            .env("RUST_LOG", "error")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command.envs(directory.map(|directory| ("TMPDIR", directory)));
        let mut process = Process(command.spawn().map_err(failed)?);

        // Its log would read like changes in the live cluster. Only why it has ended is of interest.
        let log = BufReader::new(process.0.stderr.take().expect("it is piped"));
        let (sender, last_words) = oneshot::channel();
        std::thread::spawn(move || sender.send(log.lines().map_while(Result::ok).last()));

        let output = BufReader::new(process.0.stdout.take().expect("it is piped"));
        let (sender, first_line) = oneshot::channel();
        std::thread::spawn(move || sender.send(output.lines().next().and_then(Result::ok)));
        let line = first_line.await.ok().flatten().unwrap_or_default();
        let Ok((port, password, free_bytes)) = serde_json::from_str::<(u16, String, u64)>(&line)
        else {
            drop(process);
            let reason = last_words.await.ok().flatten().unwrap_or_default();
            return Err(format!("its node has not started, and says \"{reason}\""));
        };

        let login = SecuritySettings::from_iter([
            ("security.protocol", "SASL_PLAINTEXT"),
            ("sasl.mechanism", "PLAIN"),
            ("sasl.username", USER),
            ("sasl.password", &password),
        ]);
        let security = login
            .load(runtime)
            .await
            .map_err(|error| error.to_string())?;
        let address = HostPort {
            host: "127.0.0.1".to_owned(),
            port,
        };
        Ok(Scratch {
            client: Client::with_security(
                runtime,
                vec![address],
                ClientConfig::default(),
                security,
            ),
            free_bytes,
            process,
        })
    }

    /// Returns when the node has removed its data. Unlike a drop, this delays no checkpoint.
    pub async fn stop(self) {
        let (sender, stopped) = oneshot::channel();
        std::thread::spawn(move || {
            drop(self.process);
            sender.send(())
        });
        let _ = stopped.await;
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // This closes its standard input first.
        let _ = self.0.wait();
    }
}

/// Runs the node in this process.
pub async fn run_scratch_node(host: &Host) -> Result<(), Problem> {
    let runtime = &host.runtime();
    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;
    let (sender, input_closed) = oneshot::channel();
    child::when_input_closes(move || {
        let _ = sender.send(());
    });

    let directory = TemporaryDirectory::new(runtime, "rehearsal")?;
    let path = directory.path().to_str().filter(|path| !path.contains(','));
    let path = path.ok_or("the directory of a rehearsal must be UTF-8, and have no comma")?;
    let space = async { runtime.storage.attach(path, false).await?.space().await };
    let free_bytes = space
        .await
        .map_err(|error| format!("{path}: {error}"))?
        .free;

    let password = format!(
        "{:016x}{:016x}",
        runtime.entropy.next_u64(),
        runtime.entropy.next_u64()
    );
    let node = Box::pin(Node::start(runtime, config(path, &password)?))
        .await
        .map_err(|error| error.to_string())?;
    output::line(serde_json::json!([
        node.address().port(),
        password,
        free_bytes
    ]));
    output::flush();

    select! {
        reason = node.failed() => return Err(format!("the node of the rehearsal failed: {reason}")),
        _ = signals.next() => {}
        _ = input_closed => {}
    }
    node.stop().await
}

fn config(directory: &str, password: &str) -> Result<ServerConfig, Problem> {
    let own = [
        format!("log.dirs={directory}/data"),
        format!("super.users=User:{USER}"),
        format!(
            "listener.name.sasl_plaintext.plain.sasl.jaas.config=\
             org.apache.kafka.common.security.plain.PlainLoginModule required \
             username=\"{USER}\" password=\"{password}\" user_{USER}=\"{password}\";"
        ),
    ];

    let mut settings = Vec::new();
    for text in SETTINGS.into_iter().chain(own.iter().map(String::as_str)) {
        settings.push(parse_set(text).map_err(|error| error.to_string())?);
    }
    let (config, _) = ServerConfig::new(settings).map_err(|error| error.to_string())?;
    Ok(config)
}
