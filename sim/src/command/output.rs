//! Output on a terminal: lines and a progress bar.

use std::fmt::{self, Display};
use std::io::{ErrorKind, IsTerminal, Write, stderr, stdout};
use std::time::{Duration, Instant};

use indicatif::{ProgressDrawTarget, ProgressStyle};

/// A progress bar on standard error.
pub(super) struct ProgressBar {
    bar: indicatif::ProgressBar,
    begun: Instant,
    is_quiet: bool,
}

impl ProgressBar {
    /// A bar for `count` things called `what`. It is hidden if `quiet` or without a terminal.
    pub(super) fn new(count: u64, what: &str, quiet: bool) -> ProgressBar {
        let template =
            format!("{{bar:30}} {{pos}}/{{len}} {what}, {{per_sec}}, {{eta}} left  {{msg}}");
        ProgressBar::with_template(count, &template, quiet)
    }

    /// A bar for work that takes at most `seconds`.
    pub(super) fn of_seconds(seconds: u64, quiet: bool) -> ProgressBar {
        ProgressBar::with_template(seconds, "{bar:30} {pos}/{len} s  {msg}", quiet)
    }

    fn with_template(count: u64, template: &str, quiet: bool) -> ProgressBar {
        let bar = indicatif::ProgressBar::new(count);
        if quiet || !stderr().is_terminal() {
            bar.set_draw_target(ProgressDrawTarget::hidden());
        }

        // the template is a constant: if it is wrong, the default bar stays
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style);
        }

        ProgressBar {
            bar,
            begun: Instant::now(),
            is_quiet: quiet,
        }
    }

    /// The real time since the bar was created.
    pub(super) fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    /// Sets how much is done.
    pub(super) fn at(&self, done: u64, message: impl Into<String>) {
        self.bar.set_position(done);
        self.bar.set_message(message.into());
    }

    /// Prints a line above the bar immediately, so that it is seen even if the command is
    /// interrupted.
    pub(super) fn note(&self, text: impl Display) {
        if !self.is_quiet {
            self.bar.suspend(|| eprintln!("{text}"));
        }
    }

    /// Removes the bar.
    pub(super) fn clear(&self) {
        self.bar.finish_and_clear();
    }
}

/// Tells a person who starts a long campaign with an unoptimised build that there is a faster one.
pub(super) fn mention_optimised_build() {
    let program = std::env::current_exe().unwrap_or_default();
    if program.ends_with("debug/sim") && stderr().is_terminal() {
        eprintln!(
            "note: this build is unoptimised; `cargo campaign` takes the same arguments, and runs seeds faster"
        );
    }
}

/// Prints a line. A closed pipe is ignored; any other error ends the program, since the result
/// would be lost.
pub(super) fn print_line(text: fmt::Arguments<'_>) {
    match writeln!(stdout(), "{text}") {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            eprintln!("error: standard output cannot be written: {error}");
            std::process::exit(1);
        }
        _ => {}
    }
}
