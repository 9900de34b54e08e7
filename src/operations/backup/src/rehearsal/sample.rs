//! Narrows a plan to a budget, and notes what a reader must then get.
//!
//! A sample is a stretch of consecutive packs, so each log has one range of offsets in it. Its place is
//! random, so that repeated rehearsals reach all of a backup.

use std::collections::BTreeMap;
use std::ops::Range;

use futures_util::StreamExt;
use milena_batch::{Record, crc32c};

use crate::archive::Archive;
use crate::error::Result;
use crate::format::Extent;
use crate::packs;
use crate::restorer::Plan;

/// Stands for a sequence of records.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(super) struct Digest {
    pub records: u64,
    checksum: u32,
}

impl Digest {
    pub fn add(&mut self, record: &Record) {
        let of = |bytes: Option<&[u8]>| bytes.map_or(-1, |bytes| i64::from(crc32c(bytes)));
        let mut words = vec![
            i64::from(self.checksum),
            record.offset.get(),
            record.timestamp.get(),
            of(record.key.as_deref()),
            of(record.value.as_deref()),
        ];
        for header in &record.headers {
            words.extend([of(Some(header.key.as_ref())), of(header.value.as_deref())]);
        }

        self.checksum = crc32c(&Vec::from_iter(
            words.into_iter().flat_map(i64::to_be_bytes),
        ));
        self.records += 1;
    }
}

/// Returns the digest of each log that keeps records, by its id.
pub(super) async fn choose(
    archive: &Archive,
    plan: &mut Plan,
    budget: Option<u64>,
) -> Result<BTreeMap<u64, Digest>> {
    if let Some(budget) = budget.filter(|budget| *budget < plan.survey.bytes()) {
        let all = &plan.survey.packs;
        let first = archive.runtime.random_below(all.len() as u64) as usize;
        plan.survey.packs = all[stretch(all, first, budget)].to_vec();
    }

    let logs = plan.topics.values().flat_map(|topic| &topic.saved.logs);
    let starts = BTreeMap::from_iter(logs.map(|log| (log.id, log.start)));
    let is_wanted = |extent: &Extent| {
        starts
            .get(&extent.log)
            .is_some_and(|start| extent.to > *start)
    };

    let mut ranges = BTreeMap::new();
    let mut digests = BTreeMap::<u64, Digest>::new();
    let mut packs = packs::read(archive, plan.survey.keys(), &is_wanted);
    while let Some(pack) = packs.next().await.transpose()? {
        if let Some(damage) = pack.damage {
            return Err(damage);
        }
        for (extent, bytes) in pack.extents {
            let Some(bytes) = bytes else { continue };
            let start = starts[&extent.log].max(extent.from);
            ranges.entry(extent.log).or_insert(start..start).end = extent.to;

            let digest = digests.entry(extent.log).or_default();
            for batch in packs::batches(&pack.key, bytes)? {
                for record in packs::records(&batch)?
                    .iter()
                    .filter(|record| record.offset.get() >= start)
                {
                    digest.add(record);
                }
            }
        }
    }

    for log in plan
        .topics
        .values_mut()
        .flat_map(|topic| &mut topic.saved.logs)
    {
        let range = ranges.remove(&log.id).unwrap_or(log.end..log.end);
        log.start = range.start;
        log.end = range.end;
    }
    Ok(digests)
}

/// The pack at `first`, and as many neighbours as fit into `budget`.
fn stretch(packs: &[(String, u64)], first: usize, budget: u64) -> Range<usize> {
    let mut left = budget.saturating_sub(packs[first].1);
    let mut fits = |(_, bytes): &&(String, u64)| {
        let has_room = *bytes <= left;
        if has_room {
            left -= bytes;
        }
        has_room
    };
    let later = packs[first + 1..].iter().take_while(&mut fits).count();
    let earlier = packs[..first].iter().rev().take_while(&mut fits).count();
    first - earlier..first + 1 + later
}
