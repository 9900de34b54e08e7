//! Why a run failed, and how the message of a panic gets into its result.

use std::cell::RefCell;
use std::fmt;
use std::panic::PanicHookInfo;
use std::sync::Once;
use std::time::Duration;

/// Why a run failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Failure {
    /// A task panicked, which ends a process in production.
    Panic {
        /// The node, or `world` for the driver.
        node: String,
        /// The name that the task was spawned under.
        task: &'static str,
        /// The message and the place.
        message: String,
        /// When.
        at: Duration,
    },
    /// No task was ready and no timer was set.
    Deadlock {
        /// When the last event happened.
        since: Duration,
    },
    /// The driver had not ended when the virtual time was up.
    TimeLimit {
        /// The limit.
        limit: Duration,
    },
    /// More polls than allowed, so that a task must be in a loop.
    PollLimit {
        /// When.
        at: Duration,
    },
    /// An oracle found a rule broken.
    Oracle {
        /// The rule.
        oracle: &'static str,
        /// How it was broken.
        message: String,
        /// When.
        at: Duration,
    },
}

impl Failure {
    /// The rule that was broken: an oracle's id, or `panic`, `deadlock`, `time-limit` or `spin`.
    pub fn rule(&self) -> &'static str {
        match self {
            Failure::Oracle { oracle, .. } => oracle,
            Failure::Panic { .. } => "panic",
            Failure::Deadlock { .. } => "deadlock",
            Failure::TimeLimit { .. } => "time-limit",
            Failure::PollLimit { .. } => "spin",
        }
    }

    /// Whether no run can go on after it. A panic leaves its process in a state that production
    /// never has.
    pub(crate) fn is_final(&self) -> bool {
        !matches!(self, Failure::Oracle { .. })
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Panic {
                node,
                task,
                message,
                at,
            } => {
                write!(f, "task {task} on {node} panicked at {at:?}: {message}")
            }
            Failure::Deadlock { since } => {
                write!(f, "deadlock: nothing can happen since {since:?}")
            }
            Failure::TimeLimit { limit } => {
                write!(f, "the run did not end within {limit:?} of virtual time")
            }
            Failure::PollLimit { at } => write!(f, "too many polls by {at:?}: a task is in a loop"),
            Failure::Oracle {
                oracle,
                message,
                at,
            } => write!(f, "{oracle} broken at {at:?}: {message}"),
        }
    }
}

thread_local! {
    /// The last panic on this thread; `Some` only on a thread that runs a simulation.
    static PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// The message and place of the last panic on this thread.
pub(crate) fn last_panic() -> String {
    PANIC
        .with(|last| last.borrow_mut().as_mut().map(std::mem::take))
        .unwrap_or_default()
}

/// Hides the panics of this thread from the terminal, since they are results of its run. Panics of
/// other threads are printed as before.
pub(crate) fn capture_panics() {
    PANIC.with(|last| *last.borrow_mut() = Some(String::new()));

    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let previous_hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            let is_captured = PANIC.with(|last| match last.try_borrow_mut() {
                Ok(mut last) if last.is_some() => {
                    *last = Some(describe(info));
                    true
                }
                _ => false,
            });
            if !is_captured {
                previous_hook(info);
            }
        }));
    });
}

fn describe(info: &PanicHookInfo<'_>) -> String {
    let message = info
        .payload_as_str()
        .unwrap_or("(a panic without a message)");
    let text = match info.location() {
        Some(place) => format!("{message} ({}:{})", place.file(), place.line()),
        None => message.to_owned(),
    };
    without_build_paths(&text)
}

/// `text` with each absolute path of a Rust file cut down to the part from its crate's folder on.
/// The rest tells where the program was built, and would give a seed another hash on each machine.
pub fn without_build_paths(text: &str) -> String {
    let is_boundary = |letter: char| letter.is_whitespace() || "()[]`'\"".contains(letter);
    let mut result = String::new();
    for word in text.split_inclusive(is_boundary) {
        let is_source_path = word.starts_with('/') && word.contains(".rs:");
        if !is_source_path {
            result.push_str(word);
            continue;
        }

        let crate_end = word.rfind("/src/").unwrap_or(word.len());
        let start = word[..crate_end].rfind('/').unwrap_or(0);
        result.push_str(&word[start + 1..]);
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_keeps_no_path_of_the_build_machine() {
        let of_library = "empty (/home/ann/.cargo/registry/src/index-1/bytes-1.9.0/src/lib.rs:7)";
        assert_eq!(
            without_build_paths(of_library),
            "empty (bytes-1.9.0/src/lib.rs:7)"
        );
        assert_eq!(
            without_build_paths("at /home/ann/app.rs:3:9:\nx"),
            "at app.rs:3:9:\nx"
        );

        let of_workspace = "/data/t0-0 is gone (src/storage/log/src/read.rs:37)";
        assert_eq!(without_build_paths(of_workspace), of_workspace);
    }
}
