//! Every scenario has the output that its file expects, always the same.

use std::fs;
use std::path::{Path, PathBuf};

use milena_sim::scenario::{Scenario, differences, play, play_with};
use milena_world::{DiskEffect, DiskFault, DiskOp, Ratio, World};

use crate::support::sim;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn scenarios() -> Vec<PathBuf> {
    let folders = fs::read_dir(root().join("scenarios"))
        .expect("the folder of scenarios")
        .flatten();
    // Half of the gallery must fail, which its own test checks.
    let folders = folders.filter(|folder| folder.file_name() != "gallery");
    let files =
        folders.flat_map(|folder| fs::read_dir(folder.path()).into_iter().flatten().flatten());
    let mut found: Vec<PathBuf> = files
        .map(|file| file.path())
        .filter(|path| path.extension().is_some_and(|end| end == "txt"))
        .collect();
    found.sort();
    found
}

fn read(path: &Path) -> Scenario {
    let text = fs::read_to_string(path).expect("a scenario is a text");
    Scenario::read(&text).unwrap_or_else(|mistake| panic!("{}:{mistake}", path.display()))
}

#[test]
fn every_scenario_has_the_expected_output() {
    check_scenarios(|_| {});
}

#[test]
fn every_scenario_has_the_same_output_with_the_journal() {
    check_scenarios(|scenario| {
        for block in &mut scenario.blocks {
            if block.command.verb == "start" {
                let key = "milena.log.journal.enable".to_owned();
                block.command.keys.entry(key).or_insert("true".to_owned());
            }
        }
    });
}

fn check_scenarios(change: fn(&mut Scenario)) {
    let scenarios = scenarios();
    assert!(scenarios.len() >= 6, "{scenarios:?}");

    let mut wrong = Vec::new();
    for path in &scenarios {
        let mut scenario = read(path);
        change(&mut scenario);
        assert!(
            !scenario.blocks.is_empty(),
            "{} does nothing",
            path.display()
        );
        wrong.extend(differences(path, &scenario, &play(&scenario)));
    }

    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn two_runs_of_a_scenario_are_equal() {
    let scenario = read(&scenarios()[0]);
    let first = play(&scenario);
    let second = play(&scenario);
    assert_eq!(
        (first.result.hash, first.said),
        (second.result.hash, second.said)
    );
}

#[test]
fn a_difference_is_reported_with_its_line() {
    let text = "start n1\n----\nn1 serves\n\ncreate-topic a\n----\na has 2 partitions\n\nexpect high-watermark a-0 7\n\nexpect down n1\n";
    let scenario = Scenario::read(text).unwrap();
    let played = play(&scenario);
    let wrong = differences(Path::new("some.txt"), &scenario, &played);
    assert_eq!(wrong.len(), 3, "{wrong:?}");
    insta::assert_snapshot!(wrong.join("\n"), @r"
    some.txt:5: `create-topic a` has another output (--rewrite updates the file)
      - a has 2 partitions
      + a has 1 partition
    some.txt:9: `expect high-watermark a-0 7`: the high watermark is 0
    some.txt:11: `expect down n1`: n1 serves
    ");

    // the output is updated; failed expectations stay
    let again = Scenario::read(&scenario.rewritten(&played.said)).unwrap();
    assert_eq!(
        differences(Path::new("some.txt"), &again, &play(&again)).len(),
        2
    );
}

/// A scenario of `commands`, which have no outputs yet.
fn scenario_of(commands: &str) -> Scenario {
    Scenario::read(&commands.replace("; ", "\n\n")).unwrap()
}

#[test]
fn a_broken_promise_fails_a_scenario() {
    // The effect is that of a broker that forgets to sync.
    let skip_syncs = |world: &World| {
        let lie = DiskFault::rate(DiskOp::Sync, DiskEffect::Lie, Ratio::ONE);
        let disk = world.node("oslo").disk("logs");
        disk.inject(lie.under("orders-0/00000000000000000000.log"));
    };

    for (end, rule, message) in [
        (
            "crash oslo losing=unsynced; restart oslo; tick 1s",
            "acknowledged-lost broken",
            "\"tea\" was acknowledged at orders-0@0 and is gone",
        ),
        ("stop oslo", "witness-overclaims broken", "orders-0"),
    ] {
        let scenario = scenario_of(&format!(
            "start oslo log.dirs=logs; create-topic orders; produce orders-0 tea; {end}"
        ));
        assert_eq!(play(&scenario).failure, None);

        let played = play_with(&scenario, skip_syncs);
        let wrong = differences(Path::new("some.txt"), &scenario, &played);
        let last = wrong.last().unwrap();
        assert!(last.contains(rule) && last.contains(message), "{last}");
    }
}

#[test]
fn a_scenario_may_lose_records_on_purpose() {
    let power_loss = "produce a-0 tea; crash n1 losing=unsynced; restart n1";
    for commands in [
        format!("start n1; create-topic a flush.messages=100; {power_loss}"),
        format!("start n1 log.flush.interval.messages=100; create-topic a; {power_loss}"),
        "start n1; create-topic a; produce a-0 tea; delete-topic a; create-topic a".to_owned(),
        "start lab; start x y; create-topic a on=x,y; stop y; produce a-0 tea; crash x; \
         restart y; tick 10s; elect a-0 unclean=yes"
            .to_owned(),
    ] {
        let played = play(&scenario_of(&format!("{commands}; tick 1s; fetch a-0")));
        assert_eq!(played.failure, None, "{commands}");

        let said = played.said.join("\n");
        assert!(said.contains("acknowledged at a-0@0"), "{said}");
        assert!(said.ends_with("high watermark 0"), "{said}");
    }
}

#[test]
fn an_invalid_scenario_is_rejected_before_it_runs() {
    let file = std::env::temp_dir().join(format!("milena-scenario-{}.txt", std::process::id()));
    fs::write(&file, "start n1\n\nfetc quotes-0\n").unwrap();
    let reported = sim(&["scenario", file.to_str().unwrap()], 1);
    assert!(
        reported.contains(".txt:3: `fetc quotes-0`: unknown command; did you mean `fetch`?"),
        "{reported}"
    );
    let _ = fs::remove_file(&file);
}

#[test]
fn scenarios_are_printed_as_chapters() {
    let made = sim(&["scenario", "--docs", "scenarios/tour"], 0);
    assert!(made.contains("\n# 8. Replication\n"), "{made}");
    assert!(made.contains("```text\nstart n1\n----\n"), "{made}");
}
