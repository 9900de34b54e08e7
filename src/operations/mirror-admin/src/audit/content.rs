//! Compares the records that both sides have. Both may be in use meanwhile.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use futures_util::future::try_join_all;
use milena_client::{Client, FetchOptions};
use milena_mirror_requests::Result;
use milena_runtime::{BoxFuture, Shared};
use milena_types::{ErrorCode, Instant, Isolation, Offset, TopicPartition};

use crate::batches::{first_difference, readable};
use crate::pair::{Pair, Say, refuse};

const PARTITIONS_AT_ONCE: usize = 4;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// How often a partition is begun again because retention has overtaken the comparison.
const RESTARTS_MAX: usize = 5;

/// How many fetches in a row may return nothing before the end.
const EMPTY_FETCHES_MAX: usize = 60;

/// The result for one partition.
#[derive(Clone, Debug)]
pub struct Compared {
    /// Its name.
    pub partition: TopicPartition,
    /// The offsets that were compared.
    pub shared: Range<Offset>,
    /// The offsets that the source has.
    pub source: Range<Offset>,
    /// The first difference. After a cut-over, late writes to the source count as one.
    pub difference: Option<String>,
}

/// Compares all that both sides have at the start of the call.
pub(super) fn compare<'a>(
    pair: Pair<'a>,
    jobs: &'a [Job<'a>],
    say: Say<'a>,
) -> BoxFuture<'a, Result<Vec<Compared>>> {
    Box::pin(async move {
        let mut result = Vec::new();
        let runtime = pair.target.runtime();
        let meter: Shared<(usize, Instant)> = runtime.shared((0, runtime.clock.now()));
        for some in jobs.chunks(PARTITIONS_AT_ONCE) {
            let done = result.len();
            let advance = |more: usize| {
                let now = runtime.clock.now();
                meter.with_now(|(bytes, said_at)| {
                    *bytes += more;
                    if now.since(*said_at) >= PROGRESS_INTERVAL {
                        *said_at = now;
                        say(&format!(
                            "compared {done} of {} partitions, {} MiB",
                            jobs.len(),
                            *bytes >> 20
                        ));
                    }
                });
            };

            let mut running = Vec::new();
            for job in some {
                running.push(job.run(&advance));
            }
            result.extend(try_join_all(running).await?);
        }
        Ok(result)
    })
}

pub(super) struct Job<'a> {
    pub pair: Pair<'a>,
    pub partition: TopicPartition,
    pub copied: Range<Offset>,
    pub is_compacted: bool,
}

/// The latest record of a key.
#[derive(Clone, Copy, Default)]
struct Latest {
    /// Its offset within the compared range; `None` for a tombstone, or without a record there.
    value_at: Option<Offset>,
    /// Whether the key has a record beyond that range, so that compaction may have taken the others.
    is_superseded: bool,
}

impl Job<'_> {
    async fn run(&self, advance: &(dyn Fn(usize) + Sync)) -> Result<Compared> {
        let mut restarts = 0;
        loop {
            match self.compare(advance).await {
                Err(error)
                    if error.code() == Some(ErrorCode::OffsetOutOfRange)
                        && restarts < RESTARTS_MAX =>
                {
                    restarts += 1
                }
                result => return result,
            }
        }
    }

    async fn compare(&self, advance: &(dyn Fn(usize) + Sync)) -> Result<Compared> {
        let Pair { source, target, .. } = self.pair;
        let here = readable(target, &self.partition, Isolation::ReadUncommitted).await?;
        let there = readable(source, &self.partition, Isolation::ReadUncommitted).await?;

        let end = self.copied.end.min(there.end);
        let shared = here.start.max(there.start).min(end)..end;
        let differs_at = first_difference(
            [source, target],
            &self.partition,
            shared.clone(),
            self.is_compacted,
            advance,
        )
        .await?;

        let difference = match differs_at {
            Some(offset) => Some(format!("the batches at offset {offset} differ")),
            None if self.is_compacted => self.compare_keys(shared.clone(), advance).await?,
            None => None,
        };
        Ok(Compared {
            partition: self.partition.clone(),
            shared,
            source: there,
            difference,
        })
    }

    /// Records at the same offset are known to be equal, so this compares offsets.
    async fn compare_keys(
        &self,
        mut range: Range<Offset>,
        advance: &(dyn Fn(usize) + Sync),
    ) -> Result<Option<String>> {
        let clusters = [self.pair.source, self.pair.target];
        for client in clusters {
            let stable = readable(client, &self.partition, Isolation::ReadCommitted).await?;
            range.end = range.end.min(stable.end);
        }
        if range.is_empty() {
            return Ok(None);
        }

        let there = self.latest(clusters[0], &range, advance).await?;
        let here = self.latest(clusters[1], &range, advance).await?;
        for key in there.keys().chain(here.keys()) {
            let one = there.get(key).copied().unwrap_or_default();
            let other = here.get(key).copied().unwrap_or_default();
            if one.value_at != other.value_at
                && !one.is_superseded
                && !other.is_superseded
                && let Some(offset) = one.value_at.max(other.value_at)
            {
                return Ok(Some(format!(
                    "the key of offset {offset} has different latest values"
                )));
            }
        }
        Ok(None)
    }

    /// Reads the committed records of `range`, and then those that the log has beyond it by now.
    async fn latest(
        &self,
        client: &Client,
        range: &Range<Offset>,
        advance: &(dyn Fn(usize) + Sync),
    ) -> Result<BTreeMap<Vec<u8>, Latest>> {
        let options = FetchOptions {
            isolation: Isolation::ReadCommitted,
            ..FetchOptions::default()
        };
        let mut reader =
            client.reader(&self.partition.topic, self.partition.partition, range.start);
        let mut keys = BTreeMap::<Vec<u8>, Latest>::new();

        let mut end = range.end;
        let mut empty_fetches = 0;
        while reader.position() < end {
            let from = reader.position();
            let fetched = reader.next(&options).await?;
            advance(0);
            if from < range.end {
                end = end.max(fetched.last_stable_offset.offset());
            }

            empty_fetches = if reader.position() == from {
                empty_fetches + 1
            } else {
                0
            };
            if empty_fetches > EMPTY_FETCHES_MAX {
                return refuse(format!(
                    "{} has no records at offset {from}",
                    self.partition
                ));
            }

            for record in fetched.records {
                let Some(key) = record.key else { continue };
                let latest = keys.entry(key.to_vec()).or_default();
                if record.offset < range.end {
                    latest.value_at = record.value.is_some().then_some(record.offset);
                } else {
                    latest.is_superseded = true;
                }
            }
        }
        Ok(keys)
    }
}
