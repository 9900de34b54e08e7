//! The log of the process: standard error, and optionally a file for the audit log.
//!
//! `levels` decides which events are logged, `repeats` which of them are only counted, and `line`
//! how they look. This file connects them with `tracing` and with the operating system.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the log is outside the runtime"
)]

mod levels;
mod line;
mod log4j;
mod outlet;
mod repeats;

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, Once, OnceLock, PoisonError};
use std::time::Duration;

use milena_metadata::{LogLevel, Loggers};
use milena_security::acl::AUDIT_TARGET;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer, Registry, reload};

use crate::input::sources;
use crate::{Problem, output};
use levels::Levels;
use line::{Format, Line};
pub use log4j::Log4j;
use outlet::Outlet;
use repeats::Repeats;

const LOGGER: &str = "milena::logging";

/// How often the counts of repeated lines are written.
const REPEAT_INTERVAL: Duration = Duration::from_secs(10);

/// How long a process that ends waits for each destination of its log.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

static LOG: OnceLock<Log> = OnceLock::new();

#[derive(Debug)]
struct Log {
    format: Format,
    levels: Mutex<Levels>,
    /// `tracing` asks the filter once for each place in the code, and again after each change. So
    /// an event that is switched off costs one atomic load.
    filter: reload::Handle<EnvFilter, Registry>,
    repeats: Mutex<Repeats>,
    standard_error: Outlet,
    audit_file: OnceLock<Outlet>,
    /// The lines that standard error had no room for, since that was last reported.
    dropped: AtomicU64,
}

/// Logs the audit log, and warnings and errors or what `RUST_LOG` selects, in the format of
/// `MILENA_LOG_FORMAT`. Child processes inherit both variables.
pub fn start() -> Result<(), Problem> {
    let format = Format::parse(&std::env::var("MILENA_LOG_FORMAT").unwrap_or_default())?;
    let selected = Levels::parse(&std::env::var("RUST_LOG").unwrap_or_default());
    let levels = selected.as_ref().cloned().unwrap_or_default();

    // There is no place to report that the log cannot be written, and the node must go on.
    let standard_error = Outlet::start(|text| drop(io::stderr().write_all(text.as_bytes())))?;

    let (filter, handle) = reload::Layer::new(levels.filter());
    LOG.get_or_init(|| Log {
        format,
        levels: Mutex::new(levels),
        filter: handle,
        repeats: Mutex::default(),
        standard_error,
        audit_file: OnceLock::new(),
        dropped: AtomicU64::new(0),
    });
    tracing_subscriber::registry()
        .with(filter)
        .with(ProcessLog)
        .init();

    if let Err(error) = selected {
        tracing::warn!(target: LOGGER, "RUST_LOG is ignored: {error}");
    }
    Ok(())
}

/// Takes the levels from the variables of Kafka's images, unless `RUST_LOG` has chosen them.
pub fn follow_log4j(whose: Log4j) {
    if std::env::var("RUST_LOG").is_ok_and(|levels| !levels.is_empty()) {
        return;
    }

    let mut warnings = Vec::new();
    log().change_levels(|levels| warnings = log4j::apply(whose, &sources::variables(), levels));
    for warning in warnings {
        tracing::warn!(target: LOGGER, "{warning}");
    }
}

/// From now on appends the audit log to the file at `path`, if there is one. A new file is readable
/// only by its owner.
pub fn audit_to(path: Option<&str>) -> Result<(), Problem> {
    let Some(path) = path else { return Ok(()) };
    let file = OpenOptions::new()
        .append(true)
        .create(true)
        .mode(0o600)
        .open(path);
    let mut file =
        file.map_err(|error| format!("milena.audit.log: cannot open {path}: {error}"))?;

    let outlet = Outlet::start(move |text| {
        if file.write_all(text.as_bytes()).is_err() {
            log().write_to_standard_error(text);
        }
    })?;
    log().audit_file.get_or_init(|| outlet);
    Ok(())
}

/// The handle through which a node changes the levels.
pub fn loggers() -> Arc<dyn Loggers> {
    Arc::new(ProcessLog)
}

/// From now on leaves out the warnings of `targets`, unless more than warnings was asked for.
pub fn omit_warnings(targets: &[&str]) {
    log().change_levels(|levels| {
        for target in targets {
            if levels.of_target(target) == LogLevel::Warn {
                levels.set(target, Some(LogLevel::Error));
            }
        }
    });
}

