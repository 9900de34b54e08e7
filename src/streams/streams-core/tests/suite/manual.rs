//! The examples of `docs/use/streams.md`.

use std::time::Duration;

use milena_streams_core::*;

fn word_count() -> Result<Topology, TopologyError> {
    let builder = Builder::new("word-count");
    builder
        .stream("lines", Serde::string(), Serde::string())
        .flat_map_values(|line| {
            line.split_whitespace()
                .map(str::to_lowercase)
                .collect::<Vec<_>>()
        })
        .group_by(|_, word| word.clone())
        .count("counts")
        .to_stream()
        .to("word-counts");

    builder.build()
}

#[test]
fn words_are_counted() -> Result<(), BoxError> {
    let mut driver = TestDriver::new(&word_count()?);
    driver.send(
        "lines",
        "any".to_owned(),
        "To be or not to be".to_owned(),
        1000,
    )?;

    let updates = driver.read::<String, i64>("word-counts")?;
    assert_eq!(updates[5], StreamRecord::new("be".to_owned(), 2, 1000));
    assert_eq!(
        driver.get::<String, i64>("counts", &"not".to_owned())?,
        Some(1)
    );
    Ok(())
}

#[derive(Clone, serde::Serialize, serde::Deserialize)]
struct Order {
    customer: String,
    cents: i64,
}

fn order(cents: i64) -> Order {
    Order {
        customer: "ada".to_owned(),
        cents,
    }
}

#[test]
fn large_sums_are_reported_once_for_each_window() -> Result<(), BoxError> {
    let builder = Builder::new("shop");
    let orders = builder.stream("orders", Serde::string(), Serde::<Order>::json());
    let hours = TimeWindows::tumbling(Duration::from_secs(3600)).grace(Duration::from_secs(60));
    orders
        .group_by(|_, order| order.customer.clone())
        .windowed_by(hours)
        .emit_on_close()
        .aggregate(|| 0, |_, order, sum| sum + order.cents, "spent")
        .to_stream()
        .filter_values(|sum| *sum > 100_000)
        .to("alerts");

    let mut driver = TestDriver::new(&builder.build()?);
    for time in [0, 3_659_999, 10, 3_660_000, 20] {
        driver.send("orders", time.to_string(), order(60_000), time)?;
    }

    let key = Windowed {
        key: "ada".to_owned(),
        window: Window {
            start: 0,
            end: 3_600_000,
        },
    };

    assert_eq!(
        driver.read("alerts")?,
        [StreamRecord::new(key, 120_000_i64, 10)]
    );
    assert_eq!(driver.counters().late, 1);
    Ok(())
}

#[test]
fn unpaid_orders_are_found() -> Result<(), BoxError> {
    let builder = Builder::new("shop");
    let orders = builder.stream("orders", Serde::string(), Serde::<Order>::json());
    let payments = builder.stream("payments", Serde::string(), Serde::long());
    let within = JoinWindows::of(Duration::from_secs(600))
        .before(Duration::ZERO)
        .named("paid");
    orders
        .left_join(&payments, within, |order, paid| {
            order.cents - paid.unwrap_or(&0)
        })
        .to("owed");

    let mut driver = TestDriver::new(&builder.build()?);
    driver.send("orders", "1".to_owned(), order(500), 0)?;
    driver.send("orders", "2".to_owned(), order(700), 1)?;
    driver.send("payments", "2".to_owned(), 700_i64, 2)?;
    driver.send("payments", "3".to_owned(), 1_i64, 700_000)?;

    let owed = [
        StreamRecord::new("2".to_owned(), 0_i64, 2),
        StreamRecord::new("1".to_owned(), 500, 0),
    ];
    assert_eq!(driver.read("owed")?, owed);
    Ok(())
}

#[derive(Clone)]
struct Changes(KeyValueStore<String, String>);

impl Processor<String, String> for Changes {
    type Key = String;
    type Value = String;

    async fn process(
        &mut self,
        record: StreamRecord<String, String>,
        context: &mut ProcessorContext<'_, String, String>,
    ) -> Result<(), BoxError> {
        let (Some(key), Some(value)) = (&record.key, &record.value) else {
            return Ok(());
        };

        if self.0.get(context, key).await?.as_ref() != Some(value) {
            self.0.put(context, key, value)?;
            context.forward(record);
        }
        Ok(())
    }
}

#[test]
fn a_processor_passes_on_only_changes() -> Result<(), BoxError> {
    let builder = Builder::new("sensors");
    let last = builder.key_value_store("last", Serde::string(), Serde::string());
    let changes = Changes(last.clone());
    let readings = builder.stream("readings", Serde::string(), Serde::string());
    readings
        .process_values(&[&last], move || changes.clone())
        .to("changes");

    let mut driver = TestDriver::new(&builder.build()?);
    for (time, value) in (0..).zip(["open", "open", "shut"]) {
        driver.send("readings", "door".to_owned(), value.to_owned(), time)?;
        driver.restart()?;
    }

    assert_eq!(
        Vec::from_iter(
            driver
                .read_raw("changes")
                .iter()
                .map(|record| record.timestamp)
        ),
        [0, 2]
    );
    Ok(())
}

#[test]
fn every_example_of_the_manual_is_in_this_file() {
    let squeeze = |text: &str| text.split_whitespace().collect::<String>();
    let manual = include_str!("../../../../../docs/use/streams.md");
    let here = squeeze(include_str!("manual.rs"));
    let examples = Vec::from_iter(
        manual
            .split("```rust\n")
            .skip(1)
            .filter_map(|rest| rest.split("```").next()),
    );
    assert!(examples.len() >= 5);
    for example in examples {
        assert!(here.contains(&squeeze(example)), "{example}");
    }
}
