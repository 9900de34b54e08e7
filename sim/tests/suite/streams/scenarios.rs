//! What an application sees of running instances. These run in the simulator, and against real
//! brokers.

use std::fmt::Debug;
use std::time::Duration;

use milena_client::{
    Client, FetchOptions, HostPort, Isolation, NewTopic, Offset, OffsetSpec, PartitionIndex,
    Producer, ProducerConfig, ProducerRecord, Record, Timestamp, TopicName, TransactionConfig,
    TransactionalProducer,
};
use milena_streams::{
    BoxError, Builder, Clock, JoinWindows, Lookup, Materialized, Processor, ProcessorContext,
    Reset, Role, Schedule, Serde, Status, StreamRecord, Streams, StreamsConfig, StreamsError,
    Timer, Topology,
};

const PATIENCE: Duration = Duration::from_secs(60);

/// Panics if a scenario fails. The instances keep their state below `directory`.
pub async fn all(client: Client, directory: String) {
    let lab = |name| Lab {
        client: client.clone(),
        directory: directory.clone(),
        name,
    };
    Box::pin(wrong_topics_are_named_at_the_start(lab("wrong"))).await;
    Box::pin(a_restart_keeps_the_state_and_a_reset_drops_it(lab("reset"))).await;
    Box::pin(a_query_finds_the_instance_with_the_key(lab("query"))).await;
    Box::pin(a_store_answers_queries_while_it_is_restored(lab("restore"))).await;
    Box::pin(a_standby_takes_over_without_a_restore(lab("standby"))).await;
    Box::pin(bad_records_stop_the_instance_or_become_dead_letters(lab(
        "bad",
    )))
    .await;
    Box::pin(inputs_are_merged_by_time_and_global_tables_come_first(lab(
        "order",
    )))
    .await;
    for (name, keeps_time_order) in [("pause", false), ("ordered-pause", true)] {
        let scenario = a_pause_holds_back_records_and_punctuation(lab(name), keeps_time_order);
        Box::pin(scenario).await;
    }
}

/// An application, whose topics start with its name.
struct Lab {
    client: Client,
    directory: String,
    name: &'static str,
}

impl Lab {
    fn topic(&self, suffix: &str) -> TopicName {
        TopicName::new(&format!("{}-{suffix}", self.name)).unwrap()
    }

    async fn create(&self, topics: &[(&str, i32)]) {
        // the records have timestamps of 1970
        let configs = vec![("retention.ms".to_owned(), "-1".to_owned())];
        let topic = |(name, count): &(&str, i32)| NewTopic {
            configs: configs.clone(),
            ..NewTopic::new(self.topic(name).as_str(), *count, 1)
        };
        let topics: Vec<_> = topics.iter().map(topic).collect();
        for created in self.client.create_topics(&topics).await.unwrap() {
            created.result.unwrap();
        }
    }

    async fn try_start(
        &self,
        instance: u16,
        topology: &Topology,
        settings: &[(&str, &str)],
    ) -> Result<Streams, StreamsError> {
        let mut config = StreamsConfig::default();
        config.set("processing.guarantee", "exactly_once_v2")?;
        config.state_dir = format!("{}/{instance}", self.directory);
        config.endpoint = Some(endpoint(instance));
        settings
            .iter()
            .try_for_each(|(key, value)| config.set(key, value))?;
        Streams::start(&self.client, topology.clone(), config).await
    }

    async fn start(
        &self,
        instance: u16,
        topology: &Topology,
        settings: &[(&str, &str)],
    ) -> Streams {
        self.try_start(instance, topology, settings).await.unwrap()
    }

    async fn start_counter(&self, instance: u16, settings: &[(&str, &str)]) -> Streams {
        self.start(instance, &self.counter(), settings).await
    }

    /// Why the first instance does not start.
    async fn refusal(&self, topology: &Topology) -> String {
        let started = self.try_start(1, topology, &[]).await;
        started.err().expect("the start fails").to_string()
    }

