//! Ends a mirror or a wave of its topics, so that they take writes: as planned, or at once.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_client::Client;
use milena_mirror_requests::groups::{Commit, Groups, Written};
use milena_mirror_requests::{Error, Result, acls, control, groups, topics};
use milena_mirror_rules::patterns::Matches;
use milena_mirror_rules::{MirrorReport, PartitionReport, Phase};
use milena_probe::{always, reachable};
use milena_runtime::BoxFuture;
use milena_types::{Isolation, Offset, TopicPartition};

use crate::audit::{Audit, Depth, Kind, Wave, audit, check_failover, is_in};
use crate::lifecycle::follow_again;
use crate::pair::{Ends, Pair, Retry, Say, ends, refuse};

/// How long the partitions may take to open. Their leaders go on without the command.
const OPENING_TIMEOUT: Duration = Duration::from_secs(60);

/// What a promotion takes over, waits for and accepts.
#[derive(Clone, Copy, Debug)]
pub struct Terms<'a> {
    /// The pattern of a wave. Without it, all topics are promoted and the mirror ends.
    pub topics: Option<&'a str>,
    /// How long the source must stand still.
    pub quiet: Duration,
    /// When to give up.
    pub timeout: Duration,
    /// The findings that do not hold it up.
    pub accepted: &'a [Kind],
}

/// A complete cut-over.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The mirror, with the cut of each partition.
    pub report: MirrorReport,
    /// What has changed at the source after it seemed to stand still.
    pub late: Vec<String>,
    /// The last audit before the cut-over.
    pub audit: Audit,
}

/// The source at one moment.
struct Look {
    ends: Ends,
    groups: Groups,
}

/// Waits until the source stands still and is copied, cuts over, and looks at the source again.
pub fn promote<'a>(
    pair: Pair<'a>,
    terms: Terms<'a>,
    say: Say<'a>,
) -> BoxFuture<'a, Result<Outcome>> {
    Box::pin(async move {
        let Pair {
            name,
            source,
            target,
        } = pair;
        let before = control::describe(target, name).await?;
        let wave = promoted_wave(pair, &before, terms, say).await?;
        let wave = wave.as_ref();

        // A command that is repeated after its cut-over only looks again.
        let is_cut_over = |topic: &str| before.phase_of(topic) == Phase::CutOver;
        let is_repeated = match wave {
            Some(topics) => topics.iter().all(|topic| is_cut_over(topic)),
            None => before.mirror.phase == Phase::CutOver,
        };
        let prepared = if is_repeated {
            None
        } else {
            Some(
                Promotion {
                    pair,
                    wave,
                    terms,
                    say,
                }
                .until_prepared()
                .await?,
            )
        };
        let report = open(target, name, wave, say).await?;

        target.runtime().sleep(terms.quiet).await;
        let is_taken = |topic: &str| is_in(wave, topic) && (is_repeated || !is_cut_over(topic));
        let after = look(source, &report, &is_taken).await.map_err(|error| {
            Error::Refused(format!(
                "the topics take writes, but late writes to the source are not ruled out: {error}"
            ))
        })?;

        let late = late_changes(&report, prepared.as_ref().map(|(still, _)| still), &after);
        let audit = match prepared {
            Some((_, audit)) => audit,
            None => audit(pair, &report, wave, Depth::None, say).await?,
        };
        Ok(Outcome {
            report,
            late,
            audit,
        })
    })
}

/// What [`promote`] would find now. It changes nothing.
pub fn audit_promotion<'a>(
    pair: Pair<'a>,
    terms: Terms<'a>,
    say: Say<'a>,
) -> BoxFuture<'a, Result<Audit>> {
    Box::pin(async move {
        let report = control::describe(pair.target, pair.name).await?;
        let wave = promoted_wave(pair, &report, terms, say).await?;
        audit(pair, &report, wave.as_ref(), Depth::SmallTables, say).await
    })
}

