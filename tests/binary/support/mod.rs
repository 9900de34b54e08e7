//! Runs the real binary as a process for tests: starts it, reads its output, kills it and restarts
//! it. It never waits for a fixed time, only for output or for the end of the process.

#![allow(dead_code, unused_imports, reason = "each test uses only a part")]

pub mod cluster;
mod command;
pub mod http;
pub mod journal;
pub mod kafka;
pub mod metadata_log;
pub mod metrics;
pub mod mixed;
pub mod namespaces;
pub mod rpc;
pub mod session;

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;
use std::time::Duration;

use milena_host::{Host, HostOptions};

pub use cluster::wait_until;
pub use command::*;
pub use rpc::Ask;

/// The timeout for any output of a process.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// All files below `folder` with their content, and all folders, except the empty lock files.
pub fn contents(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for path in entries(&folder) {
            if path.is_dir() {
                found.insert(path.clone(), Vec::new());
                folders.push(path);
            } else if !path.ends_with(".lock") {
                let bytes = fs::read(&path).expect("a file can be read");
                found.insert(path, bytes);
            }
        }
    }

    found
}

/// The paths in `folder`, sorted.
pub fn entries(folder: impl AsRef<Path>) -> Vec<PathBuf> {
    let listed = fs::read_dir(folder).expect("the folder can be listed");
    let mut paths = Vec::from_iter(listed.map(|entry| entry.expect("it is listed").path()));
    paths.sort();
    paths
}

/// The names of the [`entries`].
pub fn names_in(folder: impl AsRef<Path>) -> impl Iterator<Item = String> {
    let name = |path: PathBuf| path.file_name().unwrap().to_string_lossy().into_owned();
    entries(folder).into_iter().map(name)
}

/// The batches in the folder of a partition, which a running node may create or remove meanwhile.
pub fn log_bytes(folder: &Path) -> Vec<u8> {
    let listed = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut files = Vec::from_iter(listed.map(|entry| entry.path()));
    files.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    files.sort();
    files.iter().flat_map(fs::read).flatten().collect()
}

/// A temporary directory, removed when this is dropped.
pub struct Scratch(PathBuf);

impl Scratch {
    /// Creates a new directory. `name` is part of its path.
    pub fn new(name: &str) -> Scratch {
        static CREATED: AtomicU32 = AtomicU32::new(0);

        let number = CREATED.fetch_add(1, Ordering::Relaxed);
        let path =
            std::env::temp_dir().join(format!("milena-{name}-{}-{number}", std::process::id()));
        let _ = fs::remove_dir_all(&path);
        fs::create_dir_all(&path).expect("a temporary directory can be made");
        Scratch(path)
    }

    /// The path.
    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// The path of the binary. Only the proofs take it from `MILENA`: a forgotten variable must not
/// make `cargo test` pass on another build.
pub fn binary() -> PathBuf {
    let is_proof = env!("CARGO_CRATE_NAME") != "binary";
    match std::env::var_os("MILENA") {
        Some(given) if is_proof => given.into(),
        _ => env!("CARGO_BIN_EXE_milena").into(),
    }
}

/// The binary with these arguments and captured output.
pub fn milena(arguments: &[&str]) -> Command {
    let mut command = Command::new(binary());
    command.args(arguments).stdin(Stdio::null());
    command
}

/// A host for a client inside the test.
pub fn host() -> Host {
    // A new host installs a panic hook that aborts the process. A failing test must unwind instead,
    // so that its servers are stopped and the other tests go on. Two tests at once could put back
    // each other's hooks.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);

    let hook = std::panic::take_hook();
    let host = Host::new(HostOptions::default()).expect("a runtime can be made");
    std::panic::set_hook(hook);
    host
}

/// Keeps `milena serve` and `milena dev` from starting the console on its usual port.
pub const NO_CONSOLE: &str = "--set=http.listeners=";

/// Lets the system choose a free port.
pub const ANY_PORT: u16 = 0;

/// Tests choose ports below the system's ephemeral range, so that neither an outgoing connection
/// nor a listener on [`ANY_PORT`] can take a chosen port before it is used.
const PORTS: std::ops::Range<u32> = 10_000..20_000;

/// A free port that no other test uses. It is even, and the next port is reserved too.
pub fn free_port() -> u16 {
    static CHOSEN: AtomicU32 = AtomicU32::new(0);

    // parallel test programs start at different ports
    let begin = std::process::id().wrapping_mul(64);
    let pairs = (PORTS.end - PORTS.start) / 2;
    let mut tried = (0..pairs).map(|_| {
        let pair = begin.wrapping_add(CHOSEN.fetch_add(1, Ordering::Relaxed)) % pairs;
        u16::try_from(PORTS.start + 2 * pair).expect("the range is one of ports")
    });
    tried
        .find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok())
        .expect("a loopback port is free")
}

/// A `milena serve` that is still starting. It is killed when this is dropped.
pub struct Starting(Server);

impl Starting {
    /// Starts a process that will print its address.
    pub fn of(command: &mut Command) -> Starting {
        let spawned = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn();

        let mut child = spawned.expect("the built binary starts");
        let lines = lines_of(child.stdout.take().expect("stdout is piped"));
        let errors = Some(passed_on(child.stderr.take().expect("stderr is piped")));
        Starting(Server {
            child,
            address: String::new(),
            lines,
            said: Vec::new(),
            errors,
        })
    }

