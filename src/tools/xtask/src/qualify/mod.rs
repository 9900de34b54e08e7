//! `cargo xtask qualify [SECTION…]`: tests and benchmarks that take too long to run for every
//! change. A section that has passed on this commit is not run again. One that has skipped a test
//! has not passed. The output is in `target/qualify`.

mod sections;

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::time::Instant;

use crate::criterion;
use crate::test::{Outcome, requires_programs};
use sections::{Kind, Section};

const USAGE: &str = "\
usage: cargo xtask qualify [--from SEED] [--part K/N] [--turn N] [--binaries FOLDER] [SECTION…]
--from sets the first seed of the sections whose names end in `seeds`
--part runs every Nth proof of correctness, beginning with number K, from 0
--turn runs a few of the quick proofs, and the next number the next ones
--binaries tests the `milena` and the `sim` in FOLDER, instead of optimised builds
The results of passes are in target/qualify, unless the binaries were given.";

/// Together they must stay within three minutes.
const PROOFS_PER_TURN: usize = 2;

/// The number of runs of a benchmark, since the machine may be shared.
const TIMED_RUNS: usize = 3;

#[derive(Default, PartialEq, Debug)]
struct Options {
    first_seed: Option<u64>,
    part: Option<(usize, usize)>,
    turn: Option<usize>,
    binaries: Option<PathBuf>,
    names: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Verdict {
    Passed,
    Skipped,
    Failed,
}

/// Runs the sections that `arguments` name, or all. With `--help`, lists them.
pub fn run(root: &Path, arguments: &[String]) -> ExitCode {
    run_sections(root, arguments).unwrap_or_else(|problem| {
        eprintln!("{problem}");
        ExitCode::from(2)
    })
}

fn run_sections(root: &Path, arguments: &[String]) -> Result<ExitCode, String> {
    let sections = sections::read(root)?;
    if arguments.iter().any(|word| word == "--help") {
        println!("{USAGE}\n");
        for section in sections {
            println!("  {:18} {}", section.name, section.shows);
        }
        return Ok(ExitCode::SUCCESS);
    }

    let options = Options::parse(arguments).ok_or(USAGE)?;
    let chosen = options.choose(sections)?;

    // A given binary may come from any commit.
    let has_given_binary = options.binaries.is_some()
        || ["MILENA", "MILENA_SIM", "MILENA_PREVIOUS"]
            .iter()
            .any(|name| std::env::var_os(name).is_some());
    let results = folder_of_results(root).filter(|_| !has_given_binary);
    println!("{}", machine(root));

    let mut exit_code = ExitCode::SUCCESS;
    for section in chosen {
        // A pass with some seeds says nothing about others, so each range has its own result.
        let first_seed = options.first_seed.filter(|_| section.is_campaign());
        let result_name = match first_seed {
            Some(seed) => format!("{}-from-{seed}", section.name),
            None => section.name.clone(),
        };
        if results
            .as_ref()
            .is_some_and(|folder| folder.join(&result_name).exists())
        {
            println!("== {}: has already passed on this commit", section.name);
            continue;
        }

        let mut command = options.command(root, &section);
        command.args(first_seed.map(|seed| format!("--from={seed}")));
        match (qualify(&section, &mut command), &results) {
            ((Verdict::Failed, _), _) => exit_code = ExitCode::FAILURE,
            ((Verdict::Passed, printed), Some(folder)) => fs::create_dir_all(folder)
                .and_then(|()| fs::write(folder.join(result_name), printed))
                .map_err(|error| format!("{}: {error}", folder.display()))?,
            _ => {}
        }
    }
    Ok(exit_code)
}

impl Options {
    fn parse(arguments: &[String]) -> Option<Options> {
        let mut options = Options::default();
        let mut words = arguments.iter();
        while let Some(word) = words.next() {
            match word.as_str() {
                "--from" => options.first_seed = Some(words.next()?.parse().ok()?),
                "--turn" => options.turn = Some(words.next()?.parse().ok()?),
                "--binaries" => options.binaries = Some(std::path::absolute(words.next()?).ok()?),
                "--part" => {
                    let (part, parts) = words.next()?.split_once('/')?;
                    let parts = parts.parse().ok()?;
                    let part = part.parse().ok().filter(|part| *part < parts)?;
                    options.part = Some((part, parts));
                }
                _ => options.names.push(word.clone()),
            }
        }
        Some(options)
    }

