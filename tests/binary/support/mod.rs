//! Runs the real binary as a process for tests: starts it, reads its output, kills it and restarts
//! it. It never waits for a fixed time, only for output or for the end of the process.

#![allow(dead_code, reason = "each test uses only a part")]

pub mod cluster;
pub mod journal;
pub mod kafka;
pub mod metadata_log;
pub mod metrics;
pub mod mixed;
pub mod namespaces;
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

/// The timeout for any output of a process.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// All files below `folder` with their content, and all folders, except the empty lock files.
pub fn contents(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("the folder can be listed") {
            let path = entry.expect("an entry can be read").path();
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
        let line = server.wait_for("listening on ");
        let (_, address) = line.split_once("listening on ").expect("it was waited for");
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
        let status = Command::new("kill")
            .arg(self.child.id().to_string())
            .status()
            .expect("kill(1) runs");
        assert!(status.success(), "SIGTERM was sent");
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

/// A foreign program. If it is missing, the test fails with the package to install.
pub fn foreign(program: &str, package: &str) -> Command {
    let found = Command::new("sh")
        .args(["-c", &format!("command -v {program}")])
        .output()
        .expect("sh runs");
    assert!(
        found.status.success(),
        "missing program: {program} (Debian: apt-get install {package})"
    );
    Command::new(program)
}
