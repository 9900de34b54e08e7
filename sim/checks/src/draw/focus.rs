//! The subjects to which a seed can give nearly all of its work. A bug that needs several rare
//! events of one subject is found much sooner there than in a mix of everything.
//!
//! To add a subject, write a [`Subject`] in a file of this folder and name it in
//! [`Focus::subject`]. Its floors are the sections `[NAME.…]` of `sim/floors.toml`.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::companions::subject_of;
use super::subject::Subject;
use super::{groups, queues, replication, security, storage, tiering, transactions};
use crate::plan::ServiceKind;

/// What a seed is about.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub enum Focus {
    /// A mix of everything that brokers do.
    #[default]
    Unfocused,
    /// Consumer groups of both protocols.
    Groups,
    /// Transactions of both versions.
    Transactions,
    /// Share groups.
    Queues,
    /// Leaders, followers and the ISR.
    Replication,
    /// Logs on failing disks.
    Storage,
    /// Logins, ACLs and quotas.
    Security,
    /// The metadata quorum and the controller.
    Metadata,
    /// Schema Registry.
    Registry,
    /// Connect.
    Connect,
    /// Streams.
    Streams,
    /// SQL.
    Sql,
    /// Logs in an object store.
    Tiering,
}

/// Plain seeds take turns, so that a short campaign has every subject too. Each row follows
/// [`UNFOCUSED_RUN`] seeds without a focus.
const TURNS: [[Focus; 6]; 3] = {
    use Focus::*;
    [
        [
            Groups,
            Transactions,
            Replication,
            Storage,
            Security,
            Registry,
        ],
        [
            Groups,
            Transactions,
            Replication,
            Storage,
            Metadata,
            Connect,
        ],
        [Queues, Tiering, Security, Metadata, Streams, Sql],
    ]
};
/// How many plain seeds in a row have no focus.
const UNFOCUSED_RUN: usize = 6;

impl Focus {
    /// Every focus.
    pub const ALL: [Focus; 13] = [
        Focus::Unfocused,
        Focus::Groups,
        Focus::Transactions,
        Focus::Queues,
        Focus::Replication,
        Focus::Storage,
        Focus::Tiering,
        Focus::Security,
        Focus::Metadata,
        Focus::Registry,
        Focus::Connect,
        Focus::Streams,
        Focus::Sql,
    ];

    /// What its seeds draw. Nothing without a focus, and for a subject that this build lacks.
    pub(super) fn subject(self) -> Option<&'static Subject> {
        match self {
            Focus::Unfocused => None,
            Focus::Groups => Some(&groups::SUBJECT),
            Focus::Transactions => Some(&transactions::SUBJECT),
            Focus::Queues => Some(&queues::SUBJECT),
            Focus::Replication => Some(&replication::SUBJECT),
            Focus::Storage => Some(&storage::SUBJECT),
            Focus::Tiering => Some(&tiering::SUBJECT),

            Focus::Security => Some(&security::SUBJECT),

            Focus::Metadata => Some(&super::metadata::SUBJECT),

            Focus::Registry => subject_of(ServiceKind::Registry),
            Focus::Connect => subject_of(ServiceKind::Connect),
            Focus::Streams => subject_of(ServiceKind::Streams),
            Focus::Sql => subject_of(ServiceKind::Sql),
        }
    }

    pub(super) fn is_companion(self) -> bool {
        matches!(
            self,
            Focus::Registry | Focus::Connect | Focus::Streams | Focus::Sql
        )
    }

    /// Its word in commands, floors and planted bugs.
    pub fn name(self) -> &'static str {
        match self {
            Focus::Unfocused => "none",
            Focus::Groups => "groups",
            Focus::Transactions => "transactions",
            Focus::Queues => "queues",
            Focus::Replication => "replication",
            Focus::Storage => "storage",
            Focus::Tiering => "tiering",
            Focus::Security => "security",
            Focus::Metadata => "metadata",
            Focus::Registry => "registry",
            Focus::Connect => "connect",
            Focus::Streams => "streams",
            Focus::Sql => "sql",
        }
    }

    /// The focus of a plain seed. It has none if it is the turn of a subject that cannot run.
    pub fn of_seed(seed: u64, nodes: u16) -> Focus {
        let period = (UNFOCUSED_RUN + TURNS[0].len()) as u64;
        let row = &TURNS[(seed / period % TURNS.len() as u64) as usize];
        let place = (seed % period) as usize;

        match place.checked_sub(UNFOCUSED_RUN) {
            Some(turn) if row[turn].check(nodes).is_ok() => row[turn],
            _ => Focus::Unfocused,
        }
    }

    /// The size of its clusters, unless another one is asked for.
    pub fn usual_nodes(self) -> u16 {
        self.subject().map_or(1, |subject| subject.usual_nodes)
    }

    /// Checks that this build can draw its seeds for clusters of `nodes` nodes.
    pub fn check(self, nodes: u16) -> Result<(), String> {
        match self.subject() {
            None if self == Focus::Unfocused => Ok(()),
            None => Err(format!("this simulator was built without `{self}`")),
            Some(subject) if nodes < subject.least_nodes => Err(format!(
                "the focus `{self}` needs at least {} nodes",
                subject.least_nodes
            )),
            Some(_) => Ok(()),
        }
    }
}

impl fmt::Display for Focus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Focus {
    type Err = String;

    fn from_str(word: &str) -> Result<Focus, String> {
        let known = Focus::ALL.into_iter().find(|focus| focus.name() == word);
        known.ok_or_else(|| {
            let names = Focus::ALL.map(Focus::name).join(", ");
            format!("no focus is called `{word}`; there are {names}")
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::draw::draw_focused;
    use crate::fault::FAMILIES;
    use crate::plan::Plan;
    use crate::workload::OPERATIONS;

    fn built() -> impl Iterator<Item = Focus> {
        Focus::ALL
            .into_iter()
            .filter(|focus| focus.check(3).is_ok())
    }

    #[test]
    fn plain_seeds_have_every_subject_that_can_run() {
        let of_seeds = |nodes| (0..36).map(move |seed| Focus::of_seed(seed, nodes));
        assert_eq!(of_seeds(3).collect::<BTreeSet<_>>(), built().collect());
        assert!(of_seeds(1).all(|focus| focus != Focus::Replication));
    }

    #[test]
    fn subjects_name_operations_and_families_that_exist() {
        for subject in built().filter_map(Focus::subject) {
            for name in subject.operations {
                assert!(OPERATIONS.iter().any(|known| known.name == *name), "{name}");
            }
            for name in subject.families {
                assert!(FAMILIES.iter().any(|known| known.name == *name), "{name}");
            }
        }
    }

    #[test]
    fn focused_plans_can_be_saved_and_loaded() {
        for focus in built() {
            for seed in 0..12 {
                let nodes = if seed % 2 == 0 {
                    3
                } else {
                    focus.usual_nodes()
                };
                let plan = draw_focused(seed, nodes, focus);
                let loaded = plan.to_string().parse::<Plan>();
                assert_eq!(loaded, Ok(plan), "{focus}, seed {seed}");
            }
        }
    }
}
