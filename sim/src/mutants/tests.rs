//! The mutants of a small program are compiled and run. The search gets a scripted simulator.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::json;

use super::build::blame;
use super::catalogue::{Test, measure};
use super::changes::Changes;
use super::exam::Exam;
use super::jobs::Work;
use super::report::{Equivalents, Summary};
use super::sample::{Mutant, Sample};
use super::search::{Done, Job, Search};
use super::site::{Choice, Site, read_sites, rewrite};
use crate::campaign::marks::in_sources;
use crate::campaign::{Broken, Report, Request, Settings, run_alone};
use crate::museum::copy::{run, with_switch};

const EXAMPLE: &str = "src/rules/example/src/lib.rs";

fn fixture(path: &str) -> PathBuf {
    // Cargo runs tests in the folder of their package.
    std::env::current_dir().unwrap().join("tests").join(path)
}

fn listing() -> Vec<Site> {
    let json = milena_mutations::list(&fixture("mutants")).unwrap();
    read_sites(&json.to_string()).unwrap()
}

fn empty_folder(name: &str) -> PathBuf {
    let folder = std::env::temp_dir().join(format!("milena-mutants-{name}-{}", std::process::id()));
    fs::create_dir(&folder).unwrap();
    folder
}

#[test]
fn each_mutant_changes_the_program_and_only_while_it_is_on() {
    let sites = listing();
    let source = fs::read_to_string(fixture("mutants").join(EXAMPLE)).unwrap();
    let rewritten = rewrite(&source, &sites.iter().collect::<Vec<_>>()).unwrap();
    assert_eq!(rewritten.lines().count(), source.lines().count());

    let folder = empty_folder("program");
    let whole = with_switch(&rewritten).replace("mod metrics;", "use crate as milena_types;");
    fs::write(folder.join("example.rs"), whole).unwrap();
    let mut compiler = Command::new("rustc");
    compiler
        .arg("--edition=2024")
        .arg(folder.join("example.rs"));
    run(compiler.arg("--out-dir").arg(&folder), "rustc").unwrap();

    let example = || Command::new(folder.join("example"));
    let plain = run(
        example().env("MILENA_MUTANT_LOG", folder.join("log")),
        "the survey",
    )
    .unwrap();
    assert_eq!(
        plain,
        "directory file1 file2 Ready(Ok(2)) 0 3 4 6 8 10 11 12 8 0 false"
    );
    let log = fs::read_to_string(folder.join("log")).unwrap();

    let mut table = String::new();
    for Site {
        id, change, code, ..
    } in &sites
    {
        let output = run(example().env("MILENA_MUTANT", id), code).unwrap();
        assert_ne!(output, plain, "{change}: {code}");

        let count = log
            .lines()
            .rev()
            .find_map(|line| line.strip_prefix(id))
            .unwrap();
        table += &format!("{change}: {code}\n  differences:{count}; {output}\n");
    }
    fs::remove_dir_all(folder).unwrap();
    insta::assert_snapshot!("example", table);
}

#[test]
fn a_changed_file_is_not_rewritten() {
    let error = rewrite("fn other() {}", &[&listing()[0]]).unwrap_err();
    assert!(error.contains("has changed"), "{error}");
}

#[test]
fn every_site_is_drawn_about_as_often() {
    let sites = listing();
    let mut drawn = Vec::new();
    for seed in 0..200 * sites.len() as u64 {
        let choice = Choice {
            seed,
            ..Choice::default()
        };
        drawn.push(choice.shuffle(sites.clone()).unwrap().remove(0).id);
    }

    for site in &sites {
        let count = drawn.iter().filter(|id| **id == site.id).count();
        assert!((150..250).contains(&count), "{}: {count}", site.code);
    }
}

#[test]
fn sites_are_chosen_by_path_and_by_id() {
    let sites = listing();
    let choose = |path: &str, id: &str| {
        let choice = Choice {
            paths: vec![path.to_owned()],
            ids: vec![id.to_owned()],
            ..Choice::default()
        };
        choice.shuffle(sites.clone())
    };

    assert_eq!(choose("rules", &sites[3].id).unwrap(), sites[3..4]);
    assert!(choose("storage", &sites[3].id).is_err());
    assert_eq!(choose("rules", "0").unwrap_err(), "no mutant has the id 0");
}

