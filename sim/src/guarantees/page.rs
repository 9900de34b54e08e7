//! The page `docs/internals/guarantees.md`: guarantees with the checks of each, what each
//! check promises and when it holds, fault families and client operations. All of it comes from the
//! code, and an entry without a counterpart is an error.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use super::{CheckedBy, GUARANTEES};
use crate::fault::{Chance, FAMILIES};
use crate::oracle::direct::{OF_LIFETIMES, OF_PHASES};
use crate::oracle::{ORACLES, Registered};
use crate::plan::Damage;
use crate::workload::OPERATIONS;

/// The page, under the repository.
pub const PAGE: &str = "docs/internals/guarantees.md";

const HEAD: &str = "\
# Guarantees

This page lists what Milena promises, and which checks watch each promise.
`cargo sim oracles --write` generates it.

The checks watch every run that follows a plan, such as those of `cargo sim run` and `cargo sim hunt`.
`always!` assertions in the production code hold in every run.

Each check is a file of `sim/checks/src/oracle/` with unit tests that break its promise. The
[museum](museum.md) names, for each planted bug, the check that finds it.

";

const CHECKS: &str = "\
## Checks

A check holds for every run whose faults stay within what Milena promises to survive:

- acks=all with `min.insync.replicas` m survives the loss of m - 1 disks. A power loss counts as \
none, because `flush.messages=1`, the
  default, syncs records before they are acknowledged.
- A majority of the controllers keeps its disks.
- Fewer than m replicas of a partition are corrupted. One node alone has m = 1, so nothing may be \
corrupted and no disk lost.

Beyond these promises data may be lost, but nothing may be silently wrong. The last columns say \
which checks still hold when too many
replicas lost unsynced records, were corrupted, or lost their disks.

| check | promise | unsynced lost | corrupted | disks lost |
| --- | --- | --- | --- | --- |
";

const DIRECT: &str = "\
## Checks of sickness, cost and age

A run checks these itself. All but the first three need a [lifetime](lifetimes.md).

| check | promise |
| --- | --- |
";

const DRILLS: &str = "\
## Checks of drills

A [drill](drills.md) adds these checks to those above.

| check | promise |
| --- | --- |
";

const FAULTS: &str = "\
## Faults

A seed draws some of these families. Each fault ends by itself, and everything is repaired before \
the final checks.

| family | what happens | in which runs |
| --- | --- | --- |
";

const CLIENTS: &str = "\
## Clients

Beside producers and consumers, a run has some of these operations.

| operation | what it does | guarantees |
| --- | --- | --- |
";

/// The page for the repository at `root`; an error lists the entries without a counterpart.
pub fn page(root: &Path) -> Result<String, String> {
    let mut gaps = Vec::new();
    let mut page = HEAD.to_owned();
    guarantees(&mut page, &mut gaps);
    checks(root, &mut page, &mut gaps)?;
    direct_checks(&mut page);
    drills(&mut page);
    faults(&mut page);
    clients(&mut page);

    if gaps.is_empty() {
        Ok(page)
    } else {
        Err(gaps.join("\n"))
    }
}

fn list<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let names: Vec<&str> = names.into_iter().collect();
    if names.is_empty() {
        "–".to_owned()
    } else {
        names.join(", ")
    }
}

/// Whether `checked`, as a rule names it, is the guarantee `id`. `E6 duplicate` is a part of `E6`.
fn is_part_of(checked: &str, id: &str) -> bool {
    checked.split(' ').next() == Some(id)
}

fn guarantees(page: &mut String, gaps: &mut Vec<String>) {
    page.push_str("| id | guarantee | checks |\n| --- | --- | --- |\n");
    for guarantee in GUARANTEES {
        let mut ids = Vec::new();
        for Registered { rule, .. } in ORACLES {
            if rule
                .guarantees
                .iter()
                .any(|checked| is_part_of(checked, guarantee.id))
            {
                ids.push(rule.id);
            }
        }

        let checks = match guarantee.checked_by {
            CheckedBy::Oracles => list(ids.iter().copied()),
            CheckedBy::CoreTests(core) => format!("tests of `{core}`"),
        };
        let by_oracles = guarantee.checked_by == CheckedBy::Oracles;
        if by_oracles && ids.is_empty() {
            gaps.push(format!("no oracle checks {}", guarantee.id));
        }

        // writing to a string cannot fail
        let _ = writeln!(page, "| {} | {} | {checks} |", guarantee.id, guarantee.what);
    }

    for Registered { rule, .. } in ORACLES {
        for checked in rule.guarantees {
            if !GUARANTEES
                .iter()
                .any(|guarantee| is_part_of(checked, guarantee.id))
            {
                gaps.push(format!(
                    "{} checks {checked}, which is no guarantee",
                    rule.id
                ));
            }
        }
    }

    page.push('\n');
}

fn checks(root: &Path, page: &mut String, gaps: &mut Vec<String>) -> Result<(), String> {
    page.push_str(CHECKS);
    for Registered { rule, file, .. } in ORACLES {
        let text =
            fs::read_to_string(root.join(file)).map_err(|error| format!("{file}: {error}"))?;
        if !has_negative_test(&text, rule.id) {
            gaps.push(format!("{file}: no test breaks the promise of {}", rule.id));
        }

        let mut cells = String::new();
        for damage in [Damage::UnsyncedLost, Damage::Corrupted, Damage::DisksLost] {
            cells += if rule.holds_in(damage) {
                " holds |"
            } else {
                " |"
            };
        }
        let _ = writeln!(
            page,
            "| [{}](../../{file}) | {} |{cells}",
            rule.id, rule.promise
        );
    }

    page.push('\n');
    Ok(())
}

/// Whether the tests in `text` name the oracle as one that reports an error.
fn has_negative_test(text: &str, id: &str) -> bool {
    text.split_once("#[cfg(test)]")
        .is_some_and(|(_, tests)| tests.contains(&format!("\"{id}\"")))
}

fn direct_checks(page: &mut String) {
    page.push_str(DIRECT);
    for rule in OF_PHASES.iter().chain(OF_LIFETIMES) {
        let _ = writeln!(page, "| {} | {} |", rule.id, rule.promise);
    }

    page.push('\n');
}

fn drills(page: &mut String) {
    page.push_str(DRILLS);
    for check in milena_sim_sites::checks() {
        let _ = writeln!(page, "| {} | {} |", check.id, check.promise);
    }

    page.push('\n');
}

fn faults(page: &mut String) {
    page.push_str(FAULTS);
    for family in FAMILIES {
        let runs = match family.chance {
            Chance::Usual => "all",
            Chance::Between => "of several nodes",
            Chance::Aimed => "with a focus on it",
            Chance::Beyond(_) => "beyond the promises",
        };
        let _ = writeln!(page, "| {} | {} | {runs} |", family.name, family.what);
    }

    page.push('\n');
}

fn clients(page: &mut String) {
    page.push_str(CLIENTS);
    for operation in OPERATIONS {
        let guarantees = list(operation.guarantees.iter().copied());
        let _ = writeln!(
            page,
            "| {} | {} | {guarantees} |",
            operation.name, operation.what
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_negative_test_names_its_oracle() {
        let text = "id: \"c\"\n#[cfg(test)]\nfn one() { assert_eq!(fires(&[]), [\"a\"]); }\n#[test]\n\
            fn two() { fires(\"b\") }";
        assert!(has_negative_test(text, "a"));
        assert!(!has_negative_test(text, "c"));
    }
}
