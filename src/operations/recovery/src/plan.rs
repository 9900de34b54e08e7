//! Computes the new metadata log from the surveys. Pure.

use std::collections::{BTreeMap, BTreeSet};

use milena_metalog::offline::WholeLog;
use milena_metalog::{SnapshotId, VoterSet, recovered_epoch};
use milena_tiering::quorums::recovered_offset;
use milena_types::{LeaderEpoch, Offset, Timestamp};

use crate::error::{RecoveryError, unless_used_up};
use crate::members;
use crate::rewrite::Rewrite;
use crate::source::Source;
use crate::survey::{Log, Survey, checksum};
use crate::warning::Warning;

/// What the operator decides.
#[derive(Clone, Default)]
pub struct Choices {
    /// All nodes of the old cluster that have no survey.
    pub lost: Vec<i32>,
    /// The node whose metadata counts, in place of the newest.
    pub metadata_of: Option<i32>,
    /// Whether retention is switched off even if nothing proves that the metadata is stale.
    pub holds_retention: bool,
}

/// A recovery.
pub struct Plan {
    /// The surveys, by node id.
    pub surveys: Vec<Survey>,
    /// The node whose metadata counts.
    pub source: i32,
    /// The new voters.
    pub voters: VoterSet,
    /// What the operator must know, each with the partitions or topics that it concerns.
    pub warnings: BTreeMap<Warning, BTreeSet<String>>,
    pub(crate) diverged: BTreeSet<Log>,
    pub(crate) log: WholeLog,
}

impl Plan {
    /// The plan for the surveyed nodes.
    pub fn new(mut surveys: Vec<Survey>, choices: &Choices) -> Result<Plan, RecoveryError> {
        surveys.sort_by_key(|survey| survey.node);
        members::check_one_cluster(&surveys)?;

        let source = Source::choose(&surveys, choices.metadata_of)?;
        let best = source.survey();
        members::check_complete(
            &surveys,
            source.image(),
            &best.metadata.voters,
            &choices.lost,
        )?;
        let voters = members::voters(&surveys)?;
        let are_fixed = members::are_fixed(&surveys, &voters)?;

        let holds_retention = choices.holds_retention || source.is_stale();
        let checksum = checksum(&(&surveys, best.node, holds_retention));
        let mut rewrite = Rewrite::new(&source, checksum);
        if holds_retention {
            rewrite.hold_retention();
        }

        let log = WholeLog {
            id: first_position(&source, choices, checksum)?,
            newest: Timestamp(best.metadata.time_ms),
            voters: (!are_fixed).then(|| voters.clone()),
            records: rewrite.records()?,
        };
        let Rewrite {
            warnings, diverged, ..
        } = rewrite;
        Ok(Plan {
            source: best.node,
            surveys,
            voters,
            warnings,
            diverged,
            log,
        })
    }

    /// A name that is the same wherever the surveys and the choices are the same.
    pub fn id(&self) -> String {
        let offset = self.log.id.end.get();
        format!("{:08x}", (offset ^ (offset >> 32)) as u32)
    }
}

/// Where the new log begins. Broker epochs are offsets, so they rise too.
///
/// Replicas take logs that end at the same position for equal. The `checksum` keeps two nodes that
/// were given different plans from that mistake.
fn first_position(
    source: &Source<'_>,
    choices: &Choices,
    checksum: u32,
) -> Result<SnapshotId, RecoveryError> {
    let mut end = 0;
    let mut epoch = 0;
    for Survey { metadata, .. } in source.surveys {
        end = metadata.end.max(end);
        epoch = metadata.epoch.max(epoch);
    }

    // A node that was formatted for this recovery has no metadata.
    let survivors = source
        .images
        .iter()
        .filter(|image| !image.is_empty())
        .count();
    let has_most_nodes = 2 * survivors > source.surveys.len() + choices.lost.len();
    Ok(SnapshotId {
        end: unless_used_up(recovered_offset(
            Offset(end),
            source.survey().node,
            has_most_nodes,
            checksum,
        ))?,
        epoch: unless_used_up(recovered_epoch(LeaderEpoch(epoch)))?,
    })
}