#[test]
fn sites_are_chosen_by_the_lines_that_changed() {
    let sites = listing();
    let folder = empty_folder("since");
    let git = |words: &str| {
        let mut command = Command::new("git");
        command.args(["-c", "user.name=test", "-c", "user.email=test@example.com"]);
        run(command.args(words.split(' ')).current_dir(&folder), words).unwrap();
    };
    let touched = || -> Vec<&Site> {
        let changes = Changes::since(&folder, "HEAD").unwrap();
        sites.iter().filter(|site| changes.touch(site)).collect()
    };

    let source = fs::read_to_string(fixture("mutants").join(EXAMPLE)).unwrap();
    let file = folder.join(EXAMPLE);
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(&file, source.replace(&sites[1].code, "two\nlines")).unwrap();
    git("init");
    git("commit --allow-empty --message=empty");
    assert_eq!(touched().len(), sites.len());

    git("add .");
    git("commit --message=earlier");
    assert!(touched().is_empty());

    fs::write(&file, source).unwrap();
    assert_eq!(touched(), [&sites[1]]);
    assert!(Changes::since(&folder, "no-such-commit").is_err());
    fs::remove_dir_all(folder).unwrap();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "mutants need Linux")]
fn a_mutant_counts_for_the_first_stage_whose_test_fails_twice() {
    let folder = empty_folder("exam");
    let mut sample = scripted_sample();
    let ids: Vec<String> = listing().into_iter().map(|site| site.id).collect();

    // All five mutants make a difference in each test. Those in `finds` let it run `failure`.
    let test = |home: &str, name: &str, finds: &[String], failure: &str| {
        fs::create_dir_all(folder.join(home)).unwrap();
        let script = format!(
            "printf '%s 1\\n' {} >>${{MILENA_MUTANT_LOG:-/dev/null}}
             case $MILENA_MUTANT in {}) {failure};; esac",
            ids.join(" "),
            finds.join("|")
        );
        Test::new(home, &["sh", "-c", &script], name)
    };
    sample.tests = vec![
        test("sim", "wide", &ids[..3], "false"),
        test("sim", "unsteady", &ids[3..4], "! mkdir failed-once"),
        test("sim", "broken", &["*".to_owned()], "false"),
        test("tests/proofs/twin", "recorded", &ids[..2], "false"),
        test("src/rules/example", "own", &ids[..1], "false"),
    ];

    examine(&mut sample, &folder, 3).unwrap();
    assert!(folder.join("sim/failed-once").exists());
    fs::remove_dir_all(folder).unwrap();

    let equivalents = Equivalents::default();
    let summary = Summary::of(&sample, &equivalents);
    let report: serde_json::Value = serde_json::from_str(&summary.json()).unwrap();
    assert_eq!(report["totals"], json!({ "found": 3, "unnoticed": 2 }));
    assert_eq!(
        report["found_first"],
        json!({ "own_tests": 1, "recordings": 1, "other_tests": 1 })
    );
    assert_eq!(report["survey_test_failures"], json!(["sim: broken"]));
    assert!(!summary.is_survey_clean());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "mutants need Linux")]
fn a_test_that_breaks_after_its_survey_finds_no_mutant() {
    let folder = empty_folder("broken");
    let mut sample = scripted_sample();
    let script = format!(
        "mkdir once && echo {} 1 >$MILENA_MUTANT_LOG",
        listing()[0].id
    );
    sample.tests = vec![Test::new("", &["sh", "-c", &script], "once")];

    let error = examine(&mut sample, &folder, 1).unwrap_err();
    assert!(error.contains("now fails without a mutant"), "{error}");
    fs::remove_dir_all(folder).unwrap();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "mutants need Linux")]
fn a_test_that_spins_fails() {
    let test = Test::new("", &["sh", "-c", "while :; do :; done"], "spins");
    let command = test.command(&fixture(""), Duration::from_secs(1));
    assert!(!measure(command, Path::new("/dev/null")).unwrap().passed);
}

#[test]
fn an_error_is_blamed_on_its_line_or_else_on_its_function() {
    let sites = listing();
    let blamed = |file: &str, line: usize| {
        blame(
            &json!({ "spans": [{ "file_name": file, "line_start": line }] }),
            &sites,
        )
    };

    // The first function has two sites, on its first and second line.
    let line = sites[0].line;
    assert_eq!(blamed(EXAMPLE, line), [&*sites[0].id]);
    assert_eq!(blamed(EXAMPLE, line - 1), [&*sites[0].id, &*sites[1].id]);
    assert!(blamed("other.rs", line).is_empty());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "mutants need Linux")]
fn a_run_that_spins_or_starves_is_a_failure() {
    for (worker, limit_ms, rule) in [("spins", 50, "hang"), ("starves", 60_000, "out-of-memory")] {
        let command = Command::new(fixture("workers").join(worker));
        let limit = Duration::from_millis(limit_ms);
        let (report, _) = run_alone(command, &Request::of_seed(0), limit).unwrap();
        assert_eq!(report.broken.unwrap().rule, rule);
    }
}

