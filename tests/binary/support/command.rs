//! Runs a command to its end, and looks at what it has printed.

use std::io::Write;
use std::process::{Command, Output, Stdio};
use std::thread;

/// The ways in which tests run a command.
pub trait Run {
    /// Runs it with `input` on its standard input.
    fn feed(&mut self, input: impl AsRef<[u8]>) -> Output;

    /// The standard output of a command that must succeed.
    fn succeed_with(&mut self, input: impl AsRef<[u8]>) -> String;

    /// Like [`Run::succeed_with`], without input.
    fn succeed(&mut self) -> String {
        self.succeed_with("")
    }

    /// The standard output if it succeeds, or else the standard error.
    fn outcome(&mut self, input: impl AsRef<[u8]>) -> Result<String, String> {
        let output = self.feed(input);
        if output.status.success() {
            Ok(stdout(&output))
        } else {
            Err(stderr(&output))
        }
    }

    /// The error of a command that must fail with a single line.
    fn refusal(&mut self) -> String {
        let error = self.outcome("").expect_err("the command is refused");
        assert_eq!(error.lines().count(), 1, "the error is one line: {error}");
        assert!(!error.contains("panicked"), "{error}");
        error
    }
}

impl Run for Command {
    fn feed(&mut self, input: impl AsRef<[u8]>) -> Output {
        self.stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = self.spawn().expect("the command starts");
        let mut stdin = child.stdin.take().expect("stdin is piped");
        let input = input.as_ref();

        thread::scope(|scope| {
            // The write fails if the command ends without reading all of its input.
            scope.spawn(move || stdin.write_all(input));
            child.wait_with_output().expect("the command ends")
        })
    }

    fn succeed_with(&mut self, input: impl AsRef<[u8]>) -> String {
        let output = self.feed(input);
        assert!(output.status.success(), "{self:?}: {output:?}");
        stdout(&output)
    }
}

pub fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).expect("it prints UTF-8")
}

pub fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).expect("it prints UTF-8")
}

/// Sends a signal, which is given as an option of kill(1).
pub fn signal(pid: u32, option: &str) {
    Command::new("kill")
        .args([option, &pid.to_string()])
        .succeed();
}

#[track_caller]
pub fn assert_contains(text: &(impl AsRef<str> + ?Sized), part: &str) {
    let text = text.as_ref();
    assert!(text.contains(part), "{part:?} is missing in: {text}");
}
