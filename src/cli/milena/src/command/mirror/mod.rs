//! `milena mirror`: copies topics from another cluster at equal offsets, and takes them over.

mod flags;
mod show;

use std::time::Duration;

use clap::{Args, Subcommand};
use milena_client::Client;
use milena_mirror_admin::{Kind, Pair, Patterns, Terms};
use milena_mirror_requests::{control, topics};
use milena_mirror_rules::protocol::Command;
use milena_mirror_rules::{Options, Phase};
use milena_runtime::Runtime;
use milena_terminal::input::time::parse_duration;
use milena_terminal::{Problem, output};

use super::Bootstrap;
use super::dry_run::DryRun;
use flags::{AcceptFlags, LoginFlags, OptionFlags, SourceFlags};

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

#[derive(Args)]
struct CutOver {
    /// Take over only the topics that this regular expression matches; the others go on following
    #[arg(long, value_name = "PATTERN")]
    topics: Option<String>,
    /// Only show the audit
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    format: Format,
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
        source: LoginFlags,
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
        source: LoginFlags,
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
    /// Compare records, groups, settings and ACLs with those of the source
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
        #[command(flatten)]
        accept: AcceptFlags,
        #[command(flatten)]
        source: SourceFlags,
        #[command(flatten)]
        cut_over: CutOver,
        #[command(flatten)]
        mirror: Named,
    },
    /// Make the copies writable at once, without the source, and list what may be missing
    #[command(after_help = "Example:\n  milena mirror failover old")]
    Failover {
        /// Also open the topics of an unfinished restore
        #[arg(long)]
        accept_loss: bool,
        #[command(flatten)]
        cut_over: CutOver,
        #[command(flatten)]
        mirror: Named,
    },
    /// On the old source: make it the copy of the cluster that has taken over
    #[command(after_help = "Example:\n  milena mirror reverse old -b site1:9092 --from site2:9092")]
    #[command(mut_arg("from", |arg| arg.required(true)))]
    Reverse {
        #[command(flatten)]
        source: LoginFlags,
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
            for partition in milena_mirror_admin::resume(target, name, *accept_loss).await? {
                output::line(format_args!("accepted the loss in {partition}"));
            }
            output::line(format_args!("resumed mirror {name}"));
        }
        Action::Verify { source, format, .. } => {
            let source = &source_of(target, name, source).await?;
            let result = milena_mirror_admin::verify(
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
            accept,
            source,
            cut_over,
            ..
        } => {
            let source = &source_of(target, name, source).await?;
            let terms = Terms {
                topics: cut_over.topics.as_deref(),
                quiet: *still_for,
                timeout: *timeout,
                accepted: &accept.kinds(),
            };
            promote(
                Pair {
                    name,
                    source,
                    target,
                },
                terms,
                cut_over,
            )
            .await?;
        }
        Action::Failover {
            accept_loss,
            cut_over,
            ..
        } => failover(target, name, *accept_loss, cut_over).await?,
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
    output::progress(output::printable(text));
}

async fn source_of(target: &Client, name: &str, flags: &SourceFlags) -> Result<Client, Problem> {
    let known = control::describe(target, name).await?.mirror.source.servers;
    Ok(flags.reach(target.runtime(), &known).await?.client)
}

