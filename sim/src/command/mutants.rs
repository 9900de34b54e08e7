//! `sim mutants`: makes small automatic changes to a copy of the product, and reports which of them
//! the tests and the simulator find.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use milena_world::digest;

use super::hunt::span;
use super::output::ProgressBar;
use super::{Problem, jobs, root};
use crate::museum::copy::target_directory;
use crate::museum::{git, sources};
use crate::mutants::build::Builder;
use crate::mutants::exam::Exam;
use crate::mutants::lock;
use crate::mutants::report::{Equivalents, Summary};
use crate::mutants::sample::{PROGRAM, Sample};
use crate::mutants::search::Search;
use crate::mutants::site::Choice;

/// Many tests take less time than saving the sample does.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);

/// Make random small bugs and count how many are found
#[derive(Args)]
#[command(after_help = "\
Examples:
  cargo sim mutants                              100 mutants; the same command continues them
  cargo sim mutants --sample-seed 2              other mutants, and other seeds
  cargo sim mutants --path src/storage           mutants of one layer
  cargo sim mutants --since main --cpu 0s        whether tests guard the changed lines
  cargo sim mutants --only 3fa94c01d7 --cpu 3m   one mutant again, after a new check")]
pub(super) struct Mutants {
    /// How many mutants to draw.
    #[arg(long, value_name = "COUNT", default_value_t = 100)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=10_000))]
    sample: u16,
    /// Chooses the mutants, and the seeds that run.
    #[arg(long, value_name = "SEED", default_value_t = 1)]
    sample_seed: u32,
    /// Only files whose path contains one of these texts.
    #[arg(long, value_name = "TEXT", value_delimiter = ',')]
    path: Vec<String>,
    /// Only the mutants with these ids.
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    only: Vec<String>,
    /// Only lines that differ from this commit.
    #[arg(long, value_name = "COMMIT")]
    since: Option<String>,
    /// The CPU time of one mutant for each kind of test: its crate's, recordings, others.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = span)]
    tests: Duration,
    /// The CPU time of all seeds of the sample.
    #[arg(long, value_name = "TIME", default_value = "25m", value_parser = span)]
    cpu: Duration,
    /// The profile of the build. `sim` takes longer to compile, and runs more seeds in their time.
    #[arg(long, default_value = "dev", value_parser = ["dev", "sim"])]
    profile: String,
    /// Where the sample, its simulator and its reports are kept [default: under --build-dir]
    #[arg(long, value_name = "FOLDER")]
    out: Option<PathBuf>,
    /// Where the sources are copied and built [default: target/mutants]
    #[arg(long, value_name = "FOLDER")]
    build_dir: Option<PathBuf>,
    /// How many compilers, tests or seeds run at a time [default: the number of cores]
    #[arg(long)]
    jobs: Option<usize>,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

pub(super) fn mutants(options: &Mutants) -> Result<bool, Problem> {
    if !cfg!(target_os = "linux") {
        return Err("mutants need Linux, whose /proc tells the CPU time of a run".into());
    }

    let root = root();
    let jobs = jobs(options.jobs);
    let equivalents = Equivalents::load(&root)?;
    let choice = Choice {
        count: options.sample.into(),
        seed: options.sample_seed.into(),
        paths: options.path.clone(),
        ids: options.only.clone(),
        since: options.since.clone(),
        is_optimised: options.profile == "sim",
    };

    let build_dir = match &options.build_dir {
        Some(folder) => folder.clone(),
        None => target_directory(&root).join("mutants"),
    };
    let folder = match &options.out {
        Some(folder) => folder.clone(),
        None => build_dir.join(folder_name(&root, &choice)?),
    };
    let _lock = lock(&folder, "sample.lock")?;
    eprintln!("the sample is kept in {}", folder.display());

    // Tests run in other folders.
    let folder = folder.canonicalize()?;
    let program = folder.join(PROGRAM);
    let mut sample = match Sample::load(&folder)? {
        Some(saved) if saved.choice == choice => saved,
        None if !program.exists() => {
            let builder = Builder::open(&root, &build_dir, jobs)?;
            builder.draw(&choice, &program, |step| eprintln!("{step}"))?
        }
        _ => return Err("the folder has another sample; repeat its flags, or change --out".into()),
    };
    sample.save(&folder)?;

    let mut saved_at = Instant::now();
    let mut save_if_due = |sample: &Sample| {
        if saved_at.elapsed() < SAVE_INTERVAL {
            return Ok(());
        }
        saved_at = Instant::now();
        sample.save(&folder)?;
        Summary::of(sample, &equivalents).save(&folder)
    };

    let exam = Exam {
        budget: options.tests,
    };
    if !exam.is_over(&sample) {
        let builder = Builder::open(&root, &build_dir, jobs)?;
        let tree = builder.tree_for(&program)?;
        eprintln!(
            "running tests of {}; report.txt shows how far they are",
            sample.commit
        );
        exam.run(&mut sample, &tree, &folder, jobs, &mut save_if_due)?;
    }

    eprintln!("running seeds of {}", sample.commit);
    let progress = ProgressBar::new(options.cpu.as_secs(), "CPU seconds", options.json);
    let search = Search {
        folder: &folder,
        budget: options.cpu,
        jobs,
        equivalents: &equivalents,
    };
    search.run(&mut sample, |sample| {
        progress.at(sample.cpu_ms() / 1_000, "");
        save_if_due(sample)
    })?;
    progress.clear();

    sample.save(&folder)?;
    let summary = Summary::of(&sample, &equivalents);
    summary.save(&folder)?;
    if options.json {
        say!("{}", summary.json());
    } else {
        say!("{summary}");
        say!(
            "to see a run: MILENA_MUTANT=ID {} replay --seed …",
            program.display()
        );
    }
    Ok(summary.is_survey_clean())
}

/// The same sources, tests and flags get the same folder, and so continue their sample.
fn folder_name(root: &Path, choice: &Choice) -> Result<String, String> {
    let commit = sources(root)?;
    // Uncommitted sources may differ from one call to the next.
    let call = commit.ends_with('+').then(std::time::SystemTime::now);
    let mut identity = format!("{choice:?} {call:?}");

    let ask = |words: &[&str]| git(root, words);
    for tests in ["tests", "scenarios/*.txt"] {
        identity += &ask(&["ls-files", "--stage", "--", tests])?;
        identity += &ask(&["diff-files", "--binary", "--", tests])?;
    }
    if let Some(since) = &choice.since {
        identity += &ask(&["rev-parse", "--verify", "--end-of-options", since])
            .map_err(|_| format!("--since: git knows no commit {since}"))?;
    }

    Ok(format!(
        "{commit}-{:08x}",
        digest(identity.as_bytes()) >> 32
    ))
}
