//! What the seeds of a campaign have done and checked.

use std::collections::BTreeMap;

use crate::campaign::Tally;
use crate::campaign::sums::{ACKNOWLEDGED, IGNORED, JUDGED, JUDGED_AT_FIRST, UNJUDGED};

/// The title of each line, and its counts: their names in the tally, and in the line.
const LINES: [(&str, &[(&str, &str)]); 4] = [
    (
        "records:",
        &[(ACKNOWLEDGED, "acknowledged"), ("records read", "read")],
    ),
    (
        "faults:",
        &[
            ("faults in the plan", "planned"),
            ("node: kills", "kills"),
            ("node: power losses", "power cuts"),
            ("net: resets", "connection resets"),
        ],
    ),
    (
        "elections:",
        &[
            ("metadata: terms of controllers", "of controllers"),
            (
                "mark: a leader became a follower",
                "that deposed a partition's leader",
            ),
        ],
    ),
    (
        "transactions:",
        &[(
            "mark: transactions: an end was completed",
            "committed or aborted",
        )],
    ),
];

pub(super) fn print(tally: &Tally) {
    for (title, counts) in LINES {
        let parts = counts
            .iter()
            .map(|(sum, what)| format!("{} {what}", tally.get(sum).0));
        say!("{title:14}{}", Vec::from_iter(parts).join(", "));
    }

    let rules = Vec::from_iter(
        tally
            .iter()
            .filter(|(name, ..)| name.starts_with("looks: ")),
    );
    let checks: u64 = rules.iter().map(|(_, sum, _)| sum).sum();
    say!(
        "checks:       {checks} by {} rules, which `{} oracles` lists",
        rules.len(),
        super::program()
    );

    if let Some(line) = judged(tally) {
        say!("judged:       {line}");
    }
    for (name, _, runs) in tally.iter() {
        if let Some(rule) = name.strip_prefix(IGNORED) {
            say!("ignored:      {rule}, which {runs} of these seeds broke");
        }
    }
}

/// Prints the errors that each kind of request between nodes has met. Code that handles any other
/// error of that request has not run.
pub(super) fn print_node_calls(tally: &Tally) {
    let mut met = BTreeMap::<&str, Vec<String>>::new();
    for (name, _, runs) in tally.iter() {
        let of_call = name.strip_prefix("between nodes: ");
        if let Some((call, result)) = of_call.and_then(|rest| rest.split_once(": ")) {
            met.entry(call)
                .or_default()
                .push(format!("{result} {runs}"));
        }
    }

    if !met.is_empty() {
        say!("requests between nodes, and in how many runs they had each result:");
    }
    for (call, results) in met {
        say!("  {call}: {}", results.join(", "));
    }
}

/// The share of the acknowledged records that the checks have judged, and why not the others.
fn judged(tally: &Tally) -> Option<String> {
    let (all, _) = tally.get(ACKNOWLEDGED);

    // This rounds down, so that 100 % means all.
    let percent = |sum| {
        let permille = (tally.get(sum).0 * 1_000).checked_div(all)?;
        Some(format!("{}.{} %", permille / 10, permille % 10))
    };
    let mut line = format!(
        "{} of these records to the end of their run, {} when acknowledged",
        percent(JUDGED)?,
        percent(JUDGED_AT_FIRST)?
    );

    for (name, sum, _) in tally.iter() {
        if let Some(reason) = name.strip_prefix(UNJUDGED) {
            line.push_str(&format!("\n              not judged: {sum} {reason}"));
        }
    }
    Some(line)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::Report;

    #[test]
    fn the_summary_says_what_was_not_judged() {
        let mut tally = Tally::default();
        assert_eq!(judged(&tally), None);

        let sums = [
            (ACKNOWLEDGED, 3_000),
            (JUDGED_AT_FIRST, 2_999),
            (JUDGED, 2_900),
            ("records not judged: beyond the promises", 100),
        ];
        tally.take_in(&Report {
            sums: sums.map(|(name, sum)| (name.to_owned(), sum)).into(),
            ..Report::default()
        });
        insta::assert_snapshot!(judged(&tally).unwrap(), @r"
        96.6 % of these records to the end of their run, 99.9 % when acknowledged
                      not judged: 100 beyond the promises
        ");
    }
}