async fn create(
    target: &Client,
    name: &str,
    source: &LoginFlags,
    options: &OptionFlags,
) -> Result<(), Problem> {
    let options = options.applied_to(Options {
        groups: ".*".to_owned(),
        ..Options::default()
    })?;
    let reached = source.reach(target.runtime(), &[]).await?;
    let has_node_login = source.node_login.is_some();
    let source = &reached.client;

    let selected = milena_mirror_admin::create(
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
    show::patterns(source, &control::describe(target, name).await?).await;

    if has_node_login {
        milena_mirror_admin::check_login(target, name)
            .await
            .map_err(|error| format!("{error}; the mirror keeps trying"))?;
    }
    let created = milena_mirror_admin::until_created(target, name, &selected, &say).await;
    created.map_err(|error| format!("{error}; the mirror keeps trying"))?;
    for topic in selected {
        output::line(format_args!("copying {topic}"));
    }
    Ok(())
}

async fn alter(
    target: &Client,
    name: &str,
    source: &LoginFlags,
    options: &OptionFlags,
) -> Result<(), Problem> {
    let mut report = control::describe(target, name).await?;
    let before = report.mirror.options.clone();
    let options = options.applied_to(before.clone())?;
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

    control::send(target, name, Command::Configure(options.clone())).await?;
    output::line(format_args!("altered mirror {name}"));
    if source.node_login.is_some() {
        milena_mirror_admin::check_login(target, name)
            .await
            .map_err(|error| format!("{error}; the mirror keeps trying"))?;
    }

    if options.topics == before.topics
        && options.exclude == before.exclude
        && options.groups == before.groups
    {
        return Ok(());
    }

    report.mirror.options = options;
    match source
        .source
        .reach(target.runtime(), &report.mirror.source.servers)
        .await
    {
        Ok(reached) => show::patterns(&reached.client, &report).await,
        Err(error) => output::problem(format_args!("the patterns were not tried: {error}")),
    }
    Patterns::unselected_copies(&report)?
        .iter()
        .for_each(output::problem);
    Ok(())
}

async fn promote(pair: Pair<'_>, terms: Terms<'_>, flags: &CutOver) -> Result<(), Problem> {
    if flags.dry_run {
        let audit = milena_mirror_admin::audit_promotion(pair, terms, &say).await?;
        show::audit(&audit, flags.format.json);

        let name = pair.name;
        if let Some(reason) = audit.obstacle(terms.accepted, Kind::InUse) {
            return Err(format!("mirror {name} would not be promoted: {reason}"));
        }
        say(&format!("mirror {name} would be promoted"));
        return Ok(());
    }

    let outcome = milena_mirror_admin::promote(pair, terms, &say).await?;
    show::outcome(pair.name, &outcome, flags.format.json)?;

    // This can only be a command that comes after the cut-over, such as that of a failover.
    match outcome.audit.refusal(terms.accepted) {
        Some(reason) => Err(format!("the topics take writes, but {reason}")),
        None => Ok(()),
    }
}

async fn failover(
    target: &Client,
    name: &str,
    accepts_loss: bool,
    flags: &CutOver,
) -> Result<(), Problem> {
    let topics = flags.topics.as_deref();
    let report = control::describe(target, name).await?;
    if report.mirror.phase == Phase::Restoring && !accepts_loss {
        return Err(format!(
            "{name} is an unfinished restore: repeat `milena backup restore`, or open its topics \
             as they are with --accept-loss"
        ));
    }
    if flags.dry_run {
        show::audit(
            &milena_mirror_admin::audit_failover(target, &report, topics, &say).await?,
            flags.format.json,
        );
        return Ok(());
    }

    let outcome = milena_mirror_admin::failover_wave(target, name, topics, &say).await?;
    show::outcome(name, &outcome, flags.format.json)?;
    say("groups may read their last records again");
    Ok(())
}

async fn reverse(
    target: &Client,
    name: &str,
    source: &LoginFlags,
    dry_run: DryRun,
) -> Result<(), Problem> {
    let reached = source.reach(target.runtime(), &[]).await?;
    let pair = Pair {
        name,
        source: &reached.client,
        target,
    };
    if dry_run.is_on {
        let plan = milena_mirror_admin::plan_reversal(pair, &say).await?;
        show::reversal(&plan, dry_run);
        if plan
            .audit
            .findings
            .iter()
            .any(|finding| finding.kind == Kind::InUse)
        {
            return Err(format!(
                "mirror {name} would be reversed only once those groups have stopped"
            ));
        }
        output::line(format_args!("would reverse mirror {name}"));
        return Ok(());
    }

    let reversal = milena_mirror_admin::reverse(pair, reached.servers, reached.login, &say).await?;
    show::reversal(&reversal, dry_run);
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
    let copies = if with_topics {
        milena_mirror_admin::deletable_copies(name, &report)?
    } else {
        Vec::new()
    };
    if !dry_run.is_on {
        milena_mirror_admin::delete(target, name, with_topics).await?;
    }

    for topic in copies {
        output::line(format_args!("{} topic {topic}", dry_run.deleted()));
    }
    output::line(format_args!("{} mirror {name}", dry_run.deleted()));
    Ok(())
}
