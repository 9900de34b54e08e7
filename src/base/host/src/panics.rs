//! Any panic ends the process. After a failed invariant, it must not continue, and a partition
//! whose task has ended would have no writer. The message contains the cause and the location.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::cell::Cell;
use std::fmt::Write as _;
use std::io::Write as _;
use std::panic::PanicHookInfo;
use std::time::Duration;

/// How long the process waits until the message of a panic is written.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(2);

thread_local! {
    static TASK: Cell<Option<&'static str>> = const { Cell::new(None) };
}

/// Runs `poll`. If it panics, the message contains the name `task`.
pub(crate) fn named<T>(task: &'static str, poll: impl FnOnce() -> T) -> T {
    let outer = TASK.replace(Some(task));
    let value = poll();
    TASK.set(outer);
    value
}

/// Makes every panic in this process print one message and abort.
pub(crate) fn abort_on_panic() {
    std::panic::set_hook(Box::new(|panic| {
        let message = message(panic, &Backtrace::capture());

        // Standard error may be a file on a frozen disk.
        let _ = std::thread::Builder::new().spawn(|| {
            std::thread::sleep(MESSAGE_TIMEOUT);
            std::process::abort();
        });

        // write directly to stderr, because the test harness captures `eprintln`; ignore errors, so
        // that the process still aborts
        let _ = std::io::stderr().lock().write_all(message.as_bytes());
        std::process::abort();
    }));
}

fn message(panic: &PanicHookInfo<'_>, backtrace: &Backtrace) -> String {
    let what = panic
        .payload_as_str()
        .unwrap_or("a panic without a message");
    let thread = std::thread::current();
    let thread = thread.name().unwrap_or("unnamed");
    let mut text = String::from("FATAL: ");

    // writing to a String cannot fail
    let _ = match panic.location() {
        Some(at) => write!(text, "{what} (at {at}, "),
        None => write!(text, "{what} (at an unknown location, "),
    };
    let _ = match TASK.get() {
        Some(task) => write!(text, "task {task:?}, thread {thread:?})"),
        None => write!(text, "thread {thread:?})"),
    };
    text.push_str("\nThis is a bug in Milena. The process stops to prevent further damage.\n");

    if backtrace.status() == BacktraceStatus::Captured {
        let _ = writeln!(text, "{backtrace}");
    } else {
        text.push_str("Start it with RUST_BACKTRACE=1 to get a backtrace.\n");
    }

    text
}
