//! The cluster that is saved, its backup, and the operator's commands.

use std::cell::Cell;
use std::time::Duration;

use milena_backup::format::CheckpointId;
use milena_backup::restorer::{Request, prepare, restore};
use milena_backup::writer::{self, Job, Mode};
use milena_backup::{Archive, Error};
use milena_mirror_requests::control;
use milena_runtime::{Runtime, StoreLocation};
use milena_world::Bucket;

use super::policy::Policy;
use crate::context::Context;
use crate::site::{Site, of_size, partition};

const BUCKET: &str = "backups";
pub const PREFIX: &str = "east/";

/// Controllers serve only super users until they have their ACLs, so the nodes log in there.
const AUTHORIZER: &str =
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
     allow.everyone.if.no.acl.found=true
     super.users=User:node
     listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
     sasl.enabled.mechanisms=PLAIN
     sasl.mechanism.controller.protocol=PLAIN
     listener.name.controller.plain.sasl.jaas.config=\
     org.apache.kafka.common.security.plain.PlainLoginModule required \
     username=\"node\" password=\"secret\" user_node=\"secret\";
     milena.backup.logins.enable=true";

pub struct Lab {
    pub context: Context,
    pub east: Site,
    pub archive: Archive,
}

/// The backup, as the machine of `runtime` reaches it.
pub fn archive(runtime: &Runtime, policy: Policy) -> Archive {
    let location = StoreLocation {
        url: format!("s3://{BUCKET}/{}", PREFIX.trim_end_matches('/')),
        ..StoreLocation::default()
    };
    Archive::open(&policy.applied_to(runtime), &location).unwrap()
}

impl Lab {
    pub fn start(context: Context, policy: Policy) -> Lab {
        let plan = context.plan_of_site(0, of_size(context.plan.nodes));
        Lab {
            east: Site::start(&context, "east", &plan, AUTHORIZER),
            archive: archive(&context.users, policy),
            context,
        }
    }

    pub fn new_site(&self, size: u16) -> Site {
        let plan = self.context.plan_of_site(1, of_size(size));
        Site::start(&self.context, "west", &plan, AUTHORIZER)
    }

    /// The only node of the east begins another history, on a disk with `files`.
    #[cfg(test)]
    pub fn start_east_from(&self, files: &crate::site::Files) {
        let east = &self.east.cluster;
        east.power_loss(Duration::ZERO);
        crate::site::restore_files(&east.disk(), files);
        Site::start(&self.context, "east", east.plan(), AUTHORIZER);
    }

    /// The empty node of a rehearsal.
    pub async fn scratch(&self) -> Site {
        let name = format!("scratch{}x", self.context.world.serial());
        let site = Site::start(
            &self.context,
            &name,
            &of_size(1),
            "log.cleaner.enable=false",
        );
        site.eventually("starting", async || site.client.list_topics().await)
            .await;
        site
    }

    pub async fn write(&self, topic: &str, value: &str) {
        self.east
            .produce(&partition(topic, 0), None, &[value])
            .await
            .unwrap();
    }

    /// The request for a copy of `topic` under a new name.
    pub fn beside(&self, topic: &str, at_ms: Option<i64>) -> Request {
        Request {
            at_ms,
            topics: Some(topic.to_owned()),
            new_name: Some(format!("copy{}", self.context.world.serial())),
            skips_acls: true,
            ..Request::default()
        }
    }

    /// Restores such a copy into the east, and returns its committed values.
    pub async fn restored_values(&self, request: &Request) -> Result<Vec<String>, Error> {
        self.try_restore(&self.east, request).await?;
        Ok(self
            .east
            .values(&partition(request.new_name.as_ref().unwrap(), 0))
            .await)
    }

    /// The committed values of `topic` in the last checkpoint up to `at_ms`.
    pub async fn values_at(&self, topic: &str, at_ms: Option<i64>) -> Result<Vec<String>, Error> {
        self.restored_values(&self.beside(topic, at_ms)).await
    }

    /// The key and the content of the newest pack with `text`, and where that text begins.
    pub fn pack_with(&self, text: &str) -> (String, Vec<u8>, usize) {
        let bucket = self.bucket();
        let found = bucket.keys().into_iter().rev().find_map(|key| {
            let content = bucket.contents(&key).filter(|_| key.starts_with(PREFIX))?;
            let position = content
                .windows(text.len())
                .position(|bytes| bytes == text.as_bytes())?;
            Some((key, content.to_vec(), position))
        });
        found.expect("the text was saved")
    }

    pub fn bucket(&self) -> Bucket {
        self.context.world.bucket(BUCKET)
    }

    /// Writes one checkpoint of the east.
    pub async fn save(&self, job: &Job) -> CheckpointId {
        self.try_save(&self.east, job).await.unwrap();
        let (id, _) = self.archive.find(None).await.unwrap();
        id
    }

    pub async fn try_save(&self, site: &Site, job: &Job) -> Result<(), Error> {
        let client = site.client.with_own_connections();
        let never = Box::pin(std::future::pending());
        writer::run(&client, &self.archive, job, Mode::Once, &|_| {}, never).await
    }

    /// Returns the warnings.
    pub async fn try_restore(&self, site: &Site, request: &Request) -> Result<Vec<String>, Error> {
        let client = site.client.with_own_connections();
        let plan = prepare(&client, &self.archive, request).await?;
        let warnings = restore(&client, &self.archive, &plan, &|_| {}).await?;
        Ok([plan.warnings, warnings].concat())
    }

    /// Kills the command a few times, and repeats it until it is done.
    pub async fn restore_interrupted(&self, site: &Site, request: &Request) {
        let kills = Cell::new(self.context.draw(6));
        site.eventually("restoring", async || {
            let mut lifetime = Duration::from_secs(100);
            if kills.replace(kills.get().saturating_sub(1)) > 0 {
                lifetime = Duration::from_millis(self.context.draw(1_000));
            }

            match self
                .context
                .users
                .timeout(lifetime, self.try_restore(site, request))
                .await
            {
                // An earlier command has finished, and was killed before it could say so.
                Ok(Err(Error::Refused(reason)))
                    if reason.contains("these topics exist")
                        && control::list(&site.client).await?.is_empty() =>
                {
                    Ok(())
                }
                Ok(result) => result.map(drop),
                Err(_) => {
                    self.context.did("backup: interrupted a restore");
                    Err(Error::Unavailable("killed".to_owned()))
                }
            }
        })
        .await;
    }
}
