//! Runs our commands against our broker.

use std::io::Write;
use std::process::{Output, Stdio};

use super::{ANY_PORT, Scratch, Server, milena};

/// A server, and commands for it.
pub struct Session {
    pub server: Server,
    pub data: Scratch,
}

impl Session {
    /// Starts the server. `name` is part of the path of its data.
    pub fn new(name: &str) -> Session {
        Session::with(name, &[])
    }

    /// Starts the server with more arguments.
    pub fn with(name: &str, more: &[&str]) -> Session {
        let data = Scratch::new(name);
        Session {
            server: Server::start(data.path(), ANY_PORT, more),
            data,
        }
    }

    /// Runs a command with `input` on its standard input.
    pub fn run(&self, arguments: &[&str], input: &[u8]) -> Output {
        let mut child = milena(arguments)
            .args(["-b", &self.server.address])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the built binary runs");
        let mut stdin = child.stdin.take().expect("stdin is piped");
        let input = input.to_vec();
        let writer = std::thread::spawn(move || {
            // a command that does not read its input may end before everything is written
            let _ = stdin.write_all(&input);
        });
        let output = child.wait_with_output().expect("it ends");
        writer.join().expect("the writer ends");
        output
    }

    /// The standard output of a command that succeeds.
    pub fn succeed(&self, arguments: &[&str], input: &[u8]) -> String {
        let output = self.run(arguments, input);
        assert!(
            output.status.success(),
            "{arguments:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).expect("it prints UTF-8")
    }

    /// The error of a command that fails: a single line.
    pub fn fail(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments, b"");
        assert!(!output.status.success(), "{arguments:?} was rejected");
        let said = String::from_utf8(output.stderr).expect("it prints UTF-8");
        assert_eq!(said.lines().count(), 1, "the error is one line: {said}");
        said
    }
}
