//! The table of the keys of a subscription to client metrics (KIP-714).

use crate::key::Check::{Any, Items};
use crate::key::Default::Text;
use crate::key::{Key, Kind, key};

/// The keys with type, default and check, in order of names.
pub(super) static KEYS: &[Key] = &[
    key("interval.ms", Kind::Int, Text("300000"), Any)
        .supported("How often clients push their metrics, from 100 milliseconds to an hour."),
    key("match", Kind::List, Text(""), Items).supported(
        "The clients that are meant, as PROPERTY=REGEX. All entries must match. If empty, every \
         client is meant.",
    ),
    key("metrics", Kind::List, Text(""), Items)
        .supported("The prefixes of the metrics that clients push. * stands for all metrics."),
];
