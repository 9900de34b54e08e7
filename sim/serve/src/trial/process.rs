//! A process of the user's, with all that it starts. None of them outlives this value, or us.
//!
//! A shell leads their process group, and reads from a pipe that only we can write to. The pipe
//! ends when we close it or die, even by SIGKILL, and then that guard kills them.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process, kill_process_group};

/// The guard reads the program's id, and waits. Wrappers such as `timeout` leave the group, so it
/// also looks for the descendants in other groups. Slim images have no `ps`, and there it reaches
/// only the program's own group. The kernel sends SIGHUP to a frozen group whose parent has died.
const GUARD: &str = r#"
trap '' HUP INT TERM
read -r program || kill -9 0
read -r _
kill -9 $(ps -A -o pid= -o ppid= -o pgid= | awk -v own=$$ -v program="$program" '
    { parent[$1] = $2; group[$1] = $3 }
    END {
        for (id in group) ids[++count] = id
        for (i = 1; i <= count; i++)
            for (up = ids[i]; group[ids[i]] != own && up + 0 > 1; up = parent[up])
                if (up in group && (group[up] == own || group[up] == program)) { print ids[i]; break }
    }')
kill -9 "-$program"
kill -9 0
"#;

const TAIL_BYTES: u64 = 4 << 10;
const TAIL_LINES: usize = 12;

pub(super) struct Process {
    program: Child,
    guard: Child,
}

impl Process {
    pub fn start(command: &mut Command) -> io::Result<Process> {
        let mut guard = Command::new("/bin/sh")
            .args(["-c", GUARD])
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .map_err(|error| io::Error::other(format!("/bin/sh: {error}")))?;

        let started = command
            .process_group(guard.id() as i32)
            .stdin(Stdio::null())
            .spawn();
        let program = started.inspect_err(|_| drop(guard.wait()))?;

        let mut process = Process { program, guard };
        let pipe = process.guard.stdin.as_mut().expect("it is piped");
        writeln!(pipe, "{}", process.program.id())?;
        Ok(process)
    }

    /// `None` while it runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.program.try_wait().ok().flatten()
    }

    pub fn freeze(&self) {
        self.signal(Signal::STOP);
        let _ = kill_process(Pid::from_child(&self.guard), Signal::CONT);
    }

    pub fn thaw(&self) {
        self.signal(Signal::CONT);
    }

    fn signal(&self, signal: Signal) {
        // The second group exists only if the program has made one of its own.
        for leader in [&self.guard, &self.program] {
            let _ = kill_process_group(Pid::from_child(leader), signal);
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The program must do no more work while the guard looks around. Waiting closes the pipe.
        self.freeze();
        let _ = self.guard.wait();

        // This is for a guard that somebody has killed.
        self.signal(Signal::KILL);
        let _ = self.program.kill();
        let _ = self.program.wait();
    }
}

/// `sentence`, followed by the last lines of the log at `path`.
pub(super) fn with_last_output(sentence: &str, path: &Path) -> String {
    let bytes = tail(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.trim_end().lines().collect();
    if lines.is_empty() {
        return format!("{sentence}\n  (it has printed nothing)");
    }

    let last = &lines[lines.len().saturating_sub(TAIL_LINES)..];
    format!(
        "{sentence}\n  the end of {}:\n  | {}",
        path.display(),
        last.join("\n  | ")
    )
}

fn tail(path: &Path) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(
        file.metadata()?.len().saturating_sub(TAIL_BYTES),
    ))?;

    let mut bytes = Vec::new();
    file.take(TAIL_BYTES).read_to_end(&mut bytes)?;
    Ok(bytes)
}
