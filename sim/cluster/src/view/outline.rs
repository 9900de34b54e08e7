//! A run on one screen: its faults, the lives of its nodes, and the changes of leaders.

use super::text::{LINE_HEADER, short_line};
use super::{Moment, View};

/// The kinds of events in an outline, the most telling first.
const KINDS: [&str; 9] = [
    "scenario",
    "heal",
    "fault",
    "ended",
    "power-loss",
    "kill",
    "serves",
    "leads",
    "failed",
];

impl View {
    /// Lines with at most `events_max` events that give an idea of the run, in its order. A kind is
    /// shown with all its events or none; only faults may be cut off. The last line counts the rest.
    pub fn outline(&self, events_max: usize) -> String {
        let mut shown: Vec<&Moment> = Vec::new();
        let mut left_out = Vec::new();
        for kind in KINDS {
            let room = events_max - shown.len();
            let of_kind = self.moments.iter().filter(|moment| moment.kind == kind);
            let count = of_kind.clone().count();
            let taken = if kind == "fault" || count <= room {
                count.min(room)
            } else {
                0
            };

            shown.extend(of_kind.take(taken));
            if taken < count {
                left_out.push(format!("{} {kind}", count - taken));
            }
        }
        shown.sort_by_key(|moment| moment.step);

        let mut lines = vec![LINE_HEADER.to_owned()];
        lines.extend(shown.into_iter().map(short_line));
        if !left_out.is_empty() {
            lines.push(format!("# left out: {}", left_out.join(", ")));
        }
        lines.join("\n")
    }
}
