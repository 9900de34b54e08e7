//! What goes wrong around a backup, and what its operator gets wrong. A command may refuse, but if it
//! succeeds, the world must confirm that. Each mishap has a topic of its own, and is mended at its end.

use std::time::Duration;

use milena_backup::format::{ChangeKind, CheckpointId};
use milena_backup::rehearsal::{Rehearsal, rehearse};
use milena_backup::restorer::{Purpose, Request, prepare};
use milena_backup::verify;
use milena_backup::writer::Job;
use milena_client::{
    AclBinding, AclFilter, Configured, Offset, Operation, PatternType, Permission, Producer,
    ProducerConfig, ProducerRecord, ResourceType,
};
use milena_mirror_requests::backups;

use super::checks::SOUND;
use super::lab::Lab;
use crate::site::{GROUP, partition};

/// The number of kinds.
pub const MISHAPS: u64 = 8;

/// Within this time, all brokers know of a change.
const SPREADING: Duration = Duration::from_secs(2);

struct Scene<'a> {
    lab: &'a Lab,
    topic: String,
    /// Its records, each in a pack of its own.
    values: Vec<String>,
    /// The checkpoint that has them all.
    saved: CheckpointId,
}

pub async fn play(lab: &Lab, kind: u64) {
    let topic = format!("mishap{}", lab.context.world.serial());
    lab.east.create(&topic, 1, &[]).await;
    let values = Vec::from_iter((0..3).map(|index| format!("<{topic} has {index}>")));

    // It is idempotent, so that a retry does not move the offsets.
    let producer = Producer::new(&lab.east.client, ProducerConfig::default());
    let mut saved = None;
    for value in &values {
        let record = ProducerRecord::new(partition(&topic, 0).topic, value.clone());
        producer.send(record).await.unwrap().await.unwrap();
        saved = Some(lab.save(&keeping(3_600)).await);
    }

    let scene = Scene {
        lab,
        topic,
        values,
        saved: saved.unwrap(),
    };
    match kind {
        0 => Box::pin(scene.lose_right(ResourceType::Topic, &scene.topic)).await,
        1 => Box::pin(scene.lose_right(ResourceType::Group, GROUP)).await,
        2 => Box::pin(scene.damage_pack()).await,
        3 => Box::pin(scene.lose_pack_to_its_age()).await,
        4 => Box::pin(scene.unmount()).await,
        5 => Box::pin(scene.empty_topic()).await,
        6 => Box::pin(scene.mistype_retention()).await,
        _ => Box::pin(scene.rehearse_sample()).await,
    }
}

fn keeping(seconds: u64) -> Job {
    Job {
        retention: Some(Duration::from_secs(seconds)),
        ..Job::default()
    }
}

