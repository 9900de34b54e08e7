//! Raises the limit of open files as far as the system allows, as the JVM does, because a broker
//! needs three files per segment and one descriptor per connection.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Raises the soft limit to the hard limit. A failure is ignored: if the limit is too low, a later
/// error names the file that could not be opened.
pub(crate) fn raise_limit() {
    let limit = getrlimit(Resource::Nofile);
    if limit.current != limit.maximum {
        let raised = Rlimit {
            current: limit.maximum,
            maximum: limit.maximum,
        };
        let _ = setrlimit(Resource::Nofile, raised);
    }
}