async fn promoted_wave(
    pair: Pair<'_>,
    report: &MirrorReport,
    terms: Terms<'_>,
    say: Say<'_>,
) -> Result<Option<BTreeSet<String>>> {
    let phase = report.mirror.phase;
    if !matches!(phase, Phase::Following | Phase::Promoting | Phase::CutOver) {
        return refuse(format!(
            "mirror {} is {}, and cannot catch up",
            pair.name,
            phase.name()
        ));
    }
    let Some(pattern) = terms.topics else {
        return Ok(None);
    };

    // A topic without a copy belongs to the wave too, and holds it up.
    let of_source = topics::of_source(pair.source, report).await?;
    let mut names = Vec::from_iter(of_source.keys().map(|name| name.as_str()));
    names.retain(|name| !report.topics.contains_key(*name));
    wave_of(report, names, pattern, say).map(Some)
}

/// The copies and further `names` that `pattern` matches. A mistyped name would split an application.
fn wave_of<'a>(
    report: &'a MirrorReport,
    mut names: Vec<&'a str>,
    pattern: &str,
    say: Say<'_>,
) -> Result<BTreeSet<String>> {
    names.extend(report.topics.keys().map(String::as_str));
    let matches =
        Matches::of("--topics", "mirrored topic", pattern, &names).map_err(Error::Refused)?;
    if let Some(warning) = matches.warnings().pop() {
        return refuse(warning);
    }
    if matches.names.is_empty() {
        return refuse(matches.sentence());
    }

    say(&matches.sentence());
    Ok(BTreeSet::from_iter(matches.names))
}

/// Cuts over without the source.
pub fn failover<'a>(
    target: &'a Client,
    name: &'a str,
    say: Say<'a>,
) -> BoxFuture<'a, Result<Outcome>> {
    failover_wave(target, name, None, say)
}

/// Like [`failover`], for the copies that the pattern `topics` matches.
pub fn failover_wave<'a>(
    target: &'a Client,
    name: &'a str,
    topics: Option<&'a str>,
    say: Say<'a>,
) -> BoxFuture<'a, Result<Outcome>> {
    Box::pin(async move {
        let before = control::describe(target, name).await?;
        let wave = topics
            .map(|pattern| wave_of(&before, Vec::new(), pattern, say))
            .transpose()?;
        let wave = wave.as_ref();
        let mut audit = without_source(&before, wave);
        if wave.is_some()
            && let Err(error) = check_failover(target, &before, wave, &mut audit).await
        {
            audit.add(
                Kind::Note,
                format!("groups and transactions may span this wave: {error}"),
            );
        }

        if before.mirror.phase != Phase::CutOver {
            enter(target, name, wave, Phase::Promoting).await?;

            // Since the groups got their offsets, a copy may have moved its start, or lost its end
            // in an unclean election. An offset outside of the log would reset its consumer.
            let copies = read_only_copies(target, name, wave).await?;
            let own = groups::read(target, &copies).await?;
            let logs = groups::ranges(&copies, |reported| Some(reported.end));
            let kept = groups::write(target, &own, &logs, Commit::All, &mut Written::new()).await?;
            for failure in own.failures.into_iter().chain(kept) {
                audit.add(Kind::Note, failure);
            }
        }

        let report = open(target, name, wave, say).await?;
        Ok(Outcome {
            report,
            late: Vec::new(),
            audit,
        })
    })
}

/// What [`failover_wave`] would find in `report`.
pub async fn audit_failover(
    target: &Client,
    report: &MirrorReport,
    topics: Option<&str>,
    say: Say<'_>,
) -> Result<Audit> {
    let wave = topics
        .map(|pattern| wave_of(report, Vec::new(), pattern, say))
        .transpose()?;
    let mut audit = without_source(report, wave.as_ref());
    check_failover(target, report, wave.as_ref(), &mut audit).await?;
    Ok(audit)
}

