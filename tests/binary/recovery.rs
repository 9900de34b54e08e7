//! `milena cluster recover`, as its runbook describes it.

use std::fs;
use std::path::Path;

use crate::support::cluster::{Cluster, random_id};
use crate::support::{Run, Scratch, Server, assert_contains, milena, stderr, wait_until};

/// Runs a step on the node at `index`. Returns its output, or its error.
fn recover(
    cluster: &Cluster,
    index: usize,
    surveys: &Path,
    step: &[&str],
) -> Result<String, String> {
    let mut command = milena(&["cluster", "recover"]);
    command.args(step).arg(surveys).arg("--config");
    command.arg(&cluster.members[index].config).outcome("")
}

#[track_caller]
fn assert_refused(result: Result<String, String>, words: &str) {
    let error = result.unwrap_err();
    assert_contains(&error, words);
}

/// Surveys node 1, and returns the id of the plan without the others.
fn survey_and_plan(cluster: &Cluster, surveys: &Path) -> String {
    recover(cluster, 0, surveys, &["survey"]).unwrap();
    let mut command = milena(&["cluster", "recover", "plan", "--lost=2,3"]);
    let said = String::from_utf8(command.arg(surveys).feed("").stdout).unwrap();
    said.split_once("Plan ").unwrap().1[..8].to_owned()
}

fn produce(cluster: &Cluster, line: &str) {
    milena(&["produce", "orders", "-b", &cluster.address(0)]).succeed_with(line);
}

#[test]
fn one_voter_of_three_goes_on_and_the_others_cannot_return() {
    let roles = ["broker,controller", "controller", "controller"];
    let mut cluster = Cluster::new("recover", &roles, |_, ports| Cluster::bootstrap(ports));
    let voters = cluster.initial_controllers();
    cluster.format_all(&[
        "--cluster-id",
        &random_id(),
        "--initial-controllers",
        &voters,
    ]);
    let scratch = Scratch::new("surveys");
    let surveys = scratch.path();

    cluster.start(&[0, 1, 2]);
    cluster.succeed(0, &["topic", "create", "orders"]);
    cluster.succeed(
        0,
        &[
            "topic",
            "alter",
            "orders",
            "--set=milena.deletion.protection=true",
        ],
    );
    produce(&cluster, "one\n");
    assert_refused(recover(&cluster, 0, surveys, &["survey"]), "in use");

    // A survey is worthless once its node has run again.
    cluster.stop(0);
    let id = survey_and_plan(&cluster, surveys);
    let apply = ["apply", "--plan", &id, "--lost=2,3"];
    cluster.start(&[0]);
    produce(&cluster, "two\n");
    for id in [2, 3] {
        cluster.until_caught_up(id);
    }
    for index in 0..3 {
        cluster.kill(index);
    }
    assert_refused(recover(&cluster, 0, surveys, &apply), "have changed");

    // The best log leads even if it has lost its journal.
    fs::write(
        cluster.members[0].data.join(".milena-journal-lost"),
        "orders-0\n",
    )
    .unwrap();
    let id = survey_and_plan(&cluster, surveys);
    assert_refused(recover(&cluster, 0, surveys, &apply), "is not plan");
    let apply = ["apply", "--plan", &id, "--lost=2,3"];
    assert_refused(recover(&cluster, 0, surveys, &apply[..3]), "--lost 2,3");
    assert_refused(recover(&cluster, 1, surveys, &apply), "has no survey");
    let said = recover(&cluster, 0, surveys, &apply).unwrap();
    assert!(
        !cluster.members[0]
            .data
            .join(".milena-journal-lost")
            .exists()
    );
    let kept = said
        .split_whitespace()
        .find(|word| word.ends_with("-stray"));

    cluster.start(&[0]);
    for member in &cluster.members[1..] {
        let mut old = Server::begin(&member.config).started();
        wait_until("the old voter stops", || old.has_ended());
        let (_, said) = old.ended();
        assert_contains(&said, "has replaced");
    }
    produce(&cluster, "three\n");
    cluster.succeed(0, &["topic", "create", "later"]);

    // A late repetition must not take the node back.
    cluster.stop(0);
    recover(&cluster, 0, surveys, &apply).unwrap();
    cluster.start(&[0]);
    cluster.succeed(0, &["topic", "delete", "later"]);

    let deletion = cluster.command(0, &["topic", "delete", "orders"]);
    assert!(stderr(&deletion).contains("is protected"));
    let read = cluster.succeed(0, &["consume", "orders", "--from", "beginning", "-n", "3"]);
    assert_eq!(read, "one\ntwo\nthree");
    assert!(Path::new(kept.unwrap()).join("quorum-state").exists());
}
