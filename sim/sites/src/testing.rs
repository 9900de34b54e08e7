//! Runs drills and other stories as tests of this crate, with all oracles.
//! `DRILL_SEEDS=100..200` chooses the seeds, and `RUST_LOG` shows the log of the nodes.

use milena_client::{
    Producer, ProducerConfig, ProducerRecord, Transaction, TransactionConfig, TransactionalProducer,
};
use milena_sim_checks::oracle::Judge;
use milena_sim_checks::run::start_judged;
use milena_sim_cluster::cluster::Cluster;
use milena_sim_cluster::plan::Plan;
use milena_sim_cluster::run::options_of;
use milena_world::{RunResult, run_with};
use tracing_subscriber::EnvFilter;

use crate::Drill;
use crate::context::{Context, Watch};
use crate::site::{Site, partition};

/// Runs `story` with the world and the faults of `plan`.
pub fn run<Story>(plan: Plan, story: impl FnOnce(Context) -> Story + Send + 'static) -> RunResult
where
    Story: Future<Output = ()> + 'static,
{
    run_with(options_of(&plan, false), move |world| async move {
        let filter = EnvFilter::new(std::env::var("RUST_LOG").unwrap_or_else(|_| "off".to_owned()));
        let log = tracing_subscriber::fmt()
            .without_time()
            .with_env_filter(filter);
        let _log = tracing::subscriber::set_default(log.finish());

        let watch = Watch {
            only: None,
            count: Box::new(|what| tracing::info!("{what}")),
        };
        Box::pin(story(Context::new(world, plan, watch, Box::new(start)))).await;
    })
}

fn start(cluster: &Cluster) {
    let judge = Judge::new(&cluster.world, cluster.plan(), None, &Default::default());
    start_judged(cluster, judge);
}

/// Single calls for tests without faults.
impl Site {
    pub async fn delete_topic(&self, name: &str) {
        let names = [partition(name, 0).topic];
        self.client.delete_topics(&names).await.unwrap();
    }

    pub async fn has_topic(&self, name: &str) -> bool {
        let cluster = self.client.list_topics().await.unwrap();
        cluster.topics.contains_key(name)
    }

    pub async fn write_tombstone(&self, topic: &str, key: &'static str) {
        let mut tombstone = ProducerRecord::new(partition(topic, 0).topic, "").key(key);
        tombstone.value = None;
        let producer = Producer::new(&self.client, ProducerConfig::default());
        producer.send(tombstone).await.unwrap().await.unwrap();
    }

    pub async fn transactional(&self, id: &str) -> TransactionalProducer {
        let producer = TransactionalProducer::init(&self.client, TransactionConfig::new(id));
        producer.await.unwrap()
    }
}

/// Begins a transaction, and writes `value` to each of `topics`.
pub async fn begin_with<'a>(
    producer: &'a mut TransactionalProducer,
    topics: &[&str],
    value: &'static str,
) -> Transaction<'a> {
    let mut transaction = producer.begin().await.unwrap();
    for topic in topics {
        let record = ProducerRecord::new(partition(topic, 0).topic, value);
        transaction.send(record).await.unwrap().await.unwrap();
    }
    transaction
}

/// Runs the same seeds as `sim run --focus NAME`.
pub fn assert_seeds_pass(drill: &'static Drill) {
    let seeds = std::env::var("DRILL_SEEDS").unwrap_or_else(|_| "0..2".to_owned());
    let (first, end) = seeds.split_once("..").expect("DRILL_SEEDS is FIRST..END");

    let mut failed = Vec::new();
    for seed in first.parse::<u64>().unwrap()..end.parse().unwrap() {
        let plan = drill.plan(seed, Drill::USUAL_NODES);
        assert_eq!(plan.to_string().parse(), Ok(plan.clone()));

        let args = plan.drill().unwrap().args.clone();
        let result = run(plan, |context| (drill.story)(context, args));
        println!(
            "seed {seed}: {:?} after {:?}",
            result.failure, result.simulated
        );
        if result.failure.is_some() {
            failed.push(seed);
        }
    }
    assert!(failed.is_empty(), "these seeds have failed: {failed:?}");
}