    /// Each record is a key, a value and a timestamp.
    async fn send(&self, topic: &str, records: &[(&str, &str, i64)]) {
        let producer = Producer::new(&self.client, ProducerConfig::default());
        for (key, value, time) in records {
            let record =
                ProducerRecord::new(self.topic(topic), value.to_string()).key(key.to_string());
            producer
                .send(ProducerRecord {
                    timestamp: Some(Timestamp(*time)),
                    ..record
                })
                .await
                .unwrap();
        }

        producer.flush_all().await.unwrap();
    }

    /// The committed records of partition 0.
    async fn records(&self, topic: &str) -> Vec<Record> {
        let options = FetchOptions {
            isolation: Isolation::ReadCommitted,
            max_wait: Duration::ZERO,
            ..FetchOptions::default()
        };

        let mut reader = self
            .client
            .reader(&self.topic(topic), PartitionIndex(0), Offset::ZERO);
        let mut records = Vec::new();
        loop {
            let fetched = reader.next(&options).await.unwrap();
            records.extend(fetched.records);
            if fetched.next_offset >= fetched.last_stable_offset.offset() {
                return records;
            }
        }
    }

    async fn values(&self, topic: &str) -> Vec<String> {
        self.records(topic)
            .await
            .iter()
            .map(|record| text(record.value.as_deref()))
            .collect()
    }

    async fn until<T: PartialEq<E> + Debug, E: Debug, F: Future<Output = T>>(
        &self,
        expected: E,
        look: impl Fn() -> F,
    ) {
        let runtime = self.client.runtime();
        let start = self.client.runtime().clock.now();

        loop {
            let seen = look().await;
            if seen == expected {
                return;
            }

            assert!(
                runtime.clock.now().since(start) < PATIENCE,
                "{}: {seen:?} instead of {expected:?}",
                self.name
            );
            runtime.sleep(Duration::from_millis(100)).await;
        }
    }

    /// Counts the values of `in` in the store `counts`, and writes each count to `out`.
    fn counter(&self) -> Topology {
        let builder = Builder::new(self.name);
        let words = builder.stream(self.topic("in").as_str(), Serde::string(), Serde::string());
        let counts = words
            .group_by(|_, word| word.clone())
            .named("words")
            .count(Materialized::named("counts").without_cache());
        counts
            .to_stream()
            .map_values(|count| count.to_string())
            .to(self.topic("out").as_str());
        builder.build().unwrap()
    }
}

fn endpoint(instance: u16) -> HostPort {
    HostPort {
        host: "instance".to_owned(),
        port: instance,
    }
}

fn text(bytes: Option<&[u8]>) -> String {
    String::from_utf8_lossy(bytes.unwrap_or_default()).into_owned()
}

fn local(count: i64, role: Role) -> Lookup<i64> {
    Lookup::Local {
        value: Some(count),
        role,
    }
}

async fn count_of(streams: &Streams, word: &str) -> Lookup<i64> {
    let view = streams.topology().key_value_view("counts").unwrap();
    streams.get(&view, &word.to_owned()).await.unwrap()
}

/// How many partitions of `counts` the instance has in this role.
fn stores(streams: &Streams, role: Role) -> usize {
    streams
        .stores("counts")
        .unwrap()
        .iter()
        .filter(|store| store.role == role)
        .count()
}

async fn wrong_topics_are_named_at_the_start(lab: Lab) {
    let topology = {
        let builder = Builder::new(lab.name);
        let read = |topic| builder.stream(topic, Serde::string(), Serde::string());
        read("wrong-a")
            .join(&read("wrong-b"), JoinWindows::of(Duration::ZERO), |a, _| {
                a.clone()
            })
            .to("wrong-out");
        builder.build().unwrap()
    };

    lab.create(&[("a", 2)]).await;
    let error = lab.refusal(&topology).await;
    assert!(
        error.ends_with("create them first: wrong-b, wrong-out"),
        "{error}"
    );
    lab.create(&[("b", 3), ("out", 1)]).await;

    let error = lab.refusal(&topology).await;
    assert!(error.contains("wrong-a has 2, wrong-b has 3"), "{error}");
}

