//! Chooses and creates the directory for the state of SQL's persistent queries.
//!
//! The state has the content of records, so only the server's own user may read it. It is also only
//! a copy of the changelog topics: where the usual place cannot be used, a temporary one costs time
//! but loses nothing.

#![allow(
    clippy::disallowed_methods,
    reason = "the command line prepares directories"
)]

use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use milena_runtime::Runtime;
use milena_terminal::Problem;

use crate::temporary::{OWNER_ONLY, TemporaryDirectory};

const LOGGER: &str = "milena::services::sql_state";

/// A directory that exists. A temporary one is removed when this is dropped.
pub struct StateDirectory {
    path: PathBuf,
    _temporary: Option<TemporaryDirectory>,
}

impl StateDirectory {
    /// The directory that `ksql.streams.state.dir` names. If it exists, its permissions are the
    /// operator's choice.
    pub fn configured(path: &str) -> Result<StateDirectory, Problem> {
        create(Path::new(path))
            .map_err(|error| format!("ksql.streams.state.dir: {path}: {error}"))?;
        Ok(StateDirectory {
            path: path.into(),
            _temporary: None,
        })
    }

    /// The default of a node's server: `DATA-sql-state` beside `DATA`, its first log directory.
    pub fn of_node(runtime: &Runtime, log_dirs: &[String]) -> Result<StateDirectory, Problem> {
        StateDirectory::private_or_temporary(runtime, beside(log_dirs))
    }

    /// The default of a standalone server: below the user's directory for state. Each server on a
    /// machine needs its own, and the port tells them apart.
    pub fn standalone(runtime: &Runtime, port: u16) -> Result<StateDirectory, Problem> {
        if port == 0 {
            return StateDirectory::temporary(runtime);
        }

        let variable = |name| {
            std::env::var_os(name)
                .map(PathBuf::from)
                .filter(|path| path.is_absolute())
        };
        let base =
            variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")));
        let path = match base {
            Some(base) => Ok(base.join(format!("milena/sql-{port}"))),
            None => Err(io::Error::other("HOME is not set")),
        };
        StateDirectory::private_or_temporary(runtime, path)
    }

    pub fn path(&self) -> String {
        self.path.to_string_lossy().into_owned()
    }

    fn private_or_temporary(
        runtime: &Runtime,
        path: io::Result<PathBuf>,
    ) -> Result<StateDirectory, Problem> {
        let problem = match path {
            Ok(path) => match make_private(&path) {
                Ok(()) => {
                    return Ok(StateDirectory {
                        path,
                        _temporary: None,
                    });
                }
                Err(error) => format!("{}: {error}", path.display()),
            },
            Err(error) => error.to_string(),
        };

        let directory = StateDirectory::temporary(runtime)?;
        tracing::warn!(
            target: LOGGER,
            "SQL cannot keep its state in the usual place ({problem}). It uses {}, and restores \
             the state at every start: set ksql.streams.state.dir",
            directory.path.display()
        );
        Ok(directory)
    }

    fn temporary(runtime: &Runtime) -> Result<StateDirectory, Problem> {
        let temporary = TemporaryDirectory::new(runtime, "sql").map_err(|problem| {
            format!("the state of SQL: {problem}; set ksql.streams.state.dir")
        })?;
        Ok(StateDirectory {
            path: temporary.path().to_owned(),
            _temporary: Some(temporary),
        })
    }
}

/// `DATA-sql-state` beside `DATA`, the first of `log_dirs`.
fn beside(log_dirs: &[String]) -> io::Result<PathBuf> {
    let first = log_dirs
        .first()
        .ok_or_else(|| io::Error::other("the node has no log directory"))?;
    let mut first = std::path::absolute(first)?;
    if first.file_name().is_none() {
        // it ends in `..`
        first = first.canonicalize()?;
    }

    let mut name = first
        .file_name()
        .ok_or_else(|| io::Error::other("the log directory is /"))?
        .to_owned();
    name.push("-sql-state");
    let path = first.with_file_name(name);

    // A broker takes every directory in a log directory for a partition.
    for log_dir in log_dirs {
        if path.starts_with(std::path::absolute(log_dir)?) {
            return Err(io::Error::other(format!(
                "{} is in a log directory",
                path.display()
            )));
        }
    }
    Ok(path)
}

fn create(path: &Path) -> io::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(OWNER_ONLY)
        .create(path)
}

/// Creates the directory, or closes an existing one to other users.
fn make_private(path: &Path) -> io::Result<()> {
    create(path)?;

    // The log directories may lie in /tmp, where anybody can take the name first, with a directory
    // or with a link.
    let user = rustix::process::geteuid().as_raw();
    if fs::symlink_metadata(path)?.uid() != user || fs::metadata(path)?.uid() != user {
        return Err(io::Error::other("it belongs to another user"));
    }
    fs::set_permissions(path, Permissions::from_mode(OWNER_ONLY))
}
