//! `process.roles`.

use crate::Settings;

/// The roles of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Roles {
    /// It stores partitions and serves clients.
    pub broker: bool,
    /// It is part of the metadata quorum.
    pub controller: bool,
}

pub(crate) fn roles(settings: &Settings) -> Roles {
    let value = settings.value("process.roles");
    let has = |role: &str| value.list().iter().any(|item| item == role);
    Roles {
        broker: has("broker"),
        controller: has("controller"),
    }
}
