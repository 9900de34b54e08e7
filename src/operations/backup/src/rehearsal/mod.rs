//! Shows that a backup can be restored: restores it into an empty node, and reads it there as a client.
//! It only reads the store and the live cluster.

mod reading;
mod sample;

use std::time::Duration;

use milena_client::Client;
use milena_mirror_requests::backups::{self, Publisher, RehearsalStatus};
use milena_runtime::BoxFuture;

use self::reading::Comparison;
use crate::archive::Archive;
use crate::error::{Error, Result};
use crate::format::{CheckpointId, IDENTITY, Identity};
use crate::restorer::{Purpose, Request, prepare, restore};
use crate::suspects;

/// What is rehearsed.
#[derive(Clone, Default, Debug)]
pub struct Rehearsal {
    /// As in a restore.
    pub at_ms: Option<i64>,
    /// As in a restore.
    pub topics: Option<String>,
    /// The most bytes of batches. Of a larger checkpoint, a sample is restored.
    pub budget: Option<u64>,
}

/// What a rehearsal that has passed has covered.
#[derive(Debug)]
pub struct Report {
    /// The checkpoint.
    pub id: CheckpointId,
    /// The number of restored topics.
    pub topics: usize,
    /// The number of groups whose offsets were read back.
    pub groups: usize,
    /// The size of the restored batches.
    pub bytes: u64,
    /// The size that a full restore would have.
    pub all_bytes: u64,
    /// The number of records that were read back.
    pub records: u64,
    /// How many of them the live cluster still has. They are equal.
    pub compared: u64,
    /// The time of the restore.
    pub time: Duration,
    /// The time that a full restore into such a node would take.
    pub estimate: Duration,
    /// What a real restore would warn of, and what could not be looked at.
    pub notes: Vec<String>,
}

/// Fails at the first difference. `scratch` is a super user of an empty node that compacts nothing.
pub fn rehearse<'a>(
    scratch: &'a Client,
    live: Option<&'a Client>,
    archive: &'a Archive,
    rehearsal: &'a Rehearsal,
) -> BoxFuture<'a, Result<Report>> {
    Box::pin(async move {
        let clock = &archive.runtime.clock;
        let request = Request {
            purpose: Purpose::Rehearsal,
            at_ms: rehearsal.at_ms,
            topics: rehearsal.topics.clone(),
            replication_factor: Some(1),
            skips_settings: true,
            skips_schemas: true,
            lets_expire: true,
            ..Request::default()
        };
        let began = clock.now();
        let mut plan = prepare(scratch, archive, &request).await?;
        let planning = clock.now().since(began);

        if let Some(live) = live
            && let Some(damage) = suspects::confirm(live, archive, &plan.survey.keys()).await?
        {
            return Err(damage);
        }

        // Neither a quota nor retention may come between the restore and the reading.
        plan.state.quotas.clear();
        for topic in plan.topics.values_mut() {
            for key in ["retention.ms", "retention.bytes"] {
                topic
                    .saved
                    .settings
                    .own
                    .insert(key.to_owned(), "-1".to_owned());
            }
        }
        let all_bytes = plan.survey.bytes();
        let expected = sample::choose(archive, &mut plan, rehearsal.budget).await?;
        let bytes = plan.survey.bytes();

        // Only the time between the first and the last batch grows with the size.
        let began = clock.now();
        let filling = archive.runtime.shared((None, Duration::ZERO));
        let progress = |_| {
            filling.with_now(|(first, time)| {
                *time = clock.now().since(*first.get_or_insert(clock.now()))
            })
        };
        let mut notes = restore(scratch, archive, &plan, &progress).await?;
        let time = planning + clock.now().since(began);
        let rest = (all_bytes - bytes) as f64 / bytes.max(1) as f64;
        let estimate = time + filling.with(|(_, time)| time.mul_f64(rest)).await;

        let mut comparison = Comparison::new(scratch, live, &plan).await;
        Box::pin(comparison.read_topics(&expected)).await?;
        comparison.read_groups().await?;

        notes.extend_from_slice(&plan.warnings);
        notes.append(&mut comparison.notes);
        notes.extend(
            plan.state
                .left_out
                .iter()
                .map(|what| format!("not saved: {what}")),
        );
        let users = plan.state.users_without_login();
        if !users.is_empty() {
            notes.push(format!("not saved: the passwords of {}", users.join(", ")));
        }
        notes.push("not rehearsed: replication, tiering, quotas, and the settings of the cluster and of groups".to_owned());

        Ok(Report {
            id: plan.id,
            topics: plan.topics.len(),
            groups: plan.groups.len(),
            bytes,
            all_bytes,
            records: comparison.records,
            compared: comparison.compared,
            time,
            estimate,
            notes,
        })
    })
}

/// Tells the cluster how the rehearsal of its backup has ended. Returns false if it knows no such backup.
pub fn publish<'a>(
    live: &'a Client,
    archive: &'a Archive,
    failure: Option<&'a Error>,
) -> BoxFuture<'a, Result<bool>> {
    Box::pin(async move {
        let Some(known) = backups::find(live, archive.url()).await? else {
            return Ok(false);
        };
        // Another cluster may have its backup at the same path of another machine.
        let identity = archive.read_current::<Identity>(IDENTITY).await;
        let is_known = match (identity, &known.backup_id) {
            (Ok(identity), Some(id)) => identity.backup_id == *id,
            (Ok(identity), None) => {
                Some(identity.cluster_id) == live.describe_cluster().await?.cluster_id
            }
            (Err(_), _) => failure.is_some(),
        };
        if !is_known {
            return Ok(false);
        }

        let mut problem = failure.map(Error::to_string);
        let mut damaged_packs =
            suspects::packs_among(failure.map(Error::damaged_keys).unwrap_or_default());

        // A failure for another reason must not erase what is known.
        if let (Some(problem), Some(key)) = (&mut problem, suspects::named_in(&known).first())
            && !damaged_packs.contains(key)
        {
            damaged_packs.push(key.clone());
            problem.push_str(&format!("; earlier, {key} could not be read"));
        }

        let status = RehearsalStatus {
            passed_ms: match problem {
                Some(_) => known.rehearsed_ms(),
                None => Some(live.runtime().clock.wall().get()),
            },
            backup: known.url,
            problem,
            damaged_packs: Some(damaged_packs),
        };
        Publisher::new(live).publish_rehearsal(&status).await?;
        Ok(true)
    })
}
