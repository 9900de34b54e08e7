//! Where a setting comes from, for messages.

use std::fmt;
use std::sync::Arc;

/// The source of a setting.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Origin {
    /// A line of a properties file.
    File {
        /// The name of the file.
        name: Arc<str>,
        /// The first line of the setting, from 1.
        line: usize,
    },
    /// The environment variable of this name.
    Environment(Arc<str>),
    /// `--set` on the command line.
    CommandLine,
    /// A value from a configuration provider. It may be a secret, so messages do not contain it.
    Provided {
        /// Where it was set.
        origin: Box<Origin>,
        /// The value as written, with its variable.
        written: Arc<str>,
    },
    /// Dynamic configuration of the cluster.
    Cluster,
    /// The setting with this index in a broker's answer to DescribeConfigs. The index tells which
    /// setting an error is about, and means nothing to a user.
    Described(usize),
    /// The default.
    Default,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::File { name, line } => write!(f, "{name} line {line}"),
            Origin::Environment(variable) => f.write_str(variable),
            Origin::CommandLine => f.write_str("--set"),
            Origin::Provided { origin, .. } => origin.fmt(f),
            Origin::Cluster => f.write_str("altered configuration"),
            Origin::Described(_) => f.write_str("DescribeConfigs"),
            Origin::Default => f.write_str("default"),
        }
    }
}

impl Origin {
    /// How a message about a setting begins: with the place where a user can change it, if one is
    /// known.
    pub(crate) fn prefix(&self) -> String {
        match self {
            Origin::Described(_) => String::new(),
            _ => format!("{self}: "),
        }
    }

    /// The environment variable that the value comes from, if any.
    pub fn variable(&self) -> Option<&str> {
        match self {
            Origin::Environment(variable) => Some(variable),
            Origin::Provided { origin, .. } => origin.variable(),
            _ => None,
        }
    }

    pub(crate) fn is_file(&self) -> bool {
        match self {
            Origin::File { .. } => true,
            Origin::Provided { origin, .. } => origin.is_file(),
            _ => false,
        }
    }
}
