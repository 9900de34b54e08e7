//! `milena mirror`: copies topics from another cluster at equal offsets, and takes them over.

mod flags;
mod show;

use std::time::Duration;

use clap::{Args, Subcommand};
use milena_client::Client;
use milena_mirror::protocol::Command;
use milena_mirror::{Options, Phase};
use milena_mirror_client::{control, topics};
use milena_mirroring::{Pair, Patience};
use milena_runtime::Runtime;
use milena_terminal::input::time::parse_duration;
use milena_terminal::{Problem, output};

use super::Bootstrap;
use super::dry_run::DryRun;
use flags::{OptionFlags, SourceFlags};

/// The topic of a Schema Registry.
const SCHEMAS: &str = "_schemas";

/// Copy topics from another Kafka at equal offsets, and take them over.
#[derive(Args)]
pub struct Mirror {
    #[command(subcommand)]
    action: Action,
}

#[derive(Args)]
struct Named {
    /// The name of the mirror
    name: String,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

#[derive(Args)]
struct Format {
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Subcommand)]
enum Action {
    /// Begin to copy topics, their settings and the offsets of their groups
    #[command(
        after_help = "Example:\n  milena mirror create old --from kafka1:9092 --topics 'orders.*|_schemas'"
    )]
    #[command(mut_arg("from", |arg| arg.required(true)))]
    #[command(mut_arg("topics", |arg| arg.required(true)))]
    Create {
        #[command(flatten)]
        source: SourceFlags,
        #[command(flatten)]
        options: OptionFlags,
        #[command(flatten)]
        mirror: Named,
    },
    /// List the mirrors with their lag
    #[command(after_help = "Example:\n  milena mirror list")]
    List {
        #[command(flatten)]
        format: Format,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Show how far each partition is, and why it has stopped
    #[command(after_help = "Example:\n  milena mirror describe old")]
    Describe {
        #[command(flatten)]
        format: Format,
        #[command(flatten)]
        mirror: Named,
    },
    /// Change what a mirror copies, its throttle, or its login
    #[command(after_help = "Example:\n  milena mirror alter old --throttle 50000000")]
    Alter {
        #[command(flatten)]
        source: SourceFlags,
        #[command(flatten)]
        options: OptionFlags,
        #[command(flatten)]
        mirror: Named,
    },
    /// Stop copying; the copies stay read-only
    #[command(after_help = "Example:\n  milena mirror pause old")]
    Pause {
        #[command(flatten)]
        mirror: Named,
    },
    /// Copy again, and let stopped partitions try again
    #[command(after_help = "Example:\n  milena mirror resume old")]
    Resume {
        /// Let partitions that have stopped at a gap go on without what the source has removed
        #[arg(long)]
        accept_loss: bool,
        #[command(flatten)]
        mirror: Named,
    },
    /// Compare the copies with the source, batch by batch
    #[command(after_help = "Example:\n  milena mirror verify old")]
    Verify {
        #[command(flatten)]
        source: SourceFlags,
        #[command(flatten)]
        format: Format,
        #[command(flatten)]
        mirror: Named,
    },
    /// Wait until the source stands still and is copied, then make the copies writable
    #[command(after_help = "Example:\n  milena mirror promote old")]
    Promote {
        /// How long the source must stand still
        #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "3s")]
        still_for: Duration,
        /// Give up after this time; the mirror then goes on
        #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "2m")]
        timeout: Duration,
        /// Go on although groups have members at the source, or keep offsets of their own here
        #[arg(long)]
        allow_active_groups: bool,
        #[command(flatten)]
        source: SourceFlags,
        #[command(flatten)]
        format: Format,
        #[command(flatten)]
        mirror: Named,
    },
    /// Make the copies writable at once, without the source, and list what may be missing
    #[command(after_help = "Example:\n  milena mirror failover old")]
    Failover {
        #[command(flatten)]
        format: Format,
        #[command(flatten)]
        mirror: Named,
    },
    /// On the old source: make it the copy of the cluster that has taken over
    #[command(after_help = "Example:\n  milena mirror reverse old -b site1:9092 --from site2:9092")]
    #[command(mut_arg("from", |arg| arg.required(true)))]
    Reverse {
        #[command(flatten)]
        source: SourceFlags,
        #[command(flatten)]
        dry_run: DryRun,
        #[command(flatten)]
        mirror: Named,
    },
    /// Delete a mirror and its login; after a cut-over its topics stay
    #[command(after_help = "Example:\n  milena mirror delete old")]
    Delete {
        /// Delete a mirror that was not cut over, with its read-only copies
        #[arg(long)]
        delete_topics: bool,
        #[command(flatten)]
        dry_run: DryRun,
        #[command(flatten)]
        mirror: Named,
    },
}