impl Scene<'_> {
    async fn lose_right(&self, resource_type: ResourceType, name: &str) {
        let Lab {
            context,
            east,
            archive,
        } = self.lab;
        context.did("backup: lost a right");
        east.commit(&partition(&self.topic, 0), Offset(1)).await;
        self.lab.save(&Job::default()).await;

        let denial = AclBinding {
            resource_type,
            name: name.to_owned(),
            pattern_type: PatternType::Literal,
            principal: "User:*".to_owned(),
            host: "*".to_owned(),
            operation: Operation::All,
            permission: Permission::Deny,
        };
        east.client.create_acls(&[denial]).await.unwrap();
        for _ in 0..3 {
            context.world.sleep(SPREADING).await;
            let ran = self.lab.try_save(east, &keeping(1)).await;
            context.confirm("backup run", ran.is_err(), format!("it cannot see {name}"));
        }

        let found = verify(archive, &|_| {}).await.unwrap();
        context.confirm(
            "backup verify",
            found.is_incomplete,
            format!("the backup cannot see {name}"),
        );
        let status = backups::list(&east.client).await.unwrap().remove(0);
        context.confirm(
            "doctor",
            status.is_overdue(context.users.clock.wall()),
            format!("the backup cannot see {name}"),
        );

        east.client.delete_acls(&[AclFilter::ANY]).await.unwrap();
        context.world.sleep(SPREADING).await;
        self.require_restorable(Some(self.saved.time_ms)).await;
    }

    async fn damage_pack(&self) {
        let Lab {
            context,
            east,
            archive,
        } = self.lab;
        context.did("backup: a pack was damaged");
        let index = context.draw(3) as usize;
        let (key, sound, position) = self.lab.pack_with(&self.values[index]);
        let bucket = self.lab.bucket();
        match context.draw(3) {
            0 => bucket.remove(&key),
            1 => bucket.write(&key, sound[..position].to_vec()),
            _ => bucket.write(
                &key,
                [&sound[..position], b"?", &sound[position + 1..]].concat(),
            ),
        }

        let message = format!("{key} is damaged");
        let mut request = self.lab.beside(&self.topic, None);
        let dry_run = Request {
            purpose: Purpose::DryRun,
            ..request.clone()
        };
        context.confirm(
            "backup verify",
            !verify(archive, &|_| {}).await.unwrap().damage.is_empty(),
            &message,
        );
        context.confirm(
            "backup restore --dry-run",
            prepare(&east.client, archive, &dry_run).await.is_err(),
            &message,
        );
        context.confirm(
            "backup restore",
            self.lab.try_restore(east, &request).await.is_err(),
            &message,
        );
        let scratch = self.lab.scratch().await;
        let rehearsed = rehearse(&scratch.client, None, archive, &Rehearsal::default()).await;
        context.confirm("backup rehearse", rehearsed.is_err(), &message);
        scratch.shut_down();

        request.skips_damage = true;
        let lost = prepare(&east.client, archive, &request).await.unwrap().lost;
        let found = self.lab.restored_values(&request).await.unwrap();
        let mut expected = self.values.clone();
        expected.remove(index);
        let is_named = lost
            == [format!(
                "offsets {index} to {index} of {}-0",
                request.new_name.unwrap()
            )];
        context.confirm(
            "backup restore --skip-damage",
            found == expected && is_named,
            format!("it gives {found:?}, and names {lost:?}"),
        );
        bucket.write(&key, sound);
    }

    async fn lose_pack_to_its_age(&self) {
        let Lab { context, east, .. } = self.lab;
        context.did("backup: a rule of the bucket deleted a pack");
        let (key, sound, _) = self.lab.pack_with(&self.values[0]);
        self.lab.bucket().remove(&key);

        self.lab.save(&Job::default()).await;
        self.require_restorable(None).await;
        let status = backups::list(&east.client).await.unwrap().remove(0);
        context.confirm(
            "doctor",
            status.damage.is_some(),
            format!("{key} is missing"),
        );
        self.lab.bucket().write(&key, sound);
    }

    async fn unmount(&self) {
        let Lab { context, east, .. } = self.lab;
        context.did("backup: ran without its volume");
        self.lab
            .bucket()
            .set_faults(|faults| faults.is_unmounted = true);
        let ran = self.lab.try_save(east, &Job::default()).await;
        context.confirm("backup run", ran.is_err(), "its volume is not mounted");
        self.lab.bucket().heal();
    }

    /// The operator then asks for the topic without a time, or with one of the wrong zone.
    async fn empty_topic(&self) {
        let Lab {
            context,
            east,
            archive,
        } = self.lab;
        context.did("backup: the operator made a mistake");
        let at = partition(&self.topic, 0);
        let kind = [
            ChangeKind::Shrank,
            ChangeKind::Deleted,
            ChangeKind::Recreated,
        ][context.draw(3) as usize];
        if kind == ChangeKind::Shrank {
            east.delete_records(&at, 3).await.unwrap();
        } else {
            east.client.delete_topics(&[at.topic]).await.unwrap();
            context.world.sleep(SPREADING).await;
        }
        if kind == ChangeKind::Recreated {
            east.create(&self.topic, 1, &[]).await;
            self.lab.write(&self.topic, "after").await;
        }
        let id = self.lab.save(&Job::default()).await;

        for at_ms in [None, Some(self.saved.time_ms + 3_600_000)] {
            if let Ok(found) = self.lab.values_at(&self.topic, at_ms).await {
                context.confirm(
                    "backup restore",
                    found == self.values,
                    format!("it gives {found:?}"),
                );
            }
        }

        let mut history = archive.checkpoint(id).await.unwrap().history;
        history.retain(|change| change.topic == self.topic);
        context.confirm(
            "backup list",
            matches!(&history[..], [only] if only.kind == kind),
            format!("it shows {history:?}"),
        );
        self.require_restorable(history.first().map(|change| change.before.time_ms))
            .await;
    }

    async fn mistype_retention(&self) {
        let Lab { context, east, .. } = self.lab;
        context.did("backup: the operator made a mistake");
        context.world.sleep(SPREADING).await;
        east.set(Configured::Topic(&self.topic), "retention.ms", "3000")
            .await;
        context.world.sleep(SPREADING).await;
        self.lab.save(&Job::default()).await;

        let restored = self.lab.values_at(&self.topic, None).await;
        context.confirm(
            "backup restore",
            restored.is_err(),
            "all its records have expired",
        );
        self.require_restorable(Some(self.saved.time_ms)).await;
    }

    async fn rehearse_sample(&self) {
        let Lab {
            context,
            east,
            archive,
        } = self.lab;
        context.did("backup: rehearsed");
        let scratch = self.lab.scratch().await;
        let rehearsal = Rehearsal {
            budget: Some(1 << context.draw(22)),
            ..Rehearsal::default()
        };
        let report = rehearse(&scratch.client, Some(&east.client), archive, &rehearsal)
            .await
            .unwrap();

        let found = scratch.values(&partition(&self.topic, 0)).await;
        let is_sample = report.bytes < report.all_bytes
            && found.iter().all(|value| self.values.contains(value));
        let is_whole = found == self.values && report.compared >= 3;
        context.confirm(
            "backup rehearse",
            is_sample || is_whole,
            format!("its node has {found:?} after {report:?}"),
        );
        scratch.shut_down();
    }

    async fn require_restorable(&self, at_ms: Option<i64>) {
        let found = self.lab.values_at(&self.topic, at_ms).await;
        self.lab.context.require(
            SOUND,
            found.as_ref() == Ok(&self.values),
            format!("a restore of {} gives {found:?}", self.topic),
        );
    }
}
