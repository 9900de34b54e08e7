//! Ends a mirror, so that its topics take writes: as planned, or at once.

use std::time::Duration;

use milena_client::Client;
use milena_mirror::{MirrorReport, PartitionReport, Phase};
use milena_mirror_client::groups::{Commit, Groups, Ranges};
use milena_mirror_client::{Error, Result, acls, control, groups, topics};
use milena_runtime::BoxFuture;
use milena_types::{Isolation, Offset, TopicPartition};

use crate::pair::{Ends, Pair, Retry, Say, ends, refuse, starts};

/// How long the partitions may take to open. Their leaders go on without the command.
const OPENING_TIMEOUT: Duration = Duration::from_secs(60);

/// What a promotion waits for.
#[derive(Clone, Copy, Debug)]
pub struct Patience {
    /// How long the source must stand still.
    pub quiet: Duration,
    /// When to give up.
    pub timeout: Duration,
    /// Whether groups may have members at the source, or keep their own offsets on the target.
    pub allows_active_groups: bool,
}

/// A complete cut-over.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The mirror, with the cut of each partition.
    pub report: MirrorReport,
    /// What has changed at the source after it seemed to stand still.
    pub late: Vec<String>,
    /// The groups and topics that did not follow the source, and why.
    pub notes: Vec<String>,
}

/// The source at one moment.
#[derive(PartialEq, Eq)]
struct Look {
    ends: Ends,
    groups: Groups,
}

/// Waits until the source stands still and is copied, cuts over, and looks at the source again.
pub fn promote<'a>(
    pair: Pair<'a>,
    patience: Patience,
    say: Say<'a>,
) -> BoxFuture<'a, Result<Outcome>> {
    Box::pin(async move {
        let Pair {
            name,
            source,
            target,
        } = pair;
        let mut notes = Vec::new();
        let still = match control::describe(target, name).await?.mirror.phase {
            Phase::Following | Phase::Promoting => {
                Some(until_prepared(pair, patience, say, &mut notes).await?)
            }
            Phase::CutOver => None,
            other => {
                return refuse(format!(
                    "mirror {name} is {}, and cannot catch up",
                    other.name()
                ));
            }
        };
        let report = open(target, name, say).await?;

        target.runtime().sleep(patience.quiet).await;
        let after = look(source, &report).await.map_err(|error| {
            Error::Refused(format!(
                "the topics take writes, but late writes to the source are not ruled out: {error}"
            ))
        })?;
        let late = late_changes(&report, still.as_ref(), &after);
        Ok(Outcome {
            report,
            late,
            notes,
        })
    })
}

/// Cuts over without the source.
pub fn failover<'a>(
    target: &'a Client,
    name: &'a str,
    say: Say<'a>,
) -> BoxFuture<'a, Result<Outcome>> {
    Box::pin(async move {
        // The brokers forget these problems with the next phase.
        let before = control::describe(target, name).await?;
        let mut notes = before.problems;
        if before.mirror.phase == Phase::Restoring {
            notes.push("the restore was unfinished: records and groups may be missing".to_owned());
        }

        if before.mirror.phase != Phase::CutOver {
            control::enter(target, name, Phase::Promoting).await?;

            // Since the groups got their offsets, a copy may have moved its start, or lost its end
            // in an unclean election. An offset outside of the log would reset its consumer.
            let report = control::describe(target, name).await?;
            let own = groups::read(target, &report).await?;
            let logs = groups::ranges(&report, |led| Some(led.end));
            groups::write(target, &own, &logs, Commit::All).await?;
            notes.extend(own.failures);
        }

        let report = open(target, name, say).await?;
        Ok(Outcome {
            report,
            late: Vec::new(),
            notes,
        })
    })
}

async fn open(target: &Client, name: &str, say: Say<'_>) -> Result<MirrorReport> {
    control::enter(target, name, Phase::CutOver).await?;
    Retry::new(target.runtime(), OPENING_TIMEOUT, say)
        .until(target, name, &first_closed)
        .await
}

/// The first partition whose cut-over is not complete.
pub(crate) fn first_closed(report: &MirrorReport) -> Option<String> {
    let mut partitions = report.partitions().into_iter();
    let (topic, index, _) =
        partitions.find(|(_, _, led)| !led.is_some_and(PartitionReport::is_writable))?;
    Some(format!(
        "{topic}-{index} takes no writes yet; it needs a leader and enough in-sync replicas"
    ))
}

