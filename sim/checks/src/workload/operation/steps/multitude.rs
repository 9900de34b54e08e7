//! Thousands of producers, groups or segments in an ordinary run. Caches fill up, snapshots and loads
//! take several pieces, and blocks of producer ids run out, while faults strike and the model judges
//! each answer. Afterwards the clients keep returning to what they have made, also after the last
//! restart. `draw/multitudes.rs` draws it.

use std::time::Duration;

use milena_batch::{BatchBuilder, Compression};
use milena_runtime::{Lane, Runtime};

use super::{Actor, Partition, Target};
use crate::plan::typed::{arguments, words};
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::requests::{Sender, create_topic, init_producer, new_topic};

const TOPIC: &str = "t5400";
/// How many clients work side by side.
const CLIENTS: u32 = 8;
/// What the clients count when they have made all.
const COMPLETE: &str = "multitude: complete";

const AFTER_ERROR: Duration = Duration::from_millis(100);
const BETWEEN_VISITS: Duration = Duration::from_millis(400);
/// How long the last restart waits for the clients.
const PATIENCE: Duration = Duration::from_secs(60);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "multitude",
    what: "makes `count` idempotent producers, groups with an offset or segments, and keeps \
           returning to some of them",
    guarantees: &["I1", "G6", "L1"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct MultitudeArgs {
        count: u32,
        of: Of,
    }
}

words! {
    /// What there are many of.
    Of {
        Producers = "producers",
        Groups = "groups",
        Segments = "segments",
    }
}

/// Gives the clients time to finish, so that the last restart finds all that they make.
pub(crate) async fn until_complete(context: &RunContext) {
    let cluster = &context.cluster;
    let acts = cluster.plan().acts.iter();
    let begun = acts.filter(|act| act.kind == OPERATION.name).count() as u64;

    let deadline = cluster.world.now() + PATIENCE;
    while cluster.times_done(COMPLETE) < begun && cluster.world.now() < deadline {
        cluster.world.sleep(AFTER_ERROR).await;
    }
}

async fn run(context: RunContext, runtime: Runtime, args: MultitudeArgs) {
    context.cluster.did(OPERATION.name);

    let mut makers = Vec::new();
    for client in 0..CLIENTS {
        let mut actor = Actor::new(&context, &runtime, runtime.random_below(1 << 32), 1_000);
        actor.topic_names = &[TOPIC];

        let numbers = (client..args.count).step_by(CLIENTS as usize);
        makers.push(runtime.spawn(Lane::Data, "multitude", async move {
            let Some(made) = actor.make_all(args.of, numbers.collect()).await else {
                return;
            };
            let runtime = actor.runtime.clone();
            drop(runtime.spawn(Lane::Data, "multitude", actor.keep_visiting(args.of, made)));
        }));
    }

    for maker in makers {
        maker.join().await;
    }
    if !context.progress.readers_end() {
        context.cluster.did(COMPLETE);
    }
}

impl Actor {
    /// Returns the producer ids, or the numbers of the others. `None` if the run ends first.
    async fn make_all(&mut self, of: Of, numbers: Vec<u32>) -> Option<Vec<i64>> {
        let mut made = Vec::new();
        while let Some(number) = numbers.get(made.len()) {
            if self.context.progress.readers_end() {
                return None;
            }
            match self.make(of, (*number).into()).await {
                Some(one) => made.push(one),
                None => self.runtime.sleep(AFTER_ERROR).await,
            }
        }
        Some(made)
    }

    async fn make(&mut self, of: Of, number: i64) -> Option<i64> {
        let partition = self.own_partition(of).await?;
        match of {
            Of::Producers => {
                let response = self
                    .send(Target::AnyBroker, 4, init_producer(None, 0))
                    .await?;
                let id = (response.error_code == 0).then_some(response.producer_id)?;
                self.write_one(&partition, Sender::idempotent(id).batch(0))
                    .await?;
                Some(id)
            }
            Of::Groups => {
                self.stay_in(group_name(number), true);
                let code = self.commit_with_result().await?;
                (code == 0).then_some(number)
            }
            Of::Segments => {
                let builder = BatchBuilder::new(Compression::None);
                self.write_one(&partition, builder).await?;
                Some(number)
            }
        }
    }

    async fn keep_visiting(mut self, of: Of, made: Vec<i64>) {
        while !made.is_empty() && !self.context.progress.readers_end() {
            let one = self.pick(&made);
            self.visit(of, one).await;
            self.runtime.sleep(BETWEEN_VISITS).await;
        }
    }

    async fn visit(&mut self, of: Of, one: i64) -> Option<()> {
        let partition = self.own_partition(of).await?;
        match of {
            // The first batch is a duplicate, and the third one may be out of order.
            Of::Producers => {
                let batch = Sender::idempotent(one).batch(self.pick(&[0, 0, 1, 2]));
                self.write_one(&partition, batch).await
            }
            Of::Groups => {
                self.stay_in(group_name(one), true);
                self.fetch_offset().await
            }
            Of::Segments if self.one_in(4) => self.search(&partition).await,
            Of::Segments => self.fetch(&partition, one, false).await.map(drop),
        }
    }

    /// The only partition of the topic, which is created if it is missing.
    async fn own_partition(&mut self, of: Of) -> Option<Partition> {
        if let Some(partition) = self.partition().await {
            return Some(partition);
        }

        // No two batches fit into such a segment.
        let settings: &[_] = match of {
            Of::Segments => &[("internal.segment.bytes", "120")],
            _ => &[],
        };
        let _ = create_topic(&self.client, &new_topic(TOPIC, 1, settings)).await;
        None
    }

    async fn write_one(&mut self, partition: &Partition, builder: BatchBuilder) -> Option<()> {
        let code = self.write(partition, 11, None, builder, 1).await?;
        (code == 0).then_some(())
    }
}

fn group_name(number: i64) -> String {
    format!("multitude-{number}")
}
