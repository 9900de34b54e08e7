//! The log of the process: standard error, and optionally a file for the audit log.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the log is outside the runtime"
)]

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::OnceLock;

use milena_security::acl::AUDIT_TARGET;
use tracing::Metadata;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;

static AUDIT_FILE: OnceLock<File> = OnceLock::new();

/// Logs the audit log, and warnings and errors or what `RUST_LOG` selects.
pub fn start() {
    let selected = std::env::var("RUST_LOG")
        .ok()
        .filter(|text| EnvFilter::try_new(text).is_ok());

    // a later directive for the same target wins, so only one that names the audit log switches it
    // off
    let filter = EnvFilter::new(format!(
        "{AUDIT_TARGET}=info,{}",
        selected.as_deref().unwrap_or("warn")
    ));
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(Writers)
        .with_target(false);

    // ignore log lines that cannot be written: reporting the error would panic and end the node
    log.with_ansi(false).log_internal_errors(false).init();
}

/// From now on appends the audit log to the file at `path`, if there is one. A new file is readable
/// only by its owner.
pub fn audit_to(path: Option<&str>) -> Result<(), String> {
    let Some(path) = path else { return Ok(()) };
    let file = OpenOptions::new()
        .append(true)
        .create(true)
        .mode(0o600)
        .open(path);
    let file = file.map_err(|error| format!("milena.audit.log: cannot open {path}: {error}"))?;
    AUDIT_FILE.get_or_init(|| file);
    Ok(())
}

struct Writers;

/// Writes whole lines. Without a file, or if that fails, they go to standard error.
struct Writer(Option<&'static File>);

impl MakeWriter<'_> for Writers {
    type Writer = Writer;

    fn make_writer(&self) -> Writer {
        Writer(None)
    }

    fn make_writer_for(&self, event: &Metadata<'_>) -> Writer {
        if event.target() == AUDIT_TARGET {
            Writer(AUDIT_FILE.get())
        } else {
            Writer(None)
        }
    }
}

impl Write for Writer {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let is_in_file = self.0.is_some_and(|mut file| file.write_all(line).is_ok());
        if !is_in_file {
            io::stderr().write_all(line)?;
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
