//! Finds what would keep a restore from giving the user readable records. This changes nothing.

use std::collections::BTreeMap;

use milena_client::{Client, Operation};
use milena_mirror_rules::patterns::listed;
use milena_wire::messages::describe_cluster_request::DescribeClusterRequest;
use milena_wire::messages::describe_log_dirs_request::DescribeLogDirsRequest;

use super::plan::{Plan, PlannedTopic, Purpose, Request};
use super::schemas;
use super::survey::{Depth, LogSurvey, Survey};
use crate::archive::Archive;
use crate::error::{Error, Result, refuse};
use crate::format::{ChangeKind, SavedTopic, pack_keys};

/// A record that expires within this time, or a tenth of its retention, counts as expired.
const EXPIRY_MARGIN_MS: i64 = 3_600_000;

pub(super) async fn check_permissions(target: &Client) -> Result<()> {
    let request = DescribeClusterRequest {
        include_cluster_authorized_operations: true,
        ..Default::default()
    };
    let response = target.any_connection().await?.call(&request).await?;
    if response.cluster_authorized_operations & (1 << Operation::Alter.code()) == 0 {
        return refuse("a restore needs Alter on the cluster: log in as a super user");
    }
    Ok(())
}

/// Gives `plan` its survey.
pub(super) async fn check_records(
    target: &Client,
    archive: &Archive,
    request: &Request,
    plan: &mut Plan,
) -> Result<()> {
    let now_ms = target.runtime().clock.wall().get();
    let mut logs = BTreeMap::new();
    for PlannedTopic { saved, .. } in plan.topics.values() {
        let kept_ms = saved.settings.retention("retention.ms");
        let limit_ms = kept_ms.map(|kept_ms| now_ms - kept_ms + EXPIRY_MARGIN_MS.min(kept_ms / 10));
        logs.extend(
            saved
                .logs
                .iter()
                .map(|log| (log.id, LogSurvey::new(log, limit_ms))),
        );
    }

    let depth = Depth {
        reads_all: request.skips_damage || request.purpose == Purpose::DryRun,
        finds_schemas: !plan.other_registries.is_empty() && !request.skips_schemas,
    };
    plan.survey = Survey::take(archive, pack_keys(plan.id.series, &plan.runs), logs, depth).await?;

    check_gaps(request, plan)?;
    check_retention(request, plan, now_ms)?;
    if depth.finds_schemas {
        schemas::check(target, archive, plan).await?;
    }
    Ok(())
}

fn check_gaps(request: &Request, plan: &mut Plan) -> Result<()> {
    for (name, topic) in &plan.topics {
        for (index, log) in topic.saved.logs.iter().enumerate() {
            for gap in &plan.survey.logs[&log.id].gaps {
                plan.lost.push(format!(
                    "offsets {} to {} of {name}-{index}",
                    gap.offsets.start,
                    gap.offsets.end - 1
                ));
                for first in &gap.aborted {
                    plan.lost.push(format!(
                        "the transaction at offset {first} of {name}-{index}, up to the gap"
                    ));
                }
            }
        }
    }

    let damage = Vec::from_iter(plan.survey.damage.iter().map(Error::to_string));
    if plan.lost.is_empty() {
        plan.warnings.extend(
            damage
                .iter()
                .map(|damage| format!("{damage}, but is not needed")),
        );
    } else if request.skips_damage {
        plan.warnings.extend(damage);
        plan.state.has_whole_transactions = false;
    } else {
        let reason = format!(
            "the backup lacks {} ({}); --skip-damage restores the rest",
            listed(&plan.lost),
            listed(&damage)
        );
        return Err(Error::Gap {
            reason,
            damage: plan.survey.damage.clone(),
        });
    }
    Ok(())
}

/// Records keep their timestamps, so they have aged in the backup. Any topic has some that have expired
/// and wait for the rest of their segment, so a smaller loss passes if the live topic faced about the same.
fn check_retention(request: &Request, plan: &mut Plan, now_ms: i64) -> Result<()> {
    const CURE: &str = "--set retention.ms=-1 --set retention.bytes=-1 keeps them";

    let mut obstacles = Vec::new();
    for (name, PlannedTopic { old_name, saved }) in &plan.topics {
        let expired = expired_offsets(saved, &plan.survey);
        let all = saved.offsets();
        if expired == 0 {
            continue;
        }

        let was_lowered = plan
            .history
            .iter()
            .any(|change| change.topic == *old_name && change.kind == ChangeKind::RetentionLowered);
        let loss = format!("{expired} of {all} offsets of {name}");
        let has_aged = saved
            .settings
            .retention("retention.ms")
            .is_some_and(|kept_ms| now_ms - plan.id.time_ms > kept_ms / 10);
        if (expired > all / 2 || was_lowered || has_aged) && !request.lets_expire {
            obstacles.push(loss);
        } else {
            plan.warnings.push(format!(
                "after a restore, retention may delete {loss}; {CURE}"
            ));
        }
    }

    if obstacles.is_empty() {
        return Ok(());
    }
    refuse(format!(
        "retention would delete {}: {CURE}, and --let-expire does not",
        listed(&obstacles)
    ))
}

fn expired_offsets(topic: &SavedTopic, survey: &Survey) -> i64 {
    let kept_bytes = topic
        .settings
        .retention("retention.bytes")
        .unwrap_or(i64::MAX);
    let segment_bytes = topic.settings.number("segment.bytes").unwrap_or(0);

    let mut expired: i64 = 0;
    for log in &topic.logs {
        let found = &survey.logs[&log.id];
        let excess = found.bytes as i64 - kept_bytes;
        let share = if excess > segment_bytes {
            excess as f64 / found.bytes as f64
        } else {
            0.0
        };
        let by_size = (share * (log.end - log.start) as f64) as i64;
        expired = expired.saturating_add(found.expired.max(by_size));
    }
    expired
}

/// Fails if the disks cannot take the topics that neither compaction nor tiering makes smaller.
pub(super) async fn check_space(target: &Client, plan: &Plan) -> Result<()> {
    let mut needed: u64 = 0;
    for PlannedTopic { saved, .. } in plan.topics.values() {
        let is_tiered = saved
            .settings
            .get("remote.storage.enable")
            .is_some_and(|value| value == "true");
        if !is_tiered && !saved.settings.has_policy("compact") {
            let bytes: u64 = saved
                .logs
                .iter()
                .map(|log| plan.survey.logs[&log.id].bytes)
                .sum();
            needed += bytes * u64::from(saved.replication_factor.unsigned_abs());
        }
    }

    let request = DescribeLogDirsRequest {
        topics: Some(Vec::new()),
        ..Default::default()
    };
    let mut free: u64 = 0;
    for broker in target.describe_cluster().await?.brokers.into_keys() {
        for directory in target
            .connection(broker)
            .await?
            .call(&request)
            .await?
            .results
        {
            // -1: the broker cannot tell.
            free = free.saturating_add(u64::try_from(directory.usable_bytes).unwrap_or(u64::MAX));
        }
        if free >= needed {
            return Ok(());
        }
    }
    refuse(format!(
        "the replicas need {} MB, and the brokers have {} MB free; see --replication-factor and --exclude",
        needed / 1_000_000,
        free / 1_000_000
    ))
}
