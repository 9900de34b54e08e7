//! Brings a checkpoint back into a Milena.
//!
//! The topics begin as the read-only copies of a mirror, and end with its fail-over, which aborts the
//! open transactions and resets the producers. The mirror and the ends of its partitions are all the
//! state there is, so an interrupted restore goes on when it is repeated.
//!
//! # Rules
//!
//! 1. **Records go only into copies that this restore has created.** A topic that a client has created
//!    under the same name stops the restore, and keeps its records.
//! 2. **Losses are noted in the mirror before the first record is written.** An attempt after a crash
//!    may not meet the damage again, and would report a complete restore.
//! 3. **ACLs come before topics, and settings before records.** After a crash in between, nobody reads
//!    what was denied, and no shorter retention deletes what was restored.
//! 4. **Groups get their offsets only when every log is complete.** An offset is moved into its log, so
//!    a shorter log would move it back.
//! 5. **Topics take writes only after all of that, and get no saved record or offset from then on.** An
//!    attempt after the fail-over would otherwise reset groups that have gone on.
//! 6. **The mirror is deleted last.** Until then, a repeated restore knows its checkpoint and its topics.

mod groups;
mod obstacles;
mod patience;
mod plan;
mod records;
mod schemas;
mod sender;
mod surroundings;
mod survey;
mod topics;

use milena_client::Client;
use milena_mirror_requests::control;
use milena_mirror_requests::groups::ranges;
use milena_mirror_rules::protocol::Command;
use milena_mirror_rules::{Login, Mirror, MirrorReport, Options, Phase, Source};
use milena_probe::always;
use milena_runtime::BoxFuture;

use self::patience::patiently;
pub use self::plan::{Plan, PlannedTopic, Purpose, Request};
pub use self::records::Progress;
use self::topics::Protection;
use crate::archive::Archive;
use crate::error::{Result, refuse, unavailable};
use crate::settings::{self, Effect};
use crate::{logins, policies};

/// The list of losses must fit into one metadata record.
const NOTED_LOSSES_MAX: usize = 40;

/// Fails if the restore would overwrite anything, lose records, or be refused. This changes nothing.
pub fn prepare<'a>(
    target: &'a Client,
    archive: &'a Archive,
    request: &'a Request,
) -> BoxFuture<'a, Result<Plan>> {
    Box::pin(async move {
        let mut plan = Plan::make(target, archive, request).await?;
        obstacles::check_permissions(target).await?;
        surroundings::choose(target, request, &mut plan).await?;
        if needs_records(&plan) {
            patiently(target, &|| Box::pin(topics::validate(target, &plan))).await?;
            groups::check_idle(target, &plan).await?;
            settings::set(target, None, &plan.cluster_settings, Effect::Validate).await?;
            surroundings::set_group_settings(target, &plan, Effect::Validate).await?;
            Box::pin(obstacles::check_records(
                target, archive, request, &mut plan,
            ))
            .await?;
        }
        if plan.begun.is_none() && request.purpose != Purpose::Rehearsal {
            patiently(target, &|| Box::pin(obstacles::check_space(target, &plan))).await?;
        }
        recall_losses(&mut plan);
        Ok(plan)
    })
}

