//! Fills the partitions of a restore from the packs, beginning where each partition ends.

use std::collections::{BTreeMap, VecDeque};

use futures_util::future::join;
use futures_util::stream::{BoxStream, StreamExt};
use milena_client::{Bytes, Client};
use milena_mirror_rules::MirrorReport;
use milena_mirror_rules::backup::Placement;
use milena_mirror_rules::follow::bridge;
use milena_types::{Offset, PartitionIndex, Timestamp, TopicId, TopicPartition};

use super::plan::Plan;
use super::sender::{Load, Piece, Sender};
use super::survey::Gap;
use crate::archive::Archive;
use crate::error::{Error, Result, refuse};
use crate::format::Extent;
use crate::packs::{self, Pack};

/// The leaders get about so many bytes at once, while the next ones are read.
const LOAD_BYTES: u64 = 8 << 20;
const LOAD_PACKS: u64 = 1_000;

/// How far a restore has come.
#[derive(Clone, Copy, Default, Debug)]
pub struct Progress {
    /// The packs that it has gone through.
    pub packs: u64,
    /// The packs that it needs.
    pub all_packs: u64,
    /// The size of the batches that it has taken from them.
    pub bytes: u64,
}

/// A partition that lacks records.
struct Target {
    name: TopicPartition,
    topic_id: TopicId,
    start: i64,
    /// The end of the batches that were read for it.
    position: i64,
    end: i64,
    /// The losses ahead that the user has accepted.
    gaps: VecDeque<Gap>,
}

struct Reader<'a> {
    packs: BoxStream<'a, Result<Pack>>,
    /// By the ids of their saved logs.
    targets: BTreeMap<u64, Target>,
    progress: Progress,
    /// The packs that cannot be read. The gap in a log shows whether one of them was needed.
    damage: Vec<Error>,
}

/// `report` has all partitions of the plan. Returns the damage that has done no harm.
pub(super) async fn fill(
    target: &Client,
    archive: &Archive,
    plan: &Plan,
    report: &MirrorReport,
    progress: &(dyn Fn(Progress) + Sync),
) -> Result<Vec<String>> {
    let (targets, mut load) = targets(plan, report)?;
    let positions = BTreeMap::from_iter(targets.iter().map(|(id, target)| (*id, target.position)));
    let is_wanted = |extent: &Extent| {
        positions
            .get(&extent.log)
            .is_some_and(|position| extent.to > *position)
    };
    let mut reader = Reader {
        packs: packs::read(archive, plan.survey.keys(), &is_wanted),
        targets,
        progress: Progress {
            all_packs: plan.survey.packs.len() as u64,
            ..Progress::default()
        },
        damage: Vec::new(),
    };

    let sender = Sender::new(target);
    progress(reader.progress);
    while !load.is_empty() || !reader.targets.is_empty() {
        let (sent, next) = join(sender.send(&load), reader.next_load()).await;
        sent?;
        load = next?;
        progress(reader.progress);
    }
    reader
        .damage
        .retain(|damage| !plan.survey.damage.contains(damage));
    Ok(reader.damage.iter().map(Error::to_string).collect())
}

/// The partitions that need packs, and the batches for those that do not.
fn targets(plan: &Plan, report: &MirrorReport) -> Result<(BTreeMap<u64, Target>, Load)> {
    let mut targets = BTreeMap::new();
    let mut fillers = Load::new();
    for (name, topic) in &plan.topics {
        let copy = &report.topics[name.as_str()];
        let Ok(topic_id) = copy.id.parse() else {
            return refuse(format!("topic {name} has no valid id"));
        };

        for ((index, log), reported) in (0..).zip(&topic.saved.logs).zip(&copy.partitions) {
            // An empty log may have been moved to its start on the leader alone.
            let filled = reported
                .as_ref()
                .filter(|reported| reported.start < reported.committed);
            let mut target = Target {
                name: TopicPartition {
                    topic: name.clone(),
                    partition: PartitionIndex(index),
                },
                topic_id,
                start: log.start,
                position: filled
                    .map_or(0, |reported| reported.committed)
                    .max(log.start),
                end: log.end,
                gaps: plan.survey.logs[&log.id].gaps.iter().cloned().collect(),
            };

            target.cross_gap(&mut fillers);
            if target.position < log.end {
                targets.insert(log.id, target);
            } else if log.start == log.end && log.end > 0 {
                // Only batches are replicated before an answer, so one without records carries the end.
                target.position = log.end - 1;
                let filler = bridge(
                    Offset(target.position)..Offset(log.end),
                    &[],
                    Timestamp::NONE,
                );
                target.add_to(
                    &mut fillers,
                    filler.expect("nothing is to be aborted").remove(0).bytes,
                );
            }
        }
    }
    Ok((targets, fillers))
}

impl Reader<'_> {
    async fn next_load(&mut self) -> Result<Load> {
        let before = self.progress;
        let mut load = Load::new();
        while let Some(first) = self.targets.values().next()
            && self.progress.bytes < before.bytes + LOAD_BYTES
            && self.progress.packs < before.packs + LOAD_PACKS
        {
            match self.packs.next().await {
                Some(Ok(pack)) => self.take(pack, &mut load)?,
                Some(Err(error)) => return Err(error),
                None => return Err(first.gap(&self.damage)),
            }
            self.progress.packs += 1;
        }
        Ok(load)
    }

    fn take(&mut self, pack: Pack, load: &mut Load) -> Result<()> {
        self.damage.extend(pack.damage);
        for (extent, batches) in pack.extents {
            let target = self
                .targets
                .get_mut(&extent.log)
                .filter(|target| extent.to > target.position);
            let (Some(target), Some(batches)) = (target, batches) else {
                continue;
            };
            if extent.from > target.position {
                return Err(target.gap(&self.damage));
            }

            target.add_to(load, batches);
            target.position = extent.to;
            target.cross_gap(load);
            self.progress.bytes += u64::from(extent.bytes);
            if target.position >= target.end {
                self.targets.remove(&extent.log);
            }
        }
        Ok(())
    }
}

impl Target {
    /// Goes past the gap at the position. An earlier attempt may have come further already.
    fn cross_gap(&mut self, load: &mut Load) {
        while let Some(gap) = self
            .gaps
            .pop_front_if(|gap| gap.offsets.start <= self.position)
        {
            if gap.offsets.end > self.position {
                self.add_to(load, gap.bridge);
                self.position = gap.offsets.end;
            }
        }
    }

    fn add_to(&self, load: &mut Load, batches: Bytes) {
        let piece = load.entry(self.name.clone()).or_insert_with(|| Piece {
            topic_id: self.topic_id,
            placement: Placement {
                start: Offset(self.start),
                after: Offset(self.position),
            },
            batches: Vec::new(),
        });
        piece.batches.push(batches);
    }

    fn gap(&self, damage: &[Error]) -> Error {
        let gap = format!(
            "the backup lacks {} from offset {}; --skip-damage restores the rest",
            self.name, self.position
        );
        let sentences = Vec::from_iter(damage.iter().map(Error::to_string).chain([gap]));
        Error::Gap {
            reason: sentences.join("; "),
            damage: damage.to_vec(),
        }
    }
}
