//! Keeps a second writer away from a prefix, without a conditional write.
//!
//! A writer stores an object under its own name, and then lists those of all writers. Of two that do
//! so at once, at least one sees the other, and withdraws. Ages are measured by the store's clock.
//!
//! A writer that was paused may still write once after its claim has lapsed. That harms no
//! checkpoint: each names its own packs, and no two writers share the name of a pack.

use std::time::Duration;

use milena_client::Bytes;
use milena_types::Instant;

use crate::archive::Archive;
use crate::error::{Error, Result, refuse, unavailable};
use crate::format::WRITERS;

const SUFFIX: &str = ".claim";

const RENEWAL_INTERVAL: Duration = Duration::from_secs(3);
/// For how long a writer trusts its claim. Some stores give times in whole seconds.
const VALIDITY: Duration = Duration::from_secs(12);
/// For how long others respect it.
pub(super) const EXPIRY: Duration = Duration::from_secs(15);

/// A wrong clock would give checkpoints wrong times, and let the retention delete too soon.
const CLOCK_SKEW_MAX_MS: u64 = 300_000;

pub(super) struct Claim<'a> {
    archive: &'a Archive,
    key: String,
}

impl<'a> Claim<'a> {
    pub fn new(archive: &'a Archive) -> Claim<'a> {
        let key = format!("{WRITERS}/{}{SUFFIX}", archive.new_id());
        Claim { archive, key }
    }

    /// Returns until when the prefix is this writer's, or `None` if another one has it.
    pub async fn take(&self) -> Result<Option<Instant>> {
        let valid_until = self.write().await?;
        let mut others = self.archive.list(WRITERS).await?;
        let Some(position) = others.iter().position(|claim| claim.key == self.key) else {
            return unavailable("the store does not list an object that it has just taken");
        };
        let own = others.remove(position);

        if own
            .modified_ms
            .abs_diff(self.archive.runtime.clock.wall().get())
            > CLOCK_SKEW_MAX_MS
        {
            return refuse("the clocks of this machine and the store differ by over five minutes");
        }

        // The directory may have other people's files.
        others.retain(|other| other.key.ends_with(SUFFIX) && other.key.len() == self.key.len());
        for other in others {
            if own.modified_ms.saturating_sub(other.modified_ms) < EXPIRY.as_millis() as i64 {
                return Ok(None);
            }
            self.archive.delete(&other.key).await?;
        }
        Ok(Some(valid_until))
    }

    /// Renews the claim, and returns when it has lapsed.
    pub async fn keep(&self, mut valid_until: Instant) -> Error {
        let runtime = &self.archive.runtime;
        let mut cause = "the store or this process was too slow".to_owned();
        loop {
            let renewal = async {
                runtime.sleep(RENEWAL_INTERVAL).await;
                self.write().await
            };
            let left = valid_until.since(runtime.clock.now());
            match runtime.timeout(left, renewal).await {
                Ok(Ok(later)) if runtime.clock.now() < valid_until => valid_until = later,
                Ok(Err(error)) => cause = error.to_string(),
                _ => return Error::Unavailable(format!("the writer's claim has lapsed: {cause}")),
            }
        }
    }

    /// Lets the next writer begin at once. If this fails, the claim expires.
    pub async fn withdraw(&self) {
        let deletion = self.archive.delete(&self.key);
        let _ = self
            .archive
            .runtime
            .timeout(RENEWAL_INTERVAL, deletion)
            .await;
    }

    async fn write(&self) -> Result<Instant> {
        let valid_until = self.archive.runtime.clock.now().after(VALIDITY);
        self.archive
            .put(&self.key, Bytes::from_static(b"\n"))
            .await?;
        Ok(valid_until)
    }
}