/// Carries out `plan`. Returns further warnings.
pub fn restore<'a>(
    target: &'a Client,
    archive: &'a Archive,
    plan: &'a Plan,
    progress: &'a (dyn Fn(Progress) + Sync),
) -> BoxFuture<'a, Result<Vec<String>>> {
    Box::pin(async move {
        let mut warnings = Vec::new();
        if needs_records(plan) {
            if plan.begun.is_none() {
                control::send(target, &plan.mirror, creation_of_mirror(plan)).await?;
            }
            if !plan.lost.is_empty() {
                control::send(target, &plan.mirror, note_of_losses(plan)).await?;
            }

            // A topic must not be readable before its denials are here.
            patiently(target, &|| {
                Box::pin(policies::create_acls(target, &plan.state.acls))
            })
            .await?;
            patiently(target, &|| {
                Box::pin(settings::set(
                    target,
                    None,
                    &plan.cluster_settings,
                    Effect::Apply,
                ))
            })
            .await?;
            let report = patiently(target, &|| Box::pin(create_topics(target, plan))).await?;
            for name in plan.topics.keys() {
                always!(
                    report.topics.contains_key(name.as_str()),
                    "rule 1: {name} is a copy of this restore"
                );
            }
            patiently(target, &|| {
                Box::pin(topics::configure(target, plan, Protection::Later))
            })
            .await?;

            warnings = Box::pin(records::fill(target, archive, plan, &report, progress)).await?;
            surroundings::set_group_settings(target, plan, Effect::Apply).await?;
            patiently(target, &|| Box::pin(commit_groups(target, plan))).await?;
            patiently(target, &|| {
                Box::pin(topics::configure(target, plan, Protection::Now))
            })
            .await?;
        }

        let outcome = milena_mirror_admin::failover(target, &plan.mirror, &|_| {}).await?;
        if let Some(shortfall) = first_shortfall(plan, &outcome.report) {
            return refuse(format!("the topics take writes, but {shortfall}"));
        }

        for login in &plan.state.logins {
            patiently(target, &|| Box::pin(logins::create(target, login))).await?;
        }

        // Quotas come last, or they would slow the restore down.
        patiently(target, &|| {
            Box::pin(policies::create_quotas(target, &plan.state.quotas))
        })
        .await?;
        control::send(target, &plan.mirror, Command::Delete).await?;
        Ok(warnings)
    })
}

fn needs_records(plan: &Plan) -> bool {
    let phase = plan.begun.as_ref().map(|report| report.mirror.phase);
    matches!(phase, None | Some(Phase::Restoring))
}

fn creation_of_mirror(plan: &Plan) -> Command {
    let mirror = Mirror {
        source: Source {
            servers: vec![plan.id.key()],
            cluster_id: format!("a backup of {}", plan.state.cluster_id),
        },
        options: Options::default(),
        phase: Phase::Restoring,
    };
    Command::Create(Box::new(mirror), Login::default())
}

/// The mirror keeps the losses beside the key of its checkpoint. A later attempt may not meet the
/// damage again, and must still name it.
fn note_of_losses(plan: &Plan) -> Command {
    let mut notes = vec![plan.id.key()];
    notes.extend(plan.lost.iter().take(NOTED_LOSSES_MAX).cloned());
    if plan.lost.len() > NOTED_LOSSES_MAX {
        notes.push("further offsets, which an earlier attempt has named".to_owned());
    }
    Command::Connect(notes, Login::default())
}

fn recall_losses(plan: &mut Plan) {
    for loss in plan
        .begun
        .iter()
        .flat_map(|report| report.mirror.source.servers.iter().skip(1))
    {
        if !plan.lost.contains(loss) {
            plan.lost.push(loss.clone());
        }
        plan.state.has_whole_transactions = false;
    }
}

async fn create_topics(target: &Client, plan: &Plan) -> Result<MirrorReport> {
    let report = describe(target, plan).await?;
    topics::create(target, plan, &report).await?;
    Ok(report)
}

async fn commit_groups(target: &Client, plan: &Plan) -> Result<()> {
    let report = describe(target, plan).await?;

    // A restore can take hours, in which another command may have opened the topics (rule 5).
    if report.mirror.phase != Phase::Restoring {
        return refuse("another command has ended the restore, so the groups keep their offsets");
    }
    if let Some(shortfall) = first_shortfall(plan, &report) {
        return unavailable(shortfall);
    }

    groups::commit(
        target,
        plan,
        &ranges(&report, |reported| Some(reported.committed)),
    )
    .await
}

async fn describe(target: &Client, plan: &Plan) -> Result<MirrorReport> {
    match control::list(target).await?.remove(&plan.mirror) {
        Some(report) => Ok(report),
        None => unavailable(format!("the brokers do not know {}", plan.mirror)),
    }
}

/// The first partition that does not end where the checkpoint does.
fn first_shortfall(plan: &Plan, report: &MirrorReport) -> Option<String> {
    for (name, topic) in &plan.topics {
        let copy = report.topics.get(name.as_str());
        for (index, log) in topic.saved.logs.iter().enumerate() {
            let reported = copy.and_then(|copy| copy.partitions.get(index)?.as_ref());
            if reported.is_none_or(|reported| reported.copied_end() != log.end) {
                return Some(format!(
                    "no leader confirms that {name}-{index} ends at offset {}",
                    log.end
                ));
            }
        }
    }
    None
}
