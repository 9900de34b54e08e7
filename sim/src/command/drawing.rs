//! The flags that decide which plan a seed draws.

use std::str::FromStr;

use clap::Args;
use milena_sim_checks::lifetime;
use milena_sim_sites::{DRILLS, Drill};

use crate::campaign::Request;
use crate::draw::Focus;
use crate::plan::lifetime::LIFETIME;

#[derive(Args, Clone, Copy)]
pub(super) struct Drawing {
    /// The number of nodes of a cluster [default: 1 or 3, by the seed or the focus]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: Option<u16>,
    /// The subject of the seeds: groups, transactions, queues, replication, storage, tiering,
    /// security, metadata, registry, connect, streams, sql, mirror, backup, recovery, healing,
    /// lifetime, or none for a mix [default: each seed has its own]
    #[arg(long, value_name = "SUBJECT")]
    pub focus: Option<Subject>,
}

/// What `--focus` names.
#[derive(Clone, Copy)]
pub(super) enum Subject {
    Focus(Focus),
    Drill(&'static Drill),
    Lifetime,
}

impl Subject {
    pub(super) fn name(self) -> &'static str {
        match self {
            Subject::Focus(focus) => focus.name(),
            Subject::Drill(drill) => drill.kind.name,
            Subject::Lifetime => LIFETIME,
        }
    }
}

impl FromStr for Subject {
    type Err = String;

    fn from_str(word: &str) -> Result<Subject, String> {
        if let Some(drill) = Drill::named(word) {
            return Ok(Subject::Drill(drill));
        }
        if word == LIFETIME {
            return Ok(Subject::Lifetime);
        }

        // The message ends with a list of names.
        word.parse().map(Subject::Focus).map_err(|unknown| {
            let drills = Vec::from_iter(DRILLS.iter().map(|drill| drill.kind.name));
            format!("{unknown}, {}, {LIFETIME}", drills.join(", "))
        })
    }
}

impl Drawing {
    /// Whether each seed decides the size of its cluster and its subject.
    pub(super) fn is_plain(self) -> bool {
        self.nodes.is_none() && self.focus.is_none()
    }

    pub(super) fn nodes(self, seed: u64) -> u16 {
        self.nodes.unwrap_or(match self.focus {
            // Subjects take turns, so with every second seed some would never get three nodes.
            None if seed.count_ones() % 2 == 1 => 3,
            None | Some(Subject::Lifetime) => 1,
            Some(Subject::Focus(focus)) => focus.usual_nodes(),
            Some(Subject::Drill(_)) => Drill::USUAL_NODES,
        })
    }

    /// Refuses a focus that cannot run, and warns if plain seeds are not those of a full build.
    pub(super) fn check(self) -> Result<(), String> {
        match self.focus {
            Some(Subject::Focus(focus)) => focus.check(self.nodes.unwrap_or(focus.usual_nodes())),
            Some(Subject::Drill(_) | Subject::Lifetime) => Ok(()),
            None => {
                warn_of_missing_subjects();
                Ok(())
            }
        }
    }

    /// The run of `seed`.
    pub(super) fn request(self, seed: u64) -> Request {
        let nodes = self.nodes(seed);
        let focus = match self.focus {
            None => None,
            Some(Subject::Focus(focus)) => Some(focus),
            Some(Subject::Drill(drill)) => return Request::of_plan(&drill.plan(seed, nodes)),
            Some(Subject::Lifetime) => return Request::of_plan(&lifetime::draw(seed, nodes)),
        };

        Request {
            nodes,
            focus,
            ..Request::of_seed(seed)
        }
    }
}

fn warn_of_missing_subjects() {
    let missing: Vec<&str> = Focus::ALL
        .into_iter()
        .filter(|focus| focus.check(focus.usual_nodes()).is_err())
        .map(Focus::name)
        .collect();

    if !missing.is_empty() {
        eprintln!(
            "warning: this simulator was built without {}. The seeds of these subjects draw other \
             plans than in a full build, so pass on the plan file of a failure and not its seed.",
            missing.join(", ")
        );
    }
}
