//! A program that runs beside others, and the queue in which it waits for its turn.

use std::fs::File;
use std::io;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};

/// One run of a program.
pub struct Job {
    pub name: String,
    pub queue: Queue,
    /// Whether it selects tests by name, and so must fail if it finds none.
    pub is_filtered: bool,
    command: Command,
}

/// All queues run at the same time.
#[derive(Clone, Copy, PartialEq)]
pub enum Queue {
    /// Tests with timeouts on the real clock, one program at a time. The ports that they choose
    /// are below 20,000.
    RealTime,
    /// The tests in Python. They have timeouts too, and choose ports from 20,000.
    Python,
    /// Programs without timeouts. They have a low priority, and use the cores while the others wait.
    Computing,
}

impl Queue {
    pub const ALL: [Queue; 3] = [Queue::RealTime, Queue::Python, Queue::Computing];

    /// How many of its jobs run at a time.
    pub fn width(self) -> usize {
        match self {
            Queue::RealTime | Queue::Python => 1,
            // Each program has a thread for each core, but often ends with one long test.
            Queue::Computing => cores().min(4),
        }
    }
}

impl Job {
    pub fn new(name: &str, queue: Queue, command: Command) -> Job {
        let command = match queue {
            Queue::RealTime | Queue::Python => command,
            Queue::Computing => with_low_priority(&command),
        };
        Job {
            name: name.to_owned(),
            queue,
            is_filtered: false,
            command,
        }
    }

    /// Sets [`Job::is_filtered`].
    pub fn filtered(mut self) -> Job {
        self.is_filtered = true;
        self
    }

    /// Runs the program to its end. Its output goes to a file: a server that a failed test leaves
    /// behind would keep a pipe open for ever.
    pub fn run(&mut self, log: &Path) -> io::Result<ExitStatus> {
        let file = File::create(log)?;
        self.command
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file)
            .status()
    }
}

pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

fn with_low_priority(command: &Command) -> Command {
    let mut nice = Command::new("nice");
    nice.args(["-n", "15"])
        .arg(command.get_program())
        .args(command.get_args());

    if let Some(folder) = command.get_current_dir() {
        nice.current_dir(folder);
    }
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => nice.env(name, value),
            None => nice.env_remove(name),
        };
    }
    nice
}
