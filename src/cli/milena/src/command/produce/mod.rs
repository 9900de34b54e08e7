//! `milena produce`: sends lines or files as records. Prints the number of acknowledged records,
//! and fails if a record was not acknowledged.

#[cfg(feature = "registry")]
mod encode;
pub(super) mod input;
mod options;
mod record;
mod target;
mod tombstones;

use std::collections::VecDeque;
use std::io::{self, IsTerminal};

use milena_client::{Delivery, ProduceError, Producer, ProducerRecord};
use milena_runtime::{Runtime, select};
use milena_terminal::{Problem, output};
use milena_types::TopicName;

pub use self::options::Produce;
use self::record::Records;
use self::target::Target;
use self::tombstones::Tombstones;
use super::contact;

/// The maximum number of unacknowledged records. Above it, reading waits for the oldest one.
pub const UNACKNOWLEDGED_MAX: usize = 10_000;
/// How much longer than its record a line may be. JSON spends up to six characters on a byte.
pub const LINE_FACTOR: usize = 8;
/// What a slow command says that it waits for.
const ACKNOWLEDGEMENT: &str = "an acknowledgement; --timeout sets the limit";

/// Sends records until the input ends.
pub async fn run(runtime: &Runtime, produce: Produce) -> Result<(), Problem> {
    let topic = TopicName::new(&produce.topic).map_err(|error| error.to_string())?;
    if let Some(separator) = &produce.key_separator
        && separator.bytes().contains(&b'\n')
    {
        return Err("the key separator contains a line end, so no line can contain it".to_owned());
    }

    for warning in produce.warnings() {
        output::problem(format_args!("warning: {warning}"));
    }

    let client = produce.bootstrap.client(runtime).await?;
    let target = Target::find(&client, &topic, produce.partition).await?;
    let mut records = Records::new(runtime, &produce, topic.clone()).await?;
    let mut sender = Sender {
        runtime,
        produce: &produce,
        producer: Producer::new(&client, produce.config()),
        waiting: VecDeque::new(),
        acknowledged: 0,
    };

    if produce.files.is_empty() && io::stdin().is_terminal() {
        output::problem("type one record on each line; Ctrl-D ends");
    }
    let line_bytes_max = LINE_FACTOR * produce.max_bytes as usize;
    let mut input = input::start(produce.files.clone(), input::LineEnds::Lf, line_bytes_max);

    let mut number = 0;
    let mut without_key = 0u64;
    let mut tombstones = Tombstones::default();
    loop {
        // A failure is reported when it happens, also while no input comes.
        let items = select! {
            items = input.recv() => items,
            confirmed = sender.confirm_oldest(), if !sender.waiting.is_empty() => {
                confirmed?;
                continue;
            }
        };
        let items = match items {
            Some(Ok(items)) => items,
            Some(Err(problem)) => return sender.stop_at(number + 1, problem).await,
            None => break,
        };

        for item in items {
            number += 1;
            let record = match records.make(item) {
                Ok(Some(record)) => record,
                Ok(None) => continue,
                Err(problem) => return sender.stop_at(number, problem).await,
            };
            if let Err(problem) = target.check(record.partition) {
                return sender.stop_at(number, problem).await;
            }

            if produce.key_separator.is_some() && record.key.is_none() {
                without_key += 1;
                if without_key == 1 {
                    output::problem(format_args!(
                        "warning: line {number} has no key separator; such lines are sent without \
                         a key"
                    ));
                }
            }

            tombstones.note(&record);
            sender.send(number, record).await?;
        }
    }

    sender.finish().await?;
    tombstones.check(&client, &topic, target.partitions()).await;
    let summary = sender.summary();
    match without_key {
        0 => output::problem(summary),
        _ => output::problem(format_args!("{summary}, {without_key} without a key")),
    }
    Ok(())
}

/// Sends records, and counts their acknowledgements in the order of the input.
struct Sender<'a> {
    runtime: &'a Runtime,
    produce: &'a Produce,
    producer: Producer,
    /// The records without a result, each with the number of its line or file.
    waiting: VecDeque<(usize, Delivery)>,
    acknowledged: u64,
}

impl Sender<'_> {
    async fn send(&mut self, number: usize, record: ProducerRecord) -> Result<(), Problem> {
        let queued = self.producer.send(record);
        match contact::wait_for(self.runtime, "the topic's brokers", queued).await {
            Ok(delivery) => self.waiting.push_back((number, delivery)),
            Err(error @ ProduceError::TooLarge { .. }) => {
                let problem = format!("{error}, unless --max-bytes allows more");
                return self.stop_at(number, problem).await;
            }
            Err(error) => {
                self.finish().await?;
                return Err(self.unacknowledged(number, &error));
            }
        }

        while self.waiting.len() > UNACKNOWLEDGED_MAX {
            self.confirm_oldest().await?;
        }
        Ok(())
    }

    /// Waits for the result of the oldest record. The wait may be cancelled.
    async fn confirm_oldest(&mut self) -> Result<(), Problem> {
        let Some((number, delivery)) = self.waiting.front_mut() else {
            return Ok(());
        };
        let number = *number;

        let result = contact::wait_for(self.runtime, ACKNOWLEDGEMENT, delivery).await;
        self.waiting.pop_front();

        result.map_err(|error| self.unacknowledged(number, &error))?;
        self.acknowledged += 1;
        Ok(())
    }

    /// Waits for all records that were sent.
    async fn finish(&mut self) -> Result<(), Problem> {
        contact::wait_for(self.runtime, ACKNOWLEDGEMENT, self.producer.close()).await;

        while !self.waiting.is_empty() {
            self.confirm_oldest().await?;
        }
        Ok(())
    }

    /// Fails because of the line or file `number`. All before it is delivered first, so that the
    /// user knows where to go on.
    async fn stop_at(&mut self, number: usize, problem: Problem) -> Result<(), Problem> {
        self.finish().await?;

        let place = self.produce.place(number);
        Err(match self.acknowledged {
            0 => format!("{place}: {problem}; nothing was sent"),
            _ => format!(
                "{place}: {problem}; {} before it, and nothing else was sent",
                self.summary()
            ),
        })
    }

    fn summary(&self) -> String {
        match self.acknowledged {
            1 => "1 record acknowledged".to_owned(),
            count => format!("{count} records acknowledged"),
        }
    }

    fn unacknowledged(&self, number: usize, error: &ProduceError) -> Problem {
        let mut place = self.produce.place(number);
        if let Some((last, _)) = self.waiting.back() {
            let last = self.produce.place(*last);
            place += &format!("; later ones up to {last} may have arrived");
        }

        format!(
            "a record was not acknowledged, after {} others ({place}): {error}",
            self.acknowledged
        )
    }
}
