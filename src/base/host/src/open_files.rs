//! The process's limit of open files. It is raised as far as the system allows, as the JVM does,
//! because a broker has three files per segment and needs one descriptor per connection.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The limit that every macOS grants (OPEN_MAX). Its hard limit reads as none, which is not true.
const LIMIT_IF_UNKNOWN: u64 = 10_240;

/// The soft limit at this moment. `None` if there is none.
pub(crate) fn limit() -> Option<usize> {
    usize::try_from(getrlimit(Resource::Nofile).current?).ok()
}

/// Raises the soft limit to the hard limit. A failure is ignored: a node keeps within the limit that
/// it has.
pub(crate) fn raise_limit() {
    let limit = getrlimit(Resource::Nofile);
    let highest = limit.maximum.unwrap_or(LIMIT_IF_UNKNOWN);
    if limit.current.is_some_and(|current| current < highest) {
        let raised = Rlimit {
            current: Some(highest),
            maximum: limit.maximum,
        };
        let _ = setrlimit(Resource::Nofile, raised);
    }
}
