//! Saves a cluster. Each round finds a `cut`, copies the batches up to it into a `series`, and writes
//! a checkpoint. The process may end at any moment: the next one goes on from the last checkpoint.

mod claim;
mod cut;
mod expiry;
mod follow;
mod groups;
mod job;
mod layout;
mod packer;
mod reporter;
mod series;
mod session;

use std::time::Duration;

use milena_client::Client;
use milena_runtime::{BoxFuture, select};
use milena_types::Instant;

use self::claim::Claim;
use self::cut::Cutter;
pub use self::job::Job;
use self::layout::Layout;
pub use self::reporter::Event;
use self::reporter::Reporter;
use self::session::{Round, Session, check_owner, create_backup};
use crate::archive::Archive;
use crate::error::{Error, Result, refuse, unavailable};
use crate::format::{CheckpointId, HEAD, Head, IDENTITY, Identity};

/// After failures for so long, a writer gives up its claim. Another one may be in a better place.
const PATIENCE: Duration = Duration::from_secs(60);
/// After so long, checkpoints go on without a topic that cannot be read. It is tried again as often.
const TOPIC_PATIENCE: Duration = Duration::from_secs(30);

/// Each attempt may delay commits, so the pause between attempts grows.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(100);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(5);
/// Each election or new topic can cost a few attempts, which are not reported.
const SILENT_DELAY_MAX: Duration = Duration::from_secs(1);
/// A spoiled cut is followed by another one at once, which has little to copy.
const CUTS_IN_A_ROW: usize = 3;
const STANDBY_DELAY_MS: u64 = 2_000;

/// A group without offsets. Asking for it makes a new cluster create `__consumer_offsets`.
const PROBE_GROUP: &str = "milena-backup";
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// When a writer ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mode {
    /// After one checkpoint.
    Once,
    /// Only if it cannot begin, as when the prefix has another writer.
    Continuous,
    /// Never. It waits while the prefix has another writer.
    Standby,
}

struct Writer<'a> {
    client: &'a Client,
    archive: &'a Archive,
    job: &'a Job,
    mode: Mode,
    cutter: Cutter<'a>,
    reporter: Reporter<'a>,
    /// When it last got further.
    worked_at: Instant,
}

/// What follows a round.
enum Next {
    /// Nothing, until the next checkpoint is due.
    Rest,
    /// More of a long copy.
    Copy,
}

/// Saves the cluster of `client`, until `mode` says otherwise or `stop` is ready.
pub fn run<'a>(
    client: &'a Client,
    archive: &'a Archive,
    job: &'a Job,
    mode: Mode,
    tell: &'a (dyn Fn(Event<'_>) + Sync),
    stop: BoxFuture<'a, ()>,
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let interval = (mode != Mode::Once).then_some(job.interval);
        let mut reporter = Reporter::new(client, &archive.url, interval, tell);
        reporter.is_established = mode == Mode::Standby;

        let now = archive.runtime.clock.now();
        let cutter = Cutter {
            client,
            patterns: job.patterns().map_err(Error::Refused)?,
            next_hold: job.holds_commits.then_some(now),
        };
        let mut writer = Writer {
            client,
            archive,
            job,
            mode,
            cutter,
            reporter,
            worked_at: now,
        };

        let claim = Claim::new(archive);
        let result = select! {
            () = stop => match mode {
                Mode::Once => refuse("the backup was stopped; repeat the command to go on"),
                Mode::Continuous | Mode::Standby => Ok(()),
            },
            result = writer.work(&claim) => result,
        };
        claim.withdraw().await;
        result
    })
}

impl<'a> Writer<'a> {
    async fn work(&mut self, claim: &Claim<'_>) -> Result<()> {
        loop {
            let Err(error) = Box::pin(self.claim_and_write(claim)).await else {
                return Ok(());
            };
            if self.may_end() && self.gives_up(&error) {
                return Err(error);
            }

            claim.withdraw().await;
            self.reporter.behind(error.to_string()).await;
            self.pause().await;
        }
    }

    async fn claim_and_write(&mut self, claim: &Claim<'_>) -> Result<()> {
        let archive = self.archive;
        let identity = archive.read_if_there::<Identity>(IDENTITY).await?;
        let probe = self.client.committed_offsets(&[PROBE_GROUP]);
        let _ = archive.runtime.timeout(PROBE_TIMEOUT, probe).await;
        let layout = Layout::survey(self.client, &job::Patterns::without_topics()).await?;
        if let Some(identity) = &identity {
            check_owner(archive, identity, &layout)?;
        }

        let valid_until = self.until_claimed(claim).await?;
        let writing = async {
            let session = self.open(&layout).await?;
            self.write(session).await
        };
        select! {
            lapsed = claim.keep(valid_until) => Err(lapsed),
            result = Box::pin(writing) => result,
        }
    }