fn without_source(report: &MirrorReport, wave: Wave<'_>) -> Audit {
    let mut audit = Audit::of_report(report, wave);
    for problem in &report.last_known.problems {
        if !report.problems.contains(problem) {
            audit.add(Kind::Note, problem);
        }
    }

    let copies = report.read_only().only(|topic| is_in(wave, topic));
    for (topic, index, reported) in copies.partitions() {
        if let Some(lag @ 1..) = reported.and_then(PartitionReport::lag) {
            audit.add(
                Kind::Loss,
                format!("{topic}-{index}: at least {lag} offsets are not copied"),
            );
        }
    }
    for (topic, copy) in &copies.topics {
        if copy
            .partitions
            .iter()
            .flatten()
            .any(|reported| reported.progress.complete_at_ms == 0)
        {
            audit.add(
                Kind::Loss,
                format!(
                    "topic {topic} was never known to be complete, and may lack records of any age"
                ),
            );
        }
    }
    if let Some(lag_ms) = copies.lag_ms() {
        audit.add(
            Kind::Note,
            format!(
                "the source was not asked: what it took in the last {} s may be missing",
                lag_ms / 1_000 + 1
            ),
        );
    }

    let options = &report.mirror.options;
    if !options.acls {
        audit.add(Kind::Note, "this mirror copies no ACLs");
    }
    for (key, value) in &options.settings {
        audit.add(
            Kind::Note,
            format!("the copies have {key}={value}, whatever the source has"),
        );
    }
    audit
}

async fn read_only_copies(target: &Client, name: &str, wave: Wave<'_>) -> Result<MirrorReport> {
    let report = control::describe(target, name).await?;
    Ok(report.read_only().only(|topic| is_in(wave, topic)))
}

async fn enter(target: &Client, name: &str, wave: Wave<'_>, phase: Phase) -> Result<()> {
    if wave.is_none() {
        return control::enter(target, name, phase).await;
    }
    let copies = read_only_copies(target, name, wave).await?;
    control::enter_wave(target, name, &copies, phase).await
}

async fn open(target: &Client, name: &str, wave: Wave<'_>, say: Say<'_>) -> Result<MirrorReport> {
    enter(target, name, wave, Phase::CutOver).await?;
    let obstacle = |report: &MirrorReport| first_closed(&report.only(|topic| is_in(wave, topic)));
    Retry::new(target.runtime(), OPENING_TIMEOUT, say)
        .until(target, name, &obstacle)
        .await
}

/// The first partition whose cut-over is not complete.
pub(crate) fn first_closed(report: &MirrorReport) -> Option<String> {
    let mut partitions = report.partitions().into_iter();
    let (topic, index, _) =
        partitions.find(|(_, _, reported)| !reported.is_some_and(PartitionReport::is_writable))?;
    Some(format!(
        "{topic}-{index} takes no writes yet; it needs a leader and enough in-sync replicas"
    ))
}

/// Everything before the cut-over, all of which can be taken back.
struct Promotion<'a> {
    pair: Pair<'a>,
    wave: Wave<'a>,
    terms: Terms<'a>,
    say: Say<'a>,
}

