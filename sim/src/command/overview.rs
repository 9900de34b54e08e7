//! What the seeds of a campaign have done and checked, in five lines.

use crate::campaign::Tally;

/// The title of each line, and its counts: their names in the tally, and in the line.
const LINES: [(&str, &[(&str, &str)]); 4] = [
    (
        "records:",
        &[
            ("records acknowledged", "acknowledged"),
            ("records read", "read"),
        ],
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
}
