//! Audits groups and queues, and what ties a wave to the topics that stay.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::{Client, TransactionFilter};
use milena_mirror_requests::groups::{self, Groups, Ranges};
use milena_mirror_requests::{Error, Result};
use milena_mirror_rules::offsets::{Facts, Verdict, decide};
use milena_mirror_rules::patterns::listed;
use milena_mirror_rules::{MirrorReport, Phase, Selection};
use milena_types::TopicPartition;

use super::{Audit, Kind, Scope, Wave, is_in};

/// Returns the selected groups that read topics which are still copies.
pub(super) async fn check(scope: &Scope<'_>, audit: &mut Audit) -> Result<Vec<String>> {
    let options = &scope.report.mirror.options;
    let selection = Selection::of(options).map_err(Error::Refused)?;
    let wave = scope.report.only(|topic| is_in(scope.wave, topic));
    let copied = groups::ranges(&wave, |reported| Some(reported.copied_end()));

    // The target comes first: otherwise the mirror's own commits would seem to be ahead.
    let here = groups::read(scope.pair.target, &wave).await?;
    let there = groups::read(scope.pair.source, &scope.report.with_all_groups()).await?;
    for failure in there.failures.iter().chain(&here.failures) {
        audit.add(Kind::Stuck, failure);
    }

    let mut selected = Vec::new();
    let mut left_out = Vec::new();
    let mut matches_any = false;
    for (id, offsets) in &there.offsets {
        let is_selected = selection.has_group(id).map_err(Error::Refused)?;
        matches_any |= is_selected;
        if !offsets
            .keys()
            .any(|partition| copied.contains_key(partition))
        {
            continue;
        }

        if is_selected {
            check_group(scope, id, &there, &here, &copied, audit);
            check_split(
                scope.report,
                scope.wave,
                &format!("group {id} reads"),
                offsets.keys(),
                audit,
            );
            selected.push(id.clone());
        } else {
            left_out.push(id.clone());
        }
    }

    if !left_out.is_empty() {
        // A pattern that leaves out every group was probably mistyped.
        let is_meant =
            matches_any || options.groups.is_empty() || wave.read_only().topics.is_empty();
        let kind = if is_meant { Kind::Note } else { Kind::Loss };
        audit.add(
            kind,
            format!(
                "--groups leaves out these readers of the topics: {}",
                listed(&left_out)
            ),
        );
    }

    for (id, offsets) in &here.offsets {
        for partition in offsets.keys() {
            let is_at_source = there
                .offsets
                .get(id)
                .is_some_and(|offsets| offsets.contains_key(partition));
            if !is_at_source && !scope.is_cut_over(partition.topic.as_str()) {
                audit.add(
                    Kind::Note,
                    format!(
                        "group {id} has offsets in {} that the source does not have",
                        partition.topic
                    ),
                );
            }
        }
    }

    check_settings(scope, &selected, audit).await?;
    let mut queues = selected.clone();
    queues.retain(|id| there.queues.contains(id));
    audit.covered.queues = queues.len();
    audit.covered.groups = selected.len() - queues.len();
    check_queues(scope, &queues, &copied, audit).await?;
    if scope.wave.is_some() {
        check_transactions(
            Some(scope.pair.source),
            scope.pair.target,
            scope.report,
            scope.wave,
            audit,
        )
        .await?;
    }

    selected.retain(|id| {
        there.offsets[id]
            .keys()
            .any(|partition| !scope.is_cut_over(partition.topic.as_str()))
    });
    Ok(selected)
}

fn check_group(
    scope: &Scope<'_>,
    id: &String,
    there: &Groups,
    here: &Groups,
    copied: &Ranges,
    audit: &mut Audit,
) {
    for (partition, original) in &there.offsets[id] {
        let Some(range) = copied.get(partition) else {
            continue;
        };
        let own = here
            .offsets
            .get(id)
            .and_then(|offsets| offsets.get(partition))
            .map(|own| own.offset);
        let shown = own.map_or("none".to_owned(), |offset| offset.to_string());
        let offsets = format!(
            "group {id} has offset {} in {partition} at the source, and {shown} here",
            original.offset
        );

        if scope.is_cut_over(partition.topic.as_str()) {
            if own < Some(original.offset) {
                audit.add(Kind::Note, offsets);
            }
            continue;
        }

        if there.with_members.contains(id) {
            audit.add(
                Kind::InUse,
                format!("group {id} still has members at the source"),
            );
        }
        let has_members_here = here.with_members.contains(id);
        if has_members_here {
            audit.add(Kind::InUse, format!("group {id} has members here"));
        }

        let facts = Facts {
            there: Some(original.offset),
            here: own,
            is_mirrored: false,
            copied: range.clone(),
        };
        match decide(facts) {
            _ if own == Some(original.offset) => {}
            Verdict::Set(wanted) if own == Some(wanted) => audit.add(Kind::Note, offsets),
            Verdict::Set(_) if !has_members_here => audit.add(Kind::Pending, offsets),
            // Without an epoch this may be the mirror's own commit, from before a rewind at the source.
            Verdict::Ahead
                if !has_members_here && here.offsets[id][partition].leader_epoch.get() < 0 =>
            {
                audit.add(
                    Kind::Loss,
                    format!("{offsets}; if it has not read that far here, delete the group here"),
                )
            }
            _ => audit.add(Kind::InUse, offsets),
        }
    }
}