async fn a_restart_keeps_the_state_and_a_reset_drops_it(lab: Lab) {
    lab.create(&[("in", 1), ("out", 1)]).await;
    lab.send("in", &[("", "a", 1), ("", "a", 2)]).await;
    let streams = lab
        .start_counter(1, &[("repartition.purge.interval.ms", "200")])
        .await;
    lab.until(["1", "2"], || lab.values("out")).await;
    let repartitioned = lab.topic("words-repartition");
    let first = || {
        lab.client.list_offsets(
            &repartitioned,
            PartitionIndex(0),
            OffsetSpec::Earliest,
            Isolation::ReadUncommitted,
        )
    };
    lab.until(true, || async {
        first().await.unwrap().offset >= Offset(2)
    })
    .await;
    let error = lab.refusal(&lab.counter()).await;
    assert!(error.contains("its own state.dir"), "{error}");
    streams.close_for_restart().await.unwrap();
    assert!(
        Reset::plan(&lab.client, lab.name)
            .await
            .unwrap_err()
            .to_string()
            .contains("still has members")
    );

    lab.send("in", &[("", "a", 3)]).await;
    let streams = lab
        .start_counter(1, &[("processing.guarantee", "at_least_once")])
        .await;
    lab.until(["1", "2", "3"], || lab.values("out")).await;
    streams.close().await.unwrap();
    assert_eq!(
        (streams.metrics().restored, streams.status()),
        (0, Status::Stopped)
    );

    let reset = Reset::plan(&lab.client, lab.name).await.unwrap();
    assert_eq!(
        reset.internal_topics,
        [lab.topic("counts-changelog"), repartitioned.clone()]
    );
    reset.apply(&lab.client).await.unwrap();
    let streams = lab
        .start_counter(1, &[("auto.offset.reset", "latest")])
        .await;
    lab.until(["1", "2", "3", "1", "2", "3"], || lab.values("out"))
        .await;
    streams.close().await.unwrap();
}

async fn a_query_finds_the_instance_with_the_key(lab: Lab) {
    lab.create(&[("in", 2), ("out", 1)]).await;
    lab.send("in", &[("", "a", 1), ("", "a", 2)]).await;
    let first = lab.start_counter(1, &[]).await;
    lab.until(["1", "2"], || lab.values("out")).await;
    let both = [first, lab.start_counter(2, &[]).await];

    // the coordinator balances all tasks, so one instance may have both partitions of the store
    lab.until([2, 2], || async {
        both.each_ref().map(|streams| streams.metrics().tasks.len())
    })
    .await;
    lab.until(2, || async {
        both.iter()
            .map(|streams| stores(streams, Role::Active))
            .sum::<usize>()
    })
    .await;

    let owner = usize::from(matches!(
        count_of(&both[0], "a").await,
        Lookup::Elsewhere(_)
    ));

    lab.until(local(2, Role::Active), || count_of(&both[owner], "a"))
        .await;

    let Lookup::Elsewhere(holders) = count_of(&both[1 - owner], "a").await else {
        panic!("both have the key")
    };

    assert_eq!(holders.active, Some(endpoint(owner as u16 + 1)));
    both[owner].close().await.unwrap();

    lab.until(local(2, Role::Active), || count_of(&both[1 - owner], "a"))
        .await;

    both[1 - owner].close().await.unwrap();
}

