//! Keeps a second writer away from a prefix, without a conditional write.
//!
//! A writer stores an object under its own name, and then lists those of all writers. Of two that do
//! so at once, at least one sees the other, and withdraws. Ages are measured by the store's clock.
//!
//! A writer that was paused may still write once after its claim has lapsed. That harms no
//! checkpoint: each names its own packs, and no two writers share the name of a pack.
//!
//! If the store refuses to overwrite or to delete, a writer adds numbered *notes* instead: `ID-N.claim`
//! to renew, and `ID-N.ended` to withdraw. They lie in directories by time, so that listings stay short.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_client::Bytes;
use milena_mirror_requests::backups::CLOCK_SKEW_MAX_MS;
use milena_runtime::{ObjectInfo, Shared};
use milena_types::Instant;

use crate::archive::Archive;
use crate::error::{Error, Result, refuse, unavailable};
use crate::format::{CLAIMS, WRITERS};

const CLAIM: &str = "claim";
const ENDED: &str = "ended";

const RENEWAL_INTERVAL: Duration = Duration::from_secs(3);
/// For how long a writer trusts its claim. Some stores give times in whole seconds.
const VALIDITY: Duration = Duration::from_secs(12);
/// For how long others respect it.
pub(super) const EXPIRY: Duration = Duration::from_secs(15);

/// The time that a directory of notes covers. The clocks of two writers differ by less.
const DIRECTORY_MS: i64 = 3 * CLOCK_SKEW_MAX_MS;

pub(super) struct Claim<'a> {
    archive: &'a Archive,
    id: String,
    /// The number of its notes.
    notes: Shared<u64>,
    is_written: Shared<bool>,
}

impl<'a> Claim<'a> {
    pub fn new(archive: &'a Archive) -> Claim<'a> {
        Claim {
            archive,
            id: archive.new_id(),
            notes: archive.runtime.shared(0),
            is_written: archive.runtime.shared(false),
        }
    }

    /// Returns until when the prefix is this writer's, or `None` if another one has it.
    pub async fn take(&self) -> Result<Option<Instant>> {
        let (key, valid_until) = self.write().await?;
        let all = self.list().await?;
        let Some(own) = all.iter().find(|object| object.key == key) else {
            return unavailable("the store does not list an object that it has just taken");
        };

        // A wrong clock would give checkpoints wrong times, and let the retention delete too soon.
        if own.modified_ms.abs_diff(self.wall_ms()) > CLOCK_SKEW_MAX_MS.unsigned_abs() {
            return refuse("the clocks of this machine and the store differ by over five minutes");
        }

        // The directory may have other people's files.
        let mut last_words = BTreeMap::new();
        for object in &all {
            if let Some((id, number, kind)) = parts_of(&object.key)
                && id.len() == self.id.len()
                && id != self.id
                && last_words
                    .get(id)
                    .is_none_or(|(known, _, _)| *known < number)
            {
                last_words.insert(id, (number, kind, object.modified_ms));
            }
        }
        let oldest_live_ms = own.modified_ms - EXPIRY.as_millis() as i64;
        if last_words
            .values()
            .any(|(_, kind, time_ms)| *kind == CLAIM && *time_ms > oldest_live_ms)
        {
            return Ok(None);
        }

        // A claim that has lapsed does no harm if it stays.
        for id in last_words.keys() {
            if self.archive.delete(&key_of(id)).await.is_err() {
                break;
            }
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
                Ok(Ok((_, later))) if runtime.clock.now() < valid_until => valid_until = later,
                Ok(Err(error)) => cause = error.to_string(),
                _ => return Error::Unavailable(format!("the writer's claim has lapsed: {cause}")),
            }
        }
    }

    /// Lets the next writer begin at once. If this fails, the claim expires.
    pub async fn withdraw(&self) {
        if !self.is_written.with(std::mem::take).await {
            return;
        }
        let withdrawal = async {
            if self.has_notes()
                || matches!(
                    self.archive.delete(&key_of(&self.id)).await,
                    Err(Error::Refused(_))
                )
            {
                let _ = self.note(ENDED).await;
            }
        };
        let _ = self
            .archive
            .runtime
            .timeout(RENEWAL_INTERVAL, withdrawal)
            .await;
    }

    /// Returns the key of the claim, and until when it is valid.
    async fn write(&self) -> Result<(String, Instant)> {
        let valid_until = self.archive.runtime.clock.now().after(VALIDITY);
        self.is_written.with(|is_written| *is_written = true).await;
        if !self.has_notes() {
            let key = key_of(&self.id);
            match self.archive.put(&key, Bytes::from_static(b"\n")).await {
                Err(Error::Refused(_)) => {}
                written => return written.map(|()| (key, valid_until)),
            }
        }
        Ok((self.note(CLAIM).await?, valid_until))
    }

    async fn note(&self, kind: &str) -> Result<String> {
        let number = self
            .notes
            .with(|notes| {
                *notes += 1;
                *notes
            })
            .await;
        let key = format!(
            "{CLAIMS}/{:09}/{}-{number}.{kind}",
            self.wall_ms() / DIRECTORY_MS,
            self.id
        );
        let written = self.archive.put_new(&key, Bytes::from_static(b"\n")).await;

        // A store that refuses everything gives no reason for notes.
        if number == 1 && matches!(written, Err(Error::Refused(_))) {
            self.notes.with(|notes| *notes = 0).await;
        }
        written.map(|()| key)
    }

    async fn list(&self) -> Result<Vec<ObjectInfo>> {
        let mut all = self.archive.list(WRITERS).await?;
        let current = self.wall_ms() / DIRECTORY_MS;
        for name in self.archive.directories(CLAIMS).await? {
            if name
                .parse()
                .is_ok_and(|number| current.abs_diff(number) <= 1)
            {
                all.extend(self.archive.list(&format!("{CLAIMS}/{name}")).await?);
            }
        }
        Ok(all)
    }

    fn has_notes(&self) -> bool {
        self.notes.with_now(|notes| *notes > 0)
    }

    fn wall_ms(&self) -> i64 {
        self.archive.runtime.clock.wall().get()
    }
}

fn key_of(id: &str) -> String {
    format!("{WRITERS}/{id}.{CLAIM}")
}

/// The writer, the number and the kind of a note. A plain claim has the number 0.
fn parts_of(key: &str) -> Option<(&str, u64, &str)> {
    let (name, kind) = key.rsplit('/').next()?.split_once('.')?;
    let (id, number) = name.split_once('-').unwrap_or((name, "0"));
    Some((id, number.parse().ok()?, kind))
}
