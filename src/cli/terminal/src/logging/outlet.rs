//! Writes lines on a thread of their own, so that a frozen disk or a pipe that nobody reads holds up
//! no task. While the destination keeps up, a line is written before its caller goes on, and so a
//! crash loses none.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// How long a caller waits for its line. After that, none waits until the queue is empty again.
const PATIENCE: Duration = Duration::from_millis(50);
/// Further lines are refused while so many bytes wait.
const QUEUED_BYTES_MAX: usize = 8 << 20;

/// One destination of lines.
#[derive(Clone, Default, Debug)]
pub(super) struct Outlet(Arc<Parts>);

#[derive(Default, Debug)]
struct Parts {
    queue: Mutex<Queue>,
    line_added: Condvar,
    line_written: Condvar,
}

#[derive(Default, Debug)]
struct Queue {
    lines: VecDeque<String>,
    bytes: usize,
    added: u64,
    written: u64,
    is_behind: bool,
}

impl Outlet {
    /// Starts the thread that calls `write` for each line.
    pub(super) fn start(mut write: impl FnMut(&str) + Send + 'static) -> Result<Outlet, String> {
        let outlet = Outlet::default();
        let own = outlet.clone();
        let thread = std::thread::Builder::new().name("log-lines".to_owned());
        let started = thread.spawn(move || {
            loop {
                let line = own.next_line();
                write(&line);
                own.note_written(&line);
            }
        });

        started.map_err(|error| format!("cannot start the thread of the log: {error}"))?;
        Ok(outlet)
    }

    /// Adds `line`. Returns false if too much waits already.
    pub(super) fn offer(&self, line: &str) -> bool {
        let mut queue = self.lock();
        if queue.bytes >= QUEUED_BYTES_MAX {
            return false;
        }

        queue.lines.push_back(line.to_owned());
        queue.bytes += line.len();
        queue.added += 1;
        self.0.line_added.notify_one();

        if !queue.is_behind {
            self.wait_for_lines(queue, PATIENCE);
        }
        true
    }

    /// Waits until the lines so far are written, but not longer than `limit`.
    pub(super) fn flush(&self, limit: Duration) {
        self.wait_for_lines(self.lock(), limit);
    }

    fn wait_for_lines(&self, queue: MutexGuard<'_, Queue>, limit: Duration) {
        let added = queue.added;
        let is_unwritten = |queue: &mut Queue| queue.written < added;
        let waited = self
            .0
            .line_written
            .wait_timeout_while(queue, limit, is_unwritten);
        let (mut queue, wait) = waited.unwrap_or_else(PoisonError::into_inner);
        queue.is_behind |= wait.timed_out();
    }

    fn next_line(&self) -> String {
        let is_empty = |queue: &mut Queue| queue.lines.is_empty();
        let waited = self.0.line_added.wait_while(self.lock(), is_empty);
        let mut queue = waited.unwrap_or_else(PoisonError::into_inner);
        queue.lines.pop_front().expect("a line was added")
    }

    fn note_written(&self, line: &str) {
        let mut queue = self.lock();
        queue.bytes -= line.len();
        queue.written += 1;
        if queue.lines.is_empty() {
            queue.is_behind = false;
        }
        self.0.line_written.notify_all();
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.0.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_blocked_destination_gets_the_lines_up_to_the_limit_later() {
        // Without a buffer, each line blocks until the test takes it.
        let (sender, written) = mpsc::sync_channel(0);
        let outlet = Outlet::start(move |line| drop(sender.send(line[..1].to_owned()))).unwrap();

        let half = |letter: &str| letter.repeat(QUEUED_BYTES_MAX / 2);
        assert!(outlet.offer(&half("a")));
        assert!(outlet.offer(&half("b")));
        assert!(!outlet.offer("c"));

        assert_eq!(Vec::from_iter(written.iter().take(2)), ["a", "b"]);
        assert!(outlet.offer("d"));
        assert_eq!(written.recv().unwrap(), "d");
    }
}
