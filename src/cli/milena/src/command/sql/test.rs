//! `milena sql --test`: runs each test of a file in its own sandbox.

use std::path::{Path, PathBuf};

use milena_runtime::Runtime;
use milena_sql::{Sandbox, Session, statements};
use milena_terminal::input::script::read;
use milena_terminal::{Problem, output};

struct Test<'a> {
    name: &'a str,
    /// A part of the error that it must end with.
    expected_error: Option<&'a str>,
    /// It starts with empty lines, so that errors name the lines of the file.
    script: String,
}

/// A line that starts with `--@test:` begins another test, with nothing defined.
/// `--@expected.message:` names its error.
fn split<'a>(file: &'a str, text: &'a str) -> Vec<Test<'a>> {
    let mut tests = Vec::new();
    let mut test = Test {
        name: file,
        expected_error: None,
        script: String::new(),
    };

    for (number, line) in text.lines().enumerate() {
        if let Some(name) = line.strip_prefix("--@test:") {
            tests.push(test);
            test = Test {
                name: name.trim(),
                expected_error: None,
                script: "\n".repeat(number),
            };
        }

        if let Some(message) = line.strip_prefix("--@expected.message:") {
            test.expected_error = Some(message.trim());
        }

        test.script.push_str(line);
        test.script.push('\n');
    }

    tests.push(test);

    // A part without statements is no test. One that cannot be split stays, and fails later.
    tests.retain(|test| !statements(&test.script).is_ok_and(|all| all.is_empty()));
    tests
}

/// As in a deployed script, `path` starts at the working directory. If nothing is there, it starts
/// at `folder`.
fn read_script(path: &str, folder: &Path) -> Result<String, Problem> {
    let beside = folder.join(path);
    if !Path::new(path).exists() && beside.exists() {
        return read(&beside.to_string_lossy());
    }
    read(path)
}

/// Fails with the reason.
fn check(
    runtime: &Runtime,
    test: &Test<'_>,
    folder: PathBuf,
    session: &Session,
) -> Result<(), String> {
    let mut sandbox = Sandbox::new(runtime, runtime.clock.wall().get());
    sandbox.session = session.clone();
    sandbox.read_scripts_with(move |path| read_script(path, &folder));

    let mut reason = match (sandbox.run(&test.script), test.expected_error) {
        (Ok(_), None) => return Ok(()),
        (Err(error), Some(part)) if error.to_string().contains(part) => return Ok(()),
        (Ok(_), Some(part)) => format!("expected an error with {part:?}"),
        (Err(error), _) => error.to_string(),
    };
    if let Some((count, first)) = sandbox.problems() {
        reason += &format!(" Records or expressions that failed: {count}. The first: {first}");
    }
    Err(reason)
}

/// Prints the verdict of each test. Each starts with `session`.
pub fn run(runtime: &Runtime, file: &str, session: &Session) -> Result<(), Problem> {
    let text = read(file)?;
    let folder = Path::new(file).parent().unwrap_or(Path::new(""));

    let mut failed = 0;
    for test in split(file, &text) {
        let verdict = match check(runtime, &test, folder.to_owned(), session) {
            Ok(()) => format!("passed {}", test.name),
            Err(reason) => {
                failed += 1;
                format!("FAILED {}: {reason}", test.name)
            }
        };
        output::line(output::printable(&verdict));
    }

    if failed == 0 {
        Ok(())
    } else {
        Err(format!("failed tests: {failed}"))
    }
}