    /// The process, for a command that does not print a broker's address.
    pub fn started(self) -> Server {
        self.0
    }

    /// Waits until the process prints its address.
    pub fn serves(self) -> Server {
        let Starting(mut server) = self;
        let address = server.text_after("listening on ");
        server.address = address
            .split([' ', ','])
            .next()
            .expect("it says where")
            .to_owned();
        server
    }
}

/// A running `milena serve`. It is killed when this is dropped.
pub struct Server {
    child: Child,
    /// The address for clients.
    pub address: String,
    lines: mpsc::Receiver<String>,
    /// The output lines up to the last one that was waited for.
    pub said: Vec<String>,
    /// The complete standard error, after the process has ended.
    errors: Option<thread::JoinHandle<String>>,
}

impl Server {
    /// Starts the server with `data` and `port`, and waits until it prints its address.
    pub fn start(data: &Path, port: u16, more: &[&str]) -> Server {
        let address = format!("127.0.0.1:{port}");
        let data = data.to_str().expect("the scratch path is UTF-8");
        let mut command = milena(&["serve", NO_CONSOLE, "--data", data, "--listen", &address]);
        Starting::of(command.args(more)).serves()
    }

    /// Starts the server on any port. Each of the `settings` is `KEY=VALUE`.
    pub fn with(data: &Path, settings: &[&str]) -> Server {
        let flags = Vec::from_iter(settings.iter().flat_map(|setting| ["--set", setting]));
        Server::start(data, ANY_PORT, &flags)
    }

    /// One of our commands for this server.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = milena(arguments);
        command.args(["-b", &self.address]);
        command
    }

    /// Waits for an output line that contains `text`, and returns the rest of that line.
    pub fn text_after(&mut self, text: &str) -> String {
        let line = self.wait_for(text);
        let (_, rest) = line.split_once(text).expect("it was waited for");
        rest.to_owned()
    }

    /// Starts the server with a property file, without waiting until it is ready.
    pub fn begin(config: &Path) -> Starting {
        Starting::of(&mut milena(&[
            "serve",
            "--config",
            config.to_str().expect("the scratch path is UTF-8"),
        ]))
    }

    /// Waits for an output line that contains `text`, and returns it.
    pub fn wait_for(&mut self, text: &str) -> String {
        loop {
            match self.lines.recv_timeout(PATIENCE) {
                Ok(line) => {
                    self.said.push(line.clone());
                    if line.contains(text) {
                        return line;
                    }
                }
                Err(error) => {
                    panic!(
                        "the server did not print {text:?}: {error}; its status: {:?}",
                        self.child.try_wait()
                    )
                }
            }
        }
    }

    /// Kills the process with SIGKILL.
    pub fn kill(mut self) {
        self.child.kill().expect("a running child can be killed");
        self.child.wait().expect("a killed child ends");
    }

    /// Stops the process with SIGTERM, and waits.
    pub fn stop(mut self) -> ExitStatus {
        self.terminate();
        self.child.wait().expect("the server ends")
    }

    /// Sends SIGTERM.
    pub fn terminate(&self) {
        signal(self.pid(), "-TERM");
    }

    /// Whether the process has ended.
    pub fn has_ended(&mut self) -> bool {
        self.child.try_wait().expect("it was started").is_some()
    }

    /// Waits until the process has ended.
    pub fn wait_for_end(&mut self) {
        self.child.wait().expect("the server ends");
    }

    /// Waits until the process ends by itself. Returns its status and its standard error.
    pub fn ended(mut self) -> (ExitStatus, String) {
        let status = self.child.wait().expect("the server ends");
        let errors = self.errors.take().expect("they are taken once");
        (
            status,
            errors.join().expect("standard error is read to its end"),
        )
    }

    /// Its process id.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn lines_of(stdout: impl Read + Send + 'static) -> mpsc::Receiver<String> {
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || {
        for line in BufReader::new(stdout).lines().map_while(Result::ok) {
            if sender.send(line).is_err() {
                break;
            }
        }
    });

    receiver
}

/// Prints the process's standard error, and stores it.
#[allow(
    clippy::disallowed_macros,
    reason = "the output helps to debug failing tests"
)]
fn passed_on(stderr: impl Read + Send + 'static) -> thread::JoinHandle<String> {
    thread::spawn(move || {
        let mut said = String::new();
        for line in BufReader::new(stderr).lines().map_while(Result::ok) {
            eprintln!("{line}");
            said.push_str(&line);
            said.push('\n');
        }
        said
    })
}

/// The text that tests send. It has many lines, some of them empty or not ASCII.
pub fn book() -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/data/opticks.txt");
    fs::read_to_string(path).expect("the book is shipped in tests/data")
}

/// kcat for the brokers at `address`.
pub fn kcat(address: &str, arguments: &[&str]) -> Command {
    let mut command = foreign("kcat", "kcat");
    command.args(["-b", address]).args(arguments);
    command
}

/// A foreign program. If it is missing, the test fails with the package to install.
pub fn foreign(program: &str, package: &str) -> Command {
    let found = Command::new("sh")
        .args(["-c", &format!("command -v {program}")])
        .feed("");
    assert!(
        found.status.success(),
        "missing program: {program} (Debian: apt-get install {package})"
    );
    Command::new(program)
}
