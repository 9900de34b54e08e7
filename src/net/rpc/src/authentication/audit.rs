//! Logs why a connection was not authenticated: failed logins in the audit log, and mistakes of
//! configuration as warnings. The log of the process counts repeated warnings. It never leaves out
//! an audit line, so failed logins are limited here.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::{Runtime, Shared};
use milena_security::acl::{AUDIT_TARGET, host_text};
use milena_types::Instant;

use crate::ConnectionInfo;
use crate::metrics::ListenerMetrics;
use crate::refused_versions::RefusedVersion;

/// The failed logins of one listener that are logged in one interval.
const FAILURES_LOGGED: u32 = 100;
const INTERVAL: Duration = Duration::from_secs(10);
/// Longer texts are cut, so that a client cannot choose the size of a line.
const TEXT_CHARS_MAX: usize = 512;

/// Why a connection was not authenticated.
#[derive(Debug)]
pub(super) enum Rejection {
    /// The connection is gone or has reached its deadline, and there is nothing to report. Health
    /// checks do this.
    Left,
    /// The client does not follow the listener's protocol.
    Protocol(String),
    /// The version of a SASL request is not supported.
    Version(RefusedVersion),
    /// The client's credentials, mechanism or certificate were refused.
    Failed {
        /// The SASL mechanism, or `TLS`.
        method: &'static str,
        /// The name that the client claimed.
        user: Option<String>,
        reason: String,
    },
}

impl Rejection {
    pub(super) fn of_tls(reason: &dyn Display) -> Rejection {
        Rejection::Failed {
            method: "TLS",
            user: None,
            reason: reason.to_string(),
        }
    }
}

/// The audit log of one listener.
pub(super) struct Audit {
    metrics: Arc<ListenerMetrics>,
    runtime: Runtime,
    failures: Shared<FailureLimit>,
}

impl Audit {
    pub(super) fn new(runtime: &Runtime, metrics: Arc<ListenerMetrics>) -> Audit {
        Audit {
            metrics,
            runtime: runtime.clone(),
            failures: runtime.shared(FailureLimit::default()),
        }
    }

    pub(super) async fn report(&self, info: &ConnectionInfo, rejection: &Rejection) {
        let listener = &info.listener;
        let peer = info.peer;

        match rejection {
            Rejection::Left => {
                tracing::debug!(listener, %peer, id = info.id, "connection closed unauthenticated")
            }
            Rejection::Protocol(reason) => {
                let reason = printable(reason);
                tracing::warn!(listener, %peer, "connection closed: {reason}");
            }
            Rejection::Version(refused) => {
                let now = self.runtime.clock.wall();
                self.metrics.note_refusal(refused.clone(), peer, now);
            }
            Rejection::Failed {
                method,
                user,
                reason,
            } => {
                self.metrics.failed_logins.inc();

                let now = self.runtime.clock.now();
                let Some(suppressed) = self.failures.with(|limit| limit.admit(now)).await else {
                    // The count of this warning appears even if no other login fails.
                    tracing::warn!(listener, "a failed login is left out of the audit log");
                    return;
                };

                let host = host_text(peer.ip());
                let counted = if suppressed == 0 {
                    String::new()
                } else {
                    format!(" suppressed={suppressed}")
                };
                let user = match user {
                    Some(user) => format!(" user={user:?}"),
                    None => String::new(),
                };
                tracing::info!(
                    target: AUDIT_TARGET,
                    "login-failed listener={listener} method={method} \
                     host={host}{counted}{user}: {}",
                    printable(reason)
                );
            }
        }
    }
}

/// Limits the failed logins in the audit log.
#[derive(Default)]
struct FailureLimit {
    /// The start of the current interval, and the number of lines in it.
    interval: Option<(Instant, u32)>,
    suppressed: u64,
}

impl FailureLimit {
    /// Counts a line. If it may be logged, returns how many were suppressed before it.
    fn admit(&mut self, now: Instant) -> Option<u64> {
        let (start, logged) = match self.interval {
            Some((start, logged)) if now.since(start) < INTERVAL => (start, logged),
            _ => (now, 0),
        };
        if logged >= FAILURES_LOGGED {
            self.suppressed += 1;
            return None;
        }

        self.interval = Some((start, logged + 1));
        Some(std::mem::take(&mut self.suppressed))
    }
}

/// Text from a client, made fit for one line.
pub(super) fn printable(text: &str) -> String {
    text.chars()
        .take(TEXT_CHARS_MAX)
        .map(|c| if c.is_control() { '?' } else { c })
        .collect()
}
