//! A member of a consumer group with Confluent's Rust client, which has only the consumer protocol
//! (KIP-848): `confluent NAME BOOTSTRAP TOPIC GROUP`. `../history.py` describes what it prints.

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use confluent_kafka::common::serialization::StringDeserializer;
use confluent_kafka::consumer::{Consumer, ConsumerConfig, KafkaConsumer};
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [name, bootstrap, topic, group] = &arguments[..] else {
        return Err("usage: confluent NAME BOOTSTRAP TOPIC GROUP".into());
    };

    let settings = [
        ("client.id", name.as_str()),
        ("bootstrap.servers", bootstrap),
        ("group.id", group),
        ("group.protocol", "consumer"),
        ("auto.offset.reset", "earliest"),
        ("enable.auto.commit", "false"),
        ("max.poll.records", "50"),
    ];
    let config = ConsumerConfig::new(
        &settings
            .map(|(key, value)| (key.into(), value.into()))
            .into(),
    )?;
    let mut consumer =
        KafkaConsumer::new(config, StringDeserializer::new(), StringDeserializer::new())?;
    let stopped = stop_flag()?;
    consumer.subscribe_with_topics(vec![topic.clone()]).await?;

    while !stopped.load(Ordering::Relaxed) {
        let records = consumer.poll(Duration::from_millis(200)).await?;
        for record in &records {
            let value = record.value().map_or("", String::as_str);
            println!(
                "{name} record {} {} {value}",
                record.partition(),
                record.offset()
            );
            tokio::time::sleep(Duration::from_millis(5)).await;
        }

        match consumer
            .commit_sync_with_offsets(records.next_offsets().clone())
            .await
        {
            Ok(()) => {
                for (of, next) in records.next_offsets() {
                    println!("{name} committed {} {}", of.partition(), next.offset());
                }
            }
            // the partitions now belong to other members, which read these records again
            Err(error) => eprintln!("{name}: {error}"),
        }
    }

    consumer.close().await?;
    println!("{name} left");
    Ok(())
}

/// Becomes true at SIGTERM.
fn stop_flag() -> std::io::Result<Arc<AtomicBool>> {
    let flag = Arc::new(AtomicBool::new(false));
    let mut terminate = signal(SignalKind::terminate())?;
    let stopped = flag.clone();
    tokio::spawn(async move {
        terminate.recv().await;
        flag.store(true, Ordering::Relaxed);
    });
    Ok(stopped)
}