/// A simulator whose runs take a second, and whose seed 1 raises a false alarm. Of its five mutants:
///
/// 0. is found by seed 3;
/// 1. differs in every seed, and only meets the false alarm;
/// 2. is reached, but never differs;
/// 3. is reached only by the seed that fails anyway;
/// 4. differs in every seed, and is listed as equivalent.
fn scripted(sites: &[Site], job: &Job) -> Done {
    let seed = job.seed.number;
    let mutant = sites
        .iter()
        .position(|site| job.mutant.as_ref() == Some(&site.id));
    let rule = match (mutant, seed) {
        (None, 1) | (Some(1), 2) => Some("false-alarm"),
        (Some(0), 3) => Some("acknowledged-lost"),
        _ => None,
    };

    let likely = if seed == 3 { 64 } else { 1 };
    let differences = [
        Some(likely),
        Some(1),
        Some(0),
        (seed == 1).then_some(1),
        Some(1),
    ];
    let mut log = String::new();
    for (site, count) in sites.iter().zip(differences) {
        log.extend(count.map(|count| format!("{} {count}\n", site.id)));
    }

    let report = Report {
        hash: rule.is_some().into(),
        sums: [("mark: out of range".to_owned(), 1)].into(),
        broken: rule.map(|rule| Broken {
            rule: rule.to_owned(),
            fingerprint: rule.to_owned(),
            message: String::new(),
            at_ns: 0,
            plan: String::new(),
        }),
        ..Report::default()
    };
    Done {
        report,
        cpu: Duration::from_secs(1),
        log,
    }
}

fn scripted_sample() -> Sample {
    let sites = listing();
    let mut marks = in_sources(&fixture("mutants")).unwrap();
    marks.insert("a rare state".to_owned(), EXAMPLE.to_owned());
    Sample {
        commit: "abc".to_owned(),
        population: sites.len(),
        mutants: sites.into_iter().take(5).map(Mutant::new).collect(),
        marks,
        ..Sample::default()
    }
}

fn examine(sample: &mut Sample, folder: &Path, jobs: usize) -> Result<(), String> {
    let budget = Duration::from_secs(60);
    Exam { budget }.run(sample, folder, folder, jobs, |_| Ok(()))
}

/// Searches for 15 CPU seconds, and returns the report.
fn search(
    sample: &mut Sample,
    jobs: usize,
    save: impl FnMut(&Sample) -> Result<(), String>,
) -> Result<String, String> {
    let sites = listing();
    let listed = format!("[\"{EXAMPLE}\"]\n{} = \"a reason\"", sites[4].id);
    let equivalents = Equivalents(Settings::read(&listed)?);

    let search = Search {
        folder: Path::new(""),
        budget: Duration::from_secs(15),
        jobs,
        equivalents: &equivalents,
    };
    search.run_with(sample, jobs, &|job| Ok(scripted(&sites, job)), save)?;
    Ok(Summary::of(sample, &equivalents).to_string())
}

#[test]
fn each_mutant_gets_its_verdict_within_the_budget() {
    let report = search(&mut scripted_sample(), 1, |_| Ok(())).unwrap();
    insta::assert_snapshot!("report", report);
}

#[test]
fn an_interrupted_search_ends_like_a_whole_one() {
    let mut whole = scripted_sample();
    search(&mut whole, 1, |_| Ok(())).unwrap();

    let folder = empty_folder("interrupted");
    let save_and_stop = |sample: &Sample| sample.save(&folder).and(Err("interrupted".to_owned()));
    let mut sample = scripted_sample();
    for _ in 0..15 {
        assert_eq!(
            search(&mut sample, 1, save_and_stop).unwrap_err(),
            "interrupted"
        );
        sample = Sample::load(&folder).unwrap().unwrap();
    }

    fs::remove_dir_all(folder).unwrap();
    assert_eq!(sample, whole);
}

#[test]
fn parallel_jobs_repeat_no_run() {
    let mut sample = scripted_sample();
    let mut runs = 0;
    search(&mut sample, 4, |_| {
        runs += 1;
        Ok(())
    })
    .unwrap();

    let mut distinct = sample.survey.len();
    for mutant in &sample.mutants {
        let seeds: BTreeSet<u64> = mutant
            .trials
            .iter()
            .map(|trial| trial.seed.number)
            .collect();
        distinct += seeds.len();
    }
    assert_eq!(distinct, runs);
}

#[test]
fn the_kept_list_of_equivalent_mutants_can_be_read() {
    assert_eq!(Equivalents::load(&fixture("../..")).err(), None);
}
