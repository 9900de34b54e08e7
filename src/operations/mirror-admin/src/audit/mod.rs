//! The audit before a step that cannot be undone. It starts from what the source has, and accounts
//! for each selected record, group, queue, setting and ACL: the target has the same, or a [`Finding`]
//! names it. It changes nothing.

mod access;
mod content;
mod groups;
mod records;
mod rights;
mod selection;
mod settings;

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use milena_mirror_requests::groups::ranges;
use milena_mirror_requests::topics::{self, Topics};
use milena_mirror_requests::{Result, control};
use milena_mirror_rules::{MirrorReport, Phase, ProblemKind};
use milena_runtime::BoxFuture;
use milena_types::Isolation;

pub use self::content::Compared;
pub(crate) use self::groups::check_failover;
pub use self::selection::{Patterns, patterns};
use crate::pair::{Pair, Retry, Say, ends};

/// How long `verify` waits for a copy that is behind to move.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(10);

/// What a finding means for a cut-over, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Kind {
    /// The source has something that the target will never get.
    Loss,
    /// Somebody may do more here than at the source.
    WiderRight,
    /// A group or a transactional producer works on topics inside and outside of a wave.
    Split,
    /// A copy does not catch up as things are.
    Stuck,
    /// A group has members, or has read further here.
    InUse,
    /// The mirror is still at work.
    Behind,
    /// A promotion copies this itself.
    Pending,
    /// A difference that does no known harm, or something that the audit could not see.
    Note,
}

impl Kind {
    /// The name that users see.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Loss => "loss",
            Kind::WiderRight => "wider-right",
            Kind::Split => "split",
            Kind::Stuck => "stuck",
            Kind::InUse => "in-use",
            Kind::Behind => "behind",
            Kind::Pending => "pending",
            Kind::Note => "note",
        }
    }

    /// The flag without which a promotion refuses at once, since waiting would not help.
    pub fn flag(self) -> Option<&'static str> {
        match self {
            Kind::Loss => Some("--accept-loss"),
            Kind::WiderRight => Some("--accept-wider-rights"),
            Kind::Split => Some("--accept-split"),
            _ => None,
        }
    }

    fn is_difference(self) -> bool {
        matches!(self, Kind::Loss | Kind::Stuck)
    }
}

/// Something that is not the same on both sides.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Finding {
    /// What it means.
    pub kind: Kind,
    /// A sentence that names it.
    pub text: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind.name(), self.text)
    }
}

/// How much of the source an audit has seen.
#[derive(Clone, Copy, Debug, Default)]
pub struct Covered {
    /// The partitions whose start and end were compared.
    pub partitions: usize,
    /// The groups with offsets in them.
    pub groups: usize,
    /// The queues with offsets in them.
    pub queues: usize,
    /// The settings of their topics.
    pub settings: usize,
    /// The ACLs that concern them.
    pub acls: usize,
}

/// The result of an audit.
#[derive(Clone, Debug, Default)]
pub struct Audit {
    /// All that differs.
    pub findings: BTreeSet<Finding>,
    /// What was looked at.
    pub covered: Covered,
    /// The partitions that were compared batch by batch.
    pub partitions: Vec<Compared>,
}

impl Audit {
    /// The findings for which `verify` fails.
    pub fn differences(&self) -> Vec<String> {
        let failing = self
            .findings
            .iter()
            .filter(|finding| finding.kind.is_difference());
        failing.map(|finding| finding.text.clone()).collect()
    }

    /// Why a promotion that accepts only the kinds `accepted` must not happen.
    pub fn refusal(&self, accepted: &[Kind]) -> Option<String> {
        let mut refused = Vec::from_iter(&self.findings);
        refused
            .retain(|finding| finding.kind.flag().is_some() && !accepted.contains(&finding.kind));
        let mut flags = Vec::from_iter(refused.iter().filter_map(|finding| finding.kind.flag()));
        flags.dedup();

        let others = match refused.len() {
            0 => return None,
            1 => String::new(),
            count => format!(" (and {} more)", count - 1),
        };
        Some(format!(
            "{}{others}; fix that, or give {}",
            refused[0].text,
            flags.join(" ")
        ))
    }

    /// The worst finding that is worse than `harmless`, and not `accepted`.
    pub fn obstacle(&self, accepted: &[Kind], harmless: Kind) -> Option<String> {
        let mut findings = self.findings.iter();
        let worst = findings
            .find(|finding| finding.kind < harmless && !accepted.contains(&finding.kind))?;
        if worst.kind == Kind::InUse {
            return Some(format!(
                "{}; --allow-active-groups accepts that",
                worst.text
            ));
        }
        self.refusal(accepted).or_else(|| Some(worst.text.clone()))
    }

    pub(crate) fn add(&mut self, kind: Kind, text: impl Into<String>) {
        self.findings.insert(Finding {
            kind,
            text: text.into(),
        });
    }

