//! Logs why a connection was not authenticated: failed logins in the audit log, and mistakes of
//! configuration as warnings. Each has its own rate limit, so that a port scan does not hide a
//! guessed password.

use std::fmt::Display;

use milena_metrics::Counter;
use milena_runtime::Runtime;
use milena_security::acl::{AUDIT_TARGET, host_text};

use crate::ConnectionInfo;
use crate::log_limiter::LogLimiter;

/// The failed logins of one listener that are logged in ten seconds.
const FAILURES_LOGGED: u32 = 100;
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

/// The rate limits of one listener.
pub(super) struct Audit {
    failed_logins: Counter,
    failures: LogLimiter,
    mistakes: LogLimiter,
}

impl Audit {
    pub(super) fn new(runtime: &Runtime, failed_logins: Counter) -> Audit {
        Audit {
            failed_logins,
            failures: LogLimiter::with_lines(runtime, FAILURES_LOGGED),
            mistakes: LogLimiter::new(runtime),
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
                let log = |suppressed| {
                    tracing::warn!(listener, %peer, suppressed, "connection closed: {reason}");
                };
                self.mistakes.log(log).await;
            }
            Rejection::Failed {
                method,
                user,
                reason,
            } => {
                self.failed_logins.inc();

                let log = |suppressed: u64| {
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
                };
                self.failures.log(log).await;
            }
        }
    }
}

/// Text from a client, made fit for one line.
pub(super) fn printable(text: &str) -> String {
    text.chars()
        .take(TEXT_CHARS_MAX)
        .map(|c| if c.is_control() { '?' } else { c })
        .collect()
}