impl Promotion<'_> {
    async fn until_prepared(&self) -> Result<(Look, Audit)> {
        let Pair { name, target, .. } = self.pair;
        let mut retry = Retry::new(target.runtime(), self.terms.timeout, self.say);
        loop {
            let mut found = Audit::default();
            let prepared = Box::pin(self.prepare(&mut found)).await;
            let is_refused = found.refusal(self.terms.accepted).is_some();
            let error = match prepared {
                Ok(still) => {
                    always!(
                        !is_refused,
                        "no cut-over follows a finding that was not accepted"
                    );
                    return Ok((still, found));
                }
                Err(error) => error,
            };

            // Groups and new topics must follow again, also if this was the last attempt.
            let report = control::describe(target, name).await?;
            if self.has_begun(&report) {
                reachable!("mirror: a promotion was taken back");
                follow_again(target, name, &report).await?;
            }

            let waited = if is_refused {
                Err(error)
            } else {
                retry.after(error).await
            };
            if let Err(error) = waited {
                for finding in &found.findings {
                    (self.say)(&finding.to_string());
                }
                return refuse(format!(
                    "mirror {name} was not promoted, and goes on: {error}"
                ));
            }
        }
    }

    fn has_begun(&self, report: &MirrorReport) -> bool {
        let mut copies = report.topics.keys().filter(|topic| is_in(self.wave, topic));
        report.mirror.phase == Phase::Promoting
            || copies.any(|topic| report.phase_of(topic) == Phase::Promoting)
    }

    /// One attempt. `found` gets its last audit.
    async fn prepare(&self, found: &mut Audit) -> Result<Look> {
        let Promotion {
            pair,
            wave,
            terms,
            say,
        } = *self;
        let Pair {
            name,
            source,
            target,
        } = pair;
        let report = control::describe(target, name).await?;
        if self.has_begun(&report) {
            return refuse("an earlier promotion was interrupted");
        }

        let is_taken = |topic: &str| is_in(wave, topic) && report.phase_of(topic) != Phase::CutOver;
        let still = look(source, &report, &is_taken).await?;
        *found = audit(pair, &report, wave, Depth::None, say).await?;
        self.check(found, Kind::Pending)?;

        let mut topics = topics::of_source(source, &report).await?;
        acls::follow(source, target, name, &report, &topics).await?;
        topics.retain(|topic, _| is_taken(topic.as_str()));
        if let Some(problem) = topics::follow(source, target, name, &report, &topics)
            .await?
            .pop()
        {
            return refuse(problem);
        }

        // A queue whose workers have not started yet needs its settings too.
        let mut ids = Vec::from_iter(still.groups.offsets.keys().cloned());
        let known = groups::read(target, &report).await?.queues;
        ids.extend(&still.groups.queues - &known);
        let refused_settings = groups::follow_settings(source, target, &ids).await?;

        target.runtime().sleep(terms.quiet).await;
        check_unchanged(&still, &look(source, &report, &is_taken).await?)?;
        let latest = control::describe(target, name).await?;

        // From here on, coordinators refuse the older offsets that a broker may still be copying.
        enter(target, name, wave, Phase::Promoting).await?;
        let copied = groups::ranges(&report.only(is_taken), |reported| Some(reported.committed));
        groups::write(
            target,
            &still.groups,
            &copied,
            Commit::All,
            &mut Written::new(),
        )
        .await?;

        // This audit reads back what the steps above have written.
        *found = audit(pair, &latest, wave, Depth::SmallTables, say).await?;

        for sentence in refused_settings {
            found.add(Kind::Note, sentence);
        }
        self.check(found, Kind::Note)?;
        check_unchanged(&still, &look(source, &report, &is_taken).await?)?;
        Ok(still)
    }

    fn check(&self, audit: &Audit, harmless: Kind) -> Result<()> {
        audit
            .obstacle(self.terms.accepted, harmless)
            .map_or(Ok(()), refuse)
    }
}

async fn look(
    source: &Client,
    report: &MirrorReport,
    is_taken: &(dyn Fn(&str) -> bool + Sync),
) -> Result<Look> {
    let mut topics = topics::of_source(source, report).await?;
    topics.retain(|topic, _| is_taken(topic.as_str()));

    let groups = groups::read(source, &report.only(is_taken)).await?;
    if let Some(failure) = groups.failures.first() {
        return refuse(failure);
    }
    let ends = ends(source, &topics, Isolation::ReadUncommitted).await?;
    Ok(Look { ends, groups })
}

fn check_unchanged(before: &Look, after: &Look) -> Result<()> {
    match first_change(&before.ends, &after.ends) {
        Some(partition) => refuse(format!("{partition} still gets writes at the source")),
        None if before.ends != after.ends || before.groups.offsets != after.groups.offsets => {
            refuse("groups or topics still change at the source")
        }
        None => Ok(()),
    }
}

fn first_change<'a>(before: &Ends, after: &'a Ends) -> Option<&'a TopicPartition> {
    after
        .keys()
        .find(|partition| before.get(*partition) != after.get(*partition))
}

/// Without `still`, an earlier command has made the cut-over.
fn late_changes(report: &MirrorReport, still: Option<&Look>, after: &Look) -> Vec<String> {
    let copied = groups::ranges(report, |reported| Some(reported.copied_end()));

    let mut late = Vec::new();
    for (partition, end) in &after.ends {
        let cut = copied.get(partition).map_or(Offset::ZERO, |copy| copy.end);
        if *end > cut {
            late.push(format!(
                "{partition}: offsets {cut} to {} are only in the source",
                end.plus(-1)
            ));
        }
    }

    for (group, offsets) in &after.groups.offsets {
        if still.is_some_and(|still| still.groups.offsets.get(group) != Some(offsets)) {
            late.push(format!("group {group} has committed again at the source"));
        }
    }
    late
}
