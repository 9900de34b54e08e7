//! Counts repeated warnings and errors instead of writing them. At the end of an interval, every
//! event is either written or in a count. Pure.
//!
//! The memory is bounded, because the code has a fixed number of places that log, and each keeps
//! only a few lines.

use std::collections::BTreeMap;

use super::line::Line;

/// The lines of one interval that differ only in their fields, such as the client's address.
const SAME_MESSAGE_MAX: usize = 20;
/// The lines of one interval from one place in the code.
const SAME_PLACE_MAX: usize = 100;

/// The lines of the current interval, by the place in the code that logs them.
#[derive(Default, Debug)]
pub struct Repeats {
    places: BTreeMap<&'static str, Place>,
}

#[derive(Default, Debug)]
struct Place {
    /// The lines that were written, each with the number of its repetitions since then.
    written: Vec<(Line, u64)>,
    /// The last line beyond the limits, and the number of such lines.
    suppressed: Option<(Line, u64)>,
}

impl Repeats {
    /// Whether `line` is to be written now. If not, it is counted.
    pub fn admit(&mut self, place: &'static str, line: &Line) -> bool {
        let place = self.places.entry(place).or_default();

        let mut same_message = 0;
        for (written, repetitions) in &mut place.written {
            if written == line {
                *repetitions += 1;
                return false;
            }
            if written.message == line.message {
                same_message += 1;
            }
        }

        if same_message >= SAME_MESSAGE_MAX || place.written.len() >= SAME_PLACE_MAX {
            let earlier = place.suppressed.take().map_or(0, |(_, count)| count);
            place.suppressed = Some((line.clone(), earlier + 1));
            return false;
        }

        place.written.push((line.clone(), 0));
        true
    }

    /// Ends the interval, and returns the lines that tell its counts.
    pub fn end_interval(&mut self) -> Vec<Line> {
        let mut counted = Vec::new();
        for place in self.places.values_mut() {
            // A line that still repeats is remembered, so the next interval shows only its count.
            place.written.retain(|(_, repetitions)| *repetitions > 0);
            for (written, repetitions) in &mut place.written {
                let mut line = written.clone();
                line.add_literal("repeated", std::mem::take(repetitions));
                counted.push(line);
            }

            if let Some((mut line, count)) = place.suppressed.take() {
                line.add_literal("suppressed", count);
                counted.push(line);
            }
        }

        counted
    }
}

#[cfg(test)]
mod tests {
    use super::super::line::Format;
    use super::*;

    fn line(message: &str, port: usize) -> Line {
        let mut line = Line::fatal(message);
        line.add_literal("port", port);
        line
    }

    fn counts(repeats: &mut Repeats) -> String {
        let lines = repeats.end_interval().into_iter();
        lines.map(|line| line.render(Format::Text, "-")).collect()
    }

    #[test]
    fn the_same_line_is_written_once_and_then_counted() {
        let mut repeats = Repeats::default();
        let written = (0..5_000).filter(|_| repeats.admit("here", &line("full", 1)));
        assert_eq!(written.count(), 1);
        assert_eq!(counts(&mut repeats), "- FATAL full port=1 repeated=4999\n");

        assert!(!repeats.admit("here", &line("full", 1)));
        assert_eq!(counts(&mut repeats), "- FATAL full port=1 repeated=1\n");

        assert_eq!(counts(&mut repeats), "");
        assert!(repeats.admit("here", &line("full", 1)), "after a pause");
    }

    #[test]
    fn ever_new_lines_are_limited_and_do_not_hide_other_places() {
        let mut repeats = Repeats::default();
        let written = (0..1_000).filter(|port| repeats.admit("accept", &line("closed", *port)));
        assert_eq!(written.count(), SAME_MESSAGE_MAX);

        let written = (0..1_000).filter(|n| repeats.admit("parse", &line(&format!("bad {n}"), 1)));
        assert_eq!(written.count(), SAME_PLACE_MAX);

        assert!(repeats.admit("accept", &line("another reason", 1)));
        assert!(repeats.admit("disk", &line("closed", 1)));
        assert_eq!(
            counts(&mut repeats),
            "- FATAL closed port=999 suppressed=980\n- FATAL bad 999 port=1 suppressed=900\n"
        );
    }
}