/// Writes the counts of repeated and dropped lines, and the lines that wait. Call it before the
/// process ends.
pub fn flush() {
    let Some(log) = LOG.get() else { return };
    let counted = lock(&log.repeats).end_interval();
    for line in &counted {
        log.write(line);
    }

    if let Some(file) = log.audit_file.get() {
        file.flush(FLUSH_TIMEOUT);
    }
    log.report_dropped();
    log.standard_error.flush(FLUSH_TIMEOUT);
}

/// Writes the reason why the process ends, whatever the levels are.
pub fn fatal(problem: &str) {
    let Some(log) = LOG.get() else {
        return output::problem(problem);
    };

    if log.format == Format::Json {
        log.write(&Line::fatal(problem));
    } else {
        log.write_to_standard_error(&format!("milena: {}\n", output::printable(problem)));
    }
    log.standard_error.flush(FLUSH_TIMEOUT);
}

/// The face of [`LOG`] for `tracing` and for nodes.
#[derive(Debug)]
struct ProcessLog;

impl<S: Subscriber> Layer<S> for ProcessLog {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let log = log();
        let line = Line::of(event);
        let metadata = event.metadata();

        // Whoever debugs a logger gets all of its lines.
        let may_be_counted = *metadata.level() <= Level::WARN
            && lock(&log.levels).of_target(line.logger) < LogLevel::Debug;
        if may_be_counted {
            start_flushing();
            if !lock(&log.repeats).admit(metadata.name(), &line) {
                return;
            }
        }

        log.write(&line);
    }
}

impl Loggers for ProcessLog {
    fn levels(&self) -> BTreeMap<String, LogLevel> {
        lock(&log().levels).all()
    }

    fn set_level(&self, logger: &str, level: Option<LogLevel>) {
        // This line comes first, because the change may switch the audit log off.
        let name = level.map_or("inherited", LogLevel::name);
        tracing::info!(target: AUDIT_TARGET, "log-level logger={logger} level={name}");

        log().change_levels(|levels| levels.set(logger, level));
    }
}

impl Log {
    fn change_levels(&self, change: impl FnOnce(&mut Levels)) {
        // The lock is held until the filter is replaced, so that the last change also wins there.
        let mut levels = lock(&self.levels);
        change(&mut levels);
        self.filter
            .reload(levels.filter())
            .expect("the filter lives as long as the process");
    }

    /// Writes a whole line at once. Audit lines go to standard error if they have no file, or if
    /// that fails.
    fn write(&self, line: &Line) {
        let text = self.render(line);
        if line.logger == AUDIT_TARGET
            && let Some(file) = self.audit_file.get()
            && file.offer(&text)
        {
            return;
        }

        self.write_to_standard_error(&text);
    }

    fn write_to_standard_error(&self, text: &str) {
        if !self.standard_error.offer(text) {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            start_flushing();
        }
    }

    fn report_dropped(&self) {
        let dropped = self.dropped.swap(0, Ordering::Relaxed);
        if dropped == 0 {
            return;
        }

        let problem = format!("{dropped} log lines were dropped while standard error was blocked");
        let line = Line {
            level: LogLevel::Error,
            ..Line::fatal(&problem)
        };
        if !self.standard_error.offer(&self.render(&line)) {
            self.dropped.fetch_add(dropped, Ordering::Relaxed);
        }
    }

    fn render(&self, line: &Line) -> String {
        let mut timestamp = String::new();
        let _ = SystemTime.format_time(&mut Writer::new(&mut timestamp));
        line.render(self.format, &timestamp)
    }
}

/// Starts the thread that ends each interval, at the first warning. It is no task, so that counts
/// also appear while the lanes hang.
fn start_flushing() {
    static STARTED: Once = Once::new();

    STARTED.call_once(|| {
        let thread = std::thread::Builder::new().name("log-repeats".to_owned());
        // Without the thread, the counts appear when the process ends.
        let _ = thread.spawn(|| {
            loop {
                std::thread::sleep(REPEAT_INTERVAL);
                flush();
            }
        });
    });
}

fn log() -> &'static Log {
    LOG.get().expect("the log is started first")
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
