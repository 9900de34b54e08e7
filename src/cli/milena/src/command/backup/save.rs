//! `milena backup run`.

use std::time::Duration;

use clap::Args;
use milena_backup::Archive;
use milena_backup::format::Part;
use milena_backup::writer::{Event, Job, Mode};
use milena_config::Endpoint;
use milena_host::Host;
use milena_services::backup::{self, BackupConfig, CheckpointAge};
use milena_terminal::input::time::parse_duration;
use milena_terminal::{Problem, output};

use super::show;
use crate::command::Bootstrap;

#[derive(Args)]
#[command(after_help = "\
Examples:
  milena backup run --to /mnt/backup --once
  milena backup run --to s3://backups/production --retention 30d -b kafka-1:9092")]
pub struct Save {
    /// The backup: a directory, s3://bucket/prefix, gs://bucket/prefix or az://container/prefix
    #[arg(long, value_name = "URL", required_unless_present = "config")]
    to: Option<String>,
    /// The backup's properties file; options on the command line win
    #[arg(long, value_name = "FILE")]
    config: Option<String>,
    /// Add what is new, write one checkpoint, and end
    #[arg(long)]
    once: bool,
    /// The time between checkpoints [default: 5s]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, conflicts_with = "once")]
    interval: Option<Duration>,
    /// Keep checkpoints for at least this long; also the time between full copies [default: as before,
    /// or 7d]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    retention: Option<Duration>,
    /// Save only the topics that this regular expression matches as a whole
    #[arg(long, value_name = "PATTERN")]
    topics: Option<String>,
    /// Leave out these topics
    #[arg(long, value_name = "PATTERN")]
    exclude: Option<String>,
    /// Never delay the commits of a Milena; a transaction may then come back in part
    #[arg(long)]
    no_hold: bool,
    /// Go on without what can no longer be read: groups, acls, quotas, cluster-settings,
    /// group-settings, users or logins
    #[arg(long, value_name = "PARTS", value_delimiter = ',')]
    may_lack: Vec<Part>,
    /// Go on although the backup that the cluster remembers at this URL is gone
    #[arg(long, requires = "once")]
    start_anew: bool,
    /// Serve /metrics at this address, without a login
    #[arg(long, value_name = "HOST:PORT", value_parser = Endpoint::parse, conflicts_with = "once")]
    metrics: Option<Endpoint>,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl Save {
    pub async fn run(self, host: &Host) -> Result<(), Problem> {
        let runtime = &host.runtime();
        let mut config = BackupConfig::read(self.config.as_deref(), self.to.as_deref())?;
        let mut job = config.job;
        job.may_lack.extend(self.may_lack);
        config.job = Job {
            starts_anew: self.start_anew,
            interval: self.interval.unwrap_or(job.interval),
            retention: self.retention.or(job.retention),
            holds_commits: job.holds_commits && !self.no_hold,
            topics: self.topics.unwrap_or(job.topics),
            exclude: self.exclude.unwrap_or(job.exclude),
            ..job
        };
        let archive = Archive::open(runtime, &config.location)?;
        let client = self.bootstrap.client(runtime).await?;

        let age = CheckpointAge::new(runtime, &config.location.url);
        let mut listener = None;
        if let Some(address) = &self.metrics {
            let address = listener.insert(age.serve(address).await?).address();
            output::line(format_args!("milena: metrics at http://{address}"));
            output::flush();
        }

        let is_first = runtime.shared(true);
        let tell = |event: Event<'_>| match event {
            Event::CompleteAt(time_ms) => age.set(time_ms),
            Event::Saved(id, checkpoint) if is_first.with_now(std::mem::take) => {
                show::summary(id, checkpoint);
                output::flush();
            }
            Event::Saved(..) => {}
        };

        let mode = if self.once {
            Mode::Once
        } else {
            Mode::Continuous
        };
        backup::run(host, &client, &archive, &config, mode, &tell, &|time_ms| {
            age.set_rehearsed(time_ms)
        })
        .await
    }
}
