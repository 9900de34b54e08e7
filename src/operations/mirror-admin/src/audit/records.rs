//! Audits the records: each offset of the source is in the copy, or in a finding.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use milena_mirror_requests::Result;
use milena_mirror_requests::topics::Topics;
use milena_mirror_rules::{CopyError, PartitionReport, Phase};
use milena_types::{Isolation, Offset, TopicName, TopicPartition};

use super::content::{self, Job};
use super::{Audit, Depth, Kind, Scope, is_in};
use crate::batches::has_batches;
use crate::pair::{Say, ends, starts};

/// What [`Depth::SmallTables`] reads at most.
const SAMPLE_OFFSETS_MAX: i64 = 200_000;
const SAMPLE_PARTITIONS_MAX: usize = 100;

pub(super) async fn check(
    scope: &Scope<'_>,
    compacted: &BTreeSet<TopicName>,
    depth: Depth,
    say: Say<'_>,
    audit: &mut Audit,
) -> Result<()> {
    let source = scope.pair.source;
    let topics = with_copies(scope, audit);
    let starts = starts(source, &topics).await?;
    let all_ends = ends(source, &topics, Isolation::ReadUncommitted).await?;
    let stable = ends(source, &topics, Isolation::ReadCommitted).await?;

    let has_read_only = scope
        .topics
        .keys()
        .any(|topic| !scope.is_cut_over(topic.as_str()));
    let mut jobs = Vec::new();
    let mut differences = BTreeMap::new();
    for (partition, end) in all_ends {
        let topic = partition.topic.as_str();

        // An old loss must not make the user accept all new ones. It still fails `verify`.
        let is_earlier_wave = scope.is_cut_over(topic) && has_read_only && depth != Depth::All;
        let reported = match scope.report.topics[topic]
            .partitions
            .get(partition.partition.get() as usize)
        {
            Some(Some(reported)) => reported,
            // The part without a source has named it.
            Some(None) => continue,
            None => {
                let kind = if is_earlier_wave {
                    Kind::Note
                } else if scope.is_cut_over(topic) {
                    Kind::Loss
                } else {
                    Kind::Stuck
                };
                audit.add(kind, format!("{partition} has no copy"));
                continue;
            }
        };
        audit.covered.partitions += 1;

        let head = check_head(scope, &partition, reported, starts[&partition]..end).await?;
        let tail = check_tail(
            scope.report.phase_of(topic),
            reported,
            stable[&partition]..end,
        );
        for (kind, text) in head.into_iter().chain(tail) {
            let kind = if is_earlier_wave { Kind::Note } else { kind };
            audit.add(kind, format!("{partition}: {text}"));
            if kind.is_difference() {
                differences.insert(partition.clone(), text);
            }
        }

        jobs.push(Job {
            pair: scope.pair,
            is_compacted: compacted.contains(&partition.topic),
            copied: Offset(reported.start)..Offset(reported.copied_end()),
            partition,
        });
    }

    let jobs = chosen(scope, jobs, depth);
    for mut compared in content::compare(scope.pair, &jobs, say).await? {
        match &compared.difference {
            Some(text) => audit.add(Kind::Loss, format!("{}: {text}", compared.partition)),
            None => compared.difference = differences.remove(&compared.partition),
        }
        audit.partitions.push(compared);
    }
    Ok(())
}

