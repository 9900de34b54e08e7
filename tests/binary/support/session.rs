//! Runs our commands against our broker.

use std::process::Output;

use super::{ANY_PORT, Run, Scratch, Server};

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
        Session::on(Scratch::new(name), more)
    }

    /// Starts the server on existing data.
    pub fn on(data: Scratch, more: &[&str]) -> Session {
        Session {
            server: Server::start(data.path(), ANY_PORT, more),
            data,
        }
    }

    /// Runs a command with `input` on its standard input.
    pub fn run(&self, arguments: &[&str], input: &[u8]) -> Output {
        self.server.command(arguments).feed(input)
    }

    /// The standard output of a command that succeeds.
    pub fn succeed(&self, arguments: &[&str], input: &[u8]) -> String {
        self.server.command(arguments).succeed_with(input)
    }

    /// The error of a command that fails: a single line.
    pub fn fail(&self, arguments: &[&str]) -> String {
        self.server.command(arguments).refusal()
    }
}
