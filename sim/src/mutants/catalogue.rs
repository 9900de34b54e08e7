//! The tests that mutants meet before the seeds. Each runs alone, as a process in the copy.

use std::fs;
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};
use serde::{Deserialize, Serialize};

use super::failed;
use super::site::Site;
use crate::campaign::cpu_time;
use crate::checkout::files_in;
use crate::museum::copy::run;

const RECORDINGS: &str = "tests/proofs/twin";
const SCENARIOS: [&str; 3] = [
    "scenarios/cluster",
    "scenarios/durability",
    "scenarios/tour",
];
/// The modules of the simulator's tests that judge the product. The others pin the simulator's own
/// output or what one seed covers, which even a harmless mutant changes, or they run scenarios and
/// plans in bulk.
const PRODUCT_TESTS: [&str; 9] = [
    "background::",
    "companions::",
    "drills::",
    "health::",
    "lifetime::",
    "limits::",
    "scrub::",
    "streams::",
    "telemetry::",
];
/// The address space of each process of a test, in bytes.
const MEMORY_MAX: u64 = 8 << 30;
/// A test counts as blocked after this multiple of its CPU limit in real time.
const WAITING_MAX: u64 = 10;

/// What a mutant meets, in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Stage {
    OwnTests,
    Recordings,
    OtherTests,
    Seeds,
}

impl Stage {
    pub(super) const TESTS: [Stage; 3] = [Stage::OwnTests, Stage::Recordings, Stage::OtherTests];

    pub(super) fn title(self) -> &'static str {
        match self {
            Stage::OwnTests => "the tests of their crate",
            Stage::Recordings => "Kafka's recorded answers",
            Stage::OtherTests => "other tests and scenarios",
            Stage::Seeds => "seeds",
        }
    }
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Test {
    /// The folder in which it runs. For a Rust test, that is the folder of its crate.
    pub home: String,
    /// The command, to which the name is appended.
    pub words: Vec<String>,
    pub name: String,
    /// The run without a mutant.
    pub survey: Option<Outcome>,
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Outcome {
    pub passed: bool,
    pub cpu_ms: u64,
}

/// A program of Rust tests, and the folder of its crate.
pub(super) struct TestProgram {
    pub home: String,
    pub file: String,
}

/// All tests of the copy at `tree`, whose `sim` and `milena` are in the folder `binaries`.
pub(super) fn list(
    tree: &Path,
    binaries: &Path,
    programs: &[TestProgram],
) -> Result<Vec<Test>, String> {
    let mut tests = Vec::new();

    for TestProgram { home, file } in programs {
        let listing = run(Command::new(file).arg("--list"), file)?;
        for name in listing
            .lines()
            .filter_map(|line| line.strip_suffix(": test"))
        {
            if home != "sim" || PRODUCT_TESTS.iter().any(|module| name.starts_with(module)) {
                tests.push(Test::new(home, &[file, "--exact"], name));
            }
        }
    }

    let milena = format!("MILENA={}/milena", binaries.display());
    let replay = Vec::from_iter("PYTHONPATH=../.. python3 -B -m proofs.twin replay".split(' '));
    let mut twin = Command::new("env");
    twin.args(&replay)
        .arg("--list")
        .current_dir(tree.join(RECORDINGS));
    for theme in run(&mut twin, "listing the recordings")?.lines() {
        let words = [&["env", milena.as_str()], &replay[..], &["--theme"]].concat();
        tests.push(Test::new(RECORDINGS, &words, theme));
    }

    let sim = format!("{}/sim", binaries.display());
    for home in SCENARIOS {
        let folder = tree.join(home);
        for file in files_in(&folder, |_| false).map_err(|error| failed(&folder, error))? {
            if file.extension().is_some_and(|end| end == "txt") {
                let name = file.file_name().unwrap_or_default().to_string_lossy();
                tests.push(Test::new(home, &[&sim, "scenario"], &name));
            }
        }
    }

    tests.sort_by_cached_key(Test::title);
    Ok(tests)
}

impl Test {
    pub(super) fn new(home: &str, words: &[&str], name: &str) -> Test {
        Test {
            home: home.to_owned(),
            words: words.iter().map(|word| (*word).to_owned()).collect(),
            name: name.to_owned(),
            survey: None,
        }
    }

    pub(super) fn title(&self) -> String {
        format!("{}: {}", self.home, self.name)
    }

    /// When the mutant of `site` meets this test.
    pub(super) fn stage(&self, site: &Site) -> Stage {
        if self.home == site.home() {
            Stage::OwnTests
        } else if self.home == RECORDINGS {
            Stage::Recordings
        } else {
            Stage::OtherTests
        }
    }

    /// The command fails if the test fails, spins, blocks or takes all memory.
    pub(super) fn command(&self, tree: &Path, cpu_limit: Duration) -> Command {
        let seconds = cpu_limit.as_secs();
        let mut command = Command::new("timeout");
        command
            .args(["--foreground", "--kill-after=10"])
            .arg((seconds * WAITING_MAX).to_string())
            .args(["prlimit", "--core=0"])
            .args([format!("--cpu={seconds}"), format!("--as={MEMORY_MAX}")])
            .args(&self.words)
            .arg(&self.name)
            .current_dir(tree.join(&self.home));

        // Each run has the same cases as the survey, and leaves nothing for the next one.
        command
            .env("CARGO_MANIFEST_DIR", tree.join(&self.home))
            .env("INSTA_WORKSPACE_ROOT", tree)
            .env("INSTA_UPDATE", "no")
            .env_remove("UPDATE_DOCS")
            .env("PROPTEST_RNG_SEED", "1")
            .env("PROPTEST_MAX_SHRINK_ITERS", "0")
            .env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1");
        command
    }
}

/// Runs `command` to its end, and writes what it prints to the file `output`.
pub(super) fn measure(mut command: Command, output: &Path) -> io::Result<Outcome> {
    let file = fs::File::create(output)?;
    let mut child = command
        .stdin(Stdio::null())
        .stdout(file.try_clone()?)
        .stderr(file)
        .spawn()?;

    // The CPU time is gone once the process is reaped.
    let ended = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
    waitid(WaitId::Pid(Pid::from_child(&child)), ended)?;
    let cpu_ms = cpu_time(&child)?.as_millis() as u64;

    let passed = child.wait()?.success();
    Ok(Outcome { passed, cpu_ms })
}
