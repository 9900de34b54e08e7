//! Marks: a number for each request of a user, by which the files of the nodes show its effects.

use std::collections::BTreeMap;

use super::history::report_history;
use crate::observation::{Observation, OfAccess};
use crate::workload::RunContext;

/// The digits with which every mark begins, and the first mark.
const PREFIX: &[u8] = b"7707";
const FIRST: i32 = 770_700_000;
const DIGITS: usize = 9;

/// The mark of a new request.
pub(super) fn next_mark(context: &RunContext) -> i32 {
    context.users.with(|users| {
        users.requests += 1;
        FIRST + users.requests
    })
}

/// Reports each mark that a file of some node contains.
pub(crate) fn report_marks(context: &RunContext) {
    report_history(context);

    let mut places = BTreeMap::new();
    for node in context.cluster.nodes() {
        for disk in node.disks() {
            // Indexes are large, and have no text.
            for file in disk.files().iter().filter(|file| !file.ends_with("index")) {
                let content = disk.contents(file).unwrap_or_default();
                for mark in marks_in(&content) {
                    let place = || format!("{}:{file}", node.node.name());
                    places.entry(mark).or_insert_with(place);
                }
            }
        }
    }

    for (mark, place) in places {
        context.observe(&Observation::Access(OfAccess::Stored { mark, place }));
    }
}

fn marks_in(content: &[u8]) -> impl Iterator<Item = i32> {
    content
        .windows(DIGITS)
        .filter(|digits| digits[0] == PREFIX[0] && digits.starts_with(PREFIX))
        .filter_map(|digits| str::from_utf8(digits).ok()?.parse().ok())
}
