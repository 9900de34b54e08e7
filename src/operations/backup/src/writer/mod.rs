//! Saves a cluster. Each round finds a `cut`, copies the batches up to it into a `series`, and writes
//! a checkpoint. The process may end at any moment: the next one goes on from the last checkpoint.

mod claim;
mod clock;
mod commits;
mod coverage;
mod cut;
mod expiry;
mod follow;
mod groups;
mod hold;
mod job;
mod layout;
mod ownership;
mod packer;
mod reporter;
mod series;
mod session;

use std::time::Duration;

use milena_client::Client;
use milena_mirror_requests::backups::{self, BackupStatus};
use milena_mirror_rules::patterns::Matches;
use milena_runtime::{BoxFuture, select};
use milena_types::Instant;

use self::claim::Claim;
use self::clock::ClockWatch;
use self::commits::Commits;
use self::cut::{CheckpointTarget, Cutter, TOPIC_PATIENCE};
pub use self::job::Job;
use self::layout::Layout;
use self::ownership::{check_owner, check_remembered, create_backup, fence_earlier_quorums};
pub use self::reporter::Event;
use self::reporter::Reporter;
use self::session::{Round, Session};
use crate::archive::Archive;
use crate::error::{Error, Result, refuse, unavailable};
use crate::format::{CheckpointId, HEAD, Head, IDENTITY, Identity, State};

/// After failures for so long, a writer gives up its claim. Another one may be in a better place.
const PATIENCE: Duration = Duration::from_secs(60);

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
    clock: ClockWatch,
    has_checked_patterns: bool,
    /// What the cluster remembers of the backup.
    known: Option<BackupStatus>,
    /// When the writer last made progress.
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
        reporter.status.rehearsal_interval_ms = job
            .rehearsal_interval
            .filter(|_| mode != Mode::Once)
            .map(|time| time.as_millis() as u64);

        let now = archive.runtime.clock.now();
        let cutter = Cutter {
            client,
            patterns: job.patterns().map_err(Error::Refused)?,
            next_hold: job.holds_commits.then_some(now),
            commits: Commits::default(),
            has_failed: false,
            outrun_since: None,
        };
        let mut writer = Writer {
            client,
            archive,
            job,
            mode,
            cutter,
            reporter,
            clock: ClockWatch::default(),
            known: None,
            has_checked_patterns: false,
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
            if matches!(error, Error::Full(_)) && Box::pin(self.make_room()).await {
                continue;
            }
            if self.may_end() && self.gives_up(&error) {
                if let Some(known) = self.known.take() {
                    self.reporter.failed(known, error.to_string()).await;
                }
                return Err(error);
            }

            claim.withdraw().await;
            self.reporter.behind(error.to_string()).await;
            self.pause().await;
        }
    }

    async fn claim_and_write(&mut self, claim: &Claim<'_>) -> Result<()> {
        let archive = self.archive;
        let probe = self.client.committed_offsets(&[PROBE_GROUP]);
        let _ = archive.runtime.timeout(PROBE_TIMEOUT, probe).await;
        let layout = Layout::survey(self.client, &job::Patterns::without_topics()).await?;
        self.recall().await?;
        let identity = archive.read_if_there::<Identity>(IDENTITY).await?;
        self.check_identity(identity.as_ref())?;
        if let Some(identity) = &identity {
            check_owner(archive, identity, &layout)?;
            fence_earlier_quorums(self.client, archive).await?;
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

    /// Asks the cluster what it remembers of the backup.
    async fn recall(&mut self) -> Result<()> {
        match backups::find(self.client, &self.archive.url).await {
            Ok(known) => {
                self.reporter.recall(known.as_ref());
                self.known = known;
            }
            // A backup that is there goes on without that topic. A new one waits for the answer.
            Err(error) if error.is_denied() || self.archive.has(HEAD).await? => {
                tracing::warn!("a volume that is not mounted may go unnoticed: {error}");
                if error.is_denied() {
                    self.reporter.recall(None);
                }
            }
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    fn check_identity(&self, identity: Option<&Identity>) -> Result<()> {
        if self.job.starts_anew {
            return Ok(());
        }
        check_remembered(&self.reporter.status, identity)
    }

    /// Returns whether it has deleted something.
    async fn make_room(&mut self) -> bool {
        self.has_clock_jumped();
        let now_ms = self.archive.runtime.clock.wall().get();
        let steady_for = self.clock.steady_for(self.now());
        let made = expiry::make_room(self.archive, self.job.retention, now_ms, steady_for).await;
        made.inspect_err(|error| tracing::warn!("no room can be made: {error}"))
            .unwrap_or(false)
    }

    async fn until_claimed(&mut self, claim: &Claim<'_>) -> Result<Instant> {
        let url = &self.archive.url;
        let began = self.now();
        let mut last = self.last_checkpoint().await?;
        let mut is_logged = false;
        loop {
            // The claim checks this reading of the clock.
            self.has_clock_jumped();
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
        let identity = self.archive.read_if_there(IDENTITY).await?;
        self.check_identity(identity.as_ref())?;
        let mut identity = match identity {
            Some(identity) => identity,
            None => create_backup(self.archive, layout).await?,
        };

        identity
            .since_ms
            .get_or_insert(self.archive.runtime.clock.wall().get());
        self.reporter.status.since_ms = identity.since_ms;
        self.reporter.status.backup_id = Some(identity.backup_id.clone());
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

        match session.last.as_ref().and_then(|last| last.state.problem()) {
            Some(reason) => refuse(format!("the checkpoint is incomplete: {reason}")),
            None => session.finish_expiry().await,
        }
    }

    async fn round(&mut self, session: &mut Session<'_>, due: Instant) -> Result<Next> {
        let mut spoiled = String::new();
        for _ in 0..CUTS_IN_A_ROW {
            let mut cut = self.cutter.cut().await?;
            if self.has_clock_jumped() {
                return refuse("the clock of this machine has jumped");
            }
            if let Some(last) = &session.last {
                coverage::account(self.client, self.job, &self.cutter.patterns, last, &mut cut)
                    .await?;
            }
            if !self.has_checked_patterns {
                self.check_patterns(&cut).map_err(Error::Refused)?;
                self.has_checked_patterns = true;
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
            let renewed = match session
                .renew(&cut, due, self.clock.steady_for(self.now()))
                .await
            {
                Err(error @ Error::Full(_)) => return Err(error),
                other => other,
            };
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

    /// Points out what the patterns do not match. A backup of nothing would let all else expire.
    fn check_patterns(&self, cut: &CheckpointTarget) -> std::result::Result<(), String> {
        let State {
            stuck,
            excluded,
            restoring,
            ..
        } = &cut.state;
        let names = cut
            .settings
            .keys()
            .chain(stuck.keys())
            .chain(excluded)
            .chain(restoring);
        let names = Vec::from_iter(names.map(String::as_str));
        let saves_nothing = names.len() == excluded.len();
        if saves_nothing && self.job.topics != Job::default().topics {
            return Err("no topic matches the pattern; for several topics, write 'a|b'".to_owned());
        }
        if saves_nothing && !self.job.exclude.is_empty() && !names.is_empty() {
            return Err("every topic is excluded".to_owned());
        }

        for (flag, pattern) in [
            ("--topics", &self.job.topics),
            ("--exclude", &self.job.exclude),
        ] {
            for warning in Matches::of(flag, "topic", pattern, &names)?.warnings() {
                tracing::warn!("{warning}");
            }
        }
        Ok(())
    }

    fn has_clock_jumped(&mut self) -> bool {
        let now = self.archive.runtime.now();
        self.clock.observe(now.monotonic, now.wall)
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