async fn a_store_answers_queries_while_it_is_restored(lab: Lab) {
    lab.create(&[("in", 1), ("out", 1)]).await;
    lab.send("in", &[("", "a", 1), ("", "a", 2)]).await;
    let first = lab.start_counter(1, &[]).await;
    lab.until(["1", "2"], || lab.values("out")).await;
    first.close().await.unwrap();

    // a restore cannot end while its changelog has an open transaction
    let mut producer = TransactionalProducer::init(&lab.client, TransactionConfig::new("open"))
        .await
        .unwrap();
    let mut transaction = producer.begin().await.unwrap();
    transaction
        .send(ProducerRecord::new(lab.topic("counts-changelog"), "aborted").key("a"))
        .await
        .unwrap();
    transaction.flush().await.unwrap();

    let second = lab.start_counter(2, &[]).await;
    lab.until(local(2, Role::Restoring), || count_of(&second, "a"))
        .await;

    transaction.abort().await.unwrap();
    lab.until(local(2, Role::Active), || count_of(&second, "a"))
        .await;

    second.close().await.unwrap();
}

async fn a_standby_takes_over_without_a_restore(lab: Lab) {
    lab.create(&[("in", 1), ("out", 1)]).await;
    let settings = [("num.standby.replicas", "1")];
    let both = [
        lab.start_counter(1, &settings).await,
        lab.start_counter(2, &settings).await,
    ];
    let having = |role| both.iter().position(|streams| stores(streams, role) == 1);
    lab.until(true, || async {
        having(Role::Active).and(having(Role::Standby)).is_some()
    })
    .await;
    lab.send("in", &[("", "a", 1), ("", "a", 2)]).await;
    let active = having(Role::Active).unwrap();

    let standby = having(Role::Standby).unwrap();
    lab.until(local(2, Role::Standby), || count_of(&both[standby], "a"))
        .await;

    let holders = both[active].holders("counts", 0).await.unwrap();
    assert_eq!(holders.standbys, [endpoint(standby as u16 + 1)]);
    let restored = both[standby].metrics().restored;
    both[active].close().await.unwrap();
    lab.send("in", &[("", "a", 3)]).await;
    lab.until(["1", "2", "3"], || lab.values("out")).await;
    assert_eq!(both[standby].metrics().restored, restored);
    both[standby].close().await.unwrap();
}

async fn bad_records_stop_the_instance_or_become_dead_letters(lab: Lab) {
    lab.create(&[("in", 1), ("out", 1), ("dead", 1)]).await;
    lab.send(
        "in",
        &[
            ("k", "1", 1),
            ("k", "one", 2),
            ("k", "5000", 3),
            ("k", "0", 4),
            ("k", "2", 5),
        ],
    )
    .await;

    let topology = {
        let builder = Builder::new(lab.name);
        let lengths = builder.stream("bad-in", Serde::string(), Serde::<usize>::json());
        lengths
            .try_map_values(|len| {
                if len > 0 {
                    Ok("x".repeat(len))
                } else {
                    Err("empty".into())
                }
            })
            .to("bad-out");

        builder.build().unwrap()
    };

    let error = lab
        .start(1, &topology, &[])
        .await
        .until_stopped()
        .await
        .unwrap_err()
        .to_string();

    assert!(
        error.contains("topic bad-in, partition 0, offset 1"),
        "{error}"
    );

    let settings = [
        ("deserialization.exception.handler", "continue"),
        ("processing.exception.handler", "continue"),
        ("production.exception.handler", "continue"),
        ("errors.dead.letter.queue.topic.name", "bad-dead"),
        ("max.request.size", "4096"),
    ];
    let streams = lab.start(1, &topology, &settings).await;
    lab.until(["x", "xx"], || lab.values("out")).await;
    lab.until(["one", "", "0"], || lab.values("dead")).await;

    let offset = |letter: &Record| {
        text(
            letter
                .headers
                .iter()
                .find(|header| header.key == "__streams.errors.offset")
                .unwrap()
                .value
                .as_deref(),
        )
    };

    assert_eq!(
        Vec::from_iter(lab.records("dead").await.iter().map(offset)),
        ["1", "2", "3"]
    );
    streams.close().await.unwrap();

    let records = streams.metrics().records;
    assert_eq!(
        (
            records.deserialization_errors,
            records.serialization_errors,
            records.processing_errors
        ),
        (1, 1, 1)
    );
}

