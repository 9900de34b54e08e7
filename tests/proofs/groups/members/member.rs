//! A member of a consumer group with `milena-client`: `group_member NAME BOOTSTRAP TOPIC GROUP`.
//! `../history.py` describes what it prints.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_macros,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "the journey starts this program and reads its output"
)]

use std::error::Error;
use std::time::Duration;

use milena_client::{
    Client, ClientConfig, Consumer, ConsumerConfig, GroupProtocol, OffsetReset, RecordBatch,
};
use milena_host::{Host, HostOptions};
use milena_runtime::{Runtime, select};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [name, bootstrap, topic, group] = &arguments[..] else {
        return Err("usage: group_member NAME BOOTSTRAP TOPIC GROUP".into());
    };

    let servers = bootstrap
        .split(',')
        .map(str::parse)
        .collect::<Result<Vec<_>, _>>()?;

    let config = ConsumerConfig {
        offset_reset: OffsetReset::Earliest,
        auto_commit: None,
        session_timeout: Duration::from_secs(6),
        heartbeat_interval: Duration::from_secs(1),
        max_batch_records: 50,
        ..ConsumerConfig::new(group)
    };

    let protocol = match std::env::var("GROUP_PROTOCOL").as_deref() {
        Ok("consumer") => GroupProtocol::Consumer { assignor: None },
        _ => GroupProtocol::Classic,
    };

    let host = Host::new(HostOptions::default())?;
    let runtime = host.runtime();
    let mut signals = host.shutdown_signal()?;
    host.block_on(async {
        let client = Client::new(&runtime, servers, ClientConfig::default());
        let mut consumer = Consumer::with_protocol(&client, config, protocol);
        consumer.subscribe([topic])?;

        loop {
            let next = select! {
                _ = signals.next() => break,
                next = consumer.next_batch() => next,
            };

            match next {
                Ok(batch) => process(&runtime, &consumer, name, batch).await,
                Err(error) if error.is_retriable() => eprintln!("{name}: {error}"),
                Err(error) => return Err(error),
            }
        }

        consumer.close().await
    })?;

    println!("{name} left");
    Ok(())
}

async fn process(runtime: &Runtime, consumer: &Consumer, name: &str, batch: RecordBatch) {
    let partition = batch.partition.partition;
    let mut next = 0;
    for record in batch.records {
        let value = record.value.unwrap_or_default();
        println!(
            "{name} record {partition} {} {}",
            record.offset,
            String::from_utf8_lossy(&value)
        );
        next = record.offset.0 + 1;
        runtime.sleep(Duration::from_millis(5)).await;
    }

    match consumer.commit().await {
        Ok(()) => println!("{name} committed {partition} {next}"),
        // the partition now belongs to another member, which reads these records again
        Err(error) => eprintln!("{name}: {error}"),
    }
}
