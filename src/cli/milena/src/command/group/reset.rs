//! `milena group reset`: changes the committed offsets of groups without members, or the start
//! offsets of share groups.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::ops::Range;
use std::time::Duration;

use clap::{ArgGroup, Args};
use milena_admin::offsets::{Adjustment, Effect, NewOffset, Target, new_offset};
use milena_client::{Client, GroupFilter, GroupState, GroupType};
use milena_runtime::Runtime;
use milena_terminal::input::ambiguity::check_distant_offset;
use milena_terminal::input::position::{Moment, parse_target};
use milena_terminal::input::time::{parse_duration, show_time};
use milena_terminal::{Problem, output};
use milena_types::{ErrorCode, Offset, Timestamp, TopicPartition};
use serde_json::json;

use super::offsets_file::{self, FileOffset};
use super::scope::{self, Scope};
use super::{NONE, explain, is_missing, report, unsupported};
use crate::command::Bootstrap;

/// The maximum size of a file with offsets: a million partitions.
const FILE_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// The arguments of `milena group reset`.
#[derive(Args)]
#[command(group = ArgGroup::new("scope").required(true))]
#[command(group = ArgGroup::new("target").required(true))]
pub struct Reset {
    /// The groups; with --from-file, all groups in the file by default
    #[arg(required_unless_present = "from_file")]
    groups: Vec<String>,
    /// Reset this topic, or some of its partitions: orders, orders:0,1, orders:0-3; may be given
    /// several times
    #[arg(long, value_name = "TOPIC", group = "scope")]
    topic: Vec<Scope>,
    /// Reset all partitions for which the group has committed an offset
    #[arg(long, group = "scope")]
    all_topics: bool,
    /// The new position: earliest, latest, current, an offset, @milliseconds since 1970, or a time
    /// like 2026-11-05T14:30:00+01:00 (UTC without a zone)
    #[arg(long, value_name = "POSITION", group = "target", value_parser = parse_target)]
    to: Option<Target>,
    /// Go back to the records since this long ago: 30m, 1d12h, PT1H30M
    #[arg(long, value_name = "DURATION", group = "target", value_parser = parse_duration)]
    by_duration: Option<Duration>,
    /// Skip so many records, or repeat them if the number is negative
    #[arg(
        long,
        value_name = "NUMBER",
        group = "target",
        allow_negative_numbers = true
    )]
    shift_by: Option<i64>,
    /// Commit the offsets in this CSV file: topic, partition, offset, with the group in front if
    /// there are several. `-` is standard input
    #[arg(long, value_name = "FILE", groups = ["scope", "target"])]
    from_file: Option<String>,
    /// Create groups that do not exist as share groups
    #[arg(long)]
    share: bool,
    /// Commit the new offsets. Without this, they are only shown
    #[arg(long)]
    execute: bool,
    /// Change nothing, as without --execute
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    /// Print the new offsets as CSV for --from-file
    #[arg(long, conflicts_with = "json")]
    csv: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// The change of a committed offset.
struct Change {
    before: Option<Offset>,
    after: NewOffset,
    /// The offsets that the log has.
    stored: Range<Offset>,
}

/// The current offsets of a group. A share group may have a partition without an offset.
type Positions = BTreeMap<TopicPartition, Option<Offset>>;

/// The changes of each group.
type Plan = BTreeMap<String, BTreeMap<TopicPartition, Change>>;

/// The targets of each group.
type Targets = BTreeMap<String, BTreeMap<TopicPartition, Target>>;

