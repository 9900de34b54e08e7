//! `sim registry`, `sim connect`, `sim streams` and `sim security`: short forms of
//! `sim run --focus`.

use std::collections::BTreeMap;

use clap::Args;
use tracing::Level;

use crate::campaign::{Report, Tally};
use crate::draw::Focus;

/// The counts in the last line, each with its name there and in the tally. Rows with the same name
/// are added up.
fn counts_of(focus: Focus) -> &'static [(&'static str, &'static str)] {
    match focus {
        Focus::Registry => &[
            ("registered", "did: schemas: registered"),
            ("deleted", "did: schemas: deleted"),
            ("stale reads", "did: schemas: read too early"),
            ("unanswered", "did: a companion did not answer"),
            ("registry starts", "did: a companion started"),
        ],
        Focus::Connect => &[
            ("changes", "did: connectors: changed"),
            ("numbers", "did: connectors: wrote a number"),
            ("repeated by plain", "did: connectors: repeated a number"),
            ("unanswered", "did: a companion did not answer"),
            ("worker starts", "did: a companion started"),
        ],
        Focus::Streams => &[
            ("records", "did: streams: sent a record"),
            ("commits", "did: streams: committed"),
            ("aborts", "did: streams: aborted"),
            ("restored", "did: streams: restored"),
            (
                "seconds with state on disk",
                "did: streams: seconds with state on disk",
            ),
            ("starts", "did: a companion started"),
        ],
        Focus::Security => &[
            ("changes", "did: create-acl"),
            ("changes", "did: delete-acls"),
            ("changes", "did: set-password"),
            ("changes", "did: delete-user"),
            ("changes", "did: set-quota"),
            ("logins", "did: user: logged in"),
            ("logins refused", "did: user: refused with a wrong password"),
            ("logins refused", "did: user: refused with an old password"),
            ("logins refused", "did: user: refused after its deletion"),
            (
                "old passwords refused",
                "did: user: refused with an old password",
            ),
            (
                "deleted users refused",
                "did: user: refused after its deletion",
            ),
            ("denied", "did: user: denied"),
            ("denied", "did: user: denied at a controller"),
            ("denied", "did: user: denied what would harm others"),
            ("requests held back", "looks: security-mute"),
            (
                "revoked on an open connection",
                "did: user: revoked on an open connection",
            ),
            (
                "answers during a change",
                "did: user: answered during a change",
            ),
            ("produce throttled", "did: user: produce throttled"),
            ("fetches withheld", "did: user: fetch withheld"),
            (
                "oversized fetches served",
                "did: user: fetch above its quota served",
            ),
        ],
        _ => &[],
    }
}

#[derive(Args)]
pub(super) struct Seeds {
    /// The number of seeds
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    pub seeds: u64,
    /// The first seed
    #[arg(long, default_value_t = 0)]
    pub from: u64,
    /// Print the faults of each seed, and what its nodes log at this level: warn, info or debug
    #[arg(long, value_name = "LEVEL")]
    pub log: Option<Level>,
}

impl Seeds {
    /// The command lines that the short form stands for: a campaign, and with `--log` a replay of
    /// each seed before it.
    pub(super) fn long_forms(&self, focus: Focus) -> impl Iterator<Item = String> {
        let Seeds { seeds, from, log } = *self;
        let replays = log.into_iter().flat_map(move |level| {
            let level = level.as_str().to_lowercase();
            (0..seeds).map(move |number| {
                let seed = from.wrapping_add(number);
                format!("sim replay --focus {focus} --seed {seed} --kind fault,log --log {level}")
            })
        });

        let campaign = format!("sim run --focus {focus} --from {from} --seeds {seeds}");
        replays.chain([campaign])
    }
}

/// What a short form prints after its campaign: each seed that failed, and a line of counts.
pub(super) struct Summary {
    focus: Focus,
    tally: Tally,
    /// The rule and the message of each seed that failed.
    failures: BTreeMap<u64, String>,
}

impl Summary {
    pub(super) fn new(focus: Focus) -> Summary {
        Summary {
            focus,
            tally: Tally::default(),
            failures: BTreeMap::new(),
        }
    }

    pub(super) fn take_in(&mut self, report: &Report) {
        self.tally.take_in(report);
        if let Some(broken) = &report.broken {
            let failure = format!("{}: {}", broken.rule, broken.message);
            self.failures.insert(report.seed, failure);
        }
    }

    pub(super) fn print(&self) {
        for (seed, failure) in &self.failures {
            say!("seed {seed}: {failure}");
        }

        let sum = |name| self.tally.get(name).0;
        let mut counts = BTreeMap::from([("broker faults", sum("faults of nodes"))]);
        for (name, in_tally) in counts_of(self.focus) {
            *counts.entry(name).or_default() += sum(in_tally);
        }

        let failed = self.failures.len();
        say!("{} seeds, {failed} failed: {counts:?}", self.tally.runs);
    }
}