async fn until_prepared(
    pair: Pair<'_>,
    patience: Patience,
    say: Say<'_>,
    notes: &mut Vec<String>,
) -> Result<Look> {
    let Pair { name, target, .. } = pair;
    let mut retry = Retry::new(target.runtime(), patience.timeout, say);
    loop {
        let error = match prepare(pair, patience, notes).await {
            Ok(still) => return Ok(still),
            Err(error) => error,
        };

        // Groups and new topics must follow again, also if this was the last attempt.
        if control::describe(target, name).await?.mirror.phase == Phase::Promoting {
            control::enter(target, name, Phase::Following).await?;
        }
        if let Err(error) = retry.after(error).await {
            return refuse(format!(
                "mirror {name} was not promoted, and goes on: {error}"
            ));
        }
    }
}

/// Everything before the cut-over, all of which can be taken back.
async fn prepare(pair: Pair<'_>, patience: Patience, notes: &mut Vec<String>) -> Result<Look> {
    let Pair {
        name,
        source,
        target,
    } = pair;
    let report = control::describe(target, name).await?;
    let still = look(source, &report).await?;
    check_copied(&report, &still.ends)?;
    if let Some(group) = still.groups.active.first()
        && !patience.allows_active_groups
    {
        return refuse(format!("group {group} still has members at the source"));
    }

    let topics = topics::of_source(source, &report).await?;
    let stable = ends(source, &topics, Isolation::ReadCommitted).await?;
    if let Some(partition) = first_change(&still.ends, &stable) {
        return refuse(format!(
            "{partition} has an open transaction or new records at the source"
        ));
    }

    target.runtime().sleep(patience.quiet).await;
    check_unchanged(&still, &look(source, &report).await?)?;
    let report = control::describe(target, name).await?;
    check_copied(&report, &still.ends)?;

    let copied = groups::ranges(&report, |led| Some(led.committed));
    check_unread_kept(&still.groups, &starts(source, &topics).await?, &copied)?;

    acls::follow(source, target, name, &report, &topics).await?;
    if let Some(problem) = topics::follow(source, target, name, &report, &topics)
        .await?
        .pop()
    {
        return refuse(problem);
    }

    // From here on, coordinators refuse the older offsets that a broker may still be copying.
    control::enter(target, name, Phase::Promoting).await?;
    let kept = groups::write(target, &still.groups, &copied, Commit::All).await?;
    if let Some(problem) = kept.first()
        && !patience.allows_active_groups
    {
        return refuse(problem);
    }
    check_unchanged(&still, &look(source, &report).await?)?;

    notes.extend(kept);
    for group in &still.groups.shared {
        notes.push(format!("the progress of share group {group} is not copied"));
    }
    Ok(still)
}

async fn look(source: &Client, report: &MirrorReport) -> Result<Look> {
    let topics = topics::of_source(source, report).await?;
    let groups = groups::read(source, report).await?;
    if let Some(failure) = groups.failures.first() {
        return refuse(failure);
    }
    let ends = ends(source, &topics, Isolation::ReadUncommitted).await?;
    Ok(Look { ends, groups })
}

fn check_copied(report: &MirrorReport, source: &Ends) -> Result<()> {
    for (topic, index, led) in report.partitions() {
        let Some(led) = led else {
            return refuse(format!("no leader of {topic}-{index} answers"));
        };
        if let Some(trouble) = &led.progress.trouble {
            return refuse(format!("{topic}-{index}: {trouble}"));
        }
        if !led.progress.is_checked {
            return refuse(format!("{topic}-{index} has not heard from its source yet"));
        }
    }

    let copied = groups::ranges(report, |led| Some(led.committed));
    for (partition, end) in source {
        match copied.get(partition) {
            Some(copy) if copy.end == *end => {}
            Some(copy) => {
                return refuse(format!(
                    "{partition} ends at {end} in the source, and at {} here",
                    copy.end
                ));
            }
            None => return refuse(format!("{partition} has no copy yet")),
        }
    }

    // A broker with old metadata may not know all partitions.
    match copied
        .keys()
        .find(|partition| !source.contains_key(*partition))
    {
        Some(partition) => refuse(format!("the source does not list {partition}")),
        None => Ok(()),
    }
}

/// The retention of a copy may have deleted records that a group could still read at the source.
fn check_unread_kept(groups: &Groups, source_starts: &Ends, copied: &Ranges) -> Result<()> {
    for (group, offsets) in &groups.offsets {
        for (partition, committed) in offsets {
            if let Some(start) = source_starts.get(partition)
                && let Some(copy) = copied.get(partition)
                && committed.offset.max(*start) < copy.start
            {
                return refuse(format!(
                    "group {group} has not read {partition} up to offset {}, where the copy starts",
                    copy.start
                ));
            }
        }
    }
    Ok(())
}

fn check_unchanged(before: &Look, after: &Look) -> Result<()> {
    match first_change(&before.ends, &after.ends) {
        Some(partition) => refuse(format!("{partition} still gets writes at the source")),
        None if before != after => refuse("groups or topics still change at the source"),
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
    let copied = groups::ranges(report, |led| Some(led.copied_end()));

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