    fn choose(&self, mut sections: Vec<Section>) -> Result<Vec<Section>, String> {
        let mut names = self.names.clone();
        for name in &self.names {
            let Some(section) = sections.iter().find(|section| section.name == *name) else {
                return Err(format!("unknown section `{name}`; --help lists them"));
            };
            if section.kind == Kind::Group {
                names.extend_from_slice(&section.command);
            }
        }
        sections.retain(|section| section.kind != Kind::Group);
        sections.retain(|section| names.is_empty() || names.contains(&section.name));

        if let Some(turn) = self.turn {
            sections.retain(|section| section.kind == Kind::Quick);
            let first = turn
                .wrapping_mul(PROOFS_PER_TURN)
                .checked_rem(sections.len());
            sections.rotate_left(first.ok_or("none of these sections is a quick proof")?);
            sections.truncate(PROOFS_PER_TURN);
        }

        let Some((part, parts)) = self.part else {
            return Ok(sections);
        };
        sections.retain(|section| matches!(section.kind, Kind::Proof | Kind::Quick));
        if part >= sections.len() {
            return Err(format!("part {part} of these sections has no proof"));
        }
        Ok(sections.into_iter().skip(part).step_by(parts).collect())
    }

    fn command(&self, root: &Path, section: &Section) -> Command {
        let words = match &self.binaries {
            Some(folder) => section.command_on(folder),
            None => section.command.iter().map(OsString::from).collect(),
        };

        let mut command = crate::cargo::command(root, &words[0]);
        command.args(&words[1..]).stderr(Stdio::inherit());

        // It could leave tests out.
        command.env_remove("PYTEST_ADDOPTS");
        if let Some(folder) = &self.binaries {
            command.env("MILENA", folder.join("milena"));
            command.env("MILENA_SIM", folder.join("sim"));
        }
        command
    }
}

/// `None` unless the files are exactly those of a commit. Otherwise a pass would outlast an edit.
fn folder_of_results(root: &Path) -> Option<PathBuf> {
    // An unpacked archive may lie in an ignored folder of another repository.
    output(root, &["git", "ls-files", "--error-unmatch", "Cargo.toml"])?;

    let commit = output(root, &["git", "rev-parse", "--short=12", "HEAD"])?;
    let changes = output(root, &["git", "status", "--porcelain"])?;
    changes
        .is_empty()
        .then(|| root.join("target/qualify").join(commit))
}

/// Runs a section, and returns its verdict and its output.
fn qualify(section: &Section, command: &mut Command) -> (Verdict, String) {
    println!("== {}: {}", section.name, section.shows);
    let began = Instant::now();
    let (verdict, printed) = if section.is_criterion() {
        time(command)
    } else {
        once(command)
    };

    let word = match verdict {
        Verdict::Passed => "passed",
        Verdict::Skipped => "SKIPPED, wholly or in part,",
        Verdict::Failed => "FAILED",
    };
    println!(
        "== {}: {word} in {} s",
        section.name,
        began.elapsed().as_secs()
    );
    (verdict, printed)
}

/// Runs the command of a section once, and prints its output.
fn once(command: &mut Command) -> (Verdict, String) {
    let (exit_code, printed) = match command.output() {
        Ok(result) => {
            let printed = String::from_utf8_lossy(&result.stdout).into_owned();
            (result.status.code(), printed)
        }
        Err(error) => (
            None,
            format!("{}: {error}\n", command.get_program().display()),
        ),
    };
    print!("{printed}");
    (verdict_of(&printed, exit_code), printed)
}

fn verdict_of(printed: &str, exit_code: Option<i32>) -> Verdict {
    let outcome = Outcome::of(printed, exit_code, requires_programs());

    // Cargo succeeds if a filter names tests that were renamed.
    let found_no_test = outcome.test_count == 0 && printed.contains("running 0 tests");
    if !outcome.has_passed || found_no_test {
        Verdict::Failed
    } else if outcome.skips.is_empty() {
        Verdict::Passed
    } else {
        Verdict::Skipped
    }
}

/// Runs a benchmark several times, and prints its times as a table.
fn time(command: &mut Command) -> (Verdict, String) {
    let mut runs = Vec::new();
    for _ in 0..TIMED_RUNS {
        let (verdict, printed) = once(command);
        if verdict != Verdict::Passed {
            return (verdict, printed);
        }
        runs.push(printed);
    }

    let table = criterion::table(&runs);
    println!("{table}");
    (Verdict::Passed, table)
}

fn machine(root: &Path) -> String {
    let cpu = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpu
        .lines()
        .find_map(|line| line.strip_prefix("model name"))
        .map_or("unknown processor", |rest| {
            rest.trim_start_matches([' ', '\t', ':'])
        })
        .to_owned();

    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    format!(
        "{cores} cores of {model}, {}, {}",
        output(root, &["uname", "-sr"]).unwrap_or_default(),
        output(root, &["rustc", "--version"]).unwrap_or_default()
    )
}

/// What `command` prints; `None` if it fails.
fn output(root: &Path, command: &[&str]) -> Option<String> {
    let mut program = Command::new(command[0]);
    let result = program
        .args(&command[1..])
        .current_dir(root)
        .output()
        .ok()?;
    let printed = String::from_utf8_lossy(&result.stdout);
    result.status.success().then(|| printed.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_section_that_ran_all_its_tests_has_passed() {
        assert_eq!(verdict_of("running 2 tests", Some(0)), Verdict::Passed);
        assert_eq!(verdict_of("skipped: no venv", Some(0)), Verdict::Skipped);
        assert_eq!(
            verdict_of("missing program: go", Some(77)),
            verdict_of("missing program: go", Some(0))
        );
        assert_eq!(verdict_of("", Some(77)), Verdict::Failed);
        assert_eq!(verdict_of("running 0 tests", Some(0)), Verdict::Failed);
        assert_eq!(verdict_of("skipped: no venv", Some(1)), Verdict::Failed);
    }

    #[test]
    fn turns_reach_every_quick_proof_and_a_group_repeats_nothing() {
        let chosen = |line: &str| -> String {
            let heads = [
                "quick a: x",
                "proof b: x",
                "quick c: x",
                "quick d: x",
                "group g: a b",
            ];
            let all = heads.map(|head| sections::parse(&format!("{head}\n  text")).unwrap());
            let arguments = Vec::from_iter(line.split(' ').map(String::from));
            let sections = Options::parse(&arguments).unwrap().choose(all.into());
            sections
                .unwrap()
                .into_iter()
                .map(|section| section.name)
                .collect()
        };

        assert_eq!(chosen("--turn 0"), "ac");
        assert_eq!(chosen("--turn 1"), "da");
        assert_eq!(chosen("g a"), "ab");
        assert_eq!(chosen("--part 0/1"), "abcd");
    }

    #[test]
    fn a_part_without_a_proof_is_refused() {
        let options = Options {
            part: Some((0, 1)),
            ..Options::default()
        };
        let benchmark = sections::parse("measure a: x\n  text").unwrap();
        assert!(options.choose(vec![benchmark]).is_err());
    }

    #[test]
    fn outside_git_no_pass_is_kept() {
        assert_eq!(folder_of_results(Path::new("/")), None);
    }

    #[test]
    fn options_need_their_numbers() {
        let parse = |line: &str| Options::parse(&Vec::from_iter(line.split(' ').map(String::from)));
        let expected = Options {
            first_seed: Some(7),
            part: Some((2, 3)),
            names: vec!["seeds".to_owned()],
            ..Options::default()
        };

        assert_eq!(parse("--from 7 --part 2/3 seeds"), Some(expected));
        for wrong in ["--from", "--from seeds", "--part 3/3", "--part 1"] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
