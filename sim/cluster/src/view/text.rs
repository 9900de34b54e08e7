//! Formats a moment as a line with fixed columns, and filters moments.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use milena_world::FACT;

use super::brief::brief;
use super::{Layer, Moment, View};

/// The names of the columns.
pub const LINE_HEADER: &str = "    seconds     step node  kind          subject       detail";

/// The most characters of the details in a short line.
const DETAIL_CHARS_MAX: usize = 100;

/// A moment as a line.
pub fn line(moment: &Moment) -> String {
    let Moment {
        step,
        at_ns,
        node,
        kind,
        subject,
        detail,
        ..
    } = moment;
    let seconds = at_ns / 1_000_000_000;
    let micros = at_ns % 1_000_000_000 / 1_000;
    let line =
        format!("{seconds:>4}.{micros:06} {step:>8} {node:<5} {kind:<13} {subject:<13} {detail}");
    line.trim_end().to_owned()
}

/// As [`line()`], with long details shortened.
pub fn short_line(moment: &Moment) -> String {
    line(&Moment {
        detail: brief(&moment.detail, DETAIL_CHARS_MAX),
        ..moment.clone()
    })
}

/// Selects moments. An empty field selects everything.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// Only on these nodes.
    pub nodes: Vec<String>,
    /// Only these kinds or layers; the story if there are none.
    pub kinds: Vec<String>,
    /// Only subjects that begin with this text.
    pub topic: Option<String>,
    /// Only lines that contain this.
    pub grep: Option<String>,
    /// The log levels of nodes.
    pub logs: LogLevels,
    /// Not before this time.
    pub since_ns: u64,
    /// Not after this time.
    pub until_ns: Option<u64>,
    /// Not after this step.
    pub until_step: Option<u64>,
}

impl Filter {
    /// Whether `moment` is selected.
    pub fn takes(&self, moment: &Moment) -> bool {
        let in_time = moment.at_ns >= self.since_ns
            && self.until_ns.is_none_or(|until| moment.at_ns <= until)
            && self.until_step.is_none_or(|until| moment.step <= until);
        let on_node = self.nodes.is_empty() || self.nodes.iter().any(|node| **node == *moment.node);
        let is_about_topic = self
            .topic
            .as_deref()
            .is_none_or(|topic| moment.subject.starts_with(topic) || moment.detail.contains(topic));
        if !(in_time && on_node && is_about_topic && self.takes_kind(moment)) {
            return false;
        }

        self.grep
            .as_deref()
            .is_none_or(|text| line(moment).contains(text))
    }

    /// The nodes and kinds that `view` does not have, and what it has instead.
    pub fn misses(&self, view: &View) -> Vec<(String, String)> {
        let nodes: BTreeSet<&str> = view.moments.iter().map(|moment| &*moment.node).collect();
        let mut kinds: BTreeSet<&str> = view.moments.iter().map(|moment| &*moment.kind).collect();
        kinds.remove(FACT);
        let listed = |all: &BTreeSet<&str>| all.iter().copied().collect::<Vec<_>>().join(", ");

        let mut misses = Vec::new();
        for name in &self.nodes {
            if !nodes.contains(name.as_str()) {
                misses.push((format!("node `{name}`"), listed(&nodes)));
            }
        }
        for name in &self.kinds {
            let is_layer = name == "all" || Layer::from_str(name).is_ok();
            if !is_layer && !kinds.contains(name.as_str()) {
                misses.push((format!("kind `{name}`"), listed(&kinds)));
            }
        }
        misses
    }

    fn takes_kind(&self, moment: &Moment) -> bool {
        let named = |kind: &String| match Layer::from_str(kind) {
            Ok(layer) => layer == moment.layer,
            Err(()) => kind == "all" || *kind == moment.kind,
        };

        match moment.layer {
            // A fact only repeats its event for programs.
            _ if moment.kind == FACT => false,
            Layer::Log => self.logs.takes(moment) || self.kinds.iter().any(named),
            layer if self.kinds.is_empty() => layer == Layer::Story,
            _ => self.kinds.iter().any(named),
        }
    }
}

