//! Chooses the part of the simulator's sweeps that a check runs. All of them take minutes.

use std::path::Path;

use crate::test::{Job, Programs, Queue};

/// So many commits in a row run all sweeps.
const PARTS: usize = 20;
/// This test is too long for one part. It runs in each, and `SWEEP_PART` selects its rows.
const TABLE_TEST: &str = "disk_faults::each_fault_has_the_effect_in_the_table";

/// The part for this number of commits.
pub fn part(root: &Path, programs: &Programs, commits: u64) -> Result<Job, String> {
    let sweeps = programs
        .tests
        .iter()
        .find(|test| test.name.ends_with(" --test sweeps"))
        .ok_or("cargo has not built the sweeps")?;
    let list = sweeps.command(root).arg("--list").output();
    let list = list.map_err(|error| format!("{}: {error}", sweeps.name))?;
    let list = String::from_utf8_lossy(&list.stdout);

    let part = commits as usize % PARTS;
    let mut command = sweeps.command(root);
    command
        .arg("--exact")
        .args(tests_of_part(&list, part)?)
        .env("SWEEP_PART", format!("{part}/{PARTS}"));

    let name = format!("{} (SWEEP_PART={part}/{PARTS})", sweeps.name);
    Ok(Job::new(&name, Queue::Computing, command).filtered())
}

/// `list` is what the test program prints for `--list`.
fn tests_of_part(list: &str, part: usize) -> Result<Vec<&str>, String> {
    let names = list.lines().filter_map(|line| line.strip_suffix(": test"));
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
        let list = format!(
            "{TABLE_TEST}: test\n{}: test\n\n41 tests",
            others.join(": test\n")
        );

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