/// The topics of the source that have their copy. All other topics and copies get a finding.
fn with_copies(scope: &Scope<'_>, audit: &mut Audit) -> Topics {
    let copies = &scope.report.topics;

    // The source of an earlier wave may be retired already.
    let kind_for = |topic: &str| match scope.report.mirror.phase {
        Phase::CutOver => Kind::Stuck,
        _ => scope.unless_cut_over(topic, Kind::Stuck),
    };
    for name in copies.keys() {
        if is_in(scope.wave, name) && !scope.topics.contains_key(name.as_str()) {
            audit.add(kind_for(name), format!("the source has no topic {name}"));
        }
    }

    let mut topics = Topics::new();
    for (name, topic) in &scope.topics {
        let kind = kind_for(name.as_str());
        match copies.get(name.as_str()) {
            None => audit.add(kind, format!("topic {name} has no copy")),
            // A forgotten producer creates a retired topic again.
            Some(copy) if !copy.origin.has_source(topic.id) && scope.is_cut_over(name.as_str()) => {
                audit.add(
                    Kind::Loss,
                    format!(
                        "topic {name} was created again at the source, and its records \
                         are only there"
                    ),
                )
            }
            Some(copy) if !copy.origin.has_source(topic.id) => {
                audit.add(kind, format!("{name}: {}", CopyError::Recreated))
            }
            Some(copy) => {
                // A broker with old metadata may not know all partitions.
                if copy.partitions.len() > topic.partitions.len() {
                    let kind = scope.unless_cut_over(name.as_str(), Kind::Stuck);
                    audit.add(
                        kind,
                        format!("topic {name} has more partitions here than at the source"),
                    );
                }
                topics.insert(name.clone(), topic.clone());
            }
        }
    }
    topics
}

/// Finds the records of the source before the start of the copy.
async fn check_head(
    scope: &Scope<'_>,
    partition: &TopicPartition,
    reported: &PartitionReport,
    there: Range<Offset>,
) -> Result<Option<(Kind, String)>> {
    // What a topic deletes after its cut-over is no loss of the mirror.
    let at_cut = reported.state.cut.as_ref().and_then(|cut| cut.start);
    for (kind, start) in [
        (Kind::Loss, at_cut.unwrap_or(reported.start)),
        (Kind::Note, reported.start),
    ] {
        let missing = there.start..there.end.min(Offset(start));
        if has_batches(scope.pair.source, partition, missing.clone()).await? {
            let text = format!("{}: the copy has deleted them", only_in_source(missing));
            return Ok(Some((kind, text)));
        }
    }
    Ok(None)
}

/// Finds the records after its end. `unstable` goes from the source's last stable offset to its end.
fn check_tail(
    phase: Phase,
    reported: &PartitionReport,
    unstable: Range<Offset>,
) -> Option<(Kind, String)> {
    let copied = Offset(reported.copied_end());
    let end = unstable.end;
    let is_cut = reported.state.cut.is_some();

    if end < copied {
        let kind = if is_cut { Kind::Loss } else { Kind::Stuck };
        return Some((kind, CopyError::Truncated(end.get()).to_string()));
    }
    if is_cut {
        return (copied < end).then(|| (Kind::Loss, only_in_source(copied..end)));
    }

    // The reason of a stop has its cure.
    if let Some(stop) = reported
        .progress
        .error
        .as_ref()
        .filter(|error| error.is_stop())
    {
        return Some((Kind::Stuck, stop.to_string()));
    }

    if copied < end {
        let follows = phase == Phase::Following && reported.progress.error.is_none();
        let kind = if follows { Kind::Behind } else { Kind::Stuck };
        Some((
            kind,
            format!("offsets {copied} to {} are not copied yet", end.plus(-1)),
        ))
    } else if !unstable.is_empty() {
        Some((
            Kind::Behind,
            "the source has an open transaction".to_owned(),
        ))
    } else if !reported.progress.is_checked {
        Some((
            Kind::Behind,
            "its leader has not heard from the source yet".to_owned(),
        ))
    } else {
        None
    }
}

fn only_in_source(offsets: Range<Offset>) -> String {
    format!(
        "offsets {} to {} are only in the source",
        offsets.start,
        offsets.end.plus(-1)
    )
}

fn chosen<'a>(scope: &Scope<'_>, mut jobs: Vec<Job<'a>>, depth: Depth) -> Vec<Job<'a>> {
    match depth {
        Depth::All => {}
        Depth::None => jobs.clear(),
        Depth::SmallTables => {
            let size = |job: &Job<'_>| job.copied.end.get() - job.copied.start.get();
            jobs.retain(|job| {
                job.is_compacted
                    && size(job) > 0
                    && !scope.is_cut_over(job.partition.topic.as_str())
            });
            jobs.sort_by_key(size);
            jobs.truncate(SAMPLE_PARTITIONS_MAX);

            let mut left = SAMPLE_OFFSETS_MAX;
            jobs.retain(|job| {
                left = left.saturating_sub(size(job));
                left >= 0
            });
        }
    }
    jobs
}
