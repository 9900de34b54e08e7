//! Chooses the part of the simulator's sweeps that a check runs. All of them take minutes.

use std::process::Command;

use crate::cargo;

/// So many commits in a row run all sweeps.
const PARTS: usize = 26;
/// This test is too long for one part. It runs in each, and `SWEEP_PART` selects its rows.
const TABLE_TEST: &str = "disk_faults::each_fault_has_the_effect_in_the_table";

/// Runs the part for this number of commits. `sweeps` gives the `cargo test` for all parts.
pub fn run_part(sweeps: impl Fn() -> Command, commits: u64) -> Result<(), String> {
    let names = cargo::test_names(sweeps())?;
    let part = commits as usize % PARTS;

    let mut command = sweeps();
    command
        .args(["--", "--exact"])
        .args(tests_of_part(&names, part)?);
    cargo::run(command.env("SWEEP_PART", format!("{part}/{PARTS}")))
}

fn tests_of_part(names: &[String], part: usize) -> Result<Vec<&str>, String> {
    let names = names.iter().map(String::as_str);
    let (mut chosen, others): (Vec<_>, Vec<_>) = names.partition(|name| *name == TABLE_TEST);
    if chosen.is_empty() {
        return Err(format!("the sweeps have no test {TABLE_TEST}"));
    }

    chosen.extend(others.into_iter().skip(part).step_by(PARTS));
    Ok(chosen)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_in_every_part_and_each_other_test_in_one() {
        let others: Vec<String> = (10..50).map(|number| format!("test_{number}")).collect();
        let list = [vec![TABLE_TEST.to_owned()], others.clone()].concat();

        let mut chosen = Vec::new();
        for part in 0..PARTS {
            let tests = tests_of_part(&list, part).unwrap();
            assert_eq!(tests[0], TABLE_TEST);
            chosen.extend_from_slice(&tests[1..]);
        }

        chosen.sort_unstable();
        assert_eq!(chosen, others);
    }
}
