//! What the users of a plan with security share.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use milena_security::sasl::SaslClient;
use milena_types::Offset;
use milena_wire::Str;

/// Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Users(Arc<Mutex<UsersState>>);

#[derive(Default)]
pub(crate) struct UsersState {
    /// Whether somebody has begun to create the users' topics.
    pub(crate) has_set_up: bool,
    pub(crate) cluster_id: Option<Str>,
    /// How many requests were sent.
    pub(crate) requests: i32,

    /// The metadata log below this offset was reported to the judge.
    pub(crate) reported_end: Offset,
    /// The offset of the last change that was reported.
    pub(crate) last_change: Option<Offset>,
    /// Every controller has applied the records below this offset.
    pub(crate) applied_by_controllers: Offset,
    /// The next such offset, and when it was committed on every controller.
    pub(crate) committed_on_controllers: Option<(Offset, Duration)>,

    /// The passwords that each user of SCRAM has had, the newest last; `None` for a deletion.
    pub(crate) passwords: BTreeMap<String, Vec<Option<String>>>,
    /// By user and password. Each is kept, so that a password is hashed as seldom as by a real
    /// client.
    pub(crate) logins: BTreeMap<(&'static str, String), SaslClient>,
    /// The secret of the newest delegation token that each user has created for itself.
    pub(crate) tokens: BTreeMap<&'static str, Bytes>,
}

impl Users {
    pub(crate) fn with<T>(&self, act: impl FnOnce(&mut UsersState) -> T) -> T {
        act(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