/// Runs the selected action.
pub async fn run(runtime: &Runtime, command: Mirror) -> Result<(), Problem> {
    let (name, bootstrap) = match &command.action {
        Action::List { bootstrap, .. } => ("", bootstrap),
        Action::Create { mirror, .. }
        | Action::Describe { mirror, .. }
        | Action::Alter { mirror, .. }
        | Action::Pause { mirror }
        | Action::Resume { mirror, .. }
        | Action::Verify { mirror, .. }
        | Action::Promote { mirror, .. }
        | Action::Failover { mirror, .. }
        | Action::Reverse { mirror, .. }
        | Action::Delete { mirror, .. } => (mirror.name.as_str(), &mirror.bootstrap),
    };
    let target = &bootstrap.client(runtime).await?;

    match &command.action {
        Action::Create {
            source, options, ..
        } => create(target, name, source, options).await?,
        Action::List { format, .. } => show::list(&control::list(target).await?, format.json),
        Action::Describe { format, .. } => {
            show::describe(name, &control::describe(target, name).await?, format.json)
        }
        Action::Alter {
            source, options, ..
        } => alter(target, name, source, options).await?,
        Action::Pause { .. } => {
            control::enter(target, name, Phase::Paused).await?;
            output::line(format_args!("paused mirror {name}"));
        }
        Action::Resume { accept_loss, .. } => {
            for partition in milena_mirroring::resume(target, name, *accept_loss).await? {
                output::line(format_args!("accepted the loss in {partition}"));
            }
            output::line(format_args!("resumed mirror {name}"));
        }
        Action::Verify { source, format, .. } => {
            let source = &source_of(target, name, source).await?;
            let result = milena_mirroring::verify(
                Pair {
                    name,
                    source,
                    target,
                },
                &say,
            )
            .await?;
            show::verification(&result, format.json)?;
        }
        Action::Promote {
            still_for,
            timeout,
            allow_active_groups,
            source,
            format,
            ..
        } => {
            let source = &source_of(target, name, source).await?;
            let patience = Patience {
                quiet: *still_for,
                timeout: *timeout,
                allows_active_groups: *allow_active_groups,
            };
            let outcome = milena_mirroring::promote(
                Pair {
                    name,
                    source,
                    target,
                },
                patience,
                &say,
            )
            .await?;
            show::outcome(name, &outcome, format.json)?;
        }
        Action::Failover { format, .. } => {
            let outcome = milena_mirroring::failover(target, name, &say).await?;
            show::outcome(name, &outcome, format.json)?;
            say(
                "what the source took after its last answer is missing too, and groups may read \
                 records again",
            );
        }
        Action::Reverse {
            source, dry_run, ..
        } => reverse(target, name, source, *dry_run).await?,
        Action::Delete {
            delete_topics,
            dry_run,
            ..
        } => delete(target, name, *delete_topics, *dry_run).await?,
    }
    Ok(())
}

fn say(text: &str) {
    output::progress(text);
}

async fn source_of(target: &Client, name: &str, flags: &SourceFlags) -> Result<Client, Problem> {
    let known = control::describe(target, name).await?.mirror.source.servers;
    Ok(flags.reach(target.runtime(), &known).await?.client)
}

async fn create(
    target: &Client,
    name: &str,
    source: &SourceFlags,
    options: &OptionFlags,
) -> Result<(), Problem> {
    let options = options.applied_to(Options {
        groups: ".*".to_owned(),
        ..Options::default()
    })?;
    let reached = source.reach(target.runtime(), &[]).await?;
    let source = &reached.client;
    let has_schemas = source
        .list_topics()
        .await
        .is_ok_and(|cluster| cluster.topics.contains_key(SCHEMAS));

    let selected = milena_mirroring::create(
        Pair {
            name,
            source,
            target,
        },
        reached.servers,
        reached.login,
        options,
    )
    .await?;
    output::line(format_args!("created mirror {name}"));
    if selected.is_empty() {
        output::problem("no topic matches yet; --topics is a regular expression for whole names");
    }
    if has_schemas && !selected.iter().any(|topic| topic.as_str() == SCHEMAS) {
        output::problem(format_args!(
            "schema ids follow only if --topics also matches {SCHEMAS}"
        ));
    }

    let created = milena_mirroring::until_created(target, name, &selected, &say).await;
    created.map_err(|error| format!("{error}; the mirror keeps trying"))?;
    for topic in selected {
        output::line(format_args!("copying {topic}"));
    }
    Ok(())
}

async fn alter(
    target: &Client,
    name: &str,
    source: &SourceFlags,
    options: &OptionFlags,
) -> Result<(), Problem> {
    let report = control::describe(target, name).await?;
    let options = options.applied_to(report.mirror.options.clone())?;
    if source.is_given() {
        let reached = source
            .reach(target.runtime(), &report.mirror.source.servers)
            .await?;
        // This fails for another cluster.
        topics::of_source(&reached.client, &report).await?;
        control::send(
            target,
            name,
            Command::Connect(reached.servers, reached.login),
        )
        .await?;
    }

    control::send(target, name, Command::Configure(options)).await?;
    output::line(format_args!("altered mirror {name}"));
    Ok(())
}

async fn reverse(
    target: &Client,
    name: &str,
    source: &SourceFlags,
    dry_run: DryRun,
) -> Result<(), Problem> {
    let reached = source.reach(target.runtime(), &[]).await?;
    let pair = Pair {
        name,
        source: &reached.client,
        target,
    };
    if dry_run.is_on {
        for tail in milena_mirroring::find_tails(pair).await? {
            output::line(format_args!(
                "would copy {} anew, and keep its tail in {}",
                tail.topic, tail.saved_in
            ));
        }
        output::line(format_args!("would reverse mirror {name}"));
        return Ok(());
    }

    for tail in milena_mirroring::reverse(pair, reached.servers, reached.login, &say).await? {
        output::line(format_args!(
            "{} is copied anew; its tail is in {}",
            tail.topic, tail.saved_in
        ));
    }
    output::line(format_args!(
        "reversed mirror {name}: this cluster is the copy"
    ));
    Ok(())
}

async fn delete(
    target: &Client,
    name: &str,
    with_topics: bool,
    dry_run: DryRun,
) -> Result<(), Problem> {
    let report = control::describe(target, name).await?;
    if !dry_run.is_on {
        milena_mirroring::delete(target, name, with_topics).await?;
    }

    if with_topics {
        for topic in report.topics.keys() {
            output::line(format_args!("{} topic {topic}", dry_run.deleted()));
        }
    }
    output::line(format_args!("{} mirror {name}", dry_run.deleted()));
    Ok(())
}