/// The log level of each node; `warn` by default.
#[derive(Clone, Debug, Default)]
pub struct LogLevels {
    everywhere: Option<usize>,
    by_node: BTreeMap<String, usize>,
}

const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];
/// The index of `warn` in [`LEVELS`].
const LEVEL_DEFAULT: usize = 2;

impl LogLevels {
    fn takes(&self, moment: &Moment) -> bool {
        let level = LEVELS
            .iter()
            .position(|level| *level == moment.kind)
            .unwrap_or(0);
        let shown = self
            .by_node
            .get(&*moment.node)
            .or(self.everywhere.as_ref())
            .copied()
            .unwrap_or(LEVEL_DEFAULT);
        level > 0 && level <= shown
    }
}

impl FromStr for LogLevels {
    type Err = String;

    /// `debug`, `n1=debug`, or several separated by commas.
    fn from_str(text: &str) -> Result<LogLevels, String> {
        let mut levels = LogLevels::default();
        for part in text.split(',') {
            let (node, word) = match part.split_once('=') {
                Some((node, word)) => (Some(node), word),
                None => (None, part),
            };
            let Some(level) = LEVELS.iter().position(|level| *level == word) else {
                return Err(format!(
                    "`{word}` is not a level; use {}",
                    LEVELS.join(", ")
                ));
            };

            match node {
                Some(node) => {
                    levels.by_node.insert(node.to_owned(), level);
                }
                None => levels.everywhere = Some(level),
            }
        }

        Ok(levels)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn moment(node: &str, kind: &str, layer: Layer, subject: &str) -> Moment {
        Moment {
            step: 7,
            at_ns: 1_002_003_000,
            node: node.into(),
            kind: kind.into(),
            subject: subject.into(),
            detail: "told".into(),
            layer,
            causes: Vec::new(),
            offsets: None,
            origin: None,
        }
    }

    #[test]
    fn columns_are_aligned() {
        let written = line(&moment("n1", "watermark", Layer::Story, "t0-1"));
        assert_eq!(
            written,
            "   1.002003        7 n1    watermark     t0-1          told"
        );

        for (column, name) in [
            (written.find("n1"), "node"),
            (written.find("watermark"), "kind"),
        ] {
            assert_eq!(column, LINE_HEADER.find(name), "{name}");
        }

        assert_eq!(written.find("told"), LINE_HEADER.find("detail"));
    }

    #[test]
    fn filters_select_moments() {
        let story = moment("n1", "watermark", Layer::Story, "t0-1");
        let wire = moment("c0", "request", Layer::Wire, "t0-1");
        let taken = |change: fn(&mut Filter)| {
            let mut filter = Filter::default();
            change(&mut filter);
            [&story, &wire].map(|moment| filter.takes(moment))
        };

        assert_eq!(taken(|_| {}), [true, false]);
        assert_eq!(taken(|it| it.kinds = vec!["wire".into()]), [false, true]);
        assert_eq!(taken(|it| it.topic = Some("t1".into())), [false, false]);
        assert_eq!(taken(|it| it.grep = Some("told".into())), [true, false]);
        assert_eq!(taken(|it| it.until_step = Some(7)), [true, false]);
        assert_eq!(taken(|it| it.until_step = Some(6)), [false, false]);

        let all_of_client = |filter: &mut Filter| {
            filter.kinds = vec!["all".into()];
            filter.nodes = vec!["c0".into()];
        };
        assert_eq!(taken(all_of_client), [false, true]);
    }

    #[test]
    fn each_node_has_its_log_level() {
        let levels: LogLevels = "error,n1=debug".parse().unwrap();
        let takes = |node, level| levels.takes(&moment(node, level, Layer::Log, ""));
        assert!(
            takes("n1", "debug")
                && !takes("n1", "trace")
                && takes("c0", "error")
                && !takes("c0", "warn")
        );
        assert!("n1=loud".parse::<LogLevels>().is_err());
    }
}
