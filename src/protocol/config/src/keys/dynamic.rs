//! The table of keys that can only be set dynamically, not in a properties file (KIP-73, KIP-113).

use crate::key::Check::{Any, AtLeast, OneOf};
use crate::key::Default::Text;
use crate::key::{Key, Kind, key};

/// No limit.
const UNLIMITED: &str = "9223372036854775807";

/// The keys with type, default and check, in order of names.
pub(super) static KEYS: &[Key] = &[
    key(
        "follower.replication.throttled.rate",
        Kind::Long,
        Text(UNLIMITED),
        AtLeast(0),
    )
    .supported(
        "The most bytes per second that this broker fetches for the replicas in \
         follower.replication.throttled.replicas while they are not in sync.",
    ),
    key(
        "leader.replication.throttled.rate",
        Kind::Long,
        Text(UNLIMITED),
        AtLeast(0),
    )
    .supported(
        "The most bytes per second that this broker sends to followers that are not in sync, for \
         the replicas in leader.replication.throttled.replicas.",
    ),
    key("milena.healing.approved", Kind::List, Text(""), Any).supported(
        "The problems that healing may repair although it would only advise. `milena cluster heal \
         --apply` sets it, and the controller removes those that it has repaired.",
    ),
    key("milena.healing.hold", Kind::Text, Text("none"), OneOf(&["none", "pause", "cancel"])).supported(
        "With pause, healing starts no moves. With cancel, it also cancels those that it has started.",
    ),
    key(
        "replica.alter.log.dirs.io.max.bytes.per.second",
        Kind::Long,
        Text(UNLIMITED),
        AtLeast(0),
    )
    .supported("The most bytes per second that this broker copies between its log directories."),
];
