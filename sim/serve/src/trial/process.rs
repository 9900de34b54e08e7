//! A process of the user's, with all that it starts. None of them outlives this value, or us.
//!
//! A shell leads their process group, and reads from a pipe that only we can write to. The pipe
//! ends when we die, even by SIGKILL, and then that guard kills them.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process, kill_process_group};

use super::family::Family;

/// The guard reads the program's id, and then each new list of its other process groups. With `ps`,
/// which slim images lack, it also finds the descendants that are newer than the last list. The
/// kernel sends SIGHUP to a frozen group whose parent has died.
const GUARD: &str = r#"
trap '' HUP INT TERM
read -r program || kill -9 0
groups=
while read -r line; do groups=$line; done
kill -9 $(ps -A -o pid= -o ppid= -o pgid= | awk -v own=$$ -v program="$program" '
    { parent[$1] = $2; group[$1] = $3 }
    END {
        for (id in group) ids[++count] = id
        for (i = 1; i <= count; i++)
            for (up = ids[i]; group[ids[i]] != own && up + 0 > 1; up = parent[up])
                if (up in group && (group[up] == own || group[up] == program)) { print ids[i]; break }
    }')
for group in $groups $program; do kill -9 "-$group"; done
kill -9 0
"#;

const TAIL_BYTES: u64 = 4 << 10;
const TAIL_LINES: usize = 12;

pub(super) struct Process {
    program: Child,
    guard: Child,
    family: Family,
}

impl Process {
    /// Any process that has `log` as its standard error counts as a part of this one.
    pub fn start(command: &mut Command, log: Option<PathBuf>) -> io::Result<Process> {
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

        let family = Family::new(guard.id() as i32, program.id() as i32, log);
        let mut process = Process {
            program,
            guard,
            family,
        };
        let pipe = process.guard.stdin.as_mut().expect("it is piped");
        writeln!(pipe, "{}", process.program.id())?;
        Ok(process)
    }

    /// `None` while it runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.program.try_wait().ok().flatten()
    }

    /// Whether all its processes have ended. A wrapper may end long before its child.
    pub fn is_gone(&mut self) -> bool {
        self.search();
        let guard = self.guard.id() as i32;
        self.status().is_some() && self.family.members.iter().all(|id| *id == guard)
    }

    /// Looks for new processes, and tells the guard of their groups.
    pub fn search(&mut self) {
        let before = self.family.groups.clone();
        self.family.search();
        if self.family.groups == before {
            return;
        }

        let guard = self.guard.id() as i32;
        let others = self.family.groups.iter().filter(|group| **group != guard);
        let line = others.map(i32::to_string).collect::<Vec<_>>().join(" ");

        // Writing fails if somebody has killed the guard.
        let _ = writeln!(self.guard.stdin.as_mut().expect("it is piped"), "{line}");
    }

    pub fn freeze(&mut self) {
        // The known processes must do no more work during the search.
        self.signal(Signal::STOP);
        self.search();
        self.signal(Signal::STOP);
    }

    pub fn thaw(&mut self) {
        self.signal(Signal::CONT);
    }

    pub fn terminate(&mut self) {
        self.search();
        self.signal(Signal::TERM);
        self.thaw();
    }

    fn signal(&self, signal: Signal) {
        for group in self.family.groups.iter().copied().filter_map(Pid::from_raw) {
            let _ = kill_process_group(group, signal);
        }
        let _ = kill_process(Pid::from_child(&self.guard), Signal::CONT);
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.freeze();
        self.signal(Signal::KILL);
        let _ = self.program.kill();
        let _ = self.program.wait();
        let _ = self.guard.wait();
    }
}

/// `sentence`, followed by the last lines of the log at `path`.
pub(super) fn with_last_output(sentence: &str, path: &Path) -> String {
    let bytes = tail(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.trim_end().lines().collect();
    if lines.is_empty() {
        return format!("{sentence}\n  ({} is empty)", path.display());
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
