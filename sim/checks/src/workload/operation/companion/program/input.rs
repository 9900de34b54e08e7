//! Writes the input of a program. The topics show later which records have arrived.
//!
//! The time of the records moves with each record, and not with the clock. So the first records
//! after an outage can be late too, which shows whether a task has kept its stream time.

use milena_client::{Producer, ProducerConfig, ProducerRecord, Timestamp};
use milena_world::EPOCH_MS;

use super::{Program, operation_of};
use crate::observation::OfCompanion;
use crate::plan::ServiceKind;
use crate::workload::operation::companion::user::{User, topic};

/// The time of the records begins this long before the run, and stops at the start of the run.
pub(super) const SPAN_MS: i64 = 3_600_000;
pub(super) const START_MS: i64 = EPOCH_MS - SPAN_MS;
/// Times are within a millisecond of a multiple of this, so that they meet the edges of windows.
const STEP_MS: i64 = 100;
const VALUE_MAX: i64 = 999;
/// The most records that are sent without a pause.
const BURST_MAX: u64 = 20;
/// The number of records with which a check begins.
const LAST_RECORDS: u64 = 40;

/// The writer of the input topics of one program.
pub(crate) struct Input<'a> {
    user: &'a User,
    program: Program,
    producer: Producer,
    topics: Vec<String>,
    /// The time of a record that does not lag.
    time: i64,
}

impl<'a> Input<'a> {
    /// Creates all topics of the program. None is compacted, so a doubled result stays visible.
    pub(crate) async fn create(user: &'a User, program: Program) -> Input<'a> {
        let topics = program.inputs(user.service.kind);
        for name in &topics {
            user.create_topics(&[name.as_str()]).await;
        }
        for stage in program.stages(user.service.kind) {
            user.create_topics(&[stage.output.as_str()]).await;
        }

        Input {
            user,
            program,
            producer: Producer::new(&user.client, ProducerConfig::default()),
            topics,
            time: START_MS,
        }
    }

    pub(crate) async fn write_backlog(&mut self) {
        self.write(self.program.backlog.into()).await;
    }

    /// Writes bursts of records while faults happen.
    pub(crate) async fn write_bursts(mut self) {
        self.user.did(operation_of(self.user.service.kind));
        while !self.user.is_over() {
            self.write(self.user.random_below(BURST_MAX)).await;
            self.user.pause(self.program.pause_us).await;
        }
        self.producer.close().await;
    }

    /// Writes some more records, from the time that the input has reached.
    pub(super) async fn write_last(mut self) -> Result<(), String> {
        let mut wait = self.user.wait();
        let written = loop {
            match self.user.read_topic(&self.topics[0]).await {
                Ok(written) => break written,
                Err(problem) => wait.again(problem).await?,
            }
        };
        for record in written {
            self.time = self.time.max(record.timestamp.get() / STEP_MS * STEP_MS);
        }

        self.write(LAST_RECORDS).await;
        self.producer.close().await;
        Ok(())
    }

    async fn write(&mut self, count: u64) {
        for _ in 0..count {
            let record = self.next_record();
            _ = self.producer.send(record).await;
        }
        if self.user.service.kind == ServiceKind::Streams {
            self.user
                .report(OfCompanion::Did("streams: sent a record", count));
        }
    }

    fn next_record(&mut self) -> ProducerRecord {
        let user = self.user;
        let below = |bound: i64| user.random_below(bound as u64) as i64;

        // A rare leap closes all windows at once, and expires whole segments of the stores.
        let steps = if below(100) == 0 {
            below(1_000)
        } else {
            below(2)
        };
        self.time = EPOCH_MS.min(self.time + steps * STEP_MS);

        let mut time = self.time;
        if below(3) == 0 {
            time -= below(i64::from(self.program.late_ms) / STEP_MS + 1) * STEP_MS;
        }
        if below(3) == 0 {
            time += below(3) - 1;
        }

        let name = &self.topics[below(self.topics.len() as i64) as usize];
        let key = below(self.program.keys.into());
        let value = 1 + below(VALUE_MAX);
        let mut record =
            ProducerRecord::new(topic(name), value.to_string()).key(key.to_be_bytes().to_vec());
        record.timestamp = Some(Timestamp(time));
        if self.program.operator.reads_tables() && below(6) == 0 {
            record.value = None;
        }
        record
    }
}
