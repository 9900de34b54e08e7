//! The task. Its offset holds all that the next record depends on, so a restart repeats nothing.

use std::sync::Arc;
use std::time::Duration;

use milena_connect_api::{
    Batch, BoxFuture, Context, Data, Error, Header, Headers, Json, Opening, Record, Result,
    Runtime, Schema, Source, SourceOffset, Type, Value,
};
use milena_machine::{Rng, SplitMix64, mix_bits};
use serde_json::json;

use crate::generator::Generator;
use crate::settings;

/// The names in offsets and headers are those of Confluent's connector.
const TASK: &str = "task.id";
const GENERATION: &str = "task.generation";
const COUNT: &str = "current.iteration";
const SEED: &str = "random.seed";

const POLL_MAX: Duration = Duration::from_secs(1);
const BATCH_RECORDS_MAX: usize = 500;
/// See `Generated::cost`.
const BATCH_COST_MAX: usize = 1 << 20;

struct Datagen {
    runtime: Runtime,
    generator: Generator,
    topic: Arc<str>,
    task: usize,
    /// The number of records after which the task only waits.
    count_max: u64,
    pause_max_ms: u64,
    /// What is left of the pause before the next record.
    pause: Duration,
    position: Position,
    header_schema: Arc<Schema>,
}

struct Position {
    /// How many earlier runs of this task have written records.
    generation: i64,
    /// The number of records so far.
    count: u64,
    seed: u64,
}

pub fn open(context: Context) -> Opening<dyn Source> {
    Box::pin(async move {
        let config = &context.config;
        let position = match context.offset(&json!({ TASK: context.task })) {
            Some(offset) => Position::read(offset)?,
            None => Position::first(&context),
        };
        let iterations: i64 = config.parse("iterations")?;
        let pause_max_ms: i64 = config.parse("max.interval")?;

        let source: Box<dyn Source> = Box::new(Datagen {
            generator: settings::generator(&context.runtime, config).await?,
            topic: config.parse::<String>("kafka.topic")?.into(),
            task: context.task,
            count_max: if iterations > 0 {
                iterations as u64
            } else {
                u64::MAX
            },
            pause_max_ms: pause_max_ms.max(0) as u64,
            pause: Duration::ZERO,
            position,
            header_schema: Arc::new(Schema::new(Type::Int64)),
            runtime: context.runtime,
        });
        Ok(source)
    })
}

impl Position {
    fn first(context: &Context) -> Position {
        let seed = match context.config.parse::<i64>(SEED) {
            Ok(seed) => mix_bits(seed as u64).wrapping_add(context.task as u64),
            Err(_) => context.runtime.entropy.next_u64(),
        };
        Position {
            generation: 0,
            count: 0,
            seed,
        }
    }

    fn read(offset: &Json) -> Result<Position> {
        let number = |name| offset[name].as_i64();
        match (number(GENERATION), number(COUNT), number(SEED)) {
            (Some(generation), Some(count @ 0..), Some(seed)) => Ok(Position {
                generation,
                count: count as u64,
                seed: seed as u64,
            }),
            _ => Err(Error::Fatal(format!(
                "the stored offset needs the numbers {GENERATION}, {COUNT} and {SEED}"
            ))),
        }
    }

    fn to_offset(&self) -> Json {
        json!({
            GENERATION: self.generation.saturating_add(1),
            COUNT: self.count,
            SEED: self.seed as i64,
        })
    }
}

impl Source for Datagen {
    fn poll(&mut self) -> BoxFuture<'_, Result<Batch>> {
        Box::pin(async move {
            if self.position.count >= self.count_max {
                self.runtime.sleep(POLL_MAX).await;
                return Ok(Batch::default());
            }

            let wait = self.pause.min(POLL_MAX);
            self.pause -= wait;
            self.runtime.sleep(wait).await;
            self.due_records()
        })
    }
}

impl Datagen {
    /// The records up to the next pause.
    fn due_records(&mut self) -> Result<Batch> {
        let mut batch = Batch::default();
        let mut cost = 0;
        while self.pause.is_zero()
            && self.position.count < self.count_max
            && batch.records.len() < BATCH_RECORDS_MAX
            && cost < BATCH_COST_MAX
        {
            let mut random = SplitMix64::new(self.position.seed);
            let generated = self.generator.record(self.position.count, &mut random);
            let generated = generated.map_err(Error::Fatal)?;
            cost += generated.cost;
            batch.records.push(Record {
                headers: self.headers(),
                ..Record::new(self.topic.clone(), generated.key, generated.value)
            });

            self.position.count += 1;
            self.position.seed = random.next_u64();
            if self.pause_max_ms > 0 {
                self.pause = Duration::from_millis(self.runtime.random_below(self.pause_max_ms));
            }
        }

        if !batch.records.is_empty() {
            batch.offsets.push(SourceOffset {
                partition: json!({ TASK: self.task }),
                offset: self.position.to_offset(),
            });
        }
        Ok(batch)
    }

    fn headers(&self) -> Headers {
        let header = |(name, number): (&str, i64)| Header {
            name: name.to_owned(),
            value: Data::new(&self.header_schema, Value::Int64(number)),
        };
        let numbers = [
            (GENERATION, self.position.generation),
            (TASK, self.task as i64),
            (COUNT, self.position.count as i64),
        ];
        numbers.into_iter().map(header).collect()
    }
}