async fn inputs_are_merged_by_time_and_global_tables_come_first(lab: Lab) {
    lab.create(&[("in", 1), ("prices", 1), ("names", 3), ("out", 1)])
        .await;
    lab.send("in", &[("a", "a", 20), ("a", "b", 40)]).await;
    lab.send("prices", &[("a", "1", 10), ("a", "2", 30), ("a", "3", 50)])
        .await;
    lab.send("names", &[("a", "apple", 90), ("b", "bean", 90)])
        .await;

    let topology = {
        let builder = Builder::new(lab.name);
        let text = Serde::string;
        let prices = builder.table("order-prices", text(), text(), "prices");
        let names = builder.global_table("order-names", text(), text(), "names");
        let priced = builder
            .stream("order-in", text(), text())
            .join_table(&prices, |item, price| (item.clone(), price.clone()));
        priced
            .join_global(
                &names,
                |_, (item, _)| Some(item.clone()),
                |(_, price), name| format!("{name} {price}"),
            )
            .to("order-out");

        builder.build().unwrap()
    };
    let streams = lab.start(1, &topology, &[]).await;
    lab.until(["apple 1", "bean 2"], || lab.values("out")).await;
    lab.send("names", &[("a", "apricot", 95)]).await;

    let names = topology.key_value_view::<String, String>("names").unwrap();
    let key = "a".to_owned();
    let renamed = Lookup::Local {
        value: Some("apricot".to_owned()),
        role: Role::Global,
    };
    lab.until(renamed, || async {
        streams.get(&names, &key).await.unwrap()
    })
    .await;
    lab.send("in", &[("a", "a", 60)]).await;
    lab.until(["apple 1", "bean 2", "apricot 3"], || lab.values("out"))
        .await;
    streams.close().await.unwrap();
}

/// Forwards its records, and a tick five times a second.
struct Ticker;

impl Processor<String, String> for Ticker {
    type Key = String;
    type Value = String;

    fn init(&mut self, schedule: &mut Schedule<'_>) {
        schedule.every(Duration::from_millis(200), Clock::WallClock);
    }

    async fn process(
        &mut self,
        record: StreamRecord<String, String>,
        context: &mut ProcessorContext<'_, String, String>,
    ) -> Result<(), BoxError> {
        context.forward(record);
        Ok(())
    }

    async fn punctuate(
        &mut self,
        _: Timer,
        time: i64,
        context: &mut ProcessorContext<'_, String, String>,
    ) -> Result<(), BoxError> {
        context.forward(StreamRecord::new(String::new(), "tick".to_owned(), time));
        Ok(())
    }
}

async fn a_pause_holds_back_records_and_punctuation(lab: Lab, keeps_time_order: bool) {
    lab.create(&[("in", 1), ("out", 1)]).await;
    let topology = {
        let builder = Builder::new(lab.name);
        if keeps_time_order {
            builder.keep_time_order();
        }
        builder
            .stream(lab.topic("in").as_str(), Serde::string(), Serde::string())
            .process(&[], || Ticker)
            .to(lab.topic("out").as_str());
        builder.build().unwrap()
    };
    let streams = lab.start(1, &topology, &[]).await;
    streams.pause();
    lab.send("in", &[("k", "record", 1)]).await;
    lab.until(Status::Paused, || async { streams.status() })
        .await;
    lab.until([Some(1)], || async {
        Vec::from_iter(streams.metrics().tasks.values().map(|task| task.lag))
    })
    .await;
    lab.client.runtime().sleep(Duration::from_secs(1)).await;
    assert_eq!(lab.values("out").await, [""; 0]);
    streams.resume();

    let count = |value| {
        let values = lab.values("out");
        async move { values.await.iter().filter(|seen| *seen == value).count() }
    };
    lab.until(true, || async {
        count("tick").await >= 3 && count("record").await == 1
    })
    .await;
    streams.close().await.unwrap();
}