    async fn until_claimed(&mut self, claim: &Claim<'_>) -> Result<Instant> {
        let url = &self.archive.url;
        let began = self.now();
        let mut last = self.last_checkpoint().await?;
        let mut is_logged = false;
        loop {
            if let Some(valid_until) = claim.take().await? {
                return Ok(valid_until);
            }
            claim.withdraw().await;
            if !std::mem::replace(&mut is_logged, true) {
                tracing::warn!("{url} has a writer; this one begins if that has ended");
            }

            // A killed writer's claim expires. While new checkpoints appear, no attempt is needed.
            let mut quiet_at = self.now();
            loop {
                self.pause().await;
                let before = std::mem::replace(&mut last, self.last_checkpoint().await?);
                if last > before {
                    quiet_at = self.now().after(claim::EXPIRY);
                }

                let is_alive = last > before || self.now().since(began) > 2 * claim::EXPIRY;
                if is_alive && self.may_end() {
                    return refuse(format!("another process is writing the backup at {url}"));
                }
                if self.now() >= quiet_at {
                    break;
                }
            }
        }
    }

    async fn last_checkpoint(&mut self) -> Result<Option<CheckpointId>> {
        let head: Head = self.archive.read_if_there(HEAD).await?.unwrap_or_default();
        if let Some(time_ms) = head.complete_ms {
            self.reporter.complete_at(time_ms);
        }
        Ok(head.last)
    }

    async fn open(&mut self, layout: &Layout) -> Result<Session<'a>> {
        let identity = match self.archive.read_if_there(IDENTITY).await? {
            Some(identity) => identity,
            // The backup was here. Its volume may not be mounted.
            None if self.reporter.knows_checkpoint() => {
                return Err(Error::Missing(IDENTITY.to_owned()));
            }
            None => create_backup(self.archive, layout).await?,
        };
        Session::open(self.client, self.archive, self.job, identity).await
    }

    async fn write(&mut self, mut session: Session<'_>) -> Result<()> {
        let runtime = &self.archive.runtime;
        self.worked_at = self.now();
        let mut all_read_at = self.now();
        let mut stuck_at = self.now();
        let mut retry_delay = RETRY_DELAY_MIN;

        loop {
            let due = self.now().after(self.job.interval);
            if self.now().since(stuck_at) > TOPIC_PATIENCE {
                self.cutter.patterns.stuck.clear();
            }

            match Box::pin(self.round(&mut session, due)).await {
                Ok(Next::Rest) if self.mode == Mode::Once => break,
                Ok(Next::Rest) => runtime.sleep_until(due).await,
                Ok(Next::Copy) => {}
                Err(Error::Unreadable { topic, reason })
                    if self.now().since(all_read_at) > TOPIC_PATIENCE =>
                {
                    self.cutter.patterns.stuck.insert(topic, reason);
                    stuck_at = self.now();
                    continue;
                }
                Err(error) if self.gives_up(&error) => return Err(error),
                Err(error) => {
                    if retry_delay > SILENT_DELAY_MAX {
                        self.reporter.behind(error.to_string()).await;
                    }
                    runtime.sleep(retry_delay).await;
                    retry_delay = (2 * retry_delay).min(RETRY_DELAY_MAX);
                    continue;
                }
            }

            retry_delay = RETRY_DELAY_MIN;
            self.worked_at = self.now();
            if self.cutter.patterns.stuck.is_empty() {
                all_read_at = self.now();
            }
        }

        match self.cutter.patterns.stuck.values().next() {
            Some(reason) => refuse(format!("the checkpoint is incomplete: {reason}")),
            None => session.finish_expiry().await,
        }
    }

    async fn round(&mut self, session: &mut Session<'_>, due: Instant) -> Result<Next> {
        let mut spoiled = String::new();
        for _ in 0..CUTS_IN_A_ROW {
            let cut = self.cutter.cut().await?;
            let is_mistyped = self.job.topics != Job::default().topics
                && cut.settings.is_empty()
                && cut.state.stuck.is_empty();
            if is_mistyped && !self.reporter.is_established {
                return refuse("no topic matches the pattern; for several topics, write 'a|b'");
            }

            match session.save(&cut).await? {
                Round::Saved(id, checkpoint) => self.reporter.saved(id, &checkpoint).await,
                Round::Behind(offsets) => {
                    self.reporter
                        .behind(format!("{offsets} offsets are still to be copied"))
                        .await;
                    return Ok(Next::Copy);
                }
                Round::Spoiled(partition) => {
                    spoiled = partition;
                    continue;
                }
            }

            // Old records that cannot be read again are no reason to leave out the new ones.
            let renewed = session.renew(&cut, due).await;
            match renewed.or_else(|error| unavailable(format!("the next full copy: {error}")))? {
                Some(Round::Saved(id, checkpoint)) => self.reporter.saved(id, &checkpoint).await,
                Some(Round::Behind(_)) => return Ok(Next::Copy),
                Some(Round::Spoiled(partition)) => {
                    spoiled = partition;
                    continue;
                }
                None => {}
            }
            return Ok(Next::Rest);
        }
        unavailable(format!(
            "{spoiled} deletes or compacts its records before they are read"
        ))
    }

    fn may_end(&self) -> bool {
        self.mode == Mode::Once || !self.reporter.is_established
    }

    fn gives_up(&self, error: &Error) -> bool {
        !error.is_retriable() || self.now().since(self.worked_at) > PATIENCE
    }

    /// Of random length, so that two writers do not withdraw in favour of each other for ever.
    fn pause(&self) -> BoxFuture<'static, ()> {
        let runtime = &self.archive.runtime;
        let delay_ms = STANDBY_DELAY_MS + runtime.random_below(STANDBY_DELAY_MS);
        runtime.sleep(Duration::from_millis(delay_ms))
    }

    fn now(&self) -> Instant {
        self.archive.runtime.clock.now()
    }
}