/// Shows the new offsets, and commits them with `--execute`.
pub async fn run(runtime: &Runtime, reset: Reset) -> Result<(), Problem> {
    let client = reset.bootstrap.client(runtime).await?;
    let in_file = match &reset.from_file {
        Some(file) => {
            let name = file.clone();
            let bytes = runtime.blocking(move || read_file(&name)).await?;
            offsets_file::read(&bytes).map_err(|error| format!("{file}: {error}"))?
        }
        None => Vec::new(),
    };

    let groups = groups(&reset, &in_file)?;
    let share_groups = check_inactive(&client, &groups, reset.share).await?;

    let committed = committed(&client, &groups, &share_groups).await?;
    let targets = match &reset.from_file {
        Some(file) => from_file(&groups, in_file).map_err(|error| format!("{file}: {error}"))?,
        None => of_scope(&client, &reset, runtime.clock.wall(), &committed).await?,
    };
    let plan = plan(&client, targets, committed, reset.all_topics).await?;

    let is_printed = print(&reset, &plan);
    if reset.execute {
        return commit(&client, &plan, &share_groups).await;
    }

    if is_printed && !reset.json {
        print_effects(&plan);
        output::problem("nothing was changed: use --execute to commit these offsets");
    }

    Ok(())
}

#[allow(clippy::disallowed_types, reason = "the command line reads its input")]
fn read_file(name: &str) -> Result<Vec<u8>, Problem> {
    let mut bytes = Vec::new();
    let read = match name {
        "-" => std::io::stdin()
            .lock()
            .take(FILE_BYTES_MAX + 1)
            .read_to_end(&mut bytes),
        _ => std::fs::File::open(name)
            .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)),
    };

    match read {
        Err(error) => Err(format!("{name}: {error}")),
        Ok(size) if size as u64 > FILE_BYTES_MAX => {
            Err(format!("{name} is larger than {FILE_BYTES_MAX} bytes"))
        }
        Ok(_) => Ok(bytes),
    }
}

/// The groups to reset: those in the arguments, or those in the file.
fn groups(reset: &Reset, in_file: &[FileOffset]) -> Result<Vec<String>, Problem> {
    let named: BTreeSet<String> = reset.groups.iter().cloned().collect();
    let in_file_groups: BTreeSet<String> = in_file
        .iter()
        .filter_map(|offset| offset.group.clone())
        .collect();
    let file = reset.from_file.as_deref().unwrap_or_default();

    if in_file_groups.is_empty() {
        if !in_file.is_empty() && named.len() != 1 {
            return Err(format!(
                "{file} does not say which group the offsets are for: name one group"
            ));
        }
    } else if let Some(missing) = named.difference(&in_file_groups).next() {
        return Err(format!("{file} has no offsets of group {missing:?}"));
    }

    let groups = if named.is_empty() {
        in_file_groups
    } else {
        named
    };
    Ok(groups.into_iter().collect())
}

/// Fails if a group has members, since their next commit would replace the new offsets. A group
/// that does not exist is created by the commit. Returns the share groups, with the new ones if
/// `creates_share_groups`.
async fn check_inactive(
    client: &Client,
    groups: &[String],
    creates_share_groups: bool,
) -> Result<Vec<String>, Problem> {
    let described = client
        .describe_groups(groups)
        .await
        .map_err(|error| error.to_string())?;

    let mut share_groups = Vec::new();
    let mut missing = Vec::new();
    for (id, group) in described {
        match group {
            Ok(group) if group.state == GroupState::Empty => {
                if group.group_type == GroupType::Share {
                    share_groups.push(id);
                } else if creates_share_groups {
                    return Err(format!("group {id:?} exists and is not a share group"));
                }
            }
            Ok(group) => {
                return Err(format!(
                    "group {id:?} has members (state {}): stop them first, since their commits \
                     would replace the new offsets",
                    group.state
                ));
            }
            Err(error) if is_missing(&error) => missing.push(id),
            Err(error) => return Err(explain(client, &id, &error).await),
        }
    }

    if let Some(first) = missing.first() {
        // brokers report groups of other types as missing
        let listed = client
            .list_groups(&GroupFilter::default())
            .await
            .map_err(|error| error.to_string())?;
        if let Some(other) = listed.iter().find(|listed| missing.contains(&listed.id)) {
            return Err(unsupported(other));
        }

        let more = if missing.len() > 1 {
            format!(", and {} more", missing.len() - 1)
        } else {
            String::new()
        };
        output::problem(format_args!(
            "committing offsets creates the group {first:?}{more}"
        ));
    }

    if creates_share_groups {
        share_groups.extend(missing);
    }
    Ok(share_groups)
}

