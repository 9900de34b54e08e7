//! `milena completions` and `milena man`: the help of all commands in the forms that shells and
//! `man` read. The caller passes the description of the command line.

#![allow(
    clippy::disallowed_methods,
    reason = "the command line writes its own files"
)]

use std::path::PathBuf;

use clap::Args;
use clap_complete::Shell;
use milena_terminal::{Problem, output};

/// Prints the script with which a shell completes commands and options.
#[derive(Args)]
#[command(after_help = "\
Examples:
  source <(milena completions bash)
  milena completions zsh > ~/.zfunc/_milena
  milena completions fish > ~/.config/fish/completions/milena.fish")]
pub struct Completions {
    /// The shell
    shell: Shell,
}

/// Writes a manual page for each command.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena man ~/.local/share/man/man1")]
pub struct Man {
    /// The directory for the pages; created if it does not exist
    directory: PathBuf,
}

impl Completions {
    /// Prints the script for `milena`.
    pub fn print(&self, mut milena: clap::Command) {
        // The generator panics if it cannot write, as into a closed pipe.
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut milena, "milena", &mut script);

        output::bytes(&[&script]);
        output::flush();
    }
}

impl Man {
    /// Writes the pages for `milena`.
    pub fn write(&self, milena: clap::Command) -> Result<(), Problem> {
        std::fs::create_dir_all(&self.directory)
            .and_then(|()| clap_mangen::generate_to(milena, &self.directory))
            .map_err(|error| format!("{}: {error}", self.directory.display()))
    }
}
