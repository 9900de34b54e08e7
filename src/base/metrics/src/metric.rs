//! The description of a metric.

use std::borrow::Cow;

/// The name, help text and kind of a metric. Ours are constants.
#[derive(Clone, Debug)]
pub struct Metric {
    pub(crate) name: Cow<'static, str>,
    pub(crate) help: &'static str,
    pub(crate) kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    Counter,
    Gauge,
    Histogram,
}

impl Metric {
    /// A number that only grows while the process lives. The name is exported as it is, so it
    /// includes `_total`.
    pub const fn counter(name: &'static str, help: &'static str) -> Metric {
        Metric::new(name, help, Kind::Counter)
    }

    /// A number that can rise and fall.
    pub const fn gauge(name: &'static str, help: &'static str) -> Metric {
        Metric::new(name, help, Kind::Gauge)
    }

    /// A [`crate::Latency`], in seconds.
    pub const fn histogram(name: &'static str, help: &'static str) -> Metric {
        Metric::new(name, help, Kind::Histogram)
    }

    /// A metric of the same kind, whose name continues with `suffix`. The suffix may come from a
    /// client: each character that a name cannot contain becomes `_`.
    pub fn with_suffix(&self, suffix: &str) -> Metric {
        let mut name = self.name.to_string();
        for character in suffix.chars() {
            let is_allowed = character.is_ascii_alphanumeric();
            name.push(if is_allowed { character } else { '_' });
        }

        Metric {
            name: Cow::Owned(name),
            help: self.help,
            kind: self.kind,
        }
    }

    /// The name under which the metric is exported.
    pub fn name(&self) -> &str {
        &self.name
    }

    const fn new(name: &'static str, help: &'static str, kind: Kind) -> Metric {
        Metric {
            name: Cow::Borrowed(name),
            help,
            kind,
        }
    }
}
