//! The final check of programs. After some more input, the committed output of each stage must be
//! what the test driver gives for the committed input of that stage. The driver in turn must agree
//! with the model.

use std::collections::BTreeMap;

use milena_client::Record;

use super::input::START_MS;
use super::{Emit, Input, Program, Stage, model, operation_of};
use crate::observation::{OfCompanion, QueryResult};
use crate::plan::Args;
use crate::plan::companions::PARTITIONS;
use crate::workload::operation::companion::user::{User, long_of};

/// Gives the output of a test driver for the records of each input topic of a stage.
type Drive = fn(&User, &Stage, &[Partitions]) -> Vec<Row>;

/// A record of an input.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Event {
    pub(crate) key: i64,
    pub(crate) value: Option<i64>,
    pub(crate) time: i64,
}

/// The records in each partition of a topic.
pub(crate) type Partitions = Vec<Vec<Event>>;

/// A record of an output.
pub(crate) struct Row {
    /// The key, and then its window as Kafka Streams writes it: the start, or for a session the end
    /// and the start.
    pub(crate) key: Vec<i64>,
    pub(crate) value: Option<i64>,
    pub(crate) time: i64,
}

impl Row {
    pub(crate) fn parse(key: Option<&[u8]>, value: Option<&[u8]>, time: i64) -> Row {
        let parts = key.unwrap_or_default().chunks(8);
        Row {
            key: parts.map(|part| long_of(Some(part))).collect(),
            value: value.map(number_of),
            time,
        }
    }
}

/// The number in a value; -1, which nobody writes, for other text.
fn number_of(text: &[u8]) -> i64 {
    serde_json::from_slice(text).unwrap_or(-1)
}

/// Checks all programs of the service of `user`.
pub(crate) async fn check(user: &User, drive: Drive) -> Result<(), String> {
    let service = user.service.kind;
    let programs = Program::all(user.context.cluster.plan(), service);
    for program in &programs {
        Input::create(user, *program).await.write_last().await?;
    }

    for program in programs {
        for stage in program.stages(service) {
            let mut comparison = Comparison {
                user,
                drive,
                stage,
                inputs: Vec::new(),
                expected: Vec::new(),
            };
            let mut wait = user.wait();
            while let Err(problem) = comparison.look(wait.is_last_look).await {
                wait.again(problem).await?;
            }

            let is_final = matches!(
                comparison.stage.program.emit,
                Emit::Final | Emit::Suppressed
            );
            if is_final && !comparison.expected.is_empty() {
                user.did("program: emitted closed windows");
            }
        }
        user.did("program: had the output of the test driver");
    }
    Ok(())
}

struct Comparison<'a> {
    user: &'a User,
    drive: Drive,
    stage: Stage,
    /// The input at the last look, and the result of the test driver for it.
    inputs: Vec<Partitions>,
    expected: Vec<String>,
}

impl Comparison<'_> {
    /// Reports the output beside that of the test driver. Fails if they still differ.
    async fn look(&mut self, is_final: bool) -> Result<(), String> {
        // The input is read last, so that it has the cause of every output record.
        let output = self.user.read_topic(&self.stage.output).await?;
        let mut inputs = Vec::new();
        for name in &self.stage.inputs {
            inputs.push(read_events(self.user, name).await?);
        }

        if inputs != self.inputs {
            let driven = (self.drive)(self.user, &self.stage, &inputs);
            self.expected = result_of(self.stage.program, driven);
            if let Some(modelled) = model::run(self.stage.program, &inputs) {
                self.report("the model of", modelled, true);
            }
            self.inputs = inputs;
        }

        let row_of = |record: &Record| {
            Row::parse(
                record.key.as_deref(),
                record.value.as_deref(),
                record.timestamp.get(),
            )
        };
        if self.report("the topic", output.iter().map(row_of).collect(), is_final) {
            Ok(())
        } else {
            Err(format!("{} is not complete", self.stage.output))
        }
    }

    /// Gives the judge the `rows` that come from `origin`. Returns whether they are those expected.
    fn report(&self, origin: &str, rows: Vec<Row>, is_final: bool) -> bool {
        let Stage {
            program, output, ..
        } = &self.stage;
        let mut args = Args::from(*program);
        for of_input in ["id", "backlog", "pause_us", "late_ms"] {
            args = args.without(of_input);
        }

        let result = QueryResult {
            query: operation_of(self.user.service.kind),
            instance: format!("{origin} {output}:{args}"),
            is_table: program.is_table(),
            found: result_of(*program, rows),
            expected: self.expected.clone(),
            is_final,
        };
        let is_equal = result.found == result.expected;
        self.user.report(OfCompanion::Result(result));
        is_equal
    }
}

async fn read_events(user: &User, name: &str) -> Result<Partitions, String> {
    let event_of = |record: &Record| Event {
        key: long_of(record.key.as_deref()),
        value: record.value.as_deref().map(number_of),
        time: record.timestamp.get(),
    };

    let mut partitions = Vec::new();
    for partition in 0..PARTITIONS {
        let records = user.read_partition(name, partition).await?;
        partitions.push(records.iter().map(event_of).collect());
    }
    Ok(partitions)
}

/// What must be equal in two outputs of `program`, as sorted lines. Times count from the start of
/// the input.
fn result_of(program: Program, mut rows: Vec<Row>) -> Vec<String> {
    if program.is_table() {
        let mut last = BTreeMap::new();
        for row in rows {
            last.insert(row.key.clone(), row);
        }
        rows = last.into_values().collect();
    }

    let mut lines = Vec::new();
    for Row { key, value, time } in rows {
        let Some(value) = value else { continue };

        let mut line = format!("key {}", key.first().unwrap_or(&-1));
        for (word, edge) in ["from", "to"].iter().zip(key.iter().skip(1).rev()) {
            line.push_str(&format!(" {word} {}", edge.wrapping_sub(START_MS)));
        }
        line.push_str(&format!(" = {value}"));

        // The time of a row that is made from tables depends on the updates that caches left out.
        if !program.operator.reads_tables() {
            line.push_str(&format!(" at {}", time - START_MS));
        }
        lines.push(line);
    }
    lines.sort();
    lines
}