/// The current offsets of `groups`, of which `share_groups` are a part.
async fn committed(
    client: &Client,
    groups: &[String],
    share_groups: &[String],
) -> Result<BTreeMap<String, Positions>, Problem> {
    let mut others = groups.to_vec();
    others.retain(|group| !share_groups.contains(group));
    let committed = client
        .committed_offsets(&others)
        .await
        .map_err(|error| error.to_string())?;
    let started = client
        .share_offsets(share_groups)
        .await
        .map_err(|error| error.to_string())?;

    let mut by_group = BTreeMap::new();
    for (group, offsets) in committed {
        let offsets = offsets.map_err(|error| error.to_string())?.into_iter();
        let positions = offsets.map(|(partition, found)| (partition, Some(found.offset)));
        by_group.insert(group, positions.collect());
    }
    for (group, offsets) in started {
        let offsets = match offsets {
            Err(error) if is_missing(&error) => BTreeMap::new(),
            offsets => offsets.map_err(|error| error.to_string())?,
        };
        let positions = offsets
            .into_iter()
            .map(|(partition, found)| (partition, found.start));
        by_group.insert(group, positions.collect());
    }
    Ok(by_group)
}

/// The same target for all partitions that the arguments select.
async fn of_scope(
    client: &Client,
    reset: &Reset,
    now: Timestamp,
    committed: &BTreeMap<String, Positions>,
) -> Result<Targets, Problem> {
    let target = if let Some(target) = reset.to {
        target
    } else if let Some(duration) = reset.by_duration {
        Target::Time(Moment::Ago(duration).as_of(now))
    } else if let Some(shift) = reset.shift_by {
        Target::Shift(shift)
    } else {
        return Err("no position is given".to_owned());
    };

    let selected = if reset.all_topics {
        BTreeSet::new()
    } else {
        scope::partitions(client, &reset.topic).await?
    };

    let mut targets = Targets::new();
    for (group, offsets) in committed {
        let partitions: BTreeSet<&TopicPartition> = if reset.all_topics {
            offsets.keys().collect()
        } else {
            selected.iter().collect()
        };
        if partitions.is_empty() {
            return Err(format!(
                "group {group:?} has no committed offsets: name its topics with --topic"
            ));
        }

        let of_group = partitions
            .into_iter()
            .map(|partition| (partition.clone(), target));
        targets.insert(group.clone(), of_group.collect());
    }

    Ok(targets)
}

/// The offsets in the file, for those groups that are reset.
fn from_file(groups: &[String], in_file: Vec<FileOffset>) -> Result<Targets, Problem> {
    let mut targets: Targets = groups
        .iter()
        .map(|group| (group.clone(), BTreeMap::new()))
        .collect();

    let mut left_out = 0;
    for FileOffset {
        group,
        partition,
        offset,
    } in in_file
    {
        let group = group
            .as_ref()
            .or(groups.first())
            .ok_or("no group is given")?;

        match targets.get_mut(group) {
            Some(targets) => {
                targets.insert(partition, Target::Offset(offset));
            }
            None => left_out += 1,
        }
    }

    if left_out > 0 {
        output::problem(format_args!(
            "{left_out} offsets of other groups in the file are left out"
        ));
    }

    Ok(targets)
}