async fn check_settings(scope: &Scope<'_>, ids: &[String], audit: &mut Audit) -> Result<()> {
    let mut unreadable = Vec::new();
    for (id, missing) in groups::missing_settings(scope.pair.source, scope.pair.target, ids).await?
    {
        let Some(missing) = missing else {
            unreadable.push(id);
            continue;
        };
        for (key, value) in missing {
            audit.add(
                Kind::Note,
                format!("group {id} has {key}={value} only at the source"),
            );
        }
    }

    if !unreadable.is_empty() {
        audit.add(
            Kind::Note,
            format!(
                "the login may not read the settings of these groups: {}",
                listed(&unreadable)
            ),
        );
    }
    Ok(())
}

/// No request tells which records a queue has finished beyond its start.
async fn check_queues(
    scope: &Scope<'_>,
    ids: &[String],
    copied: &Ranges,
    audit: &mut Audit,
) -> Result<()> {
    for (id, offsets) in scope.pair.source.share_offsets(ids).await? {
        for (partition, offset) in offsets? {
            let (Some(start), Some(range)) = (offset.start, copied.get(&partition)) else {
                continue;
            };
            let after_start = u64::try_from(range.end.get() - start.get()).unwrap_or(0);
            let repeated = after_start.saturating_sub(offset.lag.unwrap_or(0));
            if repeated > 0 && offset.lag != Some(0) && !scope.is_cut_over(partition.topic.as_str())
            {
                audit.add(
                    Kind::Note,
                    format!(
                        "queue {id} gets up to {repeated} finished records of {partition} again"
                    ),
                );
            }
        }
    }
    Ok(())
}

/// What a failover tears apart, as far as the target alone can tell.
pub(crate) async fn check_failover(
    target: &Client,
    report: &MirrorReport,
    wave: Wave<'_>,
    audit: &mut Audit,
) -> Result<()> {
    for (id, offsets) in groups::read(target, report).await?.offsets {
        check_split(
            report,
            wave,
            &format!("group {id} reads"),
            offsets.keys(),
            audit,
        );
    }
    check_transactions(None, target, report, wave, audit).await
}

/// A coordinator knows only the partitions of an open transaction. The copies know all producers
/// that have not expired.
async fn check_transactions(
    source: Option<&Client>,
    target: &Client,
    report: &MirrorReport,
    wave: Wave<'_>,
    audit: &mut Audit,
) -> Result<()> {
    let copies = groups::ranges(&report.read_only(), |reported| Some(reported.end));
    let copies = BTreeSet::from_iter(copies.into_keys());
    let mut written = BTreeMap::<_, Vec<_>>::new();
    for (partition, producers) in target.describe_producers(&copies).await? {
        for producer in producers {
            if let Some(start) = producer.transaction_start
                && source.is_none()
                && is_in(wave, partition.topic.as_str())
            {
                audit.add(
                    Kind::Loss,
                    format!(
                        "{partition}: the transaction from offset {start} is open, so a \
                         failover aborts it"
                    ),
                );
            }
            if producer.coordinator_epoch >= 0 || producer.transaction_start.is_some() {
                written
                    .entry(producer.id)
                    .or_default()
                    .push(partition.clone());
            }
        }
    }
    if written.is_empty() {
        return Ok(());
    }

    // The names need Kafka 3.0 and a permission. Without them the number must do.
    let known = match source {
        Some(source) => source
            .list_transactions(&TransactionFilter::default())
            .await
            .unwrap_or_default(),
        None => Vec::new(),
    };
    let names = BTreeMap::from_iter(
        known
            .into_iter()
            .map(|listed| (listed.producer_id, listed.id)),
    );
    for (id, partitions) in written {
        let name = names.get(&id).cloned().unwrap_or_else(|| id.to_string());
        check_split(
            report,
            wave,
            &format!("transactional producer {name} writes"),
            partitions.iter(),
            audit,
        );
    }
    Ok(())
}

fn check_split<'a>(
    report: &MirrorReport,
    wave: Wave<'_>,
    who: &str,
    partitions: impl Iterator<Item = &'a TopicPartition>,
    audit: &mut Audit,
) {
    let mut topics = BTreeSet::from_iter(partitions.map(|partition| partition.topic.to_string()));
    topics.retain(|topic| report.phase_of(topic) != Phase::CutOver);

    let (moving, staying): (Vec<_>, Vec<_>) =
        topics.into_iter().partition(|topic| is_in(wave, topic));
    if !moving.is_empty() && !staying.is_empty() {
        audit.add(
            Kind::Split,
            format!(
                "{who} {} in this wave, and {} outside of it",
                listed(&moving),
                listed(&staying)
            ),
        );
    }
}
