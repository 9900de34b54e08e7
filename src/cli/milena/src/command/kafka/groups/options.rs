//! The flags that the tools for consumer, share and streams groups have in common.

use std::time::Duration;

use clap::{ArgGroup, Args};
use milena_admin::offsets::Target;
use milena_client::GroupState;
use milena_terminal::input::time::{parse_duration, parse_time};
use milena_types::{Offset, Timestamp};

use crate::command::kafka::failure::Outcome;
use crate::command::kafka::session::Brokers;

pub const CHANGES: [&str; 3] = ["delete", "delete_offsets", "reset_offsets"];

// Each tool adds its flags for topics, and puts those that suit `--delete-offsets` into `topics`.
#[derive(Args)]
#[command(group(ArgGroup::new("action").required(true)))]
#[command(group(ArgGroup::new("view").conflicts_with_all(CHANGES)))]
pub struct Common {
    #[command(flatten)]
    pub brokers: Brokers,
    /// List the groups
    #[arg(long, group = "action")]
    pub list: bool,
    /// Show offsets, members or the state
    #[arg(long, group = "action", requires = "which")]
    pub describe: bool,
    /// Delete groups
    #[arg(long, group = "action", requires = "which")]
    pub delete: bool,
    /// Delete the offsets of one group for some topics
    #[arg(long, group = "action", requires_all = ["group", "topics"], conflicts_with = "all_groups")]
    pub delete_offsets: bool,
    /// Show new offsets, and commit them with --execute
    #[arg(long, group = "action", requires_all = ["which", "target"])]
    pub reset_offsets: bool,
    /// A group; may be given several times
    #[arg(long, group = "which", conflicts_with = "list")]
    pub group: Vec<String>,
    /// All groups
    #[arg(long, group = "which")]
    pub all_groups: bool,
    /// Show offsets and lag, which is the default
    #[arg(long, group = "view", conflicts_with = "list")]
    offsets: bool,
    /// Show the members
    #[arg(long, group = "view", conflicts_with = "list")]
    pub members: bool,
    /// Show the state; with --list, of groups in these states
    #[arg(long, group = "view", num_args = 0..=1, value_delimiter = ',')]
    pub state: Option<Vec<GroupState>>,
    /// Also show epochs and assignments
    #[arg(long, conflicts_with = "list", conflicts_with_all = CHANGES)]
    pub verbose: bool,
    /// Reset to the start of each log
    #[arg(long, group = "target")]
    pub to_earliest: bool,
    /// Reset to the end of each log
    #[arg(long, group = "target")]
    pub to_latest: bool,
    /// Reset to the committed offsets
    #[arg(long, group = "target")]
    pub to_current: bool,
    /// Reset to this offset
    #[arg(long, group = "target", value_name = "OFFSET")]
    pub to_offset: Option<i64>,
    /// Add this number to the committed offsets
    #[arg(long, group = "target", value_name = "COUNT")]
    pub shift_by: Option<i64>,
    /// Reset to a time, such as 2026-11-05T14:30:00.000
    #[arg(long, group = "target", value_name = "TIME", value_parser = parse_time)]
    pub to_datetime: Option<Timestamp>,
    /// Reset to this long ago, such as PT2H
    #[arg(long, group = "target", value_name = "DURATION", value_parser = parse_duration)]
    pub by_duration: Option<Duration>,
    /// Reset to the offsets in a file from --export
    #[arg(long, group = "target", value_name = "FILE")]
    pub from_file: Option<String>,
    /// Commit the new offsets
    #[arg(long)]
    pub execute: bool,
    /// Only show the new offsets
    #[arg(long, conflicts_with_all = ["execute", "delete", "delete_offsets"])]
    pub dry_run: bool,
    /// Print the new offsets as CSV
    #[arg(long)]
    pub export: bool,
    /// How long each call may take
    #[arg(long, value_name = "MS", default_value_t = 30_000)]
    pub timeout: u32,
}

impl Common {
    /// Makes the checks that the parser cannot make.
    pub fn check(&self) -> Outcome {
        if self.describe && self.state.as_ref().is_some_and(|states| !states.is_empty()) {
            return Err("with --describe, --state takes no value".into());
        }
        Ok(())
    }

    pub fn demand_execute_or_dry_run(&self) -> Outcome {
        if self.reset_offsets && !self.execute && !self.dry_run {
            return Err("--reset-offsets needs --execute or --dry-run".into());
        }
        Ok(())
    }

    /// Where a reset leads, unless it is from a file.
    pub fn target(&self, now: Timestamp) -> Target {
        if let Some(offset) = self.to_offset {
            Target::Offset(Offset(offset))
        } else if let Some(count) = self.shift_by {
            Target::Shift(count)
        } else if let Some(time) = self.to_datetime {
            Target::Time(time)
        } else if let Some(age) = self.by_duration {
            let age = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
            Target::Time(Timestamp(now.get().saturating_sub(age).max(0)))
        } else if self.to_earliest {
            Target::Earliest
        } else if self.to_latest {
            Target::Latest
        } else {
            Target::Current
        }
    }
}
