//! `milena backup restore`.

use clap::Args;
use milena_backup::restorer::{Progress, Purpose, Request, prepare, restore};
use milena_config::parse_set;
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::Timestamp;

use super::show::{self, Pace};
use super::store::{StoreFlags, parse_at};
use crate::command::Bootstrap;

#[derive(Args)]
#[command(after_help = "\
Examples:
  milena backup restore --from s3://backups/production --dry-run
  milena backup restore --from /mnt/backup --at 2026-11-05T14:30Z --topics orders --as orders-old

A restore overwrites nothing. If it is interrupted, repeat the command.")]
pub struct Restore {
    #[command(flatten)]
    store: StoreFlags,
    /// Take the last checkpoint up to this time; without a zone it is UTC [default: the last of all]
    #[arg(long, value_name = "TIME", value_parser = parse_at)]
    at: Option<Timestamp>,
    /// Restore only the topics that this regular expression matches as a whole, and no ACLs or quotas
    #[arg(long, value_name = "PATTERN")]
    topics: Option<String>,
    /// Leave out these topics
    #[arg(long, value_name = "PATTERN")]
    exclude: Option<String>,
    /// Give the one topic of --topics this name
    #[arg(long = "as", value_name = "NAME", requires = "topics")]
    new_name: Option<String>,
    /// Restore the offsets of only these groups [default: all; none with --as]
    #[arg(long, value_name = "PATTERN")]
    groups: Option<String>,
    /// Leave out the ACLs
    #[arg(long)]
    without_acls: bool,
    /// Leave out the settings of the cluster and of groups
    #[arg(long)]
    without_settings: bool,
    /// Leave out the saved logins
    #[arg(long)]
    without_logins: bool,
    /// Restore a topic even if the registry of this cluster lacks its schemas
    #[arg(long)]
    without_schemas: bool,
    /// Go past objects that are missing, cut or changed, and name the lost offsets
    #[arg(long)]
    skip_damage: bool,
    /// The number of replicas [default: as saved]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// A setting of the topics, whatever was saved; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
    /// Restore a topic even if its retention will delete most of its records
    #[arg(long)]
    let_expire: bool,
    /// Only read and check what would be restored
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl Restore {
    pub async fn run(self, runtime: &Runtime) -> Result<(), Problem> {
        let mut request = Request {
            at_ms: self.at.map(Timestamp::get),
            topics: self.topics,
            exclude: self.exclude.unwrap_or_default(),
            new_name: self.new_name,
            groups: self.groups,
            lets_expire: self.let_expire,
            skips_acls: self.without_acls,
            skips_settings: self.without_settings,
            skips_logins: self.without_logins,
            skips_schemas: self.without_schemas,
            skips_damage: self.skip_damage,
            purpose: if self.dry_run {
                Purpose::DryRun
            } else {
                Purpose::Restore
            },
            replication_factor: self.replication_factor,
            ..Request::default()
        };
        for text in &self.settings {
            let setting = parse_set(text).map_err(|error| error.to_string())?;
            request.settings.insert(setting.key, setting.value);
        }

        let archive = self.store.open(runtime)?;
        let target = self.bootstrap.client(runtime).await?;
        let plan = prepare(&target, &archive, &request).await?;
        show::topics(
            plan.topics
                .iter()
                .map(|(name, topic)| (name.as_str(), &topic.saved)),
        );
        show::settings(plan.cluster_settings.iter(), &plan.state);
        show::limits(&plan.state);
        for what in &plan.lost {
            output::line(format_args!("lost: {what}"));
        }
        output::flush();
        plan.warnings.iter().for_each(output::problem);

        let counts = show::counts(plan.topics.len(), plan.groups.len(), &plan.state);
        let extent = if plan.lost.is_empty() {
            ""
        } else {
            "what is left of "
        };
        let what = format!("{extent}checkpoint {} ({counts})", plan.id.time());
        if self.dry_run {
            output::line(format_args!("would restore {what}"));
            return Ok(());
        }
        if plan.begun.is_some() {
            output::progress("going on with an interrupted restore");
        }

        let pace = Pace::new(runtime);
        let progress = |done: Progress| {
            let size = show::size(done.bytes);
            pace.say(format_args!(
                "pack {} of {}; {size}",
                done.packs, done.all_packs
            ));
        };
        let warnings = restore(&target, &archive, &plan, &progress)
            .await
            .map_err(|error| {
                format!(
                    "{error}. Repeat the command to go on, or discard the restore with \
                 `milena mirror delete {} --delete-topics`",
                    plan.mirror
                )
            })?;
        for warning in warnings {
            output::problem(format_args!("{warning}, but was not needed"));
        }
        output::line(format_args!("restored {what}"));
        if request.new_name.is_none() {
            output::progress(
                "later offsets will be used again: reset what keeps offsets outside of Kafka",
            );
        }
        Ok(())
    }
}
