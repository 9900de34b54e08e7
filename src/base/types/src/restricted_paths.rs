//! Which files a path may lead to, if it comes from a request and not from the administrator.

use std::io;

/// Limits on paths. Each entry is a file, or a directory with all that is below it. The limits
/// apply to where a path leads once its links and `..` are resolved, and so do the entries.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PathRules {
    /// What may be reached. `None`: everything that is not denied.
    pub allowed: Option<AllowList>,
    /// What may never be reached, not even below an allowed directory.
    pub denied: Vec<String>,
}

/// The paths that a setting allows.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AllowList {
    /// The key of the setting, for messages.
    pub key: String,
    /// The paths. Empty: none is allowed.
    pub paths: Vec<String>,
}

/// Why [`PathRules`] refuse a path.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ForbiddenPath {
    /// It is outside the list with this key.
    #[error("it leads outside the paths that {0} lists")]
    NotAllowed(String),
    /// It is among the denied paths.
    #[error("it leads to the server's own configuration, keys or data")]
    Denied,
}

/// A refusal with what was attempted, as the cause of an I/O error.
#[derive(Debug, thiserror::Error)]
#[error("{attempt}: {reason}")]
struct Refusal {
    attempt: String,
    reason: ForbiddenPath,
}

impl ForbiddenPath {
    /// The I/O error for an `attempt` such as `cannot open /etc/a`.
    pub fn into_error(self, attempt: String) -> io::Error {
        let refusal = Refusal {
            attempt,
            reason: self,
        };
        io::Error::new(io::ErrorKind::PermissionDenied, refusal)
    }

    /// The reason in an error from [`ForbiddenPath::into_error`]. `None` for any other error.
    pub fn of(error: &io::Error) -> Option<&ForbiddenPath> {
        let refusal = error.get_ref()?.downcast_ref::<Refusal>()?;
        Some(&refusal.reason)
    }
}
