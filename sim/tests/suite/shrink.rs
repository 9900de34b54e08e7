//! Shrinking: of a real failure by the command, and of made-up failures that need luck or single steps.

use std::time::Duration;
use std::{fs, io};

use milena_sim::campaign::{Broken, Report, Request};
use milena_sim::draw::draw;
use milena_sim::plan::Plan;
use milena_sim::plan::steps::Selection;
use milena_sim::shrink::{Limits, Options, Runner, Shrunk, Size, shrink_with};
use milena_sim::workload::OPERATIONS;
use milena_sim_cluster::shrink::COUNTS;
use milena_world::digest;

use crate::support::{passes, plan, sim};

/// Runs nothing: a plan fails if the function says so.
struct MadeUp(fn(&Plan) -> bool);

impl Runner for MadeUp {
    fn first(
        &mut self,
        work: Vec<Request>,
        wanted: &dyn Fn(&Report) -> bool,
    ) -> io::Result<Option<(usize, Report)>> {
        let report_of = |request: &Request| {
            let plan = request.to_plan().unwrap();
            let broken = self.0(&plan).then(|| Broken {
                rule: "made-up".into(),
                fingerprint: String::new(),
                message: String::new(),
                at_ns: 0,
                plan: plan.to_string(),
            });
            Report {
                broken,
                ..Report::default()
            }
        };
        let mut reports = work.iter().map(report_of).enumerate();
        Ok(reports.find(|(_, report)| wanted(report)))
    }
}

fn shrunk(plan: &Plan, fails: fn(&Plan) -> bool, runs: u64, options: &Options) -> Shrunk {
    let limits = Limits {
        runs,
        only: None,
        twice: false,
    };
    let shrunk = shrink_with(&mut MadeUp(fails), plan, None, &limits, options, |_| {});
    shrunk.unwrap().expect("the plan fails")
}

/// Needs a kill and three records, and then fails in one of four runs.
fn fails_by_luck(plan: &Plan) -> bool {
    plan.faults.iter().any(|fault| fault.kind == "kill")
        && plan.producers.iter().any(|producer| producer.records >= 3)
        && (digest(plan.to_string().as_bytes()) >> 32).is_multiple_of(4)
}

#[test]
fn a_failure_that_needs_luck_is_shrunk() {
    for plan in (0..).map(draw).filter(fails_by_luck).take(5) {
        let shrunk = shrunk(&plan, fails_by_luck, 400, &Options::default());
        let size = Size::of(&shrunk.plan);
        assert!(size.faults <= 2 && size.operations <= 10, "{}", shrunk.plan);
    }
}

#[test]
fn no_run_starts_when_the_time_is_up() {
    let plan = (0..).map(draw).find(fails_by_luck).unwrap();
    let mut options = Options::default();
    options.time = Some(Duration::ZERO);

    let shrunk = shrunk(&plan, fails_by_luck, 400, &options);
    assert_eq!((shrunk.runs, shrunk.finished), (1, false));
}

#[test]
fn steps_and_counts_within_a_line_are_removed() {
    let large = plan(
        "world seed=1\n\
         act at_us=0 client=0 kind=steps count=600 mostly=logs salt=1 scale_ms=400\n\
         act at_us=0 client=0 kind=pipeline count=300 ids=1",
    );
    assert_eq!(Size::of(&large).to_string(), "0 faults and 900 operations");

    let fails = |plan: &Plan| {
        let [steps, pipeline] = &plan.acts[..] else {
            return false;
        };
        let steps = Selection::of(&steps.args).unwrap();
        let has_steps = [17, 18, 412].into_iter().all(|step| steps.contains(step));
        has_steps && pipeline.args.get::<u64>("count").unwrap() >= 2
    };
    let small = shrunk(&large, fails, 3_000, &Options::default()).plan;
    assert!(small.to_string().contains(" only=17-18,412 "), "{small}");
    assert_eq!(Size::of(&small).operations, 5, "{small}");
}

#[test]
fn steps_that_are_left_out_are_not_performed() {
    let answered = |only: &str| {
        let steps = "act at_us=500000 client=0 kind=steps count=40 mostly=logs salt=1 scale_ms=400";
        let outcome = passes(plan(&format!("world seed=1\n{steps} {only}")), &[]);
        outcome.counts.did.get("steps").copied().unwrap_or(0)
    };
    assert!(answered("") > 10);
    assert!((1..=10).contains(&answered("only=5-12,30,39")));
}

#[test]
fn each_count_is_an_argument_of_its_operation() {
    for (kind, key) in COUNTS {
        // A build may lack the companions.
        let is_optional = kind.starts_with("sql-") || kind.starts_with("streams-");
        match OPERATIONS.iter().find(|operation| operation.name == *kind) {
            Some(operation) => assert!(operation.numbers.contains(key), "{kind} {key}"),
            None => assert!(is_optional, "{kind}"),
        }
    }
}

#[test]
fn the_command_shrinks_a_real_failure_and_saves_no_path() {
    let large = plan(
        "world seed=1 safety_ms=3000\n\
         topic flush.messages=1000 partitions=2\n\
         producer records=60\n\
         reader\n\
         act at_us=0 client=0 kind=expect-no-loss\n\
         act at_us=700000 client=0 kind=pipeline count=20 ids=2\n\
         fault at_us=300000 kind=pause us=1000\n\
         fault at_us=1500000 kind=power down_us=1000\n\
         fault at_us=2900000 kind=kill down_us=1000",
    );
    let folder = env!("CARGO_TARGET_TMPDIR");
    let file = format!("{folder}/large.plan");
    fs::write(&file, large.to_string()).unwrap();

    let printed = sim(&["shrink", &file, "--runs=80", "--seconds=3600"], 0);
    let sizes = "from 3 faults and 82 operations to 1 fault and ";
    assert!(printed.contains(sizes), "{printed}");
    assert!(printed.contains(" s, run "), "{printed}");

    let small = format!("{folder}/large.shrunk.plan");
    let text = fs::read_to_string(&small).unwrap();
    assert!(!text.contains(folder), "{text}");
    assert!(Size::of(&text.parse().unwrap()).operations <= 10, "{text}");
    assert!(sim(&["replay", &small], 1).contains("acknowledged-lost"));
}
