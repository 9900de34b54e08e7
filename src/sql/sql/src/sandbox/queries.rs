//! Runs the persistent queries of a sandbox as a server would: from the same offsets, in the same
//! order, with a task for each partition.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_client::{Record, TopicPartition};
use milena_streams::{LimitsByTopic, Output, StreamRecord, TopicLimits, Topology};

use super::{Sandbox, run_now};
use crate::catalogue::Persistent;
use crate::error::Result;
use crate::plan::InputOrder;
use crate::prepare::{likely_schemas, persistent_topology};
use crate::query::{Tasks, starts_at_end};
use crate::settings::{Limits, Settings};

pub(super) struct Running {
    tasks: Tasks,
    order: InputOrder,
    /// The next offset in each partition, unless that is 0.
    positions: BTreeMap<TopicPartition, usize>,
}

impl Sandbox {
    /// A query that replaces another goes on with the state and the positions of that.
    pub(super) fn start(&mut self, query: &Persistent) -> Result<()> {
        let topology = run_now(persistent_topology(&query.id, query, &self.surroundings))?;
        let limits = Arc::new(self.output_limits(query, &topology)?);
        let known = run_now(likely_schemas(&*self.memory, &query.plan))?;
        let order = InputOrder::new(&query.plan, &known, TopicLimits::of_default_topic())?;

        let mut counts = BTreeMap::new();
        let mut positions = BTreeMap::new();
        for source in query.plan.inputs.iter().map(|input| &input.source) {
            counts.insert(
                source.topic.clone(),
                self.memory.partition_count(&source.topic),
            );

            if starts_at_end(source, &query.command.properties) {
                for (partition, places) in self.partitions_of(&source.topic) {
                    positions.insert(partition.clone(), places.len());
                }
            }
        }

        let mut tasks = Tasks::new(&self.runtime, topology, &counts).with_limits(limits);
        if let Some(replaced) = self.running.remove(&query.id) {
            tasks.take_over(replaced.tasks);
            positions = replaced.positions;
        }
        let running = Running {
            tasks,
            order,
            positions,
        };
        self.running.insert(query.id.clone(), running);
        Ok(())
    }

    fn output_limits(&self, query: &Persistent, topology: &Topology) -> Result<LimitsByTopic> {
        let config = Settings::default().streams_config(&query.command.properties)?;
        let mut limits = LimitsByTopic::new();
        for part in topology.subtopologies() {
            for topic in part.internal_outputs().chain(&part.sinks) {
                limits.insert(topic.clone(), self.limits_of(topic, &config));
            }
        }
        Ok(limits)
    }

    /// Lets the queries work, older ones first, until all are at the end of their inputs.
    pub(super) fn settle(&mut self) -> Result<()> {
        let mut queries = Vec::from_iter(
            self.catalogue
                .queries
                .values()
                .filter(|query| !query.is_paused)
                .cloned(),
        );
        queries.sort_by_key(|query| query.sequence);

        loop {
            let before = self.records.len();
            for query in &queries {
                while let Some((partition, record)) = self.next_record(query) {
                    self.process(query, partition, record)?;
                }
            }

            if self.records.len() == before {
                return Ok(());
            }
        }
    }

    fn next_record(&self, query: &Persistent) -> Option<(TopicPartition, Record)> {
        let running = self.running.get(&query.id)?;
        let now_ms = self.memory.now_ms();

        let mut heads = Vec::new();
        for input in &query.plan.inputs {
            for (partition, places) in self.partitions_of(&input.source.topic) {
                let position = running.positions.get(partition).copied().unwrap_or(0);
                let Some(&place) = places.get(position) else {
                    continue;
                };
                let (_, record) = &self.records[place];
                let rank = running.order.rank(&partition.topic, record, now_ms);
                heads.push((rank, partition, record));
            }
        }

        let (_, partition, record) = heads.into_iter().min_by_key(|(rank, ..)| *rank)?;
        Some((partition.clone(), record.clone()))
    }

    fn process(
        &mut self,
        query: &Persistent,
        partition: TopicPartition,
        record: Record,
    ) -> Result<()> {
        let Some(running) = self.running.get_mut(&query.id) else {
            return Ok(());
        };
        *running.positions.entry(partition.clone()).or_default() += 1;

        // A server keeps its stores on the disk, so they have no limit.
        let mut limits = Limits::new(&query.command.properties, None);
        limits.memory = usize::MAX;
        let mut outputs = Vec::new();
        let collect = |output: Output| {
            outputs.push(output);
            true
        };
        run_now(
            running
                .tasks
                .run(partition, record, self.memory.now_ms(), &limits, collect),
        )?;

        for output in outputs {
            let partition_key = output.partition_key.or(output.key.clone());
            let record = StreamRecord {
                key: output.key,
                value: output.value,
                timestamp: output.timestamp,
                headers: output.headers,
            };
            self.append(&output.topic, partition_key.as_ref(), record)?;
        }
        Ok(())
    }
}
