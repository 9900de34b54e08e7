//! Reads from the output of a test program what has passed, and what was skipped. Pure.
//!
//! Rust's test harness cannot skip a test that has started. So a test prints a line that begins
//! with one of these:
//!
//! - `skipped: ` if the machine lacks what cannot be installed, such as IPv6. Then it returns.
//! - `missing program: `. Then it returns or panics, and counts as skipped either way. Where
//!   programs are required, it counts as failed either way.

/// The exit code of a Rust test program that ran to its end with failed tests.
const TESTS_FAILED: i32 = 101;
/// The exit code of a script that lacks a program (`tests/harness/programs.py`).
const SCRIPT_SKIPPED: i32 = 77;

/// The result of one program.
#[derive(Default)]
pub struct Outcome {
    pub has_passed: bool,
    /// The number of Rust tests that have started.
    pub test_count: usize,
    pub skips: Vec<Skip>,
}

/// A test that has not checked all that it should.
pub struct Skip {
    /// Empty for pytest, which names the test in the reason.
    pub test: String,
    pub reason: String,
}

impl Outcome {
    /// `exit_code` is `None` if a signal has ended the program.
    pub fn of(output: &str, exit_code: Option<i32>, requires_programs: bool) -> Outcome {
        let mut skips = Vec::new();
        let mut without_program = Vec::new();
        let mut test = "";
        for line in output.lines() {
            if let Some(name) = test_of_heading(line) {
                test = name;
            }

            let reason = if line.starts_with("missing program: ") {
                without_program.push(test);
                Some(line)
            } else {
                line.strip_prefix("skipped: ")
            };
            if let Some(reason) = reason {
                skips.push(Skip {
                    test: test.to_owned(),
                    reason: reason.to_owned(),
                });
            }
        }

        let has_passed = match exit_code {
            _ if requires_programs && !without_program.is_empty() => false,
            Some(0) => true,
            Some(SCRIPT_SKIPPED) => !without_program.is_empty(),
            Some(TESTS_FAILED) => {
                let failed = failed_tests(output);
                !failed.is_empty() && failed.iter().all(|test| without_program.contains(test))
            }
            _ => false,
        };

        Outcome {
            has_passed,
            test_count: output.lines().filter_map(announced_tests).sum(),
            skips,
        }
    }
}

/// Reads "---- NAME stdout ----", which stands above the output of a test.
fn test_of_heading(line: &str) -> Option<&str> {
    line.strip_prefix("---- ")?.strip_suffix(" stdout ----")
}

/// Reads "running 3 tests".
fn announced_tests(line: &str) -> Option<usize> {
    let (count, _) = line.strip_prefix("running ")?.split_once(" test")?;
    count.parse().ok()
}

/// Reads the list at the end of the output.
fn failed_tests(output: &str) -> Vec<&str> {
    let Some((_, list)) = output.rsplit_once("\nfailures:\n") else {
        return Vec::new();
    };
    let names = list.lines().take_while(|line| !line.is_empty());
    names.map(str::trim).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const WITHOUT_KCAT: &str = "\
running 2 tests

failures:

---- kcat::reads stdout ----

thread 'kcat::reads' panicked at support/mod.rs:314:5:
missing program: kcat

failures:
    kcat::reads
";

    #[test]
    fn a_missing_program_skips_its_test() {
        let outcome = Outcome::of(WITHOUT_KCAT, Some(101), false);
        assert!(outcome.has_passed);
        assert_eq!(outcome.test_count, 2);
        assert_eq!(outcome.skips[0].test, "kcat::reads");
        assert_eq!(outcome.skips[0].reason, "missing program: kcat");
    }

    #[test]
    fn a_missing_program_hides_no_other_failure() {
        let two_failures = format!("{WITHOUT_KCAT}    serve::starts\n");
        assert!(!Outcome::of(&two_failures, Some(101), false).has_passed);
        assert!(!Outcome::of(WITHOUT_KCAT, None, false).has_passed);
        assert!(!Outcome::of("missing program: kcat", Some(101), false).has_passed);
    }

    #[test]
    fn only_programs_can_be_required() {
        assert!(!Outcome::of(WITHOUT_KCAT, Some(101), true).has_passed);
        assert!(!Outcome::of("missing program: chromium", Some(0), true).has_passed);

        let outcome = Outcome::of("skipped: no IPv6", Some(0), true);
        assert!(outcome.has_passed);
        assert_eq!(outcome.skips[0].reason, "no IPv6");
    }
}
