//! Finds out whether the server's log is still the one from which the stored offset came.
//!
//! A server that is restored from a copy, or a standby that is promoted too early, writes other
//! transactions at positions that the connector has already passed. Postgres would skip them
//! without a word. Two checks find that: `Server::check` compares system identifiers, timelines and
//! the end of the log, and `Replay` compares transactions.

#[cfg(test)]
mod tests;

use milena_connect_api::{Error, Result};

use super::pgoutput::{Lsn, Message, format_lsn, parse_lsn};
use super::position::{Anchor, LogId, Position, Stored};
use crate::connection::Connection;
use crate::frame::Failure;

/// Why the changes cannot continue from the stored offset, although the slot may have it.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Loss {
    OtherCluster,
    OtherTimeline,
    ShortLog,
    OtherTransactions,
    NoPublication,
}

impl Loss {
    pub fn reason(self) -> &'static str {
        match self {
            Loss::OtherCluster => {
                "The stored offset is from a Postgres with another system identifier"
            }
            Loss::OtherTimeline => {
                "Postgres was restored or promoted at a point before the stored offset"
            }
            Loss::ShortLog => {
                "The log of Postgres ends before the stored offset, as after a restore"
            }
            Loss::OtherTransactions => {
                "The log of Postgres has other transactions than those that were delivered, as \
                 after a restore"
            }
            Loss::NoPublication => "The publication did not exist when a table was changed",
        }
    }
}

/// What a server says about its log.
#[derive(Clone, Debug)]
pub struct Server {
    pub system: u64,
    pub timeline: u32,
    pub end: Lsn,
    pub is_standby: bool,
    /// The earlier timelines, each with the position at which this server has left it.
    pub ancestors: Vec<(u32, Lsn)>,
}

impl Server {
    pub async fn identify(replication: &mut Connection) -> Result<Server> {
        // Asked first: a promotion between the two questions must not give a primary with the old
        // timeline.
        let [in_recovery] = replication.row("SELECT pg_is_in_recovery()").await?;
        let [system, timeline, end, _] = replication.row("IDENTIFY_SYSTEM").await?;
        let timeline: u32 = timeline.parse().map_err(|_| Failure::malformed())?;

        let mut ancestors = Vec::new();
        if timeline > 1 {
            let command = format!("TIMELINE_HISTORY {timeline}");
            match replication.row(&command).await {
                Ok([_, file]) => ancestors = parse_timelines(&file),
                // The file is missing, so no earlier timeline counts as an ancestor.
                Err(failure) if failure.is_one_of(&["58P01"]) => {}
                Err(failure) => return Err(failure.into()),
            }
        }

        Ok(Server {
            system: system.parse().map_err(|_| Failure::malformed())?,
            timeline,
            end: parse_lsn(&end).ok_or_else(Failure::malformed)?,
            is_standby: in_recovery == "t",
            ancestors,
        })
    }

    pub fn log_id(&self) -> LogId {
        // A standby can change its timeline while it streams, and does not tell.
        LogId {
            system: self.system,
            timeline: (!self.is_standby).then_some(self.timeline),
        }
    }

    /// `None` if the stored offset can be a position in this log.
    pub fn check(&self, stored: &Stored) -> Result<Option<Loss>> {
        let offset = stored.position.commit;
        if stored.log.is_some_and(|log| log.system != self.system) {
            return Ok(Some(Loss::OtherCluster));
        }

        if self.is_standby && self.end < offset {
            return Err(Error::Retriable(format!(
                "Postgres is a standby that has not yet reached the stored offset {}",
                format_lsn(offset)
            )));
        }

        if let Some(timeline) = stored.log.and_then(|log| log.timeline)
            && timeline != self.timeline
            && !self.follows(timeline, offset)
        {
            return Ok(Some(Loss::OtherTimeline));
        }

        Ok((self.end < offset).then_some(Loss::ShortLog))
    }

    /// Whether this server descends from `timeline`, and has not left it before `offset`.
    fn follows(&self, timeline: u32, offset: Lsn) -> bool {
        self.ancestors
            .iter()
            .any(|&(ancestor, left_at)| ancestor == timeline && offset <= left_at)
    }
}

/// From a history file, whose lines have a timeline, a position and a reason.
pub fn parse_timelines(file: &str) -> Vec<(u32, Lsn)> {
    file.lines().filter_map(parse_timeline).collect()
}

fn parse_timeline(line: &str) -> Option<(u32, Lsn)> {
    let mut words = line.split_whitespace();
    let timeline = words.next()?.parse().ok()?;
    let left_at = parse_lsn(words.next()?)?;
    Some((timeline, left_at))
}

/// Checks the beginning of a stream against what was delivered.
///
/// A copy of the disk has the same system identifier and timeline as the original, and its log can
/// have grown past the offset by the time the task starts. But the copy also has the slot as it was
/// then, so it can still send what it has written since. The stream therefore starts at the anchor
/// instead of the offset. The same log sends the anchor again, with the same position and time, and
/// no further transaction before the offset.
///
/// The slot must not advance until the replay is over, or the next start would have nothing to
/// compare.
#[derive(Debug)]
pub struct Replay {
    offset: Lsn,
    /// The transaction that must come first. `None` if it has come, or if the slot is past it.
    expected: Option<Anchor>,
    is_in_delivered_transaction: bool,
    pub is_over: bool,
}

/// What to do with a message of the stream.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Verdict {
    Apply,
    Skip,
    Diverged,
}

impl Replay {
    /// Where a stream must start to continue from `position`.
    pub fn start(position: &Position) -> Lsn {
        position
            .anchor
            .map_or(position.commit, |anchor| anchor.lsn.min(position.commit))
    }

    /// `confirmed` is the position of the slot, before which the server sends nothing.
    pub fn new(position: &Position, confirmed: Lsn) -> Replay {
        Replay {
            offset: position.commit,
            expected: position
                .anchor
                .filter(|anchor| anchor.micros.is_some() && anchor.lsn >= confirmed),
            is_in_delivered_transaction: false,
            is_over: position.anchor.is_none(),
        }
    }

    pub fn judge(&mut self, lsn: Lsn, message: &Message) -> Verdict {
        if self.is_over {
            return Verdict::Apply;
        }

        match *message {
            // The server describes a table only once.
            Message::Relation(_) => Verdict::Apply,
            _ if self.is_in_delivered_transaction => {
                self.is_in_delivered_transaction = !matches!(message, Message::Commit { .. });
                Verdict::Skip
            }
            Message::Begin { commit, micros, .. } => self.judge_transaction(commit, micros),
            // The log has passed the place of the expected transaction without sending it.
            _ if self.expected.is_some_and(|anchor| lsn > anchor.lsn) => Verdict::Diverged,
            _ => {
                self.is_over = self.expected.is_none() && lsn >= self.offset;
                if self.is_over && lsn > self.offset {
                    Verdict::Apply
                } else {
                    Verdict::Skip
                }
            }
        }
    }

    fn judge_transaction(&mut self, commit: Lsn, micros: i64) -> Verdict {
        let is_before_offset = commit < self.offset;
        let sent = Anchor {
            lsn: commit,
            micros: Some(micros),
        };
        let is_plausible = match self.expected.take() {
            Some(expected) => sent == expected,
            None => !is_before_offset,
        };
        if !is_plausible {
            return Verdict::Diverged;
        }

        self.is_in_delivered_transaction = is_before_offset;
        self.is_over = !is_before_offset;
        if is_before_offset {
            Verdict::Skip
        } else {
            Verdict::Apply
        }
    }
}
