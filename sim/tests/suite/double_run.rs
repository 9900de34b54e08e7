//! Runs whole clusters under faults twice: runs of one seed are equal, on new threads of one
//! process and in other processes. Without this no result of a seed can be trusted.

use milena_sim::draw::draw;
use milena_sim::run::{How, execute};

use crate::support::{passes_twice, sim};

/// Arbitrary seeds.
const SEEDS: [u64; 6] = [1, 2, 3, 77, 1_000, 4_294_967_296];

#[test]
fn two_runs_of_a_cluster_under_faults_are_equal() {
    for seed in SEEDS {
        let first = passes_twice(draw(seed), &[]);
        assert!(
            first.result.events > 1_000 && first.counts.sent > 0,
            "seed {seed} did hardly anything"
        );
    }
}

#[test]
fn processes_agree() {
    let child = || {
        let text = sim(&["run", "--nodes=1", "--seeds=3", "--from=11", "--json"], 0);
        let summary: serde_json::Value =
            serde_json::from_str(text.lines().next().unwrap()).expect("a summary in JSON");
        let results = summary["results"].as_array().expect("a result a seed");
        Vec::from_iter(results.iter().map(|result| result["hash"].clone()))
    };

    let here = |seed| format!("{:016x}", execute(draw(seed), &How::default()).result.hash);
    let here = [11, 12, 13].map(here);
    assert_eq!(child(), here);
    assert_eq!(child(), here);
}