    /// The part that needs no source: what the brokers know.
    pub(crate) fn of_report(report: &MirrorReport, wave: Wave<'_>) -> Audit {
        let mut audit = Audit::default();
        for problem in report.typed_problems() {
            // A problem may belong to another wave. The audit finds this wave's problems at the source.
            let is_minor = problem.kind == ProblemKind::OneGroup || wave.is_some();
            audit.add(
                if is_minor { Kind::Note } else { Kind::Stuck },
                problem.text,
            );
        }
        if report.mirror.phase == Phase::Restoring {
            audit.add(
                Kind::Loss,
                "the restore was unfinished: records and groups may be missing",
            );
        }

        for (topic, index, reported) in report.only(|topic| is_in(wave, topic)).partitions() {
            let Some(reported) = reported else {
                audit.add(Kind::Stuck, format!("no leader of {topic}-{index} answers"));
                continue;
            };
            if reported.state.accepted_below > 0 {
                audit.add(
                    Kind::Note,
                    format!("{topic}-{index}: an earlier loss was accepted"),
                );
            }
            if reported.state.cut.is_none()
                && let Some(error) = &reported.progress.error
            {
                let kind = if error.is_stop() {
                    Kind::Stuck
                } else {
                    Kind::Behind
                };
                audit.add(kind, format!("{topic}-{index}: {error}"));
            }
        }
        audit
    }
}

/// The topics that a step is about; `None` for all.
pub(crate) type Wave<'a> = Option<&'a BTreeSet<String>>;

pub(crate) fn is_in(wave: Wave<'_>, topic: &str) -> bool {
    wave.is_none_or(|topics| topics.contains(topic))
}

/// Which records are read. Starts and ends are always compared.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Depth {
    None,
    /// The smallest compacted partitions, such as those with schemas. Each side compacts by itself,
    /// so equal ends prove least there. To read more would keep the stopped applications waiting.
    SmallTables,
    All,
}

/// What the parts of an audit share.
struct Scope<'a> {
    pair: Pair<'a>,
    wave: Wave<'a>,
    report: &'a MirrorReport,
    /// The topics of the source in the wave.
    topics: Topics,
}

impl Scope<'_> {
    fn is_cut_over(&self, topic: &str) -> bool {
        self.report.phase_of(topic) == Phase::CutOver
    }

    /// After its cut-over a topic takes its own writes, so a difference is only a note.
    fn unless_cut_over(&self, topic: &str, kind: Kind) -> Kind {
        if self.is_cut_over(topic) {
            Kind::Note
        } else {
            kind
        }
    }
}

/// Audits the whole mirror, and compares all records that both sides have.
pub fn verify<'a>(pair: Pair<'a>, say: Say<'a>) -> BoxFuture<'a, Result<Audit>> {
    Box::pin(async move {
        let Pair {
            name,
            source,
            target,
        } = pair;
        let first = control::describe(target, name).await?;
        let goals = ends(
            source,
            &topics::of_source(source, &first).await?,
            Isolation::ReadUncommitted,
        )
        .await?;

        // A copy may be behind, but only if it is seen to move: an empty one compares equal too.
        let mut behind = ranges(&first.read_only(), |reported| Some(reported.committed));
        behind.retain(|partition, copied| {
            goals.get(partition).is_some_and(|goal| copied.end < *goal)
        });
        let standing = |report: &MirrorReport| {
            let now = ranges(report, |reported| Some(reported.committed));
            let mut standing = behind.keys().filter(|partition| {
                now.get(*partition)
                    .is_none_or(|now| now.end <= behind[*partition].end)
            });
            standing
                .next()
                .map(|partition| format!("{partition} is behind its source, and does not move"))
        };
        let obstacle = |report: &MirrorReport| {
            standing(report).or_else(|| Audit::of_report(report, None).obstacle(&[], Kind::Note))
        };
        let report = match Retry::new(target.runtime(), PROGRESS_TIMEOUT, say)
            .until(target, name, &obstacle)
            .await
        {
            Ok(report) => report,
            Err(_) => control::describe(target, name).await?,
        };

        let mut audit = audit(pair, &report, None, Depth::All, say).await?;
        if audit.differences().is_empty()
            && let Some(sentence) = standing(&report)
        {
            audit.add(Kind::Stuck, sentence);
        }
        Ok(audit)
    })
}

pub(crate) fn audit<'a>(
    pair: Pair<'a>,
    report: &'a MirrorReport,
    wave: Wave<'a>,
    depth: Depth,
    say: Say<'a>,
) -> BoxFuture<'a, Result<Audit>> {
    Box::pin(async move {
        let mut topics = topics::of_source(pair.source, report).await?;
        topics.retain(|name, _| is_in(wave, name.as_str()));
        let scope = Scope {
            pair,
            wave,
            report,
            topics,
        };

        // What the brokers say about a group is seconds old, and is looked at anew below.
        let mut audit = Audit::of_report(report, wave);
        for problem in report.typed_problems() {
            if problem.kind == ProblemKind::OneGroup {
                audit.findings.remove(&Finding {
                    kind: Kind::Note,
                    text: problem.text,
                });
            }
        }

        for warning in patterns(pair.source, report).await?.warnings {
            audit.add(Kind::Note, warning);
        }
        let compacted = settings::check(&scope, &mut audit).await?;
        let groups = Box::pin(groups::check(&scope, &mut audit)).await?;
        rights::check(&scope, &groups, &mut audit).await?;
        Box::pin(records::check(&scope, &compacted, depth, say, &mut audit)).await?;
        Ok(audit)
    })
}