/// Looks up what the targets need, and decides all new offsets. Partitions that do not exist any
/// more are left out if the user did not name them.
async fn plan(
    client: &Client,
    targets: Targets,
    committed: BTreeMap<String, Positions>,
    may_skip: bool,
) -> Result<Plan, Problem> {
    let all: BTreeSet<TopicPartition> = targets
        .values()
        .flat_map(|targets| targets.keys().cloned())
        .collect();
    let time = targets
        .values()
        .flat_map(BTreeMap::values)
        .find_map(|target| target.time());
    let logs = milena_admin::offsets::look_up(client, &all, time).await;
    let logs = logs.map_err(|error| error.to_string())?;

    let mut plan = Plan::new();
    for (group, targets) in targets {
        let changes = plan.entry(group.clone()).or_default();
        for (partition, target) in targets {
            let before = committed
                .get(&group)
                .and_then(|offsets| *offsets.get(&partition)?);

            match &logs[&partition] {
                Ok(log) => {
                    let after = new_offset(target, before, *log)
                        .map_err(|error| format!("{group:?}, {partition}: {error}"))?;
                    if let Some(Adjustment::AfterEnd(offset)) = after.adjustment {
                        check_distant_offset(offset.get())?;
                    }
                    changes.insert(
                        partition,
                        Change {
                            before,
                            after,
                            stored: log.start..log.end,
                        },
                    );
                }
                Err(error)
                    if may_skip && error.code() == Some(ErrorCode::UnknownTopicOrPartition) =>
                {
                    output::problem(format_args!(
                        "{partition} does not exist any more and is left out"
                    ));
                }
                Err(error) => return Err(error.to_string()),
            }
        }
    }

    Ok(plan)
}

fn print_effects(plan: &Plan) {
    for (group, changes) in plan {
        let mut effect = Effect::default();
        for change in changes.values() {
            if let Some(before) = change.before {
                effect.add(&change.stored, before, change.after.offset);
            }
        }
        for clause in effect.clauses() {
            output::problem(format_args!("{group}: {clause}"));
        }
    }
}

fn note(adjustment: Adjustment) -> String {
    match adjustment {
        Adjustment::BeforeStart(offset) => format!("the log starts after offset {offset}"),
        Adjustment::AfterEnd(offset) => format!("the log ends before offset {offset}"),
        Adjustment::NotCommitted => "no committed offset: the end of the log".to_owned(),
        Adjustment::NoRecordSince(time) => {
            format!("no record since {}: the end of the log", show_time(time))
        }
    }
}

/// Returns false if standard output is closed.
fn print(reset: &Reset, plan: &Plan) -> bool {
    let mut changes = Vec::new();
    for (group, of_group) in plan {
        for (partition, change) in of_group {
            changes.push((group, partition, change));
        }
    }

    if reset.csv {
        let has_group_column = plan.len() != 1;
        for (group, partition, change) in changes {
            let group = has_group_column.then_some(group.as_str());
            if !output::line(offsets_file::write(group, partition, change.after.offset)) {
                return false;
            }
        }
        return true;
    }

    if reset.json {
        return output::json_array(changes.into_iter().map(|(group, partition, change)| {
            json!({
                "group": group,
                "topic": partition.topic.as_str(),
                "partition": partition.partition.get(),
                "committed": change.before.map(Offset::get),
                "new": change.after.offset.get(),
                "note": change.after.adjustment.map(note),
            })
        }));
    }

    let mut rows = Vec::new();
    for (group, partition, change) in changes {
        let before = change
            .before
            .map_or_else(|| NONE.to_owned(), |offset| offset.to_string());
        rows.push(vec![
            group.clone(),
            partition.topic.to_string(),
            partition.partition.to_string(),
            before,
            change.after.offset.to_string(),
            change.after.adjustment.map(note).unwrap_or_default(),
        ]);
    }
    output::table(
        &["GROUP", "TOPIC", "PARTITION", "COMMITTED", "NEW", "NOTE"],
        &rows,
    )
}

async fn commit(client: &Client, plan: &Plan, share_groups: &[String]) -> Result<(), Problem> {
    let mut count = 0;
    let mut problems = Vec::new();
    for (group, changes) in plan {
        let offsets = changes
            .iter()
            .map(|(partition, change)| (partition.clone(), change.after.offset))
            .collect();
        let is_share_group = share_groups.contains(group);

        match milena_admin::offsets::commit(client, group, is_share_group, &offsets).await {
            Err(error) => problems.push(explain(client, group, &error).await),
            Ok(refused) => {
                count += changes.len() - refused.len();
                for (partition, error) in &refused {
                    problems.push(format!("{partition}: {error}"));
                }
            }
        }
    }

    output::problem(format_args!("committed {count} offsets"));
    report(problems)
}
