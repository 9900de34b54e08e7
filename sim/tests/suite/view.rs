//! Recording a run does not change it, and events can be followed back to their causes.

use std::io::Write;
use std::process::{Command, Stdio};

use milena_sim::draw::{Focus, draw, draw_focused};
use milena_sim::plan::{Args, Fault, Plan};
use milena_sim::run::{How, execute};
use milena_sim::view::Layer;
use milena_world::Data;

use crate::support::{recorded, sim};

/// The plan of `seed` with these faults only, since new families change what is drawn. It has no
/// focus, since most subjects send only a few records.
fn with_faults(seed: u64, faults: Vec<Fault>) -> Plan {
    Plan {
        faults,
        ..draw_focused(seed, 1, Focus::Unfocused)
    }
}

#[test]
fn recording_changes_no_run_and_puts_causes_before_their_effects() {
    for seed in [3, 42] {
        let plain = execute(draw(seed), &How::default()).result;
        let (watched, view) = recorded(draw(seed));
        assert_eq!(
            (plain.hash, plain.events, plain.polls),
            (
                watched.result.hash,
                watched.result.events,
                watched.result.polls
            )
        );

        assert_eq!(
            view.moments.len(),
            watched.result.trace.len(),
            "a moment an event"
        );
        assert!(
            view.moments
                .windows(2)
                .all(|pair| pair[0].step <= pair[1].step && pair[0].at_ns <= pair[1].at_ns)
        );

        for (index, moment) in view.moments.iter().enumerate() {
            let is_earlier = |cause: &usize| *cause < index;
            assert!(moment.causes.iter().all(is_earlier), "{index}: {moment:?}");
        }

        let mut events = watched.result.trace.iter();
        let has_logged = events.any(|event| matches!(event.data, Data::Logged(_)));
        assert!(has_logged, "a node logs its start");
    }
}

#[test]
fn recording_changes_no_run_with_a_backup() {
    let text = "milena-plan form=2\nworld seed=1 safety_ms=3000\ntopic\nproducer records=10\n\
                act at_us=100000 client=0 kind=start-backup interval_us=2000000\n";
    let plan: Plan = text.parse().unwrap();

    let plain = execute(plan.clone(), &How::default()).result;
    let (watched, _) = recorded(plan);
    assert_eq!(plain.hash, watched.result.hash);
}

#[test]
fn an_acknowledgement_leads_back_to_the_send() {
    // without further operations, since new ones change what is drawn
    let mut plan = with_faults(42, Vec::new());
    plan.acts.clear();
    plan.producers[0].records = 120;
    plan.producers[0].pause_us = 20_000;
    for knobs in &mut plan.knobs {
        // Only brokers with a queue allow so short a session.
        *knobs = std::mem::take(knobs).without("group.share.session.timeout.ms");
    }
    let (_, view) = recorded(plan);

    let acknowledged =
        (0..view.moments.len()).filter(|at| view.moments[*at].kind == "acknowledged");
    let mut all = 0;
    let mut complete = 0;
    for index in acknowledged {
        let chain = view.why(index);
        let kinds: Vec<&str> = chain
            .iter()
            .map(|at| view.moments[*at].kind.as_str())
            .collect();
        let record = view.moments[index].detail.split(' ').next().unwrap();
        let last = &view.moments[*chain.last().unwrap()];
        assert_eq!(
            (last.kind.as_str(), last.detail.split(' ').next().unwrap()),
            ("send", record),
            "{kinds:?}"
        );

        let trail = [
            "reply-in",
            "reply",
            "watermark",
            "durable",
            "synced",
            "sync",
            "written",
            "write",
            "request-in",
            "request",
        ];

        // in this order, with any others between them
        let mut left = kinds.iter();
        complete += usize::from(trail.iter().all(|kind| left.any(|found| found == kind)));
        all += 1;
    }

    assert!(all > 100, "{all} records were acknowledged");
    assert!(
        complete * 10 > all * 9,
        "{complete} of {all} have the complete chain; the others were answered by a retry"
    );
}

#[test]
fn a_failed_sync_is_shown_between_its_fault_and_the_nodes_log() {
    let args = Args::new().with("op", "sync").with("times", 1);
    let fault = Fault::new(1_000_000, "failed-sync", args);
    let (_, view) = recorded(with_faults(42, vec![fault]));
    let failed = view
        .moments
        .iter()
        .position(|moment| moment.kind == "sync-fails")
        .expect("a sync fails");
    let faults = view.moments[..failed]
        .iter()
        .filter(|moment| moment.kind == "disk-fault");
    assert!(faults.count() > 0);

    let fenced = view.moments[failed..]
        .iter()
        .position(|moment| moment.layer == Layer::Log && moment.kind == "error");
    assert!(
        fenced.is_some(),
        "the node logs that its directory is fenced"
    );
}

#[test]
fn the_command_filters_and_rejects_invalid_options() {
    let filtered = ["replay", "3", "--until=200ms", "--node=n1", "--kind=disk"];
    let text = sim(&filtered, 0);

    let lines: Vec<&str> = text
        .lines()
        .filter(|line| !line.starts_with('#'))
        .skip(1)
        .collect();
    assert!(
        !lines.is_empty() && lines.iter().all(|line| line.contains(" n1 ")),
        "{text}"
    );

    for (args, problem) in [
        (["--until", "soon"], "is not a step (104233) or a time"),
        (["--since", "3"], "write 3.5s, 20ms or 700us"),
        (["--log", "n1=loud"], "`loud` is not a level"),
    ] {
        let text = sim(&["replay", "3", args[0], args[1]], 2);
        assert!(text.contains(problem), "{text}");
    }
}

#[test]
fn steps_from_the_terminal_go_in_both_directions() {
    let mut child = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(["replay", "--seed", "3", "--step", "--events"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let commands = b"n\nn\np\n100\nw\na\nloud\nq\n";
    child.stdin.take().unwrap().write_all(commands).unwrap();

    let output = child.wait_with_output().unwrap();
    assert!(output.status.success());
    let out = String::from_utf8(output.stdout).unwrap();
    assert!(out.contains("incarnation 1"), "{out}");
    let lines: Vec<&str> = out.lines().filter(|line| line.starts_with("   ")).collect();
    assert_eq!(lines[2], lines[4], "next, next, previous: {out}");
    assert_ne!(lines[2], lines[3]);
}
