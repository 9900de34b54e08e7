//! One partition that a task reads. Records are decoded one at a time.

use std::collections::VecDeque;

use milena_batch::{Batch, Codecs, Limits, Record, Records};
use milena_client::{ClientError, Offset, TopicPartition};
use milena_runtime::Runtime;
use milena_streams_core::{Input, Task};
use milena_types::Instant;

use super::choice::Head;
use crate::fetcher::Feed;

pub(super) struct Reader {
    /// The index of its topic among the sources of the subtopology.
    pub(super) source: usize,
    pub(super) partition: TopicPartition,
    feed: Feed,
    batches: VecDeque<Batch>,
    records: Option<Records>,
    /// The next record.
    head: Option<Input>,
    /// Everything before this offset was processed.
    position: Offset,
    /// The offset after `batches`.
    fetched_to: Offset,
    drained_since: Option<Instant>,
    /// The records below this offset existed at this time.
    known_end: Option<(Offset, Instant)>,
}

impl Reader {
    pub(super) fn new(
        source: usize,
        partition: TopicPartition,
        feed: Feed,
        position: Offset,
    ) -> Reader {
        Reader {
            source,
            partition,
            feed,
            batches: VecDeque::new(),
            records: None,
            head: None,
            position,
            fetched_to: position,
            drained_since: None,
            known_end: None,
        }
    }

    /// The offset to commit.
    pub(super) fn position(&self) -> Offset {
        self.position
    }

    pub(super) fn lag(&self) -> Option<u64> {
        let end = self.feed.end()?;
        let lag = end.get().saturating_sub(self.position.get());
        Some(lag.max(0).cast_unsigned())
    }

    /// Parses the next record, if one is fetched.
    pub(super) fn fill(&mut self, task: &Task, codecs: &mut Codecs) -> Result<(), ClientError> {
        if self.head.is_none()
            && let Some(record) = self.next_record(codecs)?
        {
            self.head = Some(task.parse(self.source, record));
            self.drained_since = None;
        }
        Ok(())
    }

    fn next_record(&mut self, codecs: &mut Codecs) -> Result<Option<Record>, ClientError> {
        loop {
            if let Some(records) = &mut self.records
                && let Some(record) = records.next()
            {
                // The first batch may begin before the position.
                let record = record?;
                if record.offset >= self.position {
                    return Ok(Some(record));
                }
                continue;
            }

            if let Some(batch) = self.batches.pop_front() {
                self.records = Some(codecs.records(&batch, &Limits::default())?);
                continue;
            }

            // Everything that was fetched is processed. Move past markers and aborted records.
            self.position = self.fetched_to;
            self.records = None;
            let Some(fetched) = self.feed.take().transpose()? else {
                return Ok(None);
            };

            self.batches = fetched.batches.into();
            self.fetched_to = fetched.next_offset;
        }
    }

    /// Comes after `fill`.
    pub(super) fn head(&mut self, now: Instant) -> Head {
        match &self.head {
            Some(input) => Head::Record(input.timestamp()),
            None if self.lag() == Some(0) => Head::Drained(*self.drained_since.get_or_insert(now)),
            None => Head::Unfetched,
        }
    }

    pub(super) fn next_timestamp(&self) -> Option<i64> {
        self.head.as_ref().map(Input::timestamp)
    }

    /// A time at which the partition already had the next record. It stays the same for a whole
    /// backlog.
    pub(super) fn next_existed_at(&mut self, runtime: &Runtime) -> Instant {
        if let Some((end, time)) = self.known_end
            && let Some(head) = &self.head
            && head.offset() < end.get()
        {
            return time;
        }

        let end = self
            .feed
            .end()
            .map_or(self.fetched_to, |end| end.max(self.fetched_to));
        let now = runtime.clock.now();
        self.known_end = Some((end, now));
        now
    }

    /// Takes the next record. It counts as processed.
    pub(super) fn take(&mut self) -> Option<Input> {
        let head = self.head.take()?;
        self.position = Offset(head.offset()).next();
        Some(head)
    }
}
